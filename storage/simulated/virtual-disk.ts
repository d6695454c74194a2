import { type Key, systemKeysEnd } from '../../model/key.ts'
import { Summary } from '../../model/repair/summary.ts'
import type { Recount } from '../record-store.ts'

/** A change written to the disk; `record` undefined: an erase. */
interface Change {
  readonly partition: number
  readonly key: Key
  readonly record: Uint8Array | undefined
}

/** How soon a waiting flush notices that the disk is quick again. */
const delayStepMs = 100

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
  /** Summaries of the visible pairs. A partition that has pairs but is not in here needs a recount. */
  readonly #summaries = new Map<number, Summary>()
  /** The sorted keys of visible partitions, until one is added or erased. */
  readonly #sorted = new WeakMap<ReadonlyMap<Key, Uint8Array>, readonly Key[]>()
  /** Bytes of the visible keys and records. */
  #dataBytes = 0
  /** Size of the disk. It may be set below `dataBytes`, which loses nothing. */
  bytes = Number.POSITIVE_INFINITY
  /** Bytes that other files take. */
  otherBytes = 0
  /** The part of those that is reported as data from before a healing. */
  setAsideBytes = 0
  /** Called after each write. */
  onWritten: ((changes: readonly Change[]) => void) | undefined
  /** Simulates a full disk, whatever its size: writes and erasures fail, reads work. */
  full = false
  /** Simulates a failing disk: writes fail. */
  failing = false
  /** Simulates a full memory table: stores refuse each write at once, and lose none that they have taken. */
  isBusy = false
  /** Simulates a slow disk: each flush takes this much longer. With `Infinity` the disk hangs, and writes wait too. */
  slowMs = 0
  /** Rises with each crash, wipe or restore, which cuts off the stores opened before. */
  incarnation = 0
  readonly #storedForm: (key: Key, record: Uint8Array) => Uint8Array

  /** @param storedForm converts a record to its stored form; default: unchanged */
  constructor(storedForm: (key: Key, record: Uint8Array) => Uint8Array = (_key, record) => record) {
    this.#storedForm = storedForm
  }

  get dataBytes(): number {
    return this.#dataBytes
  }

  get freeBytes(): number {
    return Math.max(0, this.bytes - this.otherBytes - this.#dataBytes)
  }

  /** As in a commit log, changes need room before they free any. So a disk without free bytes refuses erasures too. */
  hasRoomFor(changes: readonly Change[]): boolean {
    return !this.full && changes.reduce((sum, { key, record }) => sum + key.length + (record?.length ?? 0), 0) <= this.freeBytes
  }

  write(changes: readonly Change[]): void {
    for (const given of changes) {
      const { partition, key, record } = given
      const change = { partition, key, record: record === undefined ? undefined : this.#storedForm(key, record) }
      this.#cached.push(change)
      this.#count(change)
      const pairs = this.pairs(partition)
      if (pairs !== undefined && (record === undefined || !pairs.has(key))) this.#sorted.delete(pairs)
      this.#dataBytes += bytesOf(key, change.record) - bytesOf(key, pairs?.get(key))
      apply(this.#visible, change)
      this.#corrupt.get(change.partition)?.delete(change.key)
    }
    this.onWritten?.(changes)
  }

  /** Call before the change is applied. */
  #count({ partition, key, record }: Change): void {
    const summary = key > systemKeysEnd ? this.summary(partition) : undefined
    if (summary === undefined) return
    if (!this.isCorrupt(partition, key) && summary.change(key, this.pairs(partition)?.get(key), record))
      this.#summaries.set(partition, summary)
    else this.#summaries.delete(partition)
  }

  /** The stored summary, not a copy. @returns undefined if it needs a recount */
  summary(partition: number): Summary | undefined {
    const summary = this.#summaries.get(partition)
    if (summary !== undefined) return summary
    for (const key of this.pairs(partition)?.keys() ?? []) if (key > systemKeysEnd) return undefined
    return new Summary()
  }

  /** The summary that a scan gives. */
  counted(partition: number): Summary {
    const summary = new Summary()
    for (const [key, record] of this.pairs(partition) ?? [])
      if (key > systemKeysEnd && (this.isCorrupt(partition, key) || !summary.change(key, undefined, record))) summary.damaged++
    return summary
  }

  recount(partition: number): Recount {
    const stored = this.summary(partition)
    const counted = this.counted(partition)
    this.#summaries.set(partition, counted)
    return stored === undefined ? 'missing' : stored.agreesWith(counted) ? 'right' : 'wrong'
  }

  /** Calls `done` once `slowMs` have passed, which may change meanwhile. On a quick disk it is called synchronously. */
  afterDelay(schedule: (delayMs: number, work: () => void) => void, done: () => void, waitedMs = 0): void {
    const stepMs = Math.min(this.slowMs - waitedMs, delayStepMs)
    if (stepMs <= 0) done()
    else schedule(stepMs, () => this.afterDelay(schedule, done, waitedMs + stepMs))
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

  /** The partition's pairs that would survive a power failure. */
  flushedPairs(partition: number): ReadonlyMap<Key, Uint8Array> | undefined {
    return this.#flushed.get(partition)
  }

  /** The keys of `pairs`, ascending. */
  sortedKeys(partition: number): readonly Key[] {
    const pairs = this.pairs(partition)
    if (pairs === undefined) return []
    if (!this.#sorted.has(pairs)) this.#sorted.set(pairs, [...pairs.keys()].sort())
    return this.#sorted.get(pairs)!
  }

  /** Simulates a power failure: unflushed data is lost. */
  losePower(): void {
    for (const { partition, key } of this.#cached.splice(0)) {
      const undone = { partition, key, record: this.#flushed.get(partition)?.get(key) }
      this.#count(undone)
      apply(this.#visible, undone)
    }
    this.#show(copyOf(this.#flushed))
    this.incarnation++
  }

  /** Simulates the death of the host's process: committed data survives in the operating system's cache. */
  killProcess(): void {
    this.incarnation++
  }

  /** Replaces the disk with an empty one. */
  wipe(): void {
    this.#flushed = new Map()
    this.#show(new Map())
    this.#cached = []
    this.#corrupt = new Map()
    this.#summaries.clear()
    this.incarnation++
  }

  get isEmpty(): boolean {
    for (const pairs of this.#visible.values()) if (pairs.size > 0) return false
    return true
  }

  snapshot(): DiskSnapshot {
    return { pairs: copyOf(this.#visible) }
  }

  /** Reverts the disk to a snapshot. Stores that are open on it are cut off. Summaries are lost, as after an earlier release. */
  restore(snapshot: DiskSnapshot): void {
    this.#flushed = copyOf(snapshot.pairs)
    this.#show(copyOf(snapshot.pairs))
    this.#cached = []
    this.#corrupt = new Map()
    this.#summaries.clear()
    this.incarnation++
  }

  #show(pairs: Pairs): void {
    this.#visible = pairs
    this.#dataBytes = 0
    for (const records of pairs.values()) for (const [key, record] of records) this.#dataBytes += bytesOf(key, record)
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

function bytesOf(key: Key, record: Uint8Array | undefined): number {
  return record === undefined ? 0 : key.length + record.length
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
