import { assert } from '../../../model/assertion.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { wantsRepair } from '../../ring/ring-view.ts'
import { type Compared, firstPeerSlot, type ListReply } from '../../vnode/list-protocol.ts'
import { ClientRead, gotOf, startRead } from './client-read.ts'
import type { GetRequest } from '../coordinator-protocol.ts'
import {
  answer,
  budgetOf,
  type CoordinatorContext,
  type CoordinatorState,
  correlationOf,
  type RequestInFlight,
  type RoutedRequest
} from '../coordinator-state.ts'
import { endedRequest, noteEnded, withPart } from '../tracing/ended-request.ts'
import type { GetConsumer } from './get-operation.ts'
import { mayShareRead } from '../option-table.ts'
import {
  countOf,
  depart,
  firstOf,
  type Listed,
  mayBeListed,
  type Peer,
  reachableOf,
  replicasIn,
  RequestList
} from '../request-list.ts'
import { slotsOf } from '../request-needs.ts'
import { routeAgain } from '../request-route.ts'

interface ListedGet extends Listed<GetRequest> {
  /** This host's record; empty if it has none. */
  readonly record: Uint8Array
  /** Place of the get whose question answers this one: its own, unless they share it. */
  readonly question: number
}

/** Which replicas to ask: those whose thread gets a message of this list anyway, those that have not been late, or any. */
type Choice = 'same message' | 'punctual' | 'any'

const nothing = new Uint8Array(0)
/** For a read whose only purpose is to repair. */
const discard: GetConsumer = { got() {}, refused() {} }

/** @returns false if the get needs an operation of its own */
export function listGet(
  routed: RoutedRequest<GetRequest>,
  isHot: boolean,
  state: CoordinatorState,
  context: CoordinatorContext
): boolean {
  const { set, partition } = routed.route
  if (!mayBeListed(routed, state) || countOf(reachableOf(set)) < routed.needs.needed) return false
  for (const { host } of set.replicas) if (wantsRepair(host)) return false
  const record = state.reader.read(partition, routed.request.key)
  if (record === 'ask-vnode') return false
  const open = state.getList
  const list = open instanceof GetList && open.takes(routed) ? open : new GetList(state, context)
  if (list !== open) {
    open?.depart?.(state, context)
    state.getList = list
    // As a request, since replies are handled first.
    context.send({ address: context.self.address, correlation: correlationOf(list.id, 0), incarnation: 0 }, depart)
  }
  list.add(routed, record ?? nothing, isHot, state, context)
  return true
}

/** Gets whose replicas agree: this host's record is the answer once R − 1 others have confirmed its digest. */
class GetList extends RequestList<ListedGet, Compared> implements RequestInFlight {
  /** Ask every replica, so that a stale one is found and repaired. */
  readonly #asksAll: boolean
  /** Where the choice of replicas begins, so that they take turns. */
  readonly #turn: number
  /** Mask of the places that have an operation of their own now. */
  #left = 0

  constructor(state: CoordinatorState, context: CoordinatorContext) {
    super(state)
    this.#asksAll = context.random() < context.resources.settings.readRepairChance
    this.#turn = ++state.getLists & 0xffff
  }

  takes({ route }: RoutedRequest): boolean {
    return this.stage === 'open' && !this.isFull && this.mayAsk(route.set)
  }

