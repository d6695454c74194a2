import type { ServerResponse } from 'node:http'
import type { FastifyRequest, FastifySchema, FastifyReply } from 'fastify'

type Members =
  'id' | 'method' | 'url' | 'ip' | 'headers' | 'raw' | 'query' | 'params' | 'body' | 'caller' | 'trace' | 'operations' | 'leftMs'

/** The part of Fastify's request that a plain request has, too. Code that uses only this serves both: see `PlainRequests`. */
export interface HttpRequest extends Pick<FastifyRequest, Members> {
  readonly routeOptions: { readonly url: string | undefined; readonly bodyLimit: number }
}

/** The part of Fastify's reply that the reply to a plain request has, too. Names of headers are in lower case. */
export interface HttpReply {
  readonly request: HttpRequest
  readonly raw: ServerResponse
  readonly statusCode: number
  /** Milliseconds since the request began. */
  readonly elapsedTime: number
  code(status: number): this
  header(name: string, value: string): this
  getHeader(name: string): unknown
  /** @param body needs a `content-type` header, with a charset if it is JSON text */
  send(body?: string | Buffer): this
}

/** Something that is done for each request, by a hook of Fastify or for a plain request. */
export type Step<Result = void> = (request: HttpRequest, reply: HttpReply) => Result

/** A route that reads or writes one key. */
export interface KeyRoute {
  readonly method: 'GET' | 'PUT' | 'POST' | 'PATCH' | 'DELETE'
  readonly url: string
  readonly schema: FastifySchema
  /** Default: `bodyBytesMaxOf` the settings. */
  readonly bodyLimit?: number
  readonly handler: Step<Promise<HttpReply>>
}

/** The parameters in the path of a `KeyRoute`. */
export function pathParameters({ params }: HttpRequest): { readonly bucket?: string; readonly key?: string } {
  return params as object
}

const streamType = 'text/event-stream'

/** Takes a reply over from Fastify, and begins server-sent events. */
export function openStream(reply: FastifyReply): ServerResponse {
  reply.hijack()
  const stream = reply.raw
  for (const [name, value] of Object.entries(reply.getHeaders())) if (value !== undefined) stream.setHeader(name, value)
  stream.setHeader('content-type', streamType)
  stream.writeHead(200, { 'cache-control': 'no-store', 'x-accel-buffering': 'no' })
  stream.write('retry: 1000\n\n')
  return stream
}

/** Whether the reply comes from `openStream`, and so never ends by itself. */
export function isStream(reply: ServerResponse): boolean {
  return reply.getHeader('content-type') === streamType
}
