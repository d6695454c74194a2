import { refTo, type UndeliveredReason } from '../../../bus/bus.ts'
import { withoutPurgeable } from '../../../model/deletes/floor.ts'
import type { Fault } from '../../../model/fault.ts'
import { mergeBy } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { gotFrom, startRead } from '../reads/client-read.ts'
import type { Acknowledgement, CoordinatorMessage, GetReply } from '../coordinator-protocol.ts'
import {
  answer,
  begin,
  budgetOf,
  type CoordinatorContext,
  type CoordinatorState,
  correlationOf,
  end,
  noteAnswer,
  type RequestInFlight,
  refuse,
  type RoutedRequest
} from '../coordinator-state.ts'
import type { GetConsumer, GetResult } from '../reads/get-operation.ts'
import { coordinatorAddressOf, type DatacenterView, isReachable, isReachableDirectly } from '../../ring/ring-view.ts'
import { endedRequest, noteEnded, noteRefused } from '../tracing/ended-request.ts'
import type { EndedRequest, RequestProgress } from '../tracing/kept-request.ts'
import { datacenterSpan, missingDatacenter, missingFault } from './other-datacenters.ts'
import type { ReplicaSlots } from '../replica-slots.ts'

type OnRead = GetConsumer['got']

/**
 * A read at `each_quorum`: asks a quorum of every datacenter and merges the results.
 * @param onRead continues a write with the result; without it, the client gets the result
 */
export function readEach(
  state: CoordinatorState,
  routed: RoutedRequest,
  context: CoordinatorContext,
  onRead?: OnRead
): Fault | undefined {
  const missing = missingDatacenter(state, routed.request.options)
  if (missing !== undefined) return missing
  const read = new EachRead(state.nextOperation++, routed, state.senders.others, onRead)
  begin(read, state, context)
  read.start(context)
  startRead(state, routed, read, context)
  return undefined
}

class EachRead implements RequestInFlight, GetConsumer {
  readonly id: number
  readonly deadlineMs: number
  readonly bytes = 0
  readonly #routed: RoutedRequest
  readonly #onRead: OnRead | undefined
  readonly #others: readonly DatacenterView[]
  /** Replies by datacenter; undefined if it has not replied yet. */
  readonly #theirs: (Extract<GetReply, { kind: 'got' }> | undefined)[]
  readonly #asked: string[] = []
  /** When each datacenter replied. */
  readonly #heardMs: (number | undefined)[] = []
  #ours: GetResult | undefined
  #isAnswered = false

  constructor(id: number, routed: RoutedRequest, others: readonly DatacenterView[], onRead: OnRead | undefined) {
    this.#onRead = onRead
    this.id = id
    this.#routed = routed
    this.deadlineMs = routed.deadlineMs
    this.#others = others
    this.#theirs = others.map(() => undefined)
  }

