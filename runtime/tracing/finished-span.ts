import type { SpanContext } from '@opentelemetry/api'

/** A finished step of a traced request. */
export interface FinishedSpan {
  readonly span: SpanContext
  /** Id of the parent span; '' for the root of the trace. */
  readonly parentId: string
  readonly name: string
  readonly kind: 'internal' | 'server' | 'client'
  /** Monotonic milliseconds, on the clock of its thread. */
  readonly startMs: number
  readonly endMs: number
  /** Named according to OpenTelemetry's semantic conventions. They never include stored keys or values. */
  readonly attributes: Readonly<Record<string, string | number | boolean>>
  /** Why the step failed; '' if it succeeded. */
  readonly trouble: string
  /** Text that the caller's tracing system wants back; '' if there is none. */
  readonly tracestate?: string | undefined
}

/** Takes the finished spans of a thread, to export them later. */
export interface SpanSink {
  add(span: FinishedSpan): void
}
