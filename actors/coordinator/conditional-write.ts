import { type CausalContext, emptyContext } from '../../model/causal-context.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { logOfDeleted } from '../../model/mergeable/apply.ts'
import { hasValue } from '../../model/mergeable/folded.ts'
import { strength } from '../../model/quorum.ts'
import { decodeSiblings, digestOf } from '../../model/siblings-codec.ts'
import type { WriteCondition } from '../vnode/write-condition.ts'
import { startRead, termsOf } from './client-read.ts'
import type { DeleteRequest, PutRequest } from './coordinator-protocol.ts'
import { answer, type CoordinatorContext, type CoordinatorState, receiptOf } from './coordinator-state.ts'
import { beginCourse, refuseRequest } from './ended-request.ts'
import type { RequestCourse } from './kept-request.ts'
import type { GetConsumer } from './get-operation.ts'
import { put } from './put-service.ts'
import type { ReplicaSlots } from './replica-slots.ts'
import { type Route, routeOf } from './request-route.ts'

/** How many times to recheck a condition if the key was written between the check and the write. */
const conditionTriesMax = 8

/**
 * Handles creates, writes with a condition, and deletes without a context or of a mergeable value. It reads from a quorum first; the result decides
 * whether the condition holds, and is what the write has seen. The condition is checked once more when the dot is minted
 * (`conditionFault`), so only one of several concurrent writes succeeds.
 */
export function writeAfterRead(
  state: CoordinatorState,
  request: PutRequest | DeleteRequest,
  route: Route,
  deadlineMs: number,
  context: CoordinatorContext,
  triesLeft = conditionTriesMax,
  before = beginCourse(request, state, context)
): void {
  const courseWith = (slots: ReplicaSlots | undefined): RequestCourse =>
    slots === undefined ? before : { ...before, parts: [...before.parts, { step: 'read', slots }] }
  const consumer: GetConsumer = {
    got({ siblings: bytes, slots }, state, context) {
      const course = courseWith(slots)
      const siblings = bytes.length === 0 ? undefined : decodeSiblings(bytes)
      const exists = siblings !== undefined && hasValue(siblings, context.wallMs())
      const unmet = unmetCondition(request, exists, bytes)
      if (unmet !== undefined) return refuseRequest(request, unmet, state, context, course)
      if (request.kind === 'delete' && siblings === undefined) return answerUnchanged(state, request, route, context)
      const next = state.ring?.view === route.view ? route : routeOf(state, request, context, deadlineMs)
      if (next === undefined) return
      const known = siblings?.context ?? emptyContext
      const seen = request.context ?? known
      put(
        state,
        request,
        {
          seen,
          log: request.kind === 'delete' && siblings !== undefined ? logOfDeleted(siblings, seen) : undefined,
          deadlineMs,
          condition: conditionOf(request, known),
          course,
          changed: (state, context, course) => {
            if (triesLeft > 0) writeAfterRead(state, request, next, deadlineMs, context, triesLeft - 1, course)
            else refuseRequest(request, keepsChanging, state, context, course)
          }
        },
        next,
        context
      )
    },
    refused: (why, state, context, slots) =>
      refuseRequest(request, { ...why, outcome: 'refused' }, state, context, courseWith(slots))
  }
  startRead(state, request, route, termsOf(context.now(), deadlineMs, before.trace), consumer, context)
}

const keepsChanging = fault(
  'precondition_failed',
  `the key changed during each of ${conditionTriesMax + 1} attempts: read it again`,
  {
    outcome: 'refused'
  }
)

function conditionOf(request: PutRequest | DeleteRequest, seen: CausalContext): WriteCondition | undefined {
  if (request.kind === 'put' && request.mode === 'create') return { kind: 'absent' }
  return request.ifMatch === '' ? undefined : { kind: 'unchanged', seen }
}

/** @param record what a quorum of replicas returned */
export function unmetCondition(request: PutRequest | DeleteRequest, exists: boolean, record: Uint8Array): Fault | undefined {
  const present = exists ? digestOf(record).toString(16) : undefined
  const figures = { outcome: 'refused', ...(present === undefined ? {} : { etag: `"${present}"` }) } as const
  if (request.kind === 'put' && request.mode === 'create' && exists)
    return fault('key_exists', 'the key already exists: use PUT with its context to replace it', figures)
  if (request.ifMatch === '' || (exists && (request.ifMatch === '*' || request.ifMatch === present))) return undefined
  const detail = exists ? `the key has changed, its ETag is now "${present}": read it again` : 'the key does not exist'
  return fault('precondition_failed', detail, figures)
}

/** Answers a write that has nothing to do. @param value what an operation on a mergeable value returns */
export function answerUnchanged(
  state: CoordinatorState,
  request: PutRequest | DeleteRequest,
  route: Route,
  context: CoordinatorContext,
  value?: Uint8Array
): void {
  const epoch = state.ring?.view.epoch ?? ''
  const grade = strength(1, route.set.present, route.set.present, false)
  const receipt = request.options.receipt === true ? receiptOf(grade, 0, [], context, epoch) : undefined
  const reply = { kind: 'written', context: emptyContext, strength: grade, answered: 0, epoch, receipt, value } as const
  answer(request.replyTo, reply, state, context)
}
