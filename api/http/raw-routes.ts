import { createHash } from 'node:crypto'
import type { Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { fault, isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import type { Sibling } from '../../model/versions/siblings.ts'
import { uidOf } from '../../model/versions/version-vector.ts'
import { contentTypeFault, pairFault } from '../given-value.ts'
import { isEmptyPayload } from '../../model/json-text.ts'
import { bufferOf, bytesType, jsonType } from '../json-value.ts'
import { type Reading, readingOf, ttlSecondsOf, writtenTtlSeconds } from '../reading.ts'
import type { KeyDoor } from './door.ts'
import { type HttpReply, type HttpRequest, type KeyRoute, pathParameters } from './exchange.ts'
import {
  headerOf,
  keyIn,
  operationOf,
  type OperationTerms,
  statusOfConditions,
  storeFor,
  tellReading,
  tellReceipt,
  tellSession,
  tellWritten
} from './operation.ts'
import { sendFault } from './problem.ts'
import { describeRaw } from './raw-schemas.ts'
import { siblingsArray } from './store-replies.ts'
import { bodyOf } from './store-routes.ts'
import { deleteKey, givenContext, putValue, touchKey } from './writing.ts'

/**
 * Siblings as one `multipart/mixed` body, newest first, each with its `Content-Type`, and `Carillon-TTL` if it expires.
 * @returns the body, and a boundary that occurs in no value
 * @see RFC 2046, section 5.1
 */
export function multipartOf(versions: readonly Sibling[], nowMs: number): { readonly boundary: string; readonly body: Buffer } {
  const boundary = boundaryFor(versions)
  const parts: Buffer[] = []
  for (const version of versions) {
    const ttlSeconds = ttlSecondsOf(version, nowMs)
    const ttl = ttlSeconds === undefined ? '' : `Carillon-TTL: ${ttlSeconds}\r\n`
    const head = `Content-Type: ${version.contentType}\r\n${ttl}Content-Length: ${version.value.length}`
    parts.push(Buffer.from(`--${boundary}\r\n${head}\r\n\r\n`, 'latin1'))
    parts.push(bufferOf(version.value), lineEnd)
  }
  parts.push(Buffer.from(`--${boundary}--\r\n`, 'latin1'))
  return { boundary, body: Buffer.concat(parts) }
}

const lineEnd = Buffer.from('\r\n', 'latin1')

/**
 * Derived from the values, so that equal siblings give equal bodies. If a value contains the boundary, another one is derived.
 */
function boundaryFor(versions: readonly Sibling[]): string {
  const hash = createHash('sha256')
  for (const { value } of versions) hash.update(value)
  for (let salt = 0; ; salt++) {
    const boundary = `carillon-${hash.copy().update(String(salt)).digest('hex').slice(0, 32)}`
    if (!versions.some(({ value }) => bufferOf(value).includes(boundary, 0, 'latin1'))) return boundary
  }
}

const url = '/api/v1/buckets/:bucket/keys/:key'

/** A type and a subtype. Other doors store any text as the content type. */
const mediaType = /^\s*[\w!#$%&'*+.^`|~-]+\/[\w!#$%&'*+.^`|~-]+\s*(?:;|$)/

function setWriteHeaders(reply: HttpReply, written: Written, operation: OperationTerms, { core }: KeyDoor): void {
  tellWritten(reply, written, operation)
  tellSession(reply, operation, core)
  tellReceipt(reply, written.receipt)
}

/** The raw door: a body is the value's bytes, of any content type. */
export function rawRoutes(door: KeyDoor): readonly KeyRoute[] {
  const bodyLimit = door.settings.pairBytesMax
  return [
    { method: 'GET', url, schema: describeRaw.get, handler: (request, reply) => get(door, request, reply) },
    { method: 'PUT', url, schema: describeRaw.put, bodyLimit, handler: (request, reply) => put(door, request, reply) },
    { method: 'POST', url, schema: describeRaw.post, bodyLimit, handler: (request, reply) => mutate(door, request, reply) },
    { method: 'PATCH', url, schema: describeRaw.patch, handler: (request, reply) => touch(door, request, reply) },
    { method: 'DELETE', url, schema: describeRaw.delete, handler: (request, reply) => del(door, request, reply) }
  ]
}

/** The options and the key of a request, checked. */
function targetOf({ settings }: KeyDoor, request: HttpRequest, kind: 'get' | 'put' | 'delete') {
  const { bucket, key: text = '' } = pathParameters(request)
  const operation = operationOf(request, kind, settings.requestTimeoutMs, bucket)
  if (isFault(operation)) return operation
  const key = keyIn(operation, text)
  return isFault(key) ? key : { operation, key }
}

async function get(door: KeyDoor, request: HttpRequest, reply: HttpReply): Promise<HttpReply> {
  const { core } = door
  const target = targetOf(door, request, 'get')
  if (isFault(target)) return sendFault(reply, target)
  const { operation, key } = target
  const got = await storeFor(operation, core).get(key, operation.options, operation.timeoutMs, operation.traceparent)
  const nowMs = door.wallMs()
  const reading = readingOf(got, nowMs)
  tellReading(reply, got, reading)
  tellSession(reply, operation, core)
  tellReceipt(reply, got.receipt)
  const condition = statusOfConditions(request, reading)
  if (condition === 304) return reply.code(304).send()
  if (condition === 412)
    return sendFault(reply, fault('precondition_failed', 'the value has changed and does not match If-Match: read it again'))
  return sendReading(request, reply, reading, nowMs)
}

async function put(door: KeyDoor, request: HttpRequest, reply: HttpReply): Promise<HttpReply> {
  const { core, settings } = door
  const target = targetOf(door, request, 'put')
  if (isFault(target)) return sendFault(reply, target)
  const { operation, key } = target
  const contentType = headerOf(request, 'content-type') ?? bytesType
  const wrongType = contentTypeFault(contentType)
  if (wrongType !== undefined) return sendFault(reply, wrongType)
  const bytes = Buffer.isBuffer(request.body) ? request.body : Buffer.alloc(0)
  const tooLarge = pairFault(key, bytes.length, settings.pairBytesMax)
  if (tooLarge !== undefined) return sendFault(reply, tooLarge)
  const written = await putValue(storeFor(operation, core), operation, key, { bytes, contentType }, operation.context, 'put')
  if (isFault(written)) return sendFault(reply, written)
  setWriteHeaders(reply, written, operation, door)
  return reply.code(201).send()
}

async function mutate(door: KeyDoor, request: HttpRequest, reply: HttpReply): Promise<HttpReply> {
  const { core } = door
  const target = targetOf(door, request, 'put')
  if (isFault(target)) return sendFault(reply, target)
  const { operation, key } = target
  const bytes = Buffer.isBuffer(request.body) ? request.body : Buffer.alloc(0)
  const written = await putValue(
    storeFor(operation, core),
    operation,
    key,
    { bytes, contentType: mutationType },
    operation.context,
    'put'
  )
  if (isFault(written)) return sendFault(reply, written)
  setWriteHeaders(reply, written, operation, door)
  const ttlSeconds = writtenTtlSeconds(written, door.wallMs())
  if (ttlSeconds !== undefined) reply.header('carillon-ttl', String(ttlSeconds))
  return reply.header('content-type', jsonType).send(bufferOf(written.value ?? Buffer.from('null')))
}

async function touch(door: KeyDoor, request: HttpRequest, reply: HttpReply): Promise<HttpReply> {
  const { core } = door
  const target = targetOf(door, request, 'put')
  if (isFault(target)) return sendFault(reply, target)
  const { operation, key } = target
  const hasBody = Buffer.isBuffer(request.body) && !isEmptyPayload(request.body)
  const written = await touchKey(storeFor(operation, core), operation, key, hasBody)
  if (isFault(written)) return sendFault(reply, written)
  // The caller has seen no value, so it gets no context.
  tellWritten(reply, written, operation, false)
  tellSession(reply, operation, core)
  tellReceipt(reply, written.receipt)
  return reply.code(204).send()
}

async function del(door: KeyDoor, request: HttpRequest, reply: HttpReply): Promise<HttpReply> {
  const { core } = door
  const target = targetOf(door, request, 'delete')
  if (isFault(target)) return sendFault(reply, target)
  const { operation, key } = target
  const members = Buffer.isBuffer(request.body) && !isEmptyPayload(request.body) ? bodyOf(request, ['context']) : undefined
  const context = isFault(members) ? members : givenContext(operation, members)
  if (isFault(context)) return sendFault(reply, context)
  const written = await deleteKey(storeFor(operation, core), operation, key, context)
  if (isFault(written)) return sendFault(reply, written)
  setWriteHeaders(reply, written, operation, door)
  return reply.code(204).send()
}

function sendReading(request: HttpRequest, reply: HttpReply, reading: Reading, nowMs: number): HttpReply {
  const { versions, context } = reading
  const newest = versions[0]
  if (newest === undefined) return sendFault(reply, fault('not_found', 'there is no value under this key'))
  // Stored data must not run as a page of this origin, which also serves the console.
  reply.header('content-security-policy', "default-src 'none'; sandbox").header('last-modified', httpDate(newest.modifiedMs))
  if (versions.length === 1) {
    const ttlSeconds = ttlSecondsOf(newest, nowMs)
    if (ttlSeconds !== undefined) reply.header('carillon-ttl', String(ttlSeconds))
    return reply
      .header('content-type', mediaType.test(newest.contentType) ? newest.contentType : bytesType)
      .send(bufferOf(newest.value))
  }
  const writers = versions.map(({ vnode, modifiedMs }) => `${uidOf(vnode)}@${Math.floor(modifiedMs)}`)
  reply.code(300).header('vary', 'accept').header('carillon-writers', writers.slice(0, limits.siblingsMax).join(','))
  if (wantsJson(request)) {
    return reply
      .header('content-type', 'application/json; charset=utf-8')
      .send(`{"siblings":${siblingsArray(reading)},"context":"${context}"}`)
  }
  const { boundary, body } = multipartOf(versions, nowMs)
  return reply.header('content-type', `multipart/mixed; boundary=${boundary}`).send(body)
}

const twoDigits = Array.from({ length: 60 }, (_, number) => String(number).padStart(2, '0'))
const dayMs = 86_400_000
/** The day that was formatted last, such as `Sun, 06 Nov 1994 `. */
const lastDay = { number: Number.NaN, text: '' }

/** The same as `toUTCString`, which is slow. */
export function httpDate(ms: number): string {
  const day = Math.floor(ms / dayMs)
  if (day !== lastDay.number) {
    lastDay.number = day
    lastDay.text = new Date(ms).toUTCString().slice(0, -'00:00:00 GMT'.length)
  }
  const seconds = Math.floor((ms - day * dayMs) / 1000)
  const minutes = Math.floor(seconds / 60)
  return `${lastDay.text}${twoDigits[Math.floor(minutes / 60)]}:${twoDigits[minutes % 60]}:${twoDigits[seconds % 60]} GMT`
}

function wantsJson(request: HttpRequest): boolean {
  const accept = request.headers.accept ?? ''
  return accept.includes('application/json') && !accept.includes('multipart/mixed')
}
