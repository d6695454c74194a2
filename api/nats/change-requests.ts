import type { Refused } from '../../actors/coordinator/coordinator-protocol.ts'
import { type ChangesPulled, type PullChanges, wholeReply } from '../../actors/feed/feed-protocol.ts'
import { isReachable } from '../../actors/ring/ring-view.ts'
import { parseChangesSubject, processInbox } from '../../bus/subjects/subject.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { bucketFault } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { isWholeNumber } from '../../model/value-checks.ts'
import { changeText } from '../change-text.ts'
import { clientNameOf } from '../client-limits.ts'
import { feedServerAt, knowsLeaving, meetingPlace } from '../feed-place.ts'
import { textOfBytes } from '../json-value.ts'
import type { Incoming } from './connection.ts'
import { nextCorrelation, publish, userBehind, userRefusal } from './door-requests.ts'
import { faultReply, textReply } from './kv-reply.ts'
import { unusedHeaderFault } from './kv-request.ts'
import type { DoorContext, State } from './nats-door-state.ts'

/*
 * `<cluster>.kv.changes.<bucket>`: the next changes of a bucket. The payload is JSON, `{"since","prefix","wait_ms"}` or empty; the
 * reply is `{"changes":[…],"position":"…"}`.
 */

/** Well below the default timeout of a request in nats.js, which is one second. */
const waitMsDefault = 400
/** How long a request is kept after its wait time has passed, in case its feed server has crashed. */
const graceMs = 10_000
const valueCharactersMax = limits.busMessageBytesMax - 64 * 1024

/** @returns whether the message asks for changes; if so, it has been handled */
export function takePull(state: State, { subject, headers, data, reply }: Incoming, context: DoorContext): boolean {
  const about = parseChangesSubject(state.args.cluster, subject)
  if (about === undefined) return false
  const { bucket, user } = about
  const terms = bucketFault(bucket) ?? unusedHeaderFault(headers) ?? termsOf(data)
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
  const { share } = asked
  const host = share === undefined ? hosts.find(({ name }) => name === context.host) : meetingPlace(hosts, share.group)
  const replyTo = context.replyRef<ChangesPulled | Refused>(state.correlation)
  const client = clientNameOf(user ?? userBehind(state, subject, reply), processInbox(reply))
  const message: PullChanges = { kind: 'pull-changes', bucket, ...asked, client, replyTo }
  if (host === undefined) pullMissed(state, state.correlation, context)
  else if (share?.leavesAfter !== undefined && !knowsLeaving(host))
    pullReplied(state, state.correlation, { kind: 'refused', fault: cannotLeave, epoch: '' }, context)
  else context.send(feedServerAt(host, message), message, asked.waitMs + graceMs)
  return true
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
  const why = fault('unavailable', 'the feed of this host does not answer: try again, or use another host')
  return pullReplied(state, id, { kind: 'refused', fault: why, epoch: '' }, context)
}

function pageText({ gap, changes, isCurrent, position, number }: ChangesPulled): string {
  const texts = changes.map(change => changeText(change, valueCharactersMax))
  const shownGap = gap === undefined ? '' : `"gap":${JSON.stringify(gap)},`
  return `{${shownGap}"changes":[${texts.join(',')}],${isCurrent ? '"current":true,' : ''}${number === undefined ? '' : `"number":${number},`}"position":"${position}"}`
}

function termsOf(data: Uint8Array): Pick<PullChanges, 'since' | 'prefix' | 'waitMs' | 'share'> | Fault {
  if (data.length === 0) return { since: '', prefix: '', waitMs: waitMsDefault }
  let given: unknown
  try {
    given = JSON.parse(textOfBytes(data))
  } catch {
    given = undefined
  }
  if (typeof given !== 'object' || given === null || Array.isArray(given)) return malformed
  const { since = '', prefix = '', wait_ms: waitMs = waitMsDefault, ...more } = given as Readonly<Record<string, unknown>>
  const { group, member, seen = 0, leave = false, handled, ...others } = more
  const isValidWait = isWholeNumber(waitMs, 0, limits.feedWaitMsMax)
  if (typeof since !== 'string' || typeof prefix !== 'string' || !isValidWait || Object.keys(others).length > 0) return malformed
  const terms = { since, prefix: Buffer.from(prefix, 'utf8').latin1Slice(), waitMs }
  if (typeof leave !== 'boolean' || (handled !== undefined && !(leave && isWholeNumber(handled, 0, wholeReply))))
    return malformedLeave
  if (group === undefined && member === undefined && seen === 0 && !leave) return terms
  if (typeof group !== 'string' || typeof member !== 'string' || !Number.isSafeInteger(seen) || (seen as number) < 0)
    return malformedShare
  return { ...terms, share: { group, member, seen: seen as number, ...(leave && { leavesAfter: handled ?? wholeReply }) } }
}

const cannotLeave = fault(
  'unavailable',
  'the host of this group has an earlier release: stop asking, and others take over in 10 s'
)
const malformedLeave = fault(
  'bad_request',
  'a member leaves with "leave":true: add "handled":N if it handled only the first N changes of the last reply'
)
const malformedShare = fault(
  'bad_request',
  'a member of a group sends {"group":"…","member":"…","seen":N}: its own name, and the number of the last reply'
)
const malformed = fault(
  'bad_request',
  `the payload is not {"since":"POSITION","prefix":"…","wait_ms":N} with N up to ${limits.feedWaitMsMax}: leave out what you do not need`
)
