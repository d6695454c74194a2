import { assert } from '../../model/assertion.ts'
import { limits } from '../../model/limits.ts'
import { Writer } from '../encoding/writer.ts'

/** Commands received on a direct link: the client's part of the NATS protocol. */
export interface LinkCommands {
  connect(options: Readonly<Record<string, unknown>>): void
  ping(): void
  pong(): void
  subscribe(subject: string, queue: string | undefined, id: string): void
  /** @param after number of messages; undefined: unsubscribe now */
  unsubscribe(id: string, after: number | undefined): void
  /**
   * @param reply '' if no reply is expected
   * @param payload the receiver may keep views of it
   * @param headers as received; undefined if there are none
   */
  publish(subject: string, reply: string, payload: Uint8Array, headers: Uint8Array | undefined): void
}

/** The other end violates the protocol or exceeds its limits, so the connection must be closed. */
export class LinkProtocolError extends Error {
  override readonly name = 'LinkProtocolError'
}

/** Commands received from a nats-server, or from the endpoint of a thread: the server's part of the NATS protocol. */
export interface ServerCommands {
  /** @param text a JSON object */
  info(text: Buffer): void
  error(text: Buffer): void
  ping(): void
  pong(): void
  /** @param id of the subscription; the other parameters as in `LinkCommands.publish` */
  message(id: number, subject: string, reply: string, payload: Uint8Array, headers: Uint8Array | undefined): void
}

const tab = 9
const lineFeed = 10
const carriageReturn = 13
const space = 32
/** Length of the CRLF that ends lines and payloads. */
const endBytes = 2
const nothing = Buffer.alloc(0)
/** The greeting of a server lists all servers of its cluster. */
const serverLineBytesMax = 1024 * 1024
/** Twice the largest `max_payload` that a nats-server takes by default. */
const serverPayloadBytesMax = 128 * 1024 * 1024
/** The longest line of a message has a verb, a subject, an id, a reply subject and two sizes. */
const wordsMax = 6
/** Start and end of each word of the line that was split last. */
const bounds = new Int32Array(2 * wordsMax)

interface Body {
  readonly id: number
  readonly subject: string
  readonly reply: string
  readonly headerBytes: number
  /** Headers, payload and the final CRLF. */
  readonly bytes: Buffer
  filled: number
}

/** Parses one direction of a NATS connection, in chunks of any size. Limits are checked before anything is buffered. */
abstract class StreamParser {
  /** Size limit of one message. */
  payloadBytesMax = 0
  readonly #verb: string
  /** Number of words before the reply subject of a message. */
  readonly #leading: number
  readonly #lineBytesMax: number
  /** The start of a line that is not complete yet. */
  #line: Writer | undefined
  /** A message that is not complete yet. It takes all input until then, so it is never set together with `#line`. */
  #body: Body | undefined
  #isStopped = false

  /** @param verb of messages without headers */
  constructor(verb: 'PUB' | 'MSG', lineBytesMax: number) {
    this.#verb = verb
    this.#leading = verb === 'PUB' ? 2 : 3
    this.#lineBytesMax = lineBytesMax
  }

  /** Handles a command that is not a message. @param verb in capitals @param rest the line after the verb */
  protected abstract command(verb: string, rest: Buffer): void

  protected abstract message(id: number, subject: string, reply: string, payload: Buffer, headers: Buffer | undefined): void

