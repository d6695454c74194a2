import { assert } from '../../model/assertion.ts'
import { copyBytes } from '../records/record.ts'

/** A length of this value in a token continues in further bytes. */
const longLength = 15
const matchBytesMin = 4
/** The format ends a block with this many literals, and begins its last match at least this far before the end. */
const [lastLiterals, lastMatchMargin] = [5, 12]
const hashBits = 11

/** Encodes small blocks with one dictionary. The library would index the dictionary again for each, which takes most of its time. */
export class BlockEncoder {
  /** The dictionary, and after it the input. */
  readonly #window: Uint8Array
  /** Reads the window four bytes at a time. */
  readonly #words: DataView
  readonly #inputAt: number
  /** By the hash of four bytes: where they are in the dictionary. */
  readonly #inDictionary = new Uint16Array(1 << hashBits)

  /** @param inputBytesMax together with the dictionary, at most 64 KiB */
  constructor(dictionary: Uint8Array, inputBytesMax: number) {
    this.#inputAt = dictionary.length
    this.#window = new Uint8Array(dictionary.length + inputBytesMax)
    assert(this.#window.length <= 0x1_0000, 'each place in the window is within reach of a match')
    this.#window.set(dictionary)
    this.#words = new DataView(this.#window.buffer)
    // The first place wins, since the longest match may begin there.
    for (let at = dictionary.length - matchBytesMin; at >= 0; at--) this.#inDictionary[hashAt(this.#words, at)] = at
  }

  /**
   * Writes the block to `target[from]`. Equal inputs give equal blocks.
   * @param target has room for `blockBytesMax`
   * @returns where the block ends
   */
  encode(input: Uint8Array, target: Uint8Array, from: number): number {
    const window = this.#window
    const words = this.#words
    const start = this.#inputAt
    const end = start + input.length
    window.set(input, start)
    inInput.fill(0)
    let literalsAt = start
    let to = from
    for (let at = start; at <= end - lastMatchMargin; ) {
      const hash = hashAt(words, at)
      const shared = this.#inDictionary[hash]!
      const own = inInput[hash >>> ownShift]!
      inInput[hash >>> ownShift] = at
      const sharedLength = matchLength(words, shared, at, end - lastLiterals)
      const ownLength = own === 0 ? 0 : matchLength(words, own, at, end - lastLiterals)
      let match = ownLength > sharedLength ? own : shared
      let length = Math.max(ownLength, sharedLength)
      if (length < matchBytesMin || match === at) {
        at++
        continue
      }
      for (; at > literalsAt && match > 0 && window[at - 1] === window[match - 1]; at--, match--) length++
      to = writeLiterals(window, literalsAt, at, length - matchBytesMin, target, to)
      target[to++] = at - match
      target[to++] = (at - match) >>> 8
      to = writeLongLength(length - matchBytesMin, target, to)
      literalsAt = at += length
    }
    return writeLiterals(window, literalsAt, end, 0, target, to)
  }
}

/** As `#inDictionary`, for the input that is being encoded, and by fewer bits. 0: none. */
const ownShift = 2
const inInput = new Uint16Array(1 << (hashBits - ownShift))

export function blockBytesMax(inputBytes: number): number {
  return inputBytes + Math.ceil(inputBytes / 255) + 16
}

function hashAt(words: DataView, at: number): number {
  return Math.imul(words.getInt32(at, true), 0x9e3779b1) >>> (32 - hashBits)
}

/** @param end at least three bytes of the window follow it */
function matchLength(words: DataView, earlier: number, at: number, end: number): number {
  for (let length = 0; at + length < end; length += 4) {
    const difference = words.getInt32(earlier + length) ^ words.getInt32(at + length)
    // The words are big-endian, so each equal byte at their start gives eight leading zeros.
    if (difference !== 0) return Math.min(length + (Math.clz32(difference) >>> 3), end - at)
  }
  return end - at
}

/** Writes a token and its literals. @param matchLength as the token states it @returns where they end */
function writeLiterals(
  source: Uint8Array,
  start: number,
  end: number,
  matchLength: number,
  target: Uint8Array,
  to: number
): number {
  target[to] = (Math.min(end - start, longLength) << 4) | Math.min(matchLength, longLength)
  return copyBytes(source, start, end - start, target, writeLongLength(end - start, target, to + 1))
}

/** Writes what a token lacks of a length. */
function writeLongLength(length: number, target: Uint8Array, from: number): number {
  let to = from
  for (let rest = length - longLength; rest >= 0; rest -= 255) target[to++] = Math.min(rest, 255)
  return to
}

/**
 * Decodes the LZ4 block that begins at `source[from]`. The library would return memory of its own for each record, and collecting
 * that costs more than decoding a small one.
 * @param dictionary counts as the bytes before `target`
 * @returns false unless the block is well formed and fills `target` exactly
 * @see https://github.com/lz4/lz4/blob/dev/doc/lz4_Block_format.md
 */
export function decodeBlock(source: Uint8Array, from: number, dictionary: Uint8Array, target: Uint8Array): boolean {
  const end = source.length
  const size = target.length
  for (let at = from, to = 0; at < end; ) {
    const token = source[at++]!
    let length = token >>> 4
    for (let more = length === longLength; more && at < end; more = source[at++] === 255) length += source[at]!
    if (at + length > end || to + length > size) return false
    to = copyBytes(source, at, length, target, to)
    at += length
    if (at + 2 > end) return at === end && to === size

    const distance = source[at++]! | (source[at++]! << 8)
    length = token & longLength
    for (let more = length === longLength; more && at < end; more = source[at++] === 255) length += source[at]!
    const matchEnd = to + length + matchBytesMin
    if (distance === 0 || distance > to + dictionary.length || matchEnd > size) return false
    if (distance > to)
      to = copyBytes(dictionary, dictionary.length + to - distance, Math.min(distance, matchEnd) - to, target, to)
    // A match may overlap its own output, which then repeats.
    for (const start = to - distance; to < matchEnd; )
      to = copyBytes(target, start, Math.min(to - start, matchEnd - to), target, to)
  }
  return false
}
