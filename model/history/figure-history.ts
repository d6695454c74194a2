import { type Background, type HistoryFigure, historyFigures, type IntervalFigures } from './host-totals.ts'

/** Minimum length of the history. In a shorter one, a file that is written once would look like steady growth. */
const secondsMin = 600
/**
 * A disk may fill within that time while a host is down. So `secondsMin` of an outage are enough for a forecast that reaches at most
 * `reachMax` times as far as the outage has lasted.
 */
const early = Object.freeze({ secondsMin: 20, reachMax: 20 })
/** A shorter outage, such as a restart, hardly changes the growth of an hour. */
const outageSecondsMin = 120

/**
 * Estimates by linear regression how much the values grow in a second. NaN if the history is too short.
 * @param times in seconds, ascending
 */
function growthOf(times: readonly number[], values: readonly number[], spanMin: number): number {
  if (spanOf(times) < spanMin) return Number.NaN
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
export function secondsUntilFull(times: readonly number[], used: readonly number[], bytes: number, spanMin = secondsMin): number {
  const bytesPerSecond = growthOf(times, used, spanMin)
  return bytesPerSecond > 0 ? Math.max(0, bytes - used.at(-1)!) / bytesPerSecond : Number.POSITIVE_INFINITY
}

/** What the forecast for a disk rests on. The rates are null until enough has been observed, usually for ten minutes. */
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
  /** See `FigureHistory.forecast`; null if the disk is not filling up. */
  readonly disk_full_seconds: number | null
  /** Earlier releases leave it out. */
  readonly disk_growth?: DiskGrowth
  /** Set while the disk is above its high-water mark, and clients may only delete. */
  readonly disk_refuses_writes?: true
  /** Only for the latest seconds: see `backgroundBetween`. Earlier releases leave it out. */
  readonly background?: Background
}

type Forecast = Required<Pick<HistoryShown, 'disk_full_seconds' | 'disk_growth'>>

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

  /**
   * When the disk reaches its high-water mark, at the rate of the last hour. Nothing is erased while a host is down, so the rate is
   * measured again when an outage begins or ends.
   */
  get forecast(): Forecast {
    const [times, down] = [this.#times(), this.#all('hosts_down').map(count => count > 0)]
    const last = down.lastIndexOf(true)
    if (last < 0) return this.#forecastFrom(0)
    const first = down.lastIndexOf(false, last) + 1
    const outageSeconds = times[last]! - times[first]!
    if (last < down.length - 1) return this.#forecastFrom(outageSeconds < outageSecondsMin ? 0 : last + 1)
    const ofOutage = this.#forecastFrom(first, early.secondsMin)
    const isSoon = (ofOutage.disk_full_seconds ?? Number.POSITIVE_INFINITY) <= early.reachMax * outageSeconds
    return isSoon || outageSeconds >= secondsMin ? ofOutage : this.#forecastFrom(0)
  }

  /** Infinity if the disk is not filling up, or the rate is not yet known. */
  get diskFullSeconds(): number {
    return this.forecast.disk_full_seconds ?? Number.POSITIVE_INFINITY
  }

  /** @param first index of the oldest interval that counts */
  #forecastFrom(first: number, spanMin = secondsMin): Forecast {
    const times = this.#times()
    const measured = (values: readonly number[]): [times: number[], values: number[]] => {
      const counts = (_: unknown, at: number): boolean => at >= first && !Number.isNaN(values[at])
      return [times.filter(counts), values.filter(counts)]
    }
    const [sizes, used, room] = [this.#all('disk_bytes'), this.#all('disk_used_bytes'), this.#all('disk_room_bytes')]
    // Unlike the room, what is taken keeps its trend when the disk is enlarged.
    const taken = measured(room.every(Number.isNaN) ? used : sizes.map((bytes, at) => bytes - room[at]!))
    const fullSeconds = secondsUntilFull(...taken, measured(sizes)[1].at(-1) ?? 0, spanMin)
    return {
      disk_full_seconds: Number.isFinite(fullSeconds) ? Math.round(fullSeconds) : null,
      disk_growth: {
        observed_seconds: Math.floor(spanOf(taken[0])),
        used_bytes_per_second: rounded(growthOf(...measured(used), spanMin)),
        data_bytes_per_second: rounded(growthOf(...measured(this.#all('data_bytes')), spanMin))
      }
    }
  }

  /** The end of each interval in seconds. These are sums of their lengths, because the wall clock may jump. */
  #times(): number[] {
    let elapsedMs = 0
    return this.#latest(this.#lengthMs, Math.min(this.#added, this.#endMs.length)).map(ms => (elapsedMs += ms) / 1_000)
  }

  #all(name: HistoryFigure): number[] {
    return this.#latest(this.#figures.get(name)!, Math.min(this.#added, this.#endMs.length))
  }

  #latest(values: Float64Array, count: number): number[] {
    return Array.from({ length: count }, (_, index) => values[(this.#added - count + index) % values.length]!)
  }
}

/** Three decimals keep the text short, yet are precise enough to recover the original count from a rate. */
function rounded(value: number): number | null {
  return Number.isNaN(value) ? null : Math.round(value * 1_000) / 1_000
}
