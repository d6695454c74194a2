import { lastExpiryOf, nextExpiryOf } from '../../model/deletes/erasure.ts'
import { type Key, systemKeysEnd } from '../../model/key.ts'
import type { Summary } from '../../model/repair/summary.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { type Completion, readIfSound } from '../../storage/record-store.ts'
import { type BucketChoice, isChosen } from '../ring/key-classes.ts'
import { notedOfExpiry } from '../vnode/changes/change-note.ts'
import { bucketsWith, recordsIn } from '../vnode/scans/chosen-keys.ts'
import { scanSlice } from '../vnode/scans/sliced-scan.ts'
import { type Expiries, roomFor, wholeSecond } from '../vnode/shared/expiries.ts'
import type { ListerContext, ListerStep, Progress } from './lister-context.ts'

/** Maximum number of records that one step reads. */
const scannedMax = 200
/** No scan is needed while the tracked keys last this long, plus the time that a slow scan takes for each record. */
const aheadMs = 60_000
const recordMs = 0.1

interface Scan {
  /** Partitions that it has not begun yet. */
  readonly partitions: number[]
  place: { readonly partition: number; readonly after: Key; readonly buckets: BucketChoice } | undefined
  /** The buckets that it is for, in order; undefined if it is for all that are followed. */
  readonly only: readonly string[] | undefined
  /** Until it ends, any key of these buckets may be missing, and any key that is due from `horizonMs` on. */
  readonly unscanned: ReadonlySet<string>
  readonly horizonMs: number
  /** Number of partitions so far that had a summary, and their records in followed buckets with expiring values. */
  summaries: number
  records: number
}

/**
 * Notes the expiry of a value as a change. No write announces an expiry, so the followed buckets that have expiring values are
 * scanned, and again whenever half of the tracked keys are used up. New values are added as they are written. Each list stores
 * how far this has got, and a value that is erased before that gets a note like any write.
 */
export class ExpiryWatch {
  #scan: Scan | undefined = undefined
  #hasScanned = false
  /** An estimate of the records that a scan of all buckets reads. */
  #records = 0
  /** Number of keys that have become due since the last such scan began, and `Expiries.missed` at its end. */
  #used = 0
  #missedAtScan = 0
  /** Buckets with notes of expiries that their lists' `expiredToMs` does not cover yet. */
  readonly #noted = new Set<string>()

