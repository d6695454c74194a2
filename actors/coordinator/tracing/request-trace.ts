import type { SpanContext } from '@opentelemetry/api'
import { hostOf } from '../../../bus/bus.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { SpanSink } from '../../../runtime/tracing/finished-span.ts'
import {
  isSampled,
  namedSpanContext,
  newSpanContext,
  parseTraceparent,
  traceparentOf
} from '../../../runtime/tracing/trace-context.ts'
import type { StoreRequest } from '../coordinator-protocol.ts'

/** The trace that a request belongs to, and the coordinator's own span in it. */
export class RequestTrace {
  /** The `traceparent` that the request arrived with. */
  readonly traceparent: string
  readonly parent: SpanContext
  /** Whether the trace starts here, in which case `parent` is not a real span. */
  readonly isRoot: boolean
  /** The coordinator's span; undefined if the caller records no spans, or this host exports none. */
  readonly span: SpanContext | undefined

  constructor(parent: SpanContext, isRoot: boolean, span: SpanContext | undefined) {
    this.traceparent = traceparentOf(parent)
    this.parent = parent
    this.isRoot = isRoot
    this.span = span
  }

  /** The coordinator's span for the replica in a slot of an operation. */
  spanOf(operation: number, slot: number): SpanContext {
    return namedSpanContext(this.span ?? this.parent, `${operation}/${slot}`)
  }

  /** Trace context for the message to the replica in a slot of an operation. */
  traceparentFor(operation: number, slot: number): string {
    return this.span === undefined ? this.traceparent : traceparentOf(this.spanOf(operation, slot))
  }
}

interface TracingContext extends Pick<Context, 'traceparent' | 'thread' | 'incarnation' | 'random'> {
  readonly resources: { readonly spans: SpanSink | undefined; readonly settings: { readonly traceShare: number } }
}

/**
 * The trace of a request, or undefined if it has none. The request must be the current message.
 * @param operation number of the next operation, which is unique in this incarnation
 */
export function traceOf(request: StoreRequest, operation: number, context: TracingContext): RequestTrace | undefined {
  const { traceparent, resources } = context
  const isRoot = traceparent === undefined
  if (isRoot && (resources.settings.traceShare === 0 || !shouldSample(request, context))) return undefined
  const parent = isRoot ? newTrace(context) : parseTraceparent(traceparent)
  if (parent === undefined) return undefined
  const isRecorded = resources.spans !== undefined && isSampled(parent)
  const name = `${context.thread} ${context.incarnation} ${operation}`
  return new RequestTrace(parent, isRoot, isRecorded ? namedSpanContext(parent, name) : undefined)
}

/** Samples only requests straight from a TypeScript client. Other doors and forwarding coordinators have already sampled. */
function shouldSample({ replyTo, hops }: StoreRequest, context: TracingContext): boolean {
  const { spans, settings } = context.resources
  const isFromClient = hops === 0 && hostOf(replyTo.address) === 'client'
  return spans !== undefined && isFromClient && context.random() < settings.traceShare
}

function newTrace(context: TracingContext): SpanContext {
  return newSpanContext({ below: bound => Math.floor(context.random() * bound) })
}
