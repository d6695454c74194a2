import { addressOf, type Ref, refTo } from '../../../bus/bus.ts'
import { bucketOf, type Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { owedTagOf } from '../../../model/repair/owed.ts'
import type { Context } from '../../../runtime/actor.ts'
import { vnodeNameOf } from '../../ring/ring-view.ts'
import type { OwedFailed, OwedMessage, OwedReply } from '../../vnode/repair/owed-protocol.ts'
import type { StoreResources } from '../../vnode/shared/store-resources.ts'
import type { CoordinatorMessage } from '../coordinator-protocol.ts'
import type { OwedRecord } from './owed-queue.ts'
import { type RefusedRange, RefusedRanges } from './refused-ranges.ts'

export type SenderContext = Context<CoordinatorMessage, StoreResources>
export type OwedNote = Omit<OwedRecord, 'siblings'>

/** The kind of background work. */
export const work = 'replication'
/** A vnode that has not returned its page within this time is asked again later. */
const pageMs = 5_000
/** Younger notes are skipped: their write or vote is probably in progress, and will bring the record. */
const youngMs = 1_000
/** Notes in a page of a partition with refused ranges. Such a page is read at each look, and is often skipped as a whole. */
const skippingPageKeys = 16

/** A page that a vnode was asked for. */
interface Asked {
  readonly partition: number
  readonly correlation: number
  readonly atMs: number
  /** Set if the page is the one record of a trial. */
  readonly trial: RefusedRange | undefined
}

/**
 * A sender's view of the notes that the vnodes of its thread keep for one datacenter. It knows which keys the sender holds, queued
 * or in flight, and scans a partition only if that has more notes. So the sender may let go of any record at any time.
 */
export class OwedNotes {
  /** Scans leave these out. */
  readonly refused = new RefusedRanges()
  readonly #tag: number
  readonly #nextCorrelation: () => number
  /** How many records of each key the sender holds, by partition. */
  readonly #held = new Map<number, Map<Key, number>>()
  /** The partitions to scan, in turn, and the last key that was read in each. */
  readonly #cursors = new Map<number, Key | undefined>()
  #asked: Asked | undefined

  constructor(dc: string, nextCorrelation: () => number) {
    this.#tag = owedTagOf(dc)
    this.#nextCorrelation = nextCorrelation
  }

  get isScanning(): boolean {
    return this.#cursors.size > 0
  }

  /** Whether a page is awaited. No other can be asked for meanwhile. */
  get isReading(): boolean {
    return this.#asked !== undefined
  }

  hold({ partition, key }: OwedNote): void {
    let keys = this.#held.get(partition)
    if (keys === undefined) this.#held.set(partition, (keys = new Map()))
    keys.set(key, (keys.get(key) ?? 0) + 1)
  }

  release({ partition, key }: OwedNote): void {
    const keys = this.#held.get(partition)!
    const count = keys.get(key)!
    if (count === 1) keys.delete(key)
    else keys.set(key, count - 1)
  }

  /** Has the note erased, unless the key was written again. @param isDropped set if the datacenter was removed */
  settle({ partition, key, digest }: OwedNote, context: SenderContext, isDropped?: true): void {
    const message: OwedMessage = { kind: 'owed-delivered', tag: this.#tag, key, digest }
    context.signal(vnodeOf(partition, context), isDropped ? { ...message, isDropped } : message)
  }

  /** Finds the partitions that need a scan. */
  look(context: SenderContext): void {
    if (this.#asked !== undefined && context.now() - this.#asked.atMs > pageMs) this.#endTurn(undefined)
    for (const { partition, tag, pending } of context.resources.shared.owed.pending()) {
      const hasMore = tag === this.#tag && pending > (this.#held.get(partition)?.size ?? 0)
      if (hasMore && !this.#cursors.has(partition)) this.#cursors.set(partition, undefined)
    }
  }

  /** Asks for the next page, if there is one and none is awaited. */
  read(keysOnly: boolean, context: SenderContext): void {
    if (this.#asked !== undefined || !this.isScanning) return
    const [partition, after] = this.#cursors.entries().next().value!
    const skips = this.refused.bucketsIn(partition)
    const pairsMax = skips.length > 0 ? skippingPageKeys : limits.replicationPageKeysMax
    this.#ask(partition, undefined, { after, pairsMax, keysOnly, skips }, context)
  }

  /** Asks for the next record of the refused range whose turn it is. */
  readTrial(context: SenderContext): void {
    this.#askTrial(this.refused.beginTrial(context.now()), context)
  }

  /**
   * @param page undefined if the vnode did not handle the request, or failed
   * @returns the records that the sender does not hold; undefined if the current message is not about the awaited page
   */
  take(page: OwedReply | undefined, context: SenderContext): { records: OwedRecord[]; isTrial: boolean } | undefined {
    if (this.#asked?.correlation !== context.correlation) return undefined
    const { partition, trial } = this.#asked
    this.#endTurn(page?.next)
    const pairs = page === undefined || (trial !== undefined && !this.#advance(trial, page, context)) ? [] : page.pairs
    const held = this.#held.get(partition)
    const wallMs = context.wallMs()
    // If the clock was set back, the note is not skipped.
    const records = pairs
      .filter(({ key, sinceMs }) => held?.has(key) !== true && (sinceMs <= wallMs - youngMs || sinceMs > wallMs))
      .map(({ key, digest, siblings }) => ({ key, siblings, partition, digest }))
    return { records, isTrial: trial !== undefined }
  }

  #askTrial(range: RefusedRange, context: SenderContext): void {
    this.#ask(range.partition, range, { after: range.after ?? (range.bucket as Key), pairsMax: 1, keysOnly: false }, context)
  }

  #ask(
    partition: number,
    trial: RefusedRange | undefined,
    terms: Pick<Extract<OwedMessage, { kind: 'owed-page' }>, 'after' | 'pairsMax' | 'keysOnly' | 'skips'>,
    context: SenderContext
  ): void {
    const correlation = this.#nextCorrelation()
    this.#asked = { partition, correlation, atMs: context.now(), trial }
    const replyTo = context.replyRef<OwedReply | OwedFailed>(correlation)
    context.send(vnodeOf(partition, context), { kind: 'owed-page', tag: this.#tag, work, replyTo, ...terms }, pageMs)
  }

  /** After the last note of a range, its trials start over. A range without notes ends. @returns whether the page is within it */
  #advance(range: RefusedRange, { pairs, next }: OwedReply, context: SenderContext): boolean {
    const key = pairs[0]?.key ?? next
    const isWithin = key !== undefined && bucketOf(key) === range.bucket
    if (isWithin) range.after = key
    else if (range.after === undefined) this.refused.end(range)
    else {
      range.after = undefined
      this.#askTrial(range, context)
    }
    return isWithin
  }

  #endTurn(next: Key | undefined): void {
    const { partition, trial } = this.#asked!
    this.#asked = undefined
    if (trial !== undefined) return
    this.#cursors.delete(partition)
    if (next !== undefined) this.#cursors.set(partition, next)
  }
}

function vnodeOf(partition: number, { thread }: SenderContext): Ref<OwedMessage> {
  return refTo(addressOf(thread, vnodeNameOf(partition)))
}
