import { lookup, type LookupAddress, type LookupOptions } from 'node:dns'
import { connect, isIP, type LookupFunction, type Socket } from 'node:net'
import { connect as connectByTls } from 'node:tls'
import { hostnameOf, natsTls, type TlsMaterial, withNames } from './nats-tls.ts'
import { performance, setTimeout, wait } from '../real-time.ts'
import { reconnectStepMs } from './reconnect-pause.ts'

/** What a nats-server sends on every new connection. */
export interface Greeting {
  /** Name of the server's host. */
  readonly host: string
  /** Client addresses of the other servers in the cluster. */
  readonly others: readonly string[]
}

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
const greetingMsMax = 1_000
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
  const greet = (server: string): Promise<Greeting> =>
    greetingOf(server, AbortSignal.timeout(limitMs), tlsFor(server, given, tls)).catch((error: Error) => {
      failed?.(server, error)
      throw error
    })
  let wanted = serversBeside(left, given, others)
  for (;;) {
    const found = await firstToGreet(wanted, greet)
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

function shuffled<Server>(servers: readonly Server[]): Server[] {
  return servers
    .map(server => ({ server, order: Math.random() }))
    .sort((a, b) => a.order - b.order)
    .map(({ server }) => server)
}

/** @returns the first server that greets, tried in this order; undefined if none does */
async function firstToGreet(
  servers: readonly string[],
  greet: (server: string) => Promise<Greeting>
): Promise<string | undefined> {
  const asked: Promise<string>[] = []
  const first = (): Promise<string | undefined> => Promise.any(asked).catch(() => undefined)
  for (const server of servers) {
    asked.push(greet(server).then(() => server))
    const found = await Promise.race([first(), wait(nextMs, undefined)])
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

function socketTo(server: string, host: string, tls: TlsMaterial | undefined): Socket {
  const { port } = new URL(server.includes('://') ? server : `nats://${server}`)
  const address = { host, port: port === '' ? natsPort : Number(port), lookup: lookUpShuffled, autoSelectFamily: true }
  if (tls?.handshakeFirst !== true) return connect(address)
  return connectByTls({ ...address, servername: isIP(host) === 0 ? host : '', ...natsTls(tls, server).tls })
}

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
      fail(new Error(socket.connecting ? 'it cannot be reached' : 'it accepts connections but does not answer'))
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
    const { server_name: host, connect_urls: urls } = JSON.parse(line.slice(5)) as Record<string, unknown>
    const scheme = server.startsWith('tls://') ? 'tls://' : 'nats://'
    const others = Array.isArray(urls) ? urls.filter(url => typeof url === 'string').map(url => `${scheme}${url}`) : []
    return { host: typeof host === 'string' ? host : '', others: others.filter(other => isUsableByClient(other, hostname)) }
  } catch {
    return undefined
  }
}

/**
 * Whether the client may use an address that the server announced. A loopback address qualifies only if the client connected over
 * loopback. Otherwise it points to the client's own machine, which must not receive the credentials.
 */
function isUsableByClient(other: string, hostname: string): boolean {
  const name = hostnameOf(other)
  return name !== undefined && (loopback.test(hostname) || !loopback.test(name))
}
