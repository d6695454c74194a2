import { type Context, context, ROOT_CONTEXT, type Span, trace } from '@opentelemetry/api'
import { parseTraceparent } from './trace-context.ts'

/**
 * Starts a span under the one that `traceparent` names, with the SDK registered in the process. Without an SDK it records nothing
 * and costs almost nothing.
 */
export function startSpan(name: string, traceparent: string | undefined): Span {
  const parent = traceparent === undefined ? undefined : parseTraceparent(traceparent)
  const above: Context = parent === undefined ? context.active() : trace.setSpanContext(ROOT_CONTEXT, parent)
  return trace.getTracer('carillon').startSpan(name, {}, above)
}
