import { Writer } from '../../bus/codec.ts'
import { hash32 } from '../../model/hash.ts'
import { type Names, writeValue } from './value-codec.ts'

const writer = new Writer()
const hashes = new Map<string, number>()
const hashesMax = 65_536
/** Member names are written as hashes, which is faster than writing them in full. */
const hashed: Names = {
  write(name, into) {
    let hash = hashes.get(name)
    if (hash === undefined) {
      if (hashes.size >= hashesMax) hashes.clear()
      hashes.set(name, (hash = hash32(Buffer.from(name), 0)))
    }
    into.u32(hash)
  }
}
/** A buffer that has grown beyond this size is discarded after use. */
const bytesKept = 1024 * 1024

/** Equal values have equal digests. All values that are not plain, such as functions, count as equal to each other. */
export function digestOfValues(values: readonly unknown[]): number {
  writer.clear()
  for (const value of values) writeValue(value, writer, hashed)
  const digest = hash32(writer.view(), 0)
  if (writer.buffer.length > bytesKept) writer.buffer = Buffer.allocUnsafeSlow(4_096)
  return digest
}
