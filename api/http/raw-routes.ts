import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { fault, isFault } from '../../model/fault.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import { contentTypeFault, pairFault } from '../given-value.ts'
import { isEmptyPayload } from '../json-text.ts'
import { bufferOf, bytesType, jsonType } from '../json-value.ts'
import { type Reading, readingOf, ttlSecondsOf } from '../reading.ts'
import type { Door } from './door.ts'
import { multipartOf } from './multipart.ts'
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
import { takeBodies } from './request-body.ts'
import { describeRaw } from './raw-schemas.ts'
import { siblingsArray } from './store-replies.ts'
import { bodyOf } from './store-routes.ts'
import { deleteKey, givenContext, putValue } from './writing.ts'

const path = '/api/v1/buckets/:bucket/keys/:key'

type RawKey = { Params: { bucket: string; key: string } }

function setWriteHeaders(reply: FastifyReply, written: Written, operation: OperationTerms, { core }: Door): void {
  tellWritten(reply, written)
  tellSession(reply, operation, core)
  tellReceipt(reply, written.receipt)
}

/** The raw door: a body is the value's bytes. It has its own Fastify context, whose parser accepts every content type. */
export function rawRoutes(app: FastifyInstance, door: Door): void {
  const { core, settings } = door
  takeBodies(app, '*', settings)

  app.get<RawKey>(path, { schema: describeRaw.get }, async (request, reply) => {
    const operation = operationOf(request, 'get', settings.requestTimeoutMs, request.params.bucket)
    if (isFault(operation)) return sendFault(reply, operation)
    const key = keyIn(operation, request.params.key)
    if (isFault(key)) return sendFault(reply, key)
    const got = await storeFor(operation, core).get(key, operation.options, operation.timeoutMs, operation.traceparent)
    const reading = readingOf(got, door.wallMs())
    tellReading(reply, got, reading)
    tellSession(reply, operation, core)
    tellReceipt(reply, got.receipt)
    const condition = statusOfConditions(request, reading)
    if (condition === 304) return reply.code(304).send()
    if (condition === 412)
      return sendFault(reply, fault('precondition_failed', 'the value has changed and does not match If-Match: read it again'))
    return sendReading(request, reply, reading, door.wallMs())
  })

  app.put<RawKey>(path, { schema: describeRaw.put, bodyLimit: settings.pairBytesMax }, async (request, reply) => {
    const operation = operationOf(request, 'put', settings.requestTimeoutMs, request.params.bucket)
    if (isFault(operation)) return sendFault(reply, operation)
    const key = keyIn(operation, request.params.key)
    if (isFault(key)) return sendFault(reply, key)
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
  })

  app.post<RawKey>(path, { schema: describeRaw.post, bodyLimit: settings.pairBytesMax }, async (request, reply) => {
    const operation = operationOf(request, 'put', settings.requestTimeoutMs, request.params.bucket)
    if (isFault(operation)) return sendFault(reply, operation)
    const key = keyIn(operation, request.params.key)
    if (isFault(key)) return sendFault(reply, key)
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
    return reply.header('content-type', jsonType).send(bufferOf(written.value ?? Buffer.from('null')))
  })

  app.delete<RawKey>(path, { schema: describeRaw.delete }, async (request, reply) => {
    const operation = operationOf(request, 'delete', settings.requestTimeoutMs, request.params.bucket)
    if (isFault(operation)) return sendFault(reply, operation)
    const key = keyIn(operation, request.params.key)
    if (isFault(key)) return sendFault(reply, key)
    const members = Buffer.isBuffer(request.body) && !isEmptyPayload(request.body) ? bodyOf(request, ['context']) : undefined
    const context = isFault(members) ? members : givenContext(operation, members)
    if (isFault(context)) return sendFault(reply, context)
    const written = await deleteKey(storeFor(operation, core), operation, key, context)
    if (isFault(written)) return sendFault(reply, written)
    setWriteHeaders(reply, written, operation, door)
    return reply.code(204).send()
  })
}

function sendReading(request: FastifyRequest, reply: FastifyReply, reading: Reading, nowMs: number): FastifyReply {
  const { versions, context } = reading
  const newest = versions[0]
  if (newest === undefined) return sendFault(reply, fault('not_found', 'there is no value under this key'))
  // Stored data must not run as a page of this origin, which also serves the console.
  reply
    .header('content-security-policy', "default-src 'none'; sandbox")
    .header('last-modified', new Date(newest.modifiedMs).toUTCString())
  if (versions.length === 1) {
    const ttlSeconds = ttlSecondsOf(newest, nowMs)
    if (ttlSeconds !== undefined) reply.header('carillon-ttl', String(ttlSeconds))
    return reply.header('content-type', newest.contentType || bytesType).send(bufferOf(newest.value))
  }
  reply.code(300).header('vary', 'accept')
  if (wantsJson(request)) {
    return reply
      .header('content-type', 'application/json; charset=utf-8')
      .send(`{"siblings":${siblingsArray(reading)},"context":"${context}"}`)
  }
  const { boundary, body } = multipartOf(versions, nowMs)
  return reply.header('content-type', `multipart/mixed; boundary=${boundary}`).send(body)
}

function wantsJson(request: FastifyRequest): boolean {
  const accept = request.headers.accept ?? ''
  return accept.includes('application/json') && !accept.includes('multipart/mixed')
}
