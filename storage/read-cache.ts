import { Buffer } from 'node:buffer'
import { assert } from '../model/assertion.ts'
import { type Key, positionOf } from '../model/key.ts'
import type { RecordPublisher } from './record-store.ts'

/*
 * Records in shared memory. One thread writes them, and another reads them without a message or a lock.
 *
 *     figures   `figure`, as doubles
 *     index     groups of `ways` slots. A slot is two words: the place of an entry, or 0, and the hash of its key
 *     arena     entries, of which the oldest are overwritten: slot, key length and record length as words, key, record
 *
 * An entry never changes while a slot has its place. A place includes the lap of the arena, so it recurs only after gigabytes of
 * other entries. A reader's copy is therefore intact if the slot still has the same place afterwards. Both sides use
 * read-modify-write operations for that: a processor may move the copying past an atomic load or store.
 *
 * @see docs/decisions/0058-read-cache.md
 */

const figure = { hits: 0, misses: 1, bytes: 2, laps: 3 } as const
const figuresBytes = 64
const ways = 8
/** Words of a slot, and the offset of the hash in them. The place comes first. */
const slotWords = 2
const hashWord = 1
const groupWords = slotWords * ways
/** Words of an entry's head, and the offsets of the lengths in them. The slot comes first. */
const headWords = 3
const keyLengthWord = 1
const recordLengthWord = 2
/** The index has a slot for each 56 bytes of the arena, which is about the smallest entry with a value. */
const indexShare = 1 / 8
/** A larger entry is left out, since it would push out too many others. */
const entryShareMax = 1 / 8
const placesMax = 2 ** 31 - 1

/** Any thread's view of the memory. Only one thread may call `read`, since it counts without a lock. */
export class ReadCache {
  readonly memory: SharedArrayBuffer
  protected readonly counts: Float64Array
  protected readonly index: Int32Array
  protected readonly words: Int32Array
  protected readonly arena: Buffer
  readonly #groups: number

