import {
  type FeedShare,
  handlerTimeoutMsDefault,
  handlerTimeoutMsMax,
  lentChangesMax,
  type MemberReport,
  type PullChanges,
  sinceFirst,
  wholeReply
} from '../../actors/feed/feed-protocol.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { isObject, isWholeNumber } from '../../model/value-checks.ts'
import { textOfBytes } from '../json-value.ts'

export type ChangeTerms = Pick<PullChanges, 'since' | 'prefix' | 'waitMs' | 'share' | 'ends'>
type Given = Readonly<Record<string, unknown>>

/** Well below the default timeout of a request in nats.js, which is one second. */
const waitMsDefault = 400
const feedNames: readonly string[] = ['since', 'prefix', 'wait_ms', 'leave', 'seen']
const groupNames: readonly string[] = [
  'group',
  'member',
  'start',
  'handler_timeout_ms',
  'handled',
  'failed',
  'renew',
  'keep',
  'keys'
]

/** Reads the payload of `<cluster>.kv.changes.<bucket>`, which docs/changes.md describes. */
export function termsOf(bucket: string, data: Uint8Array): ChangeTerms | Fault {
  if (data.length === 0) return { since: '', prefix: '', waitMs: waitMsDefault }
  let given: unknown
  try {
    given = JSON.parse(textOfBytes(data))
  } catch {
    given = undefined
  }
  if (typeof given !== 'object' || given === null || Array.isArray(given)) return malformed
  const names = Object.keys(given)
  const { since = '', prefix = '', wait_ms: waitMs = waitMsDefault, seen = 0, leave = false } = given as Given
  if (typeof since !== 'string' || typeof prefix !== 'string' || !isWholeNumber(waitMs, 0, limits.feedWaitMsMax)) return malformed
  if (!names.every(name => feedNames.includes(name) || groupNames.includes(name))) return malformed
  if (typeof leave !== 'boolean') return badRequest('"leave" is not true or false: send "leave":true to end the feed')
  const terms = { since, prefix: binaryOf(prefix), waitMs }
  if (seen !== 0 || names.some(name => groupNames.includes(name))) {
    const share = shareOf(bucket, given as Given, leave)
    return isFault(share) ? share : { share, ...terms }
  }
  if (!leave) return terms
  return since === ''
    ? badRequest('"leave" needs the position at which the feed ends: send the last position as "since"')
    : { ends: true, ...terms }
}

function shareOf(bucket: string, given: Given, leaves: boolean): FeedShare | Fault {
  const { group, member, seen = 0, start = 'now', handler_timeout_ms: handlerTimeoutMs = handlerTimeoutMsDefault } = given
  if (typeof group !== 'string' || typeof member !== 'string' || !isWholeNumber(seen, 0, Number.MAX_SAFE_INTEGER))
    return malformedShare
  if (start !== 'now' && start !== sinceFirst)
    return badRequest('"start" is not valid: send "now" or "first" to choose where a new group begins')
  if (!isWholeNumber(handlerTimeoutMs, 1, handlerTimeoutMsMax))
    return badRequest(`"handler_timeout_ms" is not a whole number from 1 to ${handlerTimeoutMsMax}: correct it, or leave it out`)
  const report = reportOf(bucket, given, leaves)
  if (isFault(report)) return report
  if (report.keeps !== undefined && seen === 0)
    return badRequest('"renew" needs the number of the reply to renew: send it as "seen"')
  const leavesAfter = leaves ? report.handled : undefined
  return { group, member, seen, leavesAfter, startsFirst: start === sinceFirst, report, handlerTimeoutMs }
}

function reportOf(bucket: string, given: Given, leaves: boolean): MemberReport | Fault {
  const { renew = false, keep, keys } = given
  // A member that leaves without any progress, and does not say why, counts as failed.
  const { failed = leaves && given['handled'] === 0 } = given
  if (typeof renew !== 'boolean' || typeof failed !== 'boolean') return badRequest('"renew" and "failed" must be true or false')
  if (renew && (leaves || failed)) return badRequest('"renew" cannot be combined with "leave" or "failed": send only one')
  const { handled = renew || failed ? 0 : wholeReply } = given
  if (!isWholeNumber(handled, 0, wholeReply) || (given['handled'] !== undefined && !leaves && !renew && !failed))
    return malformedHandled
  if (keep !== undefined && !(renew && isWholeNumber(keep, 0, wholeReply)))
    return badRequest(
      '"keep" is invalid or was sent without "renew":true: set it to the number of unhandled changes to keep, and send it with "renew":true'
    )
  const keeps = renew ? (keep ?? wholeReply) : undefined
  if (keys === undefined) return { handled, hasFailed: failed, keeps }
  const named = Array.isArray(keys) && keys.length <= lentChangesMax ? keys.map(namedKeyOf) : ['']
  if (named.includes('')) return malformedKeys
  const all = named.map(key => `${bucket}\0${key}` as Key)
  const begun = all.slice(handled, handled + (keeps ?? Number(failed)))
  return { handled, hasFailed: failed, keeps, keys: { handled: all.slice(0, handled), begun, isLate: false } }
}

/** @returns '' unless it is a key, as text or as `{"key_base64"}` */
function namedKeyOf(given: unknown): string {
  const base64 = isObject(given) ? given['key_base64'] : undefined
  const key =
    typeof given === 'string' ? binaryOf(given) : typeof base64 === 'string' ? Buffer.from(base64, 'base64').latin1Slice() : ''
  return key.length <= limits.keyBytesMax ? key : ''
}

function binaryOf(text: string): string {
  return Buffer.from(text, 'utf8').latin1Slice()
}

function badRequest(detail: string): Fault {
  return fault('bad_request', detail)
}

const malformedKeys = badRequest(
  `"keys" is not a list of up to ${lentChangesMax} keys: send the keys of the last reply in the same order, as text or as {"key_base64":"…"}`
)
const malformedHandled = badRequest(
  '"handled" is invalid or was sent without "leave", "renew" or "failed": set it to the number of changes handled from the start of the last reply, and send it with one of those members'
)
const malformedShare = badRequest(
  'the payload is not valid for a group: send {"group":"…","member":"…","seen":N}, with the name of this member and the number of the last reply'
)
const malformed = badRequest(
  `the payload is not valid: send {"since":"POSITION","prefix":"…","wait_ms":N} with N up to ${limits.feedWaitMsMax}, and leave out the members that you do not need`
)
