import { limits } from '../model/limits.ts'
import { covers } from './subject-pattern.ts'
import type { Subscription } from './subscription-table.ts'

/** The connection of an operator who observes traffic. */
export interface Onlooker {
  deliver(to: Subscription<Onlooker>, subject: string, headers: Uint8Array | undefined, payload: Uint8Array): void
}

/** Shows operators the traffic on the direct links of a thread, as a subscription at a nats-server does for traffic there. */
export class LinkWatch {
  /** Watchers with the tokens of their subjects. */
  readonly #watchers = new Map<Subscription<Onlooker>, readonly string[]>()

  /** Whether there are any watchers. If not, a message costs only this check. */
  get isOpen(): boolean {
    return this.#watchers.size > 0
  }

  /** @returns false if the limit of watchers is reached */
  add(subscription: Subscription<Onlooker>): boolean {
    if (this.#watchers.size >= limits.linkWatchersMax) return false
    this.#watchers.set(subscription, subscription.subject.split('.'))
    return true
  }

  remove(subscription: Subscription<Onlooker>): void {
    this.#watchers.delete(subscription)
  }

  show(subject: string, payload: Uint8Array, headers?: Uint8Array): void {
    if (this.#watchers.size === 0) return
    const tokens = subject.split('.')
    // A watcher that reads too slowly is removed during delivery, so iterate over a copy.
    for (const [watcher, pattern] of [...this.#watchers]) {
      if (covers(pattern, tokens)) watcher.listener.deliver(watcher, subject, headers, payload)
    }
  }
}
