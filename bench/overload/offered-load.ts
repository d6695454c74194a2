import type { Work } from '../peers/load.ts'
import { codeOf } from '../peers/recorder.ts'

/** A request is served if it succeeds this soon after it was due. */
const servedMsMax = 1_000
const secondMs = 1_000

/** What became of the requests that were due in one second. */
export interface Tally {
  readonly due: number
  /** Less than `due` if the callers fell behind, or had too many requests in flight. */
  readonly sent: number
  readonly served: number
  /** Served requests that ended in this second, whenever they were due. Unlike `served`, it cannot exceed what the hosts can do. */
  readonly completed: number
  /** Failures by code. `late` counts the requests that had no reply in time, and `unsent` those that were not sent. */
  readonly errors: ReadonlyMap<string, number>
  /** Number of requests that succeeded after each whole number of milliseconds, also too late, until the tally was taken. */
  readonly successes: ReadonlyMap<number, number>
}

/** The requests to one host. They outlast a load, since those in flight still occupy their connections. */
export interface Lane {
  readonly work: Work
  readonly inFlightMax: number
  inFlight: number
}

/**
 * Requests at a fixed rate, however many have completed. The time of a request counts from when it was due.
 * @see Tene: How NOT to Measure Latency (coordinated omission)
 */
export class OfferedLoad {
  readonly #lanes: readonly Lane[]
  readonly #perSecond: number
  readonly #now: () => number
  readonly #startMs: number
  /** By second, from `#taken` on. */
  readonly #counts = new Map<number, Counts>()
  #successes = new Map<number, number>()
  #due = 0
  #taken = 0

  constructor(lanes: readonly Lane[], perSecond: number, now = (): number => performance.now()) {
    this.#lanes = lanes
    this.#perSecond = perSecond
    this.#now = now
    this.#startMs = now()
  }

  /** Sends the requests that are due, to the lanes in turn. */
  send(): void {
    const nowMs = this.#elapsedMs()
    for (let dueMs = this.#nextDueMs(); dueMs <= nowMs; dueMs = this.#nextDueMs()) {
      const lane = this.#lanes[this.#due++ % this.#lanes.length]!
      const counts = this.#countsOf(Math.floor(dueMs / secondMs))
      counts.due++
      if (nowMs - dueMs < servedMsMax && lane.inFlight < lane.inFlightMax) this.#sendOne(lane, counts, dueMs)
    }
  }

  /** Takes the tallies of the seconds whose requests have all had their time. Each is returned once. */
  take(): Tally[] {
    const complete = Math.floor((this.#elapsedMs() - servedMsMax) / secondMs)
    this.send()
    const tallies: Tally[] = []
    for (; this.#taken < complete; this.#taken++) {
      const { failures, ...counts } = this.#countsOf(this.#taken)
      const { due, sent, served } = counts
      const failed = [...failures.values()].reduce((sum, each) => sum + each, 0)
      const errors = [...failures, ['late', sent - served - failed], ['unsent', due - sent]] as const
      tallies.push({ ...counts, errors: new Map(errors.filter(([, count]) => count > 0)), successes: this.#successes })
      this.#counts.delete(this.#taken)
      this.#successes = new Map()
    }
    return tallies
  }

  #sendOne(lane: Lane, counts: Counts, dueMs: number): void {
    counts.sent++
    lane.inFlight++
    lane.work().then(
      () => {
        lane.inFlight--
        const tookMs = this.#elapsedMs() - dueMs
        addOne(this.#successes, Math.round(tookMs))
        if (tookMs > servedMsMax) return
        counts.served++
        this.#countsOf(Math.floor((dueMs + tookMs) / secondMs)).completed++
      },
      error => {
        lane.inFlight--
        if (this.#elapsedMs() - dueMs <= servedMsMax) addOne(counts.failures, codeOf(error))
      }
    )
  }

  #countsOf(second: number): Counts {
    if (!this.#counts.has(second)) this.#counts.set(second, { due: 0, sent: 0, served: 0, completed: 0, failures: new Map() })
    return this.#counts.get(second)!
  }

  #nextDueMs(): number {
    return (this.#due * secondMs) / this.#perSecond
  }

  #elapsedMs(): number {
    return this.#now() - this.#startMs
  }
}

interface Counts {
  due: number
  sent: number
  served: number
  completed: number
  readonly failures: Map<string, number>
}

function addOne<Key>(counts: Map<Key, number>, key: Key): void {
  counts.set(key, (counts.get(key) ?? 0) + 1)
}

export function totalOf(tallies: readonly Tally[], figure: 'due' | 'sent' | 'served' | 'completed'): number {
  return tallies.reduce((sum, tally) => sum + tally[figure], 0)
}

/** Median time of the successful requests, late ones included; NaN if there are none. */
export function medianMsOf(tallies: readonly Tally[]): number {
  const counts = tallies.flatMap(({ successes }) => [...successes]).toSorted(([one], [other]) => one - other)
  let rest = counts.reduce((sum, [, count]) => sum + count, 0) / 2
  return counts.find(([, count]) => (rest -= count) < 0)?.[0] ?? Number.NaN
}
