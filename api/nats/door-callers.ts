import { callerInbox } from '../../bus/subjects/subject.ts'
import { nameInInbox, userAt } from '../../bus/subjects/user-subject.ts'
import { loadOf } from '../../model/busiest/load-counts.ts'
import type { CallerQueue } from '../../model/load/fair-queue.ts'
import { clientNameOf } from '../client-limits.ts'
import type { Incoming } from './connection.ts'
import { alertMs, type State } from './nats-door-state.ts'

/*
 * Who has sent a request, and what it costs. The door asks only if a request has to wait, or a coordinator refuses it.
 */

/** The user whose limits apply: the one in the subject, or in the name of the inbox. */
export function userBehind({ args }: State, subject: string, reply: string): string | undefined {
  const user = userAt(subject, args.cluster.length + '.kv.'.length) ?? nameInInbox(reply)
  return args.accessOf?.(user) === undefined ? undefined : user
}

/** The user of a request, or else its connection. */
export function nameOf(state: State, { subject, reply }: Incoming): string {
  return clientNameOf(userBehind(state, subject, reply), callerInbox(reply))
}

/** Whether this door or a coordinator has just refused a request for overload. */
export function isOverloaded({ refusedMs }: State, nowMs: number): boolean {
  return nowMs - refusedMs < alertMs
}

/** Whether requests are refused or slow, so that it matters who sends how much. */
export function isStrained(state: State, nowMs: number): boolean {
  return isOverloaded(state, nowMs) || nowMs - state.slowMs < alertMs
}

/** The first call counts the request towards that caller's load. */
export function callerOf(state: State, incoming: Incoming, nowMs: number): CallerQueue<Incoming> {
  if (incoming.caller !== undefined) return incoming.caller
  const name = nameOf(state, incoming)
  const caller = state.callers.named(name, nowMs)
  if (caller !== state.callers.strangers) state.waiting.adopt(caller, name)
  state.callers.count(caller, loadOf({ requests: 1, bytes: incoming.data.length, errors: 0 }), nowMs)
  incoming.caller = caller
  return caller
}

/** Charges what was not known when a request arrived: the operations of a batch, or the bytes of a reply. */
export function chargeMore(state: State, { caller }: Incoming, requests: number, bytes: number, nowMs: number): void {
  if (caller === undefined) return
  const load = loadOf({ requests, bytes, errors: 0 })
  state.callers.count(caller, load, nowMs)
  state.waiting.charge(caller, load)
}
