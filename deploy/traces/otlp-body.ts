import type { FinishedSpan } from '../../runtime/tracing/finished-span.ts'

type Attributes = FinishedSpan['attributes']

/** @see https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding, opentelemetry/proto/trace/v1/trace.proto: SpanKind */
const kinds = Object.freeze({ internal: 1, server: 2, client: 3 })
const errorStatus = 2

/**
 * Encodes spans as an OTLP export request in JSON.
 * @param resource attributes shared by all the spans
 * @param originMs the time at which the spans' clock read 0, in milliseconds since 1970
 */
export function otlpBody(spans: readonly FinishedSpan[], resource: Attributes, originMs: number): string {
  const version = resource['service.version']
  return JSON.stringify({
    resourceSpans: [
      {
        resource: { attributes: attributesOf(resource) },
        scopeSpans: [{ scope: { name: 'carillon', version }, spans: spans.map(span => spanOf(span, originMs)) }]
      }
    ]
  })
}

function spanOf(finished: FinishedSpan, originMs: number): object {
  const { span, parentId, name, kind, startMs, endMs, attributes, trouble, tracestate = '' } = finished
  return {
    traceId: span.traceId,
    spanId: span.spanId,
    ...(parentId === '' ? {} : { parentSpanId: parentId }),
    ...(tracestate === '' ? {} : { traceState: tracestate }),
    name,
    kind: kinds[kind],
    startTimeUnixNano: nanoseconds(originMs + startMs),
    endTimeUnixNano: nanoseconds(originMs + Math.max(startMs, endMs)),
    attributes: attributesOf(attributes),
    ...(trouble === '' ? {} : { status: { code: errorStatus, message: trouble } })
  }
}

function attributesOf(attributes: Attributes): object[] {
  return Object.entries(attributes).map(([key, value]) => ({ key, value: valueOf(value) }))
}

function valueOf(value: string | number | boolean): object {
  if (typeof value === 'string') return { stringValue: value }
  if (typeof value === 'boolean') return { boolValue: value }
  return Number.isInteger(value) ? { intValue: String(value) } : { doubleValue: value }
}

/** Returns a string, since the number has more digits than a double can hold. */
function nanoseconds(ms: number): string {
  const whole = Math.floor(ms)
  return `${whole}${String(Math.floor((ms - whole) * 1e6)).padStart(6, '0')}`
}
