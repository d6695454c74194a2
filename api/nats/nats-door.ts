import type { Msg } from 'nats'
import { subscribeToRing } from '../../actors/membership/ring-keeper-protocol.ts'
import { isOutdated } from '../../actors/ring/ring-news.ts'
import { hostNamed, isReachable, isServing, startsOrStops } from '../../actors/ring/ring-view.ts'
import { pairLimitHeader, parseKvSubject, serviceSubjects, timeHeader } from '../../bus/subjects/subject.ts'
import { isGuestInbox, replySubject } from '../../bus/subjects/user-subject.ts'
import { fault, isFault } from '../../model/fault.ts'
import type { ActorSpec, Behaviour } from '../../runtime/actor.ts'
import { untilNextMs } from '../../runtime/time/clock.ts'
import { headersOf } from './connection.ts'
import { pullMissed, pullReplied } from './change-requests.ts'
import { arrivedAt, enqueue, refuseOverdue, requestsMax, screenArrival, serveArrived, wake } from './door-queue.ts'
import { clientOf, lost, missed, publish, resume, refuse, replied, tick } from './door-requests.ts'
import { Routes } from '../requests/routes.ts'
import { runJobStep } from './job-requests.ts'
import { faultReply, header, textReply } from './kv-reply.ts'
import { heldMsOf, RequestQueue } from './request-queue.ts'
import { type DoorContext, type NatsDoorArguments, type NatsDoorMessage, type State, stateOf } from './nats-door-state.ts'
import { serviceReply, serviceVerbs } from './service.ts'

/** The view of the ring is renewed at this interval, and more often while there is none. */
const renewMs = 2_000
const renewFirstMs = 100

/**
 * The door for all NATS clients, one on each data thread. It turns messages into requests to the coordinator of a replica,
 * preferably on its own thread, and turns their replies into messages. It also answers `<cluster>.ring` and the services
 * convention.
 */
export const natsDoor: Behaviour<State, NatsDoorMessage, NatsDoorArguments> = {
  kind: 'nats-door',

  start(args, context) {
    const state = stateOf(args, context)
    subscribe(state, context)
    context.metrics.observe(
      'nats_requests_in_flight',
      'Requests of NATS clients in flight',
      () => state.pending.size + arrivedAt(state)
    )
    renew(state, context)
    return state
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'asked':
        return serveArrived(state, context)
      case 'got':
      case 'written':
        replied(state, message, context)
        return wake(state, context)
      case 'changes-pulled':
        return void pullReplied(state, context.correlation, message, context)
      case 'refused':
        if (pullReplied(state, context.correlation, message, context)) return
        replied(state, message, context)
        return wake(state, context)
      case 'retry':
        return resume(state, message.pending, context)
      case 'job-step':
        runJobStep(state, message.number)
        return wake(state, context)
      case 'ring-asked':
        return answerRing(state, message.reply, context)
      case 'service-asked':
        return publish(
          state,
          message.reply,
          textReply(serviceReply(message.verb, state.identity, Object.values(state.endpoints))),
          context
        )
      case 'ring':
        if (isOutdated(message.view, state.routes?.view)) return
        state.routes = new Routes(message.view, state.routes, { host: context.host, wallMs: () => context.wallMs() })
        state.ringBytes = undefined
        state.table = message.table
        // While this host starts, its relay passes requests on to those that serve.
        if (startsOrStops(hostNamed(message.view, context.host)) && message.view.hosts.some(isServing)) return
        for (const queue of state.queues) queue.follow(message.view)
        return
      case 'tick':
        tick(state, context)
        refuseOverdue(state, context)
        return wake(state, context)
      case 'renew':
        // In case the mailbox was full when they arrived.
        serveArrived(state, context)
        return renew(state, context)
    }
  },

  undelivered(state, reason, context) {
    if (pullMissed(state, context.correlation, context)) return
    const pending = state.pending.get(context.correlation)
    if (pending !== undefined) missed(state, pending, reason, context)
  },

  unreachable: (state, thread, context) => lost(state, thread, context),

  // Only called while the door drains: first it stops receiving requests, then it completes those in flight.
  idle(state) {
    if (state.leaving === 'no') leave(state)
    return state.leaving === 'done' && state.pending.size === 0 && arrivedAt(state) === 0 && state.jobRequests === 0
  },

  stop(state) {
    for (const queue of state.queues) queue.close()
    for (const subscription of state.subscriptions) subscription.unsubscribe()
  },

  summary: state => ({
    pending: state.pending.size,
    queued: arrivedAt(state),
    limit: Math.round(state.inFlightLimit.limit),
    epoch: state.routes?.view.epoch ?? null
  })
}

