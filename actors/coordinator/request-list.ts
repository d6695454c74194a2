import { assert } from '../../model/assertion.ts'
import { limits } from '../../model/limits.ts'
import { wireOfLists } from '../../model/wire-version.ts'
import type { Replica, ReplicaSet } from '../ring/ring-index.ts'
import { firstPeerSlot } from '../vnode/list-protocol.ts'
import type { StoreRequest } from './coordinator-protocol.ts'
import {
  type CoordinatorContext,
  type CoordinatorState,
  type RequestInFlight,
  track,
  type RoutedRequest
} from './coordinator-state.ts'
import { setsOnly } from './option-table.ts'
import type { GroupNeeds, ReplicaSlots } from './replica-slots.ts'

/*
 * A list is a table with a row for each request and a column for each peer. It keeps that table in bit masks of two kinds.
 *
 * - A mask of **places** has a bit for each request of the list. `Peer.awaited` is one column: the requests that this peer still has
 *   to answer. `unanswered` has the requests whose clients still wait.
 * - A mask of **slots** has a bit for each replica of one key. `Listed.asked` and `Listed.answered` are one row.
 *
 * `slotOf` leads from a column to its bit in a row. `ask` sets a bit in both `awaited` and `asked`. A reply clears the first, and
 * sets that of `answered`. A place leaves `unanswered` when its row has a quorum, or when an operation takes the request over, so
 * it may stay `awaited` for longer.
 */

/** A request in a list. */
export interface Listed<R extends StoreRequest> {
  readonly routed: RoutedRequest<R>
  /** The further quorums that it needs while its owners change. */
  readonly groups: readonly GroupNeeds[]
  /** Mask of the slots that were asked, this host's own among them. */
  asked: number
  /** Mask of the slots that have answered: a part of `asked`. */
  answered: number
}

/** Another thread that a list asks. */
export interface Peer<Item> {
  readonly to: Replica['lists']
  readonly items: Item[]
  /** Mask of the places that it has not answered. */
  awaited: number
  repliedMs: number
}

/** Requests enter a list while it is `open`. It has `departed` once its peers are asked, and has `ended` when it awaits nothing. */
type ListStage = 'open' | 'departed' | 'ended'

export const depart = Object.freeze({ kind: 'depart' })

const hasListedOptions = setsOnly('replicas', 'primaries', 'durable', 'durability', 'level', 'sloppy', 'receipt')

/** Whether a request may join a list: it is neither traced nor a probe, and this host owns the key. */
export function mayBeListed({ request, route: { set, bucket }, trace }: RoutedRequest, { ring }: CoordinatorState): boolean {
  const isOwner = set.selfSlot >= 0 && set.selfSlot < set.present
  return isOwner && ring!.wire >= wireOfLists && trace === undefined && bucket !== '' && hasListedOptions(request.options)
}

/** Mask of the slots whose replicas can be reached. */
export function reachableOf({ replicas }: ReplicaSet): number {
  let mask = 0
  for (let slot = 0; slot < replicas.length; slot++) if (replicas[slot]!.isReachable) mask |= 1 << slot
  return mask
}

/** Mask of the slots of the present owners. */
export function presentOf({ present }: ReplicaSet): number {
  return (1 << present) - 1
}

export function maskOf(slots: readonly number[]): number {
  let mask = 0
  for (const slot of slots) mask |= 1 << slot
  return mask
}

/** Whether the answers from a mask of slots meet all quorums of a request. */
export function isEnough(mask: number, { route, needs }: RoutedRequest, groups: readonly GroupNeeds[]): boolean {
  for (let at = 0; at < groups.length; at++) if (countOf(mask & maskOf(groups[at]!.slots)) < groups[at]!.needed) return false
  return countOf(mask & presentOf(route.set)) >= needs.needed
}

export function countOf(mask: number): number {
  let count = 0
  for (let rest = mask; rest !== 0; rest &= rest - 1) count++
  return count
}

/** Position of the lowest bit of a mask. */
export function firstOf(mask: number): number {
  return 31 - Math.clz32(mask & -mask)
}

export function replicasIn(mask: number, { replicas }: ReplicaSet): Replica[] {
  return replicas.filter((_, slot) => (mask & (1 << slot)) !== 0)
}

/**
 * Requests that arrived in one turn and go to the replicas together: one message for each peer, one timer. A list knows only the
 * course in which all goes well. A request that meets anything else leaves it for an operation of its own.
 * @see docs/decisions/0038-lists.md
 */
