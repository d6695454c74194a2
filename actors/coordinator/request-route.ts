import { threadAddressOf } from '../../bus/bus.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { bucketFault, bucketOf, type Key, keyFault, keyLengthOf, partitionOf, positionOf, pairTooLarge } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { isMergeable } from '../../model/mergeable/bucket-type.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import { isInternalKey, isProbeKey } from '../../model/probe-key.ts'
import { isDeflated } from '../../model/versions/value-coding.ts'
import { propertiesOf } from '../ring/bucket-table.ts'
import type { PeekRequest, PutRequest, StoreRequest } from './coordinator-protocol.ts'
import type { CoordinatorContext, CoordinatorState, KeysBucket, Route, RoutedRequest } from './coordinator-state.ts'
import { refuseRequest } from './tracing/ended-request.ts'
import { needsOf } from './request-needs.ts'
import type { Replica, RingIndex } from '../ring/ring-index.ts'
import { dataThreadOf, type HostView, isDataThreadOf, startsOrStops } from '../ring/ring-view.ts'
import { passesLimits } from './admission/job-exemptions.ts'

export const hopsMax = 2

const noRing = fault('unavailable', 'this host does not know the ring yet: try again', { outcome: 'refused' })

/**
 * Decides where a request is served, and forwards it if that is not here.
 * @param deadlineMs deadline of the request; needed if it is not the message being handled
 * @returns undefined if the request was forwarded
 */
export function routeOf(
  state: CoordinatorState,
  request: StoreRequest,
  context: CoordinatorContext,
  deadlineMs = context.deadlineMs
): Route | Fault | undefined {
  const refusal = requestFault(request, state, context)
  if (refusal !== undefined || state.ring === undefined) return refusal ?? noRing
  const route = routeBy(state.ring, state, request.key)
  const place = placeOf(state, request, route, context)
  // If no host can take the request, the operation refuses it, with figures.
  const isMine = place === undefined || (place.isSelf && isDataThreadOf(place.host, route.partition, context.thread))
  return isMine ? route : passOn(state, request, route, place, deadlineMs, context)
}

/**
 * Routes a request for its next step, since the ring may have changed.
 * @returns undefined if the request was forwarded or refused
 */
export function routeAgain<R extends StoreRequest>(
  routed: RoutedRequest<R>,
  state: CoordinatorState,
  context: CoordinatorContext
): RoutedRequest<R> | undefined {
  const { request } = routed
  if (state.ring?.view === routed.route.view) return routed
  const route = routeOf(state, request, context, routed.deadlineMs)
  if (route === undefined) return undefined
  const needs = 'code' in route ? route : needsOf(request.options, route, request.kind === 'get' ? 'read' : 'write')
  if (!('code' in needs)) return { ...routed, route: route as Route, needs }
  refuseRequest(request, needs, state, context, routed)
  return undefined
}

/** The key's replicas in this ring, and its bucket's properties. */
export function routeBy(ring: RingIndex, state: CoordinatorState, key: Key): Route {
  const position = positionOf(key)
  const partition = partitionOf(position, ring.view.partitions)
  const { name: bucket, properties } = bucketIn(state, key)
  const route = { position, partition, bucket, set: ring.replicasOf(partition, properties), properties, view: ring.view }
  return isProbeKey(key) ? probeRouteOf(route) : route
}

/** Most requests are for the same bucket as the one before. */
function bucketIn(state: CoordinatorState, key: Key): KeysBucket {
  if (state.lastBucket !== undefined && key.startsWith(state.lastBucket.prefix)) return state.lastBucket
  const name = bucketOf(key)
  const properties = propertiesOf(state.buckets, name, state.defaults)
  return (state.lastBucket = { prefix: `${name}\0`, name, fault: bucketFault(name), properties })
}

/**
 * A probe asks only the owners of its key. A fallback would keep a hint for each missing owner, and so hide that the owners have
 * no quorum. Hosts of an earlier release merge siblings, so the bucket of probes uses last-write-wins.
 */
