import type { Socket } from 'node:net'
import { SpareWriters } from '../encoding/spare-writers.ts'
import type { Writer } from '../encoding/writer.ts'

/** Output is written before the end of the turn once it has this size, so that buffers stay small enough for reuse. */
const bytesMax = 64 * 1024
/** Shared by all connections of a thread, so that an idle one holds no buffer. */
const spare = new SpareWriters()
const settled = Promise.resolve()

/** The header block of a message, from `NATS/1.0` to its empty line: as text, or as it was received. */
export type HeaderBlock = string | Uint8Array

/** Collects what one turn of the event loop sends on a NATS connection, for one write to the socket. */
export class LinkOutput {
  readonly #due: () => void
  #writer: Writer | undefined

  /** @param due called when it is time for `writeTo`. If it does not call that, the output is kept */
  constructor(due: () => void) {
    this.#due = due
  }

  get bytes(): number {
    return this.#writer?.position ?? 0
  }

  /** Adds commands that are already in the form of the protocol. */
  add(commands: string | Uint8Array): void {
    append(this.#writer ?? this.#begin(), commands)
  }

  /**
   * Adds a message. The payload is copied.
   * @param words the words between the verb and the sizes
   */
  message(verb: 'PUB' | 'MSG', words: string, headers: HeaderBlock | undefined, payload: Uint8Array): void {
    const writer = this.#writer ?? this.#begin()
    if (headers === undefined || headers.length === 0) append(writer, `${verb} ${words} ${payload.length}\r\n`)
    else appendWithHeaders(writer, `H${verb} ${words}`, headers, payload.length)
    writer.raw(payload)
    writer.u8(13)
    writer.u8(10)
    if (writer.position >= bytesMax) this.#due()
  }

  /** @param socket undefined: the output is dropped */
  writeTo(socket: Socket | undefined): void {
    const writer = this.#writer
    if (writer === undefined) return
    this.#writer = undefined
    // A write that has to wait gets a copy. Otherwise each few bytes that wait for a slow reader would hold a whole buffer.
    const waits = socket !== undefined && (socket.writableLength > 0 || 'encrypted' in socket)
    socket?.write(waits ? Buffer.from(writer.view()) : writer.view())
    if (waits || socket === undefined || socket.writableLength === 0) spare.give(writer)
  }

  #begin(): Writer {
    void settled.then(this.#due)
    this.#writer = spare.take()
    return this.#writer
  }
}

/** Headers as text are nearly always ASCII. Then their size is their length, and one call writes them with their line. */
function appendWithHeaders(writer: Writer, words: string, headers: HeaderBlock, payloadBytes: number): void {
  const start = writer.position
  if (typeof headers === 'string') {
    const text = `${words} ${headers.length} ${headers.length + payloadBytes}\r\n${headers}`
    append(writer, text)
    if (writer.position - start === text.length) return
    writer.position = start
  }
  const bytes = Buffer.byteLength(headers)
  append(writer, `${words} ${bytes} ${bytes + payloadBytes}\r\n`)
  append(writer, headers)
}

function append(writer: Writer, part: string | Uint8Array): void {
  if (typeof part !== 'string') return writer.raw(part)
  // A UTF-16 unit takes at most three bytes.
  writer.ensure(3 * part.length)
  writer.position += writer.buffer.utf8Write(part, writer.position)
}
