import type { Message } from '../../bus/bus.ts'
import { lastExpiryOf, nextExpiryOf } from '../../model/erasure.ts'
import { type Key, systemKeysEnd } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { decodeSiblings } from '../../model/siblings-codec.ts'
import type { Context } from '../../runtime/actor.ts'
import { readIfSound } from '../../storage/record-store.ts'
import type { BucketChoice } from '../ring/key-classes.ts'
import { bucketsWith, scanChosen } from '../vnode/chosen-keys.ts'
import { wholeSecond } from '../vnode/expiries.ts'
import type { StoreResources } from '../vnode/store-resources.ts'

type WatchContext = Pick<Context<never, StoreResources>, 'resources' | 'now' | 'wallMs'>

/** Maximum number of records that one step reads. */
const scannedMax = 200
/** A new scan starts this long before the tracked keys run out: see `Expiries.horizonMs`. */
const aheadMs = 60_000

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

  /** @returns true if the message that asks for a step comes again, once the next page of the scan has been prefetched */
  holds(message: Message, context: Pick<Context<Message, StoreResources>, 'resources' | 'hold' | 'postpone'>): boolean {
    if (this.#place === undefined) return false
    const { cold } = context.resources.shared
    return (
      cold.holdsScan(this.#partitions[0]!, this.#place.after, scannedMax, message, context) || context.postpone('expiry', message)
    )
  }

  /** Lists what has expired, and continues the scan. @returns whether to call it again soon, because there is more to read */
  step(context: WatchContext): boolean {
    const { changes } = context.resources.shared
    if (!changes.isOpen) return false
    const nowMs = context.wallMs()
    const heldToMs = (): number => Math.min(wholeSecond(nowMs), changes.expiries.horizonMs - 1_000)
    for (const [key, partition, dueMs] of changes.expiries.take(nowMs, scannedMax)) {
      if (this.#partitions.length > 0 && this.#due.size < limits.expiriesHeld) this.#due.add(key)
      this.#checkKey(key, partition, dueMs, context)
    }
    if (changes.expiries.hasDue(nowMs)) return true
    // The vnodes have not started yet.
    if (changes.partitions.size === 0) return false
    if (this.#scans !== changes.scansWanted || (this.#partitions.length === 0 && changes.expiries.horizonMs < nowMs + aheadMs)) {
      this.#scans = changes.scansWanted
      this.#sinceMs = Math.min(heldToMs(), changes.owesExpiries ? changes.expiredToMs : nowMs)
      changes.expiries.clear()
      this.#partitions = [...changes.partitions]
      this.#place = undefined
      this.#due.clear()
    }
    const hasMore = this.#scan(nowMs, context)
    changes.expiredToMs = hasMore ? this.#sinceMs : heldToMs()
    if (hasMore) return true
    changes.owesExpiries = false
    this.#due.clear()
    return false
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

  #scan(nowMs: number, context: WatchContext): boolean {
    const { resources } = context
    const [partition] = this.#partitions
    if (partition === undefined) return false
    const buckets = this.#place?.buckets ?? bucketsWith('expiring', resources.store.summary(partition))
    const after = this.#place?.after ?? systemKeysEnd
    const { pairs = [], next } = buckets === undefined ? {} : scanChosen(resources.store, partition, after, scannedMax, buckets)
    // A consumer may have read a value as expired before the restart, so these changes count as old.
    const atMs = context.now() - (resources.shared.changes.owesExpiries ? limits.changesKeptMs : 0)
    for (const { key, record } of pairs) {
      const siblings = decodeSiblings(record)
      if (siblings.versions.every(({ expiresMs }) => expiresMs === 0)) continue
      if (lastExpiryOf(siblings, nowMs) > this.#sinceMs && !this.#due.has(key)) resources.shared.changes.expired(key, atMs)
      resources.shared.changes.expiries.add(partition, key, nextExpiryOf(siblings, nowMs))
    }
    this.#place = next === undefined || buckets === undefined ? undefined : { after: next, buckets }
    if (next === undefined) this.#partitions.shift()
    return this.#partitions.length > 0
  }
}
