import { limits } from '../../model/limits.ts'
import type { Cancellable, Clock } from '../../runtime/time/clock.ts'
import type { FinishedSpan, SpanSink } from '../../runtime/tracing/finished-span.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'

/** A receiver may reject some spans of every other batch, so that is logged once in this time. */
const rejectionLogMs = 3_600_000

/** The part of a batch that the receiver rejected. */
export interface Rejection {
  readonly count: number
  readonly reason: string
}

export interface SpanExporterOptions {
  /** Sends spans to the receiver. @throws {Error} if the receiver did not accept the request */
  send(spans: readonly FinishedSpan[]): Promise<Rejection | void>
  /** How the receiver is named in the log. */
  readonly receiver: string
  readonly clock: Clock
  readonly log: Log
  readonly metrics: Metrics
}

/**
 * Collects the finished spans of a thread and sends them in batches, one batch at a time. If the receiver is down or too slow,
 * spans are dropped and counted. Requests never wait for it.
 */
export class SpanExporter implements SpanSink {
  readonly #options: SpanExporterOptions
  readonly #exported: Counter
  readonly #dropped: Counter
  #waiting: FinishedSpan[] = []
  #sending: Promise<void> | undefined
  #timer: Cancellable | undefined
  #isFailing = false
  /** When the log last said that spans were rejected. */
  #rejectionLoggedMs = -Infinity
  #isClosed = false

  constructor(options: SpanExporterOptions) {
    const { metrics } = options
    this.#options = options
    this.#exported = metrics.counter('spans_exported_total', 'Spans of traced requests that the trace receiver accepted')
    this.#dropped = metrics.counter(
      'spans_dropped_total',
      'Spans that were dropped, because the trace receiver was down or slow, or rejected them'
    )
  }

  add(span: FinishedSpan): void {
    if (this.#isClosed || this.#waiting.length >= limits.spansWaitingMax) return this.#dropped.add()
    this.#waiting.push(span)
    this.#timer ??= this.#options.clock.after(limits.spansIntervalMs, () => void this.#flush())
  }

  /** Sends the remaining spans. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    await this.#sending
    if (!this.#isFailing) await this.#flush()
    this.#dropped.add(this.#waiting.length)
    this.#waiting = []
  }

  #flush(): Promise<void> {
    this.#sending ??= this.#sendAll().finally(() => {
      this.#sending = undefined
      this.#timer = undefined
      if (this.#waiting.length === 0 || this.#isClosed) return
      const pauseMs = this.#isFailing ? limits.spansPauseMs : limits.spansIntervalMs
      this.#timer = this.#options.clock.after(pauseMs, () => void this.#flush())
    })
    return this.#sending
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const spans = this.#waiting.splice(0, limits.spansBatchMax)
      try {
        const rejection = await this.#options.send(spans)
        const rejected = Math.min(rejection?.count ?? 0, spans.length)
        this.#exported.add(spans.length - rejected)
        this.#dropped.add(rejected)
        this.#logOutcome(undefined)
        if (rejection) this.#logRejection(rejection)
      } catch (error) {
        this.#dropped.add(spans.length)
        return this.#logOutcome((error as Error).message)
      }
    }
  }

  #logRejection({ count, reason }: Rejection): void {
    const { clock, log, receiver } = this.#options
    if (clock.now() - this.#rejectionLoggedMs < rejectionLogMs) return
    this.#rejectionLoggedMs = clock.now()
    log.warn({ receiver, rejected: count, reason }, 'the trace receiver is rejecting spans, so they are dropped')
  }

  /** Logs the first failure, and the first success after it. */
  #logOutcome(failure: string | undefined): void {
    const { log, receiver } = this.#options
    const isFailing = failure !== undefined
    if (isFailing === this.#isFailing) return
    this.#isFailing = isFailing
    if (isFailing) log.warn({ receiver, error: failure }, 'spans cannot be delivered to the trace receiver, so they are dropped')
    else log.info({ receiver }, 'the trace receiver accepts spans again')
  }
}
