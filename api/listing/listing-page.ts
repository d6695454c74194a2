import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { propertiesOf, versionOf } from '../../actors/ring/bucket-table.ts'
import type { ParcelPair } from '../../actors/vnode/moves/parcel.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { bucketFault, type Key } from '../../model/key.ts'
import { type KeyRange, rangeBeyond } from '../../model/key-range.ts'
import { limits } from '../../model/limits.ts'
import { hasValue } from '../../model/mergeable/folded.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { plainRecordLength } from '../../model/versions/value-coding.ts'
import { errorOf, RateLimited } from '../requests/errors.ts'
import type { KeyStore, StoreCore } from '../requests/store-core.ts'
import { cursorOf, type Position, positionIn } from './cursor.ts'
import { type ListingPlan, planOf } from './listing-plan.ts'
import { checkDirection, type ListingQuery, rangeOf } from './listing-query.ts'
import { type Copies, ListingRound } from './listing-round.ts'

export interface ListingPage extends Pick<ListingPlan, 'strength' | 'readLevel'> {
  /** In the order of the keys' bytes. A record is empty unless the query's `content` includes it. */
  readonly pairs: readonly ParcelPair[]
  /** Undefined after the last page. */
  readonly cursor: string | undefined
  /** Share of the partitions that have answered for this page and all before it, 0..1. */
  readonly coverage: number
}

export type Buckets = Pick<RingKeeperReply, 'table' | 'defaults'>

/** How long owners are retried, unless the caller has a timeout. */
const retryMsDefault = 3_000
/** A page that takes longer ends early. The next page continues there. */
const pageMsMax = 3_000
/** Shares of the caller's timeout: rounds begin within the first, and each is retried for the second. */
const pageShare = 0.2
const retryShare = 0.7
/** Limits of one round. A round that finds mostly tombstones is followed by a larger one. */
const roundPairsMax = 4_096
const roundBytesMax = 512 * 1024
const getsInFlightMax = 64
const nothing = new Uint8Array(0)

/**
 * One page of a bucket's keys. Hosts keep nothing between pages.
 * @param keys reads the keys whose owners differ
 * @throws {StoreError} bad_request, or quorum_unavailable if the listing is strict and a partition does not answer
 * @see docs/decisions/0052-listings.md
 */
export async function listPage(
  core: StoreCore,
  buckets: Buckets,
  query: ListingQuery,
  keys: KeyStore = core
): Promise<ListingPage> {
  const { view } = core
  if (view === undefined) throw errorOf(fault('unavailable', 'the ring is not known yet: try again in a moment'))
  const invalid = bucketFault(query.bucket)
  if (invalid !== undefined) throw errorOf(invalid)
  checkDirection(query.reverse, view)
  return await new PageReader(core, buckets, query, keys).read(positionIn(query, view.partitions), view.partitions)
}

class PageReader {
  readonly #core: StoreCore
  readonly #keys: KeyStore
  readonly #buckets: Buckets
  readonly #query: ListingQuery
  readonly #untilMs: number
  readonly #retryMs: number
  readonly #pairs: ParcelPair[] = []
  readonly #unanswered = new Set<number>()
  #plan: ListingPlan
  #bytes = 0

  constructor(core: StoreCore, buckets: Buckets, query: ListingQuery, keys: KeyStore) {
    const { timeoutMs } = query
    this.#core = core
    this.#keys = keys
    this.#buckets = buckets
    this.#query = query
    this.#untilMs = core.now() + Math.min(pageMsMax, (timeoutMs ?? Number.POSITIVE_INFINITY) * pageShare)
    this.#retryMs = timeoutMs === undefined ? retryMsDefault : timeoutMs * retryShare
    this.#plan = this.#planNow()
  }

