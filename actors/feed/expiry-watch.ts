import { lastExpiryOf, nextExpiryOf } from '../../model/deletes/erasure.ts'
import { type Key, systemKeysEnd } from '../../model/key.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { type Completion, readIfSound } from '../../storage/record-store.ts'
import { type BucketChoice, isChosen } from '../ring/key-classes.ts'
import { notedOfExpiry } from '../vnode/changes/change-note.ts'
import { bucketsWith } from '../vnode/scans/chosen-keys.ts'
import { scanSlice } from '../vnode/scans/sliced-scan.ts'
import { wholeSecond } from '../vnode/shared/expiries.ts'
import type { ListerContext, ListerStep, Progress } from './lister-context.ts'

/** Maximum number of records that one step reads. */
const scannedMax = 200
/** A new scan starts this long before the tracked keys run out: see `Expiries.horizonMs`. */
const aheadMs = 60_000

/**
 * Notes the expiry of a value as a change. No write announces an expiry, so the followed buckets that have expiring values are
 * scanned once. New values are added as they are written. Each list stores how far this has got, and a value that is erased
 * before that gets a note like any write.
 */
export class ExpiryWatch {
  /** Partitions that the scan still has to read, and its place in the first of them. */
  #partitions: number[] = []
  #place: { readonly after: Key; readonly buckets: BucketChoice } | undefined = undefined
  /** The buckets that the scan is for, in order; undefined if it is for all that are followed. */
  #only: readonly string[] | undefined = undefined
  #hasBegun = false
  /** Buckets with notes of expiries that their lists' `expiredToMs` does not cover yet. */
  readonly #noted = new Set<string>()

  /** Notes what has expired, and continues the scan. */
  step(message: ListerStep, context: ListerContext): Progress {
    const { changes, partitions, ring } = context.resources.shared
    const { expiries } = changes
    const nowMs = context.wallMs()
    for (const [key, partition, dueMs] of expiries.take(nowMs, scannedMax)) {
      const record = readIfSound(context.resources.store, partition, key)
      // A later write may have replaced the value that was to expire in this second.
      if (record !== undefined) this.#check(partition, key, record, dueMs, dueMs - 1_000, context)
    }
    if (expiries.hasDue(nowMs)) return 'more'
    // The vnodes have not started yet.
    if (partitions.size === 0 || ring.news === undefined) return 'done'
    if (this.#partitions.length === 0) this.#beginScan(nowMs, context)
    const progress = this.#scan(nowMs, message, context)
    if (progress === 'done') this.#advance(nowMs, context)
    return progress
  }

  /** Begins a scan, if one is needed. One for some buckets leaves the keys of the others tracked. */
  #beginScan(nowMs: number, context: ListerContext): void {
    const { changes, partitions } = context.resources.shared
    const isForAll = !this.#hasBegun || changes.expiries.horizonMs < nowMs + aheadMs
    if (!isForAll && changes.unscanned.size === 0) return
    if (this.#hasBegun) this.#advance(nowMs, context)
    if (isForAll) changes.expiries.clear()
    this.#hasBegun = true
    this.#only = isForAll ? undefined : [...changes.unscanned].sort()
    this.#partitions = [...partitions]
    changes.unscanned.clear()
  }

  /** All that has expired is noted, as far as the keys are tracked. */
  #advance(nowMs: number, context: ListerContext): void {
    const { changes } = context.resources.shared
    const toMs = Math.min(wholeSecond(nowMs), changes.expiries.horizonMs - 1_000)
    for (const bucket of changes.buckets()) {
      const list = changes.held(bucket)!
      const hasClockGoneBack = nowMs < list.expiredToMs
      if (changes.unscanned.has(bucket) && !hasClockGoneBack) continue
      if (hasClockGoneBack || (toMs > list.expiredToMs && this.#noted.delete(bucket))) list.markDirty()
      if (hasClockGoneBack || toMs > list.expiredToMs) list.expiredToMs = toMs
    }
  }

  /** Notes a value that has expired after `sinceMs`, and up to `byMs`. @param sinceMs default: as far as the list has got */
  #check(
    partition: number,
    key: Key,
    record: Uint8Array,
    byMs: number,
    sinceMs: number | undefined,
    context: ListerContext
  ): void {
    const { changes } = context.resources.shared
    const siblings = decodeSiblings(record)
    const list = siblings.versions.some(({ expiresMs }) => expiresMs !== 0) ? changes.listOfKey(key, context) : undefined
    if (list === undefined) return
    changes.expiries.add(partition, key, nextExpiryOf(siblings, byMs))
    const expiredMs = lastExpiryOf(siblings, byMs)
    if (expiredMs <= (sinceMs ?? list.expiredToMs)) return
    const retry: Completion = { settled: why => void (why === undefined || changes.rescanExpiries(list, expiredMs - 1)) }
    list.note(notedOfExpiry(key, record), undefined, 'flushed', retry, context)
    this.#noted.add(list.bucket)
  }

  #scan(nowMs: number, message: ListerStep, context: ListerContext): Progress {
    while (this.#place === undefined) {
      if (this.#partitions.length === 0) return 'done'
      const buckets = followedIn(this.#partitions[0]!, this.#only, context)
      if (buckets === undefined) this.#partitions.shift()
      else this.#place = { after: systemKeysEnd, buckets }
    }
    const partition = this.#partitions[0]!
    const { after, buckets } = this.#place
    const page = scanSlice({ partition, after, pairsMax: scannedMax, buckets }, 'expiry', message, context)
    if (page === undefined) return 'waits'
    const { pairs, next } = page
    for (const { key, record } of pairs) this.#check(partition, key, record, nowMs, undefined, context)
    this.#place = next === undefined ? undefined : { after: next, buckets }
    if (next === undefined) this.#partitions.shift()
    return this.#partitions.length > 0 ? 'more' : 'done'
  }
}

/** The followed buckets that may have expiring values in a partition; undefined if there are none. */
function followedIn(
  partition: number,
  only: readonly string[] | undefined,
  { resources: { store, shared } }: ListerContext
): BucketChoice | undefined {
  const expiring = bucketsWith('expiring', store.summary(partition))
  if (expiring === undefined || (!expiring.isListed && only === undefined)) return expiring
  const wanted = only?.filter(bucket => isChosen(expiring, bucket)) ?? expiring.names
  const names = wanted.filter(bucket => shared.changes.isFollowed(bucket))
  return names.length === 0 ? undefined : { names, isListed: true }
}
