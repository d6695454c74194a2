import type { StoreReply, StoreRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import type { KeyUse } from '../../model/access/access.ts'
import { requestIdOf } from '../../actors/coordinator/tracing/request-id.ts'
import { type Ref, type ThreadAddress, type UndeliveredReason } from '../../bus/bus.ts'
import { connectionInbox, subscribedInbox } from '../../bus/subjects/subject.ts'
import { assert } from '../../model/assertion.ts'
import type { LoadCount } from '../../model/busiest/load-counts.ts'
import { type Fault, fault, isFault, isTrouble } from '../../model/fault.ts'
import { bucketOf, keyBytesOf, positionOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { placesOf } from '../../model/load/in-flight-limit.ts'
import {
  causeOfRefusal,
  causeOfUndelivered,
  overloadedByOthers,
  pauseMsAfter,
  type RetryCause
} from '../requests/retry-policy.ts'
import { type CoordinatorHandle, isConditional } from '../requests/routes.ts'
import type { DoorOutcome } from '../door-traces.ts'
import type { SessionRead } from '../session/session-read.ts'
import type { Incoming } from './connection.ts'
import { callerOf, chargeMore, isStrained } from './door-callers.ts'
import { faultReply, gotReply, header, type KvReply, requestIdHeader, sendReply, touchedReply, writtenReply } from './kv-reply.ts'
import { type KvRequest, kvRequestOf, type Lateness } from './kv-request.ts'
import type { DoorContext, Pending, State } from './nats-door-state.ts'
import { refusalOf } from './request-keys.ts'
import type { EndpointFigures } from './service.ts'
import { noteInSession, optionsOf, sessionHeader, sessionReadOf } from './session-requests.ts'
import { msUntil, timedOutAtDoor } from '../late/caller-deadline.ts'

/*
 * The life of a request at a NATS door, from the incoming message to the reply.
 */

const tickMs = 50
/** Extra time in which the coordinator's own reply can arrive after the deadline. */
const graceMs = 200

/** The requests that count against the door's in-flight limit. */
export function inFlightOf({ countsSizes, places, pending, stuck, jobSteps }: State): number {
  return (countsSizes ? places : pending.size - stuck) + jobSteps.size
}

export function serve(state: State, incoming: Incoming, context: DoorContext): void {
  const { about, headers, data } = incoming
  const request = kvRequestOf(state.args.cluster, about, headers, data, state.args.pairBytesMax)
  const why = 'action' in request ? begin(state, request, incoming, context) : request
  if (why !== undefined) refuse(state, incoming, why, context)
}

/** Sends a request to a coordinator, if its user may use the key. @returns a fault if the request was not sent */
export function begin(
  state: State,
  request: KvRequest,
  incoming: Incoming,
  context: DoorContext,
  take?: Pending['take']
): Fault | undefined {
  const { reply } = incoming
  const forbidden = request.user === undefined ? undefined : refusalOfUser(state, request.user, request, reply)
  if (forbidden !== undefined) return forbidden
  const tooNew = request.action.kind === 'put' ? state.routes?.tooNewFault(request.action) : undefined
  if (tooNew !== undefined) return tooNew
  const position = positionOf(request.action.key)
  const coordinator = pick(state, request, position, context.recently(), undefined)
  if (coordinator === undefined) return noRoute(state)
  const deadlineMs = deadlineMsOf(state, request, incoming, context)
  if (typeof deadlineMs !== 'number') return deadlineMs
  const leftMs = deadlineMs - context.recently()
  if (leftMs <= 0) return timedOutAtDoor
  const trace = state.args.traces?.begin(request.traceparent, request.tracestate, true)
  const read = state.routes === undefined ? undefined : sessionReadOf(request, state.routes.view)
  const pending = {
    correlation: 0,
    coordinator: undefined,
    retries: 0,
    places: request.action.kind === 'put' ? placesOf(request.action.value.length) : 1,
    isStuck: false,
    position,
    write: request.action.kind === 'get' ? 0 : state.writes.begin(position),
    refusal: undefined,
    attemptMs: 0,
    sentMs: context.recently(),
    ahead: Math.max(state.pending.size, state.places),
    request,
    incoming,
    deadlineMs,
    trace,
    read,
    take
  }
  state.places += pending.places
  attempt(state, pending, coordinator, leftMs, context)
  return undefined
}

/** The timeout counts from the arrival, so it includes the wait at the door. @returns a fault if the request came too late */
function deadlineMsOf(state: State, request: KvRequest, incoming: Incoming, context: DoorContext): number | Fault {
  const { action, timeoutMs, lateness } = request
  const late = action.kind === 'get' ? undefined : silenceRefusal(state, incoming, timeoutMs, lateness)
  if (late !== undefined) return late
  const deadlineMs = incoming.startedMs + (timeoutMs || state.args.requestTimeoutMs)
  if (lateness?.deadlineWallMs === undefined) return deadlineMs
  const leftMs = msUntil(lateness.deadlineWallMs, context.wallMs())
  return isFault(leftMs) ? leftMs : Math.min(deadlineMs, context.recently() + leftMs)
}

/** A shorter silence takes nothing from the timeout, since the request may be new. @param timeoutMs 0: the door's default */
export function silenceRefusal({ args }: State, { heldMs }: Incoming, timeoutMs: number, lateness?: Lateness): Fault | undefined {
  return args.silences?.refusal(Math.max(heldMs, lateness?.heldMs ?? 0), timeoutMs || args.requestTimeoutMs)
}

/** Subjects without a user need no check: a nats-server admits only those that their sender's grants cover. */
function refusalOfUser(state: State, user: string, { action }: KvRequest, reply: string): Fault | undefined {
  return userRefusal(state, { user, reply }, action.kind, action.kind === 'get' ? 'read' : 'write', action.key)
}

/** @param keys a key, or a key prefix */
export function userRefusal(
  { args }: State,
  { user, reply }: { readonly user: string; readonly reply: string },
  act: string,
  use: KeyUse,
  keys: string
): Fault | undefined {
  const access = args.accessOf?.(user)
  const why =
    access === undefined
      ? fault('unauthorized', 'this user has expired or was removed', { outcome: 'refused' })
      : refusalOf(access, use, keys)
  if (why !== undefined) args.refused?.(user, act, subscribedInbox(reply))
  return why
}

export function nextCorrelation(state: State): number {
  state.correlation = state.correlation >= 0xffff_ffff ? 1 : state.correlation + 1
  return state.correlation
}

/** Each attempt gets a new number. A coordinator would treat a write with a known number as a duplicate. */
function attempt(state: State, pending: Pending, coordinator: CoordinatorHandle, leftMs: number, context: DoorContext): void {
  waitFor(pending, coordinator)
  if (pending.correlation !== 0) state.pending.delete(pending.correlation)
  pending.correlation = nextCorrelation(state)
  state.pending.set(pending.correlation, pending)
  pending.attemptMs = context.recently()
  coordinator.leaves(state.turn)
  coordinator.asked(pending.attemptMs)
  context.send(coordinator.to as Ref<StoreRequest>, requestOf(pending, context), leftMs, pending.trace?.traceparent)
  if (!state.isTicking) context.after(tickMs, { kind: 'tick' })
  state.isTicking = true
}

/** The only place that changes whom a request waits for, so that the backlogs are right. */
function waitFor(pending: Pending, coordinator: CoordinatorHandle | undefined): void {
  if (pending.coordinator !== undefined) pending.coordinator.backlog--
  if (coordinator !== undefined) coordinator.backlog++
  pending.coordinator = coordinator
}

function forget(state: State, pending: Pending): void {
  waitFor(pending, undefined)
  state.pending.delete(pending.correlation)
  if (pending.isStuck) state.stuck--
  else state.places -= pending.places
}

/** The members are listed, since a spread takes several times as long. */
function requestOf(pending: Pending, context: DoorContext): StoreRequest {
  const { action } = pending.request
  const { key } = action
  const options = optionsOf(pending)
  const timeoutMs = Math.round(pending.deadlineMs - pending.incoming.startedMs)
  const replyTo = context.replyRef<StoreReply>(pending.correlation)
  if (action.kind === 'get') return { kind: 'get', key, options, hops: 0, timeoutMs, replyTo }
  if (action.kind === 'delete') return { options, hops: 0, timeoutMs, replyTo, ...action }
  const { value, contentType, context: seen, mode, ifMatch, ttlSeconds } = action
  return { kind: 'put', key, value, contentType, context: seen, mode, ifMatch, ttlSeconds, options, hops: 0, timeoutMs, replyTo }
}

/** The request did not reach its coordinator, or it is a get whose reply is lost. */
export function missed(state: State, pending: Pending, reason: UndeliveredReason, context: DoorContext): void {
  const where = pending.coordinator?.thread
  if (where === undefined) return
  const why =
    reason === 'overloaded'
      ? fault('overloaded', `the coordinator on ${where} is overloaded: try again in a moment`, { outcome: 'refused' })
      : reason === 'expired'
        ? fault('timeout', `the request reached ${where} after its deadline`, { outcome: 'refused' })
        : fault('unavailable', `there is no coordinator on ${where} (${reason})`, { outcome: 'refused' })
  retry(state, pending, causeOfUndelivered(reason), why, context)
}

/** An attempt had no effect. @param why the reply if there is no further attempt */
function retry(state: State, pending: Pending, cause: RetryCause | undefined, why: Fault, context: DoorContext): void {
  if (cause === undefined) return end(state, pending, why, context)
  const nowMs = context.now()
  const terms = cause.code === 'overloaded' ? termsInOverload(state, pending, cause, why, nowMs) : cause
  if (terms === undefined) return end(state, pending, why, context)
  if (terms.isOfHost === true) pending.coordinator?.penalise(nowMs)
  const pauseMs = pauseMsAfter(terms, pending.retries++, pending.deadlineMs - nowMs, context.random())
  if (pauseMs === undefined) end(state, pending, why, context)
  else if (pauseMs === 0) resume(state, pending.correlation, context, pending.coordinator)
  else pause(pending, pauseMs, context)
}

/** A coordinator has refused a request for overload or a rate limit. @returns undefined if the caller gets that refusal */
function termsInOverload(state: State, pending: Pending, cause: RetryCause, why: Fault, nowMs: number): RetryCause | undefined {
  const { incoming, deadlineMs } = pending
  if (why.code === 'overloaded') {
    state.refusedMs = nowMs
    // Steps of requests for jobs are few, and giving one up would waste the steps before it.
    if (incoming.about?.operation === 'jobs') return cause
    // A coordinator cannot tell callers apart. The request keeps its place meanwhile, so its retry replaces a busier caller's request.
    const isQuiet = state.callers.isQuiet(callerOf(state, incoming, nowMs)) && !state.quietAdmission.isAlert(nowMs)
    if (isQuiet && nowMs - incoming.startedMs < deadlineMs - nowMs && !isFollowed(state, pending)) {
      pending.refusal = why
      return overloadedByOthers
    }
  }
  // If the coordinator named a pause, the caller gets it with the refusal. Waiting here would fill an overloaded host's door.
  if (cause.retryAfterMs !== undefined) return undefined
  if (state.retries.take()) return cause
  state.withheld.add()
  return undefined
}

/** Whether a retry could undo a later write of the same key. */
function isFollowed({ writes }: State, { request, position, write }: Pending): boolean {
  return request.action.kind !== 'get' && writes.isFollowed(position, write)
}

function pause(pending: Pending, pauseMs: number, context: DoorContext): void {
  waitFor(pending, undefined)
  context.after(pauseMs, { kind: 'retry', pending: pending.correlation })
}

/** Makes the next attempt. @param correlation number of the previous one @param failed is asked only if there is no other */
export function resume(state: State, correlation: number, context: DoorContext, failed?: CoordinatorHandle): void {
  const pending = state.pending.get(correlation)
  if (pending === undefined) return
  if (pending.refusal !== undefined && isFollowed(state, pending)) return end(state, pending, pending.refusal, context)
  const nowMs = context.now()
  const coordinator = pick(state, pending.request, pending.position, nowMs, failed)
  if (coordinator === undefined) end(state, pending, noRoute(state), context)
  else if (nowMs >= pending.deadlineMs && pending.request.action.kind !== 'get') end(state, pending, timedOutAtDoor, context)
  else attempt(state, pending, coordinator, Math.max(1, pending.deadlineMs - nowMs), context)
}

export function replied(state: State, message: StoreReply, context: DoorContext): void {
  const pending = state.pending.get(context.correlation)
  if (pending?.coordinator === undefined) return
  pending.coordinator.answered()
  if (message.kind === 'refused') {
    if (pending.read?.isFinal(message.fault) === false) return pauseRead(state, pending, pending.read, context)
    return retry(state, pending, causeOfRefusal(message), message.fault, context)
  }
  const nowMs = context.recently()
  pending.coordinator.took(nowMs - pending.attemptMs, nowMs)
  state.inFlightLimit.answered(nowMs - pending.sentMs, pending.ahead, nowMs, state.countsSizes ? pending.places : 1)
  state.retries.succeeded()
  const noted = noteInSession(state, pending, message)
  if (noted === undefined) return pauseRead(state, pending, pending.read!, context)
  if (pending.take !== undefined) {
    forget(state, pending)
    pending.trace?.end(outcomeOf(pending, undefined))
    return pending.take(noted, context)
  }
  const reply =
    noted.kind === 'got'
      ? gotReply(noted, pending.request.shows, context.wallMs())
      : pending.incoming.about?.operation === 'touch'
        ? touchedReply(noted)
        : writtenReply(noted, pending.request.action.key, noted.expiresMs ? context.wallMs() : 0)
  if (isFault(reply)) {
    if (reply.code === 'corrupt_record')
      context.log.error(
        {
          key: keyBytesOf(pending.request.action.key).toString('base64url'),
          error: reply.detail,
          request: idOf(pending, context)
        },
        'a stored value cannot be read'
      )
    return end(state, pending, reply, context)
  }
  forget(state, pending)
  const { trace, request, incoming } = pending
  trace?.end(outcomeOf(pending, undefined))
  const headers = reply.headers + header(requestIdHeader, trace?.id) + sessionHeader(state, request.session)
  succeed(state, incoming, { payload: reply.payload, headers }, context)
}

/** The reply did not cover what the session has seen: read again, at once or after a pause. */
function pauseRead(state: State, pending: Pending, read: SessionRead, context: DoorContext): void {
  const pauseMs = read.next(pending.deadlineMs - context.now())
  if (pauseMs === undefined) end(state, pending, read.failure, context)
  else if (pauseMs === 0) resume(state, pending.correlation, context)
  else pause(pending, pauseMs, context)
}

/** Id of the request, the same as its coordinator uses. */
function idOf({ correlation, trace }: Pending, context: DoorContext): string {
  return requestIdOf(context.replyRef(correlation), trace?.traceparent)
}

function end(state: State, pending: Pending, why: Fault, context: DoorContext): void {
  const { incoming } = pending
  forget(state, pending)
  clientOf(state, incoming.reply).errors++
  pending.trace?.end(outcomeOf(pending, why))
  const isKnown = isTrouble(why.code) || pending.trace !== undefined
  const named = isKnown ? { ...why, requestId: idOf(pending, context) } : why
  if (pending.take !== undefined) return pending.take({ kind: 'refused', fault: named, epoch: '' }, context)
  endpointOf(state, incoming).count(context.now() - incoming.startedMs, why.detail)
  publish(state, incoming.reply, faultReply(named), context)
}

/** For the door's span. The subject contains the key, so it is left out. */
function outcomeOf({ request: { action } }: Pending, why: Fault | undefined): DoorOutcome {
  const bucket = bucketOf(action.key)
  const attributes = {
    'db.system.name': 'carillon',
    'db.operation.name': action.kind,
    'db.namespace': bucket,
    'network.protocol.name': 'nats'
  }
  return why === undefined
    ? { name: `nats ${action.kind} ${bucket}`, attributes, trouble: '' }
    : { name: `nats ${action.kind} ${bucket}`, attributes: { ...attributes, 'error.type': why.code }, trouble: why.detail }
}

export function succeed(state: State, incoming: Incoming, reply: KvReply, context: DoorContext): void {
  endpointOf(state, incoming).count(context.recently() - incoming.startedMs, '')
  if (reply.payload.length > 0) {
    clientOf(state, incoming.reply).bytes += reply.payload.length
    chargeMore(state, incoming, 0, reply.payload.length, context.recently())
  }
  publish(state, incoming.reply, reply, context)
}

export function refuse(state: State, incoming: Incoming, why: Fault, context: DoorContext): void {
  endpointOf(state, incoming).count(0, why.detail)
  clientOf(state, incoming.reply).errors++
  publish(state, incoming.reply, faultReply(why), context)
}

/** The load of the client to whose inbox this reply goes. */
export function clientOf({ args }: State, reply: string): LoadCount {
  return args.clients.countOf(connectionInbox(reply))
}

/** Finds requests that are stuck, and handles deadlines that a coordinator missed: it has crashed, or its reply was lost. */
export function tick(state: State, context: DoorContext): void {
  const latestMs = context.now() - graceMs
  const slowBeforeMs = context.now() - limits.admissionTargetMs
  const stuckBeforeMs = context.now() - state.inFlightLimit.stuckMs
  for (const pending of state.pending.values()) {
    const { coordinator } = pending
    if (pending.sentMs < slowBeforeMs) state.slowMs = context.recently()
    if (!pending.isStuck && pending.sentMs <= stuckBeforeMs) {
      pending.isStuck = true
      state.stuck++
      state.places -= pending.places
    }
    if (pending.deadlineMs > latestMs || coordinator === undefined) continue
    coordinator.penalise(context.now())
    const isWrite = pending.request.action.kind !== 'get'
    const detail = `${coordinator.thread} did not answer in time${isWrite ? ': the write may have been stored on a replica' : ''}`
    end(state, pending, fault('timeout', detail, isWrite ? { outcome: 'indeterminate' } : undefined), context)
  }
  state.isTicking = state.pending.size > 0
  // Large values in flight delay other callers. If there are none, or nothing is slow, a limit on them only holds a burst back.
  state.countsSizes = state.isTicking && isStrained(state, context.now()) && state.callers.areSeveral(context.now())
  assert(state.isTicking || state.places === 0, 'only pending requests hold places')
  if (state.isTicking) context.after(tickMs, { kind: 'tick' })
}

export function publish({ args }: State, subject: string, reply: KvReply, context: DoorContext): void {
  args.limits.end(subject, reply.payload.length)
  sendReply(args.connection, subject, reply, context.log)
}

function endpointOf({ endpoints }: State, { about }: Incoming): EndpointFigures {
  return endpoints[about?.operation ?? 'get']!
}

function pick(
  { routes, turn }: State,
  { action }: KvRequest,
  position: number,
  nowMs: number,
  failed: CoordinatorHandle | undefined
): CoordinatorHandle | undefined {
  return routes?.pick(position, nowMs, isConditional(action), failed, turn)
}

function noRoute({ routes }: State): Fault {
  const why = routes === undefined ? 'this host does not know the ring yet' : 'no host of the ring can be reached'
  return fault('unavailable', `${why}: try again in a moment`, { outcome: 'refused' })
}

function gone(thread: ThreadAddress): Fault {
  return fault('unavailable', `nothing is listening at ${thread} any more: the write may have been stored on a replica`, {
    outcome: 'indeterminate'
  })
}

/** Nothing listens at `thread`. A read can be retried; a write may already have arrived there. */
export function lost(state: State, thread: ThreadAddress, context: DoorContext): void {
  state.routes?.coordinator(thread)?.penalise(context.now())
  for (const pending of state.pending.values()) {
    if (pending.coordinator?.thread !== thread) continue
    if (pending.request.action.kind === 'get') missed(state, pending, 'no-such-actor', context)
    else end(state, pending, gone(thread), context)
  }
}
