import { processInbox } from '../../bus/subjects/subject.ts'
import { loadOf } from '../../model/busiest/load-counts.ts'
import { type Fault, isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import type { Admission } from '../../model/load/admission.ts'
import type { CallerQueue } from '../../model/load/fair-queue.ts'
import { placesOf } from '../../model/load/in-flight-limit.ts'
import { serveBatch } from './batch-requests.ts'
import { takePull } from './change-requests.ts'
import type { Incoming } from './connection.ts'
import { callerOf, isOverloaded, isStrained, nameOf, userBehind } from './door-callers.ts'
import { inFlightOf, refuse, serve } from './door-requests.ts'
import { serveJobs } from './job-requests.ts'
import { overloadFault } from './kv-reply.ts'
import { givenBy } from './kv-request.ts'
import type { DoorContext, State } from './nats-door-state.ts'

/*
 * Requests wait at the door until the cluster has room for them. Nothing has been done for them yet, so this is where the excess
 * of an overload is refused. Callers take turns, so the heaviest one waits longest, and is refused first.
 * See docs/decisions/0012-overload.md.
 */

/** Most requests waiting or in flight at one door, and most bytes of those that wait. Further ones are refused at once. */
export const requestsMax = 8192
const waitingBytesMax = 128 * 1024 * 1024
/** Room beyond these limits, so that a caller that has filled the door does not keep others out, and what one caller gets of it. */
const reserve = { requests: 1024, bytes: 16 * 1024 * 1024, share: 1 / 16 }
/** Most requests that are started together. Other actors of the thread have their turn before the rest. */
const listMax = 256

const doorIsFull = overloadFault(
  `this host's request queue is full (${requestsMax} per thread): try again in a moment`,
  requestsMax
)
/** The text is short, since most replies may be this one. */
const overloaded = overloadFault('overloaded: retry at a lower rate')

/** Number of requests that have arrived, and have not begun. */
export function arrivedAt({ admitted, waiting }: State): number {
  return admitted.length + waiting.size
}

/** Counts a request against the limits when it arrives. @returns the reason for a refusal; undefined to continue */
export function screenArrival(state: State, incoming: Incoming): Fault | undefined {
  const { subject, about, reply, data, startedMs: nowMs } = incoming
  const { waiting, args } = state
  if (args.limits.isAny) {
    const request = { id: reply, bytes: data.length, deadlineMs: nowMs + limits.requestTimeoutMsMax }
    const why = args.limits.charge(userBehind(state, subject, reply), processInbox(reply), request, nowMs)
    if (why !== undefined) return why
  }
  if (about === undefined) return state.admitted.length < requestsMax ? undefined : shed(state, doorIsFull, nowMs)
  if (findsRoom(state, incoming)) return undefined
  const caller = callerOf(state, incoming, nowMs)
  const isReserveOpen = caller.size < reserve.requests * reserve.share && caller.bytes < reserve.bytes * reserve.share
  if (arrivedAt(state) + state.pending.size >= requestsMax + (isReserveOpen ? reserve.requests : 0))
    return shed(state, doorIsFull, nowMs)
  if (waiting.bytes >= waitingBytesMax + (isReserveOpen ? reserve.bytes : 0)) return shed(state, overloaded, nowMs)
  const isFull =
    waiting.size >= state.inFlightLimit.limit && waiting.isLong(caller) && admissionOf(state, caller).refuseIfAlert(nowMs)
  return isFull ? shed(state, overloaded, nowMs) : undefined
}

/** The usual case: nothing waits or is slow, and the request takes one place that is free. Its caller does not matter then. */
function findsRoom(state: State, { about, data, startedMs }: Incoming): boolean {
  const { admitted, waiting, inFlightLimit, pending } = state
  if (waiting.size > 0 || admitted.length >= listMax || admitted.length + pending.size >= requestsMax) return false
  if (isStrained(state, startedMs)) return false
  const takesOnePlace = about!.operation !== 'batch' && about!.operation !== 'jobs' && placesOf(data.length) === 1
  return takesOnePlace && admitted.length + inFlightOf(state) < inFlightLimit.limit
}

/** @param incoming has passed `screenArrival`, which looks up the caller of each request that has to wait */
export function enqueue(state: State, incoming: Incoming, context: DoorContext): void {
  const { caller, data } = incoming
  if (caller === undefined) state.admitted.push(incoming)
  else state.waiting.add(caller, incoming, data.length, caller === state.callers.strangers ? nameOf(state, incoming) : undefined)
  wake(state, context)
}

/** Has the door look at its queue, after the messages that are in its mailbox. */
export function wake(state: State, context: DoorContext): void {
  if (state.isWoken || arrivedAt(state) === 0) return
  state.isWoken = true
  context.send(context.self, { kind: 'asked' })
}

/** Starts requests in the order of their callers' turns while there is room, and refuses those that have waited too long. */
export function serveArrived(state: State, context: DoorContext): void {
  const { admitted, waiting } = state
  state.isWoken = false
  let started = admitted.length
  for (const incoming of admitted.splice(0))
    if (incoming.about !== undefined || !takePull(state, incoming, context)) serve(state, incoming, context)
  const nowMs = context.recently()
  const patienceMs = waiting.newest === undefined ? 0 : timeoutMsOf(state, waiting.newest) / 2
  while (waiting.size > 0 && started < listMax) {
    const caller = waiting.next(!canServeAll(state, patienceMs, nowMs))!
    if (refuseFirst(state, caller, nowMs, context)) continue
    if (inFlightOf(state) >= state.inFlightLimit.limitAt(nowMs, waiting.oldest!.startedMs)) break
    const incoming = waiting.take(caller)
    // It may have arrived as a stranger's request.
    incoming.caller = caller
    waiting.charge(caller, loadOf({ requests: 1, bytes: incoming.data.length, errors: 0 }))
    started++
    if (incoming.about!.operation === 'batch') serveBatch(state, incoming, context)
    else if (incoming.about!.operation === 'jobs') serveJobs(state, incoming, context)
    else serve(state, incoming, context)
  }
  state.turn++
  if (started >= listMax) wake(state, context)
}

/** Whether even the newest request would begin in time in order of arrival. Turns would then only make a burst late. */
function canServeAll(state: State, patienceMs: number, nowMs: number): boolean {
  if (isOverloaded(state, nowMs)) return false
  const { waiting } = state
  const waitedMs = nowMs - waiting.oldest!.startedMs
  return waitedMs < limits.admissionBurstMs || waiting.emptyInMs(waitedMs) < patienceMs
}

function timeoutMsOf({ args }: State, { about, headers }: Incoming): number {
  const given = headers === undefined ? undefined : givenBy(headers, about!.operation)
  return (given === undefined || isFault(given) ? 0 : given.options.timeoutMs) || args.requestTimeoutMs
}

/** Called at each tick, since a heavy caller's requests must not wait for its turn only to be refused. */
export function refuseOverdue(state: State, context: DoorContext): void {
  const nowMs = context.now()
  for (const caller of state.waiting.callers()) while (caller.size > 0 && refuseFirst(state, caller, nowMs, context));
}

/** Refuses a caller's oldest request if it has waited too long. @returns whether it has */
function refuseFirst(state: State, caller: CallerQueue<Incoming>, nowMs: number, context: DoorContext): boolean {
  if (mayWait(state, caller, nowMs)) return false
  refuse(state, state.waiting.take(caller), shed(state, overloaded, nowMs), context)
  return true
}

function mayWait(state: State, caller: CallerQueue<Incoming>, nowMs: number): boolean {
  const incoming = caller.first!.item
  const admission = admissionOf(state, caller)
  const waitedMs = nowMs - incoming.startedMs
  // The request's own timeout matters only in a long burst.
  if (waitedMs < limits.admissionTargetMs || admission.isAlert(nowMs)) return admission.admit(waitedMs, nowMs)
  const leftMs = timeoutMsOf(state, incoming) - waitedMs
  // A burst may wait for half of its timeout. The time in which other callers passed it is added, up to another quarter.
  const passedMs = waitedMs * state.waiting.passedShare(caller)
  return admission.admit(waitedMs, nowMs, leftMs + 2 * Math.min(passedMs, leftMs))
}

function admissionOf(state: State, caller: CallerQueue<Incoming>): Admission {
  return state.callers.isQuiet(caller) ? state.quietAdmission : state.admission
}

function shed(state: State, why: Fault, nowMs: number): Fault {
  state.refusedMs = nowMs
  state.shed.add()
  return why
}
