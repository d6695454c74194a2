import { AddressCache } from '../encoding/address-cache.ts'
import {
  addressOf,
  type Bus,
  type BusFigures,
  type Envelope,
  type Message,
  type Receiver,
  refTo,
  type ThreadAddress,
  threadOf
} from '../bus.ts'
import { type Codec, needsAge, Reader, Writer } from '../codec.ts'
import { readEnvelope, writeEnvelope } from '../encoding/envelope.ts'
import { machineMs, performance } from '../real-time.ts'
import { WrappedBus } from '../wrapped-bus.ts'
import { dated } from './undated-messages.ts'

/** The messages of one turn for one thread. */
export interface Frame extends Message {
  readonly kind: 'frame'
  readonly sender: ThreadAddress
  readonly bytes: Uint8Array
  /** When it left another process, by `machineMs`. */
  readonly sentMs?: number | undefined
}

export function frameTo(thread: ThreadAddress, message: Frame): Envelope {
  return { to: refTo(addressOf(thread, 'frames')), lane: 'data', budgetMs: 0, traceparent: undefined, message }
}

/** With more writers than this, the idle ones are dropped, since their threads may have ended. */
const keptWritersMax = 32
/** A writer that has grown beyond this is not kept for the next turn. */
const keptBytesMax = 1024 * 1024

/**
 * Sends messages in their wire format over a bus that clones them. A clone would turn a Buffer into a Uint8Array, and copy all the
 * memory that it is a view of. Delivering a malformed frame throws `MalformedFrame`.
 */
export class EncodedBus extends WrappedBus {
  readonly #codec: Codec
  readonly #addresses = new AddressCache()
  readonly #writers = new Map<ThreadAddress, Writer>()
  #messagesOut = 0
  #messagesIn = 0

  constructor(bus: Bus, codec: Codec) {
    super(bus)
    this.#codec = codec
  }

  override listen(receiver: Receiver): void {
    super.listen({
      deliver: ({ message }) => this.open(message as Frame, receiver),
      delivered: () => receiver.delivered(),
      unreachable: thread => receiver.unreachable(thread)
    })
  }

  override send(envelope: Envelope): boolean {
    if (!this.connected) return false
    const thread = threadOf(envelope.to.address)
    let writer = this.#writers.get(thread)
    if (writer === undefined) this.#writers.set(thread, (writer = new Writer()))
    writeEnvelope(envelope, thread.length, this.thread, this.#codec, writer)
    this.#messagesOut += 1
    return true
  }

  override flush(number?: number): void {
    for (const [thread, writer] of this.#writers) {
      if (writer.position === 0) {
        if (this.#writers.size > keptWritersMax) this.#writers.delete(thread)
        continue
      }
      const message: Frame = { kind: 'frame', sender: this.thread, bytes: new Uint8Array(writer.view()) }
      // A frame that is refused is lost, like one on a broken connection.
      super.send(frameTo(thread, message))
      writer.clear()
      if (writer.buffer.length > keptBytesMax) this.#writers.delete(thread)
    }
    super.flush(number)
  }

  override figures(): BusFigures {
    return { ...super.figures(), messagesOut: this.#messagesOut, messagesIn: this.#messagesIn }
  }

  override close(): Promise<void> {
    this.flush()
    return super.close()
  }

  protected open({ sender, bytes, sentMs }: Frame, receiver: Pick<Receiver, 'deliver'>): void {
    const reader = new Reader().open(bytes)
    while (reader.position < bytes.length) {
      const end = reader.varint() + reader.position
      if (end > bytes.length) reader.fail('it ends too early')
      reader.end = end
      // Seed 1 keeps the sender's actors apart from this thread's in the cache.
      const envelope = readEnvelope(reader, this.thread, sender, 1, false, this.#codec, this.#addresses)
      reader.position = end
      reader.end = bytes.length
      this.#messagesIn += 1
      if (sentMs === undefined || !needsAge(envelope, this.#codec)) receiver.deliver(envelope)
      else {
        const atMs = performance.now()
        receiver.deliver(dated(envelope, Math.max(0, machineMs() - sentMs), atMs))
      }
    }
  }
}
