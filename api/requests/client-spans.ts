import { context, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import type { StoreRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import { bucketOf } from '../../model/key.ts'
import { isSampled, parseTraceparent, traceparentOf } from '../../runtime/tracing/trace-context.ts'
import { StoreError } from './errors.ts'

/** The client's span for a request. */
export interface ClientSpan {
  /** Trace context to send with the request; undefined if the span is not recorded. */
  readonly traceparent: string | undefined
  end(error?: unknown): void
}

/**
 * Starts a child of the active span, using the OpenTelemetry SDK that the program has registered.
 * @param parentTraceparent trace context of a span to use as the parent instead
 */
export function beginClientSpan({ kind, key }: StoreRequest, parentTraceparent: string | undefined): ClientSpan {
  const parent = parentTraceparent === undefined ? undefined : parseTraceparent(parentTraceparent)
  const bucket = bucketOf(key)
  const attributes = { 'db.system.name': 'carillon', 'db.operation.name': kind, 'db.namespace': bucket }
  const span = trace
    .getTracer('carillon')
    .startSpan(
      `${kind} ${bucket}`,
      { kind: SpanKind.CLIENT, attributes },
      parent === undefined ? context.active() : trace.setSpanContext(ROOT_CONTEXT, parent)
    )
  const own = span.spanContext()
  return {
    // Requests without a trace context take the fast path.
    traceparent: trace.isSpanContextValid(own) && isSampled(own) ? traceparentOf(own) : undefined,
    end(error) {
      if (error !== undefined) {
        span.setAttribute('error.type', error instanceof StoreError ? error.code : 'internal')
        span.setStatus({ code: SpanStatusCode.ERROR, message: (error as Error).message })
      }
      span.end()
    }
  }
}
