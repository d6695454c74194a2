import { addressOf, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { Accepted, ClearRequest } from '../../coordinator/coordinator-protocol.ts'
import { dataThreadOf, type HostView, vnodeNameOf } from '../../ring/ring-view.ts'
import { firstPeerSlot, type ListReply, listServerName, type Replicated, type ReplicateList } from '../../vnode/list-protocol.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'

export type Deletion = Pick<ClearRequest, 'key' | 'clears'>

/** What a reply means for the records in flight: more replies are `awaited`, all are `stored`, or why they will not be. */
export type DeleteOutcome = 'awaited' | 'stored' | Fault

export interface ListTerms extends Pick<BucketProperties, 'resolver' | 'durability'> {
  readonly partition: number
  /** The other owners. All of them have to store the tombstones. */
  readonly others: readonly HostView[]
  readonly publisher: Ref<Accepted> | undefined
  /** The list uses `listCorrelations` ids from this one on. */
  readonly correlation: number
  readonly budgetMs: number
}

type Sender = Pick<Context, 'send' | 'replyRef' | 'thread' | 'wallMs'>

/** One id for each key, and from `firstPeerSlot` on, one for each other owner. */
export const listCorrelations = 2 * firstPeerSlot
const noBytes = new Uint8Array(0)

/**
 * Deletes up to `limits.listRequestsMax` keys of one partition without a coordinator, for plain buckets that need no fallback and
 * no other datacenter. This thread's vnode mints the tombstones, and each other owner gets them in one message.
 */
export class TombstoneList {
  readonly #deletions: readonly Deletion[]
  readonly #terms: ListTerms
  readonly #minted: Replicated[] = []
  readonly #events: Accepted[] = []
  /** For this host and then each other owner: the mask of the tombstones that it has not stored yet. */
  readonly #awaited: number[]

  constructor(deletions: readonly Deletion[], terms: ListTerms, context: Sender) {
    this.#deletions = deletions
    this.#terms = terms
    const { partition, others, resolver, durability, correlation, budgetMs } = terms
    this.#awaited = Array.from({ length: 1 + others.length }, () => (1 << deletions.length) - 1)
    const vnode = refTo<VnodeMessage>(addressOf(context.thread, vnodeNameOf(partition)))
    const wallMs = context.wallMs()
    for (const [place, { key, clears }] of deletions.entries()) {
      const write: VnodeMessage = {
        kind: 'write',
        key,
        value: noBytes,
        contentType: '',
        tombstone: true,
        context: clears.seen,
        modifiedMs: wallMs,
        clears,
        expiresMs: 0,
        resolver,
        durability,
        replyTo: context.replyRef<VnodeReply>(correlation + place)
      }
      context.send(vnode, write, budgetMs)
    }
  }

  /** @param slot the reply's correlation id, counted from the list's first */
  replied(slot: number, reply: VnodeReply | ListReply, context: Sender): DeleteOutcome {
    const { partition, publisher } = this.#terms
    if (reply.kind === 'minted') {
      const { key } = this.#deletions[slot]!
      this.#events.push({ kind: 'accepted', key, operation: 'delete', contentType: '', context: reply.context })
      if (this.#minted.push({ place: slot, partition, key, siblings: reply.siblings }) === this.#deletions.length)
        this.#spread(context)
      return 'awaited'
    }
    const outcome = reply.kind === 'list-trouble' ? reply.outcome : reply
    if (typeof outcome === 'string') return fault('unavailable', `the vnode of an owner did not accept a delete (${outcome})`)
    if (outcome.kind === 'failed') return outcome.fault
    const stored = reply.kind === 'list-done' ? reply.done : 1 << (reply.kind === 'list-trouble' ? reply.place : slot)
    const owner = slot < firstPeerSlot ? 0 : 1 + slot - firstPeerSlot
    this.#awaited[owner]! &= ~stored
    if (this.#awaited.some(mask => mask !== 0)) return 'awaited'
    if (publisher !== undefined) for (const event of this.#events) context.send(publisher, event)
    return 'stored'
  }

  #spread(context: Sender): void {
    const { partition, others, resolver, durability, correlation, budgetMs } = this.#terms
    for (const [at, host] of others.entries()) {
      const to = refTo<ReplicateList>(addressOf(threadAddressOf(host.name, dataThreadOf(host, partition)), listServerName))
      const replyTo = context.replyRef<ListReply>(correlation + firstPeerSlot + at)
      context.send(to, { kind: 'replicate-list', items: this.#minted, resolver, durability, work: 'clear', replyTo }, budgetMs)
    }
  }
}
