import { amountIn, type Count } from '../../../model/count.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { lockBucket } from '../../../model/key.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { wireOfCounts } from '../../../model/wire-version.ts'
import { countsTooNew, type PutRequest } from '../coordinator-protocol.ts'
import type { CoordinatorContext, CoordinatorState, RoutedRequest } from '../coordinator-state.ts'
import { keepTtl } from '../option-table.ts'
import { expiresMsOf } from './put-terms.ts'

/**
 * Reads the count of a request for a plain or consistent bucket, and checks that the bucket allows it.
 * @returns undefined if the request is not a count
 */
export function countIn(routed: RoutedRequest, state: CoordinatorState, context: CoordinatorContext): Count | Fault | undefined {
  const { request } = routed
  if (request.kind !== 'put' || request.contentType !== mutationType) return undefined
  const by = amountIn(request.value)
  if (typeof by !== 'number') return by
  if (state.ring!.wire < wireOfCounts) return countsTooNew
  const misuse = misuseOf(routed as RoutedRequest<PutRequest>)
  if (misuse !== undefined) return fault('bad_request', misuse, { outcome: 'refused' })
  return { by, expiresMs: expiresMsOf(routed, context), keepsExpiry: request.ttlSeconds === keepTtl }
}

function misuseOf({ request, route: { bucket, properties } }: RoutedRequest<PutRequest>): string | undefined {
  if (request.mode !== 'put' || request.ifMatch !== '' || (request.context !== undefined && request.isContextImplied !== true))
    return 'an increment always applies to the current value: send it without a context, a condition or the replace option'
  if (bucket === lockBucket) return `the bucket ${bucket} holds locks, which cannot be incremented: use another bucket`
  if (properties.jobs === 'on')
    return `the bucket ${bucket} has jobs, so its values cannot be incremented: use update, or a bucket without jobs`
  return properties.type !== 'consistent' && properties.resolver === 'last-write-wins'
    ? `the bucket ${bucket} uses last-write-wins, where an increment could undo a set or delete: use a bucket that keeps siblings, or a consistent one`
    : undefined
}
