import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { DecidedRequest } from './decided-request.ts'
import { SettledKeys } from './settled-keys.ts'

/** Shared empty list. Never mutated. */
const none: DecidedRequest[] = []

/**
 * The keys of consistent buckets that this coordinator is deciding. Requests that arrive meanwhile wait and are then decided
 * together, so many requests for one key cost little more than a single request.
 */
export class DecisionQueue {
  readonly settled = new SettledKeys()
  /** Waiting requests, by key. A key that maps to `none` is being decided, but has no waiting requests. */
  readonly #waiting = new Map<Key, DecidedRequest[]>()

  /** @returns true if the request can be decided at once; false if it was queued */
  begin(decided: DecidedRequest): boolean {
    const { key } = decided.request
    const waiting = this.#waiting.get(key)
    if (waiting === undefined) this.#waiting.set(key, none)
    else if (waiting === none) this.#waiting.set(key, [decided])
    else waiting.push(decided)
    return waiting === undefined
  }

  /**
   * Call when a decision has finished.
   * @returns the requests for the next decision; if there are none, the key is free
   */
  next(key: Key): readonly DecidedRequest[] {
    const waiting = this.#waiting.get(key)
    const requests = waiting === undefined || waiting === none ? none : waiting.splice(0, limits.decidedTogetherMax)
    if (requests.length === 0) this.#waiting.delete(key)
    return requests
  }
}
