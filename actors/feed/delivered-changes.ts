import { emptyContext } from '../../model/causal-context.ts'
import { isErased, lastExpiryOf, withoutVersions } from '../../model/deletes/erasure.ts'
import type { Key } from '../../model/key.ts'
import { expiredVersions, hasValue } from '../../model/mergeable/folded.ts'
import type { Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings, haveEqualHeaders } from '../../model/versions/siblings-codec.ts'
import { mergedBytes } from '../vnode/writes/merged-bytes.ts'
import type { Resolver } from '../vnode/vnode-protocol.ts'
import type { Change } from './feed-protocol.ts'

/** Minimum time for which changes are remembered, unless there are too many. */
const halfMs = 5_000
/** Memory that an entry uses in addition to its key and record. */
const overheadBytes = 200

/** The last change that the consumer received for a key. */
type Delivered = Pick<Change, 'siblings' | 'op'>

interface Half {
  readonly changes: Map<Key, Delivered>
  readonly sinceMs: number
}

/**
 * Decides what the consumer of a feed receives for a key, and remembers each delivery for a few seconds. That keeps the changes
 * to a key in order, whichever replica reports them. It also prevents a second delivery when another replica reports the same
 * change.
 */
export class DeliveredChanges {
  readonly #clock: { now(): number; wallMs(): number }
  readonly #startedMs: number
  #newer: Half
  #older: Half
  #bytes = 0
  /** By vnode id: the counter up to which all versions were delivered, and (`#highest`) the highest counter delivered. */
  readonly #delivered = new Map<number, number>()
  readonly #highest = new Map<number, { readonly counter: number; readonly atMs: number }>()
  /** Vnode ids that threads have used since this feed began. */
  readonly #present = new Set<number>()
  readonly #isForeign: (vnode: number) => boolean

  /**
   * @param marks the marks of the position at which the feed begins
   * @param isForeign whether a vnode id belongs to another datacenter, whose threads the feed does not follow
   */
  constructor(
    startedMs: number,
    marks: readonly number[],
    clock: { now(): number; wallMs(): number },
    isForeign: (vnode: number) => boolean
  ) {
    this.#isForeign = isForeign
    this.#clock = clock
    this.#startedMs = startedMs
    this.#newer = { changes: new Map(), sinceMs: startedMs }
    this.#older = this.#newer
    for (let at = 0; at < marks.length; at += 3) this.#delivered.set(marks[at]!, marks[at + 2]!)
  }

  /** Everything that was delivered after this time is remembered. */
  get sinceMs(): number {
    return this.#older.sinceMs
  }

  /** Records that the versions minted by this vnode id have been delivered up to `counter`. */
  listed(vnode: number, counter: number): void {
    this.#present.add(vnode)
    this.#delivered.set(vnode, Math.max(counter, this.#delivered.get(vnode) ?? 0))
  }

  /** Vnode ids with at least one version that was delivered or replaced, from any source. */
  get vnodes(): Iterable<number> {
    return this.#highest.keys()
  }

  /** The highest counter of this vnode id that was delivered or replaced, from any source; 0 if there is none. */
  highest(vnode: number): number {
    return this.#highest.get(vnode)?.counter ?? 0
  }

  /** When `highest` last rose for this vnode id. */
  raisedMs(vnode: number): number {
    return this.#highest.get(vnode)?.atMs ?? Number.NEGATIVE_INFINITY
  }

