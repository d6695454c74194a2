import { hostOf, type Ref, type UndeliveredReason } from '../../../bus/bus.ts'
import { fault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import { quorumOf } from '../../../model/quorum.ts'
import {
  acksOf,
  begin,
  budgetOf,
  type CoordinatorContext,
  type CoordinatorState,
  correlationOf,
  end,
  noteAnswer,
  type RequestInFlight
} from '../coordinator-state.ts'
import { majoritiesOf, ReplicaSlots } from '../replica-slots.ts'
import { routeBy } from '../request-route.ts'
import { hostsOfAll } from '../../ring/ring-view.ts'
import type { ReplicaSet } from '../../ring/ring-index.ts'
import type { Resolver, VnodeReply } from '../../vnode/vnode-protocol.ts'
import type { AdoptMessage, AdoptReply } from './adopt-protocol.ts'

type Adopt = Extract<AdoptMessage, { kind: 'adopt' }>

const adoptMs = 2_000

/** Stores a record from another datacenter on the owners in this one. */
export function adopt(state: CoordinatorState, message: Adopt, context: CoordinatorContext): void {
  const refuse = (code: 'overloaded' | 'unavailable', detail: string) =>
    context.send<AdoptReply>(message.replyTo, { kind: 'not-adopted', fault: fault(code, detail) })
  const { ring } = state
  if (ring === undefined) return refuse('unavailable', `${context.host} does not know the ring yet`)
  if (state.operations.size >= limits.adoptsMax)
    return refuse('overloaded', `${context.host} has reached its limit of ${limits.adoptsMax} requests in flight`)
  // Refuse records from unknown hosts: tombstones are forgotten once all known hosts agree, so an unknown host could bring
  // deleted data back.
  const from = hostOf(message.replyTo.address)
  if (!hostsOfAll(ring.view).some(({ name }) => name === from))
    return refuse('unavailable', `${context.host} does not know ${from} yet`)
  const { set, properties } = routeBy(ring, state, message.key)
  if (set.present === 0) return refuse('unavailable', `the datacenter of ${context.host} has no ring yet`)
  const operation = new AdoptOperation(state.nextOperation++, message, set, context.now() + adoptMs)
  begin(operation, state, context)
  operation.start(message, properties.resolver, state, context)
}

/**
 * Gives a record from another datacenter to all owners here. Replies once a quorum of the present owners and a quorum of the
 * future owners have flushed it. No new version is minted. An owner that is away gets the record through an exchange.
 */
class AdoptOperation implements RequestInFlight {
  readonly id: number
  readonly deadlineMs: number
  readonly bytes: number
  readonly #replyTo: Ref<AdoptReply>
  readonly #slots: ReplicaSlots
  #isAnswered = false

  constructor(id: number, { siblings, replyTo }: Adopt, set: ReplicaSet, deadlineMs: number) {
    this.id = id
    this.deadlineMs = deadlineMs
    this.bytes = siblings.length
    this.#replyTo = replyTo
    this.#slots = new ReplicaSlots(set, {
      id,
      needed: quorumOf(set.present),
      groups: majoritiesOf(set),
      primariesNeeded: 0,
      durableNeeded: 0,
      isSloppy: false,
      startedMs: deadlineMs - adoptMs
    })
  }

  start({ key, siblings }: Adopt, resolver: Resolver, state: CoordinatorState, context: CoordinatorContext): void {
    for (const [slot, replica] of this.#slots.set.replicas.entries()) {
      if (this.#slots.is(slot, 'failed')) continue
      this.#slots.asked(slot)
      const replyTo = context.replyRef<VnodeReply>(correlationOf(this.id, slot))
      context.send(
        replica.vnode,
        { kind: 'replicate', key, siblings, resolver, durability: 'flushed', replyTo },
        budgetOf(this, context)
      )
    }
    this.#proceed(state, context)
  }

  replied(slot: number, reply: VnodeReply, state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.#slots.is(slot, 'asked')) return
    // `obsolete`: the record arrived here earlier, and has been deleted and purged since.
    if (reply.kind === 'stored' || reply.kind === 'obsolete') this.#slots.answered(slot, true)
    else this.#slots.failed(slot)
    this.#proceed(state, context)
  }

  missed(slot: number, _reason: UndeliveredReason | 'unreachable', state: CoordinatorState, context: CoordinatorContext): void {
    if (!this.#slots.is(slot, 'asked')) return
    this.#slots.failed(slot)
    this.#proceed(state, context)
  }

  overdue(): void {}

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    for (let slot = 0; slot < this.#slots.count; slot++) if (this.#slots.is(slot, 'asked')) this.#slots.failed(slot)
    this.#proceed(state, context)
  }

  waitsFor(place: string): readonly number[] {
    return this.#slots.waitingOn(place)
  }

  #proceed(state: CoordinatorState, context: CoordinatorContext): void {
    const { verdict } = this.#slots
    if (!this.#isAnswered && verdict !== 'waiting') {
      this.#isAnswered = true
      noteAnswer(state)
      context.send<AdoptReply>(
        this.#replyTo,
        verdict === 'unmet' ? this.#refusal() : { kind: 'adopted', acks: acksOf(this.#slots.counted(), 'flushed') }
      )
    }
    if (this.#isAnswered && !this.#slots.isWaiting) end(this, state)
  }

  #refusal(): AdoptReply {
    const { set, present } = this.#slots
    const { acknowledgements, needed } = present
    const dc = set.replicas[0]?.host.dc ?? ''
    const detail = `datacenter ${dc} needs ${needed} of ${set.present} replicas, only ${acknowledgements} answered`
    return { kind: 'not-adopted', fault: fault('quorum_unavailable', detail, { needed, answered: acknowledgements }) }
  }
}
