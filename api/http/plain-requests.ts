import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import { parse as parseQuery } from 'node:querystring'
import { isFault } from '../../model/fault.ts'
import type { Log } from '../../runtime/log.ts'
import { errorOf } from '../requests/errors.ts'
import type { DoorTrace } from '../door-traces.ts'
import { contentTypeFault } from '../given-value.ts'
import { withoutByteOrderMark } from './byte-order-mark.ts'
import type { Caller } from './caller.ts'
import type { HttpReply, HttpRequest, KeyRoute, Step } from './exchange.ts'
import { sendFailure } from './failures.ts'
import { readBytes } from './request-body.ts'
import { bodyBytesMaxOf, type HttpSettings } from './settings.ts'
import type { TimeCheck } from './late-requests.ts'

/** A parameter in a path. @see RFC 3986, section 3.3 */
const segment = "([\\w.~%!$&'()*+,=:@-]+)"
/** A query that needs no decoding. */
const query = '(?:\\?(\\w+=[\\w.~-]+(?:&\\w+=[\\w.~-]+)*))?'
const jsonType = /^application\/json(?:; ?charset=utf-8)?$/i
const noQuery = Object.freeze({})
/** Bodies up to this size are sent as text, which Node joins with the headers. That is much faster than a separate buffer. */
const textBytesMax = 16 * 1024

export interface PlainRequestsOptions {
  readonly settings: HttpSettings
  readonly log: Log
  /** Routes whose bodies are JSON, and routes that take any bytes. */
  readonly jsonRoutes: readonly KeyRoute[]
  readonly rawRoutes: readonly KeyRoute[]
  /** Headers that every reply begins with. */
  readonly headers: Readonly<Record<string, string>>
  /** Runs before the body is read. @returns false if the request has to be refused */
  readonly admit: Step<boolean>
  readonly checkTime: TimeCheck
  /** Runs when the reply has been sent. */
  readonly answered: Step
}

interface Route extends KeyRoute {
  readonly bodyLimit: number
  readonly isJson: boolean
  /** Captures the parameters of the path, and then the query. */
  readonly pattern: RegExp
  readonly names: readonly string[]
}

/**
 * Serves everyday requests for a key without Fastify, whose router and hooks cost more than the store does. The handlers and the
 * steps around them are the same. Fastify gets every request that is unusual, or is refused before its body is read.
 */
export class PlainRequests {
  readonly #options: PlainRequestsOptions
  readonly #routes = new Map<string | undefined, Route[]>()
  readonly #headers: readonly string[]
  #count = 0

  constructor(options: PlainRequestsOptions) {
    const { settings, jsonRoutes, rawRoutes, headers } = options
    this.#options = options
    // With CORS, even a reply without its headers depends on the origin.
    this.#headers = Object.entries(settings.corsOrigins.length === 0 ? headers : { ...headers, vary: 'Origin' }).flat()
    for (const route of [...rawRoutes, ...jsonRoutes]) {
      const { method, url, schema, handler, bodyLimit = bodyBytesMaxOf(settings) } = route
      const pattern = new RegExp(`^${url.replaceAll(/:\w+/g, () => segment)}${query}$`)
      const names = url.match(/(?<=:)\w+/g) ?? []
      const plain = { method, url, schema, handler, bodyLimit, isJson: jsonRoutes.includes(route), pattern, names }
      this.#routes.set(method, [...(this.#routes.get(method) ?? []), plain])
    }
  }

  /** @returns false if the request is left to Fastify, unread */
  take(raw: IncomingMessage, response: ServerResponse): boolean {
    const request = this.#requestOf(raw)
    if (request === undefined) return false
    const reply = new PlainReply(request, response, this.#headers.slice())
    const { admit, checkTime, answered, settings, log } = this.#options
    if (!admit(request, reply)) return false
    response.on('finish', () => answered(request, reply))
    const { handler, bodyLimit, isJson } = request.routeOptions
    const fail = (error: Error): void => void sendFailure(reply, error, log)
    const begin = (late?: Error): void => (late === undefined ? void handler(request, reply).catch(fail) : fail(late))
    if (!hasBody(raw.headers)) checkTime(request, begin)
    else
      readBytes(request, raw, bodyLimit, settings, bytes => {
        const body = isJson && !isFault(bytes) ? withoutByteOrderMark(bytes) : bytes
        if (isFault(body)) {
          reply.header('connection', 'close')
          return fail(errorOf(body))
        }
        request.body = body
        checkTime(request, begin)
      })
    return true
  }

  #requestOf(raw: IncomingMessage): PlainRequest | undefined {
    for (const route of this.#routes.get(raw.method) ?? []) {
      const found = route.pattern.exec(raw.url ?? '')
      if (found === null) continue
      const params = this.#isPlain(raw.headers, route) ? parametersOf(route, found) : undefined
      const text = found[route.names.length + 1]
      return params && new PlainRequest(`plain-${++this.#count}`, raw, route, params, text ? parseQuery(text) : noQuery)
    }
    return undefined
  }

