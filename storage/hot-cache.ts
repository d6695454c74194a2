import type { Key } from '../model/key.ts'

/** Small records share buffers of this size. Large ones have buffers of their own. */
const slabBytes = 32 * 1024
const ownBufferBytesMin = slabBytes / 8

/** A buffer that records share. A single one of them keeps all of it alive. */
export interface Slab {
  readonly buffer: Buffer
  readonly owner: Slabs
  /** Bytes of its records that are still in use. */
  usedBytes: number
}

/** Allocates consecutive records from one slab after another, and counts the slabs that records keep alive. */
export class Slabs {
  /** Size of all slabs with a record in use. */
  heldBytes = 0
  #current: Slab = { buffer: Buffer.alloc(0), owner: this, usedBytes: 0 }
  #at = 0

  allocate(bytes: number): Buffer {
    if (bytes >= ownBufferBytesMin) return Buffer.allocUnsafeSlow(bytes)
    if (this.#at + bytes > this.#current.buffer.length) {
      this.#current = { buffer: Buffer.allocUnsafeSlow(slabBytes), owner: this, usedBytes: 0 }
      this.#at = 0
    }
    const at = this.#at
    this.#at = at + bytes
    return this.#current.buffer.subarray(at, at + bytes)
  }

  /** Counts the record that was allocated last as in use. @returns its slab; undefined if it has a buffer of its own */
  use(record: Uint8Array): Slab | undefined {
    const slab = this.#current
    if (record.length === 0 || record.buffer !== slab.buffer.buffer) return undefined
    if (slab.usedBytes === 0) this.heldBytes += slabBytes
    slab.usedBytes += record.length
    return slab
  }
}

/** Counts a record as no longer in use. @param slab as returned by `use` */
function release(slab: Slab | undefined, record: Uint8Array): void {
  if (slab === undefined) return
  slab.usedBytes -= record.length
  if (slab.usedBytes === 0) slab.owner.heldBytes -= slabBytes
}

/** Share of the budget for records that were read once. Most of them are never read again and are soon evicted. */
const youngShare = 0.1
/** Heap used by an entry in addition to its record: the node, its place in the map, the key, and the array's header. */
const entryBytes = 256
/** Heap used by an entry without a record. */
const ghostBytes = 160
/** While the cache has room, ghosts stop growing once they outnumber its records by this many. */
const spareGhostsMax = 1_024
const readsMax = 3
/** Reads after the first that make a young record worth keeping. */
const readsToStay = 2
/** Slabs are compacted while they hold more than twice the bytes that the cache counts, plus this slack. */
const slackBytes = 4 * slabBytes
/** While slabs are compacted: bytes of entries that are visited for each byte that is cached. */
const visitsPerByte = 4

/** A doubly linked ring that includes the queue itself. Moving an entry allocates nothing, and removing one is O(1). */
class Queue {
  previous: Queue | Entry = this
  next: Queue | Entry = this
  bytes = 0
  count = 0
  nextToVisit: Queue | Entry = this
}

class Entry {
  readonly partition: number
  readonly key: Key
  /** Undefined for a ghost: an evicted entry of which only the key is remembered. */
  record: Uint8Array | undefined = undefined
  /** Undefined unless the record shares its buffer. */
  slab: Slab | undefined = undefined
  queue: Queue
  previous: Queue | Entry
  next: Queue | Entry
  reads = 0

  constructor(partition: number, key: Key, queue: Queue) {
    this.partition = partition
    this.key = key
    this.queue = queue
    this.previous = queue
    this.next = queue
  }
}

export interface HotCacheFigures {
  readonly bytes: number
  readonly pairs: number
  readonly hits: number
  readonly misses: number
}

/**
 * Caches records of the table that are read repeatedly, within a budget of bytes. A scan, or any series of keys that are read
 * once, passes through a tenth of it and leaves the rest alone.
 *
 * The cache only ever contains what the table contains. Code that writes a pair must drop it in the same turn. The pair is cached
 * again only when it is next read from the table.
 * @see Yang, Zhang, Qiu, Yue, Vinayak: FIFO queues are all you need for cache eviction (SOSP 2023), S3-FIFO
 */
export class HotCache {
  readonly #bytesMax: number
  readonly #youngBytesMax: number
  readonly #partitions: (Map<Key, Entry> | undefined)[] = []
  readonly #young = new Queue()
  readonly #main = new Queue()
  readonly #ghosts = new Queue()
  readonly #youngSlabs = new Slabs()
  readonly #mainSlabs = new Slabs()
  #hits = 0
  #misses = 0

