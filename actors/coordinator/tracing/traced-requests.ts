import { bucketOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { FinishedSpan, SpanSink } from '../../../runtime/tracing/finished-span.ts'
import { type EndedRequest, isOver } from './kept-request.ts'
import type { RequestPart } from './request-spans.ts'
import type { RequestTrace } from './request-trace.ts'

interface TracedRequest {
  readonly request: EndedRequest
  readonly trace: RequestTrace
  /** Time until the reply, in milliseconds. */
  readonly ms: number
}

/** Exports the spans of a traced request once its replicas have answered, including those that answer after the reply. */
export class TracedRequests {
  readonly #sink: SpanSink | undefined
  #open: TracedRequest[] = []

  constructor(sink: SpanSink | undefined) {
    this.#sink = sink
  }

  /** Whether `settle` has to be called again. */
  get isFollowing(): boolean {
    return this.#open.length > 0
  }

  follow(request: EndedRequest, trace: RequestTrace, ms: number): void {
    const traced = { request, trace, ms }
    if (this.#open.length < limits.tracedRequestsMax) this.#open.push(traced)
    else this.#export(traced, request.begunMs + ms)
  }

  /** Called once a tick while requests are in flight. */
  settle(nowMs: number): void {
    if (this.#open.length === 0) return
    const waiting: TracedRequest[] = []
    for (const traced of this.#open) {
      if (isOver(traced.request, traced.ms, nowMs)) this.#export(traced, nowMs)
      else waiting.push(traced)
    }
    this.#open = waiting
  }

  #export({ request, trace, ms }: TracedRequest, nowMs: number): void {
    const { operation, key, begunMs, queuedMs = 0, fault, parts } = request
    if (this.#sink === undefined || trace.span === undefined) return
    const bucket = bucketOf(key)
    const about = { 'db.system.name': 'carillon', 'db.operation.name': operation, 'db.namespace': bucket }
    this.#sink.add({
      span: trace.span,
      parentId: trace.isRoot ? '' : trace.parent.spanId,
      name: `${operation} ${bucket}`,
      kind: 'server',
      startMs: (parts[0]?.slots.startedMs ?? begunMs + ms) - queuedMs,
      endMs: begunMs + ms,
      attributes: fault === undefined ? about : { ...about, 'error.type': fault.code },
      trouble: fault?.detail ?? ''
    })
    for (const part of parts) for (const span of replicaSpans(part, trace, nowMs)) this.#sink.add(span)
  }
}

/** A span for each replica that was asked. */
function* replicaSpans({ step, slots }: RequestPart, trace: RequestTrace, nowMs: number): Generator<FinishedSpan> {
  for (let slot = 0; slot < slots.count; slot++) {
    const replica = slots.replicaAt(slot)
    if (replica === undefined || slots.is(slot, 'idle') || !replica.isReachable) continue
    const endedMs = slots.endedMsOf(slot)
    const trouble = endedMs === undefined ? 'no answer' : slots.is(slot, 'failed') ? slots.troubleOf(slot) || 'failed' : ''
    yield {
      span: trace.spanOf(slots.operation, slot),
      parentId: trace.span!.spanId,
      name: `${step} ${replica.host.name}`,
      kind: 'client',
      startMs: slots.startedMs + slots.askedMsOf(slot),
      endMs: endedMs === undefined ? nowMs : slots.startedMs + endedMs,
      attributes: {
        'server.address': replica.host.name,
        'carillon.replica.role': replica.isFallback ? 'fallback' : replica.isPresent ? 'primary' : 'joining',
        'carillon.replica.hedge': slots.isHedge(slot)
      },
      trouble
    }
  }
}
