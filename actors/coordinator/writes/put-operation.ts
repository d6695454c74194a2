import type { UndeliveredReason } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { emptyContext, join } from '../../../model/causal-context.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { isProbeKey } from '../../../model/probe-key.ts'
import type { Verdict } from '../../../model/quorum.ts'
import type { Replica } from '../../ring/ring-index.ts'
import { losesAll } from '../../ring/ring-view.ts'
import type { Replicate, VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import {
  begin,
  budgetOf,
  type CoordinatorContext,
  type CoordinatorState,
  correlationOf,
  mintBudgetOf,
  end,
  noteAnswer,
  type RequestInFlight,
  quorumFault,
  refuse,
  timeoutFault
} from '../coordinator-state.ts'
import { endedRequest, noteEnded, noteRefused, withPart } from '../tracing/ended-request.ts'
import type { EndedRequest } from '../tracing/kept-request.ts'
import { type EachDatacenter, eachDatacenterOf, missingDatacenter } from '../datacenters/other-datacenters.ts'
import { findUnexpired } from './expired-siblings.ts'
import {
  eventOfRefusal,
  isOpen,
  type PutEvent,
  type PutFacts,
  type PutStage,
  type Restart,
  stageAfter,
  withOutcome
} from './put-rules.ts'
import {
  acceptWrite,
  durabilityOf,
  factsOf,
  failUnasked,
  type Minted,
  type RoutedWrite,
  type WriteBasis,
  writeOf
} from './put-terms.ts'
import type { ReplicaSlots } from '../replica-slots.ts'
import { fallbackAtOf } from '../reply-times.ts'
import { needsOf, slotsOf } from '../request-needs.ts'
import { passToFirst, routeBy, routeAgain } from '../request-route.ts'

/** Retry limit and pause for a joining host, which is announced before its threads and vnodes are running. */
const joiningAttemptsMax = 20
const joiningPauseMs = 50
/** How often a write checks whether the busy owner that it waits for has fallen silent. */
const lookAgainMs = 50
const none: readonly number[] = Object.freeze([])

/** Starts the operation that answers a write. Permissions and limits were checked before. */
export function put(state: CoordinatorState, routed: RoutedWrite, basis: WriteBasis, context: CoordinatorContext): void {
  const missing = missingDatacenter(state, routed.request.options)
  if (missing === undefined) new PutOperation(state, routed, basis, context.now()).start(state, context)
  else failUnasked(routed, missing, basis.sent !== undefined, state, context)
}

/** Starts another write for a request that has sent a version already. It is not forwarded, since that would hide the first. */
export function putAgain(state: CoordinatorState, routed: RoutedWrite, basis: WriteBasis, context: CoordinatorContext): void {
  assert(basis.sent !== undefined, 'a write that is made again knows of its earlier version')
  // The earlier route stays if this host may no longer mint.
  const route = routeBy(state.ring!, state, routed.request.key)
  const needs =
    route.set.replicas[route.set.selfSlot]?.isPresent === true ? needsOf(routed.request.options, route, 'write') : undefined
  if (needs === undefined) put(state, routed, basis, context)
  else if ('code' in needs) failUnasked(routed, needs, true, state, context)
  else put(state, { ...routed, route, needs }, basis, context)
}

/**
 * One attempt of a write, by the rules of put-rules.ts. This host's vnode mints the dot, the other owners are sent the result in the
 * same turn, and the client gets a reply once W have stored it. For each owner that is away or fails, the next reachable host beyond
 * the preference list keeps a hint. That host counts towards W unless the quorum is strict. If no owner can be reached, this host
 * mints as a fallback.
 * @see DeCandia et al., Dynamo (SOSP 2007), sections 4.5 and 4.6
 */
export class PutOperation implements RequestInFlight {
  readonly id: number
  readonly since: number | undefined
  readonly deadlineMs: number
  readonly bytes: number
  readonly slots: ReplicaSlots
  readonly #routed: RoutedWrite
  readonly #basis: WriteBasis
  /** Set if the write waits for other datacenters. */
  readonly #others: EachDatacenter | undefined
  readonly #facts: PutFacts
  /** The coordinator counts the write as unanswered exactly while this is open. */
  #stage: PutStage = 'preparing'
  /** Set from `replicating` on. Until then, only this host's vnode has been asked. */
  #minted: Minted | undefined
  /** The last fault that a replica has reported. */
  #lastFault: Fault | undefined
  /** The stamp of the last rival that an owner has reported. */
  #rivalMs = 0
  /** Slots of joining hosts that were not reached, and are asked again. */
  #unreached = none
  #joiningAttempts = 0
  /** When to consider fallbacks next. */
  #fallbackAtMs: number

  /** @param since the list in which the write began, if it did */
  constructor(state: CoordinatorState, routed: RoutedWrite, basis: WriteBasis, startedMs: number, since?: number) {
    const { request, route } = routed
    this.id = state.nextOperation++
    this.since = since
    this.deadlineMs = routed.deadlineMs
    this.bytes = request.kind === 'put' ? request.value.length : 0
    this.#routed = routed
    this.#basis = basis
    this.#facts = factsOf(routed, basis)
    this.#fallbackAtMs = fallbackAtOf(startedMs, routed.deadlineMs)
    this.#others = isProbeKey(request.key) || since !== undefined ? undefined : eachDatacenterOf(state, request.options)
    this.slots = slotsOf(this.id, routed, 'write', startedMs)
    const { replicas, mayFallBack, selfSlot } = route.set
    if (!mayFallBack) return
    // A host that is not an owner coordinates only if no owner can be reached. It is then the first fallback.
    let self = replicas[selfSlot]?.isPresent === true ? undefined : route.set.fallbacks.find(replica => replica.isSelf)
    for (const [slot, { isPresent, isReachable }] of replicas.entries()) {
      if (!isPresent || isReachable) continue
      this.slots.addFallback(slot, self)
      self = undefined
    }
  }

  start(state: CoordinatorState, context: CoordinatorContext): void {
    this.#begin(state, context)
    if (this.#verdict() === 'unmet') return this.#step('fault', state, context, this.#unmet())
    const slot = this.slots.ownSlot
    const replica = this.slots.replicaAt(slot)
    assert(replica !== undefined, 'only an owner or a fallback mints')
    this.#step('asked', state, context)
    this.slots.asked(slot, context.recently())
    const fallbackFor = replica.isFallback ? this.slots.ownerOf(slot).host.uid : undefined
    const write = writeOf(this.#routed, this.#basis, fallbackFor, context.replyRef(correlationOf(this.id, slot)), state, context)
    context.send(replica.vnode, write, mintBudgetOf(this, context), this.slots.traceparentOf(slot))
  }

  /** Instead of `start`, for a write that began in a list. The list has entered into `slots` what the replicas did. */
  resume(minted: Minted | undefined, isAnswered: boolean, state: CoordinatorState, context: CoordinatorContext): void {
    this.#begin(state, context)
    assert(minted !== undefined || !isAnswered, 'a list answers only a write that was minted')
    this.#stage = isAnswered ? 'acknowledged' : minted === undefined ? 'minting' : 'replicating'
    if (isAnswered) noteAnswer(state)
    if (minted !== undefined) this.#replicate(minted, context)
  }

  #begin(state: CoordinatorState, context: CoordinatorContext): void {
    const { set } = this.slots
    begin(this, state, context)
    if (set.mayFallBack || set.groups.length > 0) state.wheel.add(this.id, this.#fallbackAtMs, context.now())
  }

  replied(slot: number, reply: VnodeReply, state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.slots.is(slot, 'asked')) return
    switch (reply.kind) {
      case 'minted':
        assert(slot === this.slots.ownSlot, 'only the vnode of this host mints')
        this.#step('minted', state, context)
        this.slots.minted(context.recently())
        this.#replicate(reply, context)
        return this.#sendAbroad(reply.siblings, state, context)
      case 'crowded':
        return this.#step('crowded', state, context)
      case 'stored':
        state.peers.heardIn(this.slots, slot, 'write', context.recently())
        // A rival that is reported after the reply was in no quorum that this write had to meet.
        if (reply.newerMs !== undefined && this.#stage === 'replicating') {
          this.#rivalMs = reply.newerMs
          this.#step('rival', state, context)
          if (!isOpen(this.#stage)) return
        }
        this.slots.answered(slot, reply.durability === 'flushed', context.recently())
        break
      case 'failed':
        this.#lastFault = reply.fault
        this.slots.failed(slot, context.recently(), reply.fault.detail)
        if (this.#stage === 'minting') return this.#step(eventOfRefusal(reply.fault), state, context, reply.fault)
        if (reply.fault.code !== 'overloaded' || this.#mayRelieve(state)) this.#askFallbackFor(slot, context)
        break
      default:
        this.slots.failed(slot, context.recently(), reply.kind)
    }
    this.#proceed(state, context)
  }

  missed(slot: number, reason: UndeliveredReason | 'unreachable', state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.slots.is(slot, 'asked')) return
    // More requests would not help a host that is too slow already.
    const isBusy = reason === 'overloaded' || reason === 'expired'
    const isJoining = !this.slots.ownerOf(slot).isPresent
    if (!isBusy && isJoining && this.#joiningAttempts < joiningAttemptsMax) return this.#askAgainLater(slot, state, context)
    this.slots.failed(slot, context.recently(), reason)
    if (this.#stage === 'minting') {
      const code = reason === 'overloaded' ? 'overloaded' : 'unavailable'
      const detail = `the vnode on ${context.host} did not accept the write (${reason}): try again, or use another host`
      return this.#step('fault', state, context, fault(code, detail))
    }
    if (!isBusy || this.#mayRelieve(state)) this.#askFallbackFor(slot, context)
    this.#proceed(state, context)
  }

  /** Whether a busy owner may get a fallback. Without a hint, the owner gets the write from a later exchange. */
  #mayRelieve({ peers }: CoordinatorState): boolean {
    return this.slots.set.mayFallBack && ((isOpen(this.#stage) && this.slots.verdict === 'unmet') || peers.mayRepeat())
  }

  /** Owners are late: other hosts take the write in their place while the client waits. Joining hosts are asked again. */
  overdue(state: CoordinatorState, context: CoordinatorContext): void {
    if (this.#stage === 'minting') return
    const unreached = this.#unreached
    this.#unreached = none
    // A replica may have answered after all: a thread reported as unreachable may still have received the first message.
    for (const slot of unreached) if (this.slots.is(slot, 'asked')) this.#sendTo(slot, context)
    const nowMs = context.now()
    if (!isOpen(this.#stage) || nowMs < this.#fallbackAtMs) return
    let waits = false
    for (const slot of this.#lateOwners()) {
      if (this.#mayPassBy(slot, nowMs, state)) this.#askFallbackFor(slot, context)
      else waits = true
    }
    if (waits) state.wheel.add(this.id, (this.#fallbackAtMs = nowMs + lookAgainMs), nowMs)
    this.slots.waive()
    this.#proceed(state, context)
  }

  #mayPassBy(slot: number, nowMs: number, { peers }: CoordinatorState): boolean {
    const { deadlineMs, slots } = this
    const { startedMs } = slots
    const leastMs = fallbackAtOf(startedMs, deadlineMs) - startedMs
    return peers.mayPassBy([slots.ownerOf(slot).lists], { step: 'write', nowMs, leastMs, startedMs, deadlineMs })
  }

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    if (this.#stage !== 'minting') this.#leaveHints(state, context)
    if (isOpen(this.#stage)) {
      const abroad = this.slots.present.verdict === 'met' ? this.#others?.late : undefined
      const why = abroad ?? timeoutFault(this.#operationName(), this.#routed.needs.needed, this.#stored(), 'indeterminate')
      this.#step('fault', state, context, why)
    }
    end(this, state)
  }

  waitsFor(place: string): readonly number[] {
    return this.slots.waitingOn(place)
  }

  #askAgainLater(slot: number, state: CoordinatorState, context: CoordinatorContext): void {
    if (this.#unreached.includes(slot)) return
    this.#joiningAttempts++
    this.#unreached = [...this.#unreached, slot]
    state.wheel.add(this.id, context.now() + joiningPauseMs, context.now())
  }

  /** Slots of other hosts that own the key, have not answered, and could get a fallback. */
  #lateOwners(): number[] {
    const { replicas, mayFallBack } = this.slots.set
    return replicas.flatMap(({ isSelf, isPresent }, slot) =>
      mayFallBack && isPresent && this.slots.is(slot, 'asked') && !isSelf && !this.slots.hasFallback(slot) ? [slot] : []
    )
  }

  /** The host in `slot` did not take the write: the next fallback gets a hint for its owner. */
  #askFallbackFor(slot: number, context: CoordinatorContext): void {
    if (!this.slots.ownerOf(slot).isPresent) return
    const fallback = this.slots.addFallback(this.slots.ownerSlotOf(slot))
    if (fallback >= 0) this.#sendTo(fallback, context)
  }

  /** Time is up: fallbacks keep hints for the owners that did not answer, and deliver them later. */
  #leaveHints(state: CoordinatorState, context: CoordinatorContext): void {
    for (const slot of this.#lateOwners()) {
      if (!this.#mayPassBy(slot, context.now(), state)) continue
      const fallback = this.slots.addFallback(slot)
      if (fallback < 0) return
      context.send(
        this.slots.replicaAt(fallback)!.vnode,
        this.#messageFor(fallback, 0, context),
        context.resources.settings.requestTimeoutMs
      )
    }
  }

  /**
   * A version without a quorum may be only here, in a partition that was copied already. Feeds and reads may have shown it, so it
   * must not go with this host, which stays until its hints are delivered.
   */
  #keepHintIfLeaving(context: CoordinatorContext): void {
    const { replicas, selfSlot } = this.slots.set
    const self = replicas[selfSlot]
    const heir = replicas.findLast(({ isSelf }) => !isSelf)
    if (self === undefined || heir === undefined || !losesAll(this.#routed.route.view, self.host)) return
    // A hint counts once it is stored, which has to be before this host next looks for hints.
    context.send(self.vnode, hintOf({ ...this.#copy(0, context), durability: 'committed' }, heir))
  }

  #operationName(): string {
    return this.#routed.request.kind === 'delete' ? 'delete' : 'write'
  }

  #stored(): number {
    return this.slots.counted().length
  }

  #verdict(): Verdict {
    const here = this.#verdictHere()
    const others = this.#others?.verdict ?? 'met'
    return here === 'unmet' || others === 'met' ? here : others
  }

  /**
   * If this host's own replica has refused the write, it keeps the earlier record. The next count would start from that record.
   * The keys of a clear would stay visible, unless enough other owners have the delete.
   */
  #verdictHere(): Verdict {
    const { slots } = this
    const { verdict } = slots
    if (this.#stage !== 'replicating' || !slots.is(slots.ownSlot, 'failed')) return verdict
    if (this.#basis.counting !== undefined) return 'unmet'
    const { request } = this.#routed
    if (verdict !== 'met' || slots.isStrict || request.kind !== 'delete' || request.clears === undefined) return verdict
    return slots.isWaiting ? 'waiting' : 'unmet'
  }

  get #version(): Minted {
    assert(this.#minted !== undefined, 'a write is minted before it is sent, acknowledged or made again')
    return this.#minted
  }

  #replicate(minted: Minted, context: CoordinatorContext): void {
    this.#minted = minted
    for (let slot = 0; slot < this.slots.count; slot++) if (this.slots.is(slot, 'idle')) this.#sendTo(slot, context)
  }

  #sendTo(slot: number, context: CoordinatorContext): void {
    this.slots.asked(slot, context.recently())
    const message = this.#messageFor(slot, correlationOf(this.id, slot), context)
    context.send(this.slots.replicaAt(slot)!.vnode, message, budgetOf(this, context), this.slots.traceparentOf(slot))
  }

  #messageFor(slot: number, correlation: number, context: CoordinatorContext): VnodeMessage {
    const copy = this.#copy(correlation, context)
    return this.slots.isOwner(slot) ? copy : hintOf(copy, this.slots.ownerOf(slot))
  }

  #copy(correlation: number, context: CoordinatorContext): Replicate {
    const { key } = this.#routed.request
    const { resolver } = this.#routed.route.properties
    const { siblings } = this.#version
    const durability = durabilityOf(this.#routed)
    return { kind: 'replicate', key, siblings, resolver, durability, replyTo: context.replyRef<VnodeReply>(correlation) }
  }

  #sendAbroad(siblings: Uint8Array, state: CoordinatorState, context: CoordinatorContext): void {
    const { request, route } = this.#routed
    if (isProbeKey(request.key)) return
    const watcher = this.#others?.watched(
      this.deadlineMs,
      () => this.#proceed(state, context),
      () => context.recently()
    )
    state.senders.send(request.key, route.partition, siblings, watcher, context)
  }

  /** Called after each answer of a replica or of another datacenter. */
  #proceed(state: CoordinatorState, context: CoordinatorContext): void {
    if (!isOpen(this.#stage)) return this.#endIfDone(state)
    const verdict = this.#verdict()
    if (verdict === 'unmet') this.#step('fault', state, context, this.#unmet())
    else if (verdict === 'met') this.#step(this.slots.isStrict ? 'met' : 'met-sloppily', state, context)
  }

  /** Enters the next stage. Only this answers the client, or starts the write over. @param why set if the event may fail the write */
  #step(event: PutEvent, state: CoordinatorState, context: CoordinatorContext, why?: Fault): void {
    const stage = this.#stage
    assert(isOpen(stage), 'an attempt is answered or started over only once')
    const next = (this.#stage = stageAfter(stage, event, this.#facts))
    if (isOpen(next)) return
    noteAnswer(state)
    if (next === 'acknowledged') return this.#acknowledge(state, context)
    if (stage === 'replicating') this.#keepHintIfLeaving(context)
    if (next !== 'failed') return this.#restart(next, state, context)
    assert(why !== undefined, 'a write fails for a reason')
    this.#fail(withOutcome(why, stage, this.#facts.hasWritten), state, context)
  }

  #endIfDone(state: CoordinatorState): void {
    if (!this.slots.isWaiting) end(this, state)
  }

  #acknowledge(state: CoordinatorState, context: CoordinatorContext): void {
    const routed = this.#routed
    const counted = this.slots.counted()
    assert(counted.length >= this.slots.present.needed, 'a write is acknowledged only once W replicas have stored it')
    const acks = routed.request.options.receipt === true ? counted : undefined
    const quorum = { answered: counted.length, acks, isStrict: this.slots.isStrict, others: this.#others }
    const nowMs = context.now()
    acceptWrite(routed, this.#basis, this.#version, quorum, nowMs, state, context)
    const ms = nowMs - routed.begunMs
    if (!isProbeKey(routed.request.key) && (ms >= state.slow.fromMs || routed.trace !== undefined))
      noteEnded(this.#ended(), ms, state, context)
    this.#endIfDone(state)
  }

  #fail(why: Fault, state: CoordinatorState, context: CoordinatorContext): void {
    assert(why.outcome === 'indeterminate' || this.#minted === undefined, 'a write that has a version is never called refused')
    noteRefused({ ...this.#ended(), fault: why }, state, context)
    const { shared } = this.#basis
    if (shared === undefined) refuse(this.#routed.request.replyTo, why, state, context)
    else shared.fail(why, state, context)
    this.#endIfDone(state)
  }

  /** Replies to this attempt are dropped from now on. If it has a version, the next one replaces that. */
  #restart(restart: Restart, state: CoordinatorState, context: CoordinatorContext): void {
    end(this, state)
    const routed = withPart(this.#routed, 'write', this.slots)
    const basis = this.#basis
    assert(basis.shared === undefined, 'a write of several requests never starts over')
    switch (restart) {
      case 'forwarding':
        return passToFirst(routed, state, context)
      case 'rechecking':
        return basis.changed!(routed)
      case 'making-room':
        return findUnexpired(state, routed, context, unexpired => {
          const next = routeAgain(routed, state, context)
          if (next !== undefined) put(state, next, { unexpired, ...basis }, context)
        })
      case 'restamping': {
        // The condition is left out: it has held, and would now fail on the write's own version.
        const { seen = routed.request.context ?? emptyContext, expiresMs, read } = basis
        const sent = { restamps: this.#facts.restamps + 1, rivalMs: this.#rivalMs }
        return putAgain(state, routed, { seen: join(seen, this.#version.context), expiresMs, read, sent }, context)
      }
      case 'reading':
        return basis.contested!(state, routed, this.#version.context, context)
    }
  }

  #unmet(): Fault {
    const missing = this.#others?.missing
    if (missing !== undefined) return missing
    const { needed } = this.#routed.needs
    const last = this.#lastFault
    // A full or failing disk is reported as such, because an operator has to act on it. Any other failure is reported as missing
    // replicas.
    return last?.code === 'storage_full' || last?.code === 'storage_failed'
      ? { ...last, needed, answered: this.#stored() }
      : quorumFault(this.#operationName(), needed, this.#stored(), this.slots.set, undefined)
  }

  #ended(): EndedRequest {
    const { request, begunMs } = this.#routed
    const others = this.#others?.spans(this.slots.startedMs + (this.slots.mintedMs ?? 0), begunMs)
    return { ...endedRequest(request, withPart(this.#routed, 'write', this.slots)), others }
  }
}

function hintOf({ key, siblings, resolver, durability, replyTo }: Replicate, owner: Replica): VnodeMessage {
  return { kind: 'hint', target: owner.host.uid, key, siblings, resolver, durability, replyTo }
}
