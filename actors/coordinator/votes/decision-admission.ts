import { type Fault, fault, isFault } from '../../../model/fault.ts'
import { lockBucket } from '../../../model/key.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { gossipAgentOf } from '../../membership/gossip-protocol.ts'
import { homelessFault } from '../../ring/handover.ts'
import { knowsEnvelopes } from '../admission/job-exemptions.ts'
import type { CoordinatorContext, CoordinatorState, Route, RoutedRequest } from '../coordinator-state.ts'
import { countIn } from '../writes/count-terms.ts'
import { expiresMsOf, noValue } from '../writes/put-terms.ts'
import type { DecidedRequest } from './decided-request.ts'
import { Decision } from './decision.ts'
import type { JobTerms } from './job-writes.ts'
import { lockHomeOf, lockMisuseOf } from './lock-leases.ts'

/** Handles a request for a key of a consistent bucket. @param erasesByMs see `DecidedRequest` */
export function decide(
  state: CoordinatorState,
  routed: RoutedRequest,
  context: CoordinatorContext,
  erasesByMs?: number
): Fault | undefined {
  const { request, route, startedMs, deadlineMs } = routed
  if (route.properties.type !== 'consistent') return fault('unavailable', 'the type of the bucket has changed')
  const isForLock = route.bucket === lockBucket && erasesByMs === undefined
  const lockMisuse = isForLock ? lockMisuseOf(request, state.ring!) : undefined
  let { home } = route.properties
  if (isForLock && lockMisuse === undefined) home = settleLockHome(home, state, context)
  // A closed datacenter serves no consistent reads either: if it is cut off, another may have taken its buckets over.
  const unserved = state.gate.refusal ?? (isForLock ? undefined : homelessFault(route.bucket, home, route.view))
  if (unserved !== undefined) return unserved
  const count = countIn(routed, state, context)
  if (isFault(count)) return count
  const misuse = lockMisuse ?? misuseOf(routed, count !== undefined, home, state)
  if (misuse !== undefined) return fault('bad_request', `the bucket ${route.bucket} ${misuse}`, { outcome: 'refused' })
  const decided: DecidedRequest = {
    request,
    startedMs,
    deadlineMs,
    progress: routed,
    needed: routed.needs.needed,
    stored:
      request.kind === 'put' && count === undefined
        ? state.compression.toStore(request, route.properties.compression, context)
        : noValue,
    expiresMs: expiresMsOf(routed, context),
    erasesByMs,
    count,
    jobs: request.kind !== 'get' && knowsEnvelopes(route.properties, state) ? jobTermsOf(route, state, context) : undefined
  }
  state.unanswered++
  state.bytes += decided.stored.value.length
  if (state.decisions.begin(decided)) new Decision([decided], route).start(state, context)
  return undefined
}

function jobTermsOf({ properties }: Route, state: CoordinatorState, context: CoordinatorContext): JobTerms {
  const { pairBytesMax } = context.resources.settings
  return { pairBytesMax, toStore: value => state.compression.toStore(value, properties.compression, context) }
}

/**
 * Has the datacenter that decides locks saved with their bucket, so that a datacenter that is added later changes nothing. From
 * then on, joins follow the rules for clusters with a consistent bucket.
 * @returns that datacenter
 */
function settleLockHome(saved: string | undefined, state: CoordinatorState, context: CoordinatorContext): string {
  const home = lockHomeOf(saved, state.ring!)
  if (home !== saved) context.signal(gossipAgentOf(context.host), { kind: 'save-lock-home', home })
  return home
}

/** @param home the datacenter that decides the bucket's keys */
function misuseOf(
  { request }: RoutedRequest,
  isCount: boolean,
  home: string | undefined,
  state: CoordinatorState
): string | undefined {
  if (request.kind === 'put' && request.contentType === mutationType && !isCount)
    return 'is consistent, so the only operation that it supports is {"count": n}: put the whole value instead, with If-Match to detect concurrent changes'
  if (home !== undefined && home !== state.ring?.self?.dc)
    return `is consistent, and is managed by the hosts of datacenter ${home}: send the request there`
  return request.kind !== 'get' && request.options.level === 'each_quorum' && state.senders.others.length > 0
    ? 'is consistent, so its writes do not wait for other datacenters: use quorum instead of each_quorum'
    : undefined
}
