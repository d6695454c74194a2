import { randomBytes } from 'node:crypto'
import type { RingView } from '../../../actors/ring/ring-view.ts'
import { inboxPrefixOf } from '../../../bus/nats/nats-login.ts'
import { wait } from '../../../bus/real-time.ts'
import { checkSubject, clientDoorWildcard, kvSubject, ringSubject } from '../../../bus/subjects/subject.ts'
import { userOf } from '../../../model/access/user-token.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { wireOfAll, wireOfGroupsAndRanges } from '../../../model/wire-version.ts'
import type { ClientSettings } from '../client-options.ts'
import { isDenied, isUnheard } from './cluster-connection.ts'
import type { ServerConnection } from './server-connection.ts'
import { otherCluster } from './wrong-address.ts'

/*
 * NATS silently drops messages that an account does not import. Without these checks, a client would connect, and its writes
 * would time out, stored or not. Silence proves nothing, since a host may only be slow, so it never refuses a client.
 */

/** A subject counts as missing only if all attempts find so, because subscriptions take time to reach other servers. */
const attemptsMax = 8
const pauseMs = 150
const answerMsMax = 1_000
const page = 'see docs/own-nats.md'

export interface MissingAccess {
  readonly fault: Fault
  /** Whether the server's permissions forbid it. Such a user may be meant only to watch or to administer. */
  readonly isDenied: boolean
}

type Answer = 'answered' | 'unheard' | 'denied' | 'silent'

function ask(connection: ServerConnection, subject: string, payload = ''): Promise<Answer> {
  return connection.request(subject, Buffer.from(payload), answerMsMax).then(
    () => 'answered',
    (error: unknown) => (isDenied(error) ? 'denied' : isUnheard(error) ? 'unheard' : 'silent')
  )
}

/** What a client needs from another account, for error messages. */
export function importsText(settings: ClientSettings): string {
  const { cluster } = settings
  return `if this client uses another NATS account, import the services ${ringSubject(cluster)} and ${clientDoorWildcard(cluster)}, and ${streamText(settings)}; ${page}`
}

/** All of `_INBOX.>` must not be exported, since it has the replies to all other clients. */
function streamText({ inboxPrefix }: ClientSettings): string {
  return inboxPrefix === undefined ? 'the stream of a custom inboxPrefix (used instead of _INBOX)' : `the stream ${inboxPrefix}.>`
}

/**
 * Finds out why there is no ring.
 * @param awaitsHost whether to keep waiting if nothing of the cluster answers
 * @returns undefined if the ring may still come
 */
export async function missingRing(
  connection: ServerConnection,
  settings: ClientSettings,
  awaitsHost: boolean
): Promise<Fault | undefined> {
  const { cluster } = settings
  const ring = ringSubject(cluster)
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const answer = await ask(connection, ring)
    if (answer === 'denied') return withOtherCluster(denial([ring, clientDoorWildcard(cluster)], settings), connection, cluster)
    if (answer !== 'unheard') return undefined
    await wait(pauseMs)
  }
  // A host listens to both subjects or to neither. It refuses this get, which has no key.
  const hasHost = (await ask(connection, kvSubject(cluster, 'get', 'default').subject)) === 'answered'
  if ((await ask(connection, ring)) !== 'unheard') return undefined
  if (hasHost) return fault('forbidden', `${ring} does not reach the hosts: ${importsText(settings)}`)
  if (awaitsHost) return undefined
  const unheard = fault('unavailable', `nothing is listening on ${ring}: start a host or, ${importsText(settings)}`)
  return withOtherCluster(unheard, connection, cluster)
}

/** A request for the ring also fails if the client has the wrong name for the cluster. Names that cause if it may apply. */
export async function withOtherCluster(why: Fault, connection: ServerConnection, cluster: string): Promise<Fault> {
  const other = await otherCluster(connection, cluster)
  if (other === undefined) return why
  return {
    ...why,
    detail: other.isCertain ? other.text : `${other.text}. If the cluster name is correct, the cause is that ${why.detail}`
  }
}

/** Tries the way of data requests and of their replies: a host is asked to publish to an inbox. @returns undefined if it works */
export async function missingAccess(
  connection: ServerConnection,
  settings: ClientSettings,
  { hosts }: RingView
): Promise<MissingAccess | undefined> {
  const { cluster, inboxPrefix, user, password } = settings
  const refusal = (detail: string): MissingAccess => ({ fault: fault('forbidden', detail), isDenied: false })
  if (wireOfAll(hosts) < wireOfGroupsAndRanges)
    return inboxPrefix === undefined
      ? undefined
      : refusal(`a host is too old to reply to ${inboxPrefix}.>: upgrade all hosts, or set inboxPrefix to _INBOX`)
  // The hosts' own servers allow the usual subjects.
  const isUsual = userOf(user, password) !== undefined || hosts.some(({ name }) => name === connection.serverName)
  if ((isUsual && inboxPrefix === undefined) || !connection.isOpen) return undefined
  const [door, prefix] = [clientDoorWildcard(cluster), inboxPrefixOf(settings)]
  const inbox = `${prefix}.${randomBytes(16).toString('hex')}`
  let heard: Answer | undefined
  const subscription = connection.subscribe(inbox, error => void (heard = error === null ? 'answered' : 'denied'))
  try {
    const answers = new Set<Answer>()
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const answer = await ask(connection, checkSubject(cluster), inbox)
      if (answer === 'denied' || heard === 'denied') return { fault: denial([door], settings), isDenied: true }
      if (heard === undefined) await wait(pauseMs)
      if (heard === 'answered' || answers.add(answer).has('silent') || answers.size > 1) return undefined
    }
    if (answers.has('unheard')) return refusal(`${door} does not reach the hosts: ${importsText(settings)}`)
    return refusal(
      `replies to ${prefix}.> do not arrive: allow the hosts to publish there, and if this client uses another NATS account, import ${streamText(settings)}; ${page}`
    )
  } finally {
    subscription.unsubscribe()
  }
}

function denial(subjects: readonly string[], settings: ClientSettings): Fault {
  const needs = `publish to ${subjects.join(' and ')}, and to subscribe to ${inboxPrefixOf(settings)}.>`
  return fault('forbidden', `this NATS user lacks permissions: allow it to ${needs}; ${page}`)
}