function probeRouteOf(route: Route): Route {
  const { replicas, present, groups, selfSlot } = route.set
  return {
    ...route,
    set: { replicas, present, groups, selfSlot, mayFallBack: false, fallbacks: [] },
    properties: { ...route.properties, resolver: 'last-write-wins', ttl: 0, durability: 'flushed', rate: 0, compression: 'none' }
  }
}

export function requestFault(
  request: StoreRequest | PeekRequest,
  state: CoordinatorState,
  context: CoordinatorContext
): Fault | undefined {
  // Only hosts send these: HTTP, NATS and the client accept no key without a valid bucket.
  if (isInternalKey(request.key)) return undefined
  const refusal = bucketIn(state, request.key).fault ?? keyFault(keyLengthOf(request.key))
  if (refusal !== undefined || request.kind !== 'put') return refusal
  const limit = context.resources.settings.pairBytesMax
  const size = keyLengthOf(request.key) + request.value.length
  if (size > limit && !request.isRestore && !passesLimits(request, bucketIn(state, request.key).properties, state))
    return pairTooLarge(size, limit)
  if (request.contentType.length > limits.contentTypeCharactersMax) {
    const detail = `the content type is ${request.contentType.length} characters, over the limit of ${limits.contentTypeCharactersMax}: shorten it`
    return fault('bad_request', detail, { limit: limits.contentTypeCharactersMax, size: request.contentType.length })
  }
  const misuse = request.mode === 'put' ? undefined : misuseOf(request)
  if (misuse !== undefined) return fault('bad_request', misuse, { outcome: 'refused' })
  // The doors refuse such types. If one were stored, it would be mistaken for the compression mark, and the value could not be
  // read.
  return isDeflated(request.contentType) && request.contentType !== mutationType
    ? fault('bad_request', 'the content type starts with a control character: remove it')
    : undefined
}

/** What a set or touch would have to ignore. */
function misuseOf({ mode, context, isContextImplied, ttlSeconds, value }: PutRequest): string | undefined {
  const hasContext = context !== undefined && isContextImplied !== true
  if (mode === 'set' && hasContext) return 'a set replaces all values, so it takes no context: remove the context, or use a put'
  if (mode !== 'touch') return undefined
  if (ttlSeconds <= 0) return 'a touch needs a ttl: specify the time to live in seconds, or 0 if the value should never expire'
  return hasContext || value.length > 0 ? 'a touch changes only the expiry: send neither a value nor a context' : undefined
}

/** Whether the write has a condition on the current value. */
export function isConditional(request: StoreRequest): boolean {
  return request.kind !== 'get' && (request.ifMatch !== '' || (request.kind === 'put' && request.mode === 'create'))
}

/**
 * Chooses the host that coordinates. Any owner can, so this host does if it is one; otherwise the first reachable owner does. If
 * no owner is reachable, a fallback does, preferably this host. Counts and writes with a condition always go to the first host
 * in that order, so that one vnode decides between them. So do all requests of consistent buckets, which take the fewest round
 * trips if one host decides. A fallback cannot coordinate those, nor counts.
 * @returns undefined if no host can
 */
function placeOf(state: CoordinatorState, request: StoreRequest, route: Route, context: CoordinatorContext): Replica | undefined {
  const { set, properties } = route
  const isConsistent = properties.type === 'consistent'
  const isCount = request.kind === 'put' && request.contentType === mutationType && !isMergeable(properties.type)
  const isDecidedByFirst = (isConsistent || isCount || isConditional(request)) && request.hops < hopsMax
  const self = set.replicas[set.selfSlot]
  const passesWrite =
    self !== undefined && isSpared(self.host, request, route) && request.kind !== 'get' && request.hops < hopsMax
  if (self?.isPresent === true && !isDecidedByFirst && !passesWrite) return self
  const owner = firstOwnerOf(state, request, route, context)
  if (owner !== undefined || isConsistent || isCount || request.options.sloppy === false || !set.mayFallBack) return owner
  return (isDecidedByFirst ? undefined : set.fallbacks.find(replica => replica.isSelf)) ?? set.fallbacks[0]
}

