import { limits } from '../../model/limits.ts'
import { applies } from './setting-change.ts'
import { Type } from './setting-types.ts'

const receiverUrl = {
  default: '',
  maxLength: 2048,
  pattern: '^(https?://[^\\s/?#@]+(/[^\\s?#]*)?)?$',
  allowed: 'http://HOST:PORT or https://HOST:PORT, with a path if necessary'
}

/** Settings for slow requests and traces, in the format of `configuration-schema.ts`. */
export const traceSettings = {
  slowRequestMs: Type.Integer({
    default: 250,
    minimum: 0,
    maximum: limits.requestTimeoutMsMax,
    onChange: applies(),
    description:
      'Threshold in milliseconds for `carillon slow`. Requests that take at least this long, and requests that fail, are kept for a while with details of what each replica did. A lower value records more requests, but older ones are dropped sooner. With 0, no requests are kept.'
  }),
  tracesEndpoint: Type.String({
    key: 'traces.endpoint',
    ...receiverUrl,
    standard: ['OTEL_EXPORTER_OTLP_ENDPOINT'],
    onChange: applies(),
    description:
      'Base URL of the trace collector, which must accept OTLP over HTTP, usually on port 4318. `/v1/traces` is appended. If both this and `traces.url` are empty, no traces are exported.'
  }),
  tracesUrl: Type.String({
    key: 'traces.url',
    ...receiverUrl,
    standard: ['OTEL_EXPORTER_OTLP_TRACES_ENDPOINT'],
    onChange: applies(),
    description: 'Full URL of the trace collector, as an alternative to `traces.endpoint`. Nothing is appended.'
  }),
  tracesHeaders: Type.String({
    key: 'traces.headers',
    default: '',
    pattern: '^[\\x20-\\x7e]{0,4096}$',
    allowed: 'NAME=VALUE, separated by commas, with special characters written as %XX',
    standard: ['OTEL_EXPORTER_OTLP_TRACES_HEADERS', 'OTEL_EXPORTER_OTLP_HEADERS'],
    secret: true,
    onChange: applies(),
    description: 'HTTP headers to send to the trace collector, such as credentials.'
  }),
  tracesShare: Type.Number({
    key: 'traces.share',
    default: 0,
    minimum: 0,
    maximum: 1,
    onChange: applies(),
    description:
      'Fraction of requests without a trace context that are traced; 0.01 is one in a hundred. A higher value shows more, but each traced request costs CPU time and network traffic. Requests that arrive with a sampled trace context are always traced.'
  })
}