export abstract class RequestList<Entry extends Listed<StoreRequest>, Item extends { readonly place: number }> {
  readonly id: number
  readonly bytes = 0
  /** The latest deadline of its requests. */
  deadlineMs = 0
  protected stage: ListStage = 'open'
  protected readonly entries: Entry[] = []
  protected readonly peers: Peer<Item>[] = []
  protected departedMs = 0
  /** Mask of the places whose clients wait for this list. */
  protected unanswered = 0
  #dueMs = Number.POSITIVE_INFINITY

  constructor(state: CoordinatorState) {
    this.id = state.nextOperation++
    state.figures.lists.add()
  }

  waitsFor(place: string): readonly number[] {
    return this.peers.flatMap(({ to, awaited }, at) =>
      awaited !== 0 && to.address.startsWith(`${place}.`) ? [firstPeerSlot + at] : []
    )
  }

  /** @param dueMs when the request is overdue @returns its place */
  protected enter(entry: Entry, dueMs: number, state: CoordinatorState, context: CoordinatorContext): number {
    assert(this.stage === 'open' && !this.isFull, 'a request enters only a list that has room and has not departed')
    const { startedMs, deadlineMs } = entry.routed
    const place = this.entries.push(entry) - 1
    if (place === 0) track(this as this & RequestInFlight, state, context)
    if (deadlineMs > this.deadlineMs) this.deadlineMs = deadlineMs
    const atMs = Math.min(dueMs, deadlineMs)
    if (atMs < this.#dueMs - state.wheel.slotMs) state.wheel.add(this.id, (this.#dueMs = atMs), startedMs)
    this.unanswered |= 1 << place
    state.unanswered++
    state.inFlight++
    return place
  }

  protected get isFull(): boolean {
    return this.entries.length >= limits.listRequestsMax
  }

  /** The client gets its answer now, or from another operation. @returns false if it has one already */
  protected release(place: number, state: CoordinatorState): boolean {
    if ((this.unanswered & (1 << place)) === 0) return false
    this.unanswered &= ~(1 << place)
    state.unanswered--
    return true
  }

  /** Whether the list can ask all replicas of one more key. */
  protected mayAsk({ replicas }: ReplicaSet): boolean {
    return this.peers.length + replicas.length <= limits.listRequestsMax
  }

  /** Adds a request to the message for the thread of the replica in `slot`. */
  protected ask(entry: Entry, slot: number, item: Item): void {
    assert((entry.asked & (1 << slot)) === 0, 'a list asks each replica once for each request')
    const peer = this.peerFor(entry.routed.route.set.replicas[slot]!.lists)
    peer.items.push(item)
    peer.awaited |= 1 << item.place
    entry.asked |= 1 << slot
  }

  protected peerFor(to: Replica['lists']): Peer<Item> {
    return this.peerAt(to) ?? this.peers[this.peers.push({ to, items: [], awaited: 0, repliedMs: 0 }) - 1]!
  }

  protected peerAt(to: Replica['lists']): Peer<Item> | undefined {
    for (const peer of this.peers) if (peer.to.address === to.address) return peer
    return undefined
  }

  /** The slot that a peer has in the replica set of a request. */
  protected slotOf({ routed }: Entry, { to }: Peer<Item>): number {
    const { replicas } = routed.route.set
    let slot = 0
    while (replicas[slot]!.lists.address !== to.address) slot++
    return slot
  }

  /** Enters what the other hosts have done for a request so far. */
  protected replay(entry: Entry, slots: ReplicaSlots, isDurable: boolean): void {
    for (const [slot, { lists, isSelf }] of slots.set.replicas.entries()) {
      if (isSelf || (entry.asked & (1 << slot)) === 0) continue
      slots.asked(slot, this.departedMs)
      if ((entry.answered & (1 << slot)) !== 0) slots.answered(slot, isDurable, this.peerAt(lists)!.repliedMs)
    }
  }

  protected get waitsForPeers(): boolean {
    for (const { awaited } of this.peers) if (awaited !== 0) return true
    return false
  }

  protected end(state: CoordinatorState): void {
    if (this.stage === 'ended') return
    assert(this.unanswered === 0, 'a list ends only when each request has its answer or an operation')
    this.stage = 'ended'
    state.inFlight -= this.entries.length
    state.operations.delete(this.id)
  }
}
