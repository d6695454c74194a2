import type { Fault } from '../../../model/fault.ts'
import { isInternalKey } from '../../../model/probe-key.ts'
import type { Replica } from '../../ring/ring-index.ts'
import type { GetRequest, Got } from '../coordinator-protocol.ts'
import { answer, type CoordinatorContext, type CoordinatorState, receiptOf, type RoutedRequest } from '../coordinator-state.ts'
import { endedRequest, noteEnded, refuseRequest, withPart } from '../tracing/ended-request.ts'
import { type GetConsumer, GetOperation, type GetResult } from './get-operation.ts'
import type { ReplicaSlots } from '../replica-slots.ts'
import { readStrengthOf } from '../request-needs.ts'

/** @param isUrgent the request has waited in a list already, so all replicas are asked at once */
export function startRead(
  state: CoordinatorState,
  routed: RoutedRequest,
  consumer: GetConsumer,
  context: CoordinatorContext,
  isUrgent = false
): void {
  new GetOperation(state.nextOperation++, routed, consumer, isUrgent, context).start(state, context)
}

/** The reply to the client of a read. @param acks set if the client wants a receipt */
export function gotOf(
  { route, needs }: RoutedRequest,
  siblings: Uint8Array,
  answered: number,
  acks: readonly Replica[] | undefined,
  isStrict: boolean,
  differed: boolean,
  context: CoordinatorContext
): Got {
  const { view } = route
  const grade = readStrengthOf(route, needs.needed, isStrict)
  const receipt = acks && receiptOf(grade, needs.needed, acks, 'committed', view.epoch, context)
  return { kind: 'got', siblings, strength: grade, answered, epoch: view.epoch, receipt, differed }
}

/** The reply for the result of an operation. */
export function gotFrom(
  routed: RoutedRequest,
  { siblings, slots, differed, hasSloppyDatacenter }: GetResult,
  context: CoordinatorContext
): Got {
  const counted = slots.counted()
  const acks = routed.request.options.receipt === true ? counted : undefined
  return gotOf(routed, siblings, counted.length, acks, slots.isStrict && hasSloppyDatacenter !== true, differed, context)
}

/** Answers a single get with its own read. */
export class ClientRead implements GetConsumer {
  readonly #routed: RoutedRequest<GetRequest>

  constructor(routed: RoutedRequest<GetRequest>) {
    this.#routed = routed
  }

  got(result: GetResult, state: CoordinatorState, context: CoordinatorContext): void {
    const routed = this.#routed
    answer(routed.request.replyTo, gotFrom(routed, result, context), state, context)
    if (isInternalKey(routed.request.key)) return
    state.replyTimes.record(result.replyMs)
    state.figures.get.record((result.atMs - routed.startedMs) / 1000)
    const ms = result.atMs - routed.begunMs
    if (ms >= state.slow.fromMs || routed.trace !== undefined)
      noteEnded(endedRequest(routed.request, withPart(routed, 'read', result.slots)), ms, state, context)
  }

  refused(why: Fault, slots: ReplicaSlots, state: CoordinatorState, context: CoordinatorContext): void {
    refuseRequest(this.#routed.request, why, state, context, withPart(this.#routed, 'read', slots))
  }
}
