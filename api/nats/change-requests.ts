import type { Refused } from '../../actors/coordinator/coordinator-protocol.ts'
import { type ChangesPulled, positionsOf, type PullChanges, wholeReply } from '../../actors/feed/feed-protocol.ts'
import type { GroupCaller } from '../../actors/feed/groups/group-owner.ts'
import { isReachable } from '../../actors/ring/ring-view.ts'
import { parseChangesSubject, processInbox } from '../../bus/subjects/subject.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { bucketFault } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { changeText } from '../change-text.ts'
import { clientNameOf } from '../client-limits.ts'
import { cannotStartFirst, feedServerAt, knowsLeaving, knowsLoans, meetingPlace } from '../feed-place.ts'
import { termsOf } from './change-terms.ts'
import type { Incoming } from './connection.ts'
import { userBehind } from './door-callers.ts'
import { nextCorrelation, publish, userRefusal } from './door-requests.ts'
import { provenCaller } from './group-caller.ts'
import { faultReply, textReply } from './kv-reply.ts'
import { unusedHeaderFault } from './kv-request.ts'
import type { DoorContext, State } from './nats-door-state.ts'

/*
 * `<cluster>.kv.changes.<bucket>`: the next changes of a bucket. The payload is JSON, `{"since","prefix","wait_ms"}` or empty; the
 * reply is `{"changes":[…],"position":"…"}`.
 */

/** How long a request is kept after its wait time has passed, in case its feed server has crashed. */
const graceMs = 10_000
const valueCharactersMax = limits.busMessageBytesMax - 64 * 1024

/** @returns whether the message asks for changes; if so, it has been handled */
export function takePull(state: State, { subject, headers, data, reply }: Incoming, context: DoorContext): boolean {
  const about = parseChangesSubject(state.args.cluster, subject)
  if (about === undefined) return false
  const { bucket, user } = about
  const terms = bucketFault(bucket) ?? unusedHeaderFault(headers) ?? termsOf(bucket, data)
  const asked =
    isFault(terms) || user === undefined
      ? terms
      : (userRefusal(state, { user, reply }, 'changes', 'read', `${bucket}\0${terms.prefix}`) ?? terms)
  if (isFault(asked)) {
    publish(state, reply, faultReply(asked), context)
    return true
  }
  // The request may wait for a long time, so it counts as a watcher, not as a request in flight.
  state.args.limits.end(reply, 0)
  const nowMs = context.now()
  for (const [id, pull] of state.pulls) if (pull.untilMs < nowMs) state.pulls.delete(id)
  state.pulls.set(nextCorrelation(state), { reply, untilMs: nowMs + asked.waitMs + graceMs })
  const hosts = state.routes?.view.hosts.filter(isReachable) ?? []
  const sender = user ?? userBehind(state, subject, reply)
  const access = user === undefined ? undefined : state.args.accessOf?.(user)
  const share = asked.share && {
    caller: access === undefined ? unprovenCaller(state, sender) : provenCaller(access, { bucket, prefix: asked.prefix }),
    ...asked.share
  }
  const host = share === undefined ? hosts.find(({ name }) => name === context.host) : meetingPlace(hosts, share.group)
  const replyTo = context.replyRef<ChangesPulled | Refused>(state.correlation)
  const client = clientNameOf(sender, processInbox(reply))
  const whole: PullChanges = { kind: 'pull-changes', bucket, ...asked, share, client, replyTo }
  const message = host === undefined || share === undefined || knowsLoans(host) ? whole : forEarlierHost(whole)
  const refuse = (why: Fault): boolean =>
    pullReplied(state, state.correlation, { kind: 'refused', fault: why, epoch: '' }, context)
  if (host === undefined) pullMissed(state, state.correlation, context)
  else if (isFault(message)) refuse(message)
  else if (share?.leavesAfter !== undefined && !knowsLeaving(host)) refuse(cannotLeave)
  else context.send(feedServerAt(host, message), message, asked.waitMs + graceMs)
  return true
}

/** A subject without a user's name is open to all readers of the bucket. Without users, those have all rights. */
function unprovenCaller({ args }: State, user = ''): GroupCaller {
  return { user, isProven: false, mayReset: args.hasUsers?.() !== true }
}

/** @returns whether the reply belongs to a request for changes */
export function pullReplied(state: State, id: number, message: ChangesPulled | Refused, context: DoorContext): boolean {
  const pull = state.pulls.get(id)
  if (pull === undefined) return false
  state.pulls.delete(id)
  if (message.kind === 'refused') publish(state, pull.reply, faultReply(message.fault), context)
  else publish(state, pull.reply, textReply(pageText(message)), context)
  return true
}

/** Called if the request did not reach any feed server. */
export function pullMissed(state: State, id: number, context: DoorContext): boolean {
  const why = fault('unavailable', 'the feed server of this host is not responding: try again, or use another host')
  return pullReplied(state, id, { kind: 'refused', fault: why, epoch: '' }, context)
}

function pageText(pulled: ChangesPulled): string {
  const { gap, isCurrent, position, number, isHeld } = pulled
  const shownGap = gap === undefined ? '' : `"gap":${JSON.stringify(gap)},`
  const shownNumber = `${number === undefined ? '' : `"number":${number},`}${isHeld === undefined ? '' : `"held":${isHeld},`}`
  return `{${shownGap}"changes":[${changeTexts(pulled).join(',')}],${isCurrent ? '"current":true,' : ''}${shownNumber}"position":"${position}"}`
}

/** In a group each change has its attempt. Otherwise it has its position, as long as the message has room for that. */
function changeTexts(pulled: ChangesPulled): string[] {
  if (pulled.number !== undefined) return pulled.changes.map(change => changeText({ attempt: 1, ...change }, valueCharactersMax))
  const texts = pulled.changes.map(change => changeText(change, valueCharactersMax))
  let room = texts.reduce((left, text) => left - Buffer.byteLength(text) - 1, valueCharactersMax - pulled.position.length)
  return positionsOf(pulled).map((position, at) => {
    const added = `,"position":"${position}"}`
    room -= added.length
    return room < 0 ? texts[at]! : texts[at]!.slice(0, -1) + added
  })
}

/** The request as a host of an earlier release can read it. It would take a renewal or a failure for a confirmation. */
function forEarlierHost(message: PullChanges): PullChanges | Fault {
  const { group, member, seen, leavesAfter, startsFirst, report } = message.share!
  if (startsFirst === true && seen === 0 && leavesAfter === undefined) return cannotStartFirst
  const isWhole = report === undefined || (report.handled === wholeReply && report.keeps === undefined)
  return isWhole || leavesAfter !== undefined ? { ...message, share: { group, member, seen, leavesAfter } } : cannotReport
}

const cannotLeave = fault(
  'unavailable',
  'the host that manages this group runs an earlier release, which does not support "leave": stop sending requests, and other members will take over in 10 s'
)
const cannotReport = fault(
  'unavailable',
  'the host that manages this group runs an earlier release, which does not support "renew" or "failed": handle the whole reply, or leave the group'
)
