import { hostsOfAll, type RingView } from '../../actors/ring/ring-view.ts'
import { clearTimeout, performance, setTimeout } from '../../bus/real-time.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { bucketFault, type Key, keyBefore, keyBytesOf, keyOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { wireOfOrderedKeys, wireSpoken } from '../../model/wire-version.ts'
import { badRequest, errorOf } from '../../api/client/errors.ts'
import type { StoreCore } from '../../api/client/store-core.ts'
import { badCursor, fieldsOf, type KeysPage, type KeysQuery, listKeys, shownBytes, unansweredFault } from './keys.ts'
import { KeyStreams, type Pair } from './key-streams.ts'
import { pageTimeMsOf, PartitionPages } from './partition-pages.ts'

/** A listing in the order of the keys' bytes. */
export interface OrderedQuery extends KeysQuery {
  /** The first key (inclusive) and the end key (exclusive); undefined means no bound. */
  readonly from: Uint8Array | undefined
  readonly to: Uint8Array | undefined
}

/** The first field of a cursor, which marks it as belonging to an ordered listing. */
const orderedForm = 2

/** From the second page on, a listing reads this many pages ahead: fewer requests, and nothing to wait for. */
const pagesAhead = 4
/** Maximum number of listings that are read ahead, over all clients of a thread. */
const listingsAheadMax = 8
/** A listing is not read ahead if its buffered keys have more characters than this. */
const charactersAheadMax = 2 * 1024 * 1024
/** Pairs that were read ahead longer ago than this are read again. */
const aheadMsMax = 2_000

interface Ahead {
  readonly listing: Listing
  /** Drops the listing if the client does not ask for its next page. */
  readonly timer: NodeJS.Timeout
}

interface Listing {
  readonly streams: KeyStreams
  /** Partitions for which no replica answered. */
  readonly missing: Set<number>
}

/** Lists keys in the order of their bytes, for the clients of one thread. */
export class OrderedKeys {
  readonly #core: StoreCore
  /** What was read for the page that comes next, by that page's query. */
  readonly #ahead = new Map<string, Ahead>()

  constructor(core: StoreCore) {
    this.#core = core
  }

  /**
   * One page of a bucket's keys. Every partition holds keys from the whole range. So one replica of each is asked for a few keys,
   * and for more once those are used up.
   * @throws {StoreError} as `listKeys`
   */
  async page(query: OrderedQuery): Promise<KeysPage> {
    const { view } = this.#core
    if (view === undefined) throw errorOf(fault('unavailable', 'the ring is not known yet: try again in a moment'))
    const invalid = bucketFault(query.bucket)
    if (invalid !== undefined) throw errorOf(invalid)
    const start = positionOf(query)
    if (isFault(start)) throw errorOf(start)
    const listing = this.#takeAhead(query) ?? this.#begin(query, view.partitions, start.after)
    const { pairs, after } = await pageFrom(listing.streams, query)
    const unanswered = Math.max(start.unanswered, listing.missing.size)
    const cursor = after === undefined ? undefined : cursorOf(after, unanswered, query)
    if (cursor !== undefined) this.#keepAhead({ ...query, cursor }, query.cursor === '', listing, view.partitions)
    return {
      pairs: pairs.map(({ key, siblings }) => ({ key: keyBytesOf(key), siblings })),
      cursor,
      coverage: 1 - unanswered / view.partitions,
      unanswered
    }
  }

  #begin(query: OrderedQuery, partitions: number, after: Key): Listing {
    const { cursor, limit, strict, values } = query
    const end = endOf(query)
    const pairsMax = pairsFor(cursor === '' || values ? limit + 1 : limit * pagesAhead, partitions)
    const pages = new PartitionPages(this.#core, query)
    const missing = new Set<number>()
    const streams = new KeyStreams(partitions, after, async (partition, from) => {
      const { pairs, next, isAnswered } = await pages.page(partition, from, pairsMax)
      if (!isAnswered && strict) throw errorOf(unansweredFault(partition, query))
      if (!isAnswered) missing.add(partition)
      const isInside = (pairs.at(-1)?.key ?? after) < end
      const hasEnded = next === undefined || next >= end
      return { pairs: isInside ? pairs : pairs.filter(({ key }) => key < end), next: hasEnded ? undefined : next }
    })
    return { streams, missing }
  }

  #takeAhead(query: OrderedQuery): Listing | undefined {
    const listing = this.#forget(pageName(query))
    return listing !== undefined && listing.streams.readSinceMs > performance.now() - aheadMsMax ? listing : undefined
  }

  /** @param isSecond whether the next page is the second one, which many clients do not ask for */
  #keepAhead(next: OrderedQuery, isSecond: boolean, listing: Listing, partitions: number): void {
    const { streams, missing } = listing
    if (isSecond || next.values || missing.size > 0 || streams.charactersAhead > charactersAheadMax) return
    for (const oldest of this.#ahead.keys()) {
      if (this.#ahead.size < listingsAheadMax) break
      this.#forget(oldest)
    }
    const name = pageName(next)
    this.#forget(name)
    this.#ahead.set(name, { listing, timer: setTimeout(() => this.#forget(name), aheadMsMax).unref() })
    // If reading ahead fails, the next page retries the read.
    streams.readAhead(pairsFor(next.limit + 1, partitions)).catch(() => {})
  }

  #forget(name: string): Listing | undefined {
    const ahead = this.#ahead.get(name)
    clearTimeout(ahead?.timer)
    this.#ahead.delete(name)
    return ahead?.listing
  }
}

