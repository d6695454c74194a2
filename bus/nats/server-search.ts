import { lookup, type LookupAddress, type LookupOptions } from 'node:dns'
import { connect, isIP, type LookupFunction, type Socket } from 'node:net'
import { connect as connectByTls } from 'node:tls'
import type { TlsOptions } from 'nats'
import { hostnameOf, natsTls, type TlsMaterial, withNames } from './nats-tls.ts'
import { clearTimeout, performance, setTimeout, wait } from '../real-time.ts'
import { reconnectStepMs } from './reconnect-pause.ts'

/** What a nats-server sends on every new connection. */
export interface Greeting {
  /** Name of the server's host. */
  readonly host: string
  /** Client addresses of the other servers in the cluster. */
  readonly others: readonly string[]
  /** Missing for the port at which a nats-server takes clients. */
  readonly port?: Exclude<NatsPort, 'client'>
}

/** The kinds of port that send a greeting. */
export type NatsPort = 'client' | 'thread' | 'route' | 'gateway'

/** One round of a search for a server. */
export interface SearchRound {
  /** Time since the first round. */
  readonly outageMs: number
  /** Called for each server that does not greet. */
  readonly failed?: (server: string, why: Error) => void
}

const natsPort = 4222
/**
 * How long to wait for one server before the next is tried in parallel. Lower: finds one sooner if several are frozen, but opens
 * more sockets.
 */
const nextMs = 100
/** How long a server may take to greet, at the start of an outage. */
export const greetingMsMax = 1_000
/** How long the result of a slow lookup is kept. It has to outlast the pause between two rounds. */
const lookupKeptMs = 5_000
/** Number of further servers tried in one round. They may not be reachable from here. */
const othersMax = 4
const greetingBytesMax = 256 * 1024
const loopback = /^(?:127\.|localhost$|::1$)/

/**
 * The servers that greet, the quickest first. Hosts and clients look here for a server to replace the one that they leave.
 * @param left `host:port` of the server being left
 * @param given the configured servers
 * @param others further servers of the cluster
 */
export async function* greetingServers(
  left: string,
  given: readonly string[],
  others: readonly string[],
  tls?: TlsMaterial,
  { outageMs, failed }: SearchRound = { outageMs: 0 }
): AsyncGenerator<string, undefined> {
  const limitMs = reconnectStepMs(greetingMsMax, outageMs)
  let wanted = serversBeside(left, given, others)
  for (;;) {
    const found = await firstToGreet(wanted, { nextMs, limitMs, tlsOf: server => tlsFor(server, given, tls), failed })
    if (found === undefined) return
    yield found
    wanted = wanted.filter(server => server !== found)
  }
}

/** A configured server may show a certificate for any of the configured names. Any other server must match its own name. */
export function tlsFor(server: string, given: readonly string[], tls: TlsMaterial | undefined): TlsMaterial | undefined {
  if (tls === undefined) return undefined
  return withNames(tls, given.includes(server) ? [...(tls.names ?? []), ...given.flatMap(each => hostnameOf(each) ?? [])] : [])
}

/** The servers to try, in order: the configured ones, then further ones, each shuffled. The one being left comes last. */
export function serversBeside(left: string, given: readonly string[], others: readonly string[]): string[] {
  const isLeft = (server: string): boolean => left !== '' && server.endsWith(left)
  const further = others.filter(server => !given.includes(server) && !isLeft(server))
  return [...shuffled(given.filter(server => !isLeft(server))), ...shuffled(further).slice(0, othersMax), ...given.filter(isLeft)]
}

export function shuffled<Server>(servers: readonly Server[]): Server[] {
  return servers
    .map(server => ({ server, order: Math.random() }))
    .sort((a, b) => a.order - b.order)
    .map(({ server }) => server)
}

export interface GreetingTerms {
  /** How long to wait for one server before the next is tried in parallel. */
  readonly nextMs: number
  /** How long each server has to greet. */
  readonly limitMs: number
  tlsOf(server: string): TlsMaterial | undefined
  /** Called for each server that does not greet, until one does. */
  readonly failed?: SearchRound['failed'] | undefined
}

/** @returns the first server that greets at its port for clients, tried in this order; undefined if none does */
export async function firstToGreet(servers: readonly string[], terms: GreetingTerms): Promise<string | undefined> {
  const attempts: AbortController[] = []
  let isOver = false
  const greet = async (server: string): Promise<string> => {
    const attempt = new AbortController()
    const limit = setTimeout(() => attempt.abort(), terms.limitMs)
    attempts.push(attempt)
    try {
      const { port } = await greetingOf(server, attempt.signal, terms.tlsOf(server))
      if (port !== undefined) throw new Error(`it is a ${port} port, not a client port`)
      return server
    } catch (error) {
      if (!isOver) terms.failed?.(server, error as Error)
      throw error
    } finally {
      clearTimeout(limit)
    }
  }
  try {
    return await firstToSucceed(servers, terms.nextMs, greet)
  } finally {
    // The socket to a silent server would keep the program alive.
    isOver = true
    for (const attempt of attempts) attempt.abort()
  }
}

/**
 * Tries the addresses in order, and begins the next attempt if the last one has failed or takes longer than `afterMs`.
 * @returns the first result; undefined if all attempts fail
 */
export async function firstToSucceed(
  addresses: readonly string[],
  afterMs: number,
  attempt: (address: string) => Promise<string>
): Promise<string | undefined> {
  const begun: Promise<string>[] = []
  const first = (): Promise<string | undefined> => Promise.any(begun).catch(() => undefined)
  for (const address of addresses) {
    const latest = attempt(address)
    begun.push(latest)
    // The timer outlives the search, and must not keep the program alive.
    const found = await Promise.race([first(), latest.catch(() => undefined), wait(afterMs, undefined, { ref: false })])
    if (found !== undefined) return found
  }
  return first()
}

