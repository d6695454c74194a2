import { assert } from '../../../model/assertion.ts'
import { isInternalKey } from '../../../model/probe-key.ts'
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
import { mayShareRead, setsOnly } from '../option-table.ts'
import {
  countOf,
  depart,
  firstOf,
  isEnough,
  maskOf,
  presentOf,
  type Listed,
  mayBeListed,
  type Peer,
  reachableOf,
  replicasIn,
  RequestList
} from '../request-list.ts'
import type { GroupNeeds } from '../replica-slots.ts'
import { groupNeedsOf, readStrengthOf, slotsOf } from '../request-needs.ts'
import { routeAgain } from '../request-route.ts'

interface ListedGet extends Listed<GetRequest> {
  /** This host's record; empty if it has none. */
  readonly record: Uint8Array
  /** Place of the get whose question answers this one: its own, unless they share it. */
  readonly question: number
}

/** Which replicas to ask: those whose thread gets a message of this list anyway, those that have not been late, or any. */
const choices = ['same message', 'punctual', 'any'] as const

const isPlain = setsOnly()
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
  if (!mayBeListed(routed, state)) return false
  const groups = groupNeedsOf(routed.request, routed.route, 'read')
  // Only the vnode of a future owner can answer for it.
  if (!isEnough(reachableOf(set) & presentOf(set), routed, groups)) return false
  const { readCache } = context.resources.shared
  const isPublished = readCache !== undefined && mayBeCached(routed, context)
  const record = state.reader.read(partition, routed.request.key, isPublished)
  if (record === 'ask-vnode') return false
  if (isPublished) readCache.publish(routed.request.key, record)
  const open = state.getList
  const list = open instanceof GetList && open.takes(routed) ? open : new GetList(state, context)
  if (list !== open) {
    open?.depart?.(state, context)
    state.getList = list
    // As a request, since replies are handled first.
    context.send({ address: context.self.address, correlation: correlationOf(list.id, 0), incarnation: 0 }, depart)
  }
  list.add(routed, groups, record ?? nothing, isHot, state, context)
  return true
}

/** Whether each plain get of the key would be answered with this host's record, until the record or the ring changes. */
function mayBeCached({ request, route, needs }: RoutedRequest<GetRequest>, context: CoordinatorContext): boolean {
  const { set, properties, partition } = route
  return (
    isPlain(request.options) &&
    request.isForHost !== true &&
    set.replicas.length === 1 &&
    readStrengthOf(route, needs.needed, true) === 'strong' &&
    !properties.rate &&
    !properties.bandwidth &&
    !properties.concurrency &&
    !isInternalKey(request.key) &&
    context.resources.store.isSettled(partition, request.key)
  )
}

/** Whether a get asks all owners, because one is back and may lack writes. */
function repairs({ route, startedMs }: RoutedRequest, { peers }: CoordinatorState): boolean {
  for (const replica of route.set.replicas) if (wantsRepair(replica.host) && peers.admitMore(replica, startedMs)) return true
  return false
}

