import { covers, tokenEnd } from '../subjects/subject-pattern.ts'

/** One subscription of one connection. */
export interface Subscription<Listener> {
  readonly listener: Listener
  readonly subject: string
  /** The tokens of the subject. */
  readonly tokens: readonly string[]
  /** The id that the connection chose. */
  readonly id: string
  /** Number of messages received, and the number after which the subscription ends. */
  heard: number
  most: number
}

/** Subscriptions of all connections, by subject. Subjects may have wildcards from the third token on. */
export class SubscriptionTable<Listener> {
  /** No list in either map is empty, so subjects that clients have given up take no memory. */
  readonly #exact = new Map<string, Subscription<Listener>[]>()
  /** Subscriptions with wildcards, by the tokens before them. */
  readonly #wild = new Map<string, Subscription<Listener>[]>()
  #size = 0

  get size(): number {
    return this.#size
  }

  add(subscription: Subscription<Listener>): void {
    const [map, key] = this.#placeOf(subscription.subject)
    const list = map.get(key)
    if (list === undefined) map.set(key, [subscription])
    else list.push(subscription)
    this.#size++
  }

  /** Idempotent, since a connection can end while a message is delivered to its subscriptions. */
  remove(subscription: Subscription<Listener>): void {
    const [map, key] = this.#placeOf(subscription.subject)
    const list = map.get(key)
    const at = list?.indexOf(subscription) ?? -1
    if (list === undefined || at < 0) return
    list.splice(at, 1)
    if (list.length === 0) map.delete(key)
    this.#size--
  }

  /** The latest subscription to exactly this subject. */
  newest(subject: string): Subscription<Listener> | undefined {
    return this.#exact.get(subject)?.at(-1)
  }

  /** All subscriptions that match a subject. */
  hearing(subject: string): readonly Subscription<Listener>[] {
    const wild = this.#wild.size === 0 ? undefined : this.#wild.get(prefixOf(subject))
    const matching = wild?.filter(each => covers(each.tokens, subject)) ?? []
    const exact = this.#exact.size === 0 ? undefined : this.#exact.get(subject)
    return exact === undefined ? matching : [...exact, ...matching]
  }

  #placeOf(subject: string): [map: Map<string, Subscription<Listener>[]>, key: string] {
    return hasWildcard(subject) ? [this.#wild, prefixOf(subject)] : [this.#exact, subject]
  }
}

function hasWildcard(subject: string): boolean {
  return /(?:^|\.)[*>](?:\.|$)/.test(subject)
}

/** The leading tokens, which have no wildcards: `_INBOX.<token>`. */
function prefixOf(subject: string): string {
  return subject.slice(0, tokenEnd(subject, tokenEnd(subject, 0) + 1))
}