  async read(start: Position, partitions: number): Promise<ListingPage> {
    let { last, partition } = start
    if (partition === undefined) last = await this.#fill(this.#plan.partitions, last)
    else
      do last = await this.#fill([partition], last)
      while (last === undefined && ++partition < partitions && this.#hasTime())
    const unanswered = Math.max(start.unanswered, this.#unanswered.size)
    const isLast = last === undefined && (partition ?? partitions) === partitions
    const cursor = isLast ? undefined : cursorOf({ last, partition, unanswered }, this.#query)
    const { strength, readLevel } = this.#plan
    return { pairs: this.#pairs, cursor, coverage: 1 - unanswered / partitions, strength, readLevel }
  }

  /** Adds the keys beyond `start` to the page. @returns the key beyond which the next page begins; undefined at the end */
  async #fill(partitions: readonly number[], start: Key | undefined): Promise<Key | undefined> {
    const { limit, level, bytesMax, roundsMax } = this.#query
    const whole = rangeOf(this.#query)
    if (whole.after >= whole.end) return undefined
    const first = start ?? (whole.isReverse ? whole.end : whole.after)
    let last = first
    for (let round = 1, factor = 1; ; round++, factor *= 4) {
      // One key more than fits shows whether the listing continues.
      const pairsMax = Math.min(roundPairsMax, factor * (limit + 1 - this.#pairs.length))
      const { keys, next } = await this.#round(partitions, rangeBeyond(whole, last), pairsMax)
      const nowMs = this.#core.wallMs()
      for (let at = 0; at < keys.length; at += getsInFlightMax) {
        const some = keys.slice(at, at + getsInFlightMax)
        if (level === 'quorum' && at > 0 && !this.#hasTime()) return last
        for (const copies of level === 'quorum' ? await Promise.all(some.map(each => this.#decided(each))) : some) {
          // A rate limit may never let all gets of a page through, so the page ends at the first that it refuses.
          if (copies instanceof RateLimited && last === first) throw copies
          if (copies instanceof RateLimited) return last
          if (!this.#add(copies, nowMs)) return last
          last = copies.key
        }
      }
      if (next === undefined || this.#bytes >= bytesMax || round === roundsMax || !this.#hasTime()) return next
      last = next
    }
  }

  async #round(partitions: readonly number[], range: KeyRange, pairsMax: number): Promise<ReturnType<ListingRound['merged']>> {
    const { bucket, level, strict, content } = this.#query
    const untilMs = this.#core.now() + this.#retryMs
    const version = versionOf(this.#buckets.table, bucket)
    const bytesMax = content === 'keys' ? roundBytesMax : Math.min(roundBytesMax, this.#query.bytesMax)
    for (;;) {
      const { view } = this.#core
      const { epoch, keysOnly } = (this.#plan = this.#planNow())
      const question = { kind: 'read-range', bucket, partitions, range, pairsMax, bytesMax, keysOnly, epoch, version } as const
      const round = new ListingRound(this.#core, this.#plan, question)
      const open = await round.run(untilMs, level === 'one')
      if (open.length > 0 && this.#core.view !== view && this.#core.now() < untilMs) continue
      if (open.length > 0 && (strict || level === 'quorum')) throw errorOf(unansweredFault(open[0]!, this.#query))
      for (const partition of open) this.#unanswered.add(partition)
      return round.merged()
    }
  }

  /** If owners differ, a get decides by the rules of the bucket, and repairs them. */
  async #decided(copies: Copies): Promise<Copies | RateLimited> {
    const { key, agreement } = copies
    if (agreement !== 'differ' || liveRecordOf(copies, this.#core.wallMs()) === undefined) return copies
    const timeoutMs = Math.min(Math.ceil(this.#retryMs), limits.requestTimeoutMsMax)
    try {
      const { siblings } = await this.#keys.get(key, { level: this.#plan.readLevel, sloppy: false }, timeoutMs)
      return { key, records: siblings.length === 0 ? [] : [siblings], agreement: 'same' }
    } catch (error) {
      if (error instanceof RateLimited) return error
      throw error
    }
  }

  /** Adds a key, if it has a value. @returns false if there is no room for it */
  #add(copies: Copies, nowMs: number): boolean {
    const { content, limit, bytesMax } = this.#query
    const record = this.#plan.keysOnly ? nothing : liveRecordOf(copies, nowMs)
    if (record === undefined) return true
    const { key, agreement } = copies
    const siblings = content === 'values' || (agreement === 'confirmed' && record.length <= bytesMax) ? record : nothing
    const size =
      key.length + (content === 'values' ? plainRecordLength(decodeSiblings(record).versions, record.length) : siblings.length)
    if (this.#pairs.length === limit || (this.#bytes > 0 && this.#bytes + size > bytesMax)) return false
    this.#bytes += size
    this.#pairs.push({ key, siblings })
    return true
  }

  #planNow(): ListingPlan {
    const { table, defaults } = this.#buckets
    return planOf(this.#core.view!, propertiesOf(table, this.#query.bucket, defaults), this.#query, this.#core.host)
  }

  #hasTime(): boolean {
    return this.#core.now() <= this.#untilMs
  }
}

function liveRecordOf({ records }: Copies, nowMs: number): Uint8Array | undefined {
  return records.find(record => hasValue(decodeSiblings(record), nowMs))
}

function unansweredFault(partition: number, { level, strict }: ListingQuery): Fault {
  const option = level === 'quorum' ? 'the consistency option' : 'strict=true'
  const remedy =
    strict === 'always'
      ? 'try again when the hosts of that partition are up'
      : `try again, or list without ${option} and check the coverage in the reply`
  return level === 'one'
    ? fault('quorum_unavailable', `no replica of partition ${partition} answered: ${remedy}`, { needed: 1, answered: 0 })
    : fault('quorum_unavailable', `too few owners of partition ${partition} returned a complete list of its keys: ${remedy}`)
}