  add(
    routed: RoutedRequest<GetRequest>,
    record: Uint8Array,
    isHot: boolean,
    state: CoordinatorState,
    context: CoordinatorContext
  ): void {
    const { set, partition } = routed.route
    const own = 1 << set.selfSlot
    const twin = isHot ? this.#twinOf(routed, record) : undefined
    const entry = { routed, asked: twin?.asked ?? own, answered: own, record, question: twin?.question ?? this.entries.length }
    const place = this.enter(entry, routed.startedMs + state.replyTimes.listHedgeMs, state, context)
    let wanted = (this.#asksAll ? set.present : routed.needs.needed) - 1
    if (routed.needs.needed === 1) this.#answer(place, routed.startedMs, state, context)
    if (wanted === 0) return
    if (twin !== undefined) {
      for (const peer of this.peers) if ((peer.awaited & (1 << twin.question)) !== 0) peer.awaited |= 1 << place
      return state.figures.coalesced.add()
    }
    const item = { place, partition, key: routed.request.key, digest: record.length === 0 ? 0 : digestOf(record) }
    if (this.peers.length > 0) wanted -= this.#askUpTo(wanted, 'same message', entry, item, state)
    if (wanted > 0) wanted -= this.#askUpTo(wanted, 'punctual', entry, item, state)
    if (wanted > 0) this.#askUpTo(wanted, 'any', entry, item, state)
  }

  /** Goes through the other replicas, beginning with the one whose turn it is. @returns how many it has asked */
  #askUpTo(wanted: number, choice: Choice, entry: ListedGet, item: Compared, state: CoordinatorState): number {
    const { replicas, selfSlot, present } = entry.routed.route.set
    const others = present - 1
    let asked = 0
    for (let step = 0; step < others && asked < wanted; step++) {
      const distance = 1 + ((this.#turn + step) % others)
      const slot = (selfSlot + distance) % present
      const replica = replicas[slot]!
      if (!replica.isReachable || (entry.asked & (1 << slot)) !== 0) continue
      if (choice === 'same message' && this.peerAt(replica.lists) === undefined) continue
      if (choice !== 'any' && state.late.avoids(replica)) continue
      this.ask(entry, slot, item)
      asked++
    }
    return asked
  }

  /** An earlier get that asks the same of the same replicas. Its question has not left yet, so it is new enough. */
  #twinOf({ request, route }: RoutedRequest, record: Uint8Array): ListedGet | undefined {
    return this.entries.find(
      ({ routed, record: its }) =>
        its === record &&
        routed.request.key === request.key &&
        routed.route.set === route.set &&
        mayShareRead(routed.request.options, request.options)
    )
  }

  depart(state: CoordinatorState, context: CoordinatorContext): void {
    if (this.stage !== 'open') return
    this.stage = 'departed'
    this.departedMs = context.recently()
    const budgetMs = budgetOf(this, context)
    for (let at = 0; at < this.peers.length; at++) {
      const { to, items } = this.peers[at]!
      const replyTo = context.replyRef(correlationOf(this.id, firstPeerSlot + at))
      context.send(to, { kind: 'compare-list', items, replyTo }, budgetMs)
    }
    if (this.peers.length === 0) this.end(state)
  }

  replied(): void {}

  listed(slot: number, reply: ListReply, state: CoordinatorState, context: CoordinatorContext): void {
    const peer = this.peers[slot - firstPeerSlot]
    if (peer === undefined || peer.awaited === 0 || reply.kind !== 'list-done') return
    const nowMs = (peer.repliedMs = context.now())
    state.late.note(peer.to, false)
    if ((peer.awaited & this.unanswered) !== 0) state.replyTimes.record(nowMs - this.departedMs)
    let differing = 0
    for (let rest = peer.awaited; rest !== 0; rest &= rest - 1) {
      const place = firstOf(rest)
      const entry = this.entries[place]!
      const isWaiting = (this.unanswered & (1 << place)) !== 0
      entry.answered |= 1 << this.slotOf(entry, peer)
      const isSame = (reply.done & (1 << entry.question)) !== 0
      if (isSame && isWaiting && countOf(entry.answered) === entry.routed.needs.needed) this.#answer(place, nowMs, state, context)
      // Of answered gets that share a question, one is enough to repair the replica.
      else if (!isSame && (isWaiting || entry.question === place)) differing |= 1 << place
    }
    this.#heardLast(peer, differing, state, context)
  }

  missed(slot: number, _reason: string, state: CoordinatorState, context: CoordinatorContext): void {
    const peer = this.peers[slot - firstPeerSlot]
    if (peer !== undefined) this.#heardLast(peer, peer.awaited & this.unanswered, state, context)
  }

  overdue(state: CoordinatorState, context: CoordinatorContext): void {
    if (this.stage === 'open') {
      state.wheel.add(this.id, context.now() + state.replyTimes.listHedgeMs, context.now())
      return this.depart(state, context)
    }
    for (const { to, awaited } of this.peers) if (awaited !== 0) state.late.note(to, true)
    state.figures.hedged.add(countOf(this.unanswered))
    this.expired(state, context)
  }

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    this.#leave(this.unanswered, state, context)
    this.end(state)
  }

  #heardLast(peer: Peer<Compared>, leaving: number, state: CoordinatorState, context: CoordinatorContext): void {
    peer.awaited = 0
    this.#leave(leaving, state, context)
    if (!this.waitsForPeers) this.end(state)
  }

  #answer(place: number, nowMs: number, state: CoordinatorState, context: CoordinatorContext): void {
    const entry = this.entries[place]!
    const { routed, record, answered } = entry
    assert(countOf(answered & entry.asked) === routed.needs.needed, 'R different replicas have confirmed an answer')
    assert((this.unanswered & (1 << place)) !== 0, 'a get is answered once')
    this.release(place, state)
    const { request, route, needs } = routed
    const acks = request.options.receipt === true ? replicasIn(answered, route.set) : undefined
    answer(request.replyTo, gotOf(routed, record, needs.needed, acks, true, false, context), state, context)
    state.figures.get.record((nowMs - routed.startedMs) / 1000)
    const ms = nowMs - routed.begunMs
    if (state.slow.samples(ms, nowMs)) noteEnded(endedRequest(request, this.#withProgress(entry)), ms, state, context)
  }

  /** These gets start over, and ask all replicas. If a get has its answer already, that only repairs them. */
  #leave(places: number, state: CoordinatorState, context: CoordinatorContext): void {
    for (let rest = places & ~this.#left; rest !== 0; rest &= rest - 1) {
      const place = firstOf(rest)
      const entry = this.entries[place]!
      if (this.release(place, state)) {
        const routed = routeAgain(this.#withProgress(entry), state, context)
        if (routed !== undefined) startRead(state, routed, new ClientRead(routed), context, true)
      } else if (entry.routed.route.view === state.ring?.view) startRead(state, entry.routed, discard, context, true)
    }
    this.#left |= places
  }

  #withProgress(entry: ListedGet): RoutedRequest<GetRequest> {
    const { routed } = entry
    const slots = slotsOf(this.id, routed, 'read', routed.startedMs)
    slots.asked(slots.ownSlot)
    slots.answered(slots.ownSlot, false)
    this.replay(entry, slots, false)
    return withPart(routed, 'read', slots)
  }
}
