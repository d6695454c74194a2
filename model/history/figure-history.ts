import { type Background, type HistoryFigure, historyFigures, type IntervalFigures } from './host-totals.ts'

/** Minimum length of the history. In a shorter one, a file that is written once would look like steady growth. */
const secondsMin = 600

/**
 * Estimates by linear regression how long the disk will take to fill up. Infinity if usage is not growing.
 * @param times in seconds, ascending
 * @param used bytes in use at these times
 */
export function secondsUntilFull(times: readonly number[], used: readonly number[], bytes: number): number {
  const last = times.length - 1
  if (last < 1 || times[last]! - times[0]! < secondsMin) return Number.POSITIVE_INFINITY
  const meanOf = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length
  const [meanTime, meanUsed] = [meanOf(times), meanOf(used)]
  let covariance = 0
  let variance = 0
  for (const [at, time] of times.entries()) {
    covariance += (time - meanTime) * (used[at]! - meanUsed)
    variance += (time - meanTime) ** 2
  }
  const bytesPerSecond = covariance / variance
  return bytesPerSecond > 0 ? Math.max(0, bytes - used[last]!) / bytesPerSecond : Number.POSITIVE_INFINITY
}

/** The latest figures of a host, as `/api/v1/history` shows them: one array for each figure, oldest first. */
export interface HistoryShown {
  readonly interval_seconds: number
  /** End of each interval, in seconds since 1970. */
  readonly times: readonly number[]
  /** Length of each interval. An interval is longer if the host was frozen during it. */
  readonly seconds: readonly number[]
  readonly figures: Readonly<Record<HistoryFigure, readonly (number | null)[]>>
  /** Time until the disk is full at the rate of the last hour; null if it is not filling up. */
  readonly disk_full_seconds: number | null
  /** Set while the disk is above its high-water mark, and clients may only delete. */
  readonly disk_refuses_writes?: true
  /** Only for the latest seconds: see `backgroundBetween`. Earlier releases leave it out. */
  readonly background?: Background
}

/** Keeps a fixed number of intervals; a new one replaces the oldest. Its memory is allocated once. */
export class FigureHistory {
  readonly #intervalMs: number
  readonly #endMs: Float64Array
  readonly #lengthMs: Float64Array
  readonly #figures: ReadonlyMap<HistoryFigure, Float64Array>
  /** Total number of intervals added so far. */
  #added = 0

  constructor(samplesMax: number, intervalMs: number) {
    this.#intervalMs = intervalMs
    this.#endMs = new Float64Array(samplesMax)
    this.#lengthMs = new Float64Array(samplesMax)
    this.#figures = new Map(historyFigures.map(name => [name, new Float64Array(samplesMax)]))
  }

  /** @param endMs wall clock */
  add(endMs: number, lengthMs: number, figures: IntervalFigures): void {
    const at = this.#added % this.#endMs.length
    this.#endMs[at] = endMs
    this.#lengthMs[at] = lengthMs
    for (const [name, values] of this.#figures) values[at] = figures[name]
    this.#added++
  }

  /** @param samplesMax maximum number of intervals; the latest are returned */
  shown(samplesMax: number): HistoryShown {
    const count = Math.min(this.#added, this.#endMs.length, samplesMax)
    const latest = (values: Float64Array): number[] => this.#latest(values, count)
    const fullSeconds = this.diskFullSeconds
    return {
      interval_seconds: this.#intervalMs / 1_000,
      times: latest(this.#endMs).map(ms => rounded(ms / 1_000)!),
      seconds: latest(this.#lengthMs).map(ms => rounded(ms / 1_000)!),
      figures: Object.fromEntries(
        [...this.#figures].map(([name, values]) => [name, latest(values).map(rounded)])
      ) as unknown as HistoryShown['figures'],
      disk_full_seconds: Number.isFinite(fullSeconds) ? Math.round(fullSeconds) : null
    }
  }

  /** Time until the disk is full at the rate of the last hour. Infinity if it is not filling up, or the rate is not yet known. */
  get diskFullSeconds(): number {
    const count = Math.min(this.#added, this.#endMs.length)
    const used = this.#latest(this.#figures.get('disk_used_bytes')!, count)
    const wasMeasured = (_: unknown, at: number): boolean => !Number.isNaN(used[at])
    // Times are sums of interval lengths, because the wall clock may jump.
    let elapsedMs = 0
    const times = this.#latest(this.#lengthMs, count).map(ms => (elapsedMs += ms) / 1_000)
    const bytes = this.#latest(this.#figures.get('disk_bytes')!, count).filter(wasMeasured).at(-1) ?? 0
    return secondsUntilFull(times.filter(wasMeasured), used.filter(wasMeasured), bytes)
  }

  #latest(values: Float64Array, count: number): number[] {
    return Array.from({ length: count }, (_, index) => values[(this.#added - count + index) % values.length]!)
  }
}

/** Three decimals keep the text short, yet are precise enough to recover the original count from a rate. */
function rounded(value: number): number | null {
  return Number.isNaN(value) ? null : Math.round(value * 1_000) / 1_000
}
