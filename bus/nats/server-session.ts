import { createInbox, errors, type NatsConnection, type Subscription, type SubscriptionOptions } from 'nats'
import { assert } from '../../model/assertion.ts'
import { propagation } from './server-waits.ts'
import { LifeSigns } from './silence-watch.ts'

/** A subscription that a `HostConnection` repeats at each server. */
export interface Wanted extends Pick<SubscriptionOptions, 'queue' | 'callback'> {
  readonly subject: string
}

const routeMsMax = 2_000

/** The time that a `HostConnection` spends at one server. */
export class ServerSession {
  readonly nc: NatsConnection
  readonly #signs: LifeSigns
  /** One for each wanted subscription. A second would deliver messages twice, and could not be ended. */
  readonly #subscriptions = new Map<Wanted, Subscription>()
  /** Ends the waits for a pong, which the library leaves pending when a connection closes. */
  readonly #waits = new Set<(error: Error) => void>()
  /** Ticks since the server's last sign of life. */
  #quietTicks = 0
  /** Whether the server has announced lame duck mode. */
  isLeaving = false

  /** @param nc a connection that does not reconnect */
  constructor(nc: NatsConnection) {
    this.nc = nc
    this.#signs = new LifeSigns(nc)
    void nc.closed().then(() => this.#waits.forEach(end => end(new errors.ClosedConnectionError())))
  }

  get isOpen(): boolean {
    return !this.nc.isClosed()
  }

  /** Call regularly. Pings a server that has been quiet since the last call. */
  tick(): void {
    this.#quietTicks = this.#signs.look() ? 0 : this.#quietTicks + 1
    if (this.#quietTicks === 1) this.nc.flush().catch(() => {})
  }

  isQuietFor(ticks: number): boolean {
    if (this.#quietTicks >= ticks && this.#signs.look()) this.#quietTicks = 0
    return this.#quietTicks >= ticks
  }

  /** @param group queue group of a subscription that names none */
  subscribe(wanted: Wanted, group: string): void {
    assert(!this.#subscriptions.has(wanted), 'a session has each subscription once')
    const { subject, queue = group, ...options } = wanted
    if (this.isOpen) this.#subscriptions.set(wanted, this.nc.subscribe(subject, queue === '' ? options : { queue, ...options }))
  }

  unsubscribe(wanted: Wanted): void {
    this.#subscriptions.get(wanted)?.unsubscribe()
    this.#subscriptions.delete(wanted)
  }

  /** Ends a subscription once the messages on their way have arrived, or the connection has closed. */
  async drain(wanted: Wanted): Promise<void> {
    const subscription = this.#subscriptions.get(wanted)
    if (subscription !== undefined) await this.#whileOpen(subscription.drain()).catch(() => {})
    this.#subscriptions.delete(wanted)
  }

  /** @throws {Error} the connection closes before the server has read everything */
  flush(): Promise<void> {
    return this.#whileOpen(this.nc.flush())
  }

  /** Whether messages reach the other session. A server that has just started accepts clients before it has routes. */
  async reaches(other: ServerSession): Promise<boolean> {
    try {
      const subject = createInbox()
      other.nc.subscribe(subject, { max: 1, callback: (error, message) => void (error ?? message.respond()) })
      await propagation()
      await this.nc.request(subject, '', { timeout: routeMsMax })
      return true
    } catch {
      return false
    }
  }

  #whileOpen(done: Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waits.add(reject)
      void done.then(resolve, reject).finally(() => this.#waits.delete(reject))
    })
  }
}
