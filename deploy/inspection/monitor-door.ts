import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { Gate } from '../../api/access/gate.ts'
import { tokenIn } from '../../api/http/caller.ts'
import type { Credentials } from '../../bus/server/nats-config.ts'
import { isAtLeast } from '../../model/access/role.ts'
import { monitorSubject } from '../../bus/subjects/subject.ts'
import { HostConnection } from '../../bus/nats/host-connection.ts'
import type { TlsMaterial } from '../../bus/nats/nats-tls.ts'
import type { Audit } from '../../model/audit/audit.ts'
import { isAtReserve } from '../../runtime/descriptors.ts'

export interface MonitorDoorOptions {
  /** Port on 127.0.0.1; 0 for any free one. */
  readonly port: number
  /** Admits operators. */
  readonly gate: Gate
  /** URL of the nats-server, which is queried with the credentials of its system account. */
  readonly server: string
  readonly credentials: Credentials
  readonly tls: TlsMaterial | undefined
  readonly audit: Audit
}

/** Pages of nats-server's own monitor. */
const pages = new Set(['varz', 'connz', 'routez', 'subsz', 'accountz', 'healthz'])
const connectionsMax = 128
const answerMsMax = 2_000
const headerBytesMax = 8 * 1024

/** Monitor of a nats-server for operators. It serves the same pages, obtained through the system account. */
export class MonitorDoor {
  readonly #server: Server
  readonly #nats: HostConnection
  readonly #audit: Audit
  readonly #gate: Gate

  private constructor(server: Server, nats: HostConnection, gate: Gate, audit: Audit) {
    this.#server = server
    this.#nats = nats
    this.#gate = gate
    this.#audit = audit
    server.maxConnections = connectionsMax
    server.on('connection', socket => {
      if (isAtReserve('monitor')) socket.destroy()
    })
    server.on('request', (request, response) => void this.#answer(request, response))
  }

  /** @throws {Error} the port is taken, or the server refuses the connection */
  static async open({ port, gate, server: url, credentials, tls, audit }: MonitorDoorOptions): Promise<MonitorDoor> {
    const server = createServer({ maxHeaderSize: headerBytesMax, requestTimeout: 10_000, headersTimeout: 10_000 })
    await new Promise<void>((resolve, reject) => {
      // The listener stays, since a failed `accept` would otherwise end the host.
      server.on('error', error => reject(new Error(`the monitor port ${port} cannot be used: ${error.message}`)))
      server.listen({ host: '127.0.0.1', port }, resolve)
    })
    try {
      const nats = await HostConnection.open({ servers: [url], owner: 'host', ...credentials, tls, name: 'carillon monitor' })
      return new MonitorDoor(server, nats, gate, audit)
    } catch (error) {
      server.close()
      throw error
    }
  }

  get port(): number {
    const address = this.#server.address()
    return typeof address === 'object' && address !== null ? address.port : 0
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections()
    await Promise.all([new Promise(resolve => this.#server.close(resolve)), this.#nats.close()])
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const page = /^\/([a-z]{1,16})(?:\?|$)/.exec(request.url ?? '')?.[1] ?? ''
    if (page === 'healthz' && request.method === 'GET' && request.headers.authorization === undefined)
      return reply(response, this.#nats.isClosed() ? 503 : 200, { status: 'alive' })
    const access = this.#gate.accessOf(tokenIn(request))
    if (access === undefined || !isAtLeast(access.role, 'operator')) {
      const act = `${request.method} /${page}`
      const user = access?.user === undefined ? {} : { user: access.user }
      this.#audit.refused({ door: 'monitor', act, address: request.socket.remoteAddress ?? null, ...user })
      if (access !== undefined)
        return reply(response, 403, { code: 'forbidden', detail: `the user ${access.user} is not an operator` })
      response.setHeader('www-authenticate', 'Bearer')
      return reply(response, 401, { code: 'unauthorized', detail: 'send the header Authorization: Bearer TOKEN' })
    }
    if (request.method !== 'GET' || !pages.has(page))
      return reply(response, 404, { code: 'not_found', detail: `expected one of GET /${[...pages].join(', /')}` })
    try {
      const id = this.#nats.info?.server_id ?? ''
      const answer = await this.#nats.request(monitorSubject(id, page), '', { timeout: answerMsMax })
      const { data, error } = answer.json<{ data?: unknown; error?: unknown }>()
      reply(response, data === undefined ? 502 : 200, data ?? { code: 'internal', detail: String(error) })
    } catch {
      reply(response, 503, { code: 'unavailable', detail: 'the nats-server did not answer and may be restarting: try again' })
    }
  }
}

function reply(response: ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, { 'content-type': 'application/json; charset=utf-8', 'cache-control': 'no-store' })
  response.end(JSON.stringify(body))
}
