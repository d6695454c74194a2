/** Shortest interval between two requests for the ring. It doubles for as long as the ring does not change. */
const intervalMsMin = 200
const intervalMsMax = 5_000

/** Reports that the ring may be outdated, at a limited rate. */
export class StaleRing {
  readonly #onStale: (() => void) | undefined
  #reportedAtMs = Number.NEGATIVE_INFINITY
  #intervalMs = 0

  constructor(onStale: (() => void) | undefined) {
    this.#onStale = onStale
  }

  doubted(nowMs: number): void {
    if (this.#onStale === undefined || nowMs - this.#reportedAtMs < this.#intervalMs) return
    this.#reportedAtMs = nowMs
    this.#intervalMs = Math.min(Math.max(this.#intervalMs * 2, intervalMsMin), intervalMsMax)
    this.#onStale()
  }

  /** The ring has changed. */
  learnt(): void {
    this.#intervalMs = Math.min(this.#intervalMs, intervalMsMin)
  }
}
