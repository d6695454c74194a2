import { assert } from '../../../model/assertion.ts'
import { covers } from '../../../model/causal-context.ts'
import { isErased } from '../../../model/deletes/erasure.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { HostRoom } from '../../../model/load/room-gauge.ts'
import { isProbeKey } from '../../../model/probe-key.ts'
import { emptySiblings, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings, outlineOf, soleStampOf } from '../../../model/versions/siblings-codec.ts'
import type { VersionVector } from '../../../model/versions/version-vector.ts'
import type { VnodeFloors } from '../deletes/vnode-floor.ts'
import { declinedCopy } from '../moves/further-copies.ts'
import type { VnodeHints } from '../repair/vnode-hints.ts'
import type { VnodeOwed } from '../repair/vnode-owed.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { Replicate, VnodeReply, Write } from '../vnode-protocol.ts'
import { Acknowledgement, refuse, stored } from './acknowledgement.ts'
import type { BusyKeys } from './busy-keys.ts'
import { mintCounts, racesCounts } from './count-minting.ts'
import { declineGrowth } from './declined-values.ts'
import { mergedBytes } from './merged-bytes.ts'
import {
  allowsFineSteps,
  isCrowded,
  mintedStampOf,
  quorumRecordOf,
  rivalStampOf,
  roomFault,
  sizeAfter,
  sizeOf,
  timeIsUp,
  withQuorumRecord,
  withVersion,
  writtenContext
} from './minting.ts'
import { updateFault } from './value-update.ts'
import type { VnodeRecords } from './vnode-records.ts'
import { conditionFault } from './write-condition.ts'

/* An owner's part in a write without votes: one vnode mints the version, and the others merge its record. */

/** The part of a vnode's state that writes use. */
export interface WritingVnode {
  readonly partition: number
  readonly floors: VnodeFloors
  readonly records: VnodeRecords
  readonly hints: VnodeHints
  readonly owed: VnodeOwed
  readonly busyKeys: BusyKeys
  /** The host's room when this vnode last got a message. */
  room: Readonly<HostRoom>
  writes: number
  /** Writes that still have to be acknowledged. */
  unsettled: number
}

type Draft = Extract<VnodeReply, { kind: 'minted' | 'crowded' }> | Fault

const crowded: Draft = Object.freeze({ kind: 'crowded' })
const beginsEpoch = fault(
  'unavailable',
  'this host has lost a write and is renewing its write identity: try again, or use another host',
  { outcome: 'refused' }
)
const readIsPurged = fault(
  'unavailable',
  'a value that this request has read was deleted and purged in the meantime: try again',
  {
    outcome: 'refused'
  }
)

/** @param isLast see `RecordStore.read` */
export function recordIn(partition: number, key: Key, context: VnodeContext, isLast = false): Uint8Array | undefined {
  const record = context.resources.store.read(partition, key, isLast)
  // A probe exercises the store like any request, but its record is never merged. Otherwise it would grow with each new epoch of
  // each host.
  return isProbeKey(key) ? undefined : record
}

/** Checks, mints and stores in one turn, so no other write comes between. It replies `minted` at once, and `stored` later. */
export function mint(state: WritingVnode, message: Write, context: VnodeContext): void {
  const { key, durability, replyTo } = message
  const before = recordIn(state.partition, key, context, true)
  // The mailbox has checked an earlier reading of the clock. If the thread froze since, the write would outrank later ones.
  if (context.now() >= context.deadlineMs) return refuse(replyTo, timeIsUp, context)
  if (message.fallbackFor !== undefined) return state.hints.mint(message, message.fallbackFor, before, state.busyKeys, context)
  const draft = draftOf(state, message, before, context)
  if ('code' in draft) return refuse(replyTo, draft, context)
  if (draft.kind === 'crowded') return context.send(replyTo, draft)
  state.writes++
  const done = new Acknowledgement(replyTo, key, state, context, stored[durability])
  if (message.owes !== undefined) state.owed.owe(key, message.owes, draft.siblings, true, message.resolver, context)
  const origin = isErased(message) ? 'merged' : 'minted'
  // If the store refuses at once, no other host knows the dot, so the write has no effect.
  if (state.records.commit({ key, before, after: draft.siblings, origin, durability }, done, context))
    context.send(replyTo, draft)
}

