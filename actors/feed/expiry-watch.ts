import { lastExpiryOf, nextExpiryOf } from '../../model/deletes/erasure.ts'
import { type Key, systemKeysEnd } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { Context } from '../../runtime/actor.ts'
import { readIfSound, type StorePage } from '../../storage/record-store.ts'
import type { BucketChoice } from '../ring/key-classes.ts'
import { bucketsWith } from '../vnode/scans/chosen-keys.ts'
import { wholeSecond } from '../vnode/shared/expiries.ts'
import { type ScanContext, scanSlice } from '../vnode/scans/sliced-scan.ts'
import type { ListerResources } from '../vnode/shared/store-resources.ts'

type Step = { readonly kind: 'expiries' }
type WatchContext = ScanContext<Step> & Pick<Context<Step, ListerResources>, 'resources' | 'now' | 'wallMs'>
/** If a step `waits` for the disk or the budget, its message comes again. */
type Progress = 'done' | 'more' | 'waits'

/** Maximum number of records that one step reads. */
const scannedMax = 200
/** A new scan starts this long before the tracked keys run out: see `Expiries.horizonMs`. */
const aheadMs = 60_000
const noPage: StorePage = { pairs: [], corrupt: [], next: undefined }

/**
 * Lists the expiry of a value as a change. No write announces an expiry, so the thread's buckets that have expiring values
 * are scanned once. New values are added as they are written.
 */
export class ExpiryWatch {
  /** Partitions that the scan still has to read, and its place in the first of them. */
  #partitions: number[] = []
  #place: { readonly after: Key; readonly buckets: BucketChoice } | undefined = undefined
  #scans = -1
  /** Values that expired up to this time were listed before the scan began. */
  #sinceMs = 0
  /** Keys that have come due since the scan began, up to `limits.expiriesHeld`. The scan need not list them again. */
  readonly #due = new Set<Key>()

  /** Lists what has expired, and continues the scan. */
  step(message: Step, context: WatchContext): Progress {
    const { changes, partitions } = context.resources.shared
    if (!changes.isOpen) return 'done'
    const nowMs = context.wallMs()
    const heldToMs = (): number => Math.min(wholeSecond(nowMs), changes.expiries.horizonMs - 1_000)
    for (const [key, partition, dueMs] of changes.expiries.take(nowMs, scannedMax)) {
      if (this.#partitions.length > 0 && this.#due.size < limits.expiriesHeld) this.#due.add(key)
      this.#checkKey(key, partition, dueMs, context)
    }
    if (changes.expiries.hasDue(nowMs)) return 'more'
    // The vnodes have not started yet.
    if (partitions.size === 0) return 'done'
    if (this.#scans !== changes.scansWanted || (this.#partitions.length === 0 && changes.expiries.horizonMs < nowMs + aheadMs)) {
      this.#scans = changes.scansWanted
      this.#sinceMs = Math.min(heldToMs(), changes.lacksExpiries ? changes.expiredToMs : nowMs)
      changes.expiries.clear()
      this.#partitions = [...partitions]
      this.#place = undefined
      this.#due.clear()
    }
    const progress = this.#scan(nowMs, message, context)
    changes.expiredToMs = progress === 'done' ? heldToMs() : this.#sinceMs
    if (progress !== 'done') return progress
    changes.lacksExpiries = false
    this.#due.clear()
    return 'done'
  }

  /** @param dueMs end of the second in which a value was to expire. A later write may have replaced that value */
  #checkKey(key: Key, partition: number, dueMs: number, context: WatchContext): void {
    const { store, shared } = context.resources
    const record = readIfSound(store, partition, key)
    if (record === undefined) return
    const siblings = decodeSiblings(record)
    if (lastExpiryOf(siblings, dueMs) > dueMs - 1_000) shared.changes.expired(key, context.now())
    shared.changes.expiries.add(partition, key, nextExpiryOf(siblings, dueMs))
  }

  #scan(nowMs: number, message: Step, context: WatchContext): Progress {
    const { resources } = context
    const [partition] = this.#partitions
    if (partition === undefined) return 'done'
    const buckets = this.#place?.buckets ?? bucketsWith('expiring', resources.store.summary(partition))
    const after = this.#place?.after ?? systemKeysEnd
    const page =
      buckets === undefined ? noPage : scanSlice({ partition, after, pairsMax: scannedMax, buckets }, 'expiry', message, context)
    if (page === undefined) return 'waits'
    const { pairs, next } = page
    // A consumer may have read a value as expired before the restart, so these changes count as old.
    const atMs = context.now() - (resources.shared.changes.lacksExpiries ? limits.changesKeptMs : 0)
    for (const { key, record } of pairs) {
      const siblings = decodeSiblings(record)
      if (siblings.versions.every(({ expiresMs }) => expiresMs === 0)) continue
      if (lastExpiryOf(siblings, nowMs) > this.#sinceMs && !this.#due.has(key)) resources.shared.changes.expired(key, atMs)
      resources.shared.changes.expiries.add(partition, key, nextExpiryOf(siblings, nowMs))
    }
    this.#place = next === undefined || buckets === undefined ? undefined : { after: next, buckets }
    if (next === undefined) this.#partitions.shift()
    return this.#partitions.length > 0 ? 'more' : 'done'
  }
}
