const share = 0.95
const hedgeMsMin = 10
const hedgeMsMax = 500
/** How far one reply may move the estimate, as a fraction of it. */
const step = 0.05

/**
 * Estimates how long replicas take to answer a read: a running 95th percentile in a single number. A slower reply raises it by
 * 19 times as much as a faster one lowers it, so it settles where one reply in 20 is slower.
 * @see Dean, Barroso: The Tail at Scale (CACM 2013): hedged requests; Robbins, Monro: A Stochastic Approximation Method (1951)
 */
export class ReplyTimes {
  #usualMs: number

  /** @param usualMs initial estimate */
  constructor(usualMs: number) {
    this.#usualMs = usualMs
  }

  record(tookMs: number): void {
    const usual = this.#usualMs
    this.#usualMs =
      tookMs > usual ? Math.min(hedgeMsMax, usual * (1 + step * share)) : Math.max(0.1, usual * (1 - step * (1 - share)))
  }

  /** 95 of 100 reads take less than this. */
  get usualMs(): number {
    return this.#usualMs
  }

  /** If a read has not completed after this time, it asks further replicas. */
  get hedgeMs(): number {
    return Math.max(hedgeMsMin, this.#usualMs)
  }

  /** A list waits longer. All its gets would start over and ask every owner, which a busy host cannot afford for one list in 20. */
  get listHedgeMs(): number {
    return Math.max(hedgeMsMin, 2 * this.#usualMs)
  }
}

/** When a fallback replaces an owner that has not answered: after a quarter of the remaining time, within 50 to 500 ms. */
export function fallbackAtOf(nowMs: number, deadlineMs: number): number {
  return nowMs + Math.min(fallbackMsMax, Math.max(fallbackMsMin, (deadlineMs - nowMs) / 4))
}

const fallbackMsMin = 50
const fallbackMsMax = 500
