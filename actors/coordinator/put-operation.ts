import type { UndeliveredReason } from '../../bus/bus.ts'
import { type CausalContext, emptyContext } from '../../model/causal-context.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { hasValue } from '../../model/mergeable/folded.ts'
import { strength, type Verdict } from '../../model/quorum.ts'
import { decodeSiblings, digestOf } from '../../model/siblings-codec.ts'
import { wireOfWrittenEtags } from '../../model/wire-version.ts'
import type { Durability } from '../../storage/record-store.ts'
import { shipTo, withOtherDatacenters } from './other-datacenters.ts'
import { courseOf, noteAccepted, noteRefusedWrite } from './accepted-write.ts'
import type { Written } from './coordinator-protocol.ts'
import {
  answer,
  budgetOf,
  type CoordinatorContext,
  type CoordinatorState,
  correlationOf,
  end,
  noteAnswer,
  type RequestInFlight,
  quorumFault,
  receiptOf,
  refuse,
  timeoutFault
} from './coordinator-state.ts'
import type { PutTerms } from './put-terms.ts'
import { ReplicaSlots } from './replica-slots.ts'
import { fallbackAtOf } from './request-needs.ts'
import type { Replica } from '../ring/ring-index.ts'
import { valueAfter } from '../vnode/value-update.ts'
import type { VnodeMessage, VnodeReply } from '../vnode/vnode-protocol.ts'

/** Retry limit and pause for a joining host, which is announced before its threads and vnodes are running. */
const joiningAttemptsMax = 20
const joiningPauseMs = 50
const none: readonly number[] = Object.freeze([])

/**
 * A write. This host's vnode mints the dot, the other owners are sent the result in the same turn, and the client gets a reply
 * once W have stored it. For each owner that is away or fails, the next reachable host beyond the preference list keeps a hint.
 * That host counts towards W unless the quorum is strict. If no owner can be reached, this host mints as a stand-in.
 * @see DeCandia et al., Dynamo (SOSP 2007), sections 4.5 and 4.6
 */
export class PutOperation implements RequestInFlight {
  readonly id: number
  readonly deadlineMs: number
  readonly bytes: number
  readonly #terms: PutTerms
  readonly #slots: ReplicaSlots
  #lastFault: Fault | undefined
  /** The key's versions after the write, encoded. */
  #siblings: Uint8Array | undefined
  #seen: CausalContext | undefined
  #isAnswered = false
  /** Slots of joining hosts that were not reached, and are asked again. */
  #unreached = none
  #joiningAttempts = 0

  constructor(terms: PutTerms) {
    this.id = terms.id
    this.deadlineMs = terms.deadlineMs
    this.bytes = terms.value.length
    this.#terms = terms
    this.#slots = new ReplicaSlots(terms.set, terms)
    const { replicas, mayFallBack, selfSlot } = terms.set
    if (!mayFallBack) return
    // A host that is not an owner coordinates only if no owner can be reached. It is then the first to stand in for one.
    let self = replicas[selfSlot]?.isPresent === true ? undefined : terms.set.fallbacks.find(replica => replica.isSelf)
    for (const [slot, { isPresent, isReachable }] of replicas.entries()) {
      if (!isPresent || isReachable) continue
      this.#slots.standIn(slot, self)
      self = undefined
    }
  }

