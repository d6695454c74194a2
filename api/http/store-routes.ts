import { type Fault, fault, isFault } from '../../model/fault.ts'
import { pairFault, valueOf } from '../given-value.ts'
import { jsonTextOf, type JsonMembers, membersOf, textMember, unknownMember } from '../../model/json-text.ts'
import { readingOf } from '../reading.ts'
import type { KeyDoor } from './door.ts'
import { type HttpReply, type HttpRequest, type KeyRoute, pathParameters } from './exchange.ts'
import {
  keyIn,
  type OperationTerms,
  operationOf,
  statusOfConditions,
  storeFor,
  tellReading,
  tellReceipt,
  tellSession,
  tellWritten
} from './operation.ts'
import { sendFault } from './problem.ts'
import { describeStore } from './store-schemas.ts'
import { readBody, storedBody } from './store-replies.ts'
import { deleteKey, givenContext, putValue } from './writing.ts'

const json = 'application/json; charset=utf-8'
const putMembers = ['key', 'value', 'context', 'encoding', 'content_type']
const deleteMembers = ['key', 'context']

/** `/api/v1/store`: values as JSON. */
export function storeRoutes(door: KeyDoor): readonly KeyRoute[] {
  const url = '/api/v1/store'
  const keyUrl = `${url}/:key`
  return [
    { method: 'GET', url: keyUrl, schema: describeStore.get, handler: (request, reply) => get(door, request, reply) },
    { method: 'POST', url, schema: describeStore.post, handler: (request, reply) => put(door, request, reply, 'create') },
    { method: 'PUT', url, schema: describeStore.put, handler: (request, reply) => put(door, request, reply, 'put') },
    { method: 'PUT', url: keyUrl, schema: describeStore.putKey, handler: (request, reply) => put(door, request, reply, 'put') },
    { method: 'DELETE', url, schema: describeStore.delete, handler: (request, reply) => del(door, request, reply) },
    { method: 'DELETE', url: keyUrl, schema: describeStore.deleteKey, handler: (request, reply) => del(door, request, reply) }
  ]
}

async function get(door: KeyDoor, request: HttpRequest, reply: HttpReply): Promise<HttpReply> {
  const { core, settings } = door
  const operation = operationOf(request, 'get', settings.requestTimeoutMs)
  if (isFault(operation)) return sendFault(reply, operation)
  const text = pathParameters(request).key ?? ''
  const key = keyIn(operation, text)
  if (isFault(key)) return sendFault(reply, key)
  const got = await storeFor(operation, core).get(key, operation.options, operation.timeoutMs, operation.traceparent)
  const reading = readingOf(got, door.wallMs())
  tellReading(reply, got, reading)
  tellSession(reply, operation, core)
  const condition = statusOfConditions(request, reading)
  if (condition === 304) return reply.code(304).send()
  if (condition === 412)
    return sendFault(reply, fault('precondition_failed', 'the value has changed and does not match If-Match: read it again'))
  return reply
    .code(reading.versions.length === 0 ? 404 : 200)
    .header('content-type', json)
    .send(readBody(text, got, reading))
}

async function put(
  { core, settings }: KeyDoor,
  request: HttpRequest,
  reply: HttpReply,
  mode: 'put' | 'create'
): Promise<HttpReply> {
  const operation = operationOf(request, 'put', settings.requestTimeoutMs)
  if (isFault(operation)) return sendFault(reply, operation)
  const members = bodyOf(request, putMembers)
  if (isFault(members)) return sendFault(reply, members)
  const text = keyTextOf(members, pathParameters(request).key)
  if (isFault(text)) return sendFault(reply, text)
  const key = keyIn(operation, text)
  if (isFault(key)) return sendFault(reply, key)
  const value = valueOf(members)
  if (isFault(value)) return sendFault(reply, value)
  const tooLarge = pairFault(key, value.bytes.length, settings.pairBytesMax)
  if (tooLarge !== undefined) return sendFault(reply, tooLarge)
  const context = givenContext(operation, members)
  if (isFault(context)) return sendFault(reply, context)
  const written = await putValue(storeFor(operation, core), operation, key, value, context, mode)
  if (isFault(written)) return sendFault(reply, written)
  tellWritten(reply, written, operation)
  tellSession(reply, operation, core)
  if (mode === 'create' && operation.encoding === 'utf8') reply.header('location', locationOf(text, operation))
  return reply
    .code(201)
    .header('content-type', json)
    .send(storedBody(text, value.shown, written))
}

async function del({ core, settings }: KeyDoor, request: HttpRequest, reply: HttpReply): Promise<HttpReply> {
  const operation = operationOf(request, 'delete', settings.requestTimeoutMs)
  if (isFault(operation)) return sendFault(reply, operation)
  const pathKey = pathParameters(request).key
  const isEmpty = !Buffer.isBuffer(request.body) || request.body.length === 0
  if (isEmpty && pathKey === undefined)
    return sendFault(reply, fault('bad_request', 'the key is missing: send DELETE /api/v1/store/{key}, or a body {"key":…}'))
  const members = isEmpty ? undefined : bodyOf(request, deleteMembers)
  if (isFault(members)) return sendFault(reply, members)
  const text = members === undefined ? pathKey! : keyTextOf(members, pathKey)
  if (isFault(text)) return sendFault(reply, text)
  const key = keyIn(operation, text)
  if (isFault(key)) return sendFault(reply, key)
  const context = givenContext(operation, members)
  if (isFault(context)) return sendFault(reply, context)
  const written = await deleteKey(storeFor(operation, core), operation, key, context)
  if (isFault(written)) return sendFault(reply, written)
  tellWritten(reply, written, operation)
  tellSession(reply, operation, core)
  tellReceipt(reply, written.receipt)
  return reply.code(204).send()
}

/** Members of the body, which has to be a JSON object. */
export function bodyOf(request: HttpRequest, known: readonly string[]): JsonMembers | Fault {
  if (!Buffer.isBuffer(request.body) || request.body.length === 0)
    return fault('bad_request', `the body is missing: send a JSON object with ${known.join(', ')}`)
  const text = jsonTextOf(request.body)
  if (isFault(text)) return text
  const members = membersOf(text, 'the body')
  return isFault(members) ? members : (unknownMember(members, known, 'the body') ?? members)
}

/** The key from the path or the body. If both have one, they have to be equal. */
function keyTextOf(members: JsonMembers, pathKey: string | undefined): string | Fault {
  const inBody = textMember(members, 'key')
  if (isFault(inBody)) return inBody
  if (pathKey === undefined) return inBody ?? fault('bad_request', 'the body has no "key": send {"key":"…","value":…}')
  if (inBody !== undefined && inBody !== pathKey)
    return fault('bad_request', 'the keys in the path and in the body differ: remove the one in the body')
  return pathKey
}

function locationOf(key: string, { bucket }: OperationTerms): string {
  const path = `/api/v1/store/${encodeURIComponent(key)}`
  return bucket === 'default' ? path : `${path}?bucket=${bucket}`
}
