import { type CausalContext, emptyContext, join } from '../../../model/causal-context.ts'
import { isOfLaterEra } from '../../../model/versions/era.ts'
import { type Fault, fault, isFault } from '../../../model/fault.ts'
import { hexOf } from '../../../model/hex-word.ts'
import { logOfDeleted } from '../../../model/mergeable/apply.ts'
import { isMergeable } from '../../../model/mergeable/bucket-type.ts'
import { hasValue, shownVersions } from '../../../model/mergeable/folded.ts'
import { assignmentOf, isRemoval, type Mutation, mutationOf, mutationType } from '../../../model/mergeable/mutation.ts'
import { emptySiblings, newest, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, digestOf } from '../../../model/versions/siblings-codec.ts'
import { wireOfAnyIds, wireOfMemberOrder } from '../../../model/wire-version.ts'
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
import { withPart } from '../tracing/ended-request.ts'
import type { GetConsumer } from '../reads/get-operation.ts'
import type { ReplicaSlots } from '../replica-slots.ts'
import { keepTtl } from '../option-table.ts'
import { revivalFault } from './kept-expiry.ts'
import { listPut } from './put-list.ts'
import { put, putAgain } from './put-operation.ts'
import { withOutcome } from './put-rules.ts'
import { expiresMsOf, failUnasked, type RoutedWrite, type WriteBasis, type WriteRequest } from './put-terms.ts'
import { mayBeListed } from '../request-list.ts'
import { askedOf, needsOf, readStrengthOf } from '../request-needs.ts'
import { isConditional, routeAgain } from '../request-route.ts'

/** How many times to recheck a condition if the key was written between the check and the write. */
const conditionTriesMax = 8

const noRecord = new Uint8Array(0)

