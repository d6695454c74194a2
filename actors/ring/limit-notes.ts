import type { LimitKind } from '../../model/load/use-limits.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'

const logIntervalMs = 60_000

/** Counts requests that are refused because of a limit. Logs the offending client or bucket, at most once a minute. */
export class LimitNotes {
  readonly #scope: 'client' | 'bucket'
  readonly #metrics: Metrics
  readonly #log: Log
  readonly #counters = new Map<LimitKind, Counter>()
  #nextLogMs = Number.NEGATIVE_INFINITY

  constructor(scope: 'client' | 'bucket', metrics: Metrics, log: Log) {
    this.#scope = scope
    this.#metrics = metrics
    this.#log = log
  }

  refused(kind: LimitKind, name: string, nowMs: number): void {
    this.#counterOf(kind).add()
    if (nowMs < this.#nextLogMs) return
    this.#nextLogMs = nowMs + logIntervalMs
    this.#log.warn(
      { [this.#scope]: name, limit: kind },
      `a ${this.#scope} has exceeded its limit, so some of its requests are refused`
    )
  }

  #counterOf(kind: LimitKind): Counter {
    let counter = this.#counters.get(kind)
    if (counter === undefined) {
      const help = 'Requests that were refused because a client or a bucket exceeded its own limit, by limit'
      counter = this.#metrics.counter('limits_exceeded_total', help, { scope: this.#scope, limit: kind })
      this.#counters.set(kind, counter)
    }
    return counter
  }
}
