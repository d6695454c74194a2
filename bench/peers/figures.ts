import type { Histogram } from 'hdr-histogram-js'

/** Figures of one round. A ratio compares them with another system's round of the same number. */
export interface RoundFigures {
  readonly throughput: number
  readonly p50_ms: number
  readonly p99_ms: number
  /** CPU time of all processes; null if unknown. */
  readonly cpu_us_per_op: number | null
  /** CPU time of all processes except the client; null if unknown. */
  readonly servers_cpu_us_per_op: number | null
}

/** The element whose figure is the median; the lower of the middle two if the count is even. */
export function medianBy<T>(list: readonly T[], figure: (each: T) => number): T {
  if (list.length === 0) throw new RangeError('an empty list has no median')
  return list.toSorted((a, b) => figure(a) - figure(b))[Math.floor((list.length - 1) / 2)]!
}

/** @returns milliseconds; 0 if nothing was recorded */
export function percentileMs(latencies: Histogram, percentile: number): number {
  return latencies.totalCount === 0 ? 0 : Math.round(latencies.getValueAtPercentile(percentile)) / 1000
}

/** The upper of the middle two if the count is even; NaN if there are no values. */
export function median(values: readonly number[]): number {
  return values.toSorted((one, other) => one - other)[values.length >> 1] ?? Number.NaN
}
