import type { Clock } from '../../runtime/time/clock.ts'

export const pagePairsMax = 512
const pagePairsMin = 16
const firstPairs = 64
/** How long a page should take: well below the time limit of its sources. */
const aimMs = 2_000

/** Fits the pages of one partition to the speed of its hosts, so that a slow disk gives small pages instead of time-outs. */
export class PageSize {
  readonly #clock: Clock
  #pairs = firstPairs

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get pairs(): number {
    return this.#pairs
  }

  /** @param page a request for `pairs` records that has just been sent */
  async timed<T>(page: Promise<T>): Promise<T> {
    const startMs = this.#clock.now()
    try {
      const read = await page
      const fitting = Math.floor((this.#pairs * aimMs) / Math.max(1, this.#clock.now() - startMs))
      this.#pairs = Math.max(pagePairsMin, Math.min(fitting, pagePairsMax))
      return read
    } catch (error) {
      this.#pairs = pagePairsMin
      throw error
    }
  }
}
