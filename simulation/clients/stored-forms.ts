import { varintLength, writeVarint } from '../../model/versions/dot-codec.ts'
import { type Key, systemKeysEnd } from '../../model/key.ts'
import type { Sibling } from '../../model/versions/siblings.ts'
import { decodeSiblings, digestOf, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { deflated, deflatedMark, isDeflatable, isDeflated, type TypedValue } from '../../model/versions/value-coding.ts'

/** Header of a raw deflate block with uncompressed content: `01`, the length, and its complement. */
const blockHeadBytes = 5
const blockBytesMax = 0xffff

/**
 * Real hosts compress larger values when they have time, so replicas hold the same versions in different forms. Clients' values
 * are short here, so half of the records change form regardless of their size. The next machine changes the other half.
 * @param machine number of the machine
 */
export function storedForm(machine: number): (key: Key, record: Uint8Array) => Uint8Array {
  return (key, record) => {
    if (key <= systemKeysEnd || (digestOf(record) + machine) % 2 === 0) return record
    const { context, versions } = decodeSiblings(record)
    return encodeSiblings({ context, versions: versions.map(inOtherForm) })
  }
}

function inOtherForm(version: Sibling): Sibling {
  const { value, contentType, tombstone } = version
  if (tombstone || isDeflated(contentType) || value.length > blockBytesMax) return version
  return { ...version, ...((isDeflatable(value) ? deflated(version) : undefined) ?? inBlock(version)) }
}

/** Valid for every reader, a few bytes longer, and cheap to create. */
function inBlock({ value, contentType }: TypedValue): TypedValue {
  const { length } = value
  const head = varintLength(length)
  const stored = Buffer.allocUnsafe(head + blockHeadBytes + length)
  writeVarint(stored, 0, length)
  stored[head] = 1
  stored.writeUInt16LE(length, head + 1)
  stored.writeUInt16LE(length ^ blockBytesMax, head + 3)
  stored.set(value, head + blockHeadBytes)
  return { value: stored, contentType: deflatedMark + contentType }
}
