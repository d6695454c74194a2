import type { Fault } from '../../../model/fault.ts'
import { isProbeKey } from '../../../model/probe-key.ts'
import type { StoreRequest } from '../coordinator-protocol.ts'
import { type CoordinatorContext, type CoordinatorState, refuse } from '../coordinator-state.ts'
import type { EndedRequest, RequestProgress } from './kept-request.ts'
import type { RequestPart } from './request-spans.ts'
import { traceOf } from './request-trace.ts'

/** Records a request that succeeded. Called only for requests that were slow or are traced. */
export function noteEnded(request: EndedRequest, ms: number, state: CoordinatorState, context: CoordinatorContext): void {
  if (ms >= state.slow.fromMs) state.slow.keep(request, ms, context)
  if (request.trace?.span !== undefined) state.traced.follow(request, request.trace, ms)
}

/** Records a refused request if it was slow, or if an operator may need to investigate the reason. */
export function noteRefused(
  request: EndedRequest & { readonly fault: Fault },
  state: CoordinatorState,
  context: CoordinatorContext
): void {
  const ms = Math.max(0, context.recently() - request.begunMs)
  if (isProbeKey(request.key)) state.figures.probeRefused(request.fault.code).add()
  if (state.slow.wants(request.fault.code, ms) && !isProbeKey(request.key)) state.slow.keep(request, ms, context)
  if (request.trace?.span !== undefined) state.traced.follow(request, request.trace, ms)
}

/** Describes a request that succeeded. */
export function endedRequest(
  { kind, key, replyTo }: StoreRequest,
  { begunMs, queuedMs = 0, parts, trace }: RequestProgress
): EndedRequest {
  return { operation: kind, key, replyTo, fault: undefined, begunMs, queuedMs, parts, trace }
}

/** The progress of a request after one more read or write. */
export function withPart<C extends RequestProgress>(progress: C, step: RequestPart['step'], slots: RequestPart['slots']): C {
  return { ...progress, parts: [...progress.parts, { step, slots }] }
}

/** Starts tracking a request. It must be the current message, and no work may have been done for it yet. */
function beginProgress(request: StoreRequest, state: CoordinatorState, context: CoordinatorContext): RequestProgress {
  return {
    begunMs: context.recently() - state.admission.ageMs(request, context),
    queuedMs: state.admission.queuedMs,
    parts: [],
    trace: traceOf(request, state.nextOperation, context)
  }
}

/**
 * Refuses a request.
 * @param progress what the request has done so far; omit it if the request has just arrived
 */
export function refuseRequest(
  request: StoreRequest,
  why: Fault,
  state: CoordinatorState,
  context: CoordinatorContext,
  progress = beginProgress(request, state, context)
): void {
  noteRefused({ ...endedRequest(request, progress), fault: why }, state, context)
  refuse(request.replyTo, why, state, context)
}
