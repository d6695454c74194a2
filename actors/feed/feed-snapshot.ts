import { type Fault, isFault } from '../../model/fault.ts'
import type { SnapshotPlace } from '../../model/feed-position.ts'
import type { Key } from '../../model/key.ts'
import { type DeliveredChanges, type Shown, shownAt } from './delivered-changes.ts'
import type { FeedPorts } from './feed-ports.ts'
import { type FeedReads, retryMsAfter } from './feed-reads.ts'

/** Where the keys of a snapshot go. */
export interface SnapshotSink {
  deliver(key: Key, shown: Shown, isRepeated: true, changedMs: number): void
  /** See `FeedLeads.cover`. */
  cover(partition: number, covered: () => void): void
  /** The snapshot continues here. @param place undefined: it is complete */
  scanned(place: SnapshotPlace | undefined): void
  /** Up to this time, the feed may have passed the note of an expiry. The owners' clocks decide that, not only its own. */
  expiredToMs(): number
  /** Called after each page. */
  proceed(): void
  fail(why: Fault): void
}

/** Delivers all existing keys of a feed, page by page, while the feed also delivers what changes. */
export class FeedSnapshot {
  readonly #ports: FeedPorts
  readonly #bucket: string
  readonly #reads: FeedReads
  readonly #delivered: DeliveredChanges
  readonly #sink: SnapshotSink
  #place: SnapshotPlace | undefined
  #isScanning = false

  constructor(
    { bucket, place }: { readonly bucket: string; readonly place: SnapshotPlace | undefined },
    ports: FeedPorts,
    reads: FeedReads,
    delivered: DeliveredChanges,
    sink: SnapshotSink
  ) {
    this.#bucket = bucket
    this.#place = place
    this.#ports = ports
    this.#reads = reads
    this.#delivered = delivered
    this.#sink = sink
  }

  /** Reads the next page, unless one is in flight or the snapshot is complete. */
  continue(): void {
    const place = this.#place
    if (place === undefined || this.#isScanning) return
    this.#isScanning = true
    const { count } = this.#delivered
    this.#reads.page(place, ({ records, next }) => {
      const take = (all: ReadonlyMap<Key, Uint8Array>): void =>
        this.#sink.cover(place.partition, () => this.#take(place, next, all, count))
      if (this.#ports.propertiesOf(this.#bucket).type === 'consistent') this.#readAll([...records.keys()], take)
      else take(records)
    })
  }

  /** The record of an owner is only its vote. */
  #readAll(keys: readonly Key[], done: (records: ReadonlyMap<Key, Uint8Array>) => void): void {
    const records = new Map<Key, Uint8Array>()
    const read = (key: Key, attempt: number): void =>
      this.#reads.key(key, '', attempt, outcome => {
        if (isFault(outcome)) return this.#sink.fail(outcome)
        if (outcome === undefined) return this.#ports.after(retryMsAfter(attempt), () => read(key, attempt + 1))
        if (records.set(key, outcome.record).size === keys.length) done(records)
      })
    if (keys.length === 0) done(records)
    for (const key of keys) read(key, 1)
  }

  /** @param count `DeliveredChanges.count` when the page was asked for */
  #take(place: SnapshotPlace, next: SnapshotPlace | undefined, records: ReadonlyMap<Key, Uint8Array>, count: number): void {
    this.#isScanning = false
    const delivered = this.#delivered
    // Otherwise the feed has delivered newer values during the read, and does not know of which keys.
    if (!delivered.hasForgottenSince(count)) {
      const wallMs = this.#sink.expiredToMs()
      // A key that the feed remembers was delivered since the snapshot began, and its notes bring all that follows.
      const keys = [...records.keys()].filter(key => !delivered.hasChangedSince(key, 0)).sort()
      for (const key of keys) {
        const shown = shownAt(records.get(key)!, wallMs)
        if (shown.op !== 'put') continue
        this.#sink.deliver(key, shown, true, Number.NEGATIVE_INFINITY)
        this.#sink.scanned({ partition: place.partition, after: key })
      }
      this.#place = next
      this.#sink.scanned(next)
    }
    this.#sink.proceed()
  }
}
