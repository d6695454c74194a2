import { assert } from '../../model/assertion.ts'
import type { Fault } from '../../model/fault.ts'
import { isInternalKey } from '../../model/probe-key.ts'
import { isLikeUnixTime, ttlIn } from '../../model/unix-time.ts'
import { ClientRead, startRead } from './reads/client-read.ts'
import type { ClearRequest, DeleteRequest, EraseRequest, GetRequest, StoreRequest } from './coordinator-protocol.ts'
import { type CoordinatorContext, type CoordinatorState, refuse, type Route, type RoutedRequest } from './coordinator-state.ts'
import { noOptions } from './option-table.ts'
import { decide } from './votes/decision-admission.ts'
import { readEach } from './datacenters/each-read.ts'
import { refuseRequest } from './tracing/ended-request.ts'
import { listGet } from './reads/get-list.ts'
import type { RoutedWrite } from './writes/put-terms.ts'
import { startWrite } from './writes/write-start.ts'
import { deadlineOf, needsOf } from './request-needs.ts'
import { hopsMax, routeOf } from './request-route.ts'
import { traceOf } from './tracing/request-trace.ts'
import { roomFault } from './admission/room-check.ts'
import { passesLimits } from './admission/job-exemptions.ts'

const noParts: RoutedRequest['parts'] = Object.freeze([])

/** Starts the list or operation that answers a request, forwards the request, or refuses it. */
export function serve(state: CoordinatorState, request: StoreRequest, context: CoordinatorContext): void {
  // Remember every write, even if it is refused: the reply must stay true if the same message arrives again.
  if (request.kind !== 'get' && !state.recent.begin(request.replyTo, request.hops)) return
  const late = request.kind === 'get' ? undefined : state.lateWrites.refusal(context.deadlineMs, context.recently(), context)
  const why = late ?? state.admission.refuseIfLate(context) ?? start(state, request, context)
  if (why === undefined) return
  // Shedding load has to be cheap, so it is only counted.
  if (why.code === 'overloaded' || why.code === 'rate_limited') refuse(request.replyTo, why, state, context)
  else refuseRequest(request, why, state, context)
}

/** Decides an erasure like a delete. It is never forwarded, since another host would take it for a client's delete. */
export function erase(state: CoordinatorState, { key, byMs, replyTo }: EraseRequest, context: CoordinatorContext): void {
  const request: DeleteRequest = { kind: 'delete', key, context: undefined, ifMatch: '', options: {}, hops: hopsMax, replyTo }
  const routed = takeHere(state, request, context)
  const why = 'code' in routed ? routed : decide(state, routed, context, byMs)
  if (why !== undefined) refuseRequest(request, why, state, context)
}

/**
 * Deletes a key for the clearer. The limits of its bucket do not apply, and it is never forwarded. It waits for every reachable
 * owner that is not degraded, so that none falls behind.
 */
export function clearKey(state: CoordinatorState, { key, clears, replyTo }: ClearRequest, context: CoordinatorContext): void {
  const request: DeleteRequest = {
    kind: 'delete',
    key,
    context: clears.seen,
    ifMatch: '',
    clears,
    options: noOptions,
    hops: hopsMax,
    replyTo
  }
  const routed = state.admission.refuseIfLate(context) ?? takeHere(state, request, context)
  if ('code' in routed) return refuse(replyTo, routed, state, context)
  const { set, properties } = routed.route
  let reachable = 0
  for (const { isPresent, isReachable, host } of set.replicas)
    if (isPresent && isReachable && host.isBypassed !== true) reachable++
  const needs = { needed: Math.max(reachable, routed.needs.needed), primaries: 0, durable: 0 }
  const ofAll = { ...routed, request, needs }
  const why = properties.type === 'consistent' ? decide(state, ofAll, context) : startWrite(state, ofAll, context)
  if (why !== undefined) refuse(replyTo, why, state, context)
}

/** @returns why the request is refused; nothing has been done for it then */
function start(state: CoordinatorState, request: StoreRequest, context: CoordinatorContext): Fault | undefined {
  const route = routeOf(state, request, context)
  if (route === undefined || 'code' in route) return route
  if (state.gate.refusal !== undefined && request.kind !== 'get' && !isInternalKey(request.key)) return state.gate.refusal
  const excess =
    (passesLimits(request, route.properties, state) ? undefined : state.limits.charge(request, route.properties, context)) ??
    state.admission.excess(request, state) ??
    roomFault(request, route, state, context)
  if (excess !== undefined) return excess
  if (!isInternalKey(request.key)) {
    state.figures.buckets.count(route.bucket)
    context.resources.shared.loads.note(route.bucket, request.key)
  }
  const routed = take(state, request, route, context)
  if ('code' in routed) return routed
  if (request.kind === 'put' && isLikeUnixTime(request.ttlSeconds) && request.isRestore !== true) {
    state.figures.unixTtls.add()
    state.unixTimes.check(ttlIn(route.bucket), request.ttlSeconds, context.log)
  }
  if (route.properties.type === 'consistent') return decide(state, routed, context)
  return request.kind === 'get'
    ? get(state, routed as RoutedRequest<GetRequest>, context)
    : startWrite(state, routed as RoutedWrite, context)
}

/** For a request of this host's own actors. */
function takeHere(state: CoordinatorState, request: DeleteRequest, context: CoordinatorContext): RoutedRequest | Fault {
  const route = routeOf(state, request, context)
  assert(route !== undefined, 'a request without hops left is not forwarded')
  return 'code' in route ? route : take(state, request, route, context)
}

function take(state: CoordinatorState, request: StoreRequest, route: Route, context: CoordinatorContext): RoutedRequest | Fault {
  const needs = needsOf(request.options, route, request.kind === 'get' ? 'read' : 'write')
  if ('code' in needs) return needs
  const startedMs = context.recently()
  return {
    request,
    route,
    needs,
    startedMs,
    deadlineMs: deadlineOf(context, startedMs),
    begunMs: startedMs - state.admission.ageMs(request, context),
    queuedMs: state.admission.queuedMs,
    parts: noParts,
    trace: traceOf(request, state.nextOperation, context)
  }
}

function get(state: CoordinatorState, routed: RoutedRequest<GetRequest>, context: CoordinatorContext): Fault | undefined {
  const { key, options } = routed.request
  if (options.level === 'each_quorum' && state.senders.others.length > 0) return readEach(state, routed, context)
  const isHot = state.hotReads.note(key, routed.route.position)
  if (!listGet(routed, isHot, state, context)) startRead(state, routed, new ClientRead(routed), context)
  return undefined
}
