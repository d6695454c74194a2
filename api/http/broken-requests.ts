import { type OutgoingHttpHeaders, STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import { type Fault, fault } from '../../model/fault.ts'
import { problemOf, problemType } from './problem.ts'
import { headerBytesMax } from './settings.ts'

/** Pause between two replies to requests that timed out. Thousands may time out together, and other requests must not wait. */
const replyPauseMs = 2
/** Time for a client to read that reply. A connection that is closed with unread data is reset, and the reply may be lost. */
const lingerMs = 1_000

const timedOut = fault('timeout', 'the request did not arrive completely in time: send it again')
const invalid = fault('bad_request', 'this is not a valid HTTP/1.1 request')
const headersTooLarge = fault(
  'too_large',
  `the request line and headers are over the limit of ${headerBytesMax} bytes: shorten them`,
  { limit: headerBytesMax }
)

/** Answers requests that are not valid HTTP or arrive too slowly, and closes their connections. */
export class BrokenRequests {
  /** Open connections whose request timed out and has no reply yet, oldest first. */
  readonly #late = new Set<Socket>()
  readonly #headerLines: readonly string[]
  #timer: NodeJS.Timeout | undefined

  /** @param headers added to each reply */
  constructor(headers: OutgoingHttpHeaders) {
    this.#headerLines = Object.entries(headers).map(([name, value]) => `${name}: ${String(value)}`)
  }

  answer(error: NodeJS.ErrnoException, socket: Socket): void {
    if (error.code === 'ECONNRESET' || socket.destroyed || this.#late.has(socket)) return
    // Without a handshake, no reply can be sent, and `end` would wait for one forever.
    if (!socket.writable || error.code === 'ERR_TLS_HANDSHAKE_TIMEOUT') socket.destroy()
    else if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT') this.#giveUp(socket)
    else if (error.code === 'HPE_HEADER_OVERFLOW') this.#endWith(socket, 431, headersTooLarge)
    else this.#endWith(socket, 400, invalid)
  }

  #giveUp(socket: Socket): void {
    // This takes the connection from Node's parser, which would still carry out the request if the rest of it arrived.
    socket.removeAllListeners('data').on('data', () => {})
    this.#late.add(socket)
    socket.once('close', () => this.#late.delete(socket))
    this.#timer ??= setTimeout(() => this.#answerOldest(), replyPauseMs).unref()
  }

  #answerOldest(): void {
    const [socket] = this.#late
    if (socket === undefined) {
      this.#timer = undefined
      return
    }
    this.#timer?.refresh()
    this.#late.delete(socket)
    if (socket.writable) this.#endWith(socket, 408, timedOut)
    const linger = setTimeout(() => socket.destroy(), lingerMs).unref()
    socket.once('close', () => clearTimeout(linger))
  }

  #endWith(socket: Socket, status: number, why: Fault): void {
    const body = JSON.stringify(problemOf(why, status))
    const head = [
      `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
      `content-type: ${problemType}`,
      `content-length: ${Buffer.byteLength(body)}`,
      ...this.#headerLines,
      'connection: close'
    ]
    socket.end(`${head.join('\r\n')}\r\n\r\n${body}`)
  }
}