/** The record with the new version, or why there is none. It uses up a dot, but stores nothing. */
function draftOf(state: WritingVnode, message: Write, before: Uint8Array | undefined, context: VnodeContext): Draft {
  const { dots } = context.resources
  const local = before === undefined ? emptySiblings : decodeSiblings(before)
  // The key may have been written since the coordinator checked the condition.
  const unmet = conditionFault(message.condition, local, context.wallMs())
  if (unmet !== undefined) return unmet
  // An id that has lost a write adds each dot to the context by itself, which must not grow without end.
  if (!dots.hasNoGaps && local.context.cloud.length / 2 > limits.brokenEpochDotsMax) return beginsEpoch
  const admitted = state.floors.isAny ? admittedWrite(state, message, local) : message
  if (admitted === undefined) return readIsPurged
  if (message.counting !== undefined) return mintCounts(admitted, local, context)
  if (message.isFirst === false && racesCounts(message, local)) return crowded
  const counter = dots.next()
  const { value, contentType, expiresMs, tombstone } = message
  const modifiedMs = mintedStampOf(message, local, state.busyKeys, context)
  const sibling = { vnode: dots.vnode, counter, value, contentType, modifiedMs, expiresMs, tombstone }
  const added = withVersion(admitted, local, sibling, dots.hasNoGaps, context)
  if ('code' in added) return added
  const mayLoseToDelete = message.resolver === 'last-write-wins' && !tombstone
  const written = mayLoseToDelete ? state.floors.withPurgedRivals(message.key, added, modifiedMs) : added
  const isPlain = message.update === undefined
  assert(!isPlain || written.versions.length > 0, 'a write leaves a value or a tombstone')
  assert(!isPlain || covers(written.context, sibling.vnode, counter), 'a record has seen the write that made it')
  const siblings = encodeSiblings(written)
  const sizeBefore = sizeOf(local, before?.length ?? 0)
  const size = sizeAfter(message, written, siblings.length)
  if (isPlain && message.isFirst === false && isCrowded(sizeBefore, size)) return crowded
  const excess = isPlain ? roomFault(sizeBefore, size) : updateFault(message, written, siblings.length, before, context)
  return excess ?? { kind: 'minted', siblings, context: writtenContext(message, written, sibling) }
}

/**
 * What a write has read comes from other replicas, and may be late like any message.
 * @returns undefined if it has a value that was purged here
 */
function admittedWrite({ floors }: WritingVnode, message: Write, local: Siblings): Write | undefined {
  const known = quorumRecordOf(message)
  if (known === undefined) return message
  const taken = floors.admitRead(message.key, local, known)
  return taken === known ? message : taken && withQuorumRecord(message, taken)
}

/** Merges a record from a coordinator, a hint or a repair. Idempotent. The reply names a rival, so that a write can start over. */
export function replicate(state: WritingVnode, message: Replicate, context: VnodeContext): void {
  const before = recordIn(state.partition, message.key, context, true)
  const declined = before === undefined && message.work === 'exchange' && declinedCopy(state.partition, message.key, context)
  if (declined) return context.send(message.replyTo, declined)
  let incoming = message.siblings
  let outline = outlineOf(incoming)
  let purged: VersionVector | undefined
  if (!state.floors.admitsAll(message.key, outline.dots)) {
    const theirs = decodeSiblings(incoming)
    const taken = state.floors.admit(message.key, before, theirs, message.floor, message.replyTo, context)
    if (taken === undefined) return
    if (taken !== theirs) {
      // The sender still has versions that were purged here.
      if (taken.context !== theirs.context) purged = state.floors.vectorFor(message.key)
      incoming = encodeSiblings(taken)
      outline = outlineOf(incoming)
    }
  }
  // The incoming record is empty, so there is nothing to store.
  if (before === undefined && outline.dots.length === 0) return context.send<VnodeReply>(message.replyTo, stored.flushed)
  const merged = mergedBytes(before, incoming, message.resolver, outline, () => state.floors.vectorFor(message.key))
  const { key, durability } = message
  const isAwaited = message.work === undefined && message.isBulk !== true
  const noRoom = state.room.declinesValues && declineGrowth({ key, before, after: merged, isAwaited }, context)
  if (noRoom) return refuse(message.replyTo, noRoom, context)
  state.writes++
  if (before !== undefined && message.resolver === 'last-write-wins')
    state.busyKeys.countMerged(key, soleStampOf(merged) - soleStampOf(before), outline.hasTombstone, context.now())
  const newerMs = rivalStampOf(before, merged, incoming, message.resolver, allowsFineSteps(context))
  const isPlain = purged === undefined && newerMs === undefined
  const reply: VnodeReply = isPlain ? stored[durability] : { kind: 'stored', durability, purged, newerMs }
  const done = new Acknowledgement(message.replyTo, message.key, state, context, reply)
  if (message.owes !== undefined) state.owed.owe(key, message.owes, merged, true, message.resolver, context)
  const isRepair = message.work !== undefined
  if (merged === incoming)
    state.records.commit({ key, before, after: merged, outline, origin: 'copied', durability, isRepair }, done, context)
  else state.records.commit({ key, before, after: merged, origin: 'merged', durability, isRepair }, done, context)
}
