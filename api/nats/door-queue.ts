import { processInbox } from '../../bus/subjects/subject.ts'
import { type Fault, isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { serveBatch } from './batch-requests.ts'
import { takePull } from './change-requests.ts'
import type { Incoming } from './connection.ts'
import { inFlightOf, refuse, serve, userBehind } from './door-requests.ts'
import { serveJobs } from './job-requests.ts'
import { overloadFault } from './kv-reply.ts'
import { givenBy } from './kv-request.ts'
import type { DoorContext, State } from './nats-door-state.ts'

/*
 * Requests wait at the door until the cluster has room for them. Nothing has been done for them yet, so this is where the excess
 * of an overload is refused. See docs/decisions/0012-overload.md.
 */

/** Most requests waiting or in flight at one door, and most bytes of those that wait. Further ones are refused at once. */
export const requestsMax = 8192
const waitingBytesMax = 128 * 1024 * 1024
/** Most requests that are started together. Other actors of the thread have their turn before the rest. */
const listMax = 256

const doorIsFull = overloadFault(
  `${requestsMax} requests are in flight at this door, which is the limit: try again in a moment`,
  requestsMax
)
/** The text is short, since most replies may be this one. */
const overloaded = overloadFault('overloaded: retry at a lower rate')

/** Checked on arrival. @returns the reason for a refusal; undefined to continue */
export function excess(state: State, { subject, about, reply, data, startedMs: nowMs }: Incoming): Fault | undefined {
  const { limits: ofClients } = state.args
  if (ofClients.isAny) {
    const request = { id: reply, bytes: data.length, deadlineMs: nowMs + limits.requestTimeoutMsMax }
    const why = ofClients.excess(userBehind(state, subject, reply), processInbox(reply), request, nowMs)
    if (why !== undefined) return why
  }
  if (about === undefined) return state.urgent.length < requestsMax ? undefined : shed(state, doorIsFull)
  if (state.arrived.length + state.pending.size >= requestsMax) return shed(state, doorIsFull)
  const isFull = state.arrived.length >= state.intake.limit && state.admission.refusesMore(nowMs)
  return isFull || state.arrivedBytes >= waitingBytesMax ? shed(state, overloaded) : undefined
}

export function enqueue(state: State, incoming: Incoming, context: DoorContext): void {
  if (incoming.about === undefined) state.urgent.push(incoming)
  else {
    state.arrived.push(incoming)
    state.arrivedBytes += incoming.data.length
  }
  wake(state, context)
}

/** Has the door look at its queue, after the messages that are in its mailbox. */
export function wake(state: State, context: DoorContext): void {
  if (state.isWoken || state.arrived.length + state.urgent.length === 0) return
  state.isWoken = true
  context.send(context.self, { kind: 'asked' })
}

/** Starts the oldest requests while there is room, and refuses those that have waited too long. */
export function serveArrived(state: State, context: DoorContext): void {
  state.isWoken = false
  for (const incoming of state.urgent.splice(0)) if (!takePull(state, incoming, context)) serve(state, incoming, context)
  const nowMs = context.recently()
  let taken = 0
  let started = 0
  for (; taken < state.arrived.length && started < listMax; taken++) {
    const incoming = state.arrived[taken]!
    if (!mayWait(state, incoming, nowMs)) refuse(state, incoming, shed(state, overloaded), context)
    else if (inFlightOf(state) >= state.intake.limitAt(nowMs, incoming.startedMs)) break
    else {
      started++
      if (incoming.about?.operation === 'batch') serveBatch(state, incoming, context)
      else if (incoming.about?.operation === 'jobs') serveJobs(state, incoming, context)
      else serve(state, incoming, context)
    }
    state.arrivedBytes -= incoming.data.length
  }
  state.arrived.splice(0, taken)
  state.turn++
  if (started === listMax) wake(state, context)
}

function mayWait({ admission, args }: State, { about, headers, startedMs }: Incoming, nowMs: number): boolean {
  const waitedMs = nowMs - startedMs
  // The request's own timeout matters only in a long burst.
  const readsHeaders = headers !== undefined && waitedMs >= limits.admissionTargetMs && !admission.isAlert(nowMs)
  const given = readsHeaders ? givenBy(headers, about!.operation) : undefined
  const timeoutMs = (given === undefined || isFault(given) ? 0 : given.options.timeoutMs) || args.requestTimeoutMs
  return admission.takes(waitedMs, nowMs, timeoutMs - waitedMs)
}

function shed(state: State, why: Fault): Fault {
  state.shed.add()
  return why
}
