import { isUtf8 } from 'node:buffer'
import { limits } from '../../model/limits.ts'
import { badRequest } from '../../api/client/errors.ts'
import { listedMembers } from '../../api/reading.ts'
import { wholeNumber } from '../../api/request-options.ts'
import { type JsonText, keyPartOf, type Members, numberTextOf, valid } from '../request-members.ts'
import { checkedLimit, type KeysPage } from './keys.ts'
import type { OrderedQuery } from './ordered-keys.ts'

/** Limit on the bytes of keys and values in one page. Escaping for JSON can turn one byte into six. */
const pageBytesMax = 128 * 1024

/** The members of the request `keys` that its row has read. */
export interface KeysWanted extends Pick<OrderedQuery, 'bucket' | 'cursor' | 'limit' | 'strict'> {
  readonly values: boolean
  readonly quorum: boolean
}

/** The reply to `keys`. It has `pairs` instead of `keys` if values were requested. */
export interface KeysShown {
  readonly bucket: string
  readonly keys?: readonly (string | { readonly key_base64: string })[]
  readonly pairs?: readonly Members[]
  readonly cursor: string | null
  readonly coverage: number
}

/** @param request has the bounds of the keys, and the timeout @throws {StoreError} */
export function keysQueryOf(wanted: KeysWanted, request: Members): OrderedQuery {
  if (wanted.quorum && wanted.values)
    throw badRequest('"quorum" cannot be combined with "values": list the keys, and then read them')
  const timeout = numberTextOf(request, 'timeout_ms')
  return {
    ...wanted,
    timeoutMs: timeout === undefined ? undefined : valid(wholeNumber('"timeout_ms"', timeout, 1, limits.requestTimeoutMsMax)),
    prefix: keyPartOf(request, 'prefix') ?? Buffer.alloc(0),
    from: keyPartOf(request, 'from'),
    to: keyPartOf(request, 'to'),
    limit: checkedLimit(wanted.limit),
    bytesMax: pageBytesMax
  }
}

export function pageJson({ bucket, values }: KeysWanted, page: KeysPage, wallMs: number): JsonText<KeysShown> {
  const shown: string[] = []
  for (const { key, siblings } of page.pairs) {
    const text = isUtf8(key) ? JSON.stringify(key.toString('utf8')) : undefined
    const encoded = `"key_base64":"${key.toString('base64')}"`
    if (!values) {
      shown.push(text ?? `{${encoded}}`)
      continue
    }
    const members = listedMembers(siblings, wallMs)
    if (members !== undefined) shown.push(`{${text === undefined ? encoded : `"key":${text}`},${members}}`)
  }
  const list = values ? 'pairs' : 'keys'
  return `{"bucket":${JSON.stringify(bucket)},"${list}":[${shown.join(',')}],"cursor":${JSON.stringify(page.cursor ?? null)},"coverage":${page.coverage}}`
}
