import type { Ref, UndeliveredReason } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { roundsId } from '../../../model/consistent/ballot.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { counterOf } from '../../../model/versions/version-vector.ts'
import type { ReplicaSet } from '../../ring/ring-index.ts'
import { hostNamed } from '../../ring/ring-view.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import {
  begin,
  budgetOf,
  type CoordinatorContext,
  type CoordinatorState,
  correlationOf,
  end,
  noteAnswer,
  type RequestInFlight
} from '../coordinator-state.ts'
import { majoritiesOf, ReplicaSlots, type SlotTerms } from '../replica-slots.ts'
import type { VoteResult } from './proposer-rules.ts'

/** `needed` is at least a majority of the current owners. */
export interface VoteTerms extends Pick<SlotTerms, 'id' | 'needed' | 'startedMs' | 'trace'> {
  readonly set: ReplicaSet
  readonly deadlineMs: number
  /** Whether another host could still take the requests over, since no value has been sent. */
  readonly isMovable: boolean
  readonly proposer: Proposer
}

export interface Proposer {
  /** The message for one owner. Called only while the round starts. */
  messageOf(replyTo: Ref<VnodeReply>): VnodeMessage
  /** Called once, when the result is known. That may be before `VoteRound.start` returns. */
  counted(votes: VoteRound, state: CoordinatorState, context: CoordinatorContext): void
}

const none: readonly Siblings[] = Object.freeze([])

/**
 * One request to all owners of a key, and their votes. Winning takes a majority of the current owners and, while the ring
 * changes, of the future owners too. Fallbacks have no vote. This host's own replica must always answer, so that the next request
 * can rely on what it holds.
 */
export class VoteRound implements RequestInFlight {
  readonly id: number
  readonly deadlineMs: number
  readonly bytes = 0
  readonly slots: ReplicaSlots
  result: VoteResult | 'waiting' = 'waiting'
  /** The highest round that an owner has reported. */
  heardOf = 0
  /** Records that current owners hold, if they differ from the record that was sent. */
  records: readonly Siblings[] = none
  readonly #options: VoteTerms
  #isOutvoted = false
  /** Whether an owner abstained because it serves another ring. */
  hasAbstained = false
  /** Whether the store of an owner has refused the record, and certainly has not kept it. */
  isRefusedByStore = false
  /** Why an owner could not store the record, if that is so. */
  storeFault: Fault | undefined

  constructor(options: VoteTerms) {
    const { id, set, needed, startedMs, trace } = options
    assert(2 * needed > set.present, 'a round needs a majority of the owners')
    this.id = id
    this.deadlineMs = options.deadlineMs
    this.#options = options
    const [primariesNeeded, durableNeeded, isSloppy] = [0, 0, false]
    this.slots = new ReplicaSlots(set, {
      id,
      needed,
      groups: majoritiesOf(set),
      primariesNeeded,
      durableNeeded,
      isSloppy,
      startedMs,
      trace
    })
  }

  start(state: CoordinatorState, context: CoordinatorContext): void {
    begin(this, state, context)
    // The client requests behind this round are counted as unanswered separately.
    noteAnswer(state)
    if (this.slots.verdict === 'waiting') {
      for (let slot = 0; slot < this.slots.count; slot++) if (this.slots.is(slot, 'idle')) this.#ask(slot, context)
    }
    this.#endIfDecided(state, context)
  }

  replied(slot: number, reply: VnodeReply, state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.slots.is(slot, 'asked')) return
    const nowMs = context.recently()
    switch (reply.kind) {
      case 'voted':
        // A future owner may still have an old record, from when it last owned the key.
        if (reply.siblings !== undefined && this.slots.ownerOf(slot).isPresent)
          this.records = [...this.records, decodeSiblings(reply.siblings)]
        this.slots.answered(slot, true, nowMs)
        break
      case 'outvoted':
        this.#outvoted(slot, reply.round, nowMs)
        break
      case 'obsolete':
        this.#outvoted(slot, counterOf(reply.floor, roundsId), nowMs)
        break
      case 'abstained':
        this.#abstained(slot, nowMs)
        break
      default:
        if (reply.kind === 'failed') this.storeFault = reply.fault
        this.isRefusedByStore ||= reply.kind === 'failed' && reply.fault.outcome === 'refused'
        this.slots.failed(slot, nowMs, reply.kind === 'failed' ? reply.fault.detail : reply.kind)
    }
    this.#endIfDecided(state, context)
  }

  missed(slot: number, reason: UndeliveredReason | 'unreachable', state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.slots.is(slot, 'asked')) return
    // An owner that serves another ring may not have the vnode yet, or not any more.
    const isMoving = this.#options.set.groups.length > 0
    if (reason === 'no-such-actor' && isMoving) this.#abstained(slot, context.recently())
    else this.slots.failed(slot, context.recently(), reason)
    this.#endIfDecided(state, context)
  }

  bypassed(state: CoordinatorState, context: CoordinatorContext): void {
    const { isMovable, set } = this.#options
    const isNews = state.ring!.self?.isBypassed === true && set.replicas[set.selfSlot]!.host.isBypassed !== true
    if (isMovable && isNews) this.#end('bypassed', state, context)
    else this.#endIfDecided(state, context)
  }

  overdue(): void {}

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    this.#end('late', state, context)
  }

  waitsFor(place: string): readonly number[] {
    return this.slots.waitingOn(place)
  }

  #ask(slot: number, context: CoordinatorContext): void {
    this.slots.asked(slot, context.recently())
    const message = this.#options.proposer.messageOf(context.replyRef<VnodeReply>(correlationOf(this.id, slot)))
    context.send(this.slots.replicaAt(slot)!.vnode, message, budgetOf(this, context), this.slots.traceparentOf(slot))
  }

  #outvoted(slot: number, round: number, nowMs: number): void {
    this.#isOutvoted = true
    this.heardOf = Math.max(this.heardOf, round)
    this.slots.failed(slot, nowMs, 'it has seen a later voting round')
  }

  #abstained(slot: number, nowMs: number): void {
    this.#isOutvoted = true
    this.hasAbstained = true
    this.slots.failed(slot, nowMs, 'it uses a different ring')
  }

  #endIfDecided(state: CoordinatorState, context: CoordinatorContext): void {
    const { verdict } = this.slots
    if (verdict === 'unmet') this.#end(this.#isOutvoted ? 'outvoted' : 'too-few', state, context)
    else if (verdict === 'met' && !this.slots.is(this.#options.set.selfSlot, 'asked')) this.#end('won', state, context)
    else if (verdict === 'waiting' && this.#isOutvoted && this.#awaitsOnlyDegraded(state)) this.#end('outvoted', state, context)
  }

  /** If the healthy owners disagree, another round is quicker than the deciding vote of a degraded one. */
  #awaitsOnlyDegraded({ ring }: CoordinatorState): boolean {
    const { replicas } = this.#options.set
    return replicas.every(
      ({ host, isSelf }, slot) =>
        !this.slots.is(slot, 'asked') || (!isSelf && hostNamed(ring?.view, host.name)?.isBypassed === true)
    )
  }

  #end(result: VoteResult, state: CoordinatorState, context: CoordinatorContext): void {
    assert(this.result === 'waiting', 'a round has one result')
    this.result = result
    end(this, state)
    this.#options.proposer.counted(this, state, context)
  }
}
