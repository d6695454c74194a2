/** A length of this value in a token continues in further bytes. */
const longLength = 15
const matchBytesMin = 4
/** From this many bytes on, a call that copies is faster than a loop. */
const callBytesMin = 48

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
    to = copy(source, at, length, target, to)
    at += length
    if (at + 2 > end) return at === end && to === size

    const distance = source[at++]! | (source[at++]! << 8)
    length = token & longLength
    for (let more = length === longLength; more && at < end; more = source[at++] === 255) length += source[at]!
    const matchEnd = to + length + matchBytesMin
    if (distance === 0 || distance > to + dictionary.length || matchEnd > size) return false
    if (distance > to) to = copy(dictionary, dictionary.length + to - distance, Math.min(distance, matchEnd) - to, target, to)
    // A match may overlap its own output, which then repeats.
    for (const start = to - distance; to < matchEnd; ) to = copy(target, start, Math.min(to - start, matchEnd - to), target, to)
  }
  return false
}

/** @returns the end of the copy in `target` */
function copy(source: Uint8Array, from: number, length: number, target: Uint8Array, to: number): number {
  if (length >= callBytesMin) target.set(new Uint8Array(source.buffer, source.byteOffset + from, length), to)
  else for (let at = 0; at < length; at++) target[to + at] = source[from + at]!
  return to + length
}
