import { assert } from '../model/assertion.ts'
import type { Key } from '../model/key.ts'
import type { Completion } from './record-store.ts'

/** One write. It stays in the log's batch until it is settled, and in the memory table until LMDB has it. */
export class Entry {
  readonly partition: number
  readonly key: Key
  /** Undefined: the pair was erased. */
  readonly record: Uint8Array | undefined
  readonly flushed: boolean
  /** Undefined once it is settled. */
  completion: Completion | undefined
  /** The entry that it replaced in its section, kept while it may still be refused. */
  previous: Entry | undefined
  section: Section | undefined

  constructor(partition: number, key: Key, record: Uint8Array | undefined, flushed: boolean, completion: Completion) {
    this.partition = partition
    this.key = key
    this.record = record
    this.flushed = flushed
    this.completion = completion
    this.previous = undefined
    this.section = undefined
  }
}

/** Heap used by an entry in addition to key and record: the object, its slot in the map, and the headers of string and array. */
const entryOverheadBytes = 160

function bytesOf(entry: Entry): number {
  return entryOverheadBytes + entry.key.length + (entry.record === undefined ? 0 : entry.record.length)
}

/** The content of one log segment, with the newest write of each key. */
export class Section {
  /** The segment's number. */
  number: number
  /** Pairs by partition. Looked up for every read and write. */
  readonly partitions: (Map<Key, Entry> | undefined)[] = []
  /** The keys of each partition in order, as of its last scan. Writes do not pay for them. */
  readonly #sorted: (Key[] | undefined)[] = []
  /** Size and number of the entries in `partitions`. Entries that were replaced do not count. */
  bytes = 0
  pairs = 0
  /** Size of the records that its entries erase, as far as it is known. */
  erasedBytes = 0

  constructor(number: number) {
    this.number = number
  }

  put(entry: Entry): void {
    assert(entry.section === undefined && entry.completion !== undefined, 'an entry is added once, before it is settled')
    const pairs = (this.partitions[entry.partition] ??= new Map<Key, Entry>())
    const previous = pairs.get(entry.key)
    if (previous === undefined) this.pairs++
    else this.bytes -= bytesOf(previous)
    this.bytes += bytesOf(entry)
    entry.previous = previous
    entry.section = this
    pairs.set(entry.key, entry)
  }

  /** The entries of a partition after `after` and before `end`, sorted by key. */
  between(partition: number, after: Key | undefined, end: Key | undefined): Entry[] {
    const pairs = this.partitions[partition]
    if (pairs === undefined) return []
    let keys = this.#sorted[partition] ?? []
    // A map lists its new keys last, and sorting is quick if most keys are in order.
    if (keys.length < pairs.size) keys = this.#sorted[partition] = keys.concat([...pairs.keys()].slice(keys.length)).sort()
    assert(keys.length === pairs.size, 'the sorted keys are those of the partition')
    const entries: Entry[] = []
    for (
      let at = after === undefined ? 0 : firstAfter(keys, after);
      at < keys.length && isBetween(keys[at]!, undefined, end);
      at++
    )
      entries.push(pairs.get(keys[at]!)!)
    return entries
  }

  /** Removes a refused entry. If there are several for one key, start with the newest. */
  undo(entry: Entry): void {
    assert(entry.section === this, 'an entry is removed from its own section')
    const pairs = this.partitions[entry.partition]
    if (pairs === undefined || pairs.get(entry.key) !== entry) return
    this.bytes -= bytesOf(entry)
    if (entry.previous === undefined) {
      this.pairs--
      pairs.delete(entry.key)
      this.#sorted[entry.partition] = undefined
    } else {
      this.bytes += bytesOf(entry.previous)
      pairs.set(entry.key, entry.previous)
    }
    assert(this.pairs > 0 ? this.bytes > 0 : this.bytes === 0, 'a section counts only the bytes of its entries')
  }
}

/** Writes that LMDB does not have yet. There is one section for each log segment, so that dropping a segment costs nothing. */
export class MemoryTable {
  /** Newest first, so their numbers descend. */
  readonly #sections: Section[] = []

  begin(number: number): Section {
    assert(number > this.newest, 'the numbers of sections rise')
    const section = new Section(number)
    this.#sections.unshift(section)
    return section
  }

  /** Number of the newest segment. */
  get newest(): number {
    return this.#sections[0]?.number ?? 0
  }

  get newestBytes(): number {
    return this.#sections[0]?.bytes ?? 0
  }

  /** Whether LMDB has all writes of segment `number` and older ones. */
  hasMoved(number: number): boolean {
    return this.#sections.every(section => section.number > number || section.pairs === 0)
  }

  /** Drops a segment that LMDB has. */
  drop(number: number): void {
    const at = this.#sections.findIndex(section => section.number === number)
    assert(at >= 0, 'a section is dropped once')
    // An older entry that stayed would hide the newer record in the table.
    assert(this.hasMoved(number - 1), 'sections reach the table oldest first')
    this.#sections.splice(at, 1)
  }

  /** Drops section `number` and newer ones, whose writes were all refused. */
  abandon(number: number): void {
    while (this.#sections.length > 0 && this.#sections[0]!.number >= number) {
      const { pairs } = this.#sections.shift()!
      assert(pairs === 0, 'an abandoned section is empty')
    }
  }

  /** @returns the newest write of the pair; an entry without a record if it was erased */
  get(partition: number, key: Key): Entry | undefined {
    for (let at = 0; at < this.#sections.length; at++) {
      const section = this.#sections[at]!
      if (section.pairs === 0) continue
      const entry = section.partitions[partition]?.get(key)
      if (entry !== undefined) return entry
    }
    return undefined
  }

  /** The newest entry of each key of the partition after `after` and before `end`, sorted by key. */
  after(partition: number, after: Key | undefined, end?: Key): Entry[] {
    let newest: Entry[] = []
    for (const section of this.#sections) {
      const older = section.between(partition, after, end)
      if (newest.length === 0) newest = older
      // The sort is stable, so the newest entry of a key comes first.
      else if (older.length > 0)
        newest = newest
          .concat(older)
          .sort(byKey)
          .filter(({ key }, at, all) => key !== all[at - 1]?.key)
    }
    return newest
  }

  get bytes(): number {
    let bytes = 0
    for (let at = 0; at < this.#sections.length; at++) bytes += this.#sections[at]!.bytes
    return bytes
  }

  /** For each section, newest first: the bytes that it adds to the table, and those that it takes out. */
  get changedBytes(): number[] {
    return this.#sections.map(({ pairs, bytes, erasedBytes }) => (pairs === 0 ? 0 : bytes + erasedBytes))
  }

  get pairs(): number {
    let pairs = 0
    for (const section of this.#sections) pairs += section.pairs
    return pairs
  }
}

export function isBetween(key: Key, after: Key | undefined, end: Key | undefined): boolean {
  return (after === undefined || key > after) && (end === undefined || key < end)
}

function byKey(a: Entry, b: Entry): number {
  return a.key < b.key ? -1 : a.key > b.key ? 1 : 0
}

/** Index of the first of the sorted keys that is greater than `key`. */
function firstAfter(keys: readonly Key[], key: Key): number {
  let low = 0
  for (let high = keys.length; low < high; ) {
    const middle = (low + high) >>> 1
    if (keys[middle]! > key) high = middle
    else low = middle + 1
  }
  return low
}
