import type { Bus, BusFigures, Envelope, Receiver, ThreadAddress } from './bus.ts'

/** Joins two buses that are used on one thread. Messages between them are handed over as they are, without the network. */
export function joinedBuses(one: Bus, other: Bus): readonly [Bus, Bus] {
  const first: JoinedBus = new JoinedBus(one, other.thread, () => second)
  const second: JoinedBus = new JoinedBus(other, one.thread, () => first)
  return [first, second]
}

class JoinedBus implements Bus {
  readonly #bus: Bus
  readonly #otherPrefix: string
  readonly #other: () => JoinedBus
  #receiver: Receiver | undefined
  /** Messages of this turn for the other bus. */
  #queued: Envelope[] = []

  constructor(bus: Bus, otherThread: ThreadAddress, other: () => JoinedBus) {
    this.#bus = bus
    this.#otherPrefix = `${otherThread}.`
    this.#other = other
  }

  get thread(): ThreadAddress {
    return this.#bus.thread
  }

  get connected(): boolean {
    return this.#bus.connected
  }

  get isShort(): boolean {
    return this.#bus.isShort === true
  }

  listen(receiver: Receiver): void {
    this.#receiver = receiver
    this.#bus.listen(receiver)
  }

  send(envelope: Envelope): boolean {
    if (!envelope.to.address.startsWith(this.#otherPrefix)) return this.#bus.send(envelope)
    this.#queued.push(envelope)
    return true
  }

  flush(number?: number): void {
    this.#bus.flush(number)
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

  figures(): BusFigures {
    return this.#bus.figures()
  }

  close(): Promise<void> {
    this.flush()
    return this.#bus.close()
  }
}
