import { type Fault, fault, isFault } from '../fault.ts'
import { bucketFault } from '../key.ts'
import { limits } from '../limits.ts'

/** Keys that a user may read, and write if its role allows it. */
export interface Grant {
  /** Name of the bucket, or `*` for every bucket. */
  readonly bucket: string
  /** Prefix of the keys, or '' for all keys of the bucket. */
  readonly prefix: string
  /** Whether the keys may only be read. */
  readonly readOnly?: true
}

export const everyBucket = '*'

/** A grant as people write it: `BUCKET`, `BUCKET:PREFIX` or `*`. */
export function grantText({ bucket, prefix }: Grant): string {
  return prefix === '' ? bucket : `${bucket}:${prefix}`
}

/** @param text a grant in the form that `grantText` returns */
export function grantOf(text: string, readOnly = false): Grant | Fault {
  const end = text.indexOf(':')
  const bucket = end < 0 ? text : text.slice(0, end)
  return checkedGrant({ bucket, prefix: end < 0 ? '' : text.slice(end + 1), ...(readOnly ? { readOnly } : {}) })
}

/** @param given a string that `grantOf` accepts, or an object with the members of a grant */
export function givenGrant(given: unknown): Grant | Fault {
  if (typeof given === 'string') return grantOf(given)
  if (typeof given !== 'object' || given === null || Array.isArray(given)) return malformed
  const { bucket, prefix = '', read_only: readOnly = false, ...others } = given as Readonly<Record<string, unknown>>
  const hasValidTypes = typeof bucket === 'string' && typeof prefix === 'string' && typeof readOnly === 'boolean'
  if (!hasValidTypes || Object.keys(others).length > 0) return malformed
  return checkedGrant({ bucket, prefix, ...(readOnly ? { readOnly } : {}) })
}

const malformed = fault(
  'bad_request',
  'a grant is malformed: send "BUCKET", "BUCKET:PREFIX" or "*", or an object with bucket, prefix and read_only'
)

function checkedGrant(grant: Grant): Grant | Fault {
  const { bucket, prefix } = grant
  const wrong = bucket === everyBucket ? undefined : bucketFault(bucket)
  if (isFault(wrong)) return wrong
  if (bucket === everyBucket && prefix !== '')
    return fault('bad_request', 'a grant for every bucket cannot have a prefix: name the bucket, or remove the prefix')
  const size = Buffer.byteLength(prefix)
  if (size <= limits.grantPrefixBytesMax && !/[\ufffd\p{Surrogate}]/u.test(prefix)) return grant
  const limit = limits.grantPrefixBytesMax
  return size > limit
    ? fault('too_large', `the prefix of a grant has ${size} bytes, over the limit of ${limit}: shorten it`, { limit, size })
    : fault('bad_request', 'the prefix of a grant is not valid text')
}

export function isSameGrant(one: Grant, other: Grant): boolean {
  return one.bucket === other.bucket && one.prefix === other.prefix
}

/** Refuses a new grant that would not match the keys that it was meant for. Existing ones can still be revoked and restored. */
export function unmatchedFault(grant: Grant): Fault | undefined {
  const { bucket, prefix } = grant
  if (!prefix.endsWith('*')) return undefined
  const meant = grantText({ bucket, prefix: prefix.replace(/\*+$/, '') })
  return fault(
    'bad_request',
    `the grant ${JSON.stringify(grantText(grant))} would only match keys with a literal *, since a prefix is not a pattern: grant ${meant}`
  )
}
