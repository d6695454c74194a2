import { until } from '../../bench/targets/waiting.ts'
import { addressOf, type Bus, type Envelope, type Message, type Receiver, type Ref, type ThreadAddress } from '../../bus/bus.ts'
import { type Codec, codecRegistry, type MessageCodec, Writer } from '../../bus/codec.ts'

/** What the contract suite needs of a bus adapter. */
export interface BusHarness {
  /** Connects a thread, to the harness's cluster or to another one on the same network. */
  connect(thread: ThreadAddress, cluster?: string): Promise<Bus>
  /** Waits until the network knows every thread that listens. */
  settle(): Promise<void>
  /** Sends bytes to a thread's inbox, as a hostile or faulty peer would. */
  inject(thread: ThreadAddress, frame: Uint8Array): Promise<void>
  close(): Promise<void>
}

/** Records what a thread receives, in order. */
export class Recorder implements Receiver {
  readonly envelopes: Envelope[] = []
  readonly batches: number[] = []
  readonly unreachableThreads: ThreadAddress[] = []
  /** Numbers of the flushes that were reported undelivered. */
  readonly lostFlushes: (number | undefined)[] = []
  #inBatch = 0

  deliver(envelope: Envelope): void {
    this.envelopes.push(envelope)
    this.#inBatch++
  }

  delivered(): void {
    this.batches.push(this.#inBatch)
    this.#inBatch = 0
  }

  unreachable(thread: ThreadAddress, flush?: number): void {
    this.unreachableThreads.push(thread)
    this.lostFlushes.push(flush)
  }

  get messages(): readonly Message[] {
    return this.envelopes.map(envelope => envelope.message)
  }
}

/** Sends until the receiver has a message: a server may learn of a subscription at another one a moment after it is made. */
export async function untilHeard(from: Bus, to: ThreadAddress, receiver: Recorder): Promise<void> {
  await until('a first message', () => {
    if (receiver.messages.length > 0) return true
    from.send(envelopeTo({ address: addressOf(to, 'x') }, numberedMessage(0, 0)))
    from.flush()
    return false
  })
}

/** The only kind with a codec. */
export interface Numbered extends Message {
  readonly kind: 'numbered'
  readonly from: number
  readonly number: number
  readonly bytes: Uint8Array
}

const numbered: MessageCodec<Numbered> = {
  tag: 7,
  kind: 'numbered',
  write(message, writer) {
    writer.varint(message.from)
    writer.varint(message.number)
    writer.bytes(message.bytes)
  },
  read(reader) {
    return { kind: 'numbered', from: reader.varint(), number: reader.varint(), bytes: reader.bytes() }
  }
}

/** The codec of the suite: one kind of its own, all others as plain messages. */
export const contractCodec: Codec = codecRegistry([numbered])

export function numberedMessage(from: number, number: number, size = 0): Numbered {
  return { kind: 'numbered', from, number, bytes: Buffer.alloc(size, number) }
}

export function numberOf(message: unknown): number {
  return (message as Numbered).number
}

export function envelopeTo(to: Partial<Ref> & Pick<Ref, 'address'>, message: Message, rest: Partial<Envelope> = {}): Envelope {
  return { to: { correlation: 0, incarnation: 0, ...to }, lane: 'data', budgetMs: 0, traceparent: undefined, message, ...rest }
}

/** Builds a frame by hand. @param messages their bytes, each written after its length */
export function frameOf(sender: string, messages: readonly Uint8Array[], head: readonly number[] = [0xca, 1, 0]): Buffer {
  const writer = new Writer()
  for (const byte of head) writer.u8(byte)
  writer.token(sender, 0)
  for (const message of messages) writer.bytes(message)
  return Buffer.from(writer.view())
}

/** Builds a message by hand: no flags, the actor's name, a tag and a payload. */
export function bodyOf(actor: string, tag: number, payload: Uint8Array): Buffer {
  const writer = new Writer()
  writer.u8(0)
  writer.token(actor, 0)
  writer.u8(tag)
  writer.raw(payload)
  return Buffer.from(writer.view())
}
