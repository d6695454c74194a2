import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect as connectTcp, isIP, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { hostnameOf, type TlsMaterial } from '../../bus/nats/nats-tls.ts'
import { OperationFailure, type Reply, replyMsMax, textOf } from './target.ts'

const connectMsMax = 5_000
const checkMs = 500
const portDefault = 4222
const noResponders = 'NATS/1.0 503'
const nothing: Buffer = Buffer.alloc(0)

export interface NatsRequesterOptions {
  /** The first one that answers is used. */
  readonly servers: readonly string[]
  readonly user?: string | undefined
  readonly password?: string | undefined
  readonly tls?: TlsMaterial | undefined
  /** Default: `_INBOX`. */
  readonly inboxPrefix?: string | undefined
}

interface Pending {
  readonly sinceMs: number
  resolve(reply: Reply): void
  reject(error: OperationFailure): void
}

/**
 * Sends requests over NATS, with one subscription for all replies and one write for each turn of the event loop. It speaks the
 * protocol itself, because the load generator shares the processor with the systems that it measures. It does not reconnect.
 */
export class NatsRequester {
  /** Version of the server. */
  readonly version: string
  readonly #socket: Socket
  readonly #inbox: string
  /** Requests in flight, oldest first. */
  readonly #pending = new Map<number, Pending>()
  readonly #check = setInterval(() => this.#rejectLate(), checkMs).unref()
  #next = 0
  #unsent = ''
  #unread = nothing
  /** The server's last complaint, which may be why it closes the connection. */
  #error = ''

  private constructor(socket: Socket, version: string, inboxPrefix: string) {
    this.version = version
    this.#socket = socket
    this.#inbox = `${inboxPrefix}.${randomBytes(11).toString('hex')}`
    socket.on('data', (chunk: Buffer) => this.#read(chunk))
    socket.on('error', error => (this.#error = error.message))
    socket.on('close', () => {
      clearInterval(this.#check)
      for (const { reject } of this.#pending.values()) reject(this.#closed())
      this.#pending.clear()
    })
  }

  /** @throws {Error} no server answers, or it refuses the credentials */
  static async connect(options: NatsRequesterOptions): Promise<NatsRequester> {
    const [server, ...others] = options.servers
    try {
      return await NatsRequester.#connectTo(server!, options)
    } catch (error) {
      if (others.length === 0) throw error
      return NatsRequester.connect({ ...options, servers: others })
    }
  }

  static async #connectTo(url: string, options: NatsRequesterOptions): Promise<NatsRequester> {
    const { user, password: pass, tls, inboxPrefix = '_INBOX' } = options
    const host = hostnameOf(url)!
    const signal = AbortSignal.timeout(connectMsMax)
    let socket = connectTcp({ host, port: Number(/:(\d+)$/.exec(url)?.[1] ?? portDefault), noDelay: true })
    try {
      let info = ''
      while (!info.endsWith('\r\n')) info += String((await once(socket, 'data', { signal }))[0])
      const { version = '' } = JSON.parse(info.slice('INFO '.length, info.indexOf('\r\n'))) as { version?: string }
      if (tls !== undefined) {
        const { ca, cert, key } = tls
        socket = connectTls({ socket, host, ca, cert, key, ...(isIP(host) === 0 && { servername: host }) })
        await once(socket, 'secureConnect', { signal })
      }
      const requester = new NatsRequester(socket, version, inboxPrefix)
      const login = { name: 'carillon bench', verbose: false, headers: true, no_responders: true, user, pass }
      socket.write(`CONNECT ${JSON.stringify(login)}\r\nSUB ${requester.#inbox}.* 1\r\nPING\r\n`)
      // The PONG confirms the login and the subscription. It counts as the reply to request 0.
      await new Promise((resolve, reject) => requester.#await(resolve, reject))
      return requester
    } catch (error) {
      socket.destroy()
      throw error
    }
  }

  /**
   * @param headers lines, each with its line break
   * @throws {OperationFailure} `timeout`, `no_responders`, `connection_closed`
   */
  request(subject: string, payload: Uint8Array, headers = ''): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (this.#socket.destroyed) return reject(this.#closed())
      const to = `${subject} ${this.#inbox}.${this.#await(resolve, reject)}`
      const head = headers === '' ? '' : `NATS/1.0\r\n${headers}\r\n`
      const line = head === '' ? `PUB ${to} ${payload.length}` : `HPUB ${to} ${head.length} ${head.length + payload.length}`
      if (this.#unsent === '') process.nextTick(this.#flush)
      this.#unsent += `${line}\r\n${head}${textOf(payload)}\r\n`
    })
  }

  async close(): Promise<void> {
    if (!this.#socket.closed) await new Promise(resolve => this.#socket.destroy().once('close', resolve))
  }

  /** @returns the number of the request */
  #await(resolve: Pending['resolve'], reject: Pending['reject']): number {
    this.#pending.set(this.#next, { sinceMs: performance.now(), resolve, reject })
    return this.#next++
  }

  readonly #flush = (): void => {
    this.#socket.write(this.#unsent, 'latin1')
    this.#unsent = ''
  }

  #read(chunk: Buffer): void {
    const bytes = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk])
    let at = 0
    for (let end = bytes.indexOf(0x0a); end >= 0; end = bytes.indexOf(0x0a, at)) {
      const line = bytes.toString('latin1', at, end - 1)
      const words = line.split(' ')
      const start = end + 1
      if (words[0] === 'MSG' || words[0] === 'HMSG') {
        const dataStart = words[0] === 'MSG' ? start : start + Number(words.at(-2))
        const dataEnd = start + Number(words.at(-1))
        if (bytes.length < dataEnd + 2) break
        const reply = { head: bytes.toString('latin1', start, dataStart), data: bytes.subarray(dataStart, dataEnd) }
        this.#answer(Number(words[1]!.slice(this.#inbox.length + 1)), reply)
        at = dataEnd + 2
        continue
      }
      if (line === 'PING') this.#socket.write('PONG\r\n')
      else if (line === 'PONG') this.#answer(0, { head: '', data: nothing })
      else if (words[0] === '-ERR') this.#error = line
      at = start
    }
    this.#unread = bytes.subarray(at)
  }

  #answer(number: number, reply: Reply): void {
    const pending = this.#pending.get(number)
    this.#pending.delete(number)
    if (reply.head.startsWith(noResponders) && reply.data.length === 0)
      pending?.reject(new OperationFailure('no_responders', 'the subject has no subscriber'))
    else pending?.resolve(reply)
  }

  #closed(): OperationFailure {
    return new OperationFailure('connection_closed', `the connection was closed ${this.#error}`.trimEnd())
  }

  #rejectLate(): void {
    const lateMs = performance.now() - replyMsMax
    for (const [number, { sinceMs, reject }] of this.#pending) {
      if (sinceMs > lateMs) return
      this.#pending.delete(number)
      reject(new OperationFailure('timeout', `no reply within ${replyMsMax} ms`))
    }
  }
}
