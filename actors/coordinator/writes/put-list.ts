import type { UndeliveredReason } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { limits } from '../../../model/limits.ts'
import type { Durability } from '../../../storage/record-store.ts'
import { firstPeerSlot, type ListReply, type Replicated } from '../../vnode/list-protocol.ts'
import type { Resolver, VnodeReply } from '../../vnode/vnode-protocol.ts'
import {
  budgetOf,
  type CoordinatorContext,
  type CoordinatorState,
  correlationOf,
  mintBudgetOf,
  type RequestInFlight
} from '../coordinator-state.ts'
import { PutOperation } from './put-operation.ts'
import {
  acceptWrite,
  durabilityOf,
  type Minted,
  type RoutedWrite,
  type WriteBasis,
  writeOf,
  type WriteRequest
} from './put-terms.ts'
import {
  countOf,
  depart,
  firstOf,
  isEnough,
  type Listed,
  mayBeListed,
  reachableOf,
  replicasIn,
  RequestList
} from '../request-list.ts'
import { fallbackAtOf } from '../reply-times.ts'
import { groupNeedsOf } from '../request-needs.ts'

interface ListedPut extends Listed<WriteRequest> {
  readonly basis: WriteBasis
  minted: Minted | undefined
  /** When this host's replica had stored it. */
  storedMs: number
  /** Set once the write has left the list. Replies still come to the list, which passes them on. */
  operation: PutOperation | undefined
}

/** @returns false if the write needs an operation of its own */
export function listPut(routed: RoutedWrite, basis: WriteBasis, state: CoordinatorState, context: CoordinatorContext): boolean {
  const { set, properties } = routed.route
  if (!mayBeListed(routed, state)) return false
  if (routed.request.options.level === 'each_quorum' && state.senders.tags !== undefined) return false
  if (countOf(reachableOf(set)) < (set.mayFallBack || set.groups.length > 0 ? set.replicas.length : routed.needs.needed))
    return false
  const durability = durabilityOf(routed)
  const lists = state.putLists[properties.resolver]
  const open = lists[durability]
  const list = open instanceof PutList && open.takes(routed) ? open : new PutList(properties.resolver, durability, state)
  lists[durability] = list
  list.add(routed, basis, state, context)
  return true
}

/**
 * Writes that need no fallback. Their vnodes mint them at once. The list then sends each other
 * owner its records, and answers each write when W owners have stored it.
 */
class PutList extends RequestList<ListedPut, Replicated> implements RequestInFlight {
  readonly #resolver: Resolver
  readonly #durability: Durability
  /** Mask of the places whose vnode on this thread has not given its last reply. */
  #ownAwaited = 0
  /** Number of writes that were minted while the list was open. From the first on, it takes no more, and is about to depart. */
  #mints = 0
  /** Size of the values of the writes that have not left the list. */
  #bytes = 0

  constructor(resolver: Resolver, durability: Durability, state: CoordinatorState) {
    super(state)
    this.#resolver = resolver
    this.#durability = durability
  }

  takes({ route }: RoutedWrite): boolean {
    return (
      this.stage === 'open' && !this.isFull && this.#mints === 0 && this.#bytes < limits.listBytesMax && this.mayAsk(route.set)
    )
  }

  add(routed: RoutedWrite, basis: WriteBasis, state: CoordinatorState, context: CoordinatorContext): void {
    const { request, route, startedMs, deadlineMs } = routed
    const { replicas, selfSlot } = route.set
    const groups = groupNeedsOf(request, route, 'write')
    const entry = {
      routed,
      groups,
      basis,
      asked: 1 << selfSlot,
      answered: 0,
      minted: undefined,
      storedMs: 0,
      operation: undefined
    }
    const place = this.enter(entry, fallbackAtOf(startedMs, deadlineMs), state, context)
    for (const { lists, isSelf, isReachable } of replicas) if (isReachable && !isSelf) this.peerFor(lists)
    const bytes = request.kind === 'put' ? request.value.length : 0
    this.#bytes += bytes
    state.bytes += bytes
    this.#ownAwaited |= 1 << place
    const replyTo = context.replyRef<VnodeReply>(correlationOf(this.id, place))
    context.send(
      replicas[selfSlot]!.vnode,
      writeOf(routed, basis, undefined, replyTo, state, context),
      mintBudgetOf(routed, context)
    )
  }