  /** @throws {LinkProtocolError} if the connection must be closed; commands before the fault have been carried out */
  take(chunk: Buffer): void {
    let at = this.#body === undefined ? 0 : this.#fill(this.#body, chunk)
    while (at < chunk.length && !this.#isStopped) {
      let end = at
      while (end < chunk.length && chunk[end] !== lineFeed) end++
      const before = this.#line
      if (end - at + (before?.position ?? 0) > this.#lineBytesMax)
        throw new LinkProtocolError(`a line is over ${this.#lineBytesMax} bytes`)
      if (before === undefined && end < chunk.length) {
        at = this.#takeLine(chunk, at, end, chunk, end + 1)
        continue
      }
      const line = before ?? new Writer(256)
      line.raw(chunk.subarray(at, end))
      this.#line = end === chunk.length ? line : undefined
      at = end === chunk.length ? end : this.#takeLine(line.buffer, 0, line.position, chunk, end + 1)
    }
  }

  /** Ignores the rest of the current chunk. Call it when the connection ends. */
  stop(): void {
    this.#isStopped = true
  }

  /** @param next where the chunk continues after the line @returns where the next line starts */
  #takeLine(line: Buffer, start: number, feed: number, chunk: Buffer, next: number): number {
    const end = feed > start && line[feed - 1] === carriageReturn ? feed - 1 : feed
    if (end === start) return next
    const words = split(line, start, end)
    const gap = words > 0 && bounds[0] === start ? bounds[1]! : start
    const hasHeaders = gap - start === 4 && spells(line, start, 'H')
    const isMessage = (hasHeaders || gap - start === 3) && spells(line, gap - 3, this.#verb)
    if (isMessage) return this.#takeMessage(line, words, hasHeaders, chunk, next)
    this.command(line.latin1Slice(start, gap).toUpperCase(), line.subarray(gap, end))
    return next
  }

  #takeMessage(line: Buffer, words: number, hasHeaders: boolean, chunk: Buffer, next: number): number {
    const leading = this.#leading
    const replies = words - leading - (hasHeaders ? 2 : 1)
    if (replies < 0 || replies > 1) throw new LinkProtocolError('the first line of a message has the wrong number of arguments')
    const subject = wordOf(line, 1)
    const id = leading === 2 ? 0 : numberOf(line, 2, Number.MAX_SAFE_INTEGER)
    const reply = replies === 0 ? '' : wordOf(line, leading)
    const size = numberOf(line, words - 1, this.payloadBytesMax)
    const headerBytes = hasHeaders ? numberOf(line, words - 2, size) : 0
    const end = next + size
    if (end + endBytes <= chunk.length) {
      checkEnd(chunk, end)
      const headers = headerBytes === 0 ? undefined : chunk.subarray(next, next + headerBytes)
      this.message(id, subject, reply, size === headerBytes ? nothing : chunk.subarray(next + headerBytes, end), headers)
      return end + endBytes
    }
    const body = { id, subject, reply, headerBytes, bytes: Buffer.allocUnsafeSlow(size + endBytes), filled: 0 }
    assert(this.#body === undefined && this.#line === undefined, 'at most one line or message is incomplete')
    this.#body = body
    return next + this.#fill(body, chunk.subarray(next))
  }

  /** @returns how many bytes of the chunk belonged to the message */
  #fill(body: Body, chunk: Buffer): number {
    const { id, bytes, subject, reply, headerBytes } = body
    const taken = chunk.copy(bytes, body.filled)
    body.filled += taken
    if (body.filled === bytes.length) {
      this.#body = undefined
      checkEnd(bytes, bytes.length - endBytes)
      const headers = headerBytes === 0 ? undefined : bytes.subarray(0, headerBytes)
      this.message(id, subject, reply, bytes.subarray(headerBytes, -endBytes), headers)
    }
    return taken
  }
}

/** Parses what a NATS client sends. `payloadBytesMax` is 0 until the client has authenticated. */
export class LinkParser extends StreamParser {
  readonly #commands: LinkCommands

  constructor(commands: LinkCommands) {
    super('PUB', limits.linkLineBytesMax)
    this.#commands = commands
  }

  protected command(verb: string, rest: Buffer): void {
    if (verb === 'PING') this.#commands.ping()
    else if (verb === 'PONG') this.#commands.pong()
    else if (verb === 'CONNECT') this.#commands.connect(optionsOf(rest.toString()))
    else if (verb === 'SUB') this.#subscribe(rest, split(rest, 0, rest.length))
    else if (verb === 'UNSUB') this.#unsubscribe(rest, split(rest, 0, rest.length))
    else throw new LinkProtocolError('Unknown Protocol Operation')
  }

