import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { Server as NetServer, type Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { wait } from '../../bus/real-time.ts'
import { limits } from '../../model/limits.ts'
import type { Log } from '../../runtime/log.ts'
import { isStream } from './exchange.ts'

/**
 * Idle connections stay open until none was used for this long. A busy pool uses each of its connections once more in that time, and
 * is told to close it. If the server closed it first, the next request might already be on its way. A connection that has not sent
 * anything yet gets the same time to begin.
 */
const quietMsDefault = 250
const checkMs = 10

/** A connection that can carry requests. With TLS, its handshake is complete. */
class Connection {
  /** The replies that it owes or is sending, oldest first. There are several if the client pipelines its requests. */
  readonly replies: ServerResponse[] = []
  /** Whether its last reply has been chosen. */
  isEnding = false
  /** One listener for all replies, so that a request allocates none. */
  readonly #replied = (): void => void this.replies.shift()

  /** Streams never finish, so a stop does not wait for them. */
  get isStreaming(): boolean {
    return this.replies.length > 0 && isStream(this.replies[0]!)
  }

  begin(reply: ServerResponse): void {
    this.replies.push(reply)
    reply.on('close', this.#replied)
  }

  endWith(reply: ServerResponse): void {
    this.isEnding = true
    reply.shouldKeepAlive = false
  }
}

/**
 * Ends the HTTP ports of a thread without cutting off a request:
 *
 * 1. `announced`: readiness probes fail, and requests are served as before, so that load balancers turn to other hosts.
 * 2. `closing`: the listeners are closed, and each connection ends with its next reply. Replies do not say so any earlier, because
 *    their clients would connect again, and a listener that closes resets the connections that it has not accepted yet.
 * 3. When no request is in flight, the remaining connections are closed. Readers of streams resume at another host. A request is
 *    in flight from the first byte of its headers, or of the TLS handshake before them.
 */
export class HttpDrain {
  #stage: 'serving' | 'announced' | 'closing' = 'serving'
  readonly #log: Log
  readonly #finishMsMax: number
  readonly #quietMs: number
  readonly #servers = new Set<Server>()
  readonly #connections = new Map<Socket, Connection>()
  /** TCP sockets whose TLS handshake is not complete. Node's HTTP server does not know of them yet. */
  readonly #handshakes = new Set<Socket>()
  /** When a client was last active. Not updated while `serving`. */
  #usedAtMs = Number.NEGATIVE_INFINITY
  #drained: Promise<void> | undefined

  constructor(log: Log, finishMsMax: number = limits.httpFinishMsMax, quietMs = quietMsDefault) {
    this.#log = log
    this.#finishMsMax = finishMsMax
    this.#quietMs = quietMs
  }

  get hasBegun(): boolean {
    return this.#stage !== 'serving'
  }

  watch(server: Server): void {
    this.#servers.add(server)
    if (server instanceof TlsServer) this.#watchHandshakes(server)
    server.on(server instanceof TlsServer ? 'secureConnection' : 'connection', (socket: Socket) => {
      this.#noteUse()
      this.#connections.set(socket, new Connection())
      socket.once('close', () => this.#connections.delete(socket))
    })
  }

  #watchHandshakes(server: TlsServer): void {
    // Node has no public link from a TLS socket to its TCP socket, but both have the same addresses.
    const byAddresses = new Map<string, Socket>()
    server.on('connection', (socket: Socket) => {
      const addresses = addressesOf(socket)
      this.#noteUse()
      this.#handshakes.add(socket)
      byAddresses.set(addresses, socket)
      socket.once('close', () => {
        this.#handshakes.delete(socket)
        if (byAddresses.get(addresses) === socket) byAddresses.delete(addresses)
      })
    })
    server.on('secureConnection', secured => {
      const socket = byAddresses.get(addressesOf(secured))
      if (socket !== undefined) this.#handshakes.delete(socket)
    })
  }

  #noteUse(): void {
    if (this.hasBegun) this.#usedAtMs = performance.now()
  }

  /** @returns false if the request must not begin, because its connection ends with an earlier reply */
  admit({ socket }: IncomingMessage, response: ServerResponse): boolean {
    const connection = this.#connections.get(socket)
    if (connection?.isEnding === true) return false
    connection?.begin(response)
    this.#noteUse()
    if (this.#stage === 'closing') connection?.endWith(response)
    return true
  }

  /** Resolves when all connections are closed. Idempotent. @param noticeMs how long the ports still accept connections */
  run(noticeMs: number): Promise<void> {
    return (this.#drained ??= this.#run(noticeMs))
  }

  async #run(noticeMs: number): Promise<void> {
    this.#stage = 'announced'
    await wait(noticeMs)
    this.#stage = 'closing'
    for (const server of this.#servers) stopListening(server)
    this.#noteUse()
    for (const connection of this.#connections.values()) {
      const [reply, next] = connection.replies
      // Requests that are queued behind this one have begun too, and need their replies.
      if (reply?.headersSent === false && next === undefined) connection.endWith(reply)
    }
    await this.#finishRequests()
    for (const server of this.#servers) server.closeAllConnections()
    for (const socket of this.#handshakes) socket.destroy()
  }

  async #finishRequests(): Promise<void> {
    const limitMs = this.#finishMsMax
    for (const endMs = performance.now() + limitMs; ; await wait(checkMs)) {
      const nowMs = performance.now()
      const awaited = [...this.#connections.values()].filter(connection => !connection.isStreaming)
      if (awaited.length === 0 && this.#handshakes.size === 0) return
      let requests = awaited.filter(connection => connection.replies.length > 0).length
      if (requests > 0) this.#usedAtMs = nowMs
      const isQuiet = nowMs - this.#usedAtMs >= this.#quietMs
      // A large pool may never be quiet. Its idle connections must not begin requests that the limit would then cut off.
      // Only Node's parser can tell an idle connection from one with incomplete headers. It leaves the latter open.
      if (isQuiet || endMs - nowMs < limitMs / 2) for (const server of this.#servers) server.closeIdleConnections()
      if (isQuiet && requests === 0) {
        requests = this.#countArriving()
        if (requests === 0) return
      }
      if (nowMs < endMs) continue
      if (requests > 0)
        this.#log.warn({ requests, limitMs }, 'HTTP requests did not finish before the shutdown, and will get no reply')
      return
    }
  }

  /** Counts the connections that have sent a part of a handshake or request. Idle connections must have been closed. */
  #countArriving(): number {
    const sockets = [...this.#connections].filter(([, connection]) => !connection.isStreaming).map(([socket]) => socket)
    return [...sockets, ...this.#handshakes].filter(socket => socket.writable && socket.bytesRead > 0).length
  }
}

function addressesOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`
}

/** Unlike `server.close`, this leaves all connections open. */
function stopListening(server: Server): void {
  // For `localhost`, Fastify would cut off the connections of the other addresses when the first has none left.
  NetServer.prototype.close.call(server.removeAllListeners('close'))
}
