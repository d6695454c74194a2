import { type Fault, fault, isFault } from '../../model/fault.ts'
import { isMergeable } from '../../model/mergeable/bucket-type.ts'
import { hasValue } from '../../model/mergeable/folded.ts'
import { assignmentOf, isRemoval, type Mutation, mutationOf, mutationType } from '../../model/mergeable/mutation.ts'
import { emptySiblings } from '../../model/siblings.ts'
import { decodeSiblings } from '../../model/siblings-codec.ts'
import { wireOfAnyIds } from '../../model/wire-version.ts'
import { emptyValueOf } from '../vnode/value-update.ts'
import { startRead, termsOf } from './client-read.ts'
import { answerUnchanged, unmetCondition } from './conditional-write.ts'
import type { PutRequest } from './coordinator-protocol.ts'
import type { CoordinatorContext, CoordinatorState } from './coordinator-state.ts'
import { beginCourse, refuseRequest } from './ended-request.ts'
import type { GetConsumer } from './get-operation.ts'
import type { RequestCourse } from './kept-request.ts'
import { put } from './put-service.ts'
import type { ReplicaSlots } from './replica-slots.ts'
import { isConditional, type Route, routeOf } from './request-route.ts'

/**
 * Changes a mergeable value. Reads from a quorum first, so that the reply has the whole value, and a removal finds what other
 * replicas hold. The vnode then applies the mutation to its own record (`applied`), so changes to one key don't wait for each
 * other. A put of plain JSON replaces the value, and a create sets it if there is none.
 */
export function changeValue(
  state: CoordinatorState,
  request: PutRequest,
  route: Route,
  deadlineMs: number,
  context: CoordinatorContext
): void {
  const mutation = mutationIn(request, route)
  if (isFault(mutation)) return refuseRequest(request, { ...mutation, outcome: 'refused' }, state, context)
  const before = beginCourse(request, state, context)
  const courseWith = (slots: ReplicaSlots | undefined): RequestCourse =>
    slots === undefined ? before : { ...before, parts: [{ step: 'read', slots }] }
  const consumer: GetConsumer = {
    got({ siblings, slots }, state, context) {
      const known = siblings.length === 0 ? emptySiblings : decodeSiblings(siblings)
      const course = courseWith(slots)
      const exists = hasValue(known, context.wallMs())
      const unmet = unmetCondition(request, exists, siblings)
      if (unmet !== undefined) return refuseRequest(request, unmet, state, context, course)
      if (!exists && mutation.id === undefined && isRemoval(mutation))
        return answerUnchanged(state, request, route, context, emptyValueOf(mutation))
      const next = state.ring?.view === route.view ? route : routeOf(state, request, context, deadlineMs)
      if (next === undefined) return
      const update = { mutation, known, hasEarlierHosts: (state.ring?.wire ?? 0) < wireOfAnyIds }
      const condition = request.mode === 'create' ? ({ kind: 'absent' } as const) : undefined
      put(state, request, { seen: undefined, deadlineMs, update, condition, course }, next, context)
    },
    refused: (why, state, context, slots) =>
      refuseRequest(request, { ...why, outcome: 'refused' }, state, context, courseWith(slots))
  }
  startRead(state, request, route, termsOf(context.now(), deadlineMs, before.trace), consumer, context)
}

function mutationIn(request: PutRequest, { bucket, properties }: Route): Mutation | Fault {
  const { type } = properties
  const isMutation = request.contentType === mutationType
  if (!isMergeable(type)) {
    const detail = `the bucket ${bucket} holds plain values, which have no operations: put the whole value, or use a bucket of another type`
    return fault('bad_request', detail)
  }
  if (request.ifMatch !== '' || (isMutation && isConditional(request))) {
    const detail = `the bucket ${bucket} holds values of type ${type}, which merge: leave out the condition`
    return fault('bad_request', detail)
  }
  return isMutation ? mutationOf(request.value, type) : assignmentOf(request.value, type)
}
