import type { Ref } from '../../bus/bus.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import type { Fault } from '../../model/fault.ts'
import { isProbeKey } from '../../model/probe-key.ts'
import { plainType } from '../../model/value-coding.ts'
import type { Accepted } from './coordinator-protocol.ts'
import type { CoordinatorContext, CoordinatorState } from './coordinator-state.ts'
import { noteEnded, noteRefused } from './ended-request.ts'
import type { EndedRequest, RequestCourse } from './kept-request.ts'
import type { PutTerms } from './put-terms.ts'
import type { ReplicaSlots } from './replica-slots.ts'

/** Counts a write that was acknowledged `agoMs` ago and tells the event publisher, which publishes the event. */
export function noteAccepted(
  terms: PutTerms,
  slots: ReplicaSlots,
  written: CausalContext,
  agoMs: number,
  state: CoordinatorState,
  context: CoordinatorContext
): void {
  const { key, tombstone, contentType, startedMs, course, ageMs } = terms
  if (isProbeKey(key)) return
  const repliedMs = context.now() - agoMs
  state.figures.put.record(Math.max(0, repliedMs - startedMs) / 1000)
  const ms = repliedMs - (course === undefined ? startedMs - ageMs : course.begunMs)
  if (ms >= state.slow.fromMs || terms.trace !== undefined) noteEnded(endedWrite(terms, slots), ms, state, context)
  if (tombstone) state.figures.deleted.add()
  if (state.door === undefined) return
  const accepted: Accepted = {
    kind: 'accepted',
    key,
    operation: tombstone ? 'delete' : 'put',
    contentType: plainType(contentType),
    context: written
  }
  context.send(state.door as Ref<Accepted>, accepted)
}

/** Records a refused write, if an operator may need to investigate it. */
export function noteRefusedWrite(
  terms: PutTerms,
  slots: ReplicaSlots,
  why: Fault,
  state: CoordinatorState,
  context: CoordinatorContext
): void {
  noteRefused({ ...endedWrite(terms, slots), fault: why }, state, context)
}

/** What a request has done up to and including this write. */
export function courseOf({ course, startedMs, ageMs, queuedMs, trace }: PutTerms, slots: ReplicaSlots): RequestCourse {
  const { parts, ...begun } = course ?? { begunMs: startedMs - ageMs, queuedMs, parts: [] }
  return { ...begun, parts: [...parts, { step: 'write', slots }], trace }
}

function endedWrite(terms: PutTerms, slots: ReplicaSlots): EndedRequest {
  const { key, tombstone, replyTo, others } = terms
  const course = courseOf(terms, slots)
  const ended = { operation: tombstone ? 'delete' : 'put', key, replyTo, fault: undefined, ...course } as const
  return { ...ended, others: others?.each?.spans(slots.startedMs + (slots.mintedMs ?? 0), course.begunMs) }
}
