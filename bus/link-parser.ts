import { limits } from '../model/limits.ts'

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

const lineFeed = 10
const carriageReturn = 13
/** Length of the CRLF that ends lines and payloads. */
const endBytes = 2

interface Body {
  readonly subject: string
  readonly reply: string
  readonly headerBytes: number
  /** Headers, payload and the final CRLF. */
  readonly bytes: Buffer
  filled: number
}

/**
 * Parses the stream of a NATS client, in chunks of any size. Limits are checked before anything is buffered:
 * `limits.linkLineBytesMax` for a line, `payloadBytesMax` for a message.
 */
export class LinkParser {
  /** Size limit of one message; 0 until the other end has authenticated. */
  payloadBytesMax = 0
  readonly #commands: LinkCommands
  /** The start of a line that is not complete yet. */
  #line: Buffer | undefined
  /** A message that is not complete yet. */
  #body: Body | undefined
  #isStopped = false

  constructor(commands: LinkCommands) {
    this.#commands = commands
  }

  /** @throws {LinkProtocolError} if the connection must be closed; commands before the fault have been carried out */
  take(chunk: Buffer): void {
    let at = this.#body === undefined ? 0 : this.#fill(this.#body, chunk)
    while (at < chunk.length && !this.#isStopped) {
      const end = chunk.indexOf(lineFeed, at)
      const before = this.#line
      const known = before === undefined ? 0 : before.length
      if ((end < 0 ? chunk.length : end) - at + known > limits.linkLineBytesMax) {
        throw new LinkProtocolError(`a line is over ${limits.linkLineBytesMax} bytes`)
      }
      if (end < 0) {
        const rest = chunk.subarray(at)
        this.#line = before === undefined ? Buffer.from(rest) : Buffer.concat([before, rest])
        return
      }
      this.#line = undefined
      const line = before === undefined ? chunk.subarray(at, end) : Buffer.concat([before, chunk.subarray(at, end)])
      at = this.#command(line, chunk, end + 1)
    }
  }

  /** Ignores the rest of the current chunk. Call it when the connection ends. */
  stop(): void {
    this.#isStopped = true
  }

  /** @returns where the next line starts */
  #command(line: Buffer, chunk: Buffer, next: number): number {
    const end = line.length > 0 && line[line.length - 1] === carriageReturn ? line.length - 1 : line.length
    if (end === 0) return next
    const text = line.utf8Slice(0, end)
    const gap = text.search(/[ \t]/)
    const verb = (gap < 0 ? text : text.slice(0, gap)).toUpperCase()
    if (verb === 'PUB' || verb === 'HPUB') return this.#message(wordsOf(text, gap), verb === 'HPUB', chunk, next)
    if (verb === 'PING') this.#commands.ping()
    else if (verb === 'PONG') this.#commands.pong()
    else if (verb === 'CONNECT') this.#commands.connect(optionsOf(gap < 0 ? '' : text.slice(gap)))
    else if (verb === 'SUB') this.#subscribe(wordsOf(text, gap))
    else if (verb === 'UNSUB') this.#unsubscribe(wordsOf(text, gap))
    else throw new LinkProtocolError('Unknown Protocol Operation')
    return next
  }

  #subscribe(words: readonly string[]): void {
    const [subject, second, third] = words
    if (subject === undefined || second === undefined || words.length > 3)
      throw new LinkProtocolError('SUB takes a subject and an id')
    this.#commands.subscribe(subject, third === undefined ? undefined : second, third ?? second)
  }

  #unsubscribe([id, after, ...more]: readonly string[]): void {
    if (id === undefined || more.length > 0) throw new LinkProtocolError('UNSUB takes an id and a number')
    this.#commands.unsubscribe(id, after === undefined ? undefined : numberOf(after, Number.MAX_SAFE_INTEGER))
  }

  #message(words: readonly string[], hasHeaders: boolean, chunk: Buffer, next: number): number {
    const numbers = hasHeaders ? 2 : 1
    const subject = words[0]
    if (subject === undefined || words.length < 1 + numbers || words.length > 2 + numbers) {
      throw new LinkProtocolError('a message has a subject and its size')
    }
    const reply = words.length === 2 + numbers ? (words[1] as string) : ''
    const size = numberOf(words.at(-1) as string, this.payloadBytesMax)
    const headerBytes = hasHeaders ? numberOf(words.at(-2) as string, size) : 0
    const end = next + size
    if (end + endBytes <= chunk.length) {
      checkEnd(chunk, end)
      const headers = headerBytes === 0 ? undefined : chunk.subarray(next, next + headerBytes)
      this.#commands.publish(subject, reply, chunk.subarray(next + headerBytes, end), headers)
      return end + endBytes
    }
    const body = { subject, reply, headerBytes, bytes: Buffer.allocUnsafeSlow(size + endBytes), filled: 0 }
    this.#body = body
    return next + this.#fill(body, chunk.subarray(next))
  }

  /** @returns how many bytes of the chunk belonged to the message */
  #fill(body: Body, chunk: Buffer): number {
    const { bytes, subject, reply, headerBytes } = body
    const taken = chunk.copy(bytes, body.filled)
    body.filled += taken
    if (body.filled === bytes.length) {
      this.#body = undefined
      checkEnd(bytes, bytes.length - endBytes)
      const headers = headerBytes === 0 ? undefined : bytes.subarray(0, headerBytes)
      this.#commands.publish(subject, reply, bytes.subarray(headerBytes, -endBytes), headers)
    }
    return taken
  }
}

function wordsOf(text: string, gap: number): readonly string[] {
  return gap < 0
    ? []
    : text
        .slice(gap)
        .split(/[ \t]+/)
        .filter(word => word !== '')
}

function numberOf(text: string, most: number): number {
  const number = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN
  if (!(number <= most)) throw new LinkProtocolError(`${text.slice(0, 20)} is no number up to ${most}`)
  return number
}

function checkEnd(bytes: Buffer, at: number): void {
  if (bytes[at] !== carriageReturn || bytes[at + 1] !== lineFeed)
    throw new LinkProtocolError('a message does not end where it says')
}

function optionsOf(text: string): Readonly<Record<string, unknown>> {
  try {
    const options: unknown = JSON.parse(text)
    if (typeof options === 'object' && options !== null) return options as Record<string, unknown>
  } catch {
    // Reported below.
  }
  throw new LinkProtocolError('CONNECT takes a JSON object')
}
