import { isProbeKey } from '../../model/probe-key.ts'
import { quorumOf, strength } from '../../model/quorum.ts'
import type { GetRequest, Got, StoreRequest } from './coordinator-protocol.ts'
import { answer, begin, type CoordinatorContext, type CoordinatorState, receiptOf } from './coordinator-state.ts'
import { endedRequest, noteEnded, refuseRequest } from './ended-request.ts'
import type { RequestCourse } from './kept-request.ts'
import { type GetConsumer, GetOperation, type GetResult } from './get-operation.ts'
import type { Fault } from '../../model/fault.ts'
import type { ReplicaSlots } from './replica-slots.ts'
import { fallbackAtOf, groupNeedsOf, needsOf } from './request-needs.ts'
import type { Route } from './request-route.ts'
import type { RequestTrace } from './request-trace.ts'

export interface ReadTerms {
  /** When the read times out. */
  readonly deadlineMs: number
  /** From this time on, fallbacks may answer for slow owners. */
  readonly fallbackAtMs: number
  /** Ask all replicas at once, because an earlier read that these clients waited for was slow. */
  readonly isUrgent: boolean
  readonly trace?: RequestTrace | undefined
}

/** Terms of an ordinary read. */
export function termsOf(nowMs: number, deadlineMs: number, trace: RequestTrace | undefined): ReadTerms {
  return { deadlineMs, fallbackAtMs: fallbackAtOf(nowMs, deadlineMs), isUrgent: false, trace }
}

/** @returns undefined if the read was refused; `consumer` has been told */
export function startRead(
  state: CoordinatorState,
  request: StoreRequest,
  route: Route,
  { deadlineMs, fallbackAtMs, isUrgent, trace }: ReadTerms,
  consumer: GetConsumer,
  context: CoordinatorContext
): GetOperation | undefined {
  const { set, properties } = route
  const wanted = request.kind === 'get' ? request.options : { level: request.options.level }
  const quorum = needsOf(wanted, route, 'read')
  if ('code' in quorum) {
    consumer.refused(quorum, state, context)
    return undefined
  }
  const nowMs = context.now()
  const isSloppy = request.options.sloppy !== false
  const operation = new GetOperation(
    {
      id: state.nextOperation++,
      key: request.key,
      set,
      needed: quorum.needed,
      primariesNeeded: quorum.primaries,
      groups: groupNeedsOf(wanted, isSloppy, route, 'read'),
      resolver: properties.resolver,
      startedMs: nowMs,
      deadlineMs,
      isSloppy,
      fallbackAtMs,
      trace,
      asksAll:
        isUrgent ||
        context.random() < context.resources.settings.readRepairChance ||
        set.replicas.some(replica => replica.host.isBack)
    },
    consumer
  )
  begin(operation, state, context)
  state.wheel.add(operation.id, nowMs + state.replyTimes.hedgeMs, nowMs)
  operation.start(state, context)
  return operation
}

/** The reply to the client of a read. */
export function gotOf(
  { siblings, answered, needed, isStrict, differed }: GetResult,
  route: Route,
  wantsReceipt: boolean,
  context: CoordinatorContext
): Got {
  const { set, properties, view } = route
  const w = properties.w === 0 ? quorumOf(set.present) : properties.w
  const grade = strength(needed, w, set.present, !isStrict)
  const acks = wantsReceipt ? answered.map(replica => ({ replica, durability: 'committed' as const })) : []
  return {
    kind: 'got',
    siblings,
    strength: grade,
    answered: answered.length,
    epoch: view.epoch,
    receipt: wantsReceipt ? receiptOf(grade, needed, acks, context, view.epoch) : undefined,
    differed
  }
}

/** Answers a single get with its own read. */
export class ClientRead implements GetConsumer {
  readonly #request: GetRequest
  readonly #route: Route
  readonly #startedMs: number
  /** How long ago the client had sent the request, and how long it had waited in the mailbox. */
  readonly #ageMs: number
  readonly #queuedMs: number

  constructor(request: GetRequest, route: Route, startedMs: number, ageMs: number, queuedMs: number) {
    this.#request = request
    this.#route = route
    this.#startedMs = startedMs
    this.#ageMs = ageMs
    this.#queuedMs = queuedMs
  }

  got(result: GetResult, state: CoordinatorState, context: CoordinatorContext): void {
    const { key, replyTo, options } = this.#request
    answer(replyTo, gotOf(result, this.#route, options.receipt === true, context), state, context)
    if (isProbeKey(key)) return
    state.replyTimes.record(result.replyMs)
    const tookMs = result.atMs - this.#startedMs
    state.figures.get.record(tookMs / 1000)
    const ms = tookMs + this.#ageMs
    if (ms >= state.slow.fromMs || result.slots.trace !== undefined)
      noteEnded(endedRequest(this.#request, this.#course(result.slots)), ms, state, context)
  }

  refused(why: Fault, state: CoordinatorState, context: CoordinatorContext, slots?: ReplicaSlots): void {
    refuseRequest(this.#request, why, state, context, this.#course(slots))
  }

  #course(slots: ReplicaSlots | undefined): RequestCourse {
    const parts: RequestCourse['parts'] = slots === undefined ? [] : [{ step: 'read', slots }]
    return { begunMs: this.#startedMs - this.#ageMs, queuedMs: this.#queuedMs, parts, trace: slots?.trace }
  }
}
