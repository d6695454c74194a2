import { randomBytes } from 'node:crypto'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { wireCodecs } from '../../actors/wire.ts'
import { onClosed } from '../../bus/nats/borrowed-connection.ts'
import type { ThreadAddress } from '../../bus/bus.ts'
import { codecRegistry } from '../../bus/codec.ts'
import type { DirectOptions } from '../../bus/links/direct-links.ts'
import { NatsBus } from '../../bus/nats/nats-bus.ts'
import { inboxPrefixOf, loginIn } from '../../bus/nats/nats-login.ts'
import { clientThread, prefixedThread, subjectScheme, userThread } from '../../bus/subjects/subject.ts'
import { userOf } from '../../model/access/user-token.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { type Cancellable, pause } from '../../runtime/time/clock.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { abortable } from '../requests/abort.ts'
import { importsText, missingAccess, missingRing, withOtherCluster } from './connection/access-check.ts'
import { timeoutAfter } from '../requests/blocked-time.ts'
import { clientSettings, type ClientSettings, type ConnectOptions } from './client-options.ts'
import { errorOf, isTemporaryError, shortageError, type StoreError } from '../requests/errors.ts'
import {
  connectError,
  ClusterConnection,
  type ClusterConnectionOptions,
  isSilence,
  isUnreached
} from './connection/cluster-connection.ts'
import { Greetings } from './connection/greetings.ts'
import { HostsTime } from './connection/hosts-time.ts'
import { RingSource } from './connection/ring-source.ts'
import { nearServerOf, reachable } from './connection/near-server.ts'
import { checkingPorts, serversBehind } from './connection/wrong-address.ts'
import { StoreCore } from '../requests/store-core.ts'
import { Store, type StorePorts } from './store.ts'
import { isAtReserve, lazily } from '../../runtime/descriptors.ts'

const loadLogin = lazily(() => import('./connection/certificate-login.ts'), 'fewModules', shortageError)
const loadSpans = lazily(() => import('../requests/client-spans.ts'), 'fewModules', shortageError)

const ringTimeoutMs = 1_000
const retryPauseMs = 100

/**
 * Connects to a cluster. Resolves once a server has answered and the ring is known; afterwards the client reconnects by itself.
 * @throws {StoreError} `bad_request` for an invalid option; `unauthorized`; `forbidden` if NATS lacks permissions or
 * imports; `unavailable` or `timeout` if no cluster answers
 */
export async function connect(options: ConnectOptions): Promise<Store> {
  const settings = clientSettings(options)
  const { signal, connectTimeoutMs } = options
  const awaitsHost = connectTimeoutMs !== undefined
  const untilMs = systemClock.now() + (connectTimeoutMs ?? 0)
  const mayRetry = (error: unknown) => isUnreached(error) && signal?.aborted !== true && systemClock.now() < untilMs
  const login = await abortable({ signal }, () => retried(() => loggedIn(settings), mayRetry))
  return await connectWith(login, { awaitsHost }, signal)
}

/**
 * If the client has only a certificate, logs in with it and adds the credentials to the settings.
 * @throws {StoreError} no host accepts the certificate
 */
export async function loggedIn(settings: ClientSettings): Promise<ClientSettings> {
  if (settings.tls?.cert === undefined || (settings.user ?? settings.authenticator) !== undefined) return settings
  const { withCertificate } = await loadLogin()
  return checkingPorts(withCertificate(settings), settings)
}

/** What the caller knows about the hosts. Most of it is for a host's store in its own process. */
export interface StorePlace {
  /** Whether a host may still be starting, so that it is worth retrying while no server listens. */
  readonly awaitsHost?: boolean
  /** Host that is asked first for the keys that it owns. */
  readonly preferredHost?: string
  /** Credentials for the other hosts, if those in the settings are known only to this host's server. */
  readonly application?: Pick<ClientSettings, 'user' | 'password'>
  /** TLS for the other hosts, if that in the settings is meant only for the nats-servers. */
  readonly endpoints?: DirectOptions['endpoints']
  /** Called when the store is closed. */
  closed?(): void
}

