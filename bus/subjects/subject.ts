import type { KeyUse } from '../../model/access/access.ts'
import { hexWord } from '../../model/hex-word.ts'
import { keyOfText, lockBucket, positionOf } from '../../model/key.ts'
import { actorOf, type Address, everyHost, hostOf, isToken, type ThreadAddress, threadOf } from '../bus.ts'
import { replySubject, userAt, userInboxes, userLinkSubject, userToken } from './user-subject.ts'

/*
 * All NATS subjects that Carillon uses are defined here, and nowhere else.
 */

/** Longer subjects are refused here, before a server drops the connection because of them. */
const subjectCharactersMax = 256

/** Host token of application clients. Their thread token is the secret end of their inbox. */
export const clientHost = 'client'

/**
 * The subjects of one cluster in one account. `a`: between hosts, in an account that applications cannot access. `c`: the door
 * for application clients.
 */
export interface SubjectScheme {
  readonly cluster: string
  readonly door: 'a' | 'c'
  /** Name of the user whose frames these are; undefined for hosts, and for clients with the cluster's token. */
  readonly user?: string | undefined
}

export const defaultCluster = 'carillon'

/** @throws {RangeError} if the cluster's name is not a valid token */
export function subjectScheme(cluster: string = defaultCluster, door: SubjectScheme['door'] = 'a', user?: string): SubjectScheme {
  if (!isToken(cluster))
    throw new RangeError(`${JSON.stringify(cluster)} is not a valid cluster name: use 1 to 64 characters from A-Z a-z 0-9 _ -`)
  return user === undefined ? { cluster, door } : { cluster, door, user }
}

/** Subject to which a thread's batches are sent. */
export function inboxSubject(scheme: SubjectScheme, thread: ThreadAddress): string {
  // A client chooses its prefix, but not one that hosts listen to.
  if (isClient(thread)) return replySubject(scheme.cluster, clientSubject(thread)) || `_INBOX.${thread}`
  return `${scheme.cluster}.${scheme.door}.${thread}.~${scheme.user === undefined ? '' : `.${userToken(scheme.user)}`}`
}

/** Whether a subject is the inbox of one thread or client. Only these may be subscribed on a direct link. */
export function isInboxSubject({ cluster, door }: SubjectScheme, subject: string): boolean {
  if (door === 'c') return /^_INBOX\.[A-Za-z0-9_-]{16,64}$/.test(subject)
  const base = `${cluster}.a.`
  return subject.startsWith(base) && /^[A-Za-z0-9_-]{1,64}\.[A-Za-z0-9_-]{1,64}\.~$/.test(subject.slice(base.length))
}

/** Subscriptions of a thread: its inbox, the subjects of its actors, and reports of undelivered batches. */
export function threadSubscriptions(scheme: SubjectScheme, thread: ThreadAddress): readonly string[] {
  if (!isClient(thread)) return [`${scheme.cluster}.${scheme.door}.${thread}.>`]
  const inbox = clientSubject(thread)
  return [inbox, `${inbox}.!.>`]
}

/** Subscription for messages to the threads of this name on every host; undefined at the door, which has none. */
export function everyHostSubscription(scheme: SubjectScheme, thread: ThreadAddress): string | undefined {
  return scheme.door === 'a' ? `${scheme.cluster}.a.${everyHost}${thread.slice(hostOf(thread).length)}.>` : undefined
}

/**
 * Reply subject of a batch, where the server reports that nothing listens at `to`. The number of the batch's flush may follow as
 * a token.
 */
export function undeliveredSubject(scheme: SubjectScheme, self: ThreadAddress, to: ThreadAddress): string {
  return isClient(self) ? `${clientSubject(self)}.!.${to}` : `${scheme.cluster}.${scheme.door}.${self}.!.${to}`
}

/** All undelivered subjects of a thread. */
export function undeliveredSubscription(scheme: SubjectScheme, self: ThreadAddress): string {
  return isClient(self) ? `${clientSubject(self)}.!.>` : `${scheme.cluster}.${scheme.door}.${self}.!.>`
}

/**
 * Subject at which a thread announces the address of its endpoint. At the door it has the form of an inbox: applications may
 * publish there, and could do so before there were endpoints.
 */
