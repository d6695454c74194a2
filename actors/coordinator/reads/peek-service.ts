import type { Ref } from '../../../bus/bus.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import { quorumOf, strength } from '../../../model/quorum.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { isDataThreadOf, wantsRepair } from '../../ring/ring-view.ts'
import { ReplicaSpan } from '../../vnode/replica-span.ts'
import type { Peeked, PeekReply } from '../../vnode/peek-protocol.ts'
import type { PeekListRequest, PeekRequest, StoreRequest } from '../coordinator-protocol.ts'
import { type CoordinatorContext, type CoordinatorState, refuse } from '../coordinator-state.ts'
import { requestFault, routeBy } from '../request-route.ts'
import { needsOf } from '../request-needs.ts'

const ringChanged = Object.freeze(
  fault('unavailable', 'the ring has changed, or this host does not own the key: ask a coordinator', {
    outcome: 'refused'
  })
)
const needsRepair = Object.freeze(
  fault('unavailable', 'an owner was unreachable recently and may need repair: ask a coordinator', { outcome: 'refused' })
)
const isMoving = Object.freeze(
  fault('unavailable', 'the key is moving to other owners: ask a coordinator', { outcome: 'refused' })
)
const needsVote = Object.freeze(
  fault(
    'unavailable',
    'a read from a consistent bucket needs a vote among the key’s owners: send the request to the first owner',
    {
      outcome: 'refused',
      takesVotes: true
    }
  )
)
const nothing = new Uint8Array(0)
/** Limit on the records in one message, in bytes. A longer list is sent in several messages. */
const listBytesMax = 64 * 1024

/**
 * Tells a client that queries the owners itself what this host's replica holds, without starting an operation. Repair, fallbacks
 * and owners that were away recently are left to a coordinator.
 */
export function servePeek(state: CoordinatorState, request: PeekRequest, context: CoordinatorContext): void {
  const span = ReplicaSpan.begin('read', request.key, context)
  const answer = state.admission.refuseIfLate(context) ?? answerOf(state, request, context)
  if (answer === undefined) return
  span?.end('code' in answer ? answer : undefined)
  if ('code' in answer) refuse(request.replyTo, answer, state, context)
  else context.send(request.replyTo, answer)
}

export function servePeekList(state: CoordinatorState, message: PeekListRequest, context: CoordinatorContext): void {
  const { options, epoch, asked } = message
  const replyTo = message.replyTo as Ref<PeekReply>
  const late = state.admission.refuseIfLate(context)
  let answers: { number: number; peeked: Peeked }[] = []
  let bytes = 0
  for (const { key, slot, isDigest, number } of asked) {
    const replyToOne = { address: replyTo.address, correlation: number, incarnation: replyTo.incarnation }
    const request: PeekRequest = { kind: 'peek', key, options, slot, isDigest, epoch, replyTo: replyToOne }
    // A cold key leaves the list, so that the others need not wait for it.
    if (late === undefined && coldPartitionOf(state, key, context) !== undefined) {
      context.send(context.self, request, budgetLeft(context))
      continue
    }
    const answer = late ?? answerOf(state, request, context)
    if (answer === undefined) continue
    if ('code' in answer) refuse(replyToOne, answer, state, context)
    else {
      answers.push({ number, peeked: answer })
      bytes += answer.siblings.length
      if (bytes < listBytesMax) continue
      context.send(message.replyTo, { kind: 'peeked-list', answers })
      answers = []
      bytes = 0
    }
  }
  if (answers.length > 0) context.send(message.replyTo, { kind: 'peeked-list', answers })
}

/** @returns true if the request comes again once this host's record is prefetched */
export function waitsForDisk(state: CoordinatorState, request: StoreRequest | PeekRequest, context: CoordinatorContext): boolean {
  const partition = coldPartitionOf(state, request.key, context)
  return partition !== undefined && context.resources.shared.cold.holds(partition, request.key, request, context)
}

/** @returns undefined unless this thread owns the key, and its record is cold */
function coldPartitionOf(state: CoordinatorState, key: Key, context: CoordinatorContext): number | undefined {
  const { cold } = context.resources.shared
  if (!cold.isOn || state.ring === undefined) return undefined
  const { partition, set } = routeBy(state.ring, state, key)
  const self = set.replicas[set.selfSlot]
  return self !== undefined && isDataThreadOf(self.host, partition, context.thread) && cold.isCold(partition, key)
    ? partition
    : undefined
}

function budgetLeft(context: CoordinatorContext): number {
  return context.deadlineMs === Number.POSITIVE_INFINITY ? 0 : Math.max(1, context.deadlineMs - context.now())
}

/** @returns undefined if the vnode answers */
function answerOf(state: CoordinatorState, request: PeekRequest, context: CoordinatorContext): Peeked | Fault | undefined {
  const { key, slot, isDigest, replyTo } = request
  const refusal = requestFault(request, state, context)
  if (refusal !== undefined) return refusal
  const view = state.ring?.view
  if (state.ring === undefined || view === undefined) return ringChanged
  const route = routeBy(state.ring, state, key)
  const { partition, set, properties } = route
  // Only a vote tells whether a value is the latest.
  if (properties.type === 'consistent') return needsVote
  if (view.epoch !== request.epoch) return ringChanged
  const self = set.replicas[set.selfSlot]
  if (self?.isPresent !== true || !isDataThreadOf(self.host, partition, context.thread)) return ringChanged
  if (set.groups.length > 0) return isMoving
  for (const replica of set.replicas) if (wantsRepair(replica.host)) return needsRepair
  // Only one of the replicas asked counts the get towards the bucket's rate.
  const excess = isDigest
    ? undefined
    : (state.limits.charge(request, properties, context) ?? state.admission.excess(request, state))
  if (excess !== undefined) return excess
  // Only a coordinator can read from several datacenters.
  if (request.options.level === 'each_quorum' && state.senders.others.length > 0) return ringChanged
  const needs = needsOf(request.options, route, 'read')
  if ('code' in needs) return needs
  const { needed } = needs
  const w = properties.w === 0 ? quorumOf(set.present) : properties.w
  const grade = strength(needed, w, set.present, false)
  state.figures.peeked.add()
  // Count the get only once: the replicas that send just a digest serve the same get.
  if (!isDigest) {
    state.figures.directGets.add()
    state.figures.buckets.count(route.bucket)
    context.resources.shared.loads.note(route.bucket, key)
  }
  const record = state.reader.read(partition, key)
  if (record === 'ask-vnode') {
    state.limits.peeked(replyTo, 0)
    context.send(self.vnode, { kind: 'peek', key, slot, isDigest, needed, strength: grade, replyTo }, budgetLeft(context))
    return undefined
  }
  const digest = isDigest && record !== undefined ? digestOf(record) : 0
  const siblings = isDigest || record === undefined ? nothing : record
  state.limits.peeked(replyTo, siblings.length)
  return { kind: 'peeked', slot, needed, strength: grade, digest, siblings, takesLists: true }
}
