import { type CausalContext, emptyContext, join } from '../../model/causal-context.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { ValueUpdate } from '../../model/mergeable/apply.ts'
import { isProbeKey } from '../../model/probe-key.ts'
import { quorumOf, strength } from '../../model/quorum.ts'
import type { Compression, TypedValue } from '../../model/value-coding.ts'
import { otherDatacentersOf, missingDatacenter } from './other-datacenters.ts'
import type { WriteCondition } from '../vnode/write-condition.ts'
import type { DeleteRequest, PutRequest } from './coordinator-protocol.ts'
import { begin, type CoordinatorContext, type CoordinatorState } from './coordinator-state.ts'
import { refuseRequest } from './ended-request.ts'
import type { RequestCourse } from './kept-request.ts'
import { ClientCountedPut, isClientCounted } from './client-counted-put.ts'
import { PutOperation } from './put-operation.ts'
import type { PutDetours } from './put-terms.ts'
import { fallbackAtOf, groupNeedsOf, needsOf } from './request-needs.ts'
import { traceOf } from './request-trace.ts'
import { isLedHere, passToFirst, type Route, routeBy } from './request-route.ts'

/** What was known when the write was planned. */
export interface WriteBasis {
  /** What the new version replaces. */
  readonly seen: CausalContext | undefined
  readonly deadlineMs: number
  readonly condition?: WriteCondition | undefined
  /** Set if the request changes a mergeable value. */
  readonly update?: ValueUpdate | undefined
  /** What a delete keeps of a mergeable value: see `logOfDeleted`. */
  readonly log?: Uint8Array | undefined
  readonly changed?: PutDetours['changed']
  /** Set if the write was stamped before, and lost to a version with this stamp. */
  readonly after?: { readonly newerMs: number; readonly triesLeft: number }
  /** What the request did before this write. */
  readonly course?: RequestCourse
}

/** How many times a write may get a later stamp because an owner has a newer version. */
const stampTriesMax = 4

/** Starts the operation that answers a write. Permissions and limits were checked before. */
export function put(
  state: CoordinatorState,
  request: PutRequest | DeleteRequest,
  basis: WriteBasis,
  route: Route,
  context: CoordinatorContext
): void {
  const { set, properties } = route
  const { options } = request
  const { seen, condition, update, after, deadlineMs, course } = basis
  const quorum = needsOf(options, route, 'write')
  if ('code' in quorum) return refuseRequest(request, quorum, state, context, course)
  const missing = missingDatacenter(state, options)
  if (missing !== undefined) return refuseRequest(request, { ...missing, outcome: 'refused' }, state, context, course)
  const ttlSeconds = request.kind === 'put' && request.ttlSeconds > 0 ? request.ttlSeconds : properties.ttl
  const r = properties.r === 0 ? quorumOf(set.present) : properties.r
  const startedMs = context.now()
  const stored = valueToStore(request, basis, properties.compression, state, context)
  const operation = new PutOperation({
    id: state.nextOperation++,
    key: request.key,
    value: stored.value,
    contentType: stored.contentType,
    tombstone: request.kind === 'delete',
    seen,
    condition,
    update,
    modifiedMs: Math.max(context.wallMs(), (after?.newerMs ?? -1) + 1),
    isFirst: isLedHere(state, request, route, context),
    detours: detoursOf(request, basis, route),
    expiresMs: request.kind === 'put' ? expiresMsOf(ttlSeconds, context) : 0,
    set,
    needed: quorum.needed,
    groups: groupNeedsOf(options, options.sloppy !== false, route, 'write'),
    primariesNeeded: quorum.primaries,
    durableNeeded: quorum.durable,
    durability: quorum.durable > 0 ? 'flushed' : (options.durability ?? properties.durability),
    resolver: properties.resolver,
    readsNeeded: r,
    isSloppy: options.sloppy !== false,
    wantsReceipt: options.receipt === true,
    direct:
      after === undefined && update === undefined && isClientCounted(request, set, quorum.needed, deadlineMs - startedMs)
        ? directPut(state, request, route, quorum.needed, r)
        : undefined,
    others: isProbeKey(request.key) ? undefined : otherDatacentersOf(state, route.partition, options),
    deadlineMs,
    startedMs,
    course,
    ageMs: course === undefined ? state.admission.ageMs(request, context) : 0,
    queuedMs: state.admission.queuedMs,
    trace: course === undefined ? traceOf(request, state.nextOperation, context) : course.trace,
    replyTo: request.replyTo
  })
  begin(operation, state, context)
  if (set.mayFallBack || set.groups.length > 0) state.wheel.add(operation.id, fallbackAtOf(startedMs, deadlineMs), startedMs)
  operation.start(state, context)
}

function detoursOf(request: PutRequest | DeleteRequest, basis: WriteBasis, route: Route): PutDetours {
  const { seen, changed, after, deadlineMs } = basis
  const triesLeft = after?.triesLeft ?? stampTriesMax
  return {
    changed,
    crowded: (state, context) => passToFirst(state, request, route, deadlineMs, context),
    outstamped:
      route.properties.resolver !== 'last-write-wins' || triesLeft === 0
        ? undefined
        : (newerMs, written, state, context, course) => {
            const next = { newerMs, triesLeft: triesLeft - 1 }
            const basis = { seen: join(seen ?? emptyContext, written), deadlineMs, after: next, course }
            put(state, request, basis, renewedRoute(state, request.key, route), context)
          }
  }
}

/** The route in the present ring. The earlier one stays if this host may no longer mint, since a version has been sent already. */
function renewedRoute(state: CoordinatorState, key: Key, route: Route): Route {
  const renewed = routeBy(state.ring!, state, key)
  return renewed.set.replicas[renewed.set.selfSlot]?.isPresent === true ? renewed : route
}

function directPut(
  state: CoordinatorState,
  { replyTo }: PutRequest | DeleteRequest,
  { set, view }: Route,
  needed: number,
  r: number
): ClientCountedPut {
  const grade = strength(r, needed, set.present, false)
  const direct = new ClientCountedPut({ replyTo, needed, asked: set.present, strength: grade, epoch: view.epoch })
  state.directPuts.keep(direct)
  state.figures.direct.add()
  return direct
}

const noValue: TypedValue = Object.freeze({ value: new Uint8Array(0), contentType: '' })
const updatedValue: TypedValue = Object.freeze({ ...noValue, contentType: 'application/json' })

function valueToStore(
  request: PutRequest | DeleteRequest,
  { update, log }: WriteBasis,
  compression: Compression | undefined,
  state: CoordinatorState,
  context: CoordinatorContext
): TypedValue {
  if (request.kind === 'delete') return log === undefined ? noValue : { ...noValue, value: log }
  return update === undefined ? state.compression.toStore(request, compression, context) : updatedValue
}

/** A time to live of `limits.ttlSecondsMax` means that the value never expires, even if the bucket has a time to live. */
export function expiresMsOf(ttlSeconds: number, context: CoordinatorContext): number {
  return ttlSeconds === 0 || ttlSeconds >= limits.ttlSecondsMax ? 0 : context.wallMs() + ttlSeconds * 1000
}