  /** A write that is minted later gets an operation of its own. */
  depart(_state: CoordinatorState, context: CoordinatorContext): void {
    if (this.stage !== 'open') return
    this.stage = 'departed'
    this.departedMs = context.recently()
    for (let place = 0; place < this.entries.length; place++) {
      const entry = this.entries[place]!
      if (entry.minted === undefined || entry.operation !== undefined) continue
      const { set, partition } = entry.routed.route
      const item = { place, partition, key: entry.routed.request.key, siblings: entry.minted.siblings }
      for (let slot = 0; slot < set.replicas.length; slot++)
        if (slot !== set.selfSlot && set.replicas[slot]!.isReachable) this.ask(entry, slot, item)
    }
    const budgetMs = budgetOf(this, context)
    for (let at = 0; at < this.peers.length; at++) {
      const { to, items } = this.peers[at]!
      if (items.length === 0) continue
      const replyTo = context.replyRef<ListReply>(correlationOf(this.id, firstPeerSlot + at))
      context.send(
        to,
        { kind: 'replicate-list', items, resolver: this.#resolver, durability: this.#durability, replyTo },
        budgetMs
      )
    }
  }

  /** A vnode of this thread replies. */
  replied(place: number, reply: VnodeReply, state: CoordinatorState, context: CoordinatorContext): void {
    const entry = this.entries[place]
    if (entry === undefined) return
    if (reply.kind === 'minted' && this.stage === 'open' && entry.operation === undefined) {
      entry.minted = reply
      state.senders.send(entry.routed.request.key, entry.routed.route.partition, reply.siblings, undefined, context)
      // The other vnodes have had their turn, so their replies are in the mailbox.
      if (++this.#mints === this.entries.length) this.depart(state, context)
      else if (this.#mints === 1) context.send(context.replyRef(correlationOf(this.id, 0)), depart)
      return
    }
    if (reply.kind !== 'minted') this.#ownAwaited &= ~(1 << place)
    const { selfSlot } = entry.routed.route.set
    if (reply.kind === 'stored') this.#stored(place, selfSlot, (entry.storedMs = context.recently()), state, context)
    else this.#passOn(place, selfSlot, reply, state, context)
    this.#endIfDone(state)
  }

  listed(slot: number, reply: ListReply, state: CoordinatorState, context: CoordinatorContext): void {
    const peer = this.peers[slot - firstPeerSlot]
    if (peer === undefined) return
    const places = peer.awaited & (reply.kind === 'list-done' ? reply.done : 1 << reply.place)
    peer.awaited &= ~places
    peer.repliedMs = context.recently()
    if (reply.kind === 'list-done') state.peers.heard(peer.to, 'write', this.departedMs, peer.repliedMs)
    for (let rest = places; rest !== 0; rest &= rest - 1) {
      const place = firstOf(rest)
      const entry = this.entries[place]!
      const itsSlot = this.slotOf(entry, peer)
      if (reply.kind === 'list-done' || this.#isMereSibling(entry, reply.outcome))
        this.#stored(place, itsSlot, peer.repliedMs, state, context)
      else this.#passOn(place, itsSlot, reply.outcome, state, context)
    }
    this.#endIfDone(state)
  }

  missed(slot: number, reason: UndeliveredReason | 'unreachable', state: CoordinatorState, context: CoordinatorContext): void {
    const peer = this.peers[slot - firstPeerSlot]
    if (peer !== undefined) {
      const places = peer.awaited
      peer.awaited = 0
      for (let rest = places; rest !== 0; rest &= rest - 1) {
        const place = firstOf(rest)
        this.#passOn(place, this.slotOf(this.entries[place]!, peer), reason, state, context)
      }
    } else if (slot < firstPeerSlot && (this.#ownAwaited & (1 << slot)) !== 0) {
      // A vnode of this thread was missed, so the slot is the place of its write.
      this.#ownAwaited &= ~(1 << slot)
      this.#passOn(slot, this.entries[slot]!.routed.route.set.selfSlot, reason, state, context)
    }
    this.#endIfDone(state)
  }

  /** Writes whose clients still wait get operations, which ask fallbacks and keep the deadlines. */
  overdue(state: CoordinatorState, context: CoordinatorContext): void {
    this.depart(state, context)
    for (let rest = this.unanswered; rest !== 0; rest &= rest - 1) {
      const operation = this.#leave(firstOf(rest), state, context)
      if (context.now() < operation.deadlineMs) operation.overdue(state, context)
      else operation.expired(state, context)
    }
    state.wheel.add(this.id, this.deadlineMs, context.now())
  }

  /** Operations refuse the writes that have no answer, and leave hints for the owners that have given none. */
  expired(state: CoordinatorState, context: CoordinatorContext): void {
    this.depart(state, context)
    for (const [place, { routed, asked, answered, operation }] of this.entries.entries()) {
      const needsHints = asked !== answered && routed.route.set.mayFallBack
      if (operation === undefined && (needsHints || (this.unanswered & (1 << place)) !== 0))
        this.#leave(place, state, context).expired(state, context)
    }
    this.#end(state)
  }

  /** Whether a replica has stored the write beside another version, which matters only to a set. */
  #isMereSibling({ basis }: ListedPut, outcome: VnodeReply | UndeliveredReason): boolean {
    return (
      typeof outcome === 'object' && outcome.kind === 'stored' && this.#resolver === 'siblings' && basis.contested === undefined
    )
  }

  #stored(place: number, slot: number, nowMs: number, state: CoordinatorState, context: CoordinatorContext): void {
    const entry = this.entries[place]!
    const { routed, groups, minted } = entry
    const isAnswer = (this.unanswered & (1 << place)) !== 0 && isEnough(entry.answered | (1 << slot), routed, groups)
    // Only an operation can tell operators what a slow write did.
    if (entry.operation !== undefined || (isAnswer && state.slow.samples(nowMs - routed.begunMs, nowMs)))
      return this.#passOn(place, slot, { kind: 'stored', durability: this.#durability }, state, context)
    entry.answered |= 1 << slot
    if (!isAnswer) return
    assert(minted !== undefined, 'a write is minted before it is stored')
    assert((entry.answered & ~entry.asked) === 0, 'only replicas that were sent a write acknowledge it')
    this.release(place, state)
    const acks = routed.request.options.receipt === true ? replicasIn(entry.answered, routed.route.set) : undefined
    acceptWrite(routed, entry.basis, minted, { answered: countOf(entry.answered), acks, isStrict: true }, nowMs, state, context)
  }

  #passOn(
    place: number,
    slot: number,
    outcome: VnodeReply | UndeliveredReason | 'unreachable',
    state: CoordinatorState,
    context: CoordinatorContext
  ): void {
    const operation = this.entries[place]!.operation ?? this.#leave(place, state, context)
    if (!state.operations.has(operation.id)) return
    if (typeof outcome === 'string') operation.missed(slot, outcome, state, context)
    else operation.replied(slot, outcome, state, context)
  }

  /** An operation takes the write over, with all that has happened to it so far. */
  #leave(place: number, state: CoordinatorState, context: CoordinatorContext): PutOperation {
    const entry = this.entries[place]!
    const { routed, minted } = entry
    const operation = (entry.operation = new PutOperation(state, routed, entry.basis, routed.startedMs, this.id))
    const { slots } = operation
    const isDurable = this.#durability === 'flushed'
    slots.asked(slots.ownSlot)
    if (minted !== undefined) slots.minted(this.stage === 'open' ? context.recently() : this.departedMs)
    if ((entry.answered & (1 << slots.ownSlot)) !== 0) slots.answered(slots.ownSlot, isDurable, entry.storedMs)
    this.replay(entry, slots, isDurable)
    this.#bytes -= operation.bytes
    state.bytes -= operation.bytes
    operation.resume(minted, !this.release(place, state), state, context)
    return operation
  }

  #endIfDone(state: CoordinatorState): void {
    if (this.stage === 'open' && this.#mints > 0) return
    if (this.#ownAwaited === 0 && !this.waitsForPeers && this.unanswered === 0) this.#end(state)
  }

  #end(state: CoordinatorState): void {
    state.bytes -= this.#bytes
    this.#bytes = 0
    this.end(state)
  }
}
