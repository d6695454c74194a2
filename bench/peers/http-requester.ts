import { connect as connectTcp, isIP, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { hostnameOf, type TlsMaterial } from '../../bus/nats/nats-tls.ts'
import { OperationFailure, type Reply, replyMsMax } from './target.ts'

const connectionsDefault = 512
const checkMs = 500
const nothing: Buffer = Buffer.alloc(0)

export interface HttpReply extends Reply {
  readonly status: number
}

interface Request {
  readonly text: string
  readonly sinceMs: number
  resolve(reply: HttpReply): void
  reject(error: OperationFailure): void
}

interface Connection {
  readonly socket: Socket
  request: Request | undefined
  unread: Buffer
}

/**
 * Sends HTTP/1.1 requests over connections that are kept alive, one at a time on each. Node's own client would cost more
 * processor time than the servers that it measures.
 */
export class HttpRequester {
  readonly #url: URL
  readonly #tls: TlsMaterial | undefined
  readonly #headers: string
  readonly #connectionsMax: number
  readonly #connections = new Set<Connection>()
  #idle: Connection[] = []
  readonly #waiting: Request[] = []
  readonly #check = setInterval(() => this.#endLate(), checkMs).unref()
  #isClosed = false

  /**
   * @param headers lines for every request, each with its line break
   * @param connectionsMax further requests wait for a free connection; the load limits their number
   */
  constructor(url: string, headers = '', tls?: TlsMaterial, connectionsMax = connectionsDefault) {
    this.#connectionsMax = connectionsMax
    this.#url = new URL(url)
    this.#tls = tls
    this.#headers = `Host: ${this.#url.host}\r\n${headers}`
  }

  /**
   * @param body one character per byte
   * @throws {OperationFailure} `timeout`, `connection_closed`
   */
  request(method: string, path: string, body?: string, headers = ''): Promise<HttpReply> {
    const rest = body === undefined ? '\r\n' : `Content-Length: ${body.length}\r\n\r\n${body}`
    const text = `${method} ${path} HTTP/1.1\r\n${this.#headers}${headers}${rest}`
    return new Promise((resolve, reject) => {
      this.#waiting.push({ text, sinceMs: performance.now(), resolve, reject })
      this.#sendNext()
    })
  }

  close(): void {
    this.#isClosed = true
    clearInterval(this.#check)
    for (const { socket } of this.#connections) socket.destroy()
    this.#sendNext()
  }

  #sendNext(): void {
    if (this.#isClosed) for (const { reject } of this.#waiting.splice(0)) reject(closed(''))
    if (this.#waiting.length === 0) return
    const connection = this.#idle.pop() ?? (this.#connections.size < this.#connectionsMax ? this.#open() : undefined)
    if (connection === undefined) return
    connection.request = this.#waiting.shift()!
    connection.socket.write(connection.request.text, 'latin1')
  }

  #open(): Connection {
    const isTls = this.#url.protocol === 'https:'
    const address = { host: hostnameOf(this.#url.host)!, port: Number(this.#url.port || (isTls ? 443 : 80)) }
    const { ca, cert, key } = this.#tls ?? {}
    const name = isIP(address.host) === 0 && { servername: address.host }
    const socket = (isTls ? connectTls({ ...address, ca, cert, key, ...name }) : connectTcp(address)).setNoDelay()
    const connection: Connection = { socket, request: undefined, unread: nothing }
    let why = ''
    socket.on('data', (chunk: Buffer) => this.#read(connection, chunk))
    socket.on('error', (error: Error) => (why = error.message))
    socket.on('close', () => {
      this.#connections.delete(connection)
      this.#idle = this.#idle.filter(each => each !== connection)
      connection.request?.reject(closed(why))
      this.#sendNext()
    })
    this.#connections.add(connection)
    return connection
  }

  #read(connection: Connection, chunk: Buffer): void {
    const { request, unread } = connection
    connection.unread = unread.length === 0 ? chunk : Buffer.concat([unread, chunk])
    const reply = httpReplyIn(connection.unread)
    if (reply === undefined) return
    connection.unread = nothing
    connection.request = undefined
    if (request === undefined || /^connection: close/im.test(reply.head)) connection.socket.destroy()
    else this.#idle.push(connection)
    request?.resolve(reply)
    this.#sendNext()
  }

  #endLate(): void {
    const lateMs = performance.now() - replyMsMax
    for (const { request, socket } of this.#connections) {
      if (request === undefined || request.sinceMs > lateMs) continue
      request.reject(new OperationFailure('timeout', `no reply within ${replyMsMax} ms`))
      socket.destroy()
    }
  }
}

function closed(why: string): OperationFailure {
  return new OperationFailure('connection_closed', `the connection was closed ${why}`.trimEnd())
}

/** @returns undefined if the reply is not complete yet */
export function httpReplyIn(bytes: Buffer): HttpReply | undefined {
  const start = bytes.indexOf('\r\n\r\n') + 4
  if (start < 4) return undefined
  const head = bytes.toString('latin1', 0, start)
  const status = Number(head.slice(9, 12))
  const length = /^content-length: *(\d+)/im.exec(head)?.[1]
  if (length !== undefined || !/^transfer-encoding: *chunked/im.test(head)) {
    const end = start + Number(length ?? 0)
    return bytes.length < end ? undefined : { status, head, data: bytes.subarray(start, end) }
  }
  const chunks: Buffer[] = []
  for (let at = start, end = bytes.indexOf('\r\n', at); end >= 0; end = bytes.indexOf('\r\n', at)) {
    const size = Number.parseInt(bytes.toString('latin1', at, end), 16)
    // Trailers may follow the last chunk.
    if (!(size > 0)) return bytes.includes('\r\n\r\n', end) ? { status, head, data: Buffer.concat(chunks) } : undefined
    chunks.push(bytes.subarray(end + 2, end + 2 + size))
    at = end + size + 4
  }
  return undefined
}