/** What the read before a write has found. */
interface Finding {
  readonly known: Siblings
  /** Whether the key has a value at `wallMs`. */
  readonly exists: boolean
  readonly wallMs: number
  readonly strength: Strength
  /** Only fallbacks answered, and they know nothing of the key. */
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
      read: found.strength,
      seen,
      log: request.kind === 'delete' ? logOfDeleted(known, seen) : undefined,
      renews: isTouch ? known : undefined,
      expiresMs: keptExpiry(request, found),
      condition: conditionOf(request, known.context),
      changed: again => {
        if (triesLeft > 0) writeAfterRead(state, again, context, triesLeft - 1)
        else failUnasked(again, keepsChanging, false, state, context)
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
    readFirst(
      state,
      routed,
      context,
      ({ known, strength }) => ({ read: strength, seen: join(seenBy(routed, known.context), written) }),
      true
    )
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
  if (isFault(mutation)) return withOutcome(mutation, 'preparing', false)
  const { mode, ttlSeconds, contentType, isRestore = false } = routed.request
  readFirst(state, routed, context, found => {
    const { known, exists, isBlind, strength: read } = found
    // A removal that finds nothing still has its id remembered, unless it is refused.
    // One that finds an expired value is written too, since a concurrent touch may still renew that.
    // So is one that finds a tombstone, since a read cannot tell whether that delete is on enough disks.
    const leavesNothing = () => mutation.id === undefined && (mode === 'touch' || known === emptySiblings)
    if (!exists && isRemoval(mutation) && (isBlind || leavesNothing()))
      return answerUnchanged(state, routed, found, context, mode === 'touch' ? undefined : emptyValueOf(mutation))
    const update = {
      mutation,
      known,
      hasEarlierHosts: state.ring!.wire < wireOfAnyIds,
      needsShortFingerprint: state.ring!.wire < wireOfMemberOrder,
      keepsExpiry: ttlSeconds === keepTtl,
      isRestore
    }
    if (mode === 'touch') return { read, update, changed: again => answerUnchanged(state, again, found, context) }
    // If the value expires before the vnode has its turn, a put expires with it. An operation begins a new value.
    const expiresMs = contentType === mutationType ? undefined : keptExpiry(routed.request, found)
    return { read, update, expiresMs, readWallMs: found.wallMs, condition: mode === 'create' ? { kind: 'absent' } : undefined }
  })
  return undefined
}

/**
 * Reads from a quorum, checks the condition, and writes.
 * @param basisOf returns undefined if it has answered the request
 * @param hasWritten see `PutFacts`
 */
function readFirst(
  state: CoordinatorState,
  routed: RoutedWrite,
  context: CoordinatorContext,
  basisOf: (found: Finding) => WriteBasis | undefined,
  hasWritten = false
): void {
  const { request, route } = routed
  const fail = (why: Fault, progress = routed): void => failUnasked(progress, why, hasWritten, state, context)
  const needs = needsOf(askedOf(request, 'read'), route, 'read')
  if ('code' in needs) return fail(needs)
  const missing = missingDatacenter(state, request.options)
  if (missing !== undefined) return fail(missing)

  /** @param slots undefined if a sole owner has read its record */
  const write = (record: Uint8Array, slots: ReplicaSlots | undefined, isStrict: boolean): void => {
    const read = slots === undefined ? routed : withPart(routed, 'read', slots)
    const known = record.length === 0 ? emptySiblings : decodeSiblings(record)
    const wallMs = context.wallMs()
    const exists = hasValue(known, wallMs)
    const isBlind = known === emptySiblings && slots?.present.primaries === 0
    const unmet =
      unmetCondition(request, exists, record) ??
      (exists ? undefined : revivalFault(request, known, expiresMsOf(routed, context), wallMs))
    if (unmet !== undefined) return fail(unmet, read)
    const strength = readStrengthOf(route, slots?.present.needed ?? needs.needed, isStrict)
    const basis = basisOf({ known, exists, wallMs, strength, isBlind })
    if (basis === undefined) return
    if (hasWritten) return putAgain(state, read, { sent: { restamps: 0 }, ...basis }, context)
    const next = routeAgain(read, state, context)
    if (next === undefined) return
    if (slots !== undefined || !listPut(next, basis, state, context)) put(state, next, basis, context)
  }

  const isEverywhere = request.options.level === 'each_quorum' && state.senders.others.length > 0
  const own = !isEverywhere && readsAlone(routed, state) ? state.reader.read(route.partition, request.key) : 'ask-vnode'
  if (own !== 'ask-vnode') return write(own ?? noRecord, undefined, true)
  const reading = { ...routed, needs }
  const consumer: GetConsumer = {
    got: ({ siblings, slots, hasSloppyDatacenter }) => write(siblings, slots, slots.isStrict && hasSloppyDatacenter !== true),
    refused: (why, slots) => fail(why, withPart(routed, 'read', slots))
  }
  if (isEverywhere && request.kind === 'delete' && !isConditional(request))
    readEach(state, reading, context, result => consumer.got(result, state, context))
  else startRead(state, reading, consumer, context)
}

/**
 * Whether the key has no other replica, and its record may be read at once, ahead of the writes in the vnode's mailbox. A plain
 * delete or touch asks the vnode, so that it finds a put that arrived just before it. So does a write that has lost a race.
 */
function readsAlone(routed: RoutedWrite, state: CoordinatorState): boolean {
  const { request, route, parts } = routed
  if (route.set.replicas.length > 1 || parts.length > 0 || !mayBeListed(routed, state)) return false
  return isConditional(request) || isMergeable(route.properties.type)
}

function mutationIn(request: PutRequest, { bucket, properties }: Route): Mutation | Fault {
  const { type } = properties
  const isMutation = request.contentType === mutationType
  if (!isMergeable(type)) {
    const detail = `the bucket ${bucket} holds plain values, so the only operation that it supports is {"count": n}: put the whole value, or use a bucket of another type`
    return fault('bad_request', detail)
  }
  if (request.ifMatch !== '' || (isMutation && isConditional(request))) {
    const detail = `the bucket ${bucket} holds values of type ${type}, which are merged automatically: leave out the condition`
    return fault('bad_request', detail)
  }
  if (request.mode === 'touch') return { type, id: undefined, steps: [] }
  return isMutation ? mutationOf(request.value, type) : assignmentOf(request.value, type)
}

const ownersAway = fault(
  'quorum_unavailable',
  'the request depends on the current value of the key, but none of its owners answered: try again when an owner is reachable',
  { needed: 1, answered: 0 }
)

const keepsChanging = fault(
  'precondition_failed',
  `the key changed during each of ${conditionTriesMax + 1} attempts: read it again`
)

function conditionOf(request: PutRequest | DeleteRequest, seen: CausalContext): WriteCondition | undefined {
  if (request.kind === 'put' && request.mode === 'create') return { kind: 'absent' }
  return request.ifMatch === '' ? undefined : { kind: 'unchanged', seen }
}

/** @param record what a quorum of replicas returned */
export function unmetCondition(request: PutRequest | DeleteRequest, exists: boolean, record: Uint8Array): Fault | undefined {
  if (!isConditional(request)) return undefined
  const present = exists ? hexOf(digestOf(record)) : undefined
  const figures = { outcome: 'refused', ...(present === undefined ? {} : { etag: `"${present}"` }) } as const
  if (request.kind === 'put' && request.mode === 'create' && exists)
    return fault('key_exists', 'the key already exists: to replace it, read it and write with its context', figures)
  if (request.ifMatch === '' || (exists && (request.ifMatch === '*' || request.ifMatch === present))) return undefined
  const detail = exists ? `the key has changed, and its ETag is now "${present}": read it again` : 'the key does not exist'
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
  if (isBlind) failUnasked(routed, ownersAway, false, state, context)
  else answer(request.replyTo, reply, state, context)
}