/** @returns the pairs of one page, and the key after which the next page begins (undefined on the last page) */
async function pageFrom(
  streams: KeyStreams,
  query: OrderedQuery
): Promise<{ readonly pairs: readonly Pair[]; readonly after: Key | undefined }> {
  const { limit, bytesMax } = query
  const untilMs = performance.now() + pageTimeMsOf(query)
  let hasRead = false
  const pairs: Pair[] = []
  let bytes = 0
  for (;;) {
    const { next } = streams
    if (next === undefined) return { pairs, after: undefined }
    if (typeof next === 'string') {
      if (hasRead && performance.now() > untilMs) return { pairs, after: next }
      hasRead = true
      await streams.read()
      continue
    }
    const size = next.key.length + shownBytes(next.siblings)
    if (pairs.length === limit || (bytes > 0 && bytes + size > bytesMax)) return { pairs, after: pairs.at(-1)!.key }
    bytes += size
    pairs.push(next)
    streams.drop()
  }
}

function pageName({ cursor, limit, strict, values, quorum = false }: OrderedQuery): string {
  return `${cursor} ${limit} ${strict} ${values} ${quorum}`
}

/**
 * One page for a client whose next request may reach any host. Hosts of an earlier release cannot continue a listing in key
 * order, so while the cluster has any, the listing goes partition by partition. So does a listing with values, which then reads
 * each record once.
 * @throws {StoreError} as `listKeys`
 */
export async function listOverNats(core: StoreCore, ordered: OrderedKeys, query: OrderedQuery): Promise<KeysPage> {
  const { cursor, values, from, to } = query
  const isOrdered = cursor === '' ? !values && canOrder(core.view) : fieldsOf(cursor)[0] === orderedForm
  if (isOrdered) return ordered.page(query)
  if (from === undefined && to === undefined) return listKeys(core, query)
  throw badRequest(
    values
      ? '"from" and "to" cannot be combined with "values" over NATS: leave out "values", or use HTTP'
      : 'some hosts run a release that lists no ranges over NATS: upgrade all hosts first, or use HTTP'
  )
}

function canOrder(view: RingView | undefined): boolean {
  return view !== undefined && (wireSpoken(hostsOfAll(view).map(({ version }) => version)) ?? 0) >= wireOfOrderedKeys
}

/** How many pairs to request from each partition, so that a page rarely needs a second read. Keys are spread by their hash. */
function pairsFor(wanted: number, partitions: number): number {
  const mean = wanted / partitions
  return Math.min(wanted, Math.ceil(mean + 3 * Math.sqrt(mean)) + 1)
}

/** The exclusive end of the listing. */
function endOf({ bucket, prefix, to }: OrderedQuery): Key {
  const afterPrefix = `${keyOf(bucket, prefix)}${'\xff'.repeat(limits.keyBytesMax + 1)}` as Key
  if (to === undefined) return afterPrefix
  const given = keyOf(bucket, to)
  return given < afterPrefix ? given : afterPrefix
}

interface Position {
  readonly after: Key
  readonly unanswered: number
}

/** Opaque to clients. It includes the query, so that it cannot be used for another listing by mistake. */
function cursorOf(after: Key, unanswered: number, query: OrderedQuery): string {
  const fields = [orderedForm, nameOf(query), unanswered, Buffer.from(after, 'latin1').toString('base64')]
  return Buffer.from(JSON.stringify(fields)).toString('base64url')
}

function positionOf(query: OrderedQuery): Position | Fault {
  const { bucket, prefix, from, cursor } = query
  const first = keyOf(bucket, prefix)
  const given = from === undefined ? first : keyOf(bucket, from)
  const start = keyBefore(given > first ? given : first)
  if (cursor === '') return { after: start, unanswered: 0 }
  const fields = fieldsOf(cursor)
  if (fields.length !== 4 || fields[0] !== orderedForm) return badCursor
  const [, name, unanswered, key] = fields
  if (name !== nameOf(query))
    return fault(
      'bad_request',
      'the cursor belongs to a listing of another bucket, prefix or range: start again without a cursor'
    )
  const after = typeof key === 'string' ? (Buffer.from(key, 'base64').toString('latin1') as Key) : undefined
  // A forged cursor must not lead to keys before the prefix, which the client may not be allowed to read.
  const isInside = after !== undefined && after >= start && after.startsWith(`${bucket}\0`)
  const isValid = isInside && after.length <= bucket.length + 1 + 2 * limits.keyBytesMax
  if (!isValid || typeof unanswered !== 'number' || !Number.isInteger(unanswered) || unanswered < 0) return badCursor
  return { after, unanswered }
}

function nameOf({ bucket, prefix, from, to }: OrderedQuery): string {
  return JSON.stringify([
    bucket,
    ...[prefix, from, to].map(part => (part === undefined ? '' : Buffer.from(part).toString('base64')))
  ])
}