  /**
   * @param record a replica's record of the key; empty if it has none, because the key was deleted long ago
   * @param ageMs how long ago the record changed; 0 if that was within the time that this feed remembers
   * @param wallMs the clock of the thread that reported the change, by which that thread considers values expired
   * @returns undefined if the consumer already has the change
   */
  next(key: Key, record: Uint8Array, ageMs: number, resolver: Resolver, wallMs: number): Change | undefined {
    const last = this.#newer.changes.get(key) ?? this.#older.changes.get(key)
    if (last !== undefined && record.length === 0) return undefined
    const { siblings, versions, op, isExpiry } = shownAt(
      mergedWith(last, record, resolver),
      Math.max(wallMs, this.#clock.wallMs())
    )
    // The erasure of an expired value is no further change.
    if (op === last?.op && (siblings === last.siblings || (op === 'expire' && versions?.versions.every(isErased) === true)))
      return undefined
    const isRepeated = ageMs > 0 && this.#mayBeRepeated(versions, isExpiry, ageMs, last !== undefined)
    this.#remember(key, { siblings, op }, versions)
    return { key, op, siblings, isRepeated }
  }

  /**
   * The change for a key in a snapshot. A value is always delivered. A delete is neither delivered nor remembered: if the
   * consumer has received a value since the snapshot began, the delete follows as a regular change.
   */
  inSnapshot(key: Key, record: Uint8Array, resolver: Resolver): Change {
    const last = this.#newer.changes.get(key) ?? this.#older.changes.get(key)
    const { siblings, versions, op } = shownAt(mergedWith(last, record, resolver), this.#clock.wallMs())
    if (op === 'put') this.#remember(key, { siblings, op }, versions)
    return { key, op, siblings, isRepeated: true }
  }

  /**
   * Forgets the older half once the newer half is old enough or full.
   * @param bytesMax limit for both halves together
   * @returns whether the older half was forgotten
   */
  age(bytesMax: number): boolean {
    const nowMs = this.#clock.now()
    if (nowMs - this.#newer.sinceMs < halfMs && this.#bytes < bytesMax / 2) return false
    this.#older = this.#newer
    this.#newer = { changes: new Map(), sinceMs: nowMs }
    this.#bytes = 0
    return true
  }

  #remember(key: Key, delivered: Delivered, siblings: Siblings | undefined): void {
    // What the value replaced counts as delivered, too: another replica may still have it.
    const { vector, cloud } = siblings?.context ?? emptyContext
    for (const seen of [vector, cloud])
      for (let at = 0; at < seen.length; at += 2)
        if (seen[at + 1]! > this.highest(seen[at]!))
          this.#highest.set(seen[at]!, { counter: seen[at + 1]!, atMs: this.#clock.now() })
    const { changes } = this.#newer
    const before = changes.get(key)
    this.#bytes += delivered.siblings.length - (before === undefined ? -key.length - overheadBytes : before.siblings.length)
    changes.set(key, delivered)
  }

  #mayBeRepeated(siblings: Siblings | undefined, isExpiry: boolean, ageMs: number, isRemembered: boolean): boolean {
    const nowMs = this.#clock.now()
    const hasForgotten = this.sinceMs > this.#startedMs && ageMs > nowMs - this.sinceMs
    if (hasForgotten || siblings === undefined) return true
    const predatesFeed = ageMs >= nowMs - this.#startedMs
    if (isExpiry) return predatesFeed
    return siblings.versions.every(({ vnode, counter }) => {
      const delivered = this.#delivered.get(vnode)
      // The version may have come from another replica, so long ago that the feed has forgotten it.
      if (!isRemembered && counter <= this.highest(vnode)) return true
      // An earlier incarnation of a thread may have sent the version before this feed began.
      return (
        (delivered !== undefined && counter <= delivered) ||
        (!this.#present.has(vnode) && (predatesFeed || !this.#isForeign(vnode)))
      )
    })
  }
}

/** A record as a consumer gets it: without the values that have expired, unless all have. */
function shownAt(
  record: Uint8Array,
  nowMs: number
): Delivered & { readonly versions: Siblings | undefined; readonly isExpiry: boolean } {
  if (record.length === 0) return { siblings: record, versions: undefined, op: 'delete', isExpiry: false }
  const all = decodeSiblings(record)
  if (!hasValue(all, nowMs)) {
    const isExpiry = all.versions.some(version => !version.tombstone) || all.versions.every(isErased)
    return { siblings: record, versions: all, op: isExpiry ? 'expire' : 'delete', isExpiry }
  }
  const expired = expiredVersions(all, nowMs)
  if (expired.length === 0) return { siblings: record, versions: all, op: 'put', isExpiry: false }
  const versions = withoutVersions(all, expired)
  const expiredMs = lastExpiryOf(all, nowMs)
  const isExpiry = all.versions.every(({ modifiedMs }) => modifiedMs < expiredMs)
  return { siblings: encodeSiblings(versions), versions, op: 'put', isExpiry }
}

/** @returns the merged record; the very bytes that were last delivered if the record adds nothing */
function mergedWith(last: Delivered | undefined, record: Uint8Array, resolver: Resolver): Uint8Array {
  if (last === undefined || last.siblings.length === 0) return record
  const merged = mergedBytes(last.siblings, record, resolver)
  return haveEqualHeaders(last.siblings, merged) ? last.siblings : merged
}
