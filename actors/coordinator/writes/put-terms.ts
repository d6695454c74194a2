import type { Ref } from '../../../bus/bus.ts'
import type { CausalContext } from '../../../model/causal-context.ts'
import type { Fault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import type { ValueUpdate } from '../../../model/mergeable/apply.ts'
import { hasValue } from '../../../model/mergeable/folded.ts'
import { isInternalKey, isProbeKey } from '../../../model/probe-key.ts'
import { quorumOf, strength, weakerOf } from '../../../model/quorum.ts'
import { unmarkedType } from '../../../model/versions/counted-versions.ts'
import type { Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, digestOf } from '../../../model/versions/siblings-codec.ts'
import { plainType, type TypedValue } from '../../../model/versions/value-coding.ts'
import { wireOfWrittenEtags } from '../../../model/wire-version.ts'
import type { Durability } from '../../../storage/record-store.ts'
import type { Replica } from '../../ring/ring-index.ts'
import { valueAfter } from '../../vnode/writes/value-update.ts'
import type { Counting, VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import type { WriteCondition } from '../../vnode/writes/write-condition.ts'
import type { Accepted, DeleteRequest, PutRequest, Strength, Written } from '../coordinator-protocol.ts'
import { answer, type CoordinatorContext, type CoordinatorState, receiptOf, type RoutedRequest } from '../coordinator-state.ts'
import { type EachDatacenter, withOtherDatacenters } from '../datacenters/other-datacenters.ts'
import { readStrengthOf } from '../request-needs.ts'
import { isLedHere } from '../request-route.ts'
import { refuseRequest } from '../tracing/ended-request.ts'
import { type PutFacts, withOutcome } from './put-rules.ts'

/*
 * What a write asks of its vnode and tells its client, in a list or in an operation of its own.
 */

export type WriteRequest = PutRequest | DeleteRequest
export type RoutedWrite = RoutedRequest<WriteRequest>
export type Minted = Extract<VnodeReply, { kind: 'minted' }>

/** What the vnode needs besides the request. */
interface WriteContent {
  /** What the new version replaces; default: the context of the request. */
  readonly seen?: CausalContext | undefined
  readonly condition?: WriteCondition | undefined
  /** Set if the request changes a mergeable value. */
  readonly update?: ValueUpdate | undefined
  /** Set if the write adds to a plain number. */
  readonly counting?: Counting | undefined
  /** What a delete keeps of a mergeable value: see `logOfDeleted`. */
  readonly log?: Uint8Array | undefined
  /** For a touch of plain values: what a quorum holds. */
  readonly renews?: Siblings | undefined
  /** Set if the key was full: see `findUnexpired`. */
  readonly unexpired?: Siblings | undefined
  /** The expiry that the write keeps; default: see `expiresMsOf`. */
  readonly expiresMs?: number | undefined
}

/** What the reply needs of the read before the write. */
interface ReadBefore {
  /** The guarantee of that read. The reply claims no more. */
  readonly read?: Strength | undefined
  /** Its time, before a mutation. The reply has the new value, even if that has expired since. */
  readonly readWallMs?: number
}

/** The two restarts that begin with a read. A write has those that its kind allows. */
interface Rereads {
  /** Carries out `rechecking`. */
  readonly changed?: ((routed: RoutedWrite) => void) | undefined
  /** Carries out `reading`. @param written the context of what the set has written so far */
  readonly contested?: (state: CoordinatorState, routed: RoutedWrite, written: CausalContext, context: CoordinatorContext) => void
}

/** Answers the requests that share a write. The write's own request is the first of them. */
export interface SharedWrite {
  /** @param reply what a single request would get */
  accept(reply: Written, minted: Minted, nowMs: number, state: CoordinatorState, context: CoordinatorContext): void
  fail(why: Fault, state: CoordinatorState, context: CoordinatorContext): void
}

/** What earlier steps of the request have found. The rules see only `factsOf` it. */
export interface WriteBasis extends WriteContent, ReadBefore, Rereads {
  /** Set if earlier attempts have sent a version: how many of them lost by their stamp, and the stamp to which the last one did. */
  readonly sent?: { readonly restamps: number; readonly rivalMs?: number }
  readonly shared?: SharedWrite
}

export const plainBasis: WriteBasis = Object.freeze({})
export const noValue: TypedValue = Object.freeze({ value: new Uint8Array(0), contentType: '' })
const updatedValue: TypedValue = Object.freeze({ ...noValue, contentType: 'application/json' })

export function factsOf({ request, route }: RoutedWrite, basis: WriteBasis): PutFacts {
  const { sent, unexpired, counting, renews, changed, contested } = basis
  const isClear = request.kind === 'delete' && request.clears !== undefined
  return {
    hasWritten: sent !== undefined,
    hasMadeRoom: (unexpired ?? counting) !== undefined,
    restamps: sent?.restamps ?? 0,
    mayRecheck: changed !== undefined,
    mustWin: route.properties.resolver === 'last-write-wins' && renews === undefined && !isClear,
    isUnreadSet: contested !== undefined
  }
}

/** Fails a write that is still `preparing`. @param hasWritten see `PutFacts` */
export function failUnasked(
  routed: RoutedWrite,
  why: Fault,
  hasWritten: boolean,
  state: CoordinatorState,
  context: CoordinatorContext
): void {
  refuseRequest(routed.request, withOutcome(why, 'preparing', hasWritten), state, context, routed)
}

export function durabilityOf({ request, route, needs }: RoutedWrite): Durability {
  return needs.durable > 0 ? 'flushed' : (request.options.durability ?? route.properties.durability)
}

/** The message for the vnode that mints. @param fallbackFor uid of the owner for which this host is a fallback */
export function writeOf(
  routed: RoutedWrite,
  { seen, condition, update, counting, log, sent, renews, unexpired, expiresMs }: WriteBasis,
  fallbackFor: number | undefined,
  replyTo: Ref<VnodeReply>,
  state: CoordinatorState,
  context: CoordinatorContext
): VnodeMessage {
  const { request, route } = routed
  const { compression, resolver, era } = route.properties
  const tombstone = request.kind === 'delete'
  const stored =
    tombstone || (renews ?? counting) !== undefined
      ? noValue
      : update === undefined
        ? state.compression.toStore(unmarked(request), compression, context)
        : updatedValue
  return {
    kind: 'write',
    key: request.key,
    value: log ?? stored.value,
    contentType: stored.contentType,
    tombstone,
    context: update === undefined ? (seen ?? request.context) : undefined,
    condition,
    update,
    counting,
    replacesAll: !tombstone && (request.mode === 'set' || counting !== undefined),
    isSetImplied: !tombstone && request.isSetImplied,
    era,
    renews,
    unexpired,
    modifiedMs: context.wallMs(),
    rivalMs: sent?.rivalMs,
    clears: tombstone ? request.clears : undefined,
    isFirst: sent !== undefined || isLedHere(state, request, route, context),
    expiresMs: expiresMs ?? expiresMsOf(routed, context),
    owes: isProbeKey(request.key) ? undefined : state.senders.tags,
    resolver,
    durability: durabilityOf(routed),
    fallbackFor,
    replyTo
  }
}

function unmarked(given: TypedValue): TypedValue {
  const contentType = unmarkedType(given.contentType)
  return contentType === given.contentType ? given : { value: given.value, contentType }
}

/** A time to live of `limits.ttlSecondsMax` means that the value never expires, even if the bucket has a time to live. */
export function expiresMsOf({ request, route }: RoutedRequest, context: CoordinatorContext): number {
  if (request.kind !== 'put') return 0
  const ttlSeconds = request.ttlSeconds > 0 ? request.ttlSeconds : route.properties.ttl
  return ttlSeconds === 0 || ttlSeconds >= limits.ttlSecondsMax
    ? 0
    : context.wallMs() + Math.max(1, Math.round(ttlSeconds * 1000))
}

/** The quorum of a write. */
interface WriteQuorum {
  readonly answered: number
  /** Set if the client wants a receipt. */
  readonly acks: readonly Replica[] | undefined
  readonly isStrict: boolean
  readonly others?: EachDatacenter | undefined
}

/** Answers a write that has its quorum, counts it, and tells the event publisher. */
export function acceptWrite(
  routed: RoutedWrite,
  { update, renews, contested, read = 'strong', readWallMs, shared }: WriteBasis,
  minted: Minted,
  { answered, acks, isStrict, others }: WriteQuorum,
  nowMs: number,
  state: CoordinatorState,
  context: CoordinatorContext
): void {
  const { request, route, needs } = routed
  const { siblings, context: written } = minted
  const { view, wire } = state.ring!
  const { present } = route.set
  const grade = weakerOf(
    // The acknowledgements of a set take the place of its read.
    contested === undefined ? read : readStrengthOf(route, needs.needed, isStrict),
    strength(route.properties.r || quorumOf(present), needs.needed, present, !isStrict)
  )
  const isTouch = request.kind === 'put' && request.mode === 'touch'
  const isMutation = update !== undefined && !isTouch
  const record = request.kind === 'delete' || isMutation ? decodeSiblings(siblings) : undefined
  const isGone = record !== undefined && !hasValue(record, context.wallMs())
  const receipt = acks && receiptOf(grade, needs.needed, acks, durabilityOf(routed), view.epoch, context)
  const reply: Written = {
    kind: 'written',
    context: written,
    strength: grade,
    answered,
    epoch: view.epoch,
    receipt: receipt && withOtherDatacenters(receipt, others),
    value: isMutation ? valueAfter(update, record!, readWallMs ?? context.wallMs()) : undefined,
    // A read finds the same digest, unless another replica has a version that this host lacks.
    digest: isGone || wire < wireOfWrittenEtags ? undefined : digestOf(siblings)
  }
  if (shared !== undefined) return shared.accept(reply, minted, nowMs, state, context)
  answer(request.replyTo, reply, state, context)
  const { contentType } = request.kind === 'delete' ? noValue : update === undefined ? request : updatedValue
  const renewedType = renews?.versions.findLast(({ tombstone }) => !tombstone)?.contentType
  noteAccepted(
    routed,
    renewedType === undefined ? unmarkedType(contentType) : unmarkedType(plainType(renewedType)),
    written,
    nowMs,
    state,
    context
  )
}

/** Counts an acknowledged write, and tells the event publisher. */
export function noteAccepted(
  { request, startedMs }: RoutedWrite,
  contentType: string,
  written: CausalContext,
  nowMs: number,
  state: CoordinatorState,
  context: CoordinatorContext
): void {
  if (isInternalKey(request.key)) return
  state.figures.put.record((nowMs - startedMs) / 1000)
  if (request.kind === 'delete') state.figures.deleted.add()
  if (state.door === undefined) return
  context.send<Accepted>(state.door, {
    kind: 'accepted',
    key: request.key,
    operation: request.kind,
    contentType,
    context: written
  })
}
