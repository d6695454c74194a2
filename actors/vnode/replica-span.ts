import type { SpanContext } from '@opentelemetry/api'
import type { Fault } from '../../model/fault.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import type { Context } from '../../runtime/actor.ts'
import type { SpanSink } from '../../runtime/tracing/finished-span.ts'
import { isSampled, namedSpanContext, parseTraceparent } from '../../runtime/tracing/trace-context.ts'

type SpanningContext = Pick<Context, 'traceparent' | 'recently' | 'now'> & {
  readonly resources: { readonly spans: SpanSink | undefined }
}

/** One replica's part in a traced request: reading a record, or writing one and flushing it. */
export class ReplicaSpan {
  readonly #sink: SpanSink
  readonly #parent: SpanContext
  readonly #operation: 'read' | 'write'
  readonly #key: Key
  readonly #context: SpanningContext
  readonly #startedMs: number
  /** When the record was read or merged, and the store was called. */
  readonly #storeMs: number

  /** @returns undefined if the current message is not part of an exported trace */
  static begin(operation: 'read' | 'write', key: Key, context: SpanningContext): ReplicaSpan | undefined {
    const { traceparent, resources } = context
    if (traceparent === undefined || resources.spans === undefined) return undefined
    const parent = parseTraceparent(traceparent)
    return parent === undefined || !isSampled(parent)
      ? undefined
      : new ReplicaSpan(resources.spans, parent, operation, key, context)
  }

  private constructor(sink: SpanSink, parent: SpanContext, operation: 'read' | 'write', key: Key, context: SpanningContext) {
    this.#sink = sink
    this.#parent = parent
    this.#operation = operation
    this.#key = key
    this.#context = context
    this.#startedMs = context.recently()
    this.#storeMs = context.now()
  }

  end(why?: Fault): void {
    const span = namedSpanContext(this.#parent, 'replica')
    const endMs = this.#context.now()
    const attributes = {
      'db.system.name': 'carillon',
      'db.operation.name': this.#operation,
      'db.namespace': bucketOf(this.#key),
      ...(why === undefined ? {} : { 'error.type': why.code })
    }
    const trouble = why?.detail ?? ''
    const name = `replica ${this.#operation}`
    const parentId = this.#parent.spanId
    this.#sink.add({ span, parentId, name, kind: 'server', startMs: this.#startedMs, endMs, attributes, trouble })
    const disk = { span: namedSpanContext(span, 'disk'), parentId: span.spanId, name: `disk ${this.#operation}` }
    this.#sink.add({ ...disk, kind: 'internal', startMs: this.#storeMs, endMs, attributes: {}, trouble })
  }
}