/** The door as a child of a data thread's supervisor. */
export function natsDoorSpec(args: NatsDoorArguments, name = 'nats-door'): ActorSpec {
  const suspension = { effect: 'NATS client requests that reach this thread are delayed or fail' }
  return { type: 'actor', name, behaviour: natsDoor, args, mailboxMax: requestsMax * 4, suspension }
}

/**
 * Messages go through the door's own mailbox. So a bug ends one incarnation of the door, but not the reader of the connection.
 */
function subscribe(state: State, context: DoorContext): void {
  const { connection, cluster, requestPrefix, silences } = state.args
  const kv = (error: Error | null, subject: string, message: Msg, absent?: string): void => {
    if (error !== null) return context.log.warn({ error: error.message }, 'a subscription for requests of NATS clients failed')
    const { data } = message
    const sent = headersOf(message)
    const isMalformed = sent !== undefined && isFault(sent)
    const reply = replySubject(cluster, message.reply)
    const about = parseKvSubject(cluster, subject)
    const startedMs = context.now()
    const heldMs = heldMsOf(silences, message, absent, startedMs)
    const incoming = {
      subject,
      about,
      headers: isMalformed ? undefined : sent,
      data,
      reply,
      startedMs,
      heldMs,
      caller: undefined
    }
    clientOf(state, reply).add(1, data.length)
    state.entered.add()
    const why = screenArrival(state, incoming) ?? (isMalformed ? sent : undefined)
    if (why !== undefined) refuse(state, incoming, why, context)
    else enqueue(state, incoming, context)
  }
  const callbackOf =
    (message: (reply: string) => NatsDoorMessage) =>
    (error: Error | null, { reply: given }: Msg) => {
      const reply = replySubject(cluster, given)
      if (error === null && reply !== '') context.send(context.self, message(reply))
    }
  const ring = callbackOf(reply => ({ kind: 'ring-asked', reply }))
  const place = { connection, cluster, requestPrefix, host: context.host }
  const rings = new RequestQueue({ ...place, kind: 'ring', take: (error, _, message) => ring(error, message) })
  // Requests for the ring are answered even before it is known. Until then, other requests are better served by another host.
  rings.open()
  state.queues.push(rings, new RequestQueue({ ...place, kind: 'kv', silences, take: kv }))
  for (const verb of serviceVerbs) {
    for (const subject of serviceSubjects(verb, state.identity.name, state.identity.id)) {
      state.subscriptions.push(
        connection.subscribe(subject, { callback: callbackOf(reply => ({ kind: 'service-asked', verb, reply })) })
      )
    }
  }
}

function answerRing(state: State, reply: string, context: DoorContext): void {
  if (state.routes === undefined)
    return publish(
      state,
      reply,
      faultReply(fault('unavailable', 'this host does not know the ring yet: try again in a moment')),
      context
    )
  const { view } = state.routes
  if (isGuestInbox(reply)) {
    const http = view.hosts.filter(isReachable).map(each => each.http)
    return publish(state, reply, textReply(JSON.stringify({ http })), context)
  }
  state.ringBytes ??= Buffer.from(JSON.stringify(view))
  const headers = header(timeHeader, context.wallMs()) + header(pairLimitHeader, state.args.pairBytesMax)
  publish(state, reply, { payload: state.ringBytes, headers }, context)
}

/** Other members of the queue group take over. Requests already on their way to this door are still served. */
function leave(state: State): void {
  state.leaving = 'begun'
  const left = (): void => {
    state.leaving = 'done'
  }
  // Without a connection, no requests are on their way.
  Promise.all([...state.queues, ...state.subscriptions].map(each => each.drain())).then(left, left)
}

/** Asks the ring keeper repeatedly, since either side may have been restarted. */
function renew(state: State, context: DoorContext): void {
  subscribeToRing(context, state.routes?.view.revision)
  context.after(state.routes === undefined ? renewFirstMs : untilNextMs(context.now(), renewMs), { kind: 'renew' })
}
