import { hostOf, type UndeliveredReason } from '../../../bus/bus.ts'
import { type Fault, fault } from '../../../model/fault.ts'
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
import type { Replica, ReplicaSet } from '../../ring/ring-index.ts'
import type { Replicate, Resolver, VnodeReply } from '../../vnode/vnode-protocol.ts'
import { adoptBudgetMs, type AdoptMessage, adoptMs, type AdoptReply } from './adopt-protocol.ts'
import { type KeyedRecord, unpack } from './record-page.ts'

type Adopt = Extract<AdoptMessage, { kind: 'adopt' | 'adopt-page' | 'adopt-piece' }>
/** The replicas that have flushed a record, or why they are too few. */
type Outcome = readonly Replica[] | Fault

/** Stores records from another datacenter on the owners in this one, and replies once for all of them. */
export function adopt(state: CoordinatorState, message: Adopt, context: CoordinatorContext): void {
  if (message.work !== undefined && context.postpone(message.work, message)) return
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
  let records: readonly KeyedRecord[] | undefined
  try {
    records = recordsOf(message, state, context)
  } catch (error) {
    return refuse('unavailable', `${context.host} cannot read a page from ${from}: ${(error as Error).message}`)
  }
  const startedMs = context.now()
  const arrivedMs = Math.min(startedMs, context.deadlineMs - adoptBudgetMs)
  if (records === undefined)
    return context.send<AdoptReply>(message.replyTo, { kind: 'piece-taken', heldMs: Math.floor(startedMs - arrivedMs) })
  // A single record without `work` is a write at `each_quorum`, for which a client waits.
  const isBulk = !isSingle(message) || message.work !== undefined
  const outcomes: Outcome[] = []
  let left = records.length
  for (const [place, record] of records.entries()) {
    const done = (outcome: Outcome): void => {
      outcomes[place] = outcome
      if (--left === 0) context.send(message.replyTo, replyOf(message, outcomes, Math.floor(context.now() - arrivedMs)))
    }
    const { set, properties } = routeBy(ring, state, record.key)
    if (set.present === 0) return refuse('unavailable', `the datacenter of ${context.host} has no ring yet`)
    const operation = new AdoptOperation(state.nextOperation++, record, set, startedMs + adoptMs, done)
    begin(operation, state, context)
    operation.start(record, properties.resolver, isBulk, state, context)
  }
}

/** @returns undefined if pieces are still missing @throws {Error} if the page is malformed */
function recordsOf(message: Adopt, { pages }: CoordinatorState, context: CoordinatorContext): readonly KeyedRecord[] | undefined {
  if (message.kind === 'adopt') return [message]
  const page = message.kind === 'adopt-page' ? message : pages.add(message.replyTo.address, message, context.now())
  return page && unpack(page)
}

function isSingle(message: Adopt): boolean {
  return message.kind === 'adopt' || (message.kind === 'adopt-piece' && message.isAwaited)
}

function replyOf(message: Adopt, outcomes: readonly Outcome[], heldMs: number): AdoptReply {
  const first = outcomes[0]!
  if (isSingle(message))
    return 'code' in first ? { kind: 'not-adopted', fault: first } : { kind: 'adopted', acks: acksOf(first, 'flushed'), heldMs }
  const refused = outcomes.flatMap((outcome, place) => ('code' in outcome ? place : []))
  const why = outcomes.find(outcome => 'code' in outcome)
  return { kind: 'page-adopted', refused, heldMs, ...(why !== undefined && { fault: why }) }
}

/**
 * Gives a record from another datacenter to all owners here. Replies once a quorum of the present owners and a quorum of the
 * future owners have flushed it. No new version is minted. An owner that is away gets the record through an exchange.
 */
class AdoptOperation implements RequestInFlight {
  readonly id: number
  readonly deadlineMs: number
  readonly bytes: number
  readonly #done: (outcome: Outcome) => void
  readonly #slots: ReplicaSlots
  #isAnswered = false
  /** The fault of the latest replica that refused the record. */
  #cause: Fault | undefined

  constructor(id: number, { siblings }: KeyedRecord, set: ReplicaSet, deadlineMs: number, done: (outcome: Outcome) => void) {
    this.id = id
    this.deadlineMs = deadlineMs
    this.bytes = siblings.length
    this.#done = done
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

  start(
    { key, siblings }: KeyedRecord,
    resolver: Resolver,
    isBulk: boolean,
    state: CoordinatorState,
    context: CoordinatorContext
  ): void {
    for (const [slot, replica] of this.#slots.set.replicas.entries()) {
      if (this.#slots.is(slot, 'failed')) continue
      this.#slots.asked(slot)
      const replyTo = context.replyRef<VnodeReply>(correlationOf(this.id, slot))
      const message: Replicate = {
        kind: 'replicate',
        key,
        siblings,
        resolver,
        durability: 'flushed',
        replyTo,
        ...(isBulk && { isBulk })
      }
      context.send(replica.vnode, message, budgetOf(this, context))
    }
    this.#proceed(state)
  }

  replied(slot: number, reply: VnodeReply, state: CoordinatorState): void {
    if (!this.#slots.is(slot, 'asked')) return
    // `obsolete`: the record arrived here earlier, and has been deleted and purged since.
    if (reply.kind === 'stored' || reply.kind === 'obsolete') this.#slots.answered(slot, true)
    else this.#slots.failed(slot)
    if (reply.kind === 'failed') this.#cause = reply.fault
    this.#proceed(state)
  }

  missed(slot: number, _reason: UndeliveredReason | 'unreachable', state: CoordinatorState): void {
    if (!this.#slots.is(slot, 'asked')) return
    this.#slots.failed(slot)
    this.#proceed(state)
  }

  overdue(): void {}

  expired(state: CoordinatorState): void {
    for (let slot = 0; slot < this.#slots.count; slot++) if (this.#slots.is(slot, 'asked')) this.#slots.failed(slot)
    this.#proceed(state)
  }

  waitsFor(place: string): readonly number[] {
    return this.#slots.waitingOn(place)
  }

  #proceed(state: CoordinatorState): void {
    const { verdict } = this.#slots
    if (!this.#isAnswered && verdict !== 'waiting') {
      this.#isAnswered = true
      noteAnswer(state)
      this.#done(verdict === 'unmet' ? this.#refusal() : this.#slots.counted())
    }
    if (this.#isAnswered && !this.#slots.isWaiting) end(this, state)
  }

  #refusal(): Fault {
    const { set, present } = this.#slots
    const { acknowledgements, needed } = present
    const dc = set.replicas[0]?.host.dc ?? ''
    const detail = `datacenter ${dc} needs ${needed} of ${set.present} replicas, only ${acknowledgements} answered`
    const code = this.#cause?.code === 'overloaded' ? 'overloaded' : 'quorum_unavailable'
    return fault(code, this.#cause === undefined ? detail : `${detail}: ${this.#cause.detail}`, {
      needed,
      answered: acknowledgements
    })
  }
}
