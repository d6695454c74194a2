import { type DiskGrowth, FigureHistory, type HistoryShown } from '../../model/history/figure-history.ts'
import { backgroundBetween, figuresBetween, type HostTotals, noTotals } from '../../model/history/host-totals.ts'
import { limits } from '../../model/limits.ts'
import type { Cancellable, Clock } from '../../runtime/time/clock.ts'
import { type Metrics, silentMetrics } from '../../runtime/metrics/metrics.ts'

/** Samples the figures of this host at a fixed interval, and keeps the last hour of samples. */
export class HostHistory {
  readonly #clock: Clock
  readonly #totals: () => Promise<HostTotals>
  readonly #history = new FigureHistory(limits.historySamplesMax, limits.historyIntervalMs)
  readonly #startedMs: number
  /** Totals at the end of the last interval, and of the one before it. */
  #last: HostTotals
  #beforeLast: HostTotals
  /** The latest measurement between samples, shared by callers that ask at about the same time. */
  #live: { readonly askedMs: number; readonly totals: Promise<HostTotals> } | undefined
  #timer: Cancellable | undefined
  #isClosed = false

  /** @param totals may be slow if a thread does not answer */
  constructor(clock: Clock, totals: () => Promise<HostTotals>, metrics: Metrics = silentMetrics) {
    this.#clock = clock
    const full =
      'Time until the disk reaches its high-water mark, at the rate of the last hour or of an outage; +Inf if it is not filling up'
    metrics.observe('disk_full_seconds', full, () => this.diskFullSeconds)
    this.#totals = totals
    this.#startedMs = clock.now()
    this.#last = this.#beforeLast = noTotals(this.#startedMs)
    this.#scheduleSample()
  }

  shown(samplesMax: number): HistoryShown {
    return this.#history.shown(samplesMax)
  }

  /** The last few seconds as one interval. It is at least `historyLiveMsMin` long, and at most one sampling interval longer. */
  async live(): Promise<HistoryShown> {
    const { historyIntervalMs, historyLiveMsMin } = limits
    const nowMs = this.#clock.now()
    if (this.#live === undefined || nowMs - this.#live.askedMs >= historyLiveMsMin / 2)
      this.#live = { askedMs: nowMs, totals: this.#totals() }
    const totals = await this.#live.totals
    const from = totals.atMs - this.#last.atMs >= historyLiveMsMin ? this.#last : this.#beforeLast
    const lengthMs = Math.round(totals.atMs - from.atMs)
    const interval = new FigureHistory(1, historyIntervalMs)
    if (lengthMs > 0) interval.add(this.#clock.wallMs(), lengthMs, figuresBetween(from, totals))
    const background = backgroundBetween(from, lengthMs > 0 ? totals : from)
    return { ...interval.shown(1), background, ...this.#history.forecast }
  }

  /** @param refusesWrites whether the disk is above its high-water mark */
  async read(samplesMax: number, isLive: boolean, refusesWrites = false): Promise<HistoryShown> {
    const shown = isLive ? await this.live() : this.shown(samplesMax)
    return refusesWrites ? { ...shown, disk_refuses_writes: true } : shown
  }

  /** See `FigureHistory`. */
  get diskFullSeconds(): number {
    return this.#history.diskFullSeconds
  }

  get diskGrowth(): DiskGrowth {
    return this.#history.forecast.disk_growth
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  /** Intervals end at multiples of their length since the start, however long a sample takes. */
  #scheduleSample(): void {
    const { historyIntervalMs } = limits
    const passedMs = (this.#clock.now() - this.#startedMs) % historyIntervalMs
    this.#timer = this.#clock.after(historyIntervalMs - passedMs, () => void this.#sample())
  }

  async #sample(): Promise<void> {
    const totals = await this.#totals()
    if (this.#isClosed) return
    const lengthMs = Math.round(totals.atMs - this.#last.atMs)
    if (lengthMs > 0) {
      this.#history.add(this.#clock.wallMs(), lengthMs, figuresBetween(this.#last, totals))
      this.#beforeLast = this.#last
      this.#last = totals
    }
    this.#scheduleSample()
  }
}
