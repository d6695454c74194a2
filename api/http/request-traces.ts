import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { DoorTrace, DoorTraces } from '../door-traces.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** Set if the request belongs to a trace. */
    trace: DoorTrace | undefined
  }
}

/** Routes that read and write keys. Other routes, such as probes, do not start a trace. */
const operations = /^\/api\/v1\/(?:store|buckets)\b/

/** Continues the trace of each request that has a `traceparent` header. */
export function traceRequests(app: FastifyInstance, traces: DoorTraces): void {
  app.decorateRequest('trace', undefined)
  app.addHook('onRequest', (request, reply, done) => {
    const { traceparent, tracestate } = request.headers
    request.trace = traces.begin(textOf(traceparent), textOf(tracestate), operations.test(request.routeOptions.url ?? ''))
    if (request.trace !== undefined) reply.header('carillon-request-id', request.trace.id)
    done()
  })
  app.addHook('onResponse', (request, reply, done) => {
    request.trace?.end(outcomeOf(request, reply.statusCode))
    done()
  })
}

/** @see https://opentelemetry.io/docs/specs/semconv/http/http-spans/. The route is a pattern, so it contains no key. */
function outcomeOf({ method, routeOptions }: FastifyRequest, status: number) {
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
