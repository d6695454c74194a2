import { type Fault, fault } from '../../../model/fault.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import type { CoordinatorContext, CoordinatorState, Route, Taken } from '../coordinator-state.ts'
import type { DecidedRequest } from './decided-request.ts'
import { Decision } from './decision.ts'
import { expiresMsOf, noValue } from '../writes/put-terms.ts'

/** Handles a request for a key of a consistent bucket. @param erasesByMs see `DecidedRequest` */
export function decide(
  state: CoordinatorState,
  taken: Taken,
  context: CoordinatorContext,
  erasesByMs?: number
): Fault | undefined {
  const { request, route, startedMs, deadlineMs } = taken
  if (route.properties.type !== 'consistent') return fault('unavailable', 'the type of the bucket has changed')
  const misuse = misuseOf(taken, state)
  if (misuse !== undefined) return fault('bad_request', `the bucket ${route.bucket} ${misuse}`, { outcome: 'refused' })
  const decided: DecidedRequest = {
    request,
    startedMs,
    deadlineMs,
    course: taken,
    needed: taken.needs.needed,
    stored: request.kind === 'put' ? state.compression.toStore(request, route.properties.compression, context) : noValue,
    expiresMs: expiresMsOf(taken, context),
    erasesByMs
  }
  state.unanswered++
  state.bytes += decided.stored.value.length
  if (state.decisions.begin(decided)) decideNow([decided], route, state, context)
  return undefined
}

function misuseOf({ request, route }: Taken, state: CoordinatorState): string | undefined {
  const { home } = route.properties
  if (request.kind === 'put' && request.contentType === mutationType)
    return 'holds consistent values, which have no operations: put the whole value, with If-Match to be sure that it has not changed'
  if (home !== undefined && home !== state.ring?.self?.dc)
    return `is consistent, and decided by the hosts of datacenter ${home}: send the request there`
  return request.kind !== 'get' && request.options.level === 'each_quorum' && state.shipments.others.length > 0
    ? 'is consistent, so its writes wait for no other datacenter: use quorum instead of each_quorum'
    : undefined
}

function decideNow(
  requests: readonly DecidedRequest[],
  route: Route,
  state: CoordinatorState,
  context: CoordinatorContext
): void {
  const { key } = requests[0]!.request
  const decision = new Decision(key, requests, route, (state, context) => {
    const next = state.decisions.next(key)
    if (next.length > 0) decideNow(next, route, state, context)
  })
  decision.start(state, context)
}