  start(state: CoordinatorState, context: CoordinatorContext): void {
    if (this.#verdict() === 'unmet') return this.#conclude(state, context, 0)
    const terms = this.#terms
    const slot = this.#slots.ownSlot
    const replica = this.#slots.replicaAt(slot)
    if (replica === undefined) throw new RangeError('a host that holds no replica cannot mint')
    this.#slots.asked(slot, context.recently())
    context.send(
      replica.vnode,
      {
        kind: 'write',
        key: terms.key,
        value: terms.value,
        contentType: terms.contentType,
        tombstone: terms.tombstone,
        context: terms.seen,
        condition: terms.condition,
        update: terms.update,
        modifiedMs: terms.modifiedMs,
        isFirst: terms.isFirst,
        expiresMs: terms.expiresMs,
        owes: terms.others?.tags,
        resolver: terms.resolver,
        durability: terms.durability,
        standIn: replica.isFallback ? this.#slots.ownerOf(slot).host.uid : undefined,
        replyTo: context.replyRef<VnodeReply>(correlationOf(this.id, slot))
      },
      budgetOf(this, context),
      this.#slots.traceparentOf(slot)
    )
  }

  replied(slot: number, reply: VnodeReply, state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.#slots.is(slot, 'asked')) return
    switch (reply.kind) {
      case 'minted':
        this.#seen = reply.context
        this.#slots.minted(context.recently())
        this.#replicate(reply.siblings, context)
        return this.#ship(reply.siblings, slot, state, context)
      case 'crowded':
        this.#handOver(state)
        return this.#terms.detours.crowded?.(state, context, courseOf(this.#terms, this.#slots))
      case 'stored':
        if (reply.newerMs !== undefined && this.#isOutstamped(reply.newerMs, state, context)) return
        this.#slots.answered(slot, reply.durability === 'flushed', context.recently())
        if (this.#seen !== undefined && this.#slots.replicaAt(slot)?.isSelf === true)
          this.#terms.direct?.minted(slot, this.#seen, this.#digest(state, context), context)
        break
      case 'failed':
        this.#lastFault = reply.fault
        this.#slots.failed(slot, context.recently(), reply.fault.detail)
        // No version was made, so nothing was sent to other owners.
        if (this.#seen === undefined) return this.#notMinted(reply.fault, state, context)
        this.#standInFor(slot, context)
        break
      default:
        this.#slots.failed(slot, context.recently(), reply.kind)
    }
    this.#proceed(state, context)
  }

  told(slot: number, agoMs: number, state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.#slots.is(slot, 'asked')) return
    this.#slots.answered(slot, this.#terms.durability === 'flushed', context.recently() - agoMs)
    this.#terms.direct?.told()
    this.#proceed(state, context, agoMs)
  }

  missed(slot: number, reason: UndeliveredReason | 'unreachable', state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.#slots.is(slot, 'asked')) return
    // More requests would not help a host that is too slow already.
    const isBusy = reason === 'overloaded' || reason === 'expired'
    if (!isBusy && this.#willAskAgain(slot, state, context)) return
    this.#slots.failed(slot, context.recently(), reason)
    if (this.#seen === undefined) {
      const code = reason === 'overloaded' ? 'overloaded' : 'unavailable'
      const detail = `the vnode on ${context.host} did not accept the write (${reason}): try again, or use another host`
      return this.#refuse(fault(code, detail, { outcome: 'refused' }), state, context)
    }
    this.#standInFor(slot, context)
    this.#proceed(state, context)
  }

  /** Owners are late: other hosts take the write in their place while the client waits. Joining hosts are asked again. */
  overdue(state: CoordinatorState, context: CoordinatorContext): void {
    if (this.#siblings === undefined) return
    const unreached = this.#unreached
    this.#unreached = none
    // A replica may have answered after all: a thread reported as unreachable may still have received the first message.
    for (const slot of unreached) if (this.#slots.is(slot, 'asked')) this.#sendTo(slot, this.#siblings, context)
    const { startedMs, deadlineMs } = this.#terms
    if (this.#isAnswered || context.now() < fallbackAtOf(startedMs, deadlineMs)) return
    for (const slot of this.#lateOwners()) this.#standInFor(slot, context)
    this.#slots.waive()
    this.#proceed(state, context)
  }

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    this.#leaveHints(context)
    if (!this.#isAnswered) {
      const late = this.#slots.present.verdict === 'met' ? this.#terms.others?.each?.late : undefined
      const why: Fault =
        late === undefined
          ? timeoutFault(this.#operationName(), this.#terms.needed, this.#stored(), 'indeterminate')
          : { ...late, outcome: 'indeterminate' }
      this.#refuse(why, state, context)
    }
    end(this, state)
  }

  waitsFor(place: string): readonly number[] {
    return this.#slots.waitingOn(place)
  }

  #willAskAgain(slot: number, state: CoordinatorState, context: CoordinatorContext): boolean {
    if (this.#slots.ownerOf(slot).isPresent || this.#joiningAttempts >= joiningAttemptsMax) return false
    if (this.#unreached.includes(slot)) return true
    this.#joiningAttempts++
    this.#unreached = [...this.#unreached, slot]
    state.wheel.add(this.id, context.now() + joiningPauseMs, context.now())
    return true
  }

  /** Slots of other hosts that own the key, have not answered, and have no stand-in. */
  #lateOwners(): number[] {
    const { replicas } = this.#terms.set
    return replicas.flatMap(({ isSelf }, slot) =>
      this.#slots.is(slot, 'asked') && !isSelf && !this.#slots.hasStandIn(slot) ? [slot] : []
    )
  }

  /** The host in `slot` did not take the write: the next fallback gets a hint for its owner. */
  #standInFor(slot: number, context: CoordinatorContext): void {
    if (this.#siblings === undefined || !this.#slots.ownerOf(slot).isPresent) return
    const standIn = this.#slots.standIn(this.#slots.ownerSlotOf(slot))
    if (standIn >= 0) this.#sendTo(standIn, this.#siblings, context)
  }

  /** Time is up: fallbacks keep hints for the owners that did not answer, and deliver them later. */
  #leaveHints(context: CoordinatorContext): void {
    const { key, resolver, durability } = this.#terms
    if (this.#siblings === undefined) return
    for (const slot of this.#lateOwners()) {
      const owner = this.#slots.ownerOf(slot)
      if (!owner.isPresent) continue
      const fallback = this.#slots.replicaAt(this.#slots.standIn(slot))
      if (fallback === undefined) return
      const replyTo = context.replyRef<VnodeReply>(0)
      const hint = { kind: 'hint', target: owner.host.uid, key, siblings: this.#siblings, resolver, durability, replyTo } as const
      context.send(fallback.vnode, hint, context.resources.settings.requestTimeoutMs)
    }
  }

  #operationName(): string {
    return this.#terms.tombstone ? 'delete' : 'write'
  }

  #stored(): number {
    return this.#slots.counted().length
  }

  #storedAt(): { readonly replica: Replica; readonly durability: Durability }[] {
    return this.#slots.counted().map(replica => ({ replica, durability: this.#terms.durability }))
  }

  #verdict(): Verdict {
    const here = this.#slots.verdict
    const others = this.#terms.others?.each?.verdict ?? 'met'
    return here === 'unmet' || others === 'met' ? here : others
  }

  #replicate(siblings: Uint8Array, context: CoordinatorContext): void {
    this.#siblings = siblings
    for (let slot = 0; slot < this.#slots.count; slot++) if (this.#slots.is(slot, 'idle')) this.#sendTo(slot, siblings, context)
  }

  #sendTo(slot: number, siblings: Uint8Array, context: CoordinatorContext): void {
    const { key, resolver, durability, direct } = this.#terms
    const replica = this.#slots.replicaAt(slot)
    if (replica === undefined) return
    this.#slots.asked(slot, context.recently())
    const replyTo = context.replyRef<VnodeReply>(correlationOf(this.id, slot))
    const message: VnodeMessage = replica.isFallback
      ? { kind: 'hint', target: this.#slots.ownerOf(slot).host.uid, key, siblings, resolver, durability, replyTo }
      : { kind: 'replicate', key, siblings, resolver, durability, direct: direct?.ackOf(slot), replyTo }
    context.send(replica.vnode, message, budgetOf(this, context), this.#slots.traceparentOf(slot))
  }

  #ship(siblings: Uint8Array, slot: number, state: CoordinatorState, context: CoordinatorContext): void {
    const { others, key, deadlineMs } = this.#terms
    const minter = this.#slots.replicaAt(slot)
    if (others === undefined || minter === undefined) return
    const watcher = others.each?.watched(
      () => this.#proceed(state, context),
      () => context.recently()
    )
    shipTo(others, { key, siblings, deadlineMs }, minter.host, watcher, state, context)
  }

  #proceed(state: CoordinatorState, context: CoordinatorContext, agoMs = 0): void {
    if (!this.#isAnswered && this.#verdict() !== 'waiting') this.#conclude(state, context, agoMs)
    if (this.#isAnswered && !this.#slots.isWaiting) end(this, state)
  }

  /** @param agoMs how long ago the deciding replica stored it */
  #conclude(state: CoordinatorState, context: CoordinatorContext, agoMs: number): void {
    const terms = this.#terms
    if (this.#verdict() === 'unmet') {
      const minted = this.#seen !== undefined
      const outcome = minted ? 'indeterminate' : 'refused'
      const missing = this.#terms.others?.each?.missing
      if (missing !== undefined) return this.#refuse({ ...missing, outcome }, state, context)
      const { code } = this.#lastFault ?? {}
      // A full or failing disk is reported as such, because an operator has to act on it. Any other failure is reported as
      // missing replicas.
      const why: Fault =
        this.#lastFault !== undefined && (code === 'storage_full' || code === 'storage_failed')
          ? { ...this.#lastFault, outcome, needed: terms.needed, answered: this.#stored() }
          : quorumFault(this.#operationName(), terms.needed, this.#stored(), terms.set, outcome)
      return this.#refuse(why, state, context)
    }
    this.#isAnswered = true
    noteAnswer(state)
    const epoch = state.ring?.view.epoch ?? ''
    const written = this.#seen ?? emptyContext
    const isSloppy = !this.#slots.isStrict
    const grade = strength(terms.readsNeeded, terms.needed, terms.set.present, isSloppy)
    const reply: Written = {
      kind: 'written',
      context: written,
      strength: grade,
      answered: this.#stored(),
      epoch,
      receipt: terms.wantsReceipt
        ? withOtherDatacenters(receiptOf(grade, terms.needed, this.#storedAt(), context, epoch), terms.others)
        : undefined,
      value: terms.update === undefined ? undefined : valueAfter(terms.update, this.#siblings, context.wallMs()),
      digest: this.#digest(state, context)
    }
    if (terms.direct?.ended(reply) === false) state.limits.answered(terms.replyTo, reply)
    else answer(terms.replyTo, reply, state, context)
    noteAccepted(terms, this.#slots, written, agoMs, state, context)
  }

  /** The digest that a read finds, unless another replica has a version that this host lacks. */
  #digest(state: CoordinatorState, context: CoordinatorContext): number | undefined {
    const { tombstone, update } = this.#terms
    const record = this.#siblings
    if (record === undefined || state.ring!.wire < wireOfWrittenEtags) return undefined
    const mayBeGone = tombstone || update !== undefined
    return mayBeGone && !hasValue(decodeSiblings(record), context.wallMs()) ? undefined : digestOf(record)
  }

  #notMinted(why: Fault, state: CoordinatorState, context: CoordinatorContext): void {
    const { changed } = this.#terms.detours
    const isCondition = why.code === 'precondition_failed' || why.code === 'key_exists'
    if (!isCondition || changed === undefined) return this.#refuse(why, state, context)
    this.#handOver(state)
    changed(state, context, courseOf(this.#terms, this.#slots))
  }

  #isOutstamped(newerMs: number, state: CoordinatorState, context: CoordinatorContext): boolean {
    const { outstamped } = this.#terms.detours
    if (outstamped === undefined || this.#isAnswered || this.#seen === undefined) return false
    this.#handOver(state)
    outstamped(newerMs, this.#seen, state, context, courseOf(this.#terms, this.#slots))
    return true
  }

  /** Another operation answers the client. */
  #handOver(state: CoordinatorState): void {
    this.#isAnswered = true
    noteAnswer(state)
    end(this, state)
  }

  #refuse(why: Fault, state: CoordinatorState, context: CoordinatorContext): void {
    this.#isAnswered = true
    noteAnswer(state)
    this.#terms.direct?.ended({ kind: 'refused', fault: why, epoch: state.ring?.view.epoch ?? '' })
    noteRefusedWrite(this.#terms, this.#slots, why, state, context)
    refuse(this.#terms.replyTo, why, state, context)
    if (!this.#slots.isWaiting) end(this, state)
  }
}
