import { addressOf, type Ref, refTo } from '../../../bus/bus.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { owedTagOf } from '../../../model/repair/owed.ts'
import type { Context } from '../../../runtime/actor.ts'
import { vnodeNameOf } from '../../ring/ring-view.ts'
import type { OwedFailed, OwedMessage, OwedReply } from '../../vnode/repair/owed-protocol.ts'
import type { StoreResources } from '../../vnode/shared/store-resources.ts'
import type { CoordinatorMessage } from '../coordinator-protocol.ts'
import type { OwedRecord } from './owed-queue.ts'

export type SenderContext = Context<CoordinatorMessage, StoreResources>
export type OwedNote = Omit<OwedRecord, 'siblings'>

/** The kind of background work. */
export const work = 'replication'
/** A vnode that has not returned its page within this time is asked again later. */
const pageMs = 5_000
/** Younger notes are skipped: their write or vote is probably in progress, and will bring the record. */
const youngMs = 1_000

/**
 * A sender's view of the notes that the vnodes of its thread keep for one datacenter. It knows which keys the sender holds, queued
 * or in flight, and scans a partition only if that has more notes. So the sender may let go of any record at any time.
 */
export class OwedNotes {
  readonly #tag: number
  readonly #nextCorrelation: () => number
  /** How many records of each key the sender holds, by partition. */
  readonly #held = new Map<number, Map<Key, number>>()
  /** The partitions to scan, in turn, and the last key that was read in each. */
  readonly #cursors = new Map<number, Key | undefined>()
  #asked: { readonly partition: number; readonly correlation: number; readonly atMs: number } | undefined

  constructor(dc: string, nextCorrelation: () => number) {
    this.#tag = owedTagOf(dc)
    this.#nextCorrelation = nextCorrelation
  }

  get isScanning(): boolean {
    return this.#cursors.size > 0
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
    const correlation = this.#nextCorrelation()
    this.#asked = { partition, correlation, atMs: context.now() }
    const replyTo = context.replyRef<OwedReply | OwedFailed>(correlation)
    const terms = { tag: this.#tag, after, pairsMax: limits.replicationPageKeysMax, keysOnly, work, replyTo }
    context.send(vnodeOf(partition, context), { kind: 'owed-page', ...terms }, pageMs)
  }

  /**
   * @param page undefined if the vnode did not handle the request, or failed
   * @returns the records that the sender does not hold; undefined if the current message is not about the awaited page
   */
  take(page: OwedReply | undefined, context: SenderContext): OwedRecord[] | undefined {
    if (this.#asked?.correlation !== context.correlation) return undefined
    const { partition } = this.#asked
    this.#endTurn(page?.next)
    const held = this.#held.get(partition)
    const wallMs = context.wallMs()
    // If the clock was set back, the note is not skipped.
    return (page?.pairs ?? [])
      .filter(({ key, sinceMs }) => held?.has(key) !== true && (sinceMs <= wallMs - youngMs || sinceMs > wallMs))
      .map(({ key, digest, siblings }) => ({ key, siblings, partition, digest }))
  }

  #endTurn(next: Key | undefined): void {
    const { partition } = this.#asked!
    this.#asked = undefined
    this.#cursors.delete(partition)
    if (next !== undefined) this.#cursors.set(partition, next)
  }
}

function vnodeOf(partition: number, { thread }: SenderContext): Ref<OwedMessage> {
  return refTo(addressOf(thread, vnodeNameOf(partition)))
}