  constructor(memory: SharedArrayBuffer) {
    this.memory = memory
    this.#groups = Math.floor((memory.byteLength * indexShare) / (4 * groupWords))
    assert(this.#groups > 0, 'a read cache has room for an index')
    this.counts = new Float64Array(memory, 0, figuresBytes / 8)
    this.index = new Int32Array(memory, figuresBytes, this.#groups * groupWords)
    const arenaAt = figuresBytes + this.index.byteLength
    this.words = new Int32Array(memory, arenaAt, (memory.byteLength - arenaAt) >>> 2)
    this.arena = Buffer.from(memory, arenaAt, this.words.byteLength)
  }

  /** @returns a copy of the key's record, which is empty if the store has none; undefined if the cache does not know */
  read(key: Key): Uint8Array | undefined {
    const record = this.#copyOf(key)
    this.counts[record === undefined ? figure.misses : figure.hits]!++
    return record
  }

  /** Removes all entries. Another thread than the writer's may call it only once that has ended. */
  clear(): void {
    if (this.counts[figure.bytes] === 0) return
    for (let slot = 0; slot < this.index.length; slot += slotWords)
      if (this.index[slot] !== 0) Atomics.exchange(this.index, slot, 0)
    this.counts[figure.bytes] = 0
  }

  figure(name: 'hits' | 'misses' | 'bytes'): number {
    return this.counts[figure[name]]!
  }

  #copyOf(key: Key): Uint8Array | undefined {
    const slot = this.slotOf(positionOf(key) | 0)
    const place = slot < 0 ? 0 : Atomics.load(this.index, slot)
    if (place === 0) return undefined
    const { words, arena } = this
    const at = this.wordAt(place)
    if (!this.isOf(key, at)) return undefined
    const start = 4 * (at + headWords) + key.length
    // Until the check below, this may be any number.
    const length = words[at + recordLengthWord]! >>> 0
    if (start + length > arena.length) return undefined
    const record = Buffer.allocUnsafe(length)
    arena.copy(record, 0, start, start + length)
    return Atomics.or(this.index, slot, 0) === place ? record : undefined
  }

  /** At most one slot in use has a given hash, so keys with equal hashes replace each other. @returns -1 if none has */
  protected slotOf(hash: number): number {
    const first = this.groupOf(hash)
    for (let slot = first; slot < first + groupWords; slot += slotWords)
      if (this.index[slot + hashWord] === hash && this.index[slot] !== 0) return slot
    return -1
  }

  /** Whether the entry that begins at a word belongs to the key. */
  protected isOf(key: Key, at: number): boolean {
    const keyAt = 4 * (at + headWords)
    for (let index = 0; index < key.length; index++) if (this.arena[keyAt + index] !== key.charCodeAt(index)) return false
    return this.words[at + keyLengthWord] === key.length
  }

  protected groupOf(hash: number): number {
    return ((hash >>> 1) % this.#groups) * groupWords
  }

  protected wordAt(place: number): number {
    return (place - 1) % this.words.length
  }
}

/** The view of the one thread that writes. */
export class ReadCacheWriter extends ReadCache implements RecordPublisher {
  /** Rises with each `clear`. */
  clears = 0
  /** In words: where the next entry goes, and the entries of the lap before that are not overwritten yet. */
  #head = 0
  #tail = 0
  #tailEnd = 0
  #firstPlace = 0
  /** Chooses the slot to reuse in a full group. */
  #turn = 0

  constructor(memory: SharedArrayBuffer) {
    super(memory)
    assert(this.figure('bytes') === 0, 'the entries of an earlier writer were cleared')
    this.#beginLap()
  }

  /** If the key has an entry, that is up to date, and stays. */
  publish(key: Key, record: Uint8Array | undefined): void {
    const { index, words } = this
    const length = record?.length ?? 0
    const size = wordsFor(key.length, length)
    const hash = positionOf(key) | 0
    if (size > words.length * entryShareMax || this.#slotOfKey(key, hash) >= 0) return
    const at = this.#makeRoom(size)
    const slot = this.#slotFor(hash)
    this.#free(slot)
    words[at] = slot
    words[at + keyLengthWord] = key.length
    words[at + recordLengthWord] = length
    const keyAt = 4 * (at + headWords)
    this.arena.latin1Write(key, keyAt)
    if (record !== undefined) this.arena.set(record, keyAt + key.length)
    // Counted first: if the thread is killed here, `clear` must not take the cache for empty.
    this.counts[figure.bytes]! += 4 * size
    index[slot + hashWord] = hash
    Atomics.store(index, slot, this.#firstPlace + at)
  }

  /** @returns whether the key had an entry */
  remove(key: Key): boolean {
    const slot = this.counts[figure.bytes] === 0 ? -1 : this.#slotOfKey(key, positionOf(key) | 0)
    if (slot >= 0) this.#free(slot)
    return slot >= 0
  }

  override clear(): void {
    this.clears++
    super.clear()
  }

  #slotOfKey(key: Key, hash: number): number {
    const slot = this.slotOf(hash)
    return slot >= 0 && this.isOf(key, this.wordAt(this.index[slot]!)) ? slot : -1
  }

  #slotFor(hash: number): number {
    const same = this.slotOf(hash)
    if (same >= 0) return same
    const first = this.groupOf(hash)
    for (let slot = first; slot < first + groupWords; slot += slotWords) if (this.index[slot] === 0) return slot
    return first + slotWords * (this.#turn = (this.#turn + 1) % ways)
  }

  #free(slot: number): void {
    const place = Atomics.exchange(this.index, slot, 0)
    if (place !== 0) this.counts[figure.bytes]! -= 4 * this.#sizeAt(this.wordAt(place))
  }

  /** @returns the first of `size` words to which no slot refers */
  #makeRoom(size: number): number {
    if (this.#head + size > this.words.length) this.#beginLap()
    this.#head += size
    this.#evictBefore(this.#head)
    return this.#head - size
  }

  #beginLap(): void {
    this.#evictBefore(this.#tailEnd)
    this.#tailEnd = this.#head
    this.#head = this.#tail = 0
    const { length } = this.words
    this.#firstPlace = 1 + (this.counts[figure.laps]!++ % Math.floor(placesMax / length)) * length
  }

  #evictBefore(end: number): void {
    for (; this.#tail < Math.min(end, this.#tailEnd); this.#tail += this.#sizeAt(this.#tail)) {
      const slot = this.words[this.#tail]!
      if (this.wordAt(this.index[slot]!) === this.#tail) this.#free(slot)
    }
  }

  #sizeAt(at: number): number {
    return wordsFor(this.words[at + keyLengthWord]!, this.words[at + recordLengthWord]!)
  }
}

function wordsFor(keyBytes: number, recordBytes: number): number {
  return headWords + ((keyBytes + recordBytes + 3) >>> 2)
}
