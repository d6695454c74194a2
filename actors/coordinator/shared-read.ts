import type { Fault } from '../../model/fault.ts'
import { gotOf, startRead } from './client-read.ts'
import type { GetRequest, Got } from './coordinator-protocol.ts'
import { answer, type CoordinatorContext, type CoordinatorState, noteAnswer, timeoutFault } from './coordinator-state.ts'
import { endedRequest, refuseRequest } from './ended-request.ts'
import type { RequestCourse } from './kept-request.ts'
import type { GetConsumer, GetResult } from './get-operation.ts'
import type { ReadQueue, Reader, Round } from './hot-reads.ts'
import type { ReplicaSlots } from './replica-slots.ts'
import { deadlineOf, fallbackAtOf } from './request-needs.ts'
import { type Route, routeOf } from './request-route.ts'

/**
 * Lets a get wait for the next shared read if its key is hot and the same read is already in flight.
 * @returns false if the get needs a read of its own
 */
export function shareRead(state: CoordinatorState, request: GetRequest, route: Route, context: CoordinatorContext): boolean {
  const { hotReads } = state
  const queue = hotReads.queueOf(request.key, route.position, request.options)
  if (queue === undefined) return false
  const reader: Reader = { request, startedMs: context.now(), deadlineMs: deadlineOf(context), isCounted: false }
  if (queue.round === undefined) beginRound(state, queue, [reader], route, false, context)
  else {
    if (!hotReads.wait(queue, reader)) return false
    reader.isCounted = true
    state.unanswered++
  }
  return true
}

/**
 * Runs once a tick. Refuses readers that have timed out, starts a new round if one seems stuck, and drops keys that are no
 * longer hot.
 */
export function watchHotReads(state: CoordinatorState, nowMs: number, context: CoordinatorContext): void {
  const { hotReads, replyTimes } = state
  for (const { reader, read } of hotReads.late(nowMs)) {
    settle(reader, state)
    refuseReader(reader, timeoutFault('read', read.needed, read.answers, undefined), read.slots, state, context)
  }
  for (const queue of hotReads.stuck(nowMs, replyTimes.hedgeMs)) nextRound(state, queue, true, context)
  hotReads.age(nowMs, replyTimes.usualMs)
}

/**
 * Starts a read for all waiting readers. They arrived before it asks any replica, so they see every write that was acknowledged
 * before they arrived.
 * @param isUrgent the previous round was slow, and these readers have waited for it
 */
function nextRound(state: CoordinatorState, queue: ReadQueue, isUrgent: boolean, context: CoordinatorContext): void {
  let route: Route | undefined
  const readers: Reader[] = []
  for (const reader of state.hotReads.take(queue)) {
    // The ring may have changed; each request is then forwarded on its own.
    route ??= routeOf(state, reader.request, context, reader.deadlineMs)
    if (route === undefined) settle(reader, state)
    else readers.push(reader)
  }
  if (route === undefined) return
  state.figures.coalesced.add(readers.length - 1)
  beginRound(state, queue, readers, route, isUrgent, context)
}

function beginRound(
  state: CoordinatorState,
  queue: ReadQueue,
  readers: readonly Reader[],
  route: Route,
  isUrgent: boolean,
  context: CoordinatorContext
): void {
  let [last] = readers
  if (last === undefined) return
  const nowMs = context.now()
  let earliestMs = last.deadlineMs
  for (const reader of readers) {
    if (reader.deadlineMs < earliestMs) earliestMs = reader.deadlineMs
    if (reader.deadlineMs > last.deadlineMs) last = reader
  }
  // From here on the operation counts as the unanswered request.
  settle(last, state)
  const round = state.hotReads.begin(queue, readers, nowMs)
  const terms = { deadlineMs: last.deadlineMs, fallbackAtMs: fallbackAtOf(nowMs, earliestMs), isUrgent }
  round.operation = startRead(state, last.request, route, terms, new RoundRead(round, route), context)
}

function refuseReader(
  reader: Reader,
  why: Fault,
  slots: ReplicaSlots | undefined,
  state: CoordinatorState,
  context: CoordinatorContext
): void {
  refuseRequest(reader.request, why, state, context, courseOf(reader, slots))
}

function courseOf({ startedMs }: Reader, slots: ReplicaSlots | undefined): RequestCourse {
  return { begunMs: startedMs, parts: slots === undefined ? [] : [{ step: 'read', slots }], isShared: true }
}

/** The reader has been answered, or another coordinator will answer it. */
function settle(reader: Reader, state: CoordinatorState): void {
  if (!reader.isCounted) return
  reader.isCounted = false
  noteAnswer(state)
}

/** Answers all readers of a round, then starts the next round if others are waiting. */
class RoundRead implements GetConsumer {
  readonly #round: Round
  readonly #route: Route

  constructor(round: Round, route: Route) {
    this.#round = round
    this.#route = route
  }

  got(result: GetResult, state: CoordinatorState, context: CoordinatorContext): void {
    const { readers } = this.#round
    let plain: Got | undefined
    let withReceipt: Got | undefined
    for (const reader of readers) {
      const { request } = reader
      settle(reader, state)
      const got =
        request.options.receipt === true
          ? (withReceipt ??= gotOf(result, this.#route, true, context))
          : (plain ??= gotOf(result, this.#route, false, context))
      answer(request.replyTo, got, state, context)
      state.figures.get.record((result.atMs - reader.startedMs) / 1000)
    }
    state.replyTimes.record(result.replyMs)
    // The first reader has waited longest, so it represents the others.
    const [first] = readers
    const ms = result.atMs - (first?.startedMs ?? result.atMs)
    if (first !== undefined && ms >= state.slow.fromMs)
      state.slow.keep(endedRequest(first.request, courseOf(first, result.slots)), ms, context)
    this.#end(state, context)
  }

  refused(why: Fault, state: CoordinatorState, context: CoordinatorContext, slots?: ReplicaSlots): void {
    for (const reader of this.#round.readers) {
      settle(reader, state)
      refuseReader(reader, why, slots, state, context)
    }
    this.#end(state, context)
  }

  #end(state: CoordinatorState, context: CoordinatorContext): void {
    const { queue, startedMs } = this.#round
    if (!state.hotReads.end(this.#round)) return
    nextRound(state, queue, context.now() - startedMs >= state.replyTimes.hedgeMs, context)
  }
}
