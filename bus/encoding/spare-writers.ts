import { Writer } from './writer.ts'

/** Limits on the writers kept for reuse: their number, the size of each buffer, and the total size of their buffers. */
const writersMax = 512
const bytesMax = 256 * 1024
const bytesTotalMax = 4 * 1024 * 1024

/** Unused writers, kept so that new frames need no new buffers. */
export class SpareWriters {
  readonly #writers: Writer[] = []
  #bytes = 0

  /** An empty writer. */
  take(): Writer {
    const writer = this.#writers.pop()
    if (writer === undefined) return new Writer()
    this.#bytes -= writer.buffer.length
    writer.clear()
    return writer
  }

  give(writer: Writer): void {
    const { length } = writer.buffer
    if (length > bytesMax || this.#writers.length === writersMax || this.#bytes + length > bytesTotalMax) return
    this.#writers.push(writer)
    this.#bytes += length
  }
}
