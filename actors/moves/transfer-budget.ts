import type { TransferPace } from '../ring/ring-view.ts'

/** A smaller transfer does not show how fast a host is. */
const measuredBytesMin = 64 * 1024

/** The part of a data thread's time that moves get although requests wait. Higher: a move ends sooner, and delays them more. */
const assuredShares = Object.freeze({ usual: 1 / 6, paced: 1 / 3 })

/** See `Demand.assuredShare`. If an operator has set a rate, transfers may take more to reach it. */
export function assuredShareOf(work: string, pace: TransferPace | undefined): number {
  if (work === 'transfer' && (pace?.bytesPerSecond ?? 0) > 0) return assuredShares.paced
  return work === 'transfer' || work === 'strays' ? assuredShares.usual : 0
}

/** Limits how fast a host fetches partitions, and measures the actual speed. All times are from the thread's clock. */
export class TransferBudget {
  #pace: TransferPace | undefined
  /** Nothing is fetched before this time. */
  #dueMs = 0
  #bytes = 0
  #sinceMs = 0
  #heldMs = 0
  #measured = 0

  get bytes(): number {
    return this.#bytes
  }

  /** Speed of the last transfer, in bytes per second; 0 if none was measured. */
  get measuredBytesPerSecond(): number {
    return Math.round(this.#measured)
  }

  /** @param pace undefined: no limit */
  allow(pace: TransferPace | undefined): void {
    if (pace?.bytesPerSecond !== this.#pace?.bytesPerSecond) this.#dueMs = 0
    this.#pace = pace
  }

  begin(nowMs: number): void {
    this.#bytes = 0
    this.#heldMs = 0
    this.#sinceMs = nowMs
  }

  end(nowMs: number): void {
    const tookMs = nowMs - this.#sinceMs - this.#heldMs
    if (this.#bytes >= measuredBytesMin && tookMs > 0) this.#measured = (this.#bytes * 1000) / tookMs
  }

  /** @returns milliseconds until the next page may be requested; Infinity while the plan is paused */
  waitMs(nowMs: number): number {
    if (this.#pace?.isPaused === true) return Number.POSITIVE_INFINITY
    return Math.max(0, this.#dueMs - nowMs)
  }

  /** Counts a page that has arrived. */
  moved(bytes: number, nowMs: number): void {
    this.#bytes += bytes
    const bytesPerSecond = this.#pace?.bytesPerSecond ?? 0
    if (bytesPerSecond === 0) return
    const beforeMs = Math.max(nowMs, this.#dueMs)
    this.#dueMs = beforeMs + (bytes * 1000) / bytesPerSecond
    this.#heldMs += this.#dueMs - beforeMs
  }
}