  #isPlain(headers: IncomingHttpHeaders, { method, bodyLimit, isJson }: Route): boolean {
    if ((headers['transfer-encoding'] ?? headers['content-encoding'] ?? headers['content-range']) !== undefined) return false
    if ((headers.origin ?? headers['sec-fetch-site']) !== undefined) return false
    if (method === 'GET') return !hasBody(headers)
    if (Number(headers['content-length']) > bodyLimit) return false
    const type = headers['content-type']
    if (type === undefined) return !isJson || !hasBody(headers)
    return isJson ? jsonType.test(type) : contentTypeFault(type) === undefined
  }
}

function hasBody({ 'content-length': length }: IncomingHttpHeaders): boolean {
  return length !== undefined && length !== '0'
}

/** @returns undefined if one is not percent-encoded UTF-8 */
function parametersOf({ names }: Route, found: RegExpExecArray): object | undefined {
  const params: Record<string, string> = {}
  try {
    for (let index = 0; index < names.length; index++) {
      const text = found[index + 1]!
      params[names[index]!] = text.includes('%') ? decodeURIComponent(text) : text
    }
    return params
  } catch {
    return undefined
  }
}

class PlainRequest implements HttpRequest {
  readonly id: string
  readonly raw: IncomingMessage
  readonly routeOptions: Route
  readonly params: object
  readonly query: object
  readonly method: string
  readonly url: string
  readonly ip: string
  readonly headers: IncomingHttpHeaders
  readonly operations = 1
  /** Set by `admit`. */
  caller = undefined as unknown as Caller
  trace: DoorTrace | undefined = undefined
  body: Buffer | undefined = undefined
  leftMs: number | undefined = undefined

  constructor(id: string, raw: IncomingMessage, route: Route, params: object, query: object) {
    this.id = id
    this.raw = raw
    this.routeOptions = route
    this.params = params
    this.query = query
    this.method = route.method
    this.url = raw.url ?? ''
    this.ip = raw.socket.remoteAddress ?? ''
    this.headers = raw.headers
  }
}

class PlainReply implements HttpReply {
  readonly request: PlainRequest
  readonly raw: ServerResponse
  statusCode = 200
  /** Names and values in turn. */
  readonly #headers: string[]
  readonly #startMs = performance.now()

  constructor(request: PlainRequest, raw: ServerResponse, headers: string[]) {
    this.request = request
    this.raw = raw
    this.#headers = headers
  }

  get elapsedTime(): number {
    return performance.now() - this.#startMs
  }

  code(status: number): this {
    this.statusCode = status
    return this
  }

  header(name: string, value: string): this {
    const at = this.#indexOf(name)
    if (at < 0) this.#headers.push(name, value)
    else this.#headers[at + 1] = value
    return this
  }

  getHeader(name: string): string | undefined {
    const at = this.#indexOf(name)
    return at < 0 ? undefined : this.#headers[at + 1]
  }

  send(body?: string | Buffer): this {
    const { statusCode } = this
    if (statusCode !== 204 && statusCode !== 304) this.header('content-length', String(Buffer.byteLength(body ?? '')))
    const response = this.raw.writeHead(statusCode, this.#headers)
    if (Buffer.isBuffer(body) && body.length <= textBytesMax) response.end(body.toString('latin1'), 'latin1')
    else response.end(body)
    return this
  }

  #indexOf(name: string): number {
    const headers = this.#headers
    for (let at = 0; at < headers.length; at += 2) if (headers[at] === name) return at
    return -1
  }
}