export function linkSubject(scheme: SubjectScheme, thread: ThreadAddress): string {
  // The regular subject has the form of a thread's inbox, to which users may not publish.
  if (scheme.user !== undefined) return userLinkSubject(scheme.cluster, thread)
  return `${scheme.cluster}.${scheme.door}.${thread}-link.~`
}

/** Parses a report of an undelivered batch. @returns undefined if the subject is not one */
export function undeliveredBatch(
  subject: string
): { readonly to: ThreadAddress; readonly flush: number | undefined } | undefined {
  const at = subject.indexOf('.!.')
  if (at < 0) return undefined
  const [host, thread, flush] = subject.slice(at + 3).split('.')
  return { to: `${host}.${thread}` as ThreadAddress, flush: flush === undefined ? undefined : Number(flush) }
}

function isClient(address: Address | ThreadAddress): boolean {
  return hostOf(address) === clientHost
}

/** `client.<token>` or `client.<token>.<actor>` → `_INBOX.<token>`; `client.u-<user>-<token>` → `_INBOX.<user>.<token>` */
function clientSubject(address: Address | ThreadAddress): string {
  const token = address.slice(clientHost.length + 1)
  const dot = token.indexOf('.')
  const own = dot < 0 ? token : token.slice(0, dot)
  // See `prefixedThread`.
  if (own.includes(':')) return own.replaceAll(':', '.')
  if (!own.startsWith(userMark)) return `_INBOX.${own}`
  const end = own.lastIndexOf('-')
  return `${userInboxes(own.slice(userMark.length, end))}.${own.slice(end + 1)}`
}

/** Prefix of a user's client token. Other client tokens cannot start with it: they are digits and capitals, or hexadecimal. */
const userMark = 'u-'

/** Length of `_INBOX.` and the part of an inbox's name that the NATS libraries keep for all inboxes of a process. */
const processCharacters = 19

/**
 * Identifies the connection of a client by the subject at which it awaits a reply. Most libraries have one inbox for each connection,
 * `_INBOX.<token>.*`. Some use a new inbox for each request; all inboxes of one process then share a prefix.
 */
export function connectionInbox(reply: string): string {
  const end = reply.indexOf('.', '_INBOX.'.length)
  return end < 0 ? processInbox(reply) : reply.slice(0, end)
}

/** As `connectionInbox`, but it also tells connections apart whose inboxes begin with another token than `_INBOX`. */
export function callerInbox(reply: string): string {
  const start = reply.indexOf('.') + 1
  const end = reply.indexOf('.', start)
  return reply.slice(0, end < 0 ? start + processCharacters - '_INBOX.'.length : end)
}

/** Prefix of the inbox subjects of the connection that awaits this reply. It also works for a user's connection. */
export function subscribedInbox(reply: string): string {
  const [first, own] = [reply.indexOf('.'), reply.lastIndexOf('.')]
  return own > first ? reply.slice(0, own) : reply
}

/** The part of a reply subject that is the same for all connections of a process. */
export function processInbox(reply: string): string {
  return reply.slice(0, processCharacters)
}

/** The inbox subject that identifies a TypeScript client. @param address the client's address on the bus */
export function clientInbox(address: Address): string {
  return clientSubject(address)
}

/** @param random must be unguessable: 24 hexadecimal digits, and the name of the connection */
export function userThread(user: string, random: string): ThreadAddress {
  return clientThread(`${userMark}${user}-${random}`)
}

/** @param token must be unguessable: a fresh nuid for each connection */
export function clientThread(token: string): ThreadAddress {
  if (!isToken(token)) throw new RangeError('the client token contains characters other than A-Z a-z 0-9 _ -')
  return `${clientHost}.${token}` as ThreadAddress
}

/** With the rest of a client's address, a prefix fits the 255 bytes that a frame has for it. */
export const inboxPrefixCharactersMax = 128
/** Length of the dot and the hexadecimal digits that follow the prefix. */
const inboxEndCharacters = 33

export function isInboxPrefix(text: string): boolean {
  return text.length <= inboxPrefixCharactersMax && /^[\w-]+(?:\.[\w-]+)*$/.test(text)
}

function isPrefixedInbox(subject: string): boolean {
  return /\.[0-9a-f]{32}$/.test(subject) && isInboxPrefix(subject.slice(0, -inboxEndCharacters))
}

/**
 * Address of a client with an inbox prefix: its inbox, with colons for dots. So any host can reply without keeping any state.
 * @param random must be unguessable: 32 hexadecimal digits
 */
