import { Writer } from './writer.ts'

/** Limits on the writers kept for reuse: their number, the size of each buffer, and the total size of their buffers. */
const writersMax = 512
const bytesMax = 256 * 1024
const bytesTotalMax = 4 * 1024 * 1024
/** One buffer of this size is kept besides, for whichever writer needs more. It holds any frame. */
const wideBytes = 1024 * 1024

/** Unused writers, kept so that new frames need no new buffers. */
export class SpareWriters {
  readonly #writers: Writer[] = []
  #bytes = 0
  #wide: Buffer | undefined

  /** An empty writer. */
  take(): Writer {
    const writer = this.#writers.pop()
    if (writer === undefined) return new Writer(undefined, this.#allocate)
    this.#bytes -= writer.buffer.length
    writer.clear()
    return writer
  }

  give(writer: Writer): void {
    const { length } = writer.buffer
    if (length === wideBytes) this.#wide = writer.buffer
    if (length > bytesMax || this.#writers.length === writersMax || this.#bytes + length > bytesTotalMax) return
    this.#writers.push(writer)
    this.#bytes += length
  }

  readonly #allocate = (bytes: number): Buffer => {
    if (bytes <= bytesMax || bytes > wideBytes) return Buffer.allocUnsafeSlow(bytes)
    const wide = this.#wide ?? Buffer.allocUnsafeSlow(wideBytes)
    this.#wide = undefined
    return wide
  }
}
