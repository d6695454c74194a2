import type { DoorTrace, DoorTraces } from '../door-traces.ts'
import type { HttpReply, HttpRequest } from './exchange.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** Set if the request belongs to a trace. */
    trace: DoorTrace | undefined
  }
}

/** Routes that read and write keys. Other routes, such as probes, do not start a trace. */
const operations = /^\/api\/v1\/(?:store|buckets)\b/

/** Continues the trace of a request that has a `traceparent` header. */
export function beginTrace(traces: DoorTraces, request: HttpRequest, reply: HttpReply): void {
  const { traceparent, tracestate } = request.headers
  request.trace = traces.begin(textOf(traceparent), textOf(tracestate), operations.test(request.routeOptions.url ?? ''))
  if (request.trace !== undefined) reply.header('carillon-request-id', request.trace.id)
}

export function endTrace(request: HttpRequest, reply: HttpReply): void {
  request.trace?.end(outcomeOf(request, reply.statusCode))
}

/** @see https://opentelemetry.io/docs/specs/semconv/http/http-spans/. The route is a pattern, so it contains no key. */
function outcomeOf({ method, routeOptions }: HttpRequest, status: number) {
  const route = routeOptions.url ?? ''
  const isFailed = status >= 500
  return {
    name: `${method} ${route}`.trimEnd(),
    attributes: {
      'http.request.method': method,
      'http.route': route,
      'http.response.status_code': status,
      ...(isFailed ? { 'error.type': String(status) } : {})
    },
    trouble: isFailed ? `HTTP status ${status}` : ''
  }
}

function textOf(header: string | readonly string[] | undefined): string | undefined {
  return typeof header === 'string' ? header : header?.join(',')
}