export function prefixedThread(prefix: string, random: string): ThreadAddress {
  return `${clientHost}.${prefix.replaceAll('.', ':')}:${random}` as ThreadAddress
}

/** Whether this is `host.thread`, or the result of `prefixedThread`. */
export function isThreadAddress(text: string): boolean {
  const [host = '', thread = '', ...more] = text.split('.')
  if (more.length > 0 || !isToken(host)) return false
  return isToken(thread) || (host === clientHost && isPrefixedInbox(thread.replaceAll(':', '.')))
}

export function isAddress(address: Address): boolean {
  return isThreadAddress(threadOf(address)) && isToken(actorOf(address))
}

/** The subjects to which TypeScript clients send their batches. */
export function clientDoorWildcard(cluster: string): string {
  return `${cluster}.c.*.*.~`
}

/** One of those subjects, at which a client asks any host to publish to its inbox. */
export function checkSubject(cluster: string): string {
  return `${cluster}.c.${everyHost}.check.~`
}

/** @returns the inbox in the payload of such a request; undefined if it is something else */
export function checkedInbox(payload: Uint8Array): string | undefined {
  const text = payload.length > inboxPrefixCharactersMax + inboxEndCharacters ? '' : String.fromCharCode(...payload)
  return isPrefixedInbox(text) ? text : undefined
}

/** Operations of the key-value door, which any NATS client can use. */
export type KvOperation = 'get' | 'put' | 'create' | 'delete' | 'update' | 'batch' | 'set' | 'touch' | 'jobs'

/**
 * What each operation does with its key. A subject does not tell what is in a batch, so it needs the right to write. A user who
 * may only read names itself in the subject, and each operation is checked.
 */
export const kvUses: Readonly<Record<KvOperation, KeyUse>> = Object.freeze({
  get: 'read',
  put: 'write',
  create: 'write',
  delete: 'write',
  update: 'write',
  batch: 'write',
  set: 'write',
  touch: 'write',
  jobs: 'write'
})

export const kvOperations: readonly KvOperation[] = Object.freeze(Object.keys(kvUses) as KvOperation[])
/** Gives the constants, which are faster to compare and look up than slices of a subject. */
const operationsByName: ReadonlyMap<string, KvOperation> = new Map(kvOperations.map(each => [each, each]))

/** Header with the key in base64url, for keys that are not valid in a subject. */
export const keyHeader = 'Carillon-Key'

/** A subject, and whether it contains the key. If not, the key must be sent in the header `Carillon-Key`. */
export interface KeySubject {
  readonly subject: string
  readonly hasKey: boolean
}

/** @param key as text; if undefined or not valid in a subject, the subject ends with the bucket */
export function kvSubject(cluster: string, operation: KvOperation, bucket: string, key?: string): KeySubject {
  return withKey(`${cluster}.kv.${operation}.${bucket}`, key)
}

/** Subject of the event for an accepted write. */
export function eventSubject(cluster: string, bucket: string, key?: string): KeySubject {
  return withKey(`${cluster}.event.${bucket}`, key)
}

/**
 * Subject on which the release of one lock can be heard without those of others. It is that of the event, if that has the name.
 * Otherwise it ends with a hash, after the leading tokens of the name that are valid, which a grant for a prefix may need.
 */
export function releaseSubject(cluster: string, name: string): string {
  const { subject: base, hasKey } = eventSubject(cluster, lockBucket, name)
  if (hasKey) return base
  const hash = `~${hexWord(positionOf(keyOfText(lockBucket, name)))}`
  let start = ''
  for (const token of name.split('.').slice(0, -1)) {
    if (!isSubjectTail(`${start}${token}.${hash}`, base.length + 1)) break
    start += `${token}.`
  }
  return `${base}.${start}${hash}`
}

/** Whether the events of a lock have its name in their subject, whatever the cluster is called. */
export function isPlainLockName(name: string): boolean {
  return isSubjectTail(name, lockBaseCharactersMax)
}

const lockBaseCharactersMax = 64 + `.event.${lockBucket}.`.length

function withKey(base: string, key: string | undefined): KeySubject {
  return key !== undefined && isSubjectTail(key, base.length + 1)
    ? { subject: `${base}.${key}`, hasKey: true }
    : { subject: base, hasKey: false }
}

