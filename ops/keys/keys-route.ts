import { isUtf8 } from 'node:buffer'
import type { RouteOptions } from 'fastify'
import type { ParcelPair } from '../../actors/vnode/moves/parcel.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { keyBytesOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { valid } from '../../api/request-members.ts'
import type { RouteParts } from '../route-parts.ts'
import { keysPerPageDefault, listingLevels, type ListingQuery } from '../../api/listing/listing-query.ts'
import { listedMembers } from '../../api/reading.ts'
import { oneOf, wholeNumber } from '../../api/request-options.ts'
import { revalidated } from '../../api/http/etags.ts'
import type { Query } from '../../api/http/unused-input.ts'

/** Most bytes of keys and values in one page. */
const pageBytesMax = 4 * 1024 * 1024

/** Lists the keys of a bucket over HTTP. */
export function keysRoute({ admin, wallMs }: RouteParts): Pick<RouteOptions, 'handler'> {
  return {
    async handler(request, reply) {
      const { bucket } = request.params as { readonly bucket: string }
      const query = valid(keysQueryOf(request.query as Query))
      const page = await admin.listPage({ bucket, ...query, bytesMax: pageBytesMax })
      const shown = page.pairs.map(pair => shownPair(pair, query, wallMs())).filter(text => text !== undefined)
      reply.header('content-type', 'application/json; charset=utf-8').header('cache-control', revalidated)
      const cursor = page.cursor === undefined ? 'null' : JSON.stringify(page.cursor)
      const list = query.content === 'values' ? 'pairs' : 'keys'
      return reply.send(`{"bucket":"${bucket}","${list}":[${shown.join(',')}],"cursor":${cursor},"coverage":${page.coverage}}`)
    }
  }
}

interface KeysParameters extends Omit<ListingQuery, 'bucket' | 'bytesMax'> {
  readonly previews: boolean
  readonly encoding: 'utf8' | 'base64url'
}

function keysQueryOf(query: Query): KeysParameters | Fault {
  const { prefix = '', from, to, cursor = '', timeout } = query
  const timeoutMs =
    timeout === undefined
      ? undefined
      : wholeNumber('the timeout parameter', timeout, 1, limits.requestTimeoutMsMax, 'milliseconds ')
  if (isFault(timeoutMs)) return timeoutMs
  const limit = wholeNumber('the limit parameter', query['limit'] ?? String(keysPerPageDefault), 1, limits.listPageMax)
  const strict = oneOf('the strict parameter', query['strict'] ?? 'false', ['true', 'false'])
  const values = oneOf('the values parameter', query['values'] ?? 'false', ['true', 'false'])
  const previews = oneOf('the previews parameter', query['previews'] ?? 'false', ['true', 'false'])
  const encoding = oneOf('the encoding parameter', query['encoding'] ?? 'utf8', ['utf8', 'base64url'])
  const reverse = oneOf('the reverse parameter', query['reverse'] ?? 'false', ['true', 'false'])
  const level = oneOf('the consistency parameter', query['consistency'] ?? 'one', listingLevels)
  if (isFault(level)) return level
  for (const checked of [limit, reverse, strict, values, previews, encoding]) if (isFault(checked)) return checked
  if (values === 'true' && previews === 'true')
    return fault('bad_request', 'the values and previews parameters are both true: choose one')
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
    reverse: reverse === 'true',
    level,
    content: values === 'true' || previews === 'true' ? 'values' : 'keys',
    previews: previews === 'true',
    timeoutMs,
    encoding: encoding as 'utf8' | 'base64url'
  }
}

/** @returns undefined if values are requested and the key was deleted or has expired */
function shownPair(pair: ParcelPair, { content, previews, encoding }: KeysParameters, nowMs: number): string | undefined {
  const key = keyBytesOf(pair.key)
  if (content === 'keys') return shownKey(key, encoding)
  const members = listedMembers(pair.siblings, nowMs, previews)
  return members === undefined ? undefined : `{"key":${shownKey(key, encoding)},${members}}`
}

/** A key that is not text is shown as an object, so that it cannot be mistaken for another key. */
function shownKey(key: Buffer, encoding: 'utf8' | 'base64url'): string {
  if (encoding === 'base64url') return `"${key.toString('base64url')}"`
  return isUtf8(key) ? JSON.stringify(key.toString('utf8')) : `{"key_base64":"${key.toString('base64')}"}`
}
