import type { Socket } from 'node:net'
import {
  errors,
  type Msg,
  type MsgHdrs,
  MsgHdrsImpl,
  type NatsConnection,
  type Payload,
  type ProtocolHandler,
  type PublishOptions,
  State
} from 'nats'
import { LinkOutput } from '../links/link-output.ts'
import { type ServerCommands, ServerParser } from '../links/link-parser.ts'
import { takeInput } from '../links/socket-input.ts'
import { setImmediate } from '../real-time.ts'

/*
 * The `nats` library connects, logs in, pings, subscribes and reconnects. Its way of reading and writing messages costs more than
 * serving them, so this file replaces it. It relies on inner parts of the library, whose version is pinned.
 */

const nothing = new Uint8Array(0)

type Publisher = Pick<NatsConnection, 'publish'>

/** A received message. Its headers are parsed when they are first used. */
export class WireMessage implements Msg {
  readonly sid: number
  readonly subject: string
  readonly reply: string
  readonly data: Uint8Array
  readonly #block: Uint8Array | undefined
  readonly #publisher: Publisher
  #headers: MsgHdrs | undefined

  constructor(
    sid: number,
    subject: string,
    reply: string,
    data: Uint8Array,
    block: Uint8Array | undefined,
    publisher: Publisher
  ) {
    this.sid = sid
    this.subject = subject
    this.reply = reply
    this.data = data
    this.#block = block
    this.#publisher = publisher
  }

  /** Undefined if there are none, although the library's type denies it. @throws {Error} if a name is not valid */
  get headers(): MsgHdrs {
    if (this.#block !== undefined) this.#headers ??= headersIn(this.#block)
    return this.#headers as MsgHdrs
  }

  respond(payload?: Payload, options?: PublishOptions): boolean {
    if (this.reply !== '') this.#publisher.publish(this.reply, payload, options)
    return this.reply !== ''
  }

  json<T>(): T {
    return JSON.parse(this.string()) as T
  }

  string(): string {
    return new TextDecoder().decode(this.data)
  }
}

/** A block without a status, in which all names are valid and all values are ASCII. */
const plainBlock = /^NATS\/1\.0\r\n(?:[!-9;-~]+:[ -~]*\r\n)*\r\n$/
const plainBlockBytesMax = 4096

/** Gives the same result as the library's parser, which takes several times as long and handles all unusual blocks. */
function headersIn(block: Uint8Array): MsgHdrs {
  const text = block.length > plainBlockBytesMax ? '' : Buffer.prototype.latin1Slice.call(block)
  if (!plainBlock.test(text)) return MsgHdrsImpl.decode(block)
  const parsed = new MsgHdrsImpl()
  for (let at = 'NATS/1.0\r\n'.length; at < text.length - 2; ) {
    const colon = text.indexOf(':', at)
    const end = text.indexOf('\r', colon)
    const name = text.slice(at, colon)
    const value = text.slice(colon + 1, end).trim()
    const values = parsed.headers.get(name)
    if (values === undefined) parsed.headers.set(name, [value])
    else values.push(value)
    at = end + 2
  }
  return parsed
}

/** Headers that are only published need no more than their text. */
class HeaderLines {
  readonly #lines: string

  constructor(lines: string) {
    this.#lines = lines
  }

  toString(): string {
    return `NATS/1.0\r\n${this.#lines}\r\n`
  }

  /** For connections whose messages the library writes. */
  encode(): Uint8Array {
    return Buffer.from(this.toString())
  }
}

/** Options of `publish` for a message with headers. @param lines each is `Name: value` and CRLF; '' for no headers */
export function withHeaders(lines: string): PublishOptions | undefined {
  return lines === '' ? undefined : { headers: new HeaderLines(lines) as unknown as MsgHdrs }
}

/** Makes an open connection read and write its messages as bytes, also after it has reconnected. */
export function takeOverWire(connection: NatsConnection): void {
  new NatsWire((connection as NatsConnection & { readonly protocol: ProtocolHandler }).protocol).install()
}

/** The library uses a new socket for each connection. @returns undefined while there is none */
export function socketOf(connection: NatsConnection): Socket | undefined {
  return openSocket((connection as NatsConnection & { readonly protocol: ProtocolHandler }).protocol)
}

function openSocket({ transport }: ProtocolHandler): Socket | undefined {
  return transport.isClosed ? undefined : (transport as { readonly socket?: Socket }).socket
}

class NatsWire implements ServerCommands {
  readonly #protocol: ProtocolHandler
  readonly #output = new LinkOutput(() => this.#flush())
  /** The socket that is read here, or will be as soon as possible. */
  #socket: Socket | undefined

