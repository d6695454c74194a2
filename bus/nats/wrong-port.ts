import { setMaxListeners } from 'node:events'
import { connect, isIP, type Socket } from 'node:net'
import { connect as connectByTls } from 'node:tls'
import { clearTimeout, setTimeout, wait } from '../real-time.ts'
import { natsTls, type TlsMaterial } from './nats-tls.ts'
import { addressOfServer, greetingOf, type NatsPort } from './server-search.ts'

/*
 * A host has several ports, and their addresses look alike. This finds out which one an address leads to, for error messages.
 */

/** `tls-first`: it expects the TLS handshake before it greets. */
export type Port = NatsPort | 'http' | 'tls-first'

/** A nats-server greets within this time. An HTTP server says nothing until it gets a request. */
const greetingMsMax = 500
const replyMsMax = 2_000

const portNames: Readonly<Record<Port, string>> = {
  client: 'a port for NATS clients',
  thread: 'the port of a data thread',
  route: 'a route port',
  gateway: 'a gateway port',
  http: 'an HTTP port',
  'tls-first': 'a route port with TLS, or a server that needs tls.handshakeFirst'
}

/** @returns undefined if nothing answers there, or something unknown */
async function portAt(server: string, tls: TlsMaterial | undefined, signal?: AbortSignal): Promise<Port | undefined> {
  const over = new AbortController()
  const end = (): void => over.abort()
  const timer = setTimeout(end, greetingMsMax + replyMsMax)
  signal?.addEventListener('abort', end)
  try {
    return signal?.aborted === true ? undefined : await examine(server, tls, over.signal)
  } finally {
    clearTimeout(timer)
    signal?.removeEventListener('abort', end)
    end()
  }
}

async function examine(server: string, tls: TlsMaterial | undefined, limit: AbortSignal): Promise<Port | undefined> {
  const greeted: Promise<Port | undefined> = greetingOf(server, limit, tls).then(
    ({ port }): Port => port ?? 'client',
    () => undefined
  )
  const isSilent = await Promise.race([greeted.then(() => false), wait(greetingMsMax, true, { ref: false })])
  if (!isSilent || limit.aborted) return greeted
  const address = addressOfServer(server)
  if ((await replyAt(connect(address), limit)) === 'http') return 'http'
  if (limit.aborted) return greeted
  const servername = isIP(address.host) === 0 ? address.host : ''
  const secure = connectByTls({ ...address, servername, ...natsTls(tls ?? {}, server).tls })
  let isSecure = false
  secure.once('secureConnect', () => (isSecure = true))
  if ((await replyAt(secure, limit)) === 'http') return 'http'
  // A nats-server may wait for a handshake at first, and then greet without one.
  return (await greeted) ?? (isSecure && tls?.handshakeFirst !== true ? 'tls-first' : undefined)
}

/** Sends an HTTP request. */
function replyAt(socket: Socket, signal: AbortSignal): Promise<'http' | 'other'> {
  const end = (): void => void socket.destroy()
  signal.addEventListener('abort', end)
  return new Promise<'http' | 'other'>(resolve => {
    socket.on('error', () => {}).on('close', () => resolve('other'))
    socket.once('data', (chunk: Buffer) => resolve(chunk.toString('latin1', 0, 5) === 'HTTP/' ? 'http' : 'other'))
    socket.write('OPTIONS / HTTP/1.0\r\n\r\n')
  }).finally(() => {
    signal.removeEventListener('abort', end)
    end()
  })
}

export function portText(server: string, port: Port): string {
  return `${server} is ${portNames[port]}`
}

/**
 * @param wanted the kinds of port that the caller can use
 * @returns a sentence for each of the servers that is known to be another kind
 */
export async function wrongPorts(
  servers: readonly string[],
  wanted: readonly Port[],
  tls: TlsMaterial | undefined,
  signal?: AbortSignal
): Promise<string[]> {
  if (signal !== undefined) setMaxListeners(0, signal)
  const ports = await Promise.all(servers.map(server => portAt(server, tls, signal)))
  return ports.flatMap((port, at) => (port === undefined || wanted.includes(port) ? [] : portText(servers[at]!, port)))
}
