import type { IncomingMessage } from 'node:http'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { CollectedBytes } from '../../model/collected-bytes.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { errorOf } from '../requests/errors.ts'
import { type Coding, codingsOf, codingsTaken, decoded, encodedBytesMax } from './content-coding.ts'
import type { HttpRequest } from './exchange.ts'
import { bodyFault } from './failures.ts'
import type { HttpSettings } from './settings.ts'

type Done = (error: Error | null, body?: Buffer) => void

/**
 * Passes bodies to the routes as decoded bytes, never longer than the route's `bodyLimit`.
 * @param finish converts the decoded body; default: no change
 */
export function takeBodies(
  app: FastifyInstance,
  contentType: string,
  settings: HttpSettings,
  finish: (body: Buffer) => Buffer | Fault = body => body
): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser(contentType, (request: FastifyRequest, payload: IncomingMessage, done: Done) => {
    // The path is wrong, so the body does not matter.
    if (request.is404) return done(null)
    const applied = codingsOf(request)
    if (isFault(applied)) return done(errorOf(applied))
    const end = (body: Buffer | Fault): void => {
      const finished = isFault(body) ? body : finish(body)
      if (isFault(finished)) done(errorOf(finished))
      else done(null, finished)
    }
    const { bodyLimit } = request.routeOptions
    const bytesMax = bodyLimit ?? settings.pairBytesMax
    readBytes(request, payload, applied.length === 0 ? bytesMax : encodedBytesMax(bytesMax), settings, body => {
      if (isFault(body) || applied.length === 0 || body.length === 0) end(body)
      else void plainBody(request, body, applied, bytesMax, settings).then(end, done)
    })
  })
}

/** Refuses a body that would be stored differently than the sender intends, before it is read. */
export function refuseMisreadBodies(app: FastifyInstance): void {
  app.addHook('preParsing', (request, reply, _payload, done) => {
    const why = request.is404 ? undefined : misreadBody(request)
    if (why?.code === 'unsupported_media_type') reply.header('accept-encoding', codingsTaken)
    done(why === undefined ? null : errorOf(why))
  })
}

function misreadBody(request: FastifyRequest): Fault | undefined {
  if (request.method === 'GET' || request.method === 'HEAD' || request.method === 'OPTIONS') return undefined
  const { 'content-range': range, 'transfer-encoding': transfer } = request.headers
  if (range !== undefined)
    return fault('bad_request', 'a partial value cannot be written: send the whole value, without Content-Range', {
      outcome: 'refused'
    })
  if (transfer !== undefined && transfer.trim().toLowerCase() !== 'chunked')
    return fault('bad_request', 'the only supported Transfer-Encoding is chunked: use Content-Encoding for compression')
  const applied = codingsOf(request)
  return isFault(applied) ? applied : undefined
}

async function plainBody(
  request: FastifyRequest,
  body: Buffer,
  applied: readonly Coding[],
  bytesMax: number,
  settings: HttpSettings
): Promise<Buffer | Fault> {
  return (await decoded(body, applied, bytesMax)) ?? bodyFault(request, settings)
}

/** Stops reading at the limit. `unread-body.ts` discards the rest. */
export function readBytes(
  request: HttpRequest,
  payload: IncomingMessage,
  bytesMax: number,
  settings: HttpSettings,
  done: (body: Buffer | Fault) => void
): void {
  const length = Number(request.headers['content-length'])
  if (length > bytesMax) return done(bodyFault(request, settings))
  const collected = new CollectedBytes(bytesMax)
  const onData = (piece: Buffer): void => {
    if (!collected.add(piece)) finish(bodyFault(request, settings))
  }
  const onEnd = (): void => {
    const isComplete = Number.isNaN(length) || length === collected.length
    finish(
      isComplete
        ? collected.bytes
        : fault('bad_request', 'the length of the body differs from its Content-Length: correct the header')
    )
  }
  const onError = (): void => finish(fault('bad_request', 'the body is incomplete: send the request again'))
  const finish = (body: Buffer | Fault): void => {
    payload.off('data', onData).off('end', onEnd).off('error', onError)
    done(body)
  }
  payload.on('data', onData).on('end', onEnd).on('error', onError)
}
