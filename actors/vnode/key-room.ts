import { type Fault, fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import type { Siblings } from '../../model/siblings.ts'
import { plainRecordLength } from '../../model/value-coding.ts'

/** Size of a key on one replica: its concurrent versions, and the bytes of its record with uncompressed values. */
export interface KeySize {
  readonly versions: number
  readonly bytes: number
}

export const noSize: KeySize = Object.freeze({ versions: 0, bytes: 0 })

/**
 * Uses the uncompressed size of the values: replicas may store the same value in different forms, but all readers receive the
 * plain one.
 * @param recordBytes size of the siblings as stored here
 */
export function sizeOf({ versions }: Siblings, recordBytes: number): KeySize {
  return { versions: versions.length, bytes: plainRecordLength(versions, recordBytes) }
}

/**
 * The fault for a write that would take the key over its limits. A write that makes the key smaller is always accepted.
 * Replicas that were cut off from each other may exceed the limits together, and clients must be able to resolve such a key.
 */
export function roomFault(before: KeySize, after: KeySize): Fault | undefined {
  const remedy = 'read it and write a merged value with the context of that read, or delete it'
  if (after.versions > limits.siblingsMax && after.versions > before.versions) {
    const detail = `the key has reached its limit of ${limits.siblingsMax} concurrent values: ${remedy}`
    return fault('too_many_siblings', detail, { limit: limits.siblingsMax, size: before.versions, outcome: 'refused' })
  }
  if (after.bytes > limits.keyRecordBytesMax && after.bytes > before.bytes) {
    const detail = `the key would be ${after.bytes} bytes in ${after.versions} concurrent values, over the limit of ${limits.keyRecordBytesMax}: ${remedy}`
    return fault('too_many_siblings', detail, { limit: limits.keyRecordBytesMax, size: after.bytes, outcome: 'refused' })
  }
  return undefined
}

/**
 * Whether only the first owner may add versions to the key, so that concurrent writes on several hosts cannot exceed its limits.
 */
export function isCrowded(before: KeySize, after: KeySize): boolean {
  return (
    after.versions > before.versions &&
    before.versions > 0 &&
    (after.versions > limits.siblingsMax / 8 || after.bytes > limits.keyRecordBytesMax / 8)
  )
}
