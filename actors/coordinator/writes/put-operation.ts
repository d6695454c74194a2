import type { UndeliveredReason } from '../../../bus/bus.ts'
import { emptyContext, join } from '../../../model/causal-context.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { isProbeKey } from '../../../model/probe-key.ts'
import type { Verdict } from '../../../model/quorum.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import {
  begin,
  budgetOf,
  type CoordinatorContext,
  type CoordinatorState,
  correlationOf,
  end,
  noteAnswer,
  type RequestInFlight,
  quorumFault,
  refuse,
  timeoutFault
} from '../coordinator-state.ts'
import { endedRequest, noteEnded, noteRefused, refuseRequest, withPart } from '../tracing/ended-request.ts'
import type { EndedRequest } from '../tracing/kept-request.ts'
import { type EachDatacenter, eachDatacenterOf, missingDatacenter } from '../datacenters/other-datacenters.ts'
import { findUnexpired } from './expired-siblings.ts'
import { acceptWrite, durabilityOf, type Minted, type RoutedWrite, type WriteBasis, writeOf } from './put-terms.ts'
import type { ReplicaSlots } from '../replica-slots.ts'
import { fallbackAtOf } from '../reply-times.ts'
import { needsOf, slotsOf } from '../request-needs.ts'
import { passToFirst, routeBy, routeAgain } from '../request-route.ts'

/** How many times a write may get a later stamp because an owner has a newer version. */
const stampTriesMax = 4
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
  else
    refuseRequest(routed.request, { ...missing, outcome: basis.hasWritten ? 'indeterminate' : 'refused' }, state, context, routed)
}

/** Starts another write for a request that has sent a version already. It is not forwarded, since that would hide the first. */
export function putAgain(state: CoordinatorState, routed: RoutedWrite, given: WriteBasis, context: CoordinatorContext): void {
  const basis = { hasWritten: true, ...given } as const
  // The earlier route stays if this host may no longer mint.
  const route = routeBy(state.ring!, state, routed.request.key)
  const needs =
    route.set.replicas[route.set.selfSlot]?.isPresent === true ? needsOf(routed.request.options, route, 'write') : undefined
  if (needs === undefined) put(state, routed, basis, context)
  else if ('code' in needs) refuseRequest(routed.request, { ...needs, outcome: 'indeterminate' }, state, context, routed)
  else put(state, { ...routed, route, needs }, basis, context)
}

