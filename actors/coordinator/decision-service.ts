import { fault } from '../../model/fault.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import type { TypedValue } from '../../model/value-coding.ts'
import type { DeleteRequest, EraseRequest, StoreRequest } from './coordinator-protocol.ts'
import type { CoordinatorContext, CoordinatorState } from './coordinator-state.ts'
import type { DecidedRequest } from './decided-request.ts'
import { Decision } from './decision.ts'
import { beginCourse, refuseRequest } from './ended-request.ts'
import { expiresMsOf } from './put-service.ts'
import { deadlineOf, needsOf } from './request-needs.ts'
import { hopsMax, type Route, routeOf } from './request-route.ts'

const noValue: TypedValue = Object.freeze({ value: new Uint8Array(0), contentType: '' })

/** Decides an erasure like a delete. It is never forwarded, since another host would take it for a client's delete. */
export function erase(state: CoordinatorState, { key, byMs, replyTo }: EraseRequest, context: CoordinatorContext): void {
  const request: DeleteRequest = { kind: 'delete', key, context: undefined, ifMatch: '', options: {}, hops: hopsMax, replyTo }
  const route = routeOf(state, request, context)
  if (route?.properties.type === 'consistent') decide(state, request, route, context, byMs)
  else if (route !== undefined) refuseRequest(request, fault('unavailable', 'the type of the bucket has changed'), state, context)
}

/** Handles a request for a key of a consistent bucket. @param erasesByMs see `DecidedRequest` */
export function decide(
  state: CoordinatorState,
  request: StoreRequest,
  route: Route,
  context: CoordinatorContext,
  erasesByMs?: number
): void {
  const { properties, bucket } = route
  const { home } = properties
  const course = beginCourse(request, state, context)
  if (request.kind === 'put' && request.contentType === mutationType) {
    const detail = `the bucket ${bucket} holds consistent values, which have no operations: put the whole value, with If-Match to be sure that it has not changed`
    return refuseRequest(request, fault('bad_request', detail, { outcome: 'refused' }), state, context, course)
  }
  if (home !== undefined && home !== state.ring?.self?.dc) {
    const detail = `the bucket ${bucket} is consistent, and decided by the hosts of datacenter ${home}: send the request there`
    return refuseRequest(request, fault('bad_request', detail, { outcome: 'refused' }), state, context, course)
  }
  if (request.kind !== 'get' && request.options.level === 'each_quorum' && state.shipments.others.length > 0) {
    const detail = `the bucket ${bucket} is consistent, so its writes wait for no other datacenter: use quorum instead of each_quorum`
    return refuseRequest(request, fault('bad_request', detail, { outcome: 'refused' }), state, context, course)
  }
  const quorum = needsOf(request.options, route, request.kind === 'get' ? 'read' : 'write')
  if ('code' in quorum) return refuseRequest(request, quorum, state, context, course)
  const ttlSeconds = request.kind === 'put' && request.ttlSeconds > 0 ? request.ttlSeconds : properties.ttl
  const decided: DecidedRequest = {
    request,
    startedMs: context.now(),
    deadlineMs: deadlineOf(context),
    course,
    needed: quorum.needed,
    stored: request.kind === 'put' ? state.compression.toStore(request, properties.compression, context) : noValue,
    expiresMs: request.kind === 'put' ? expiresMsOf(ttlSeconds, context) : 0,
    erasesByMs
  }
  state.unanswered++
  state.bytes += decided.stored.value.length
  if (state.decisions.begin(decided)) decideNow([decided], route, state, context)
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
