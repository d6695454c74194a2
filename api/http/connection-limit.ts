import type { IncomingMessage, Server } from 'node:http'
import type { Socket } from 'node:net'
import type { Log } from '../../runtime/log.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import { isAtReserve } from '../../runtime/descriptors.ts'

/**
 * Requests wait while Node reports all connections that have timed out since its last check. So a server with many connections is
 * checked often, until it has few again.
 */
const manyConnections = 256
const fewConnections = 16
export const timeoutsCheckedMsMin = 100

/** Minimum interval between two searches for idle connections. */
const idleSearchIntervalMs = 1_000

/** For each kind of port: its metric, and its use of file descriptors. Operators still get some when applications get none. */
const ports = Object.freeze({
  applications: { gauge: 'http_connections', help: 'Open HTTP connections', use: 'http' },
  operations: { gauge: 'http_ops_connections', help: 'Open connections to the port for operations', use: 'monitor' }
} as const)

/**
 * Limits the open connections of an HTTP port. At the limit, a new connection replaces another one, so that waiting connections
 * cannot lock clients out. The first to be closed is the oldest connection that has not yet sent a complete request. If there is
 * none, all connections that are idle between requests are closed. If every connection is busy, the new one is closed.
 * The limit also counts as reached if the process has few file descriptors left.
 */
export class ConnectionLimit {
  readonly #limit: number
  readonly #port: keyof typeof ports
  readonly #log: Log
  readonly #closed: Readonly<Record<'waiting' | 'idle' | 'new', Counter>>
  readonly #servers = new Set<Server>()
  readonly #open = new Set<Socket>()
  /** Connections that have not yet sent a complete request, by client address. With TLS, two sockets share one address. */
  readonly #newcomers = new Map<string, Socket>()
  #searchedAtMs = Number.NEGATIVE_INFINITY

  constructor(limit: number, log: Log, metrics: Metrics, port: keyof typeof ports) {
    this.#limit = limit
    this.#port = port
    this.#log = log
    const counter = (what: string): Counter =>
      metrics.counter('http_connections_closed_total', 'HTTP connections that were closed because too many were open', { what })
    this.#closed = { waiting: counter('waiting'), idle: counter('idle'), new: counter('new') }
    metrics.observe(ports[port].gauge, ports[port].help, () => this.#open.size)
  }

  watch(server: Server): void {
    this.#servers.add(server)
    const usualMs = (server as CheckedServer).connectionsCheckingInterval
    // Before Node's own listener: newer versions of Node would count the new connection as idle, and close it with the others.
    server.prependListener('connection', (socket: Socket) => {
      this.#accept(socket)
      if (this.#open.size >= manyConnections) checkTimeouts(server, timeoutsCheckedMsMin)
      else if (this.#open.size <= fewConnections) checkTimeouts(server, usualMs)
    })
    // Without a listener, a failed `accept` would end the thread.
    server.on('error', error => {
      if (server.listening) this.#log.warn({ error: error.message }, 'an HTTP connection could not be accepted')
    })
    server.on('request', (request: IncomingMessage) => this.#onRequest(request))
  }

  #accept(socket: Socket): void {
    const isFull = this.#open.size >= this.#limit || isAtReserve(ports[this.#port].use)
    // This is checked first, because making room frees a low descriptor, which hides how many are taken.
    const isExhausted = isFull && isAtReserve('replacing')
    if ((isFull && this.#open.size > 0 && !this.#makeRoom()) || isExhausted) {
      this.#closed.new.add()
      // Node's listener is still to come, and needs an open socket.
      process.nextTick(() => socket.destroy())
      return
    }
    const client = clientOf(socket)
    this.#open.add(socket)
    this.#newcomers.set(client, socket)
    socket.once('close', () => {
      this.#open.delete(socket)
      if (this.#newcomers.get(client) === socket) this.#newcomers.delete(client)
    })
  }

  /** A client that sends its body slowly stays a newcomer until the body is complete. */
  #onRequest(request: IncomingMessage): void {
    if (this.#newcomers.size === 0) return
    const client = clientOf(request.socket)
    if (!this.#newcomers.has(client)) return
    const { 'content-length': length = '0', 'transfer-encoding': transfer } = request.headers
    if (length === '0' && transfer === undefined) this.#newcomers.delete(client)
    else request.once('end', () => this.#newcomers.delete(client))
  }

  #makeRoom(): boolean {
    const limit = this.#open.size >= this.#limit ? this.#limit : 'open files (ulimit -n)'
    this.#log.warn(
      { limit, port: this.#port },
      'too many HTTP connections are open: some are being closed so that new ones can be accepted'
    )
    const [oldest] = this.#newcomers
    if (oldest !== undefined) {
      this.#newcomers.delete(oldest[0])
      this.#open.delete(oldest[1])
      oldest[1].destroy()
      this.#closed.waiting.add()
      return true
    }
    const nowMs = performance.now()
    if (nowMs - this.#searchedAtMs < idleSearchIntervalMs) return false
    this.#searchedAtMs = nowMs
    for (const server of this.#servers) server.closeIdleConnections()
    const before = this.#open.size
    for (const socket of this.#open) if (socket.destroyed) this.#open.delete(socket)
    this.#closed.idle.add(before - this.#open.size)
    return this.#open.size < before
  }
}

type CheckedServer = Server & { connectionsCheckingInterval?: number | undefined }

/** Node has no public way to change the interval of its checks, but reads it in a listener of its own. */
function checkTimeouts(server: CheckedServer, intervalMs: number | undefined): void {
  if (server.connectionsCheckingInterval === intervalMs) return
  server.connectionsCheckingInterval = intervalMs
  for (const listener of server.listeners('listening')) if (listener.name === 'setupConnectionsTracking') listener.call(server)
}

function clientOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}