/**
 * Whether other owners should coordinate in place of a degraded host. Votes wait for its disk, and a counter's total that it
 * continued would outlast a clear, which leaves it out. Other writes stay while it has room, since each change of their first
 * owner can let two conditions succeed.
 */
function isSpared({ isBypassed, degraded }: HostView, request: StoreRequest, { properties: { type } }: Route): boolean {
  if (isBypassed !== true) return false
  return type === 'consistent' || degraded?.isFull === true || (isMergeable(type) && !isConditional(request))
}

/** The first owner that can be reached, as far as the ring and the bus know. Hosts that start, stop or are spared come last. */
function firstOwnerOf(
  state: CoordinatorState,
  request: StoreRequest,
  route: Route,
  context: CoordinatorContext
): Replica | undefined {
  const { set, partition } = route
  let aside: Replica | undefined
  let silent: Replica | undefined
  for (const replica of set.replicas) {
    if (!replica.isPresent || !replica.isReachable) continue
    const { host, isSelf } = replica
    const maybeSilent = !isSelf && state.silent.isAny
    if (maybeSilent && state.silent.has(threadAddressOf(host.name, dataThreadOf(host, partition)), context.now()))
      silent ??= replica
    else if (startsOrStops(host) || isSpared(host, request, route)) aside ??= replica
    else return replica
  }
  return aside ?? silent
}

/** Whether this host is the first reachable owner of the key, or has to act as if it were. */
export function isLedHere(state: CoordinatorState, request: StoreRequest, route: Route, context: CoordinatorContext): boolean {
  return request.hops >= hopsMax || (firstOwnerOf(state, request, route, context)?.isSelf ?? true)
}

/** Forwards a write for which `isLedHere` is false. */
export function passToFirst(routed: RoutedRequest, state: CoordinatorState, context: CoordinatorContext): void {
  const { request, route, deadlineMs } = routed
  const first = firstOwnerOf(state, request, route, context)
  const why =
    first === undefined
      ? fault('unavailable', 'no owner of the key can be reached: try again', { outcome: 'refused' })
      : passOn(state, request, route, first, deadlineMs, context)
  if (why !== undefined) refuseRequest(request, why, state, context, routed)
}

/** @returns a fault if the request may not be forwarded again */
function passOn(
  state: CoordinatorState,
  request: StoreRequest,
  { partition, properties }: Route,
  place: Replica,
  deadlineMs: number,
  context: CoordinatorContext
): Fault | undefined {
  if (request.hops >= hopsMax) {
    const detail = 'hosts disagree on the owners of the key because the ring is changing: try again'
    return fault('unavailable', detail, { outcome: 'refused' })
  }
  const nowMs = context.now()
  const late = request.kind === 'get' ? undefined : state.lateWrites.refusal(deadlineMs, nowMs, context)
  if (late !== undefined) return late
  state.figures.forwarded.add()
  const budgetMs = deadlineMs === Number.POSITIVE_INFINITY ? 0 : Math.max(Number.MIN_VALUE, deadlineMs - nowMs)
  // The next host applies the bucket's `writes` by itself.
  const asked = request.kind === 'put' && request.isSetImplied ? { ...request, mode: 'put' as const } : request
  // The next owner may not know yet that this host is degraded, and must not send a vote back.
  const isLastHop = properties.type === 'consistent' && !place.isSelf && state.ring!.self?.isBypassed === true
  const hops = isLastHop ? hopsMax : request.hops + 1
  context.send(state.ring!.coordinatorOf(place.host, partition), { ...asked, hops }, budgetMs)
  return undefined
}
