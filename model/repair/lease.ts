import { backoffMs } from '../backoff.ts'

/** Terms on which a work keeper grants leases. */
export interface LeaseTerms {
  /** How long a lease is valid after it is granted and after each renewal. */
  readonly leaseMs: number
  /** How many crashes a holder may recover from under one lease. One more, and it loses the lease. */
  readonly crashesMax: number
  /** Delay after the n-th lost lease in a row: base × 2^(n−1), capped at max, times a random factor from 0.5 to 1. */
  readonly backoff: { readonly baseMs: number; readonly maxMs: number }
  readonly runningMax: number
}

/** A piece of work that only one worker at a time may hold. The functions below change it in place. */
export interface Leasable {
  /** Whether the work can usefully start now. */
  isReady: boolean
  /** When the work is due; while it runs, when it started. */
  dueMs: number
  /** How long the work yields to others that are due. Less important work waits longer, but never for ever. */
  readonly yieldMs: number
  /** Fence of the last lease; 0 if there was none. It rises with each lease, so that an earlier holder is recognized. */
  fence: number
  /** Expiry of the lease; undefined if the work is not leased. */
  untilMs: number | undefined
  /** Incarnation of the holder, as it reported itself; 0 if it has not reported yet. */
  holder: number
  /** Crashes of the holder under this lease. */
  crashes: number
  /** Leases lost in a row. */
  misses: number
  /** The work was requested again while it ran: start over when it ends. */
  isWantedAgain: boolean
}

export type Renewal = 'held' | 'restarted' | 'exhausted' | 'lapsed'

export function leasable(yieldMs: number, dueMs: number, isReady: boolean): Leasable {
  return {
    isReady,
    dueMs,
    yieldMs,
    fence: 0,
    untilMs: undefined,
    holder: 0,
    crashes: 0,
    misses: 0,
    isWantedAgain: false
  }
}

export function isRunning(item: Leasable): boolean {
  return item.untilMs !== undefined
}

/** @returns the work to start now: of the items that are due, the one that has waited longest after its yield time */
export function nextToRun<T extends Leasable>(items: Iterable<T>, nowMs: number, { runningMax }: LeaseTerms): T | undefined {
  let running = 0
  let best: T | undefined
  for (const item of items) {
    if (isRunning(item)) {
      running++
      if (running >= runningMax) return undefined
    } else if (item.isReady && item.dueMs <= nowMs) {
      if (best === undefined || item.dueMs + item.yieldMs < best.dueMs + best.yieldMs) best = item
    }
  }
  return best
}

/** @param fence higher than any before */
export function grant(item: Leasable, fence: number, nowMs: number, terms: LeaseTerms): void {
  if (!(fence > item.fence))
    throw new RangeError(`fence ${fence} is not above the last one, ${item.fence}: raise it with each lease`)
  item.fence = fence
  item.untilMs = nowMs + terms.leaseMs
  item.dueMs = nowMs
  item.holder = 0
  item.crashes = 0
  item.isWantedAgain = false
}

/**
 * The holder reports that it is alive.
 * @param holder its incarnation; a new one under the same fence means a restart after a crash
 */
export function renew(item: Leasable, fence: number, holder: number, nowMs: number, terms: LeaseTerms): Renewal {
  if (!isRunning(item) || fence !== item.fence || holder < item.holder) return 'lapsed'
  const isAnother = item.holder !== 0 && holder !== item.holder
  item.holder = holder
  if (isAnother) {
    item.crashes++
    if (item.crashes > terms.crashesMax) return 'exhausted'
  }
  item.untilMs = nowMs + terms.leaseMs
  return isAnother ? 'restarted' : 'held'
}

/** The holder has completed the work. @returns false if it had already lost the lease */
export function finish(item: Leasable, fence: number, nowMs: number, restMs: number): boolean {
  if (!isRunning(item) || fence !== item.fence) return false
  item.untilMs = undefined
  item.misses = 0
  item.dueMs = item.isWantedAgain ? nowMs : nowMs + restMs
  item.isWantedAgain = false
  return true
}

/** The lease was lost; the work is retried after a delay. @param chance 0 ≤ x < 1 */
export function lose(item: Leasable, nowMs: number, chance: number, { backoff }: LeaseTerms): void {
  item.untilMs = undefined
  item.misses++
  item.isWantedAgain = false
  item.dueMs = nowMs + backoffMs(item.misses - 1, backoff.baseMs, backoff.maxMs, chance) / 2
}

/** There is no point in continuing; the work starts again when it is ready. This does not count as a failure. */
export function revoke(item: Leasable, nowMs: number): void {
  item.untilMs = undefined
  item.isWantedAgain = false
  item.dueMs = nowMs
}

/** Start the work at `atMs` at the latest, unless it is still backing off after a lost lease. */
export function hasten(item: Leasable, atMs: number): void {
  if (isRunning(item)) item.isWantedAgain = true
  else if (item.misses === 0) item.dueMs = Math.min(item.dueMs, atMs)
}

/** Schedule the work for `atMs` and forget earlier losses. */
export function schedule(item: Leasable, atMs: number): void {
  item.misses = 0
  if (isRunning(item)) item.isWantedAgain = true
  else item.dueMs = atMs
}

export function hasLapsed(item: Leasable, nowMs: number): boolean {
  return item.untilMs !== undefined && item.untilMs <= nowMs
}

/** @returns the next time at which a lease may expire or work may start; Infinity if none */
export function nextLookMs(items: Iterable<Leasable>, { runningMax }: LeaseTerms): number {
  let running = 0
  let lapse = Number.POSITIVE_INFINITY
  let due = Number.POSITIVE_INFINITY
  for (const item of items) {
    if (item.untilMs !== undefined) {
      running++
      lapse = Math.min(lapse, item.untilMs)
    } else if (item.isReady) due = Math.min(due, item.dueMs)
  }
  return running >= runningMax ? lapse : Math.min(lapse, due)
}
