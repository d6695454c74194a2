import { DamagedDump } from '../byte-reader.ts'

/**
 * Unpacks a string that Redis compressed with LZF: literal runs, and copies of output from up to 8 KB earlier.
 * @param size length of the result, which the caller must limit
 * @throws {DamagedDump}
 */
export function unpackedLzf(packed: Uint8Array, size: number): Buffer {
  const result = Buffer.alloc(size)
  let end = 0
  for (let at = 0; at < packed.length; ) {
    const control = packed[at++]!
    if (control < 32) {
      const count = control + 1
      if (at + count > packed.length || end + count > size) throw damaged()
      result.set(packed.subarray(at, at + count), end)
      at += count
      end += count
      continue
    }
    let count = control >> 5
    if (count === 7) count += packed[at++] ?? Number.NaN
    let from = end - ((control & 0x1f) << 8) - 1 - (packed[at++] ?? Number.NaN)
    count += 2
    if (!(from >= 0 && end + count <= size)) throw damaged()
    // The two ranges may overlap: a run repeats itself.
    for (; count > 0; count--) result[end++] = result[from++]!
  }
  if (end !== size) throw damaged()
  return result
}

function damaged(): DamagedDump {
  return new DamagedDump('a compressed string is damaged: make a new dump')
}
