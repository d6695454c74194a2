import { type Bus, type BusFigures, type Envelope, type Receiver, type ThreadAddress, threadOf } from '../../bus/bus.ts'
import { type Frame, frameTo } from '../../bus/delivery/encoded-bus.ts'
import { machineMs } from '../../bus/real-time.ts'
import type { HolderConnection } from './holder-connection.ts'

/** Carries the frames of a guest's `EncodedBus` over its present connection. Frames are never kept for a later one. */
export class GuestBus implements Bus {
  readonly thread: ThreadAddress
  readonly #figures = { batchesOut: 0, batchesIn: 0, bytesOut: 0, bytesIn: 0, refused: 0 }
  readonly #frames: Envelope[] = []
  #connection: HolderConnection | undefined
  #receiver: Receiver | undefined

  constructor(thread: ThreadAddress) {
    this.thread = thread
  }

  get connection(): HolderConnection | undefined {
    return this.#connection
  }

  get connected(): boolean {
    return this.#connection !== undefined
  }

  use(connection: HolderConnection | undefined): void {
    this.#connection = connection
    if (connection === undefined) return
    connection.onFrame = ({ thread, bytes }) => {
      this.#figures.batchesIn += 1
      this.#figures.bytesIn += bytes.length
      this.#receiver?.deliver(frameTo(this.thread, { kind: 'frame', sender: thread, bytes }))
      this.#receiver?.delivered()
    }
  }

  listen(receiver: Receiver): void {
    this.#receiver = receiver
  }

  send(envelope: Envelope): boolean {
    if (this.connected) this.#frames.push(envelope)
    return this.connected
  }

  flush(flush = 0): void {
    for (const { to, message } of this.#frames.splice(0)) {
      const { bytes } = message as Frame
      const sentMs = this.#connection?.sharesClock === true ? machineMs() : undefined
      if (this.#connection?.send({ kind: 'frame', flush, thread: threadOf(to.address), bytes, sentMs }) === true) {
        this.#figures.batchesOut += 1
        this.#figures.bytesOut += bytes.length
      } else this.#figures.refused += 1
    }
  }

  figures(): BusFigures {
    const { batchesOut, batchesIn } = this.#figures
    return { messagesOut: batchesOut, messagesIn: batchesIn, malformed: 0, ...this.#figures }
  }

  async close(): Promise<void> {
    this.#connection?.close()
    this.#connection = undefined
  }
}
