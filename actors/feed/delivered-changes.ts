import { type CausalContext, covers, descends } from '../../model/causal-context.ts'
import { withoutOutranked } from '../../model/consistent/held.ts'
import { serialsId } from '../../model/consistent/shown-value.ts'
import { isErased, lastExpiryOf, withoutVersions } from '../../model/deletes/erasure.ts'
import { marksOf, type ReadonlyMarks } from '../../model/feed-marks.ts'
import { type FeedPosition, fingerprintOf, withoutKey } from '../../model/feed-position.ts'
import type { Key } from '../../model/key.ts'
import { expiredVersions, hasValue } from '../../model/mergeable/folded.ts'
import { emptySiblings, type Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblings, digestOf, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { type Noted, stateOf } from '../vnode/changes/change-note.ts'
import type { ChangeKind } from './feed-protocol.ts'

/** A record as a consumer gets it: without the values that have expired, unless all have. */
export interface Shown {
  readonly op: ChangeKind
  readonly record: Uint8Array
  readonly siblings: Siblings
  /** See `stateOf`. */
  readonly state: number
  /** When a value expired, if that is the latest that happened to the key; otherwise 0. */
  readonly expiredMs: number
}

/** What is remembered of the last change that the consumer received for a key. */
interface Delivered {
  readonly op: ChangeKind
  readonly state: number
  readonly seen: CausalContext
  readonly values: number
  /** The value of `count` after it was delivered. */
  readonly number: number
}

interface Half {
  readonly changes: Map<Key, Delivered>
  readonly sinceMs: number
  /** The values of `count` and of `#highest` when the half began. */
  readonly from: number
  readonly highest: ReadonlyMap<number, Raised>
}

interface Raised {
  readonly counter: number
  readonly atMs: number
}

/** How a record relates to what the consumer has. `unknown`: nothing is remembered of the key. */
export type Relation = 'unknown' | 'newer' | 'same' | 'older' | 'concurrent'

export interface DeliveryTerms {
  now(): number
  wallMs(): number
  /** Bytes that the memory may use. */
  bytesMax(): number
  /** Whether a thread that the feed follows has minted this dot in its present run. */
  isPresent(vnode: number, counter: number): boolean
  /** Whether a vnode id belongs to another datacenter, whose threads the feed does not follow. */
  isForeign(vnode: number): boolean
}

/** Minimum time for which changes are remembered, unless there are too many. */
const halfMs = 300_000
/** Memory that an entry uses in addition to its key and the dots of its context. */
const overheadBytes = 200

/**
 * What the consumer of a feed has received lately. Every owner notes a change, and this is why it is delivered only once, and
 * never after a newer one. What is forgotten may come again, but nothing is missed because of it.
 */
export class DeliveredChanges {
  readonly #terms: DeliveryTerms
  readonly #startedMs: number
  /** The marks of the position at which the feed resumed; undefined if it is new. */
  readonly #marks: ReadonlyMarks | undefined
  /** See `FeedPosition.recent`: those of that position whose keys have not been delivered since. */
  #recent: readonly number[]
  #newer: Half
  #older: Half
  #bytes = 0
  /** By vnode id: the highest counter that was delivered or replaced. */
  readonly #highest = new Map<number, Raised>()
  /** Counts the deliveries. */
  count = 0

  constructor(from: FeedPosition | undefined, terms: DeliveryTerms) {
    this.#terms = terms
    this.#startedMs = terms.now()
    this.#marks = from && marksOf(from.marks)
    this.#recent = from?.recent ?? []
    this.#older = this.#newer = this.#newHalf()
  }

  /** Everything that was delivered after this time is remembered. */
  get sinceMs(): number {
    return this.#older.sinceMs
  }

  /** Vnode ids with at least one version that was delivered or replaced, each with its highest counter and when that last rose. */
  get highest(): ReadonlyMap<number, Raised> {
    return this.#highest
  }

  /** Whether a change that was delivered after `count` had this value may be forgotten. */
  hasForgottenSince(count: number): boolean {
    return this.#older.from > count
  }

  /** Whether a change of the key was delivered after `count` had this value, and is remembered. */
  hasChangedSince(key: Key, count: number): boolean {
    return (this.#last(key)?.number ?? 0) > count
  }

  /** Whether the key's last change is known well enough to tell which records are older. A position's fingerprint is not. */
  remembers(key: Key): boolean {
    return this.#last(key) !== undefined
  }

  /** Whether the consumer has the change that a note is about, or a later one. */
  has({ key, state, vnode, counter }: Noted): boolean {
    const last = this.#last(key)
    if (last === undefined) return this.#isRecent(key, state)
    return (state !== 0 && state === last.state) || (vnode !== 0 && covers(last.seen, vnode, counter))
  }

  /** An empty record is `concurrent` with any value: its tombstone was purged, or it has not reached these replicas. */
  relationOf(key: Key, shown: Shown): Relation {
    const last = this.#last(key)
    if (last === undefined) return this.#isRecent(key, shown.state) ? 'same' : 'unknown'
    if (shown.record.length === 0) return last.op === 'put' ? 'concurrent' : 'same'
    const { context, versions } = shown.siblings
    // The erasure of an expired value is no further change.
    if (last.op === 'expire' && versions.every(isErased)) return 'same'
    if (!descends(context, last.seen)) return descends(last.seen, context) ? 'older' : 'concurrent'
    // Values only vanish while the context stays, whatever the clocks say.
    return !descends(last.seen, context) || valuesIn(shown) < last.values ? 'newer' : 'same'
  }

  /** Whether the consumer may have had this state of the key before. @param changedMs when the key changed, as far as is known */
  mayRepeat(key: Key, shown: Shown, changedMs: number): boolean {
    const last = this.#last(key)
    if (last !== undefined && this.relationOf(key, shown) === 'newer') {
      // After resuming, the feed may have repeated an older state of the key first.
      const added = this.#marks && shown.siblings.versions.filter(({ vnode, counter }) => !covers(last.seen, vnode, counter))
      return added?.[0] !== undefined && added.every(({ vnode, counter }) => this.#mayPrecede(vnode, counter, changedMs))
    }
    if (last === undefined && this.#marks === undefined && this.#older.from === 0) return false
    if (shown.record.length === 0) return true
    if (shown.expiredMs !== 0) return shown.expiredMs <= this.#terms.wallMs() - (this.#terms.now() - this.sinceMs)
    const highest = last === undefined ? this.#older.highest : this.#highest
    return shown.siblings.versions.every(
      ({ vnode, counter }) => counter <= (highest.get(vnode)?.counter ?? 0) || this.#mayPrecede(vnode, counter, changedMs)
    )
  }

  remember(key: Key, shown: Shown): void {
    const { context: seen } = shown.siblings
    const nowMs = this.#terms.now()
    if (nowMs - this.#newer.sinceMs >= halfMs || this.#bytes >= this.#terms.bytesMax() / 2) this.#age()
    // What the value replaced counts as delivered, too: another replica may still have it.
    for (const dots of [seen.vector, seen.cloud])
      for (let at = 0; at < dots.length; at += 2)
        if (dots[at + 1]! > (this.#highest.get(dots[at]!)?.counter ?? 0))
          this.#highest.set(dots[at]!, { counter: dots[at + 1]!, atMs: nowMs })
    if (this.#recent.length > 0) this.#recent = withoutKey(this.#recent, key)
    const { changes } = this.#newer
    if (!changes.has(key)) this.#bytes += overheadBytes + key.length + 8 * (seen.vector.length + seen.cloud.length)
    changes.set(key, { op: shown.op, state: shown.state, seen, values: valuesIn(shown), number: ++this.count })
  }

  /** After a gap, the consumer needs every key. */
  forgetAll(): void {
    this.#recent = []
    this.#age()
    this.#older = this.#newer
  }

  #last(key: Key): Delivered | undefined {
    return this.#newer.changes.get(key) ?? this.#older.changes.get(key)
  }

  #isRecent(key: Key, state: number): boolean {
    return state !== 0 && this.#recent.length > 0 && this.#recent.includes(fingerprintOf(key, state))
  }

  #age(): void {
    this.#older = this.#newer
    this.#newer = this.#newHalf()
    this.#bytes = 0
  }

  #newHalf(): Half {
    return { changes: new Map(), sinceMs: this.#terms.now(), from: this.count, highest: new Map(this.#highest) }
  }

  /** Whether a version may have been delivered before the feed resumed. A position has marks only for ids that still mint. */
  #mayPrecede(vnode: number, counter: number, changedMs: number): boolean {
    if (this.#marks === undefined) return false
    const highest = this.#marks.counterOf(vnode)
    if (highest !== undefined) return counter <= highest
    if (vnode === serialsId || this.#terms.isForeign(vnode)) return changedMs <= this.#startedMs
    return !this.#terms.isPresent(vnode, counter)
  }
}

/**
 * @param record empty if the key has none, because it was deleted long ago
 * @param expires whether the last value of such a key had a time to live
 */
export function shownAt(record: Uint8Array, nowMs: number, expires = false): Shown {
  if (record.length === 0) return { op: expires ? 'expire' : 'delete', record, siblings: emptySiblings, state: 0, expiredMs: 0 }
  const all = decodeSiblings(record)
  if (!hasValue(all, nowMs)) {
    const { versions } = withoutOutranked(all)
    const isExpiry = hasValue(all, 0) || versions.every(isErased)
    const expiredMs = isExpiry ? lastExpiryOf(all, Number.MAX_SAFE_INTEGER) : 0
    return { op: isExpiry ? 'expire' : 'delete', record, siblings: all, state: stateOf(digestOf(record), isExpiry), expiredMs }
  }
  const expired = expiredVersions(all, nowMs)
  if (expired.length === 0) return { op: 'put', record, siblings: all, state: digestOf(record), expiredMs: 0 }
  const siblings = withoutVersions(all, expired)
  const rest = encodeSiblings(siblings)
  const lastMs = lastExpiryOf(all, nowMs)
  const expiredMs = all.versions.every(({ modifiedMs }) => modifiedMs < lastMs) ? lastMs : 0
  return { op: 'put', record: rest, siblings, state: digestOf(rest), expiredMs }
}

function valuesIn({ op, siblings }: Shown): number {
  return op === 'put' ? siblings.versions.length : 0
}
