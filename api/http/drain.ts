import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { Server as NetServer, type Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { wait } from '../../bus/real-time.ts'
import { limits } from '../../model/limits.ts'
import type { Log } from '../../runtime/log.ts'
import { isStream } from './exchange.ts'

/**
 * Idle connections stay open until none was used for this long. A busy pool uses each of its connections once more in that time, and
 * is told to close it. If the server closed it first, the next request might already be on its way.
 */
const quietMs = 250
const checkMs = 10

/**
 * Ends the HTTP ports of a thread without cutting off a request:
 *
 * 1. `announced`: readiness probes fail, and requests are served as before, so that load balancers turn to other hosts.
 * 2. `closing`: the listeners are closed, and each connection ends with its next reply. Replies do not say so any earlier, because
 *    their clients would connect again, and a listener that closes resets the connections that it has not accepted yet.
 * 3. When no request is in flight, the remaining connections are closed. Readers of streams resume at another host.
 */
export class HttpDrain {
  #stage: 'serving' | 'announced' | 'closing' = 'serving'
  readonly #log: Log
  readonly #finishMsMax: number
  readonly #servers = new Set<Server>()
  readonly #sockets = new Set<Socket>()
  /** Connections that have sent a request before the previous one was answered. */
  readonly #pipelining = new WeakSet<Socket>()
  /** Connections whose last reply has been chosen. */
  readonly #ending = new WeakSet<Socket>()
  /** When a client was last active. Not updated while `serving`. */
  #usedAtMs = Number.NEGATIVE_INFINITY
  #drained: Promise<void> | undefined

  constructor(log: Log, finishMsMax: number = limits.httpFinishMsMax) {
    this.#log = log
    this.#finishMsMax = finishMsMax
  }

  get hasBegun(): boolean {
    return this.#stage !== 'serving'
  }

  watch(server: Server): void {
    this.#servers.add(server)
    server.on('connection', () => {
      if (this.hasBegun) this.#usedAtMs = performance.now()
    })
    server.on(server instanceof TlsServer ? 'secureConnection' : 'connection', (socket: Socket) => {
      this.#sockets.add(socket)
      socket.once('close', () => this.#sockets.delete(socket))
    })
  }

  /** @returns false if the request must not begin, because its connection ends with an earlier reply */
  admit({ socket }: IncomingMessage, response: ServerResponse): boolean {
    if (response.socket === null) this.#pipelining.add(socket)
    if (this.#stage === 'serving') return true
    if (this.#ending.has(socket)) return false
    this.#usedAtMs = performance.now()
    if (this.#stage === 'closing') this.#endWith(socket, response)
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
    for (const socket of this.#sockets) {
      const reply = replyOn(socket)
      // Requests that are queued behind this one have begun too, and need their replies.
      if (reply?.headersSent === false && !this.#pipelining.has(socket)) this.#endWith(socket, reply)
    }
    await this.#finishRequests()
    for (const server of this.#servers) server.closeAllConnections()
  }

  #endWith(socket: Socket, reply: ServerResponse): void {
    this.#ending.add(socket)
    reply.shouldKeepAlive = false
  }

  async #finishRequests(): Promise<void> {
    const limitMs = this.#finishMsMax
    for (const endMs = performance.now() + limitMs; ; await wait(checkMs)) {
      const nowMs = performance.now()
      const awaited = [...this.#sockets].map(replyOn).filter(reply => reply === undefined || !isStream(reply))
      const requests = awaited.filter(reply => reply !== undefined).length
      if (requests > 0) this.#usedAtMs = nowMs
      if (awaited.length === 0 || nowMs - this.#usedAtMs >= quietMs) return
      if (nowMs < endMs) continue
      if (requests > 0)
        this.#log.warn({ requests, limitMs }, 'HTTP requests did not finish in time for the stop, and get no reply')
      return
    }
  }
}

/**
 * The reply that a connection owes or is sending; undefined if it is idle. Node has no public way to ask for it, and a list of our
 * own would cost time in every request.
 */
function replyOn(socket: Socket): ServerResponse | undefined {
  return (Reflect.get(socket, '_httpMessage') as ServerResponse | null | undefined) ?? undefined
}

/** Unlike `server.close`, this leaves all connections open. */
function stopListening(server: Server): void {
  // For `localhost`, Fastify would cut off the connections of the other addresses when the first has none left.
  NetServer.prototype.close.call(server.removeAllListeners('close'))
}