/** @throws {StoreError} as `connect` */
export async function connectWith(settings: ClientSettings, place: StorePlace = {}, signal?: AbortSignal): Promise<Store> {
  const opening: Opening = {
    opened: [],
    lastError: undefined,
    wrongPorts: [],
    over: new AbortController(),
    mayPass: place.awaitsHost === true ? isUnreached : isSilence
  }
  let timer: Cancellable | undefined
  const late = new Promise<never>((_, reject) => {
    timer = timeoutAfter(systemClock, settings.connectTimeoutMs, () => reject(lateError(settings, opening)))
  })
  try {
    return await abortable({ signal }, () => Promise.race([open(settings, opening, place), late]))
  } catch (error) {
    // Connections that open after this point are closed at once.
    const { opened } = opening
    opened.push = (...more) => more.map(each => void each.close()).length
    for (const each of opened) await each.close()
    throw error
  } finally {
    opening.over.abort()
    timer?.cancel()
  }
}

function lateError(settings: ClientSettings, { lastError: last, wrongPorts }: Opening): Error {
  const { servers, cluster, connectTimeoutMs } = settings
  if (wrongPorts.length > 0)
    return errorOf(fault('unavailable', `no server answers at ${servers.join(', ')}: ${wrongPorts.join('; ')}`))
  if (last !== undefined && isUnreached(last)) return last
  const advice = `on your own NATS servers, allow the hosts to publish to ${inboxPrefixOf(settings)}.> and _R_.>`
  const why = last === undefined ? '' : `: ${last.message}; ${advice}; ${importsText(settings)}`
  const detail = `${servers.join(', ')} did not return the ring of a cluster named ${cluster} within ${connectTimeoutMs} ms${why}`
  return errorOf(fault('timeout', detail))
}

/** Whether the server will shut down soon, because its host is leaving. */
function isLeaving({ hosts }: RingView, server: string): boolean {
  const standing = hosts.find(({ name }) => name === server)?.standing
  return standing === 'leaving' || standing === 'drained'
}

/** Warns once if the zone has no host, or loses its last one. It is no error, since programs must outlive their zone's hosts. */
function warnOfUnknownZone(zone: string | undefined, view: RingView, before: RingView | undefined): void {
  const hasZone = ({ hosts }: RingView): boolean => hosts.some(host => host.zone === zone)
  if (zone === undefined || hasZone(view) || (before !== undefined && !hasZone(before))) return
  const zones = [...new Set(view.hosts.map(host => host.zone))].sort().join(', ')
  const text = `no host of this datacenter is in the zone ${zone}, so requests go to any zone: set zone to one of ${zones}`
  process.emitWarning(text, { code: 'CARILLON_UNKNOWN_ZONE' })
}

interface Opening {
  /** Resources to close if connecting fails. */
  readonly opened: { close(): unknown }[]
  lastError: Error | undefined
  /** Says which addresses are other ports of a host, while none of the rest has answered. */
  wrongPorts: readonly string[]
  /** Aborts when the caller no longer waits. */
  readonly over: AbortController
  /** Whether a failure to connect is retried. Silence always is, since a server may only have paused for a moment. */
  readonly mayPass: (error: unknown) => boolean
}

/** Repeats an attempt to connect, with short pauses, while its failure may pass. */
export async function retried<R>(attempt: () => Promise<R>, mayRetry: (error: unknown) => boolean): Promise<R> {
  while (true) {
    try {
      return await attempt()
    } catch (error) {
      if (!mayRetry(error)) throw error
      await pause(systemClock, retryPauseMs)
      if (!mayRetry(error)) throw error
    }
  }
}

/** Retries `connect` as long as the caller waits and the failure may pass. */
async function reach<Connection>(opening: Opening, connect: () => Promise<Connection>): Promise<Connection> {
  const connection = await retried(connect, error => {
    opening.lastError = error as Error
    return !opening.over.signal.aborted && opening.mayPass(error)
  })
  opening.lastError = undefined
  return connection
}