/** The name with which a server greets; undefined if it does not greet in time. */
export async function nameInGreeting(server: string, tls: TlsMaterial | undefined): Promise<string | undefined> {
  return (await greetingOf(server, AbortSignal.timeout(greetingMsMax), tls).catch(() => undefined))?.host
}

/** Lookups in flight and recent slow ones, by the server's name. */
const lookups = new Map<string, Promise<LookupAddress[]>>()

/**
 * A lookup outlives the attempt that started it, and serves the next one. So DNS may take longer than any attempt. Lookups cannot be
 * cancelled, and one for each attempt would pile up in Node's thread pool.
 */
function addressesOf(name: string, options: LookupOptions): Promise<LookupAddress[]> {
  const known = lookups.get(name)
  if (known !== undefined) return known
  const startedMs = performance.now()
  const addresses = new Promise<LookupAddress[]>((resolve, reject) =>
    lookup(name, { ...options, all: true }, (error, found) => (error === null ? resolve(found) : reject(error)))
  )
  lookups.set(name, addresses)
  const forget = (): void => void lookups.delete(name)
  addresses.then(() => {
    if (performance.now() - startedMs < greetingMsMax / 2) forget()
    else setTimeout(forget, lookupKeptMs).unref()
  }, forget)
  return addresses
}

/** One name may stand for several servers, of which the first may be frozen. */
const lookUpShuffled: LookupFunction = (name, options, found) =>
  void addressesOf(name, options).then(
    addresses => found(null, shuffled(addresses)),
    (error: Error) => found(error, [])
  )

export function addressOfServer(server: string): { readonly host: string; readonly port: number } {
  const { port } = new URL(server.includes('://') ? server : `nats://${server}`)
  return { host: hostnameOf(server) ?? server, port: port === '' ? natsPort : Number(port) }
}

function socketTo(server: string, host: string, tls: TlsMaterial | undefined): Socket {
  const address = { ...addressOfServer(server), lookup: lookUpShuffled, autoSelectFamily: true }
  if (tls?.handshakeFirst !== true) return connect(address)
  // The options of a connection, from `natsTls`, already say which names they accept.
  const options = 'checkServerIdentity' in tls ? (tls as TlsOptions) : natsTls(tls, server).tls
  return connectByTls({ ...address, servername: isIP(host) === 0 ? host : '', ...options })
}

/** A server has sent nothing in time. */
export class NoGreeting extends Error {}

/**
 * Waits for a server's greeting. The kernel accepts connections even for a frozen server, which then sends nothing.
 * @param server `nats://HOST:PORT`, `tls://HOST:PORT` or `HOST:PORT`
 * @param tls matters only with `handshakeFirst`
 * @throws {Error} the server cannot be reached, sends something else, or sends nothing before the signal
 */
export function greetingOf(server: string, signal: AbortSignal, tls?: TlsMaterial): Promise<Greeting> {
  const hostname = hostnameOf(server) ?? server
  return new Promise((resolve, reject) => {
    let text = ''
    const socket = socketTo(server, hostname, tls)
    const end = (): void => {
      signal.removeEventListener('abort', giveUp)
      socket.destroy()
    }
    const fail = (why: Error): void => {
      end()
      reject(why)
    }
    const giveUp = (): void =>
      fail(new NoGreeting(socket.connecting ? 'it cannot be reached' : 'it accepts connections but does not answer'))
    signal.addEventListener('abort', giveUp)
    socket.setEncoding('latin1')
    socket.on('error', fail)
    socket.on('close', () => fail(new Error('it closed the connection without a greeting')))
    socket.on('data', (chunk: string) => {
      text += chunk
      const at = text.indexOf('\r\n')
      if (at < 0 && text.length < greetingBytesMax) return
      const greeting = greetingIn(text.slice(0, at), server, hostname)
      if (greeting === undefined) return fail(new Error('it is not a NATS server'))
      end()
      resolve(greeting)
    })
  })
}

function greetingIn(line: string, server: string, hostname: string): Greeting | undefined {
  if (!line.startsWith('INFO ')) return undefined
  try {
    const info = JSON.parse(line.slice(5)) as Record<string, unknown>
    const { server_name: host, connect_urls: urls } = info
    const port = portOf(info)
    const scheme = server.startsWith('tls://') ? 'tls://' : 'nats://'
    const others = Array.isArray(urls) ? urls.filter(url => typeof url === 'string').map(url => `${scheme}${url}`) : []
    return {
      host: typeof host === 'string' ? host : '',
      others: others.filter(other => isUsableByClient(other, hostname)),
      ...(port !== 'client' && { port })
    }
  } catch {
    return undefined
  }
}

/** Tells the kind of a port by its greeting. Only a data thread uses its name as its id, and only routes announce `lnoc`. */
export function portOf(info: Partial<Record<'server_id' | 'server_name' | 'lnoc' | 'gateway', unknown>> = {}): NatsPort {
  const { server_id: id, server_name: name, lnoc, gateway } = info
  if (id === name && typeof name === 'string' && /-data-\d+$/.test(name)) return 'thread'
  if (lnoc === true) return 'route'
  return typeof gateway === 'string' ? 'gateway' : 'client'
}

/**
 * Whether the client may use an address that the server announced. A loopback address qualifies only if the client connected over
 * loopback. Otherwise it points to the client's own machine, which must not receive the credentials.
 */
function isUsableByClient(other: string, hostname: string): boolean {
  const name = hostnameOf(other)
  return name !== undefined && (loopback.test(hostname) || !loopback.test(name))
}
