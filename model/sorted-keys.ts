import { assert } from './assertion.ts'
import { type Key, pointerBucketOf } from './key.ts'
import { isInRange, type KeyRange } from './key-range.ts'
import { limits } from './limits.ts'

/**
 * Entries in order, without gaps. An entry leaves out all that its key has in common with the start of the key before it, up to
 * `sharedMax` bytes. It has that length in 6 bits, the length of the rest in 10, its partition in 16, and then the rest.
 */
interface Block {
  readonly bytes: Buffer
  used: number
}

/** Where an entry is, or belongs. */
interface Place {
  readonly index: number
  readonly block: Block
  readonly at: number
  readonly isFound: boolean
  /** Bytes that the key shares with the entry before `at`, and with the one there. At most `sharedMax`. */
  readonly sharedBefore: number
  readonly sharedAfter: number
}

/** In a `KeyList`, a key includes its bucket, and may begin with a time. */
const nameBytesMax = limits.keyBytesMax + pointerBucketOf('').length + limits.bucketNameCharactersMax + 8
const headBytes = 4
const sharedBits = 6
const sharedMax = 2 ** sharedBits - 1
/** Holds at least three of the longest keys. A larger block takes longer to search. */
const blockBytes = 2_048
/** The objects that a block needs on the heap. */
const blockOverheadBytes = 256
/** A full block is split in halves, so blocks are about this full on average. */
const usualFill = 2 / 3
/** The key that was last put together from its entries. */
const scratch = Buffer.alloc(nameBytesMax)

/**
 * The keys of one bucket with their partitions, in order. They are packed into blocks outside the heap, without the bucket's
 * name, so they cost the garbage collector almost nothing.
 */
export class SortedKeys {
  readonly #prefix: string
  /** In order. A block is empty only if it is the only one. */
  readonly #blocks: Block[] = [emptyBlock()]
  #size = 0

  constructor(bucket: string) {
    this.#prefix = `${bucket}\0`
  }

  get size(): number {
    return this.#size
  }

  get bytes(): number {
    return this.#blocks.length * (blockBytes + blockOverheadBytes)
  }

  /** Estimates `bytes` for this number of keys, from the size of the present ones. */
  bytesFor(keys: number): number {
    const entryBytes = this.#blocks.reduce((sum, { used }) => sum + used, 0) / Math.max(1, this.#size)
    return Math.ceil((keys * entryBytes) / (usualFill * blockBytes)) * (blockBytes + blockOverheadBytes)
  }

  /** Idempotent. */
  add(partition: number, key: Key): void {
    assert(key.length - this.#prefix.length <= nameBytesMax, 'a sorted key is within the limit of keys')
    const { index, block, at, isFound, sharedBefore, sharedAfter } = this.#find(partition, key)
    if (isFound) return
    const skipped = this.#prefix.length + sharedBefore
    const length = key.length - skipped
    if (block.used + headBytes + length > blockBytes) {
      this.#split(index)
      return this.add(partition, key)
    }
    const { bytes } = block
    moveTail(block, at < block.used ? shorten(bytes, at, sharedAfter) : at, at + headBytes + length)
    writeHead(bytes, at, sharedBefore, length, partition)
    for (let offset = 0; offset < length; offset++) bytes[at + headBytes + offset] = key.charCodeAt(skipped + offset)
    this.#size++
  }

  delete(partition: number, key: Key): void {
    const { index, block, at, isFound } = this.#find(partition, key)
    if (!isFound) return
    const { bytes } = block
    const next = endOf(bytes, at)
    // The next entry takes over the bytes that it shared only with this one.
    const kept = next < block.used ? sharedOf(bytes, next) - sharedOf(bytes, at) : 0
    if (kept > 0) {
      writeHead(bytes, at, sharedOf(bytes, at), kept + restOf(bytes, next), partitionAt(bytes, next))
      moveTail(block, next + headBytes, at + headBytes + kept)
    } else moveTail(block, next, at)
    this.#size--
    this.#joinIfSparse(index)
    this.#joinIfSparse(index - 1)
  }

  /** Visits the keys of a range within the bucket, in its direction. @returns false if `visit` has stopped it by returning false */
  walk(range: KeyRange, visit: (partition: number, key: Key) => boolean): boolean {
    const { isReverse } = range
    const start = isReverse ? this.#find(-1, range.end) : this.#find(limits.partitionsMax, range.after)
    for (let { index } = start; index >= 0 && index < this.#blocks.length; index += isReverse ? -1 : 1) {
      const { bytes, used } = this.#blocks[index]!
      const [from, to] = index !== start.index ? [0, used] : isReverse ? [0, start.at] : [start.at, used]
      const entries = entriesOf(bytes, from, to)
      for (const { partition, name } of isReverse ? [...entries].reverse() : entries) {
        const key = (this.#prefix + name) as Key
        if (!isInRange(range, key)) return true
        if (!visit(partition, key)) return false
      }
    }
    return true
  }

  /** The bound of a range may lie outside the bucket. */
  #find(partition: number, key: Key): Place {
    const blocks = this.#blocks
    const skipped = this.#prefix.length
    if (!key.startsWith(this.#prefix)) {
      const [index, at] = key < this.#prefix ? [0, 0] : [blocks.length - 1, blocks.at(-1)!.used]
      return { index, block: blocks[index]!, at, isFound: false, sharedBefore: 0, sharedAfter: 0 }
    }
    let index = 0
    for (let high = blocks.length - 1; index < high; ) {
      const middle = (index + high + 1) >>> 1
      const { bytes } = blocks[middle]!
      if (compare(bytes, 0, partition, key, skipped, equalBytes(bytes, 0, key, skipped)) > 0) high = middle - 1
      else index = middle
    }
    const block = blocks[index]!
    const { bytes, used } = block
    let sharedBefore = 0
    for (let at = 0; at < used; at = endOf(bytes, at)) {
      const shared = sharedOf(bytes, at)
      // Such an entry differs from the key in the same byte as the one before it.
      if (shared > sharedBefore) continue
      const equal = equalBytes(bytes, at, key, skipped + shared)
      const order = compare(bytes, at, partition, key, skipped + shared, equal)
      const sharedAfter = Math.min(sharedMax, shared + equal)
      if (order >= 0) return { index, block, at, isFound: order === 0, sharedBefore, sharedAfter }
      sharedBefore = sharedAfter
    }
    return { index, block, at: used, isFound: false, sharedBefore, sharedAfter: 0 }
  }

  #split(index: number): void {
    const [lower, upper] = [this.#blocks[index]!, emptyBlock()]
    let middle = 0
    for (; middle < lower.used / 2; middle = endOf(lower.bytes, middle)) restore(lower.bytes, middle)
    const length = restore(lower.bytes, middle)
    writeHead(upper.bytes, 0, 0, length, partitionAt(lower.bytes, middle))
    upper.used = headBytes + scratch.copy(upper.bytes, headBytes, 0, length)
    upper.used += lower.bytes.copy(upper.bytes, upper.used, endOf(lower.bytes, middle), lower.used)
    lower.used = middle
    this.#blocks.splice(index + 1, 0, upper)
  }

  /** Joins a block and the next one, if one is empty or both together leave room for new keys. */
  #joinIfSparse(index: number): void {
    const [lower, upper] = [this.#blocks[index], this.#blocks[index + 1]]
    if (lower === undefined || upper === undefined) return
    if (lower.used > 0 && upper.used > 0 && lower.used + upper.used > 0.7 * blockBytes) return
    if (upper.used > 0) {
      let length = 0
      for (let at = 0; at < lower.used; at = endOf(lower.bytes, at)) length = restore(lower.bytes, at)
      const shared = equalBytes(upper.bytes, 0, scratch.latin1Slice(0, Math.min(length, sharedMax)), 0)
      lower.used += upper.bytes.copy(lower.bytes, lower.used, shorten(upper.bytes, 0, shared), upper.used)
    }
    this.#blocks.splice(index + 1, 1)
  }
}

function emptyBlock(): Block {
  return { bytes: Buffer.alloc(blockBytes), used: 0 }
}

function sharedOf(bytes: Buffer, at: number): number {
  return bytes[at]! & sharedMax
}

function restOf(bytes: Buffer, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8)) >> sharedBits
}