  /** Notes what has expired, and continues the scan. */
  step(message: ListerStep, context: ListerContext): Progress {
    const { changes, partitions, ring } = context.resources.shared
    const { expiries } = changes
    const nowMs = context.wallMs()
    for (const due of expiries.due(nowMs, scannedMax)) {
      const [key, partition, dueMs] = due
      expiries.delete(due)
      this.#used++
      // The next scan notes all keys of a second that is tracked only in part.
      if (dueMs >= expiries.horizonMs) continue
      const record = readIfSound(context.resources.store, partition, key)
      // A later write may have replaced the value that was to expire in this second.
      if (record !== undefined) this.#check(partition, key, record, dueMs, dueMs - 1_000, context)
    }
    if (expiries.hasDue(nowMs)) return 'more'
    // The vnodes have not started yet.
    if (partitions.size === 0 || ring.news === undefined) return 'done'
    // This comes before each page, so that the scan does not note again what the tracked keys have shown.
    if (this.#hasScanned) this.#advance(nowMs, context)
    const scan = (this.#scan ??= this.#beginScan(nowMs, context))
    if (scan === undefined) return 'done'
    const progress = this.#readPage(scan, nowMs, message, context)
    if (progress !== 'done') return progress
    if (scan.only === undefined) this.#missedAtScan = expiries.missed
    this.#scan = undefined
    this.#hasScanned = true
    this.#advance(nowMs, context)
    return 'done'
  }

  /** Begins a scan, if one is needed. The tracked keys stay, and are noted on time while it runs. */
  #beginScan(nowMs: number, context: ListerContext): Scan | undefined {
    const { changes, partitions } = context.resources.shared
    const { horizonMs } = changes.expiries
    const isForAll = !this.#hasScanned || this.#runsLow(changes.expiries, nowMs)
    if (!isForAll && changes.unscanned.size === 0) return undefined
    if (isForAll) {
      changes.expiries.liftHorizon()
      this.#used = 0
    }
    const unscanned = new Set(changes.unscanned)
    changes.unscanned.clear()
    const only = isForAll ? undefined : [...unscanned].sort()
    return { partitions: [...partitions], place: undefined, only, unscanned, horizonMs, summaries: 0, records: 0 }
  }

  /** Whether the keys end soon, and a scan would gain enough: half of them are used up, or the buckets may have outgrown them. */
  #runsLow({ horizonMs, size, missed }: Expiries, nowMs: number): boolean {
    const written = missed - this.#missedAtScan
    if (horizonMs >= nowMs + aheadMs + (this.#records + written) * recordMs) return false
    return this.#used >= size || written >= Math.max(size, this.#records)
  }

  /** All that has expired is noted, as far as the keys are tracked. */
  #advance(nowMs: number, context: ListerContext): void {
    const { changes } = context.resources.shared
    const horizonMs = Math.min(changes.expiries.horizonMs, this.#scan?.horizonMs ?? Number.POSITIVE_INFINITY)
    const toMs = Math.min(wholeSecond(nowMs), horizonMs - 1_000)
    for (const bucket of changes.buckets()) {
      const list = changes.held(bucket)!
      const hasClockGoneBack = nowMs < list.expiredToMs
      const isUnscanned = changes.unscanned.has(bucket) || this.#scan?.unscanned.has(bucket) === true
      if (isUnscanned && !hasClockGoneBack) continue
      if (hasClockGoneBack || (toMs > list.expiredToMs && this.#noted.delete(bucket))) list.markDirty()
      if (hasClockGoneBack || toMs > list.expiredToMs) list.expiredToMs = toMs
      // Values that were noted too early are no longer tracked, and a feed may have found them still alive.
      if (hasClockGoneBack) changes.rescanExpiries(list, toMs)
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

  #readPage(scan: Scan, nowMs: number, message: ListerStep, context: ListerContext): Progress {
    while (scan.place === undefined) {
      const partition = scan.partitions.shift()
      if (partition === undefined) return 'done'
      const summary = context.resources.store.summary(partition)
      if (summary !== undefined) this.#resize(scan, summary, context)
      const buckets = followedIn(summary, scan.only, context)
      scan.place = buckets && { partition, after: systemKeysEnd, buckets }
    }
    const { place } = scan
    const page = scanSlice({ ...place, pairsMax: scannedMax }, 'expiry', message, context)
    if (page === undefined) return 'waits'
    const { pairs, next } = page
    // A key of the current second may be tracked already, so it waits until it is due.
    for (const { key, record } of pairs) this.#check(place.partition, key, record, wholeSecond(nowMs), undefined, context)
    scan.place = next === undefined ? undefined : { ...place, after: next }
    return next !== undefined || scan.partitions.length > 0 ? 'more' : 'done'
  }

  /** Keys are spread evenly, so the partitions so far show how much room all of them need. */
  #resize(scan: Scan, summary: Summary, context: ListerContext): void {
    const { shared, settings } = context.resources
    scan.records += recordsIn(followedIn(summary, undefined, context), summary)
    this.#records = (scan.records / ++scan.summaries) * shared.partitions.size
    shared.changes.expiries.room = roomFor(this.#records, 1, settings.keyListBytes)
  }
}

/** The followed buckets that may have expiring values in a partition; undefined if there are none. */
function followedIn(
  summary: Summary | undefined,
  only: readonly string[] | undefined,
  { resources: { shared } }: ListerContext
): BucketChoice | undefined {
  const expiring = bucketsWith('expiring', summary)
  if (expiring === undefined || (!expiring.isListed && only === undefined)) return expiring
  const wanted = only?.filter(bucket => isChosen(expiring, bucket)) ?? expiring.names
  const names = wanted.filter(bucket => shared.changes.isFollowed(bucket))
  return names.length === 0 ? undefined : { names, isListed: true }
}
