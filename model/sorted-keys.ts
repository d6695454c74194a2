import { assert } from './assertion.ts'
import type { Key } from './key.ts'
import { isInRange, type KeyRange } from './key-range.ts'
import { limits } from './limits.ts'

/** Entries in order, without gaps. Each has the length of its key and its partition, in two bytes each, and then the key. */
interface Block {
  readonly bytes: Buffer
  used: number
}

const headBytes = 4
/** Holds at least three of the longest keys. A larger block takes longer to search. */
const blockBytes = 2_048
/** The objects that a block needs on the heap. */
const blockOverheadBytes = 256

/**
 * The keys of one bucket with their partitions, in order. They are packed into blocks outside the heap, without the bucket's
 * name, so they cost the garbage collector almost nothing.
 */
export class SortedKeys {
  readonly #prefix: string
  /** In order. A block is empty only if it is the only one. */
  readonly #blocks: Block[] = [emptyBlock()]

  constructor(bucket: string) {
    this.#prefix = `${bucket}\0`
  }

  get bytes(): number {
    return this.#blocks.length * (blockBytes + blockOverheadBytes)
  }

  /** Idempotent. */
  add(partition: number, key: Key): void {
    const skipped = this.#prefix.length
    const length = key.length - skipped
    assert(length <= limits.keyBytesMax, 'a sorted key is within the limit of keys')
    const { index, block, at, isFound } = this.#find(partition, key)
    if (isFound) return
    if (block.used + headBytes + length > blockBytes) {
      this.#split(index)
      return this.add(partition, key)
    }
    const { bytes } = block
    bytes.copyWithin(at + headBytes + length, at, block.used)
    bytes.writeUInt16LE(length, at)
    bytes.writeUInt16LE(partition, at + 2)
    for (let offset = 0; offset < length; offset++) bytes[at + headBytes + offset] = key.charCodeAt(skipped + offset)
    block.used += headBytes + length
  }

  delete(partition: number, key: Key): void {
    const { index, block, at, isFound } = this.#find(partition, key)
    if (!isFound) return
    const end = endOf(block.bytes, at)
    block.bytes.copyWithin(at, end, block.used)
    block.used -= end - at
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
      const offsets: number[] = []
      for (let at = from; at < to; at = endOf(bytes, at)) offsets.push(at)
      for (const at of isReverse ? offsets.reverse() : offsets) {
        const key = (this.#prefix + bytes.latin1Slice(at + headBytes, endOf(bytes, at))) as Key
        if (!isInRange(range, key)) return true
        if (!visit(bytes.readUInt16LE(at + 2), key)) return false
      }
    }
    return true
  }

  /** Where the entry is, or belongs. The bound of a range may lie outside the bucket. */
  #find(partition: number, key: Key): { index: number; block: Block; at: number; isFound: boolean } {
    const blocks = this.#blocks
    const skipped = this.#prefix.length
    const outside = key.startsWith(this.#prefix) ? 0 : key < this.#prefix ? 1 : -1
    let index = 0
    for (let high = blocks.length - 1; index < high; ) {
      const middle = (index + high + 1) >>> 1
      if ((outside || compare(blocks[middle]!.bytes, 0, partition, key, skipped)) > 0) high = middle - 1
      else index = middle
    }
    const block = blocks[index]!
    let at = 0
    let order = -1
    while (at < block.used && (order = outside || compare(block.bytes, at, partition, key, skipped)) < 0)
      at = endOf(block.bytes, at)
    return { index, block, at, isFound: order === 0 }
  }

  #split(index: number): void {
    const [lower, upper] = [this.#blocks[index]!, emptyBlock()]
    let middle = 0
    while (middle < lower.used / 2) middle = endOf(lower.bytes, middle)
    upper.used = lower.bytes.copy(upper.bytes, 0, middle, lower.used)
    lower.used = middle
    this.#blocks.splice(index + 1, 0, upper)
  }

  /** Joins a block and the next one, if one is empty or both together leave room for new keys. */
  #joinIfSparse(index: number): void {
    const [lower, upper] = [this.#blocks[index], this.#blocks[index + 1]]
    if (lower === undefined || upper === undefined) return
    if (lower.used > 0 && upper.used > 0 && lower.used + upper.used > 0.7 * blockBytes) return
    lower.used += upper.bytes.copy(lower.bytes, lower.used, 0, upper.used)
    this.#blocks.splice(index + 1, 1)
  }
}

function emptyBlock(): Block {
  return { bytes: Buffer.alloc(blockBytes), used: 0 }
}

function endOf(bytes: Buffer, at: number): number {
  return at + headBytes + (bytes[at]! | (bytes[at + 1]! << 8))
}

/** Negative if the entry at `at` comes before the key. A damaged key may equal one of another partition. */
function compare(bytes: Buffer, at: number, partition: number, key: Key, skipped: number): number {
  const end = endOf(bytes, at)
  let own = at + headBytes
  let other = skipped
  for (; own < end && other < key.length; own++, other++) {
    const difference = bytes[own]! - key.charCodeAt(other)
    if (difference !== 0) return difference
  }
  return end - own - (key.length - other) || bytes.readUInt16LE(at + 2) - partition
}
