import { type CausalContext, emptyContext, join } from '../../../model/causal-context.ts'
import { type Fault, fault, isFault } from '../../../model/fault.ts'
import { logOfDeleted } from '../../../model/mergeable/apply.ts'
import { isMergeable } from '../../../model/mergeable/bucket-type.ts'
import { hasValue } from '../../../model/mergeable/folded.ts'
import { assignmentOf, isRemoval, type Mutation, mutationOf, mutationType } from '../../../model/mergeable/mutation.ts'
import { strength } from '../../../model/quorum.ts'
import { emptySiblings, live, newest, type Siblings } from '../../../model/siblings.ts'
import { decodeSiblings, digestOf } from '../../../model/siblings-codec.ts'
import { wireOfAnyIds } from '../../../model/wire-version.ts'
import { emptyValueOf } from '../../vnode/value-update.ts'
import type { WriteCondition } from '../../vnode/write-condition.ts'
import { startRead } from '../reads/client-read.ts'
import type { DeleteRequest, PutRequest } from '../coordinator-protocol.ts'
import {
  answer,
  type CoordinatorContext,
  type CoordinatorState,
  receiptOf,
  type Route,
  type Taken
} from '../coordinator-state.ts'
import { refuseRequest, withPart } from '../tracing/ended-request.ts'
import type { GetConsumer } from '../reads/get-operation.ts'
import { keepTtl } from '../option-table.ts'
import { put, putAgain } from './put-operation.ts'
import type { TakenWrite, WriteBasis, WriteRequest } from './put-terms.ts'
import { askedOf, needsOf } from '../request-needs.ts'
import { isConditional, takeAgain } from '../request-route.ts'

/** How many times to recheck a condition if the key was written between the check and the write. */
const conditionTriesMax = 8

/**
 * Handles creates, touches, writes that have a condition or keep the expiry, and deletes without a context or of a mergeable value.
 * It reads from a quorum first; the result decides whether the condition holds, and is what the write has seen. The condition is
 * checked once more when the dot is minted (`conditionFault`), so only one of several concurrent writes succeeds.
 */
export function writeAfterRead(
  state: CoordinatorState,
  taken: TakenWrite,
  context: CoordinatorContext,
  triesLeft = conditionTriesMax
): void {
  const { request } = taken
  readFirst(state, taken, context, (known, exists) => {
    const isTouch = request.kind === 'put' && request.mode === 'touch'
    if (isTouch ? !exists : request.kind === 'delete' && known === emptySiblings) return answerUnchanged(state, taken, context)
    const seen = seenBy(request, known.context)
    const keeps = request.kind === 'put' && request.ttlSeconds === keepTtl
    return {
      seen,
      log: request.kind === 'delete' ? logOfDeleted(known, seen) : undefined,
      renews: isTouch ? known : undefined,
      expiresMs: keeps ? newest({ ...known, versions: live(known, context.wallMs()) })?.expiresMs : undefined,
      condition: conditionOf(request, known.context),
      changed: again => {
        if (triesLeft > 0) writeAfterRead(state, again, context, triesLeft - 1)
        else refuseRequest(request, keepsChanging, state, context, again)
      }
    }
  })
}

/** What a write replaces. @param known the context of a quorum */
function seenBy(request: WriteRequest, known: CausalContext): CausalContext {
  if (request.kind === 'put' && request.mode === 'set') return join(known, request.context ?? emptyContext)
  return request.context ?? (request.kind === 'delete' || isConditional(request) ? known : emptyContext)
}

/**
 * A set is written like a put, and replaces what this host's replica holds. If W owners hold nothing else, that is all that a
 * quorum knows. Otherwise it reads from a quorum, and is written once more.
 * @see docs/decisions/0042-set-and-touch.md
 */
export const setBasis: WriteBasis = Object.freeze<WriteBasis>({
  contested(state, taken, written, context) {
    state.figures.setsRepeated.add()
    readFirst(state, taken, context, known => ({ seen: join(known.context, written) }), true)
  }
})

/**
 * Changes a mergeable value. Reads from a quorum first, so that the reply has the whole value, and a removal finds what other
 * replicas hold. The vnode then applies the mutation to its own record (`applied`), so changes to one key don't wait for each
 * other. A put of plain JSON replaces the value, and a create sets it if there is none.
 */
export function changeValue(state: CoordinatorState, taken: Taken<PutRequest>, context: CoordinatorContext): Fault | undefined {
  const mutation = mutationIn(taken.request, taken.route)
  if (isFault(mutation)) return { ...mutation, outcome: 'refused' }
  const { mode, ttlSeconds } = taken.request
  readFirst(state, taken, context, (known, exists) => {
    if (!exists && mutation.id === undefined && isRemoval(mutation))
      return answerUnchanged(state, taken, context, mode === 'touch' ? undefined : emptyValueOf(mutation))
    const update = { mutation, known, hasEarlierHosts: state.ring!.wire < wireOfAnyIds, keepsExpiry: ttlSeconds === keepTtl }
    if (mode === 'touch') return { update, changed: again => answerUnchanged(state, again, context) }
    return { update, condition: mode === 'create' ? { kind: 'absent' } : undefined }
  })
  return undefined
}

/**
 * Reads from a quorum, checks the condition, and writes.
 * @param basisOf returns undefined if it has answered the request
 * @param hasWritten see `WriteBasis`
 */
function readFirst(
  state: CoordinatorState,
  taken: TakenWrite,
  context: CoordinatorContext,
  basisOf: (known: Siblings, exists: boolean) => WriteBasis | undefined,
  hasWritten = false
): void {
  const { request } = taken
  const outcome = hasWritten ? 'indeterminate' : 'refused'
  const consumer: GetConsumer = {
    got({ siblings, slots }) {
      const read = withPart(taken, 'read', slots)
      const known = siblings.length === 0 ? emptySiblings : decodeSiblings(siblings)
      const exists = hasValue(known, context.wallMs())
      const unmet = unmetCondition(request, exists, siblings)
      if (unmet !== undefined) return refuseRequest(request, unmet, state, context, read)
      const found = basisOf(known, exists)
      const basis = found && request.kind === 'put' && request.mode === 'set' ? { isSloppy: !slots.isStrict, ...found } : found
      if (hasWritten) return putAgain(state, read, basis!, context)
      const next = basis && takeAgain(read, state, context)
      if (next !== undefined) put(state, next, basis!, context)
    },
    refused: (why, slots) => refuseRequest(request, { ...why, outcome }, state, context, withPart(taken, 'read', slots))
  }
  const needs = needsOf(askedOf(request, 'read'), taken.route, 'read')
  if ('code' in needs) refuseRequest(request, { ...needs, outcome }, state, context, taken)
  else startRead(state, { ...taken, needs }, consumer, context)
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
  if (request.mode === 'touch') return { type, id: undefined, steps: [] }
  return isMutation ? mutationOf(request.value, type) : assignmentOf(request.value, type)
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
function answerUnchanged(
  state: CoordinatorState,
  { request, route }: TakenWrite,
  context: CoordinatorContext,
  value?: Uint8Array
): undefined {
  const epoch = state.ring?.view.epoch ?? ''
  const grade = strength(1, route.set.present, route.set.present, false)
  const receipt = request.options.receipt === true ? receiptOf(grade, 0, [], 'committed', epoch, context) : undefined
  const reply = { kind: 'written', context: emptyContext, strength: grade, answered: 0, epoch, receipt, value } as const
  answer(request.replyTo, reply, state, context)
}
