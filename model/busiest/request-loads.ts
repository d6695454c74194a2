import type { Key } from '../key.ts'
import { limits } from '../limits.ts'
import { LoadCounts, type LoadsTaken } from './load-counts.ts'

/**
 * Counts the requests that one thread serves, by bucket and by key. After each collection, the first requests are counted
 * exactly. Later ones are sampled by key at random, which keeps counting cheap under high load.
 */
export class RequestLoads {
  readonly #buckets = new LoadCounts(limits.busyBucketsCounted)
  readonly #keys = new LoadCounts(limits.busyKeysCounted)
  /** Number of requests that will still be counted exactly. */
  #exactLeft: number = limits.keysCountedExactly
  /** Number of requests until the next sample. */
  #untilSample = 0
  #random = 1

  note(bucket: string, key: Key): void {
    this.#buckets.countOf(bucket).requests++
    if (this.#exactLeft > 0) {
      this.#exactLeft--
      this.#keys.countOf(key).requests++
    } else if (--this.#untilSample <= 0) {
      this.#keys.countOf(key).requests += limits.requestsOfSample
      this.#untilSample = this.#randomGap()
    }
  }

  /** Returns the counts since the last call, and resets them. */
  take(): { readonly buckets: LoadsTaken; readonly keys: LoadsTaken } {
    this.#exactLeft = limits.keysCountedExactly
    return { buckets: this.#buckets.take(), keys: this.#keys.take() }
  }

  /** The gap averages `requestsOfSample`. It is random because clients may cycle through their keys in a fixed order. */
  #randomGap(): number {
    this.#random = (Math.imul(this.#random, 1_664_525) + 1_013_904_223) >>> 0
    return 1 + Math.floor((this.#random / 2 ** 32) * (2 * limits.requestsOfSample - 1))
  }
}