function partitionAt(bytes: Buffer, at: number): number {
  return bytes[at + 2]! | (bytes[at + 3]! << 8)
}

function endOf(bytes: Buffer, at: number): number {
  return at + headBytes + restOf(bytes, at)
}

function writeHead(bytes: Buffer, at: number, shared: number, rest: number, partition: number): void {
  bytes.writeUInt16LE(shared | (rest << sharedBits), at)
  bytes.writeUInt16LE(partition, at + 2)
}

function moveTail(block: Block, from: number, to: number): void {
  block.bytes.copyWithin(to, from, block.used)
  block.used += to - from
}

/** Has an entry leave out more of its key. Its end stays in place. @returns where it begins now */
function shorten(bytes: Buffer, at: number, shared: number): number {
  const saved = shared - sharedOf(bytes, at)
  writeHead(bytes, at + saved, shared, restOf(bytes, at) - saved, partitionAt(bytes, at))
  return at + saved
}

/** Puts an entry's key into `scratch`, which has to hold the key before it. @returns its length */
function restore(bytes: Buffer, at: number): number {
  let length = sharedOf(bytes, at)
  for (let own = at + headBytes, end = endOf(bytes, at); own < end; own++) scratch[length++] = bytes[own]!
  return length
}

/** Nothing else may use `scratch` between two entries. */
function* entriesOf(bytes: Buffer, from: number, to: number): Generator<{ partition: number; name: string }> {
  for (let at = 0; at < to; at = endOf(bytes, at)) {
    const length = restore(bytes, at)
    if (at >= from) yield { partition: partitionAt(bytes, at), name: scratch.latin1Slice(0, length) }
  }
}

/** How many bytes at the start of an entry's rest equal those of the key after `skipped`. */
function equalBytes(bytes: Buffer, at: number, key: string, skipped: number): number {
  const length = Math.min(restOf(bytes, at), key.length - skipped)
  let equal = 0
  while (equal < length && bytes[at + headBytes + equal] === key.charCodeAt(skipped + equal)) equal++
  return equal
}

/**
 * Negative if the entry at `at` comes before the key. A damaged key may equal one of another partition.
 * @param equal the result of `equalBytes`
 */
function compare(bytes: Buffer, at: number, partition: number, key: Key, skipped: number, equal: number): number {
  const own = equal < restOf(bytes, at) ? bytes[at + headBytes + equal]! : -1
  const other = skipped + equal < key.length ? key.charCodeAt(skipped + equal) : -1
  return own - other || partitionAt(bytes, at) - partition
}