/** Dot-separated tokens of printable ASCII without spaces and wildcards, none of them empty. */
const tail = /^[!-)+,\-/-=?-~]+(?:\.[!-)+,\-/-=?-~]+)*$/

/**
 * Whether a key can be used unchanged at the end of a subject.
 * @param charactersBefore length of the subject before the key
 */
export function isSubjectTail(key: string, charactersBefore = 0): boolean {
  return key.length + charactersBefore <= subjectCharactersMax && tail.test(key)
}

/** The parts of a request's subject. */
export interface KvRequestSubject {
  /** The requesting user, if the subject names one. */
  readonly user?: string
  readonly operation: KvOperation
  readonly bucket: string
  /** Undefined if the key is in the header. */
  readonly key: string | undefined
}

/** @returns undefined if it is not a subject of the key-value door */
export function parseKvSubject(cluster: string, subject: string): KvRequestSubject | undefined {
  if (!subject.startsWith(cluster) || !subject.startsWith('.kv.', cluster.length)) return undefined
  const base = cluster.length + '.kv.'.length
  const user = userAt(subject, base)
  const start = user === undefined ? base : base + user.length + 2
  const operationEnd = subject.indexOf('.', start)
  const operation = operationsByName.get(subject.slice(start, operationEnd))
  if (operationEnd < 0 || operation === undefined) return undefined
  const bucketEnd = subject.indexOf('.', operationEnd + 1)
  const bucket = subject.slice(operationEnd + 1, bucketEnd < 0 ? undefined : bucketEnd)
  const key = bucketEnd < 0 ? undefined : subject.slice(bucketEnd + 1)
  return user === undefined ? { operation, bucket, key } : { user, operation, bucket, key }
}

/** Subject at which the changes of a bucket are read. */
export function changesSubject(cluster: string, bucket: string): string {
  return `${cluster}.kv.changes.${bucket}`
}

/** @returns the bucket whose changes a request asks for, and the user; undefined for any other subject */
export function parseChangesSubject(cluster: string, subject: string): Pick<KvRequestSubject, 'user' | 'bucket'> | undefined {
  const base = `${cluster}.kv.`
  const user = subject.startsWith(base) ? userAt(subject, base.length) : undefined
  const start = `${base}${user === undefined ? '' : `@${user}.`}changes.`
  if (!subject.startsWith(start)) return undefined
  const bucket = subject.slice(start.length)
  return user === undefined ? { bucket } : { user, bucket }
}

/** All requests of the key-value door. */
export function kvWildcard(cluster: string): string {
  return `${cluster}.kv.>`
}

/** Requests of one operation. */
export function kvOperationWildcard(cluster: string, operation: KvOperation): string {
  return `${cluster}.kv.${operation}.>`
}

/** Subscriptions for all events, or for those of one bucket, with keys in the subject or in the header. */
export function eventSubscriptions(cluster: string, bucket?: string): readonly string[] {
  return bucket === undefined ? [`${cluster}.event.>`] : [`${cluster}.event.${bucket}`, `${cluster}.event.${bucket}.>`]
}

/** Subject at which clients request the ring. */
export function ringSubject(cluster: string): string {
  return `${cluster}.ring`
}

/** Header of a reply with the ring: the host's wall clock, in milliseconds since 1970. */
export const timeHeader = 'Carillon-Time'
/** Header of a reply with the ring: the host's `pairBytesMax`. Earlier releases do not send it. */
export const pairLimitHeader = 'Carillon-Pair-Bytes-Max'

/** @param command a token: `status`, `plan`… @param user the requesting user; undefined with the cluster's token */
export function adminSubject(cluster: string, command: string, user?: string): string {
  return `${cluster}.admin.${user === undefined ? '' : `${userToken(user)}.`}${command}`
}

export function adminWildcard(cluster: string): string {
  return `${cluster}.admin.>`
}

/** Subjects of the NATS services convention: requests to all services, to those with a name, and to a single one. */
export function serviceSubjects(verb: 'PING' | 'INFO' | 'STATS', name: string, id: string): readonly string[] {
  return [`$SRV.${verb}`, `$SRV.${verb}.${name}`, `$SRV.${verb}.${name}.${id}`]
}

/**
 * Watchers ask here how many events each publisher has published. It is below `$SRV`, where every application may ask every host.
 */
