import type { FastifyInstance } from 'fastify'
import { fault, isFault } from '../../model/fault.ts'
import { isUtf8 } from 'node:buffer'
import { limits } from '../../model/limits.ts'
import type { KeysPage } from '../keys/keys.ts'
import { jsonTextOf } from '../../api/json-text.ts'
import { listedMembers } from '../../api/reading.ts'
import { oneOf, wholeNumber } from '../../api/request-options.ts'
import type { Fault } from '../../model/fault.ts'
import type { Door } from '../../api/http/door.ts'
import { revalidated } from '../../api/http/etags.ts'
import { describeBucket, describeKeys } from './bucket-schemas.ts'
import { sendFault } from '../../api/http/problem.ts'
import type { Query } from '../../api/http/unused-input.ts'

const json = 'application/json; charset=utf-8'
const keysPerPageDefault = 100
/** Most bytes of keys and values in one page. */
const pageBytesMax = 4 * 1024 * 1024

type InBucket = { Params: { bucket: string } }

/** Routes for the properties of buckets, and for listing their keys. */
export function bucketRoutes(app: FastifyInstance, { admin, wallMs }: Door): void {
  app.get('/api/v1/buckets', { schema: describeBucket.list }, async (request, reply) => {
    const { sizes = 'true' } = request.query as Query
    const wanted = oneOf('the parameter sizes', sizes, ['true', 'false'])
    if (isFault(wanted)) return sendFault(reply, wanted)
    const shown = { buckets: await admin.buckets.names(), ...(wanted === 'true' ? await admin.bucketSizes() : {}) }
    return reply.header('content-type', json).send(JSON.stringify(shown))
  })

  app.get<InBucket>('/api/v1/buckets/:bucket', { schema: describeBucket.get }, async (request, reply) => {
    const { bucket } = request.params
    const properties = await admin.buckets.properties(bucket)
    return reply.header('content-type', json).send(JSON.stringify({ bucket, ...properties }))
  })

  app.put<InBucket>('/api/v1/buckets/:bucket', { schema: describeBucket.put }, async (request, reply) => {
    const { bucket } = request.params
    if (!Buffer.isBuffer(request.body))
      return sendFault(reply, fault('bad_request', 'the body is missing: send a JSON object of bucket properties'))
    const text = jsonTextOf(request.body)
    if (isFault(text)) return sendFault(reply, text)
    const properties = await admin.buckets.set(bucket, withoutName(JSON.parse(text), bucket))
    return reply.header('content-type', json).send(JSON.stringify({ bucket, ...properties }))
  })

  app.delete<InBucket>('/api/v1/buckets/:bucket', { schema: describeBucket.delete }, async (request, reply) => {
    await admin.buckets.reset(request.params.bucket)
    return reply.code(204).send()
  })

  app.get<InBucket>('/api/v1/buckets/:bucket/keys', { schema: describeKeys }, async (request, reply) => {
    const { bucket } = request.params
    const query = keysQueryOf(request.query as Query)
    if (isFault(query)) return sendFault(reply, query)
    const page = await admin.keysInOrder({ bucket, ...query, bytesMax: pageBytesMax })
    const shown = page.pairs.map(pair => shownPair(pair, query, wallMs())).filter(text => text !== undefined)
    reply.header('content-type', json).header('cache-control', revalidated)
    const cursor = page.cursor === undefined ? 'null' : JSON.stringify(page.cursor)
    const list = query.values ? 'pairs' : 'keys'
    return reply.send(`{"bucket":"${bucket}","${list}":[${shown.join(',')}],"cursor":${cursor},"coverage":${page.coverage}}`)
  })
}

interface KeysParameters {
  readonly prefix: Uint8Array
  readonly from: Uint8Array | undefined
  readonly to: Uint8Array | undefined
  readonly cursor: string
  readonly limit: number
  readonly strict: boolean
  readonly values: boolean
  readonly timeoutMs: number | undefined
  readonly encoding: 'utf8' | 'base64url'
}

function keysQueryOf(query: Query): KeysParameters | Fault {
  const { prefix = '', from, to, cursor = '', timeout } = query
  const timeoutMs =
    timeout === undefined
      ? undefined
      : wholeNumber('the parameter timeout', timeout, 1, limits.requestTimeoutMsMax, 'milliseconds ')
  if (isFault(timeoutMs)) return timeoutMs
  const limit = wholeNumber('the parameter limit', query['limit'] ?? String(keysPerPageDefault), 1, limits.listPageMax)
  const strict = oneOf('the parameter strict', query['strict'] ?? 'false', ['true', 'false'])
  const values = oneOf('the parameter values', query['values'] ?? 'false', ['true', 'false'])
  const encoding = oneOf('the parameter encoding', query['encoding'] ?? 'utf8', ['utf8', 'base64url'])
  for (const checked of [limit, strict, values, encoding]) if (isFault(checked)) return checked
  const bytesOf = (text: string): Buffer => Buffer.from(text, encoding === 'base64url' ? 'base64url' : 'utf8')
  for (const [name, text = ''] of [
    ['prefix', prefix],
    ['from', from],
    ['to', to]
  ] as const) {
    const [size, limit] = [bytesOf(text).length, limits.keyBytesMax]
    if (size > limit)
      return fault('too_large', `${name} has ${size} bytes, over the limit of ${limit} for a key: shorten it`, { limit, size })
  }
  return {
    prefix: bytesOf(prefix),
    from: from === undefined || from === '' ? undefined : bytesOf(from),
    to: to === undefined || to === '' ? undefined : bytesOf(to),
    cursor,
    limit: limit as number,
    strict: strict === 'true',
    values: values === 'true',
    timeoutMs,
    encoding: encoding as 'utf8' | 'base64url'
  }
}

/** @returns undefined if values are requested and the key was deleted or has expired */
function shownPair(pair: KeysPage['pairs'][number], { values, encoding }: KeysParameters, nowMs: number): string | undefined {
  const { key } = pair
  if (!values) return shownKey(key, encoding)
  const members = listedMembers(pair.siblings, nowMs)
  return members === undefined ? undefined : `{"key":${shownKey(key, encoding)},${members}}`
}

/** A key that is not text is shown as an object, so that it cannot be mistaken for another key. */
function shownKey(key: Buffer, encoding: 'utf8' | 'base64url'): string {
  if (encoding === 'base64url') return `"${key.toString('base64url')}"`
  return isUtf8(key) ? JSON.stringify(key.toString('utf8')) : `{"key_base64":"${key.toString('base64')}"}`
}

/** Lets clients send back the reply of GET unchanged. */
function withoutName(input: unknown, bucket: string): unknown {
  if (typeof input !== 'object' || input === null || Array.isArray(input) || (input as { bucket?: unknown }).bucket !== bucket)
    return input
  const { bucket: _, ...properties } = input as { bucket: unknown }
  return properties
}
