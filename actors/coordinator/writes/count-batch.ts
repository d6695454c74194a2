import { isDeepStrictEqual } from 'node:util'
import { assert } from '../../../model/assertion.ts'
import type { Count } from '../../../model/count.ts'
import { type Fault, fault, isFault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import { numberType } from '../../../model/versions/counted-versions.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import type { PutRequest, Written } from '../coordinator-protocol.ts'
import {
  answer,
  type CoordinatorContext,
  type CoordinatorState,
  correlationOf,
  refuse,
  type RequestInFlight,
  type RoutedRequest,
  track
} from '../coordinator-state.ts'
import { missingDatacenter } from '../datacenters/other-datacenters.ts'
import { startRead } from '../reads/client-read.ts'
import type { GetConsumer, GetResult } from '../reads/get-operation.ts'
import type { ReplicaSlots } from '../replica-slots.ts'
import { depart } from '../request-list.ts'
import { askedOf, needsOf, readStrengthOf } from '../request-needs.ts'
import { routeAgain } from '../request-route.ts'
import { withPart } from '../tracing/ended-request.ts'
import { listPut } from './put-list.ts'
import { put } from './put-operation.ts'
import { failUnasked, type Minted, noteAccepted, type SharedWrite } from './put-terms.ts'

interface Member {
  readonly routed: RoutedRequest<PutRequest>
  readonly count: Count
}

/** A fallback does not know the number, and would begin again at 0. */
const noOwner = fault('quorum_unavailable', 'an increment needs an owner of the key, but none can be reached: try again later', {
  needed: 1,
  answered: 0
})

/** Starts a count in a plain bucket, together with the others on its key that are in the mailbox. */
export function startCount(
  state: CoordinatorState,
  routed: RoutedRequest<PutRequest>,
  count: Count,
  context: CoordinatorContext
): void {
  const latest = state.countBatches.get(routed.request.key) as CountBatch | undefined
  const batch = latest?.takes(routed) === true ? latest : new CountBatch(routed, latest, state, context)
  batch.add({ routed, count }, state)
}

/**
 * Counts on one key that share a read and a write. The batch takes requests until its own `depart` message has passed the mailbox,
 * so its read begins after each of them has arrived. It waits for the batch before it only to collect more requests, and at most
 * until the next tick: the vnode adds to its own record, which has all earlier counts of this host.
 * @see docs/decisions/0067-increment-and-take.md
 */
class CountBatch implements RequestInFlight, GetConsumer, SharedWrite {
  readonly id: number
  readonly bytes = 0
  /** The latest deadline of its requests. The vnode checks that of each. */
  deadlineMs = 0
  readonly #first: RoutedRequest<PutRequest>
  /** The requests without an answer. The coordinator counts each as unanswered. */
  #members: Member[] = []
  #hasDeparted = false
  /** The batch that departs when this one ends. */
  #next: CountBatch | undefined = undefined

  constructor(
    first: RoutedRequest<PutRequest>,
    before: CountBatch | undefined,
    state: CoordinatorState,
    context: CoordinatorContext
  ) {
    this.id = state.nextOperation++
    this.#first = first
    state.countBatches.set(first.request.key, this)
    track(this, state, context)
    if (before !== undefined && before.#hasDeparted) before.#next = this
    else this.#departSoon(context)
    // The batch before may be slow, and a full mailbox may drop the message.
    state.wheel.add(this.id, first.startedMs, first.startedMs)
  }

  takes({ request, route, trace }: RoutedRequest): boolean {
    const first = this.#first
    if (this.#hasDeparted || this.#members.length >= limits.countedTogetherMax || route.view !== first.route.view) return false
    if (route.properties !== first.route.properties || (trace ?? first.trace) !== undefined) return false
    return request.options === first.request.options || isDeepStrictEqual(request.options, first.request.options)
  }

  add(member: Member, state: CoordinatorState): void {
    this.#members.push(member)
    this.deadlineMs = Math.max(this.deadlineMs, member.routed.deadlineMs)
    state.unanswered++
  }

  depart(state: CoordinatorState, context: CoordinatorContext): void {
    const { request, route } = this.#first
    state.operations.delete(this.id)
    this.#hasDeparted = true
    const needs = needsOf(askedOf(request, 'read'), route, 'read')
    if (isFault(needs)) return this.#failUnasked(needs, undefined, state, context)
    startRead(state, { ...this.#first, needs, deadlineMs: this.deadlineMs }, this, context)
  }

  overdue(state: CoordinatorState, context: CoordinatorContext): void {
    this.depart(state, context)
  }

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    this.depart(state, context)
  }

  replied(): void {}

  missed(): void {}

  waitsFor(): readonly number[] {
    return []
  }

  got({ siblings, slots }: GetResult, state: CoordinatorState, context: CoordinatorContext): void {
    // If the ring has changed meanwhile, some requests may be forwarded or refused.
    for (const member of this.#release(state)) {
      const routed = routeAgain(member.routed, state, context)
      if (routed !== undefined) this.add(routed === member.routed ? member : { routed, count: member.count }, state)
    }
    if (this.#members.length === 0) return this.#end(state, context)
    const routed = { ...withPart(this.#members[0]!.routed, 'read', slots), deadlineMs: this.deadlineMs }
    const { set } = routed.route
    const why = set.replicas[set.selfSlot]?.isPresent === true ? missingDatacenter(state, routed.request.options) : noOwner
    if (why !== undefined) return this.#failUnasked(why, slots, state, context)
    const known = decodeSiblingsOrEmpty(siblings)
    const counts = this.#members.map(({ routed: { deadlineMs }, count }) => ({ deadlineMs, ...count }))
    const read = readStrengthOf(this.#first.route, slots.present.needed, slots.isStrict)
    // The context also covers a tombstone that this replica has purged. Otherwise that would win against the count elsewhere.
    const basis = { read, seen: known.context, counting: { known, counts }, shared: this }
    if (!listPut(routed, basis, state, context)) put(state, routed, basis, context)
  }

  refused(why: Fault, slots: ReplicaSlots, state: CoordinatorState, context: CoordinatorContext): void {
    this.#failUnasked(why, slots, state, context)
  }

  accept(reply: Written, { counted }: Minted, nowMs: number, state: CoordinatorState, context: CoordinatorContext): void {
    assert(counted?.length === this.#members.length, 'the vnode has a result for each count')
    const { strength, answered, epoch, receipt } = reply
    for (const [at, { routed }] of this.#release(state).entries()) {
      const result = counted[at]!
      if (isFault(result)) {
        failUnasked(routed, result, false, state, context)
        continue
      }
      const { context: seen, value, digest, expiresMs } = result
      const own: Written = { kind: 'written', context: seen, strength, answered, epoch, receipt, value, digest, expiresMs }
      answer(routed.request.replyTo, own, state, context)
      noteAccepted(routed, numberType, seen, nowMs, state, context)
    }
    this.#end(state, context)
  }

  fail(why: Fault, state: CoordinatorState, context: CoordinatorContext): void {
    for (const { routed } of this.#release(state)) refuse(routed.request.replyTo, why, state, context)
    this.#end(state, context)
  }

  #failUnasked(why: Fault, slots: ReplicaSlots | undefined, state: CoordinatorState, context: CoordinatorContext): void {
    for (const { routed } of this.#release(state))
      failUnasked(slots === undefined ? routed : withPart(routed, 'read', slots), why, false, state, context)
    this.#end(state, context)
  }

  #departSoon(context: CoordinatorContext): void {
    if (!this.#hasDeparted) context.send(context.replyRef(correlationOf(this.id, 0)), depart)
  }

  #end(state: CoordinatorState, context: CoordinatorContext): void {
    const { key } = this.#first.request
    if (state.countBatches.get(key) === this) state.countBatches.delete(key)
    if (this.#next !== undefined) this.#next.#departSoon(context)
  }

  #release(state: CoordinatorState): readonly Member[] {
    const members = this.#members
    this.#members = []
    state.unanswered -= members.length
    return members
  }
}
