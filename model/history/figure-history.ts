import { type Background, type HistoryFigure, historyFigures, type IntervalFigures } from './host-totals.ts'

/** Minimum length of the history. In a shorter one, a file that is written once would look like steady growth. */
const secondsMin = 600

/**
 * Estimates by linear regression how much the values grow in a second. NaN if the history is too short.
 * @param times in seconds, ascending
 */
function growthOf(times: readonly number[], values: readonly number[]): number {
  if (spanOf(times) < secondsMin) return Number.NaN
  const meanOf = (all: readonly number[]): number => all.reduce((sum, value) => sum + value, 0) / all.length
  const [meanTime, meanValue] = [meanOf(times), meanOf(values)]
  let covariance = 0
  let variance = 0
  for (const [at, time] of times.entries()) {
    covariance += (time - meanTime) * (values[at]! - meanValue)
    variance += (time - meanTime) ** 2
  }
  return covariance / variance
}

function spanOf(times: readonly number[]): number {
  return (times.at(-1) ?? 0) - (times[0] ?? 0)
}

/**
 * How long the disk will take to fill up. Infinity if usage is not growing.
 * @param used bytes in use at these times
 */
export function secondsUntilFull(times: readonly number[], used: readonly number[], bytes: number): number {
  const bytesPerSecond = growthOf(times, used)
  return bytesPerSecond > 0 ? Math.max(0, bytes - used.at(-1)!) / bytesPerSecond : Number.POSITIVE_INFINITY
}

/** What the forecast for a disk rests on. The rates are null in the first ten minutes. */
export interface DiskGrowth {
  readonly observed_seconds: number
  /** Growth of all files on the disk, and of the host's own. */
  readonly used_bytes_per_second: number | null
  readonly data_bytes_per_second: number | null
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
  /** Earlier releases leave it out. */
  readonly disk_growth?: DiskGrowth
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
    return {
      interval_seconds: this.#intervalMs / 1_000,
      times: latest(this.#endMs).map(ms => rounded(ms / 1_000)!),
      seconds: latest(this.#lengthMs).map(ms => rounded(ms / 1_000)!),
      figures: Object.fromEntries(
        [...this.#figures].map(([name, values]) => [name, latest(values).map(rounded)])
      ) as unknown as HistoryShown['figures'],
      ...this.forecast
    }
  }

  get forecast(): Required<Pick<HistoryShown, 'disk_full_seconds' | 'disk_growth'>> {
    const fullSeconds = this.diskFullSeconds
    const used = this.#measured('disk_used_bytes')
    return {
      disk_full_seconds: Number.isFinite(fullSeconds) ? Math.round(fullSeconds) : null,
      disk_growth: {
        observed_seconds: Math.floor(spanOf(used[0])),
        used_bytes_per_second: rounded(growthOf(...used)),
        data_bytes_per_second: rounded(growthOf(...this.#measured('data_bytes')))
      }
    }
  }

  /** Time until the disk is full at the rate of the last hour. Infinity if it is not filling up, or the rate is not yet known. */
  get diskFullSeconds(): number {
    const [, sizes] = this.#measured('disk_bytes')
    return secondsUntilFull(...this.#measured('disk_used_bytes'), sizes.at(-1) ?? 0)
  }

  /** All values that a figure has, and their times in seconds. */
  #measured(name: HistoryFigure): [times: number[], values: number[]] {
    const count = Math.min(this.#added, this.#endMs.length)
    const values = this.#latest(this.#figures.get(name)!, count)
    const wasMeasured = (_: unknown, at: number): boolean => !Number.isNaN(values[at])
    // Times are sums of interval lengths, because the wall clock may jump.
    let elapsedMs = 0
    const times = this.#latest(this.#lengthMs, count).map(ms => (elapsedMs += ms) / 1_000)
    return [times.filter(wasMeasured), values.filter(wasMeasured)]
  }

  #latest(values: Float64Array, count: number): number[] {
    return Array.from({ length: count }, (_, index) => values[(this.#added - count + index) % values.length]!)
  }
}

/** Three decimals keep the text short, yet are precise enough to recover the original count from a rate. */
function rounded(value: number): number | null {
  return Number.isNaN(value) ? null : Math.round(value * 1_000) / 1_000
}
