/**
 * Metrics of a thread. An actor obtains its handles once, at its start. Counting an event is then a single addition, without a
 * lookup. Labels must have few, bounded values (kind, outcome, reason), never keys or ids.
 */
export type Labels = Readonly<Record<string, string>>

export interface Counter {
  /** @param amount ≥ 0; default 1 */
  add(amount?: number): void
}

export interface Gauge {
  set(value: number): void
  add(amount: number): void
}

export interface Histogram {
  record(value: number): void
}

/** How a gauge is treated outside its thread. */
export interface GaugeOptions {
  /** How the values of several threads are combined for the host. Default: 'sum'. */
  readonly over?: 'sum' | 'max' | 'min'
  /**
   * Counter to which the gauge's last value is added when its thread ends. For items that the next thread finds on the disk and
   * counts again. So created = done + pending holds across both threads.
   */
  readonly endsIn?: string
}

export interface Metrics {
  /** @param name without the product's prefix, ending in `_total` */
  counter(name: string, help: string, labels?: Labels): Counter
  gauge(name: string, help: string, labels?: Labels, options?: GaugeOptions): Gauge
  /**
   * A value that is read only when metrics are collected. It is a counter if its name ends in `_total`, else a gauge. A new
   * reader of a series replaces the previous one, whose count is kept. If `read` throws, its last result counts.
   */
  observe(name: string, help: string, read: () => number, labels?: Labels, options?: GaugeOptions): void
  /** @param bounds upper bounds of the buckets, ascending; a last bucket without a bound is added */
  histogram(name: string, help: string, bounds: readonly number[], labels?: Labels): Histogram
}

/** Buckets for durations in seconds, 50 µs to 10 s. */
export const durationBounds: readonly number[] = Object.freeze([
  0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10
])

/** Maximum number of series for one name. More indicate a label with unbounded values. */
export const metricSeriesMax = 256

/**
 * Plain data, so that it can be sent between threads. Counters and histograms of several threads are added up; gauges are
 * combined as specified.
 */
export interface MetricSnapshot extends GaugeOptions {
  readonly name: string
  readonly help: string
  readonly type: 'counter' | 'gauge' | 'histogram'
  /** Histograms only. */
  readonly bounds?: readonly number[]
  readonly series: readonly SeriesSnapshot[]
}

export interface SeriesSnapshot {
  readonly labels: Labels
  /** For a counter or gauge: its value. For a histogram: the sum of the recorded values. */
  readonly value: number
  /** Histograms only: number of values in each bucket, not cumulative. There is one more bucket than bounds. */
  readonly buckets?: readonly number[]
}

class Value implements Counter, Gauge {
  value = 0
  read: (() => number) | undefined = undefined
  lastRead = 0
  /** Never throws. Readers of files fail while no descriptor is free, and measuring must not end a thread. */
  measure(): number {
    try {
      return (this.lastRead = this.read!())
    } catch {
      return this.lastRead
    }
  }
  add(amount = 1): void {
    this.value += amount
  }
  set(value: number): void {
    this.value = value
  }
}

class Buckets implements Histogram {
  value = 0
  readonly bounds: readonly number[]
  readonly counts: number[]
  constructor(bounds: readonly number[]) {
    // A copy, because V8 reads frozen arrays slowly.
    this.bounds = [...bounds]
    this.counts = new Array<number>(bounds.length + 1).fill(0)
  }
  record(value: number): void {
    this.value += value
    let low = 0
    let high = this.bounds.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (value <= this.bounds[middle]!) high = middle
      else low = middle + 1
    }
    this.counts[low] = this.counts[low]! + 1
  }
}

interface Family {
  readonly help: string
  readonly type: MetricSnapshot['type']
  readonly bounds: readonly number[] | undefined
  readonly options: GaugeOptions
  readonly series: Map<string, { readonly labels: Labels; readonly handle: Value | Buckets }>
}

/** The metrics of one thread. */
export class MetricRegistry implements Metrics {
  readonly #families = new Map<string, Family>()

  counter(name: string, help: string, labels: Labels = {}): Counter {
    return this.#handle('counter', name, help, labels, undefined) as Value
  }

  gauge(name: string, help: string, labels: Labels = {}, options: GaugeOptions = {}): Gauge {
    return this.#handle('gauge', name, help, labels, undefined, options) as Value
  }

  observe(name: string, help: string, read: () => number, labels: Labels = {}, options: GaugeOptions = {}): void {
    const type = name.endsWith('_total') ? 'counter' : 'gauge'
    const value = this.#handle(type, name, help, labels, undefined, options) as Value
    if (type === 'counter' && value.read !== undefined && value.read !== read) {
      value.value += value.measure()
      value.lastRead = 0
    }
    value.read = read
  }

  histogram(name: string, help: string, bounds: readonly number[], labels: Labels = {}): Histogram {
    return this.#handle('histogram', name, help, labels, bounds) as Buckets
  }

  snapshot(): MetricSnapshot[] {
    const all: MetricSnapshot[] = []
    for (const [name, family] of this.#families) {
      const series: SeriesSnapshot[] = []
      for (const { labels, handle } of family.series.values()) {
        if (handle instanceof Buckets) series.push({ labels, value: handle.value, buckets: handle.counts.slice() })
        else series.push({ labels, value: valueOf(handle, family.type) })
      }
      const { help, type, bounds, options } = family
      all.push({ name, help, type, ...options, ...(bounds === undefined ? {} : { bounds }), series })
    }
    return all
  }

  #handle(
    type: Family['type'],
    name: string,
    help: string,
    labels: Labels,
    bounds: readonly number[] | undefined,
    options: GaugeOptions = {}
  ): Value | Buckets {
    let family = this.#families.get(name)
    if (family === undefined) {
      family = { help, type, bounds, options, series: new Map() }
      this.#families.set(name, family)
    } else if (family.type !== type) {
      throw new TypeError(`the metric ${name} is already a ${family.type}, not a ${type}`)
    }
    const key = JSON.stringify(Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1)))
    const known = family.series.get(key)
    if (known !== undefined) return known.handle
    if (family.series.size >= metricSeriesMax) {
      throw new RangeError(`the metric ${name} already has ${metricSeriesMax} series: use labels with bounded values`)
    }
    const handle = type === 'histogram' ? new Buckets(family.bounds ?? []) : new Value()
    family.series.set(key, { labels: { ...labels }, handle })
    return handle
  }
}

function valueOf(handle: Value, type: Family['type']): number {
  if (handle.read === undefined) return handle.value
  return type === 'counter' ? handle.value + handle.measure() : handle.measure()
}

const nothing = Object.freeze({ add() {}, set() {}, record() {} })

/** For callers that do not collect metrics. */
export const silentMetrics: Metrics = Object.freeze({
  counter: () => nothing,
  gauge: () => nothing,
  observe() {},
  histogram: () => nothing
})