/** @throws {StoreError} */
async function firstConnection(options: ClusterConnectionOptions, opening: Opening): Promise<ClusterConnection> {
  const attempt = reach(opening, () => ClusterConnection.connect(options))
  attempt.then(
    connection => opening.opened.push(connection),
    () => {}
  )
  const connection = await checkingPorts(attempt, options, {
    signal: opening.over.signal,
    onWrong: wrong => (opening.wrongPorts = wrong)
  })
  opening.wrongPorts = []
  return connection
}

/**
 * The ring according to a data thread.
 * @throws {StoreError}
 */
async function ringAtThread(connection: ClusterConnection, cluster: string, opening: Opening): Promise<RingView> {
  const mayRetry = (error: unknown): boolean => !opening.over.signal.aborted && isTemporaryError(error)
  return retried(() => connection.ring(ringTimeoutMs), mayRetry).catch(async (error: StoreError) => {
    const { current } = connection
    throw current === undefined ? error : errorOf(await withOtherCluster(error.fault, current, cluster))
  })
}

/** Replaces the address of a data thread by those of the hosts' nats-servers. */
async function leaveThread(connection: ClusterConnection, settings: ClientSettings, opening: Opening): Promise<ClientSettings> {
  const thread = connection.current!.address
  const servers = serversBehind(thread, await ringAtThread(connection, settings.cluster, opening), settings)
  await connection.close()
  const text = `${thread} is the port of a data thread, so the client connects to ${servers.join(', ')} instead: update the servers option`
  process.emitWarning(text, { code: 'CARILLON_THREAD_PORT' })
  return { ...settings, servers }
}

async function open(settings: ClientSettings, opening: Opening, place: StorePlace): Promise<Store> {
  const { opened } = opening
  const spans = settings.traces ? await loadSpans() : undefined
  const { servers, tls, cluster, name } = settings
  let view: RingView | undefined
  let openCore: StoreCore | undefined = undefined
  // The credentials of a host's own store never end, but other servers refuse them while its own restarts.
  const refused = place.application === undefined ? (why: Fault | undefined) => openCore?.refuse(why) : undefined
  const others = (): readonly string[] => (view?.hosts ?? []).flatMap(({ name }) => nearServerOf(view, name, settings)?.url ?? [])
  const connection = await firstConnection({ servers, cluster, name, tls, others, refused, ...loginIn(settings) }, opening)
  if (connection.current?.isThread === true) return open(await leaveThread(connection, settings, opening), opening, place)
  const links = linksOf(settings, place, () => view)
  const bus = await reach(opening, () => openBus(settings, others, links, () => core.disconnected()))
  opened.push(bus)
  const refresh = (): void => void source.refresh().catch(() => {})
  const core: StoreCore = new StoreCore({
    bus,
    clock: systemClock,
    random: Math.random,
    waitsForRoom: true,
    requestsMax: settings.requestsMax,
    preferredHost: place.preferredHost,
    zone: settings.zone,
    asksOwners: settings.readsFrom === 'owners',
    beginSpan: spans?.beginClientSpan,
    pauses: connection.pauses,
    failureText: () => connection.failureText,
    onStale: refresh
  })
  opened.push(core)
  openCore = core
  const time = new HostsTime(systemClock, refresh)
  const greetings = new Greetings(systemClock, settings.timeoutMs, thread => bus.greet(thread))
  const fetchRing = (): Promise<RingView> => ringFrom(connection, time, greetings, opening)
  const source: RingSource = new RingSource(systemClock, fetchRing, latest => {
    warnOfUnknownZone(settings.zone, latest, view)
    view = latest
    core.setView(view)
    if (settings.connection === undefined) void bus.moveHome(server => isLeaving(latest, server))
  })
  opened.push(source)
  await bus.ready()
  // If no host answers yet, the source repeats the request by itself.
  await Promise.race([source.refresh().catch(() => checkRing(connection, settings, place)), core.ready()])
  await core.ready()
  if (await checkAccess(connection, settings, view!, core)) await greetings.begin(view!)
  const unfollow = settings.connection && onClosed(settings.connection, () => void store.close())
  const ports: StorePorts = {
    core,
    clock: systemClock,
    ...learnedPorts(connection, time, settings),
    random: Math.random,
    admin: (name, request, timeoutMs, signal) => connection.admin(name, request, timeoutMs, signal),
    watch: (bucket, eventsMax, options) => connection.watch(bucket, eventsMax, options),
    async close() {
      unfollow?.()
      place.closed?.()
      source.close()
      time.close()
      await core.close()
      await connection.close()
    }
  }
  const store = new Store(ports, settings)
  return store
}

