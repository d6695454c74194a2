import { isUtf8 } from 'node:buffer'
import { hostsOfAll, type RingView } from '../../actors/ring/ring-view.ts'
import { encodeParcel } from '../../actors/vnode/moves/parcel.ts'
import { keyBytesOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { wireOfAll, wireOfOrderedKeys } from '../../model/wire-version.ts'
import { type JsonText, keyPartOf, type Members, numberTextOf, valid } from '../request-members.ts'
import { badRequest } from '../requests/errors.ts'
import { bufferOf } from '../json-value.ts'
import { cursorOf } from '../listing/cursor.ts'
import type { ListingPage } from '../listing/listing-page.ts'
import { checkedLimit, type listingLevels, type ListingQuery } from '../listing/listing-query.ts'
import { listedMembers } from '../reading.ts'
import { wholeNumber } from '../request-options.ts'

/** Limit on the bytes of keys and values in one page. Escaping for JSON can turn one byte into six. */
const pageBytesMax = 128 * 1024
/** The same for records, which are sent in base64. */
const recordsBytesMax = 512 * 1024
/** A page runs out of time before it has had this many rounds. */
const roundsMax = 1_000

/** The members of the request `keys` that its row has read. */
export interface KeysWanted extends Pick<ListingQuery, 'bucket' | 'cursor' | 'limit' | 'strict' | 'reverse'> {
  readonly consistency: (typeof listingLevels)[number]
  readonly records: boolean
  readonly values: boolean
  readonly quorum: boolean
}

/** The reply to `keys`. It has `pairs` instead of `keys` if values were requested. */
export interface KeysShown {
  readonly bucket: string
  readonly keys?: readonly (string | { readonly key_base64: string })[]
  readonly pairs?: readonly Members[]
  /** Instead of `keys`, for the TypeScript client: a parcel in base64. The client has to get each key whose record is empty. */
  readonly records?: string
  /** With `records`: their guarantee, and the level for those gets. */
  readonly strength?: ListingPage['strength']
  readonly read_level?: ListingPage['readLevel']
  readonly cursor: string | null
  readonly coverage: number
}

/** @param request has the bounds of the keys, and the timeout @throws {StoreError} */
export function keysQueryOf(wanted: KeysWanted, request: Members): ListingQuery {
  const { bucket, cursor, strict, reverse, consistency, quorum, values, records } = wanted
  if (values && records) throw badRequest('both "values" and "records" are true: choose one')
  if (quorum && (values || records))
    throw badRequest('"quorum" cannot be combined with "values": send "consistency":"quorum" instead')
  const timeout = numberTextOf(request, 'timeout_ms')
  const rounds = numberTextOf(request, 'rounds')
  return {
    bucket,
    cursor,
    strict,
    reverse,
    content: records ? 'records' : values ? 'values' : 'keys',
    level: quorum && consistency === 'one' ? 'union' : consistency,
    timeoutMs: timeout === undefined ? undefined : valid(wholeNumber('"timeout_ms"', timeout, 1, limits.requestTimeoutMsMax)),
    roundsMax: rounds === undefined ? undefined : valid(wholeNumber('"rounds"', rounds, 1, roundsMax)),
    prefix: keyPartOf(request, 'prefix') ?? Buffer.alloc(0),
    from: keyPartOf(request, 'from'),
    to: keyPartOf(request, 'to'),
    limit: checkedLimit(wanted.limit),
    bytesMax: records ? recordsBytesMax : pageBytesMax
  }
}

/** The next request may reach any host. While some cannot continue a listing in key order, it goes partition by partition. */
export function forAnyHost(query: ListingQuery, view: RingView): ListingQuery {
  if (query.cursor !== '' || wireOfAll(hostsOfAll(view)) >= wireOfOrderedKeys) return query
  if ((query.from ?? query.to) !== undefined)
    throw badRequest('some hosts run a release that cannot list ranges over NATS: upgrade all hosts first, or use HTTP')
  return { ...query, cursor: cursorOf({ partition: 0, last: undefined, unanswered: 0 }, query) }
}

export function pageJson({ bucket, values, records }: KeysWanted, page: ListingPage, wallMs: number): JsonText<KeysShown> {
  if (records) {
    const { pairs, strength, readLevel, cursor = null, coverage } = page
    const head = JSON.stringify({ bucket, strength, read_level: readLevel, cursor, coverage })
    return `${head.slice(0, -1)},"records":"${bufferOf(encodeParcel(pairs)).toString('base64')}"}`
  }
  const shown: string[] = []
  for (const { key: name, siblings } of page.pairs) {
    const key = keyBytesOf(name)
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
