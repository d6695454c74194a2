import type { SpanContext } from '@opentelemetry/api'
import type { FinishedSpan, SpanSink } from '../runtime/tracing/finished-span.ts'
import type { Random } from '../runtime/random.ts'
import { isSampled, newSpanContext, parseTraceparent, traceparentOf } from '../runtime/tracing/trace-context.ts'

/** @see https://www.w3.org/TR/trace-context/#tracestate-header, section 3.3.1.5: at least this many characters are passed on */
const tracestateCharactersMax = 512

export interface DoorTracesOptions {
  /** undefined: this host exports no spans, but passes trace contexts on. */
  readonly sink: SpanSink | undefined
  /** Fraction of requests to trace, among those that arrive without a trace context. */
  readonly share: number
  readonly random: Random
  /** Monotonic milliseconds, on the clock of the thread. */
  now(): number
}

/** How a request ended. */
export type DoorOutcome = Pick<FinishedSpan, 'name' | 'attributes' | 'trouble'>

/** The trace context of a request at a door, and the door's own span if it is exported. */
export interface DoorTrace {
  /** Id of the trace, which also identifies the request. */
  readonly id: string
  /** Trace context to forward with the request. */
  readonly traceparent: string
  end(outcome: DoorOutcome): void
}

/** Takes trace contexts from requests, or starts a trace for a fraction of the requests that have none. */
export class DoorTraces {
  readonly #options: DoorTracesOptions

  constructor(options: DoorTracesOptions) {
    this.#options = options
  }

  /**
   * @param traceparent as received with the request; an invalid one is ignored, as the standard demands
   * @param isRequest false for requests that are not worth a trace of their own, such as probes
   * @returns undefined if the request is not traced
   */
  begin(traceparent: string | undefined, tracestate: string | undefined, isRequest: boolean): DoorTrace | undefined {
    const { sink, share, random } = this.#options
    const parent = traceparent === undefined ? undefined : parseTraceparent(traceparent)
    if (parent !== undefined)
      return sink === undefined || !isSampled(parent)
        ? { id: parent.traceId, traceparent: traceparentOf(parent), end() {} }
        : this.#span(sink, newSpanContext(random, parent), parent.spanId, tracestate)
    if (sink === undefined || !isRequest || share === 0 || random.next() >= share) return undefined
    return this.#span(sink, newSpanContext(random), '', undefined)
  }

  #span(sink: SpanSink, span: SpanContext, parentId: string, tracestate: string | undefined): DoorTrace {
    const { now } = this.#options
    const startMs = now()
    const state = tracestate !== undefined && tracestate.length <= tracestateCharactersMax ? tracestate : undefined
    return {
      id: span.traceId,
      traceparent: traceparentOf(span),
      end: outcome => sink.add({ span, parentId, kind: 'server', startMs, endMs: now(), tracestate: state, ...outcome })
    }
  }
}