/** Gets whose replicas agree: this host's record is the answer once R − 1 others have confirmed its digest. */
class GetList extends RequestList<ListedGet, Compared> implements RequestInFlight {
  /** Ask every replica, so that a stale one is found and repaired. */
  readonly #asksAll: boolean
  /** Where the choice of replicas begins, so that they take turns. */
  readonly #turn: number
  /** Mask of the places that have an operation of their own now. */
  #left = 0
  #isOverdue = false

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
    groups: readonly GroupNeeds[],
    record: Uint8Array,
    isHot: boolean,
    state: CoordinatorState,
    context: CoordinatorContext
  ): void {
    const { set, partition } = routed.route
    const own = 1 << set.selfSlot
    const twin = isHot ? this.#twinOf(routed, record) : undefined
    const entry = {
      routed,
      groups,
      asked: twin?.asked ?? own,
      answered: own,
      record,
      question: twin?.question ?? this.entries.length
    }
    const place = this.enter(entry, routed.startedMs + state.replyTimes.listHedgeMs, state, context)
    const isAnswered = isEnough(own, routed, groups)
    if (isAnswered) this.#answer(place, routed.startedMs, state, context)
    const asksAll = this.#asksAll || (twin === undefined && repairs(routed, state))
    if (isAnswered && !asksAll) return
    if (twin !== undefined) {
      for (const peer of this.peers) if ((peer.awaited & (1 << twin.question)) !== 0) peer.awaited |= 1 << place
      return state.figures.coalesced.add()
    }
    const item = { place, partition, key: routed.request.key, digest: record.length === 0 ? 0 : digestOf(record) }
    for (let at = 0; at < groups.length; at++) this.#askAmong(maskOf(groups[at]!.slots), groups[at]!.needed, entry, item, state)
    this.#askAmong(presentOf(set), asksAll ? set.present : routed.needs.needed, entry, item, state)
  }

  /** Asks present owners in a mask of slots until `needed` of them are asked, beginning with the one whose turn it is. */
  #askAmong(among: number, needed: number, entry: ListedGet, item: Compared, state: CoordinatorState): void {
    const { replicas, selfSlot, present } = entry.routed.route.set
    const others = present - 1
    let wanted = needed - countOf(entry.asked & among)
    for (let rank = 0; rank < choices.length && wanted > 0; rank++) {
      const choice = choices[rank]
      for (let step = 0; step < others && wanted > 0; step++) {
        const distance = 1 + ((this.#turn + step) % others)
        const slot = (selfSlot + distance) % present
        const replica = replicas[slot]!
        if (!replica.isReachable || (among & ~entry.asked & (1 << slot)) === 0) continue
        if (choice === 'same message' && this.peerAt(replica.lists) === undefined) continue
        if (choice !== 'any' && !state.peers.admitRead(replica, entry.routed.startedMs)) continue
        this.ask(entry, slot, item)
        wanted--
      }
    }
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
    state.peers.heard(peer.to, 'read', this.departedMs, nowMs)
    if (!this.#isOverdue) state.peers.noteLate(peer.to, false)
    if ((peer.awaited & this.unanswered) !== 0) state.replyTimes.record(nowMs - this.departedMs)
    let differing = 0
    for (let rest = peer.awaited; rest !== 0; rest &= rest - 1) {
      const place = firstOf(rest)
      const entry = this.entries[place]!
      const isWaiting = (this.unanswered & (1 << place)) !== 0
      entry.answered |= 1 << this.slotOf(entry, peer)
      const isSame = (reply.done & (1 << entry.question)) !== 0
      if (isSame && isWaiting && isEnough(entry.answered, entry.routed, entry.groups)) this.#answer(place, nowMs, state, context)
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
    if (!this.#isOverdue) for (const { to, awaited } of this.peers) if (awaited !== 0) state.peers.noteLate(to, true)
    this.#isOverdue = true
    const nowMs = context.now()
    const { listHedgeMs } = state.replyTimes
    const late = this.peers.filter(({ awaited }) => (awaited & this.unanswered) !== 0).map(({ to }) => to)
    const gets = countOf(this.unanswered)
    const wait = { step: 'read', nowMs, leastMs: listHedgeMs, startedMs: this.departedMs, deadlineMs: this.deadlineMs } as const
    if (!state.peers.mayPassBy(late, wait, gets)) return this.#waitUntil(nowMs + listHedgeMs, state, context)
    state.figures.hedged.add(gets)
    this.expired(state, context)
  }

  /** Goes on waiting, but for no get beyond its deadline. */
  #waitUntil(latestMs: number, state: CoordinatorState, context: CoordinatorContext): void {
    const nowMs = context.now()
    let atMs = latestMs
    for (const [place, { routed }] of this.entries.entries()) {
      if (routed.deadlineMs > nowMs) atMs = Math.min(atMs, routed.deadlineMs)
      else this.#leave(this.unanswered & (1 << place), state, context)
    }
    state.wheel.add(this.id, atMs, nowMs)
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
    assert(countOf(answered & entry.asked) >= routed.needs.needed, 'R different replicas have confirmed an answer')
    assert((this.unanswered & (1 << place)) !== 0, 'a get is answered once')
    this.release(place, state)
    const { request, route } = routed
    const acks = request.options.receipt === true ? replicasIn(answered, route.set) : undefined
    answer(request.replyTo, gotOf(routed, record, countOf(answered), acks, true, false, context), state, context)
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
