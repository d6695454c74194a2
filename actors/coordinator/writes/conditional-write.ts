import { type CausalContext, emptyContext, join } from '../../../model/causal-context.ts'
import { isOfLaterEra } from '../../../model/versions/era.ts'
import { type Fault, fault, isFault } from '../../../model/fault.ts'
import { logOfDeleted } from '../../../model/mergeable/apply.ts'
import { isMergeable } from '../../../model/mergeable/bucket-type.ts'
import { hasValue, shownVersions } from '../../../model/mergeable/folded.ts'
import { assignmentOf, isRemoval, type Mutation, mutationOf, mutationType } from '../../../model/mergeable/mutation.ts'
import { emptySiblings, newest, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, digestOf } from '../../../model/versions/siblings-codec.ts'
import { wireOfAnyIds } from '../../../model/wire-version.ts'
import { emptyValueOf } from '../../vnode/writes/value-update.ts'
import type { WriteCondition } from '../../vnode/writes/write-condition.ts'
import { startRead } from '../reads/client-read.ts'
import type { DeleteRequest, PutRequest, Strength } from '../coordinator-protocol.ts'
import {
  answer,
  type CoordinatorContext,
  type CoordinatorState,
  receiptOf,
  type Route,
  type RoutedRequest
} from '../coordinator-state.ts'
import { readEach } from '../datacenters/each-read.ts'
import { missingDatacenter } from '../datacenters/other-datacenters.ts'
import { refuseRequest, withPart } from '../tracing/ended-request.ts'
import type { GetConsumer } from '../reads/get-operation.ts'
import { keepTtl } from '../option-table.ts'
import { revivalFault } from './kept-expiry.ts'
import { put, putAgain } from './put-operation.ts'
import { expiresMsOf, type RoutedWrite, type WriteBasis, type WriteRequest } from './put-terms.ts'
import { askedOf, needsOf, readStrengthOf } from '../request-needs.ts'
import { isConditional, routeAgain } from '../request-route.ts'

/** How many times to recheck a condition if the key was written between the check and the write. */
const conditionTriesMax = 8

/** What the read before a write has found. */
interface Finding {
  readonly known: Siblings
  /** Whether the key has a value at `wallMs`. */
  readonly exists: boolean
  readonly wallMs: number
  readonly strength: Strength
  /** Only stand-ins answered, and they know nothing of the key. */
  readonly isBlind: boolean
}

/**
 * Handles creates, touches, writes that have a condition or keep the expiry, and deletes without a context or of a mergeable value.
 * It reads from a quorum first; the result decides whether the condition holds, and is what the write has seen. The condition is
 * checked once more when the dot is minted (`conditionFault`), so only one of several concurrent writes succeeds.
 */
export function writeAfterRead(
  state: CoordinatorState,
  routed: RoutedWrite,
  context: CoordinatorContext,
  triesLeft = conditionTriesMax
): void {
  const { request } = routed
  readFirst(state, routed, context, found => {
    const { known, exists } = found
    const isTouch = request.kind === 'put' && request.mode === 'touch'
    const deletesNothing = request.kind === 'delete' && request.context === undefined && known === emptySiblings
    if (isTouch ? !exists : deletesNothing) return answerUnchanged(state, routed, found, context)
    const seen = seenBy(routed, known.context)
    return {
      seen,
      log: request.kind === 'delete' ? logOfDeleted(known, seen) : undefined,
      renews: isTouch ? known : undefined,
      expiresMs: keptExpiry(request, found),
      condition: conditionOf(request, known.context),
      changed: again => {
        if (triesLeft > 0) writeAfterRead(state, again, context, triesLeft - 1)
        else refuseRequest(request, keepsChanging, state, context, again)
      }
    }
  })
}

/** @returns undefined unless the write keeps the expiry, and there is a value */
function keptExpiry(request: WriteRequest, { known, wallMs }: Finding): number | undefined {
  if (request.kind !== 'put' || request.ttlSeconds !== keepTtl) return undefined
  return newest({ ...known, versions: shownVersions(known, wallMs) })?.expiresMs
}

/** What a write replaces. @param known the context of a quorum */
function seenBy({ request, route }: RoutedWrite, known: CausalContext): CausalContext {
  const isSet =
    request.kind === 'put' && request.mode === 'set' && !(request.isSetImplied && isOfLaterEra(known, route.properties.era))
  if (isSet) return join(known, request.context ?? emptyContext)
  return request.context ?? (request.kind === 'delete' || isConditional(request) ? known : emptyContext)
}

/**
 * A set is written like a put, and replaces what this host's replica holds. If W owners hold nothing else, that is all that a
 * quorum knows. Otherwise it reads from a quorum, and is written once more.
 * @see docs/decisions/0042-set-and-touch.md
 */
