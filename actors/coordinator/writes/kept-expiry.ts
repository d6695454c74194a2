import { covers, entriesOf } from '../../../model/causal-context.ts'
import { isErased } from '../../../model/deletes/erasure.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { expiredVersions } from '../../../model/mergeable/folded.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import type { Siblings } from '../../../model/versions/siblings.ts'
import type { StoreRequest } from '../coordinator-protocol.ts'
import { keepTtl } from '../option-table.ts'

const nothingToKeep = fault(
  'precondition_failed',
  'the value that this context refers to has expired or no longer exists, so there is no expiry to keep: to write a new value, give a ttl in seconds',
  { outcome: 'refused' }
)

/**
 * Refuses a put with `keep` that would make a value permanent which expired after its client had read it. That holds whether the
 * value is still stored, erased or purged.
 * @param known a record that has no value at `nowMs`
 * @param expiresMs what the new value would get, by the bucket's time to live
 */
export function revivalFault(request: StoreRequest, known: Siblings, expiresMs: number, nowMs: number): Fault | undefined {
  if (request.kind !== 'put' || request.ttlSeconds !== keepTtl || request.mode !== 'put' || expiresMs !== 0) return undefined
  const { context: seen, isContextImplied, contentType } = request
  if (seen === undefined || isContextImplied === true || entriesOf(seen) === 0 || contentType === mutationType) return undefined
  const hasExpired =
    known.versions.length === 0 ||
    expiredVersions(known, nowMs).length > 0 ||
    known.versions.some(version => isErased(version) && !covers(seen, version.vnode, version.counter))
  return hasExpired ? nothingToKeep : undefined
}
