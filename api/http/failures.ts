import { randomUUID } from 'node:crypto'
import type { FastifyError, FastifyInstance } from 'fastify'
import { type Fault, fault } from '../../model/fault.ts'
import { pairAdvice } from '../../model/key.ts'
import type { Log } from '../../runtime/log.ts'
import { CorruptRecord, StoreError } from '../requests/errors.ts'
import type { HttpReply, HttpRequest } from './exchange.ts'
import { sendFault } from './problem.ts'
import type { HttpSettings } from './settings.ts'
import { isShortage, shortageText } from '../../model/descriptor-shortage.ts'

/** Paths in which a key is followed by another slash. */
const slashInKey = /^\/api\/v1\/(?:store|buckets\/[^/]+\/keys|explain\/[^/]+)\/.*\//
const slashInBucket = /^\/api\/v1\/buckets\/[^/]*\/.*\/(?:keys|batch)(?:\/|$)/

const keyFault = fault(
  'bad_request',
  'a key in a path must not contain a plain slash: write / as %2F, or use ?encoding=base64url if a proxy decodes it'
)
const bucketFault = fault('bad_request', 'the name of a bucket contains a slash: use 1 to 64 characters from A-Z a-z 0-9 _ -')

/**
 * Explains a path that matches no route because its key or bucket was not encoded. A 404 would look like a missing value.
 * Accepting the path would address another key if a proxy had merged two slashes.
 */
function slashFault(path: string): Fault | undefined {
  if (slashInKey.test(path)) return keyFault
  return slashInBucket.test(path) ? bucketFault : undefined
}

/**
 * Turns every error thrown during a request into a problem document.
 * @param remedy what to do about a path that does not exist
 */
export function answerFailures(app: FastifyInstance, log: Log, remedy: string): void {
  app.setErrorHandler((error: Error, _request, reply) => sendFailure(reply, error, log))
  app.setNotFoundHandler((request, reply) => {
    const { method, url } = request
    const why = slashFault(pathOf(url))
    return sendFault(reply, why ?? fault('not_found', `there is nothing at ${method} ${shownPath(url)}: ${remedy}`))
  })
}

/** Answers a request that ended with an error. */
export function sendFailure<Reply extends HttpReply>(reply: Reply, error: Error, log: Log): Reply {
  const { request } = reply
  const why = error instanceof StoreError ? error.fault : faultOf(error as FastifyError)
  const isUnexpected = why.code === 'internal'
  // A logged error needs an id, so that the reply can point to its log entry.
  const isLogged = isUnexpected || isUnreadable(error)
  const requestId = why.requestId ?? request.trace?.id ?? (isLogged ? randomUUID() : undefined)
  const about = { route: request.routeOptions.url, request: requestId }
  if (reply.raw.headersSent) {
    log.warn({ ...about, error: error.message }, 'a reply was interrupted')
    request.raw.destroy()
    return reply
  }
  noteUnreadable(error, request.url, log, requestId)
  if (isUnexpected) log.error({ ...about, error: error.stack ?? String(error) }, 'a request failed unexpectedly')
  return sendFault(reply, requestId === undefined ? why : { ...why, requestId })
}

/**
 * Logs a value that this door could not decompress, since nothing else logs it. A refused write was already logged by its host.
 */
export function noteUnreadable(error: Error, url: string, log: Log, requestId: string | undefined): void {
  if (isUnreadable(error))
    log.error({ path: shownPath(url), error: error.message, request: requestId }, 'a stored value cannot be read')
}

function isUnreadable(error: Error): boolean {
  return error instanceof CorruptRecord && error.outcome === undefined
}

/**
 * The fault for a body that is too large. It reports the limit that applies to the request, not the point where reading stopped.
 */
export function bodyFault(request: HttpRequest, { batchBytesMax, pairBytesMax }: HttpSettings): Fault {
  const isBatch = request.routeOptions.bodyLimit === batchBytesMax
  const limit = isBatch ? batchBytesMax : pairBytesMax
  // The limit applies to the decoded body, so the length of an encoded one is not reported.
  const size = Number(request.headers['content-encoding'] === undefined ? request.headers['content-length'] : undefined)
  const detail = isBatch
    ? `the body is too large, as a batch is limited to ${limit} bytes: split the batch`
    : `the body is too large, as key and value together are limited to ${limit} bytes: ${pairAdvice(size)}`
  return fault('too_large', detail, Number.isFinite(size) ? { limit, size, outcome: 'refused' } : { limit, outcome: 'refused' })
}

/** Translates an error that Fastify itself raised. */
export function faultOf(error: FastifyError): Fault {
  if (isShortage(error)) return fault('unavailable', shortageText)
  switch (error.code) {
    case 'FST_ERR_CTP_INVALID_MEDIA_TYPE':
      return fault(
        'unsupported_media_type',
        'this route accepts only JSON: send Content-Type: application/json, or use /api/v1/buckets/{bucket}/keys/{key} for other data'
      )
    case 'FST_ERR_BAD_URL':
      return fault(
        'bad_request',
        'the path is not percent-encoded UTF-8: encode each byte of the key as %XX, or send it as base64url with ?encoding=base64url'
      )
    case 'FST_ERR_MAX_PARAM_LENGTH':
      return fault('too_large', 'a part of the path is too long: shorten it')
  }
  if (error.statusCode !== undefined && error.statusCode >= 400 && error.statusCode < 500)
    return fault('bad_request', error.message)
  return fault('internal', 'the host failed to handle this request: see its log for the reason')
}

function shownPath(url: string): string {
  const path = pathOf(url)
  return path.length > 120 ? `${path.slice(0, 120)}…` : path
}

/** The path of a URL, without its query. */
export function pathOf(url: string): string {
  const end = url.indexOf('?')
  return end < 0 ? url : url.slice(0, end)
}
