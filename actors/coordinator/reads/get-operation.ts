import type { UndeliveredReason } from '../../../bus/bus.ts'
import type { Fault } from '../../../model/fault.ts'
import { type Floor, type FloorAnswer, withoutPurged, withoutPurgedDeletes } from '../../../model/deletes/floor.ts'
import { keptBy, mergeBy, relation, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty, digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import {
  type CoordinatorContext,
  type CoordinatorState,
  begin,
  budgetOf,
  correlationOf,
  end,
  noteAnswer,
  type RequestInFlight,
  quorumFault,
  timeoutFault,
  type RoutedRequest
} from '../coordinator-state.ts'
import type { ReplicaSlots } from '../replica-slots.ts'
import type { PeerThreads } from '../peer-threads.ts'
import { fallbackAtOf } from '../reply-times.ts'
import { slotsOf } from '../request-needs.ts'
import { wantsRepair } from '../../ring/ring-view.ts'
import { futureDigest, type VnodeMessage, type VnodeReply } from '../../vnode/vnode-protocol.ts'

/** Receives the result of a quorum read: a client's reply, or a write that depends on it. */
export interface GetConsumer {
  got(result: GetResult, state: CoordinatorState, context: CoordinatorContext): void
  refused(why: Fault, slots: ReplicaSlots, state: CoordinatorState, context: CoordinatorContext): void
}

export interface GetResult {
  /** Canonical bytes; empty if no replica that answered knows the key. */
  readonly siblings: Uint8Array
  /** Whether the replicas that answered had different records. */
  readonly differed: boolean
  /** The floors that replicas have reported, by slot. */
  readonly floors: ReadonlyMap<number, Floor> | undefined
  /** Set if fallbacks answered in another datacenter. */
  readonly hasSloppyDatacenter?: boolean
  /** When the deciding answer arrived. */
  readonly atMs: number
  /** How long the deciding replica took: less than the whole read if it was asked later, as a hedge. */
  readonly replyMs: number
  /** What each replica did. */
  readonly slots: ReplicaSlots
}

const nothing = new Uint8Array(0)
/** A digest that no record has: the replica always sends its record. */
const anyDigest = -1
const noDigest = 0
const damageDetail =
  'a copy of this key is damaged and has not been repaired yet, and too few intact replicas answered: try again in a moment. ' +
  'If any hosts are down, start or remove them, because the repair may be waiting for them'

/**
 * A read. It asks this host's replica first, then sends the others a digest; only replicas that differ send their record.
 * Differences are merged for the reader, and written back to the replicas that lack them. If too few owners can be reached,
 * fallbacks send the hints that they keep for the missing ones.
 * @see DeCandia et al., Dynamo (SOSP 2007), sections 4.5, 4.6 and 5 (read repair)
 */
export class GetOperation implements RequestInFlight {
  readonly id: number
  readonly deadlineMs: number
  readonly bytes = 0
  readonly #routed: RoutedRequest
  /** Ask every replica, so that a stale one is found and repaired. */
  readonly #asksAll: boolean
  /** From this time on, fallbacks may answer for owners that are merely slow. */
  readonly #fallbackAtMs: number
  readonly #isUrgent: boolean
  readonly #consumer: GetConsumer
  readonly #slots: ReplicaSlots
  #digest = anyDigest
  /** The first record that an owner sent, usually this host's own. If all replicas agree, it is returned unchanged. */
  #first: Uint8Array = nothing
  /** Records of the replicas that differ from `#first`, by slot. */
  #theirs: Map<number, Uint8Array> | undefined
  /** What the replicas have purged, by slot; undefined: none has reported anything. */
  #floors: Map<number, Floor> | undefined
  #isAnswered = false
  /** Set by `start`. */
  #peers!: PeerThreads
  #isOverdue = false
  #hasMetDamage = false

  /** @param isUrgent see `startRead` */
  constructor(id: number, routed: RoutedRequest, consumer: GetConsumer, isUrgent: boolean, context: CoordinatorContext) {
    const { set } = routed.route
    const nowMs = context.now()
    this.id = id
    this.deadlineMs = routed.deadlineMs
    this.#routed = routed
    this.#consumer = consumer
    this.#isUrgent = isUrgent
    this.#asksAll =
      isUrgent ||
      context.random() < context.resources.settings.readRepairChance ||
      set.replicas.some(({ host }) => wantsRepair(host))
    this.#fallbackAtMs = fallbackAtOf(isUrgent ? routed.startedMs : nowMs, routed.deadlineMs)
    this.#slots = slotsOf(id, routed, 'read', nowMs)
    if (this.#slots.verdict !== 'unmet') return
    // One fallback per missing owner: whichever host accepted writes for that owner is among them.
    for (let slot = 0; slot < set.present; slot++) if (this.#slots.is(slot, 'failed')) this.#addFallback(slot)
  }

  start(state: CoordinatorState, context: CoordinatorContext): void {
    const { startedMs } = this.#slots
    this.#peers = state.peers
    begin(this, state, context)
    state.wheel.add(this.id, startedMs + state.replyTimes.hedgeMs, startedMs)
    if (this.#slots.verdict === 'unmet') return this.#conclude(state, context)
    const { selfSlot, present } = this.#slots.set
    if (selfSlot >= 0 && selfSlot < present) this.#ask(selfSlot, { kind: 'read' }, context)
    else this.#askOthers(context)
  }

  replied(slot: number, reply: VnodeReply, state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.#slots.is(slot, 'asked')) return
    if (reply.kind !== 'same' && reply.kind !== 'record') {
      this.#hasMetDamage ||= reply.kind === 'failed' && reply.fault.code === 'corrupt_record'
      return this.#lost(slot, reply.kind === 'failed' ? reply.fault.detail : reply.kind, state, context)
    }
    if (reply.kind === 'record') {
      if (reply.floor !== undefined) (this.#floors ??= new Map()).set(slot, reply.floor)
      this.#compare(slot, reply.siblings)
    }
    this.#slots.answered(slot, false, context.recently())
    this.#peers.heardIn(this.#slots, slot, 'read', context.recently())
    if (slot === this.#slots.set.selfSlot) this.#askOthers(context)
    else if (!this.#isOverdue) this.#peers.noteLate(this.#slots.replicaAt(slot)!.lists, false)
    this.#proceed(state, context, slot)
  }

  missed(slot: number, reason: UndeliveredReason | 'unreachable', state: CoordinatorState, context: CoordinatorContext): void {
    if (this.#slots.is(slot, 'asked')) this.#lost(slot, reason, state, context)
  }

  #lost(slot: number, why: string, state: CoordinatorState, context: CoordinatorContext): void {
    this.#slots.failed(slot, context.recently(), why)
    // This replica will not answer, so ask another one at once.
    if (slot === this.#slots.set.selfSlot) this.#askOthers(context)
    else this.#askMore(1, context)
    if (!this.#isAnswered && this.#slots.verdict === 'unmet' && this.#addFallback(this.#slots.ownerSlotOf(slot)))
      this.#askMore(1, context)
    this.#proceed(state, context)
  }

  overdue(state: CoordinatorState, context: CoordinatorContext): void {
    const slots = this.#slots
    const { replicas, mayFallBack, groups } = slots.set
    const late = replicas.filter((_, slot) => slots.is(slot, 'asked'))
    if (!this.#isOverdue) for (const { isSelf, lists } of late) if (!isSelf) this.#peers.noteLate(lists, true)
    this.#isOverdue = true
    if (this.#isAnswered) return
    const nowMs = context.now()
    const { hedgeMs } = state.replyTimes
    const isFallbackDue = nowMs >= this.#fallbackAtMs
    if (isFallbackDue) slots.waive()
    const hasOthers = (isFallbackDue && mayFallBack) || replicas.some((_, slot) => slots.is(slot, 'idle'))
    const threads = late.map(({ lists }) => lists)
    const leastMs = isFallbackDue ? this.#fallbackAtMs - slots.startedMs : hedgeMs
    const wait = { step: 'read', nowMs, leastMs, startedMs: slots.startedMs, deadlineMs: this.deadlineMs } as const
    if (hasOthers && !this.#peers.mayPassBy(threads, wait)) state.wheel.add(this.id, nowMs + hedgeMs, nowMs)
    else {
      if (isFallbackDue) this.#addFallbacks()
      else if (mayFallBack || groups.length > 0) state.wheel.add(this.id, this.#fallbackAtMs, nowMs)
      state.figures.hedged.add(this.#askMore(slots.count, context, true))
    }
    this.#proceed(state, context)
  }

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.#isAnswered) {
      this.#isAnswered = true
      noteAnswer(state)
      this.#consumer.refused(
        timeoutFault('read', this.#routed.needs.needed, this.answers, undefined),
        this.#slots,
        state,
        context
      )
    }
    this.#finish(state, context)
  }

  /** Replicas that have answered. */
  get answers(): number {
    return this.#slots.present.acknowledgements
  }

  waitsFor(place: string): readonly number[] {
    return this.#slots.waitingOn(place)
  }

  /** Adds a fallback for the owner in `target`. @returns false if there is none left, or none may answer */
  #addFallback(target: number): boolean {
    return this.#routed.request.options.sloppy !== false && this.#slots.addFallback(target) >= 0
  }

  /** Adds one fallback for each missing answer. */
  #addFallbacks(): void {
    const { set } = this.#slots
    let missing = this.#routed.needs.needed - this.answers
    for (let slot = 0; slot < set.present && missing > 0; slot++) {
      if (this.#slots.is(slot, 'answered') || this.#slots.hasFallback(slot)) continue
      if (!this.#addFallback(slot)) return
      missing--
    }
  }

  #compare(slot: number, siblings: Uint8Array): void {
    const digest = siblings.length === 0 ? noDigest : digestOf(siblings)
    // A fallback's record combines hints for several owners, and the bucket's resolver has not been applied to it.
    if (this.#digest === anyDigest && this.#slots.isOwner(slot)) {
      this.#first = siblings
      this.#digest = digest
    }
    // Both are canonical, so equal digests mean that neither has anything to add.
    if (digest !== this.#digest) (this.#theirs ??= new Map()).set(slot, siblings)
  }

  #ask(
    slot: number,
    what: { kind: 'read' } | { kind: 'compare'; digest: number },
    context: CoordinatorContext,
    isHedge = false
  ): void {
    const replica = this.#slots.replicaAt(slot)
    if (replica === undefined) return
    this.#slots.asked(slot, context.recently(), isHedge || (this.#isUrgent && !replica.isSelf))
    const replyTo = context.replyRef<VnodeReply>(correlationOf(this.id, slot))
    const message: VnodeMessage =
      what.kind === 'read'
        ? { kind: 'read', key: this.#routed.request.key, replyTo }
        : { kind: 'compare', key: this.#routed.request.key, digest: what.digest, replyTo }
    context.send(replica.vnode, message, budgetOf(this, context), this.#slots.traceparentOf(slot))
  }

  #askOthers(context: CoordinatorContext): void {
    const { set } = this.#slots
    const hasFallbacks = this.#slots.count > set.replicas.length
    const answered = this.#slots.is(set.selfSlot, 'answered') ? 1 : 0
    const asksAll = this.#asksAll || hasFallbacks || set.groups.length > 0
    this.#askMore(asksAll ? this.#slots.count : this.#routed.needs.needed - answered, context)
  }

  /** Whether some quorum cannot be met without a host that is not an owner yet. Such a host is busy, and lacks most keys. */
  #needsFutureOwners(): boolean {
    const mayAnswer = (slot: number): boolean => slot < this.#slots.set.present && !this.#slots.is(slot, 'failed')
    return this.#slots.groups.some(({ slots, needed }) => slots.filter(mayAnswer).length < needed)
  }

  /** Asks up to `count` further replicas, starting at a different one for each operation. @returns how many were asked */
  #askMore(count: number, context: CoordinatorContext, isHedge = false): number {
    const { present, replicas } = this.#slots.set
    let asked = 0
    const ask = (slot: number): void => {
      if (asked >= count || !this.#slots.is(slot, 'idle')) return
      const isFuture = slot >= present && slot < replicas.length
      this.#ask(slot, { kind: 'compare', digest: isFuture ? futureDigest : this.#digest }, context, isHedge)
      asked++
    }
    for (let step = 0; step < 2 * present; step++) {
      if (asked >= count) break
      const slot = (this.id + step) % present
      if (step >= present || this.#peers.admitRead(replicas[slot]!, context.recently())) ask(slot)
    }
    for (let slot = replicas.length; slot < this.#slots.count; slot++) ask(slot)
    if (replicas.length === present || !(isHedge || this.#needsFutureOwners())) return asked
    count = Number.POSITIVE_INFINITY
    for (let slot = present; slot < replicas.length; slot++) ask(slot)
    return asked
  }

  /** @param last slot of the replica that has just answered; −1: none has */
  #proceed(state: CoordinatorState, context: CoordinatorContext, last = -1): void {
    if (!this.#isAnswered && this.#slots.verdict !== 'waiting') this.#conclude(state, context, last)
    if (this.#isAnswered && !this.#slots.isWaiting) this.#finish(state, context)
  }

  #conclude(state: CoordinatorState, context: CoordinatorContext, last = -1): void {
    this.#isAnswered = true
    noteAnswer(state)
    const slots = this.#slots
    const isUnmet = slots.verdict === 'unmet'
    if (isUnmet || this.#isFalselyMissing()) {
      const why = quorumFault('read', this.#routed.needs.needed, isUnmet ? slots.counted().length : 0, slots.set, undefined)
      this.#consumer.refused(this.#hasMetDamage ? { ...why, detail: damageDetail } : why, slots, state, context)
      return this.#finish(state, context)
    }
    const atMs = context.now()
    const replyMs = atMs - slots.startedMs - (slots.isHedge(last) ? slots.askedMsOf(last) : 0)
    this.#consumer.got(
      { siblings: this.#mergedBytes(), differed: this.#theirs !== undefined, floors: this.#floors, atMs, replyMs, slots },
      state,
      context
    )
  }

  /** Whether only fallbacks have answered, and know nothing of a key for which an owner has a damaged record. */
  #isFalselyMissing(): boolean {
    return this.#hasMetDamage && this.#digest === anyDigest && this.#mergedBytes().length === 0
  }

  #mergedBytes(): Uint8Array {
    if (this.#theirs === undefined) return this.#first
    const merged = withoutPurged(this.#merge(), this.#floorAnswers())
    return merged.versions.length === 0 ? nothing : encodeSiblings(merged)
  }

  /** Empty if no replica has a floor. */
  #floorAnswers(): FloorAnswer[] {
    if (this.#floors === undefined) return []
    const answers: FloorAnswer[] = []
    for (let slot = 0; slot < this.#slots.count; slot++) {
      if (!this.#slots.is(slot, 'answered')) continue
      answers.push({ siblings: decodeSiblingsOrEmpty(this.#heldBy(slot)), floor: this.#floors.get(slot) })
    }
    return answers
  }

  /** Record of a replica that has answered. */
  #heldBy(slot: number): Uint8Array {
    return this.#theirs?.get(slot) ?? this.#first
  }

  #merge(): Siblings {
    const { resolver } = this.#routed.route.properties
    let merged = decodeSiblingsOrEmpty(this.#first)
    for (const bytes of this.#theirs?.values() ?? []) merged = mergeBy(resolver, merged, decodeSiblingsOrEmpty(bytes))
    return keptBy(resolver, merged)
  }

  /** Runs when all replies are in or the read has timed out. Sends stale replicas what they lack (read repair). */
  #finish(state: CoordinatorState, context: CoordinatorContext): void {
    end(this, state)
    if (this.#theirs === undefined) return
    const answers = this.#floorAnswers()
    const merged = withoutPurgedDeletes(this.#merge(), answers)
    // If a replica has purged some of these values, leave the repair to an exchange, which compares the floors of both sides.
    if (withoutPurged(merged, answers) !== merged) return
    const bytes = encodeSiblings(merged)
    for (const [slot, replica] of this.#slots.set.replicas.entries()) {
      if (!this.#slots.is(slot, 'answered') || relation(decodeSiblingsOrEmpty(this.#heldBy(slot)), merged) === 'equal') continue
      state.figures.repaired.add()
      context.send(replica.vnode, {
        kind: 'replicate',
        key: this.#routed.request.key,
        siblings: bytes,
        resolver: this.#routed.route.properties.resolver,
        durability: 'committed',
        replyTo: context.replyRef<VnodeReply>(0)
      })
    }
  }
}
