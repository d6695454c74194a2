import type { StoreReply, StoreRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import type { KeyUse } from '../../model/access/access.ts'
import { requestIdOf } from '../../actors/coordinator/request-id.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { hostOf, type Ref, type ThreadAddress, threadOf, type UndeliveredReason } from '../../bus/bus.ts'
import { connectionInbox, parseKvSubject, subscribedInbox } from '../../bus/subject.ts'
import { nameInInbox, userAt } from '../../bus/user-subject.ts'
import type { LoadCount } from '../../model/busiest/load-counts.ts'
import { type Fault, fault, isFault, isTrouble } from '../../model/fault.ts'
import { bucketOf, keyBytesOf, partitionOf, positionOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { DoorOutcome } from '../door-traces.ts'
import type { SessionRead } from '../session/session-read.ts'
import type { Incoming } from './connection.ts'
import { faultReply, gotReply, type KvReply, requestIdHeader, writtenReply } from './kv-reply.ts'
import { type KvRequest, kvRequestOf } from './kv-request.ts'
import type { DoorContext, Pending, State } from './nats-door-state.ts'
import { refusalOf } from './request-keys.ts'
import type { EndpointFigures } from './service.ts'
import { noteInSession, optionsOf, sessionReadOf, tellSession } from './session-requests.ts'

/*
 * The life of a request at a NATS door, from the incoming message to the reply.
 */

const tickMs = 50
/** Extra time in which the coordinator's own reply can arrive after the deadline. */
const graceMs = 200
const attemptsMax = 3
export const waitedTooLong = Object.freeze(
  fault('overloaded', 'the door is overloaded, and refused this request because it would wait too long: retry later', {
    outcome: 'refused',
    retryAfterMs: limits.overloadRetryMs
  })
)
/** Allows one retry at another host. If all hosts are overloaded, more attempts would add to the load. */
const attemptsOverloadedMax = 2

/** @param startedMs time of arrival on the connection; the message may have waited in the door's mailbox since */
export function serve(state: State, { subject, headers, data, reply }: Incoming, startedMs: number, context: DoorContext): void {
  const { cluster, pairBytesMax } = state.args
  const endpoint = endpointOf(state, subject)
  const nowMs = context.now()
  if (!state.admission.takes(nowMs - startedMs, nowMs)) return refuse(state, endpoint, reply, waitedTooLong, context)
  const request = kvRequestOf(cluster, subject, headers, data, pairBytesMax)
  if (isFault(request)) return refuse(state, endpoint, reply, request, context)
  const why = begin(state, request, { reply, endpoint, startedMs }, context)
  if (why !== undefined) refuse(state, endpoint, reply, why, context)
}

/** Sends a request to a coordinator, if its user may use the key. @returns a fault if the request was not sent */
export function begin(
  state: State,
  request: KvRequest,
  { reply, endpoint, startedMs, take }: Pick<Pending, 'reply' | 'endpoint' | 'startedMs' | 'take'>,
  context: DoorContext
): Fault | undefined {
  const forbidden = request.user === undefined ? undefined : refusalOfUser(state, request.user, request, reply)
  if (forbidden !== undefined) return forbidden
  const to = state.routes?.pick(partitionIn(state.routes.view, request), request, undefined)
  if (to === undefined) {
    const why = state.routes === undefined ? 'this host does not know the ring yet' : 'no host of the ring can be reached'
    return fault('unavailable', `${why}: try again in a moment`, { outcome: 'refused' })
  }
  const deadlineMs = startedMs + (request.timeoutMs === 0 ? state.args.requestTimeoutMs : request.timeoutMs)
  const leftMs = deadlineMs - context.now()
  if (leftMs <= 0)
    return fault('timeout', 'the request timed out before the door could handle it: retry it', { outcome: 'refused' })
  const trace = state.args.traces?.begin(request.traceparent, request.tracestate, true)
  const read = state.routes === undefined ? undefined : sessionReadOf(request, state.routes.view)
  const first: Pending = { correlation: 0, request, reply, endpoint, startedMs, deadlineMs, to, attempts: 1, trace, read, take }
  attempt(state, first, leftMs, context)
  return undefined
}

/** Checks the deadlines of the requests in flight from now on. */
function watchDeadlines(state: State, context: DoorContext): void {
  if (state.isTicking) return
  state.isTicking = true
  context.after(tickMs, { kind: 'tick' })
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

/** Each attempt gets a new number. A coordinator would treat a write with a known number as a duplicate. */
function attempt(state: State, request: Pending, leftMs: number, context: DoorContext): void {
  const correlation = state.correlation >= 0xffff_ffff ? 1 : state.correlation + 1
  state.correlation = correlation
  state.pending.set(correlation, { ...request, correlation })
  const { action } = request.request
  const options = optionsOf(request)
  const timeoutMs = Math.round(request.deadlineMs - request.startedMs)
  const message = { options, hops: 0, timeoutMs, replyTo: context.replyRef(correlation), ...action } as StoreRequest
  context.send(request.to as Ref<StoreRequest>, message, leftMs, request.trace?.traceparent)
  watchDeadlines(state, context)
}

/** The request was definitely not handled, so another coordinator is asked while there is one and time remains. */
export function missed(
  state: State,
  correlation: number,
  pending: Pending,
  reason: UndeliveredReason,
  context: DoorContext
): void {
  const leftMs = pending.deadlineMs - context.now()
  const most = reason === 'overloaded' ? attemptsOverloadedMax : attemptsMax
  if (reason !== 'expired' && pending.attempts < most && leftMs > 0 && state.routes !== undefined) {
    const to = state.routes.pick(partitionIn(state.routes.view, pending.request), pending.request, hostOf(pending.to.address))
    if (to !== undefined) {
      state.pending.delete(correlation)
      return attempt(state, { ...pending, to, attempts: pending.attempts + 1 }, leftMs, context)
    }
  }
  const where = threadOf(pending.to.address)
  const why =
    reason === 'overloaded'
      ? fault('overloaded', `the coordinator on ${where} is overloaded: try again in a moment`, { outcome: 'refused' })
      : reason === 'expired'
        ? fault('timeout', `the request reached ${where} after its deadline`, { outcome: 'refused' })
        : fault('unavailable', `there is no coordinator on ${where} (${reason})`, { outcome: 'refused' })
  end(state, correlation, pending, why, context)
}

export function replied(state: State, message: StoreReply, context: DoorContext): void {
  const { correlation } = context
  const pending = state.pending.get(correlation)
  if (pending === undefined) return
  if (message.kind === 'refused') {
    if (pending.read?.isFinal(message.fault) === false) return pauseRead(state, correlation, pending, pending.read, context)
    return end(state, correlation, pending, message.fault, context)
  }
  const noted = noteInSession(state, pending, message)
  if (noted === undefined) return pauseRead(state, correlation, pending, pending.read!, context)
  if (pending.take !== undefined) {
    state.pending.delete(correlation)
    pending.trace?.end(outcomeOf(pending, undefined))
    return pending.take(noted, context)
  }
  const reply = noted.kind === 'got' ? gotReply(noted, pending.request.shows, context.wallMs()) : writtenReply(noted)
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
    return end(state, correlation, pending, reply, context)
  }
  state.pending.delete(correlation)
  pending.endpoint.count(context.now() - pending.startedMs, '')
  if (reply.payload.length > 0) clientOf(state, pending.reply).bytes += reply.payload.length
  pending.trace?.end(outcomeOf(pending, undefined))
  if (pending.trace !== undefined) reply.headers.set(requestIdHeader, pending.trace.id)
  tellSession(state, pending.request.session, reply.headers)
  publish(state, pending.reply, reply, context)
}

/** The reply did not cover what the session has seen: read again, at once or after a pause. */
function pauseRead(state: State, correlation: number, pending: Pending, read: SessionRead, context: DoorContext): void {
  const waitMs = read.next()
  if (waitMs === undefined || context.now() + waitMs >= pending.deadlineMs)
    return end(state, correlation, pending, read.failure, context)
  if (waitMs === 0) readAgain(state, correlation, context)
  else context.after(waitMs, { kind: 'read-again', pending: correlation })
}

/** @param correlation number of the read whose reply did not cover the session */
export function readAgain(state: State, correlation: number, context: DoorContext): void {
  const pending = state.pending.get(correlation)
  if (pending === undefined) return
  state.pending.delete(correlation)
  attempt(state, pending, pending.deadlineMs - context.now(), context)
}

/** Id of the request, the same as its coordinator uses. */
function idOf({ correlation, trace }: Pending, context: DoorContext): string {
  return requestIdOf(context.replyRef(correlation), trace?.traceparent)
}

function end(state: State, correlation: number, pending: Pending, why: Fault, context: DoorContext): void {
  state.pending.delete(correlation)
  clientOf(state, pending.reply).errors++
  pending.trace?.end(outcomeOf(pending, why))
  const isKnown = isTrouble(why.code) || pending.trace !== undefined
  const told = isKnown ? { ...why, requestId: idOf(pending, context) } : why
  if (pending.take !== undefined) return pending.take({ kind: 'refused', fault: told, epoch: '' }, context)
  pending.endpoint.count(context.now() - pending.startedMs, why.detail)
  publish(state, pending.reply, faultReply(told), context)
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

export function refuse(state: State, endpoint: EndpointFigures, reply: string, why: Fault, context: DoorContext): void {
  endpoint.count(0, why.detail)
  clientOf(state, reply).errors++
  publish(state, reply, faultReply(why), context)
}

/** The load of the client to whose inbox this reply goes. */
export function clientOf({ args }: State, reply: string): LoadCount {
  return args.clients.of(connectionInbox(reply))
}

/** The user whose limits apply: the one in the subject, or in the name of the inbox. */
export function userBehind({ args }: State, subject: string, reply: string): string | undefined {
  const user = userAt(subject, args.cluster.length + '.kv.'.length) ?? nameInInbox(reply)
  return args.accessOf?.(user) === undefined ? undefined : user
}

/** Handles deadlines that a coordinator missed: it has crashed, or its reply was lost. */
export function tick(state: State, context: DoorContext): void {
  const latestMs = context.now() - graceMs
  for (const pending of state.pending.values()) {
    if (pending.deadlineMs > latestMs) continue
    const isWrite = pending.request.action.kind !== 'get'
    const detail = `${threadOf(pending.to.address)} did not answer in time${isWrite ? ': a replica may hold the write' : ''}`
    end(
      state,
      pending.correlation,
      pending,
      fault('timeout', detail, isWrite ? { outcome: 'indeterminate' } : undefined),
      context
    )
  }
  state.isTicking = state.pending.size > 0
  if (state.isTicking) context.after(tickMs, { kind: 'tick' })
}

export function publish(state: State, reply: string, { payload, headers }: Partial<KvReply>, context: DoorContext): void {
  state.args.limits.end(reply, payload?.length ?? 0)
  if (reply === '') return
  try {
    state.args.connection.publish(reply, payload, headers === undefined ? undefined : { headers })
  } catch (error) {
    // The connection is closed, or the reply subject is invalid. The requester has its own timeout.
    context.log.debug({ error: String(error) }, 'a reply could not be sent')
  }
}

export function endpointOf(state: State, subject: string): EndpointFigures {
  const asked = parseKvSubject(state.args.cluster, subject)
  return state.endpoints[asked?.operation ?? 'get']!
}

function partitionIn(view: RingView, request: KvRequest): number {
  return partitionOf(positionOf(request.action.key), view.partitions)
}

function gone(thread: ThreadAddress): Fault {
  return fault('unavailable', `nothing listens at ${thread} any more: a replica may hold the write`, {
    outcome: 'indeterminate'
  })
}

/** Nothing listens at `thread`. A read can be retried; a write may already have arrived there. */
export function lost(state: State, thread: ThreadAddress, context: DoorContext): void {
  for (const pending of [...state.pending.values()]) {
    if (threadOf(pending.to.address) !== thread) continue
    if (pending.request.action.kind === 'get') missed(state, pending.correlation, pending, 'no-such-actor', context)
    else end(state, pending.correlation, pending, gone(thread), context)
  }
}
