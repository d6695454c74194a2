import { connect, type Socket } from 'node:net'
import { connect as connectByTls } from 'node:tls'
import { setImmediate, setTimeout } from '../real-time.ts'
import type { Credentials } from '../server/nats-config.ts'
import { hostnameOf, natsTls, type TlsMaterial } from './nats-tls.ts'

/** The kernel accepts connections even for a frozen server. Without one by then, the port is out of reach. */
const connectMsMax = 100
/** By then a frozen server has lost its routes, and can hand nothing to other servers. */
const silentMsMax = 30_000
const lineCharactersMax = 64 * 1024

export interface ServerProbeOptions {
  /** `nats://HOST:PORT` or `tls://HOST:PORT` */
  readonly url: string
  /** The credentials go only to a server that greets with this name. */
  readonly name: string
  readonly credentials: Credentials | undefined
  readonly tls: TlsMaterial | undefined
}

/**
 * A connection that only pings the nats-server of another host. Unlike the library, it tells a frozen server from one that is out
 * of reach. It logs in, since a server logs each broken handshake, and a frozen host does not read that log.
 */
export class ServerProbe {
  /** Resolves when the server has ended, or cannot be watched. */
  readonly closed: Promise<void>
  readonly #options: ServerProbeOptions
  readonly #plain: Socket
  /** Undefined until the server has greeted. */
  #socket: Socket | undefined
  #unread = ''
  #answered: (() => void) | undefined

  constructor(options: ServerProbeOptions) {
    const { url } = options
    const plain = connect({ host: hostnameOf(url) ?? '', port: Number(new URL(url).port), noDelay: true }).unref()
    this.#options = options
    this.#plain = this.#read(plain).setTimeout(silentMsMax, () => this.close())
    this.closed = new Promise(resolve => plain.once('close', () => resolve()))
    // A busy thread runs its timers before it learns of the connection.
    setTimeout(() => setImmediate(() => plain.connecting && this.close()), connectMsMax).unref()
  }

  /** One at a time. Never settles if the connection closes. */
  ping(): Promise<void> {
    this.#socket?.write('PING\r\n')
    return new Promise(resolve => (this.#answered = resolve))
  }

  close(): void {
    this.#socket?.destroy()
    this.#plain.destroy()
  }

  #read(socket: Socket): Socket {
    socket.on('error', () => this.close())
    return socket.on('data', (chunk: Buffer) => {
      const lines = (this.#unread + chunk.toString('latin1')).split('\r\n')
      this.#unread = lines.pop()!
      if (this.#unread.length > lineCharactersMax) return this.close()
      for (const line of lines) {
        if (this.#socket === undefined) this.#logIn(line)
        else if (line === 'PING') this.#socket.write('PONG\r\n')
        else if (line === 'PONG') this.#answered?.()
      }
    })
  }

  #logIn(greeting: string): void {
    const { url, name, credentials, tls } = this.#options
    if (!greeting.includes(`"server_name":${JSON.stringify(name)}`)) return this.close()
    const socket = this.#plain
    this.#socket = tls ? this.#read(connectByTls({ socket, host: hostnameOf(url), ...natsTls(tls, url).tls })) : socket
    const login = { verbose: false, name: 'carillon probe', user: credentials?.user, pass: credentials?.password }
    this.#socket.write(`CONNECT ${JSON.stringify(login)}\r\nPING\r\n`)
  }
}
