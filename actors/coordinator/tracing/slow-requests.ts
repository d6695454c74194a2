import { type FaultCode, isTrouble } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { Counter, Metrics } from '../../../runtime/metrics/metrics.ts'
import { type EndedRequest, KeptRequest } from './kept-request.ts'
import type { ListSlow, SlowRequest } from './slow-protocol.ts'

/**
 * Keeps a coordinator's latest slow requests, its slowest of the last hour and its latest failed ones, with what each replica
 * did. Replicas that answer after the client got its reply are tracked for a limited time: see `isOver`.
 */
export class SlowRequests {
  /** Requests that take at least this long are slow. If it is Infinity, no requests are kept. */
  readonly fromMs: number
  readonly #slow: Counter
  readonly #latest = new LatestEntries<KeptRequest>(limits.slowRequestsKept)
  readonly #failed = new LatestEntries<KeptRequest>(limits.failedRequestsKept)
  #slowest: readonly KeptRequest[] = []
  #isSettled = true
  /** The current second, and how many slow requests of lists it has had. */
  #second = 0
  #listed = 0

  /** @param fromMs threshold for slow requests; 0 keeps no requests */
  constructor(fromMs: number, metrics: Metrics) {
    this.fromMs = fromMs === 0 ? Number.POSITIVE_INFINITY : fromMs
    this.#slow = metrics.counter('requests_slow_total', 'Requests that took longer than slowRequestMs')
  }

  /** Whether to keep a request that was refused with this code after `ms`. */
  wants(code: FaultCode, ms: number): boolean {
    return ms >= this.fromMs || (isTrouble(code) && this.fromMs !== Number.POSITIVE_INFINITY)
  }

  /**
   * Whether to keep a request of a list that succeeded after `ms`. Describing one costs more than serving it, so a busy host keeps
   * the first of each second and those that set a record. The others are only counted.
   */
  samples(ms: number, nowMs: number): boolean {
    if (ms < this.fromMs) return false
    const second = Math.floor(nowMs / 1000)
    this.#listed = second === this.#second ? this.#listed + 1 : 1
    this.#second = second
    if (this.#listed <= limits.slowListedPerSecond || ms > (this.#slowest[0]?.ms ?? 0)) return true
    this.#slow.add()
    return false
  }

  /** @param ms time from the arrival of the request to the reply; at least `fromMs` unless `wants` was true */
  keep(request: EndedRequest, ms: number, context: Pick<Context, 'host' | 'wallMs'>): void {
    const kept = new KeptRequest(request, context.host, context.wallMs() - ms, ms)
    this.#isSettled = false
    if (request.fault === undefined) this.#latest.add(kept)
    else this.#failed.add(kept)
    if (ms < this.fromMs) return
    this.#slow.add()
    this.#addToSlowest(kept)
  }

  /** Called once a tick while requests are in flight. */
  settle(nowMs: number): void {
    if (this.#isSettled) return
    this.#isSettled = true
    for (const kept of this.#all()) if (!kept.settle(nowMs)) this.#isSettled = false
  }

  list({ order, requestsMax, id }: Pick<ListSlow, 'order' | 'requestsMax' | 'id'>): SlowRequest[] {
    const all = Array.from(this.#all(), ({ shown }) => shown)
    return all
      .filter(request => id === '' || request.id === id)
      .sort((one, other) => (order === 'latest' ? other.atMs - one.atMs : other.ms - one.ms))
      .slice(0, requestsMax)
  }

  /** Adds a request to the slowest ones. It may replace one that was faster or is too old. */
  #addToSlowest(kept: KeptRequest): void {
    const others = this.#slowest.filter(({ atMs }) => atMs > kept.atMs - limits.slowestRequestsMs)
    if (others.length >= limits.slowestRequestsKept && others.at(-1)!.ms >= kept.ms) return
    this.#slowest = [...others.slice(0, limits.slowestRequestsKept - 1), kept].sort((one, other) => other.ms - one.ms)
  }

  #all(): ReadonlySet<KeptRequest> {
    return new Set([...this.#latest.entries, ...this.#failed.entries, ...this.#slowest])
  }
}

/** The last `max` entries that were added. */
class LatestEntries<T> {
  readonly entries: T[] = []
  readonly #max: number
  #next = 0

  constructor(max: number) {
    this.#max = max
  }

  add(entry: T): void {
    this.entries[this.#next] = entry
    this.#next = (this.#next + 1) % this.#max
  }
}
