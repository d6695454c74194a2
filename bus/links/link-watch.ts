import { limits } from '../../model/limits.ts'
import type { HeaderBlock } from './link-output.ts'
import { covers } from '../subjects/subject-pattern.ts'
import type { Subscription } from './subscription-table.ts'

/** The connection of an operator who observes traffic. */
export interface Onlooker {
  deliver(to: Subscription<Onlooker>, subject: string, headers: HeaderBlock | undefined, payload: Uint8Array): void
}

/** Shows operators the traffic on the direct links of a thread, as a subscription at a nats-server does for traffic there. */
export class LinkWatch {
  readonly #watchers = new Set<Subscription<Onlooker>>()

  /** Whether there are any watchers. If not, a message costs only this check. */
  get isOpen(): boolean {
    return this.#watchers.size > 0
  }

  /** @returns false if the limit of watchers is reached */
  add(subscription: Subscription<Onlooker>): boolean {
    if (this.#watchers.size >= limits.linkWatchersMax) return false
    this.#watchers.add(subscription)
    return true
  }

  remove(subscription: Subscription<Onlooker>): void {
    this.#watchers.delete(subscription)
  }

  show(subject: string, payload: Uint8Array, headers?: HeaderBlock): void {
    if (this.#watchers.size === 0) return
    // A watcher that reads too slowly is removed during delivery, so iterate over a copy.
    for (const watcher of [...this.#watchers]) {
      if (covers(watcher.tokens, subject)) watcher.listener.deliver(watcher, subject, headers, payload)
    }
  }
}
