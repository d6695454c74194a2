import type { Key } from '../model/key.ts'

/** A change written to the disk; `record` undefined: an erase. */
interface Change {
  readonly partition: number
  readonly key: Key
  readonly record: Uint8Array | undefined
}

type Pairs = Map<number, Map<Key, Uint8Array>>

/** The content of a disk at one moment, created by `VirtualDisk.snapshot` and used by `restore`. */
export interface DiskSnapshot {
  readonly pairs: ReadonlyMap<number, ReadonlyMap<Key, Uint8Array>>
}

/**
 * The disk of a simulated host, which outlives the stores opened on it. Writes are visible at once, but are lost in a power
 * failure until they are flushed. It has no clock and no randomness.
 */
export class VirtualDisk {
  #flushed: Pairs = new Map()
  /** Visible to reads: flushed and cached data. */
  #visible: Pairs = new Map()
  /** Written but not flushed, in order. */
  #cached: Change[] = []
  #corrupt = new Map<number, Set<Key>>()
  /** Simulates a full disk: writes and erasures fail, reads work. */
  full = false
  /** Simulates a failing disk: writes fail. */
  failing = false
  /** Rises with each crash, wipe or restore, which cuts off the stores opened before. */
  incarnation = 0
  readonly #storedForm: (key: Key, record: Uint8Array) => Uint8Array

  /** @param storedForm converts a record to its stored form; default: unchanged */
  constructor(storedForm: (key: Key, record: Uint8Array) => Uint8Array = (_key, record) => record) {
    this.#storedForm = storedForm
  }

  write(changes: readonly Change[]): void {
    for (const given of changes) {
      const { partition, key, record } = given
      const change = { partition, key, record: record === undefined ? undefined : this.#storedForm(key, record) }
      this.#cached.push(change)
      apply(this.#visible, change)
      this.#corrupt.get(change.partition)?.delete(change.key)
    }
  }

  /** @param count number of changes to flush, oldest first */
  flush(count = this.#cached.length): void {
    for (const change of this.#cached.splice(0, count)) apply(this.#flushed, change)
  }

  get unflushed(): number {
    return this.#cached.length
  }

  /** Partitions that were ever written to, ascending. */
  partitions(): number[] {
    return [...this.#visible.keys()].sort((a, b) => a - b)
  }

  /** The partition's pairs, flushed or not, in no particular order. */
  pairs(partition: number): ReadonlyMap<Key, Uint8Array> | undefined {
    return this.#visible.get(partition)
  }

  /** Simulates a power failure: unflushed data is lost. */
  losePower(): void {
    this.#cached = []
    this.#visible = copyOf(this.#flushed)
    this.incarnation++
  }

  /** Simulates the death of the host's process: committed data survives in the operating system's cache. */
  killProcess(): void {
    this.incarnation++
  }

  /** Replaces the disk with an empty one. */
  wipe(): void {
    this.#flushed = new Map()
    this.#visible = new Map()
    this.#cached = []
    this.#corrupt = new Map()
    this.incarnation++
  }

  get isEmpty(): boolean {
    for (const pairs of this.#visible.values()) if (pairs.size > 0) return false
    return true
  }

  snapshot(): DiskSnapshot {
    return { pairs: copyOf(this.#visible) }
  }

  /** Reverts the disk to a snapshot. Stores that are open on it are cut off. */
  restore(snapshot: DiskSnapshot): void {
    this.#flushed = copyOf(snapshot.pairs)
    this.#visible = copyOf(snapshot.pairs)
    this.#cached = []
    this.#corrupt = new Map()
    this.incarnation++
  }

  /** Corrupts one stored record until it is written again. */
  corrupt(partition: number, key: Key): void {
    const keys = this.#corrupt.get(partition)
    if (keys === undefined) this.#corrupt.set(partition, new Set([key]))
    else keys.add(key)
  }

  isCorrupt(partition: number, key: Key): boolean {
    return this.#corrupt.size > 0 && this.#corrupt.get(partition)?.has(key) === true
  }
}

function apply(pairs: Pairs, change: Change): void {
  let partition = pairs.get(change.partition)
  if (partition === undefined) pairs.set(change.partition, (partition = new Map()))
  if (change.record === undefined) partition.delete(change.key)
  else partition.set(change.key, change.record)
}

function copyOf(pairs: ReadonlyMap<number, ReadonlyMap<Key, Uint8Array>>): Pairs {
  const copy: Pairs = new Map()
  for (const [partition, records] of pairs) copy.set(partition, new Map(records))
  return copy
}
