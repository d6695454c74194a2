import type { Bus, Envelope, Receiver, ThreadAddress } from './bus.ts'
import { WrappedBus } from './wrapped-bus.ts'

/** Joins two buses that are used on one thread. Messages between them are handed over as they are, without the network. */
export function joinedBuses(one: Bus, other: Bus): readonly [Bus, Bus] {
  const first: JoinedBus = new JoinedBus(one, other.thread, () => second)
  const second: JoinedBus = new JoinedBus(other, one.thread, () => first)
  return [first, second]
}

class JoinedBus extends WrappedBus {
  readonly #otherPrefix: string
  readonly #other: () => JoinedBus
  #receiver: Receiver | undefined
  /** Messages of this turn for the other bus. */
  #queued: Envelope[] = []

  constructor(bus: Bus, otherThread: ThreadAddress, other: () => JoinedBus) {
    super(bus)
    this.#otherPrefix = `${otherThread}.`
    this.#other = other
  }

  override listen(receiver: Receiver): void {
    this.#receiver = receiver
    super.listen(receiver)
  }

  override send(envelope: Envelope): boolean {
    if (!envelope.to.address.startsWith(this.#otherPrefix)) return super.send(envelope)
    this.#queued.push(envelope)
    return true
  }

  override flush(number?: number): void {
    super.flush(number)
    const batch = this.#queued
    if (batch.length === 0) return
    this.#queued = []
    // Not at once: a sender does not expect replies while it is flushing.
    queueMicrotask(() => {
      const receiver = this.#other().#receiver
      for (const envelope of batch) receiver?.deliver(envelope)
      receiver?.delivered()
    })
  }

  override close(): Promise<void> {
    this.flush()
    return super.close()
  }
}