async function ringFrom(
  connection: ClusterConnection,
  time: HostsTime,
  greetings: Greetings,
  opening: Opening
): Promise<RingView> {
  const askedMs = systemClock.now()
  const view = await connection.ring(ringTimeoutMs, time).catch(error => {
    opening.lastError = error as Error
    throw error
  })
  greetings.heard(view, systemClock.now() - askedMs)
  return view
}

/** What the hosts send with the ring: their time, and their limit on sizes. */
function learnedPorts(connection: ClusterConnection, time: HostsTime, { learnsLimit }: ClientSettings) {
  return {
    wallMs: () => time.wallMs(),
    untilTimeKnown: (timeoutMs, signal) => time.untilKnown(timeoutMs, signal),
    pairBytesMax: () => (learnsLimit ? connection.pairBytesMax : undefined),
    hostsPairBytesMax: () => connection.pairBytesMax ?? limits.pairBytesCeiling
  } satisfies Partial<StorePorts>
}

/** Whether the client uses an option that is meant for the operator's NATS servers. */
function isOnOwnNats({ connection, authenticator, inboxPrefix }: ClientSettings): boolean {
  return (connection ?? authenticator ?? inboxPrefix) !== undefined
}

async function checkRing({ current }: ClusterConnection, settings: ClientSettings, place: StorePlace): Promise<void> {
  // A host's own store has the host's permissions.
  if (current === undefined || place.application !== undefined) return
  const missing = await missingRing(current, settings, place.awaitsHost === true || !isOnOwnNats(settings))
  if (missing !== undefined) throw errorOf(missing)
}

/** @returns whether the client may send requests for data */
async function checkAccess(
  { current }: ClusterConnection,
  settings: ClientSettings,
  view: RingView,
  core: StoreCore
): Promise<boolean> {
  const missing = current && (await missingAccess(current, settings, view))
  if (missing === undefined) return true
  // Programs that only watch or administer have always connected without the permission for data.
  if (missing.isDenied && !isOnOwnNats(settings)) core.refuse(missing.fault)
  else throw errorOf(missing.fault)
  return false
}

/** @returns undefined if all requests go through NATS, whose logins and inboxes the data threads do not know */
function linksOf(
  settings: ClientSettings,
  { application, endpoints }: StorePlace,
  view: () => RingView | undefined
): DirectOptions | undefined {
  if (application === undefined && isOnOwnNats(settings)) return undefined
  const peerSettings = { ...settings, ...application }
  return {
    isFull: () => isAtReserve('links'),
    endpoints,
    reach: address => reachable(address, peerSettings),
    serverOf: host => nearServerOf(view(), host, peerSettings)
  }
}

/** Random, because anyone who knows the address could read the replies. */
function newAddress(user: string | undefined, inboxPrefix: string | undefined): ThreadAddress {
  if (user !== undefined) return userThread(user, `${randomBytes(12).toString('hex')}_home`)
  const random = randomBytes(16).toString('hex')
  return inboxPrefix === undefined ? clientThread(`${random}_home`) : prefixedThread(inboxPrefix, random)
}

function openBus(
  settings: ClientSettings,
  others: () => readonly string[],
  links: DirectOptions | undefined,
  disconnected: () => void
): Promise<NatsBus> {
  const { servers, user, password, tls, cluster, name, connection, inboxPrefix } = settings
  const namedUser = userOf(user, password)
  return NatsBus.connect({
    servers,
    others: connection === undefined ? others : undefined,
    direct: links,
    ...loginIn(settings),
    tls,
    name,
    scheme: subjectScheme(cluster, 'c', namedUser),
    thread: newAddress(namedUser, inboxPrefix),
    codec: codecRegistry(wireCodecs),
    onStatus: ({ type }) => type === 'disconnected' && disconnected()
  }).catch(error => {
    throw connectError(error, servers)
  })
}