  /** @param bytesMax budget for records and their entries; 0: nothing is cached */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
    this.#youngBytesMax = bytesMax * youngShare
  }

  /** @returns the record, which is shared and must not be changed */
  get(partition: number, key: Key): Uint8Array | undefined {
    const entry = this.#partitions[partition]?.get(key)
    const record = entry?.record
    if (entry === undefined || record === undefined) {
      this.#misses++
      return undefined
    }
    this.#hits++
    if (entry.reads < readsMax) entry.reads++
    return record
  }

  /** Does not count as a read. */
  has(partition: number, key: Key): boolean {
    return this.#partitions[partition]?.get(key)?.record !== undefined
  }

  /** Allocates the buffer for a record that is about to be cached. */
  allocate(bytes: number): Buffer {
    return this.#youngSlabs.allocate(bytes)
  }

  /** Caches a record of the table. @param record from `allocate`, verified; must not be changed afterwards */
  put(partition: number, key: Key, record: Uint8Array): void {
    const size = entryBytes + record.length
    if (size > this.#youngBytesMax) return
    const pairs = (this.#partitions[partition] ??= new Map())
    const known = pairs.get(key)
    if (known === undefined) {
      const entry = new Entry(partition, key, this.#young)
      setRecord(entry, record, this.#youngSlabs)
      pairs.set(key, entry)
      append(entry, this.#young, size)
    } else {
      const wasGhost = known.record === undefined
      const queue = wasGhost ? this.#main : known.queue
      remove(known, bytesOf(known))
      setRecord(known, record, this.#youngSlabs)
      known.reads = 0
      append(known, queue, size)
    }
    while (this.#young.bytes + this.#main.bytes + this.#ghosts.bytes > this.#bytesMax) this.#evict()
    // Otherwise keys that were read and then deleted, as all that expire are, would fill the whole budget with ghosts.
    if (this.#ghosts.count > this.#main.count + this.#young.count + spareGhostsMax) this.#forget(this.#ghosts.next as Entry)
    const heldBytes = this.#youngSlabs.heldBytes + this.#mainSlabs.heldBytes
    if (heldBytes <= 2 * (this.#young.bytes + this.#main.bytes) + slackBytes) return
    this.#compact(this.#young, size * visitsPerByte)
    this.#compact(this.#main, size * visitsPerByte)
  }

  /** The pair is changing: drops its record, and only remembers that it was read. */
  drop(partition: number, key: Key): void {
    const entry = this.#partitions[partition]?.get(key)
    if (entry === undefined || entry.record === undefined) return
    remove(entry, bytesOf(entry))
    this.#makeGhost(entry)
  }

  figures(): HotCacheFigures {
    return {
      bytes: this.#young.bytes + this.#main.bytes + this.#ghosts.bytes,
      pairs: this.#young.count + this.#main.count,
      hits: this.#hits,
      misses: this.#misses
    }
  }

  #evict(): void {
    if (this.#ghosts.count > this.#main.count + this.#young.count) this.#forget(this.#ghosts.next as Entry)
    else if (this.#young.bytes > this.#youngBytesMax || this.#main.count === 0) this.#evictYoung()
    else this.#evictMain()
  }

  #evictYoung(): void {
    const oldest = this.#young.next
    if (!(oldest instanceof Entry)) return this.#forget(this.#ghosts.next as Entry)
    const size = bytesOf(oldest)
    remove(oldest, size)
    if (oldest.reads >= readsToStay) {
      this.#moveToSlab(oldest)
      append(oldest, this.#main, size)
      oldest.reads = 0
    } else {
      this.#makeGhost(oldest)
    }
  }

  #evictMain(): void {
    const oldest = this.#main.next as Entry
    if (oldest.reads === 0) return this.#forget(oldest)
    const size = bytesOf(oldest)
    remove(oldest, size)
    oldest.reads--
    this.#moveToSlab(oldest)
    append(oldest, this.#main, size)
  }

  /** Copies a record that stays longer than its neighbours, so that it does not keep their slab alive. */
  #moveToSlab(entry: Entry): void {
    if (entry.slab === undefined) return
    const record = entry.record as Uint8Array
    const copy = this.#mainSlabs.allocate(record.length)
    copy.set(record)
    setRecord(entry, copy, this.#mainSlabs)
  }

  /**
   * Visits the next entries of a queue, in rotation, and moves those out of slabs that are mostly empty. Writes leave such slabs
   * behind: they drop some records, while others stay for as long as the cache is not full.
   */
  #compact(queue: Queue, bytes: number): void {
    for (let left = bytes; left > 0; ) {
      const entry = queue.nextToVisit
      queue.nextToVisit = entry.next
      if (!(entry instanceof Entry)) return
      if (entry.slab !== undefined && entry.slab.usedBytes < slabBytes / 2) this.#moveToSlab(entry)
      left -= bytesOf(entry)
    }
  }

  #makeGhost(entry: Entry): void {
    clearRecord(entry)
    entry.reads = 0
    append(entry, this.#ghosts, ghostBytes)
  }

  #forget(entry: Entry): void {
    remove(entry, bytesOf(entry))
    clearRecord(entry)
    this.#partitions[entry.partition]?.delete(entry.key)
  }
}

/** @param record the last one that `slabs` has allocated */
function setRecord(entry: Entry, record: Uint8Array, slabs: Slabs): void {
  clearRecord(entry)
  entry.record = record
  entry.slab = slabs.use(record)
}

function clearRecord(entry: Entry): void {
  if (entry.record !== undefined) release(entry.slab, entry.record)
  entry.record = undefined
  entry.slab = undefined
}

function bytesOf({ record }: Entry): number {
  return record === undefined ? ghostBytes : entryBytes + record.length
}

function append(entry: Entry, queue: Queue, bytes: number): void {
  const last = queue.previous
  entry.queue = queue
  entry.previous = last
  entry.next = queue
  last.next = entry
  queue.previous = entry
  queue.bytes += bytes
  queue.count++
}

function remove(entry: Entry, bytes: number): void {
  const { queue, previous, next } = entry
  previous.next = next
  next.previous = previous
  if (queue.nextToVisit === entry) queue.nextToVisit = next
  // A removed entry must not keep its neighbours alive.
  entry.previous = queue
  entry.next = queue
  queue.bytes -= bytes
  queue.count--
}