  start(context: CoordinatorContext): void {
    const { key, options } = this.#routed.request
    for (const [slot, { hosts, owners }] of this.#others.entries()) {
      const own = (owners[this.#routed.route.partition] ?? []).flatMap(index => hosts[index] ?? [])
      const host = own.find(isReachableDirectly) ?? hosts.find(isReachable)
      if (host === undefined) continue
      this.#asked[slot] = host.name
      const replyTo = context.replyRef<GetReply>(correlationOf(this.id, slot))
      const asked: CoordinatorMessage = {
        kind: 'get',
        key,
        options: { level: 'quorum', sloppy: options.sloppy, receipt: true },
        hops: 0,
        replyTo
      }
      context.send(
        refTo<CoordinatorMessage>(coordinatorAddressOf(host, this.#routed.route.partition)),
        asked,
        budgetOf(this, context)
      )
    }
  }

  got(result: GetResult, state: CoordinatorState, context: CoordinatorContext): void {
    this.#ours = result
    this.#proceed(state, context)
  }

  refused(why: Fault, slots: ReplicaSlots, state: CoordinatorState, context: CoordinatorContext): void {
    this.#refuse(why, state, context, slots)
  }

  heard(slot: number, reply: GetReply, state: CoordinatorState, context: CoordinatorContext): void {
    const dc = this.#others[slot]?.dc
    if (dc === undefined) return
    if (reply.kind === 'refused') return this.#refuse(missingFault(dc, reply.fault.detail), state, context)
    this.#theirs[slot] = reply
    this.#heardMs[slot] = context.recently()
    this.#proceed(state, context)
  }

  replied(): void {}

  missed(slot: number, reason: UndeliveredReason | 'unreachable', state: CoordinatorState, context: CoordinatorContext): void {
    const dc = this.#others[slot]?.dc
    if (dc !== undefined) this.#refuse(missingFault(dc, `${this.#asked[slot]} could not be reached (${reason})`), state, context)
  }

  overdue(): void {}

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    const late = this.#theirs.indexOf(undefined)
    // If all others have replied, the missing quorum is this datacenter's own. Its read times out now as well.
    if (late >= 0) this.#refuse(missingFault(this.#others[late]!.dc, 'it did not answer in time'), state, context)
    else if (!this.#isAnswered)
      this.#refuse(missingFault(this.#routed.route.set.replicas[0]?.host.dc ?? '', 'it did not answer in time'), state, context)
  }

  waitsFor(place: string): readonly number[] {
    return this.#asked.flatMap((host, slot) =>
      this.#theirs[slot] === undefined && (place === host || place.startsWith(`${host}.`)) ? [slot] : []
    )
  }

  #proceed(state: CoordinatorState, context: CoordinatorContext): void {
    const ours = this.#ours
    if (this.#isAnswered || ours === undefined || this.#theirs.includes(undefined)) return
    this.#end(state)
    const siblings = this.#mergedBytes(ours)
    const differed = ours.differed || !Buffer.from(siblings).equals(ours.siblings)
    const result = { hasSloppyDatacenter: this.#theirs.some(their => their?.strength === 'sloppy'), ...ours, siblings, differed }
    if (this.#onRead !== undefined) return this.#onRead(result, state, context)
    const got = gotFrom(this.#routed, result, context)
    const acks: Acknowledgement[] = this.#theirs.flatMap(their => their?.receipt?.acks ?? [])
    const receipt = got.receipt === undefined ? undefined : { ...got.receipt, acks: [...got.receipt.acks, ...acks] }
    answer(this.#routed.request.replyTo, { ...got, receipt, answered: got.answered + acks.length }, state, context)
    const ms = context.now() - this.#routed.startedMs
    state.figures.get.record(ms / 1000)
    if (ms >= state.slow.fromMs || ours.slots.trace !== undefined) noteEnded(this.#ended(ours.slots), ms, state, context)
  }

  #mergedBytes(ours: GetResult): Uint8Array {
    const found = [ours, ...this.#theirs].map(result => result!.siblings).filter(({ length }) => length > 0)
    if (found.length <= 1) return found[0] ?? ours.siblings
    const { resolver } = this.#routed.route.properties
    const records = found.map(bytes => decodeSiblings(bytes))
    let merged = records.reduce((all, record) => mergeBy(resolver, all, record))
    // A floor is proved by the owners of all datacenters, so it holds for their records too.
    for (const floor of ours.floors?.values() ?? []) merged = withoutPurgeable(merged, records, floor)
    return encodeSiblings(merged)
  }

  #refuse(given: Fault, state: CoordinatorState, context: CoordinatorContext, slots = this.#ours?.slots): void {
    if (this.#isAnswered) return
    this.#end(state)
    const why: Fault = this.#onRead === undefined ? given : { ...given, outcome: 'refused' }
    noteRefused({ ...this.#ended(slots), fault: why }, state, context)
    refuse(this.#routed.request.replyTo, why, state, context)
  }

  #ended(slots: ReplicaSlots | undefined): EndedRequest {
    const begunMs = this.#routed.startedMs
    const others = this.#others.map(({ dc }, slot) => {
      const heardMs = this.#heardMs[slot]
      return datacenterSpan(dc, 0, heardMs === undefined ? undefined : heardMs - begunMs, '')
    })
    const parts: RequestProgress['parts'] = slots === undefined ? [] : [{ step: 'read', slots }]
    return { ...endedRequest(this.#routed.request, { begunMs, parts, trace: slots?.trace }), others }
  }

  #end(state: CoordinatorState): void {
    this.#isAnswered = true
    noteAnswer(state)
    end(this, state)
  }
}
