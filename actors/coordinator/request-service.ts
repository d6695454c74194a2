import { ClientRead, startRead, termsOf } from './client-read.ts'
import { writeAfterRead } from './conditional-write.ts'
import type { GetRequest, StoreRequest } from './coordinator-protocol.ts'
import { type CoordinatorContext, type CoordinatorState, refuse } from './coordinator-state.ts'
import { decide } from './decision-service.ts'
import { readEach } from './each-read.ts'
import { put } from './put-service.ts'
import { isMergeable } from '../../model/mergeable/bucket-type.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import { isProbeKey } from '../../model/probe-key.ts'
import { changeValue } from './value-service.ts'
import { deadlineOf } from './request-needs.ts'
import { isConditional, type Route, routeOf } from './request-route.ts'
import { traceOf } from './request-trace.ts'
import { roomFault } from './room-check.ts'
import { shareRead } from './shared-read.ts'

/** Refuses a request, forwards it, or starts the operation that answers it. */
export function serve(state: CoordinatorState, request: StoreRequest, context: CoordinatorContext): void {
  // Remember every write, even if it is refused: the reply must stay true if the same message arrives again.
  if (request.kind !== 'get' && !state.recent.begin(request.replyTo, request.hops)) return
  const late = state.admission.late(context)
  if (late !== undefined) return refuse(request.replyTo, late, state, context)
  const route = routeOf(state, request, context)
  if (route === undefined) return
  const excess =
    state.limits.excess(request, route.properties, state.threads, context) ??
    state.admission.excess(request, state) ??
    roomFault(request, route, state, context)
  if (excess !== undefined) return refuse(request.replyTo, excess, state, context)
  if (!isProbeKey(request.key)) {
    state.figures.buckets.count(route.bucket)
    context.resources.shared.loads.note(route.bucket, request.key)
  }
  if (route.properties.type === 'consistent') return decide(state, request, route, context)
  if (request.kind === 'get') return get(state, request, route, context)
  const deadlineMs = deadlineOf(context)
  const merges = isMergeable(route.properties.type)
  if (request.kind === 'put' && (merges || request.contentType === mutationType))
    return changeValue(state, request, route, deadlineMs, context)
  if (isConditional(request) || (request.kind === 'delete' && (merges || request.context === undefined)))
    return writeAfterRead(state, request, route, deadlineMs, context)
  put(state, request, { seen: request.context, deadlineMs }, route, context)
}

function get(state: CoordinatorState, request: GetRequest, route: Route, context: CoordinatorContext): void {
  const nowMs = context.now()
  const deadlineMs = deadlineOf(context)
  const terms = termsOf(nowMs, deadlineMs, traceOf(request, state.nextOperation, context))
  if (request.options.level === 'each_quorum' && readEach(state, request, route, terms, context)) return
  if (terms.trace === undefined && shareRead(state, request, route, context)) return
  const consumer = new ClientRead(request, route, nowMs, state.admission.ageMs(request, context), state.admission.queuedMs)
  startRead(state, request, route, terms, consumer, context)
}
