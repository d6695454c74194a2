import type { Bus, BusFigures, Envelope, Receiver, ThreadAddress } from './bus.ts'

/** Passes every call on to another bus. A subclass overrides the calls that it changes. */
export class WrappedBus implements Bus {
  readonly #bus: Bus

  constructor(bus: Bus) {
    this.#bus = bus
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
    this.#bus.listen(receiver)
  }

  send(envelope: Envelope): boolean {
    return this.#bus.send(envelope)
  }

  flush(number?: number): void {
    this.#bus.flush(number)
  }

  figures(): BusFigures {
    return this.#bus.figures()
  }

  close(): Promise<void> {
    return this.#bus.close()
  }
}