export const setBasis: WriteBasis = Object.freeze<WriteBasis>({
  contested(state, routed, written, context) {
    state.figures.setsRepeated.add()
    readFirst(state, routed, context, ({ known }) => ({ seen: join(seenBy(routed, known.context), written) }), true)
  }
})

/**
 * Changes a mergeable value. Reads from a quorum first, so that the reply has the whole value, and a removal finds what other
 * replicas hold. The vnode then applies the mutation to its own record (`applied`), so changes to one key don't wait for each
 * other. A put of plain JSON replaces the value, and a create sets it if there is none.
 */
export function changeValue(
  state: CoordinatorState,
  routed: RoutedRequest<PutRequest>,
  context: CoordinatorContext
): Fault | undefined {
  const mutation = mutationIn(routed.request, routed.route)
  if (isFault(mutation)) return { ...mutation, outcome: 'refused' }
  const { mode, ttlSeconds, contentType } = routed.request
  readFirst(state, routed, context, found => {
    const { known, exists, isBlind } = found
    // A removal that finds nothing still has its id remembered, unless it is refused.
    if (!exists && isRemoval(mutation) && (mutation.id === undefined || isBlind))
      return answerUnchanged(state, routed, found, context, mode === 'touch' ? undefined : emptyValueOf(mutation))
    const update = { mutation, known, hasEarlierHosts: state.ring!.wire < wireOfAnyIds, keepsExpiry: ttlSeconds === keepTtl }
    if (mode === 'touch') return { update, changed: again => answerUnchanged(state, again, found, context) }
    // If the value expires before the vnode has its turn, a put expires with it. An operation begins a new value.
    const expiresMs = contentType === mutationType ? undefined : keptExpiry(routed.request, found)
    return { update, expiresMs, readWallMs: found.wallMs, condition: mode === 'create' ? { kind: 'absent' } : undefined }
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
  routed: RoutedWrite,
  context: CoordinatorContext,
  basisOf: (found: Finding) => WriteBasis | undefined,
  hasWritten = false
): void {
  const { request } = routed
  const outcome = hasWritten ? 'indeterminate' : 'refused'
  const consumer: GetConsumer = {
    got({ siblings, slots, hasSloppyDatacenter }) {
      const read = withPart(routed, 'read', slots)
      const known = siblings.length === 0 ? emptySiblings : decodeSiblings(siblings)
      const wallMs = context.wallMs()
      const exists = hasValue(known, wallMs)
      const isBlind = known === emptySiblings && slots.present.primaries === 0
      const unmet =
        unmetCondition(request, exists, siblings) ??
        (exists ? undefined : revivalFault(request, known, expiresMsOf(routed, context), wallMs))
      if (unmet !== undefined) return refuseRequest(request, unmet, state, context, read)
      const strength = readStrengthOf(routed.route, slots.present.needed, slots.isStrict && hasSloppyDatacenter !== true)
      const given = basisOf({ known, exists, wallMs, strength, isBlind })
      const basis = given && { read: strength, ...given }
      if (hasWritten) return putAgain(state, read, basis!, context)
      const next = basis && routeAgain(read, state, context)
      if (next !== undefined) put(state, next, basis!, context)
    },
    refused: (why, slots) => refuseRequest(request, { ...why, outcome }, state, context, withPart(routed, 'read', slots))
  }
  const needs = needsOf(askedOf(request, 'read'), routed.route, 'read')
  if ('code' in needs) return refuseRequest(request, { ...needs, outcome }, state, context, routed)
  const missing = missingDatacenter(state, request.options)
  if (missing !== undefined) return refuseRequest(request, { ...missing, outcome }, state, context, routed)
  const isEverywhere = request.options.level === 'each_quorum' && state.shipments.others.length > 0
  if (isEverywhere && request.kind === 'delete' && !isConditional(request))
    readEach(state, { ...routed, needs }, context, result => consumer.got(result, state, context))
  else startRead(state, { ...routed, needs }, consumer, context)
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

const ownersAway = fault(
  'quorum_unavailable',
  'the request depends on what the key holds, but none of its owners answered: try again when one is back',
  { needed: 1, answered: 0, outcome: 'refused' }
)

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

/**
 * Answers a write for which the read has found nothing to do. If the read was blind, there may be something, and no hint would
 * tell the owners.
 * @param value what an operation on a mergeable value returns
 */
function answerUnchanged(
  state: CoordinatorState,
  routed: RoutedWrite,
  { strength: grade, isBlind }: Finding,
  context: CoordinatorContext,
  value?: Uint8Array
): undefined {
  const { request } = routed
  const epoch = state.ring?.view.epoch ?? ''
  const receipt = request.options.receipt === true ? receiptOf(grade, 0, [], 'committed', epoch, context) : undefined
  const reply = { kind: 'written', context: emptyContext, strength: grade, answered: 0, epoch, receipt, value } as const
  if (isBlind) refuseRequest(request, ownersAway, state, context, routed)
  else answer(request.replyTo, reply, state, context)
}