  protected message(_id: number, subject: string, reply: string, payload: Buffer, headers: Buffer | undefined): void {
    this.#commands.publish(subject, reply, payload, headers)
  }

  #subscribe(line: Buffer, words: number): void {
    if (words < 2 || words > 3) throw new LinkProtocolError('wrong number of arguments: expected SUB <subject> [queue] <sid>')
    this.#commands.subscribe(wordOf(line, 0), words === 2 ? undefined : wordOf(line, 1), wordOf(line, words - 1))
  }

  #unsubscribe(line: Buffer, words: number): void {
    if (words < 1 || words > 2) throw new LinkProtocolError('wrong number of arguments: expected UNSUB <sid> [max_msgs]')
    this.#commands.unsubscribe(wordOf(line, 0), words === 1 ? undefined : numberOf(line, 1, Number.MAX_SAFE_INTEGER))
  }
}

/** Parses what a server sends. */
export class ServerParser extends StreamParser {
  override payloadBytesMax = serverPayloadBytesMax
  readonly #commands: ServerCommands

  constructor(commands: ServerCommands) {
    super('MSG', serverLineBytesMax)
    this.#commands = commands
  }

  protected command(verb: string, rest: Buffer): void {
    const text = rest.subarray(split(rest, 0, rest.length) === 0 ? rest.length : bounds[0])
    if (verb === 'PING') this.#commands.ping()
    else if (verb === 'PONG') this.#commands.pong()
    else if (verb === 'INFO') this.#commands.info(text)
    else if (verb === '-ERR') this.#commands.error(text)
    else if (verb !== '+OK') throw new LinkProtocolError('Unknown Protocol Operation')
  }

  protected message(id: number, subject: string, reply: string, payload: Buffer, headers: Buffer | undefined): void {
    this.#commands.message(id, subject, reply, payload, headers)
  }
}

/** Notes the bounds of the first words of a line. @returns the number of all its words */
function split(line: Buffer, start: number, end: number): number {
  let words = 0
  for (let at = start; at < end; at++) {
    const from = at
    while (at < end && line[at] !== space && line[at] !== tab) at++
    if (at === from || words++ >= wordsMax) continue
    bounds[2 * words - 2] = from
    bounds[2 * words - 1] = at
  }
  return words
}

/** Whether these letters are at a position, as capitals or not. */
function spells(line: Buffer, at: number, capitals: string): boolean {
  for (let index = 0; index < capitals.length; index++)
    if ((line[at + index]! & ~0x20) !== capitals.charCodeAt(index)) return false
  return true
}

function wordOf(line: Buffer, word: number): string {
  return line.utf8Slice(bounds[2 * word], bounds[2 * word + 1])
}

function numberOf(line: Buffer, word: number, most: number): number {
  const start = bounds[2 * word]!
  const end = bounds[2 * word + 1]!
  let number = 0
  let at = start
  for (; at < end && line[at]! >= 0x30 && line[at]! <= 0x39; at++) number = number * 10 + (line[at]! - 0x30)
  if (at < end || end - start > 16 || number > most)
    throw new LinkProtocolError(`${wordOf(line, word).slice(0, 20)} is not a number from 0 to ${most}`)
  return number
}

function checkEnd(bytes: Buffer, at: number): void {
  if (bytes[at] !== carriageReturn || bytes[at + 1] !== lineFeed)
    throw new LinkProtocolError('a message does not end at its declared size')
}

function optionsOf(text: string): Readonly<Record<string, unknown>> {
  try {
    const options: unknown = JSON.parse(text)
    if (typeof options === 'object' && options !== null) return options as Record<string, unknown>
  } catch {
    // Reported below.
  }
  throw new LinkProtocolError('the argument of CONNECT is not a JSON object')
}
