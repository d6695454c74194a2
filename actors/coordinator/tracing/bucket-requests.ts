import { limits } from '../../../model/limits.ts'
import type { Counter, Metrics } from '../../../runtime/metrics/metrics.ts'

/** Label for all buckets without a counter of their own. It is not a valid bucket name, so it cannot collide. */
const othersLabel = '_others'

/**
 * Counts requests by bucket, for a bounded number of buckets: the first ones, and those that later get a large share. All other
 * buckets are counted as one. A bucket keeps its counter, because counters must never decrease.
 */
export class BucketRequests {
  readonly #metrics: Metrics
  readonly #named = new Map<string, Counter>()
  readonly #others: Counter
  /** Request counts in the current round, for buckets that have no counter of their own. */
  readonly #candidates = new Map<string, number>()
  #requestsInRound = 0

  constructor(metrics: Metrics) {
    this.#metrics = metrics
    this.#others = this.#counterOf(othersLabel)
  }

  count(bucket: string): void {
    const named = this.#named.get(bucket)
    if (named !== undefined) return named.add()
    if (this.#named.size < limits.bucketsCountedFirst) return this.#addCounter(bucket).add()
    this.#others.add()
    if (this.#named.size < limits.bucketsCountedMax) this.#consider(bucket)
  }

  #consider(bucket: string): void {
    const { bucketRoundRequests, bucketRoundShare } = limits
    const requests = (this.#candidates.get(bucket) ?? 0) + 1
    this.#candidates.set(bucket, requests)
    if (requests >= bucketRoundRequests * bucketRoundShare) this.#addCounter(bucket)
    else if (++this.#requestsInRound < bucketRoundRequests) return
    this.#candidates.clear()
    this.#requestsInRound = 0
  }

  #addCounter(bucket: string): Counter {
    const counter = this.#counterOf(bucket)
    this.#named.set(bucket, counter)
    return counter
  }

  #counterOf(bucket: string): Counter {
    const help = 'Requests that this host served, by bucket; _others covers all buckets that are not counted separately'
    return this.#metrics.counter('bucket_requests_total', help, { bucket })
  }
}
