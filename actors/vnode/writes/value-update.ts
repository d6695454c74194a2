import { type Fault, fault } from '../../../model/fault.ts'
import { keyLengthOf, pairTooLarge } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { ValueUpdate } from '../../../model/mergeable/apply.ts'
import { entryOf, kindOf, totalOf } from '../../../model/mergeable/entry.ts'
import { mergedValue } from '../../../model/mergeable/folded.ts'
import type { Mutation } from '../../../model/mergeable/mutation.ts'
import { emptySiblings, merge, type Sibling, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { plainRecordLength } from '../../../model/versions/value-coding.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { Write } from '../vnode-protocol.ts'

/** Limit on what one vnode adds to a counter, so that the sum over all vnodes is a safe integer. */
const totalMax = Math.floor(Number.MAX_SAFE_INTEGER / limits.replicasMax)

const nothing = new Uint8Array(0)
const emptyValues = Object.freeze({ counter: '0', set: '[]', map: '{}', register: 'null', flag: 'false' })

/** Why the changed value cannot be stored: it is too large and has grown, or a counter has left the range of safe integers. */
export function updateFault(
  message: Write,
  after: Siblings,
  recordBytes: number,
  before: Uint8Array | undefined,
  context: VnodeContext
): Fault | undefined {
  const limit = context.resources.settings.pairBytesMax
  if (after.versions.some(isInexact)) {
    const detail = `the counter would exceed its limit of ${totalMax}: use several counters`
    return fault('bad_request', detail, { limit: totalMax, outcome: 'refused' })
  }
  if (message.update?.isRestore) return undefined
  // A value's JSON is shorter than the record of its parts, so only a large record has to be folded.
  const sizeMax = keyLengthOf(message.key) + plainRecordLength(after.versions, recordBytes)
  if (sizeMax <= Math.min(limit, limits.keyRecordBytesMax)) return undefined
  const nowMs = context.wallMs()
  const size = keyLengthOf(message.key) + valueBytes(after, nowMs)
  if (size <= limit && recordBytes <= limits.keyRecordBytesMax) return undefined
  const known = merge(decodeSiblingsOrEmpty(before ?? nothing), message.update?.known ?? emptySiblings)
  if (size <= keyLengthOf(message.key) + valueBytes(known, nowMs)) return undefined
  if (size > limit) return pairTooLarge(size, limit, 'key and value would be', 'remove some of its content')
  const detail =
    `the value and its version metadata would be ${recordBytes} bytes, over the limit of ${limits.keyRecordBytesMax}: ` +
    'remove some of its content, or use several keys'
  return fault('too_large', detail, { limit: limits.keyRecordBytesMax, size: recordBytes, outcome: 'refused' })
}

/** The value that a client sees after its change, as JSON. */
export function valueAfter({ mutation }: ValueUpdate, record: Siblings, nowMs: number): Uint8Array {
  return mergedValue(record, nowMs)[0]?.value ?? emptyValueOf(mutation)
}

/** The reply to a mutation after which the key has no value. */
export function emptyValueOf({ type }: Mutation): Uint8Array {
  return Buffer.from(emptyValues[type], 'utf8')
}

function isInexact(version: Sibling): boolean {
  return kindOf(version) === 'total' && Math.abs(totalOf(entryOf(version)!).sum) > totalMax
}

function valueBytes(siblings: Siblings, nowMs: number): number {
  return mergedValue(siblings, nowMs)[0]?.value.length ?? 0
}