export const eventCountsSubject = '$SRV.EVENTS.carillon'

/** Monitoring page of a nats-server, in the system account. @param page as named by its monitor: `varz`, `connz`… */
export function monitorSubject(serverId: string, page: string): string {
  return `$SYS.REQ.SERVER.${serverId}.${page.toUpperCase()}`
}

/** The same page of every nats-server with a route to this one. Each sends a reply. */
export function monitorPingSubject(page: string): string {
  return `${serverPingSubject}.${page.toUpperCase()}`
}

/** In the system account: every nats-server with a route to this one answers with its name and id. */
export const serverPingSubject = '$SYS.REQ.SERVER.PING'

/** Queue group in which each request goes to one member. */
export function queueGroup(cluster: string, what: RequestKind): string {
  return `${cluster}-${what}`
}

/** Kinds of requests that any one host can answer. Each has a queue group of its own. */
export type RequestKind = 'kv' | 'ring' | 'admin'

export const requestKinds: readonly RequestKind[] = Object.freeze(['kv', 'ring', 'admin'] as const)

/**
 * Wildcard for all requests of a kind.
 * @param name first tokens of their subjects: the cluster's name, or what a server replaces it with
 */
export function requestWildcard(name: string, kind: RequestKind): string {
  if (kind === 'ring') return ringSubject(name)
  return kind === 'kv' ? kvWildcard(name) : adminWildcard(name)
}

/** Queue group for a kind of request. It must be the same in all releases, or a request would be answered once for each name. */
export function requestGroup(cluster: string, requestPrefix: string, kind: RequestKind): string {
  return queueGroup(kind === 'admin' ? requestPrefix : cluster, kind)
}

/**
 * First tokens of the requests that a host's own nats-server receives. The server passes them to this host's threads, so that a
 * host that does not answer does not affect the clients of others.
 * @param requestPrefix the first token of requests to any host of the datacenter
 */
export function ownRequests(requestPrefix: string, host: string): string {
  return `${requestPrefix}.at.${host}`
}

/** First tokens under which a host forwards a request to any host. With the regular tokens, the request would come back to it. */
export function passedOnRequests(requestPrefix: string): string {
  return `${requestPrefix}.any`
}

/** Subject at which a host's threads announce that they handle this kind of request from their own server. */
export function presenceSubject(requestPrefix: string, host: string, kind: RequestKind): string {
  return `${ownRequests(requestPrefix, host)}.here.${kind}`
}

/** Subject at which those threads report that they are working through such requests. */
export function progressSubject(requestPrefix: string, host: string, kind: RequestKind): string {
  return `${ownRequests(requestPrefix, host)}.busy.${kind}`
}

/**
 * Subject mappings of a nats-server for requests, as [from, to]. They keep requests in the datacenter of the client's server.
 * Otherwise a gateway would forward them to another datacenter whenever no host here listens, for example while all of them
 * start.
 * @param requestPrefix the first token of the subjects to which the hosts of the datacenter subscribe
 * @param host the host whose threads come first; undefined: any host may get a request
 */
export function requestMappings(cluster: string, requestPrefix: string, host?: string): readonly (readonly [string, string])[] {
  const between = (from: string, to: string): (readonly [string, string])[] =>
    from === to ? [] : requestKinds.map(kind => [requestWildcard(from, kind), requestWildcard(to, kind)])
  if (host === undefined) return between(cluster, requestPrefix)
  return [...between(cluster, ownRequests(requestPrefix, host)), ...between(passedOnRequests(requestPrefix), requestPrefix)]
}

/**
 * Permissions of application clients. Everything else is denied.
 * @param requestPrefix included because a server also checks the mapped subject of a request
 * @param host as for `requestMappings`
 */
export function applicationPermissions(
  cluster: string,
  requestPrefix = cluster,
  host?: string
): {
  readonly publish: readonly string[]
  readonly subscribe: readonly string[]
} {
  const names = new Set([cluster, requestPrefix, ...(host === undefined ? [] : [ownRequests(requestPrefix, host)])])
  const requests = [...names].flatMap(name => requestKinds.map(kind => requestWildcard(name, kind)))
  return {
    publish: [...requests, clientDoorWildcard(cluster), '$SRV.>', '_INBOX.>'],
    subscribe: ['_INBOX.>', `${cluster}.event.>`]
  }
}
