import { connect, type Socket } from 'node:net'
import { RespReader, RespWriter, RespError, type RespReply } from './resp.ts'
import { OperationFailure } from './target.ts'

const connectMsMax = 5_000
const replyMsMax = 10_000
const checkMs = 1_000

/** Receives the reply, or the reason why there is none. */
export type TakeReply = (reply: RespReply | OperationFailure) => void

/** A pipelined connection. Commands of one turn are sent in one write, and replies arrive in the order of the commands. */
export class RespConnection {
  readonly #socket: Socket
  readonly #reader = new RespReader()
  readonly #writer = new RespWriter()
  #waiting: TakeReply[] = []
  /** Number of entries in `#waiting` that have received their reply. */
  #replied = 0
  #failure: OperationFailure | undefined
  #repliesAtLastCheck = 0
  #repliesTotal = 0
  #silentMs = 0
  readonly #check: NodeJS.Timeout

  private constructor(socket: Socket) {
    this.#socket = socket
    socket.on('data', chunk => this.#read(chunk))
    socket.on('error', error => this.#end(new OperationFailure('connection_closed', error.message)))
    socket.on('close', () => this.#end(new OperationFailure('connection_closed', 'the server closed the connection')))
    this.#check = setInterval(() => this.#checkSilence(), checkMs)
    this.#check.unref()
  }

  /** Connect to a server on this machine. @throws {Error} nothing listens on the port */
  static connect(port: number): Promise<RespConnection> {
    return new Promise((resolve, reject) => {
      const socket = connect({ host: '127.0.0.1', port, noDelay: true })
      const fail = (error: Error) => {
        socket.destroy()
        reject(error)
      }
      socket.setTimeout(connectMsMax, () => fail(new Error(`port ${port} did not answer within ${connectMsMax} ms`)))
      socket.once('error', fail)
      socket.once('connect', () => {
        socket.setTimeout(0)
        socket.removeAllListeners()
        resolve(new RespConnection(socket))
      })
    })
  }

  get isOpen(): boolean {
    return this.#failure === undefined
  }

  /** Send a command. @param take is called exactly once */
  send(take: TakeReply, ...words: readonly (string | Uint8Array)[]): void {
    if (this.#failure !== undefined) return take(this.#failure)
    // The flush runs after the microtasks of this turn, in which clients that received a reply send their next command.
    if (this.#writer.isEmpty) process.nextTick(this.#flush)
    this.#writer.add(...words)
    this.#waiting.push(take)
  }

  /**
   * Send a command and wait for its reply.
   * @throws {RespError} the server refuses the command
   * @throws {OperationFailure} there is no reply
   */
  call(...words: readonly (string | Uint8Array)[]): Promise<RespReply> {
    return new Promise((resolve, reject) => this.send(settleWith(resolve, reject), ...words))
  }

  close(): void {
    this.#end(new OperationFailure('connection_closed', 'the connection was closed'))
  }

  readonly #flush = (): void => {
    if (this.#failure === undefined && !this.#writer.isEmpty) this.#socket.write(this.#writer.take())
  }

  #read(chunk: Buffer): void {
    try {
      this.#reader.feed(chunk, this.#take)
    } catch (error) {
      this.#end(new OperationFailure('bad_reply', (error as Error).message))
    }
    if (this.#replied > 1024 && this.#replied * 2 > this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#replied)
      this.#replied = 0
    }
  }

  readonly #take = (reply: RespReply): void => {
    const take = this.#waiting[this.#replied]
    if (take === undefined) throw new RangeError('a reply without a command')
    this.#replied += 1
    this.#repliesTotal += 1
    take(reply)
  }

  /** Close the connection if replies are due, but none has arrived for too long. */
  #checkSilence(): void {
    const isSilent = this.#waiting.length > this.#replied && this.#repliesTotal === this.#repliesAtLastCheck
    this.#repliesAtLastCheck = this.#repliesTotal
    this.#silentMs = isSilent ? this.#silentMs + checkMs : 0
    if (this.#silentMs >= replyMsMax) this.#end(new OperationFailure('timeout', `no reply within ${replyMsMax} ms`))
  }

  #end(failure: OperationFailure): void {
    if (this.#failure !== undefined) return
    this.#failure = failure
    clearInterval(this.#check)
    this.#socket.destroy()
    const unanswered = this.#waiting.slice(this.#replied)
    this.#waiting = []
    this.#replied = 0
    for (const take of unanswered) take(failure)
  }
}

/** Make a callback that resolves a promise with the reply, or rejects it on an error or failure. */
export function settleWith(resolve: (reply: RespReply) => void, reject: (error: Error) => void): TakeReply {
  return reply => (reply instanceof RespError || reply instanceof OperationFailure ? reject(reply) : resolve(reply))
}
