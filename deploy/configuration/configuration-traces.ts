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
      'Requests that take this many milliseconds or more are kept for a while with what each replica did, as are those that fail: `carillon slow`. A lower value shows more, but the latest ones displace the others sooner. 0: none are kept.'
  }),
  tracesEndpoint: Type.String({
    key: 'traces.endpoint',
    ...receiverUrl,
    standard: ['OTEL_EXPORTER_OTLP_ENDPOINT'],
    onChange: applies(),
    description:
      'Receiver of traces, which speaks OTLP over HTTP, usually on port 4318. `/v1/traces` is appended. If this and `traces.url` are empty, no traces are exported.'
  }),
  tracesUrl: Type.String({
    key: 'traces.url',
    ...receiverUrl,
    standard: ['OTEL_EXPORTER_OTLP_TRACES_ENDPOINT'],
    onChange: applies(),
    description: 'Instead of `traces.endpoint`: the whole URL of the receiver of traces. Nothing is appended.'
  }),
  tracesHeaders: Type.String({
    key: 'traces.headers',
    default: '',
    pattern: '^[\\x20-\\x7e]{0,4096}$',
    allowed: 'NAME=VALUE, separated by commas, with special characters written as %XX',
    standard: ['OTEL_EXPORTER_OTLP_TRACES_HEADERS', 'OTEL_EXPORTER_OTLP_HEADERS'],
    secret: true,
    onChange: applies(),
    description: 'HTTP headers for the receiver of traces, such as credentials.'
  }),
  tracesShare: Type.Number({
    key: 'traces.share',
    default: 0,
    minimum: 0,
    maximum: 1,
    onChange: applies(),
    description:
      'Share of the requests without a trace context that are traced: 0.01 is one in a hundred. A higher share shows more, but costs CPU and network for each traced request. Requests that bring a sampled context are always traced.'
  })
}