  constructor(protocol: ProtocolHandler) {
    this.#protocol = protocol
  }

  /** The library's own commands go into the same buffer as messages, which keeps their order. */
  install(): void {
    const output = this.#output
    const outbound = {
      fill: (commands: Uint8Array) => output.add(commands),
      reset: () => output.writeTo(undefined)
    }
    Object.assign(this.#protocol, {
      outbound,
      sendCommand: (commands: string | Uint8Array) => output.add(commands),
      publish: (subject: string, payload?: Payload, options?: PublishOptions) => this.#publish(subject, payload, options),
      flushPending: () => this.#flush()
    })
    this.#flush()
  }

  #publish(subject: string, payload: Payload = nothing, options?: PublishOptions): void {
    const protocol = this.#protocol
    const data = typeof payload === 'string' ? Buffer.from(payload) : payload
    const headers = (options?.headers as MsgHdrsImpl | undefined)?.toString()
    const bytesMax = protocol.info?.max_payload ?? Number.POSITIVE_INFINITY
    // A server closes the connection for such a message.
    if (data.length + 3 * (headers?.length ?? 0) > bytesMax && data.length + Buffer.byteLength(headers ?? '') > bytesMax)
      throw errors.InvalidArgumentError.format('payload', 'max_payload size exceeded')
    const reply = options?.reply ?? ''
    this.#output.message('PUB', reply === '' ? subject : `${subject} ${reply}`, headers, data)
  }

  /** The library calls this too, as the last step of each reconnect. */
  #flush(): void {
    const protocol = this.#protocol
    if (!protocol.infoReceived || !protocol.connected) return
    const socket = openSocket(protocol)
    this.#output.writeTo(socket)
    if (socket === this.#socket) return
    this.#socket = socket
    if (socket !== undefined) this.#readSoon(socket)
  }

  /** The library reads until it is between two commands. By the time of an immediate, it has parsed all that it was given. */
  #readSoon(socket: Socket): void {
    setImmediate(() => {
      if (socket !== openSocket(this.#protocol)) return
      if (this.#protocol.parser.state !== State.OP_START || socket.readableLength > 0) {
        socket.once('data', () => this.#readSoon(socket))
        return
      }
      const { heartbeats } = this.#protocol
      const parser = new ServerParser(this)
      takeInput(socket.removeAllListeners('data'), chunk => {
        // Any bytes answer the library's pings, since the pong may wait behind a backlog.
        if (heartbeats.pendings.length > 0) heartbeats.pendings = []
        try {
          parser.take(chunk)
        } catch (error) {
          // The position in the stream is lost, so only a new connection can continue.
          parser.stop()
          this.#protocol.dispatchStatus({ type: 'error', error: error as Error })
          socket.destroy(error as Error)
        }
      })
    })
  }

  message(id: number, subject: string, reply: string, payload: Uint8Array, headers: Uint8Array | undefined): void {
    const protocol = this.#protocol
    const subscription = protocol.subscriptions.get(id)
    if (subscription === undefined) return
    subscription.received++
    subscription.callback(null, new WireMessage(id, subject, reply, payload, headers, protocol.publisher))
    if (subscription.max !== undefined && subscription.received >= subscription.max) subscription.unsubscribe()
  }

  info(text: Buffer): void {
    this.#protocol.processInfo(text)
  }

  error(text: Buffer): void {
    this.#protocol.processError(text)
  }

  ping(): void {
    this.#protocol.processPing()
  }

  pong(): void {
    this.#protocol.processPong()
  }
}
