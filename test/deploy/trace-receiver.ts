import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { Test } from 'tap'

/** A span as it arrives in an export request. */
export interface ReceivedSpan {
  readonly traceId: string
  readonly spanId: string
  readonly parentSpanId?: string
  readonly traceState?: string
  readonly name: string
  readonly kind: number
  readonly startTimeUnixNano: string
  readonly endTimeUnixNano: string
  readonly status?: { readonly code: number; readonly message: string }
  readonly attributes: Readonly<Record<string, unknown>>
  /** Name of the host that exported it. */
  readonly host: unknown
}

interface Attribute {
  readonly key: string
  readonly value: Readonly<Record<string, unknown>>
}

interface Exported {
  readonly resourceSpans: readonly {
    readonly resource: { readonly attributes: readonly Attribute[] }
    readonly scopeSpans: readonly {
      readonly spans: readonly (Omit<ReceivedSpan, 'attributes'> & { attributes: Attribute[] })[]
    }[]
  }[]
}

/** A receiver of OTLP over HTTP on loopback, which keeps what it gets. */
export class TraceReceiver {
  readonly spans: ReceivedSpan[] = []
  readonly requests: { readonly path: string; readonly headers: IncomingHttpHeaders }[] = []
  /** HTTP status of its replies. */
  status = 200
  reply = '{}'
  url = ''

  static async open(t: Test): Promise<TraceReceiver> {
    const receiver = new TraceReceiver()
    const server = createServer((request, response) => {
      void json(request).then(body => {
        receiver.requests.push({ path: request.url ?? '', headers: request.headers })
        if (receiver.status === 200) receiver.#take(body as Exported)
        response.writeHead(receiver.status, { 'content-type': 'application/json' }).end(receiver.reply)
      })
    })
    await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
    t.teardown(() => {
      server.closeAllConnections()
      server.close()
    })
    receiver.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    return receiver
  }

  /** The spans of a trace, by the names of the spans from the root to each of them. */
  paths(traceId: string): string[] {
    const spans = this.spans.filter(span => span.traceId === traceId)
    const pathOf = (span: ReceivedSpan): string => {
      const parent = spans.find(({ spanId }) => spanId === span.parentSpanId)
      return parent === undefined ? span.name : `${pathOf(parent)} > ${span.name}`
    }
    return spans.map(pathOf).sort()
  }

  #take({ resourceSpans }: Exported): void {
    for (const { resource, scopeSpans } of resourceSpans) {
      const host = valuesOf(resource.attributes)['service.instance.id']
      for (const { spans } of scopeSpans)
        this.spans.push(...spans.map(span => ({ ...span, attributes: valuesOf(span.attributes), host })))
    }
  }
}

function valuesOf(attributes: readonly Attribute[]): Record<string, unknown> {
  return Object.fromEntries(attributes.map(({ key, value }) => [key, Object.values(value)[0]]))
}
