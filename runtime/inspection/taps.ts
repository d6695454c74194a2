import type { Address, Envelope, Lane, Message } from '../../bus/bus.ts'

/** Metadata of an observed message, never its content. */
export interface Sighting {
  /** Monotonic milliseconds. */
  readonly atMs: number
  readonly kind: string
  /** Undefined if the message came from another thread, or from outside the actors. */
  readonly from: Address | undefined
  readonly to: Address
  readonly lane: Lane
  readonly correlation: number
  readonly incarnation: number
  readonly traceparent: string | undefined
}

export type Tap = (sighting: Sighting) => void

/** Called with each message that arrives for an actor. @param from its sender, if that is an actor of the same thread */
export type Arrived = (message: Message, from: Address | undefined) => void

/** Observers of messages. Without any, a message costs only one check of a flag. */
export class Taps {
  any = false
  readonly #taps = new Set<{ readonly address: Address | undefined; readonly tap: Tap }>()
  readonly #followers = new Set<{ readonly address: Address; readonly arrived: Arrived }>()

  /** @param address observe messages to and from this actor; undefined: all messages */
  add(address: Address | undefined, tap: Tap): () => void {
    return this.#join(this.#taps, { address, tap })
  }

  /** @param arrived called with each message that arrives for this actor */
  follow(address: Address, arrived: Arrived): () => void {
    return this.#join(this.#followers, { address, arrived })
  }

  see(atMs: number, from: Address | undefined, envelope: Envelope): void {
    const { to, lane, message, traceparent } = envelope
    for (const follower of this.#followers) if (follower.address === to.address) follower.arrived(message, from)
    if (this.#taps.size === 0) return
    const { address, correlation, incarnation } = to
    const sighting = { atMs, kind: message.kind, from, to: address, lane, correlation, incarnation, traceparent }
    for (const entry of this.#taps) {
      if (entry.address === undefined || entry.address === address || entry.address === from) entry.tap(sighting)
    }
  }

  #join<T>(group: Set<T>, entry: T): () => void {
    group.add(entry)
    this.any = true
    return () => {
      group.delete(entry)
      this.any = this.#taps.size + this.#followers.size > 0
    }
  }
}