/**
 * A write. This host's vnode mints the dot, the other owners are sent the result in the same turn, and the client gets a reply
 * once W have stored it. For each owner that is away or fails, the next reachable host beyond the preference list keeps a hint.
 * That host counts towards W unless the quorum is strict. If no owner can be reached, this host mints as a stand-in.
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
  #lastFault: Fault | undefined
  #minted: Minted | undefined
  #isAnswered = false
  /** Slots of joining hosts that were not reached, and are asked again. */
  #unreached = none
  #joiningAttempts = 0
  /** When to consider stand-ins next. */
  #standInAtMs: number

  /** @param since the list in which the write began, if it did */
  constructor(state: CoordinatorState, routed: RoutedWrite, basis: WriteBasis, startedMs: number, since?: number) {
    const { request, route } = routed
    this.id = state.nextOperation++
    this.since = since
    this.deadlineMs = routed.deadlineMs
    this.bytes = request.kind === 'put' ? request.value.length : 0
    this.#routed = routed
    this.#basis = basis
    this.#standInAtMs = fallbackAtOf(startedMs, routed.deadlineMs)
    this.#others = isProbeKey(request.key) || since !== undefined ? undefined : eachDatacenterOf(state, request.options)
    this.slots = slotsOf(this.id, routed, 'write', startedMs)
    const { replicas, mayFallBack, selfSlot } = route.set
    if (!mayFallBack) return
    // A host that is not an owner coordinates only if no owner can be reached. It is then the first to stand in for one.
    let self = replicas[selfSlot]?.isPresent === true ? undefined : route.set.fallbacks.find(replica => replica.isSelf)
    for (const [slot, { isPresent, isReachable }] of replicas.entries()) {
      if (!isPresent || isReachable) continue
      this.slots.standIn(slot, self)
      self = undefined
    }
  }

  start(state: CoordinatorState, context: CoordinatorContext): void {
    this.#begin(state, context)
    if (this.#verdict() === 'unmet') return this.#conclude(state, context)
    const slot = this.slots.ownSlot
    const replica = this.slots.replicaAt(slot)
    if (replica === undefined) throw new RangeError('a host that holds no replica cannot mint')
    this.slots.asked(slot, context.recently())
    const standIn = replica.isFallback ? this.slots.ownerOf(slot).host.uid : undefined
    const write = writeOf(this.#routed, this.#basis, standIn, context.replyRef(correlationOf(this.id, slot)), state, context)
    context.send(replica.vnode, write, budgetOf(this, context), this.slots.traceparentOf(slot))
  }

  /** Instead of `start`, for a write that began in a list. The list has entered into `slots` what the replicas did. */
  resume(minted: Minted | undefined, isAnswered: boolean, state: CoordinatorState, context: CoordinatorContext): void {
    this.#begin(state, context)
    this.#isAnswered = isAnswered
    if (isAnswered) noteAnswer(state)
    if (minted !== undefined) this.#replicate(minted, context)
  }

  #begin(state: CoordinatorState, context: CoordinatorContext): void {
    const { set } = this.slots
    begin(this, state, context)
    if (set.mayFallBack || set.groups.length > 0) state.wheel.add(this.id, this.#standInAtMs, context.now())
  }

  replied(slot: number, reply: VnodeReply, state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.slots.is(slot, 'asked')) return
    switch (reply.kind) {
      case 'minted':
        this.slots.minted(context.recently())
        this.#replicate(reply, context)
        return this.#sendAbroad(reply.siblings, state, context)
      case 'crowded':
        // The key has many versions, and only the first owner may add more.
        return passToFirst(this.#handOver(state), state, context)
      case 'stored':
        state.peers.heardIn(this.slots, slot, 'write', context.recently())
        if (
          reply.newerMs !== undefined &&
          (this.#isOutstamped(reply.newerMs, state, context) || this.#isContested(state, context))
        )
          return
        this.slots.answered(slot, reply.durability === 'flushed', context.recently())
        break
      case 'failed':
        this.#lastFault = reply.fault
        this.slots.failed(slot, context.recently(), reply.fault.detail)
        // No version was made, so nothing was sent to other owners.
        if (this.#minted === undefined) return this.#notMinted(reply.fault, state, context)
        if (reply.fault.code !== 'overloaded' || this.#mayRelieve(state)) this.#standInFor(slot, context)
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
    if (!isBusy && this.#willAskAgain(slot, state, context)) return
    this.slots.failed(slot, context.recently(), reason)
    if (this.#minted === undefined) {
      const code = reason === 'overloaded' ? 'overloaded' : 'unavailable'
      const detail = `the vnode on ${context.host} did not accept the write (${reason}): try again, or use another host`
      return this.#refuse(fault(code, detail, { outcome: 'refused' }), state, context)
    }
    if (!isBusy || this.#mayRelieve(state)) this.#standInFor(slot, context)
    this.#proceed(state, context)
  }

  /** Whether a host may stand in for a busy one. Without a hint, that gets the write from a later exchange. */
  #mayRelieve({ peers }: CoordinatorState): boolean {
    return this.slots.set.mayFallBack && ((!this.#isAnswered && this.slots.verdict === 'unmet') || peers.mayRepeat())
  }

  /** Owners are late: other hosts take the write in their place while the client waits. Joining hosts are asked again. */
  overdue(state: CoordinatorState, context: CoordinatorContext): void {
    if (this.#minted === undefined) return
    const unreached = this.#unreached
    this.#unreached = none
    // A replica may have answered after all: a thread reported as unreachable may still have received the first message.
    for (const slot of unreached) if (this.slots.is(slot, 'asked')) this.#sendTo(slot, context)
    const nowMs = context.now()
    if (this.#isAnswered || nowMs < this.#standInAtMs) return
    let waits = false
    for (const slot of this.#lateOwners()) {
      if (this.#mayPassBy(slot, nowMs, state)) this.#standInFor(slot, context)
      else waits = true
    }
    if (waits) state.wheel.add(this.id, (this.#standInAtMs = nowMs + lookAgainMs), nowMs)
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
    this.#leaveHints(state, context)
    if (!this.#isAnswered) {
      const late = this.slots.present.verdict === 'met' ? this.#others?.late : undefined
      const why: Fault =
        late === undefined
          ? timeoutFault(this.#operationName(), this.#routed.needs.needed, this.#stored(), 'indeterminate')
          : { ...late, outcome: 'indeterminate' }
      this.#refuse(why, state, context)
    }
    end(this, state)
  }

  waitsFor(place: string): readonly number[] {
    return this.slots.waitingOn(place)
  }

  #willAskAgain(slot: number, state: CoordinatorState, context: CoordinatorContext): boolean {
    if (this.slots.ownerOf(slot).isPresent || this.#joiningAttempts >= joiningAttemptsMax) return false
    if (this.#unreached.includes(slot)) return true
    this.#joiningAttempts++
    this.#unreached = [...this.#unreached, slot]
    state.wheel.add(this.id, context.now() + joiningPauseMs, context.now())
    return true
  }

  /** Slots of other hosts that own the key, have not answered, and could get a stand-in. */
  #lateOwners(): number[] {
    const { replicas, mayFallBack } = this.slots.set
    return replicas.flatMap(({ isSelf, isPresent }, slot) =>
      mayFallBack && isPresent && this.slots.is(slot, 'asked') && !isSelf && !this.slots.hasStandIn(slot) ? [slot] : []
    )
  }

  /** The host in `slot` did not take the write: the next fallback gets a hint for its owner. */
  #standInFor(slot: number, context: CoordinatorContext): void {
    if (this.#minted === undefined || !this.slots.ownerOf(slot).isPresent) return
    const standIn = this.slots.standIn(this.slots.ownerSlotOf(slot))
    if (standIn >= 0) this.#sendTo(standIn, context)
  }

  /** Time is up: fallbacks keep hints for the owners that did not answer, and deliver them later. */
  #leaveHints(state: CoordinatorState, context: CoordinatorContext): void {
    if (this.#minted === undefined) return
    for (const slot of this.#lateOwners()) {
      if (!this.#mayPassBy(slot, context.now(), state)) continue
      const standIn = this.slots.standIn(slot)
      if (standIn < 0) return
      context.send(
        this.slots.replicaAt(standIn)!.vnode,
        this.#messageFor(standIn, 0, context),
        context.resources.settings.requestTimeoutMs
      )
    }
  }

  #operationName(): string {
    return this.#routed.request.kind === 'delete' ? 'delete' : 'write'
  }

  #stored(): number {
    return this.slots.counted().length
  }

  #verdict(): Verdict {
    const here = this.slots.verdict
    const others = this.#others?.verdict ?? 'met'
    return here === 'unmet' || others === 'met' ? here : others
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
    const { key } = this.#routed.request
    const { resolver } = this.#routed.route.properties
    const { siblings } = this.#minted!
    const durability = durabilityOf(this.#routed)
    const replyTo = context.replyRef<VnodeReply>(correlation)
    return this.slots.isOwner(slot)
      ? { kind: 'replicate', key, siblings, resolver, durability, replyTo }
      : { kind: 'hint', target: this.slots.ownerOf(slot).host.uid, key, siblings, resolver, durability, replyTo }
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

  #proceed(state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.#isAnswered && this.#verdict() !== 'waiting') this.#conclude(state, context)
    if (this.#isAnswered && !this.slots.isWaiting) end(this, state)
  }

  #conclude(state: CoordinatorState, context: CoordinatorContext): void {
    if (this.#verdict() === 'unmet') return this.#refuse(this.#unmet(), state, context)
    // A stand-in knows nothing of what the owners hold.
    if (!this.slots.isStrict && this.#isContested(state, context)) return
    const routed = this.#routed
    this.#isAnswered = true
    noteAnswer(state)
    const counted = this.slots.counted()
    const acks = routed.request.options.receipt === true ? counted : undefined
    const quorum = { answered: counted.length, acks, isStrict: this.slots.isStrict, others: this.#others }
    const nowMs = context.now()
    acceptWrite(routed, this.#basis, this.#minted!, quorum, nowMs, state, context)
    const ms = nowMs - routed.begunMs
    if (!isProbeKey(routed.request.key) && (ms >= state.slow.fromMs || routed.trace !== undefined))
      noteEnded(this.#ended(), ms, state, context)
  }

  #unmet(): Fault {
    const outcome = this.#minted === undefined ? 'refused' : 'indeterminate'
    const missing = this.#others?.missing
    if (missing !== undefined) return { ...missing, outcome }
    const { needed } = this.#routed.needs
    const last = this.#lastFault
    // A full or failing disk is reported as such, because an operator has to act on it. Any other failure is reported as missing
    // replicas.
    return last?.code === 'storage_full' || last?.code === 'storage_failed'
      ? { ...last, outcome, needed, answered: this.#stored() }
      : quorumFault(this.#operationName(), needed, this.#stored(), this.slots.set, outcome)
  }

  #ended(): EndedRequest {
    const { request, begunMs } = this.#routed
    const others = this.#others?.spans(this.slots.startedMs + (this.slots.mintedMs ?? 0), begunMs)
    return { ...endedRequest(request, withPart(this.#routed, 'write', this.slots)), others }
  }

  #notMinted(why: Fault, state: CoordinatorState, context: CoordinatorContext): void {
    const { changed, unexpired, hasWritten } = this.#basis
    const isCondition = why.code === 'precondition_failed' || why.code === 'key_exists'
    if (isCondition && changed !== undefined) changed(this.#handOver(state))
    else if (why.code === 'too_many_siblings' && unexpired === undefined && !hasWritten) this.#makeRoom(state, context)
    else this.#refuse(why, state, context)
  }

  /** The key is full, but perhaps of expired values. The write is made once more, without them. */
  #makeRoom(state: CoordinatorState, context: CoordinatorContext): void {
    const routed = this.#handOver(state)
    findUnexpired(state, routed, context, unexpired => {
      const next = routeAgain(routed, state, context)
      if (next !== undefined) put(state, next, { unexpired, ...this.#basis }, context)
    })
  }

  /** In a last-write-wins bucket, one of the first W owners has a version with a later stamp. The write is made again after it. */
  #isOutstamped(newerMs: number, state: CoordinatorState, context: CoordinatorContext): boolean {
    const { seen = this.#routed.request.context ?? emptyContext, after, renews, expiresMs, read } = this.#basis
    const triesLeft = after?.triesLeft ?? stampTriesMax
    // A touch has to lose against any later write.
    if (this.#routed.route.properties.resolver !== 'last-write-wins' || triesLeft === 0 || renews !== undefined) return false
    if (this.#isAnswered || this.#minted === undefined) return false
    if (this.#routed.request.kind === 'delete' && this.#routed.request.clears !== undefined) return false
    const basis = { seen: join(seen, this.#minted.context), expiresMs, read, after: { newerMs, triesLeft: triesLeft - 1 } }
    putAgain(state, this.#handOver(state), basis, context)
    return true
  }

  /** The replicas may hold a version that the write has not seen. If it is a set, it starts over with a read. */
  #isContested(state: CoordinatorState, context: CoordinatorContext): boolean {
    const { contested } = this.#basis
    if (contested === undefined || this.#isAnswered || this.#minted === undefined) return false
    contested(state, this.#handOver(state), this.#minted.context, context)
    return true
  }

  /** Another operation answers the client. @returns the request, with what it has done here */
  #handOver(state: CoordinatorState): RoutedWrite {
    this.#isAnswered = true
    noteAnswer(state)
    end(this, state)
    return withPart(this.#routed, 'write', this.slots)
  }

  #refuse(given: Fault, state: CoordinatorState, context: CoordinatorContext): void {
    const why: Fault = this.#basis.hasWritten ? { ...given, outcome: 'indeterminate' } : given
    this.#isAnswered = true
    noteAnswer(state)
    noteRefused({ ...this.#ended(), fault: why }, state, context)
    refuse(this.#routed.request.replyTo, why, state, context)
    if (!this.slots.isWaiting) end(this, state)
  }
}
