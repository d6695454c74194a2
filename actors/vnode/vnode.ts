import { addressOf, refTo } from '../../bus/bus.ts'
import { isErased } from '../../model/deletes/erasure.ts'
import { type Fault, fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { allowsSame, ampleRoom, type HostRoom } from '../../model/load/room-gauge.ts'
import { hasValue } from '../../model/mergeable/folded.ts'
import { isProbeKey } from '../../model/probe-key.ts'
import { emptySiblings, type Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblings, digestOf, encodeSiblings, outlineOf } from '../../model/versions/siblings-codec.ts'
import { epochOf, uidOf, type VersionVector } from '../../model/versions/version-vector.ts'
import type { Behaviour } from '../../runtime/actor.ts'
import { CorruptRecord } from '../../storage/record-store.ts'
import type { CoordinatorMessage } from '../coordinator/coordinator-protocol.ts'
import { Acknowledgement, refuse, stored } from './writes/acknowledgement.ts'
import { BulkWrites } from './writes/bulk-writes.ts'
import { declineGrowth } from './writes/declined-values.ts'
import type { NoteRepair, RepairMessage } from './repair/damage-protocol.ts'
import type { ExpiryMessage } from './deletes/expiry-protocol.ts'
import { keepExpiries } from './deletes/vnode-expiries.ts'
import { isBarred } from './barred-hosts.ts'
import type { FloorMessage, RestoreMessage, SweepMessage } from './deletes/floor-protocol.ts'
import { mergedBytes } from './writes/merged-bytes.ts'
import type { TreeMessage } from './repair/merkle-protocol.ts'
import type { OwedMessage } from './repair/owed-protocol.ts'
import type { PeekMessage } from './peek-protocol.ts'
import type { ReplicaReader } from './shared/replica-reader.ts'
import { ReplicaSpan } from './replica-span.ts'
import type { VnodeContext, VnodeResources } from './shared/store-resources.ts'
import type { StrayMessage } from './moves/stray-protocol.ts'
import { updateFault } from './writes/value-update.ts'
import { VnodeFloors } from './deletes/vnode-floor.ts'
import { VnodeSweeper } from './deletes/vnode-sweeper.ts'
import { VnodeHints } from './repair/vnode-hints.ts'
import { VnodeIntake } from './moves/vnode-intake.ts'
import { declinedCopy } from './moves/further-copies.ts'
import { takeOffer } from './moves/vnode-offer.ts'
import { VnodeOwed } from './repair/vnode-owed.ts'
import {
  futureDigest,
  type IntakeMessage,
  type Replicate,
  type VnodeMessage,
  type VnodeReply,
  type Write
} from './vnode-protocol.ts'
import { VnodeRecords } from './writes/vnode-records.ts'
import { VnodeRepair } from './repair/vnode-repair.ts'
import { markRestore } from './moves/vnode-restore.ts'
import { count, scan } from './scans/vnode-scan.ts'
import { VnodeStrays } from './moves/vnode-strays.ts'
import { VnodeTree } from './repair/vnode-tree.ts'
import { VnodeVoter } from './writes/vnode-voter.ts'
import { conditionFault } from './writes/write-condition.ts'
import {
  quorumRecordOf,
  rivalStampOf,
  mintedStampOf,
  withQuorumRecord,
  withVersion,
  writtenContext,
  isCrowded,
  roomFault,
  sizeAfter,
  sizeOf
} from './writes/minting.ts'

type Background =
  | TreeMessage
  | RepairMessage
  | FloorMessage
  | SweepMessage
  | IntakeMessage
  | StrayMessage
  | RestoreMessage
  | OwedMessage
  | ExpiryMessage

interface VnodeState {
  readonly partition: number
  readonly repair: VnodeRepair
  readonly floors: VnodeFloors
  readonly sweeper: VnodeSweeper
  readonly records: VnodeRecords
  readonly tree: VnodeTree
  readonly hints: VnodeHints
  readonly intake: VnodeIntake
  readonly strays: VnodeStrays
  readonly voter: VnodeVoter
  readonly owed: VnodeOwed
  readonly bulk: BulkWrites
  readonly reader: ReplicaReader
  /** The host's room when this vnode last got a message. */
  room: Readonly<HostRoom>
  writes: number
  /** Writes that still have to be acknowledged. */
  unsettled: number
}

const nothing = new Uint8Array(0)
const same: VnodeReply = Object.freeze({ kind: 'same' })
const crowded: VnodeReply = Object.freeze({ kind: 'crowded' })
const beginsEpoch = fault(
  'unavailable',
  'this host has lost a write and is starting a new epoch: try again, or use another host',
  { outcome: 'refused' }
)
const readIsPurged = fault('unavailable', 'a value that this request has read was deleted and purged meanwhile: try again', {
  outcome: 'refused'
})

/**
 * One replica of one partition: merges incoming records with its own, mints dots and stores the result.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 4.4
 */
export const vnode: Behaviour<VnodeState, VnodeMessage, { readonly partition: number }, VnodeResources> = {
  kind: 'vnode',

  start({ partition }, context) {
    context.resources.shared.partitions.add(partition)
    context.resources.shared.changes.open(context)
    const tree = new VnodeTree(partition, context.resources.shared.recentKeys)
    const owed = new VnodeOwed(partition, context)
    const records = new VnodeRecords(partition, tree, (key, hasTombstone) =>
      hasTombstone ? sweeper.noteTombstone(key) : sweeper.mayBeDeleted(key)
    )
    const floors = new VnodeFloors(partition, records, context)
    const sweeper: VnodeSweeper = new VnodeSweeper(partition, records, floors, context)
    const repairNote = (key: Key): NoteRepair => {
      let outcome = floors.repair(key, context)
      if (outcome === 'no-note') outcome = owed.repair(key, context)
      return outcome === 'no-note' ? context.resources.shared.changes.repair(key, context) : outcome
    }
    return {
      partition,
      records,
      tree,
      floors,
      sweeper,
      hints: new VnodeHints(partition, owed, context),
      repair: new VnodeRepair(partition, records, tree, repairNote, context),
      intake: new VnodeIntake(partition, records, floors),
      strays: new VnodeStrays(partition, records, floors, sweeper, owed, context),
      voter: new VnodeVoter(partition, records, floors, owed),
      owed,
      bulk: new BulkWrites(partition, context),
      reader: context.resources.shared.reader,
      room: ampleRoom,
      writes: 0,
      unsettled: 0
    }
  },

  receive(state, message, context) {
    if (isBarred(message, context)) return
    if (state.strays.isEvicting) state.strays.heard(message)
    if (waitsForDisk(state, message, context)) return
    followRoom(state, context)
    try {
      switch (message.kind) {
        case 'write':
          state.reader.countWrite()
          return mint(state, message, context)
        case 'replicate':
          if (message.work !== undefined && context.postpone(message.work, message)) return
          if ((message.work !== undefined || message.isBulk === true) && state.bulk.holds(message, context)) return
          if (message.work === undefined) state.reader.countWrite()
          return replicate(state, message, context)
        case 'check-room':
          return state.bulk.check(context)
        case 'read':
          return answer(state, message, context)
        case 'compare':
          return compare(state, message, context)
        case 'peek':
          return peek(state, message, context)
        case 'vote':
        case 'confirm':
          return state.voter.receive(message, context)
        case 'scan':
          return scan(state, message, context)
        case 'offer':
          return message.isDry && !context.resources.shared.ring.hasAllData
            ? refusePartial(message, context)
            : takeOffer(state, message, context)
        case 'count':
          return count(state, message, context)
        case 'inspect':
          return inspect(state, message, context)
        case 'hint':
        case 'hint-delivered':
        case 'hints-page':
        case 'hints-slice':
          return state.hints.receive(message, context)
        default:
          return maintain(state, message, context)
      }
    } catch (error) {
      if (!(error instanceof CorruptRecord)) throw error
      state.repair.met(error, message, context)
    }
  },

  undelivered(state, _reason, context) {
    state.intake.missed(context)
  },

  idle: ({ unsettled, voter }) => unsettled === 0 && voter.isIdle,

  summary: ({ partition, writes, reader, hints }) => ({
    partition,
    writes,
    reads: reader.readsOf(partition),
    hints: hints.pending
  })
}

/** @returns true if the message comes again once its record is prefetched */
function waitsForDisk({ partition }: VnodeState, message: VnodeMessage, context: VnodeContext): boolean {
  const { cold } = context.resources.shared
  return cold.isOn && 'key' in message && cold.holds(partition, message.key, message, context)
}

/** Handles the messages of background work. */
function maintain(state: VnodeState, message: Background, context: VnodeContext): void {
  switch (message.kind) {
    case 'scrub':
    case 'mark-scrub':
    case 'read-scrub-mark':
    case 'repair-record':
    case 'remind':
      return state.repair.receive(message, context)
    case 'strip':
    case 'read-purges':
    case 'guard-floor':
    case 'prepare-floor':
    case 'raise-floor':
      return state.floors.receive(message, context)
    case 'want-floor':
    case 'sweep':
    case 'sweep-slice':
      return state.sweeper.receive(message, context)
    case 'pull-page':
    case 'pull-again':
    case 'page':
    case 'failed':
    case 'take':
      return state.intake.receive(message, context)
    case 'begin-eviction':
    case 'forget-strays':
      return state.strays.receive(message, context)
    case 'open-restore':
    case 'close-restore':
    case 'keep-receipt':
    case 'list-receipts':
      return markRestore(state.partition, message, context)
    case 'owed-page':
    case 'owed-delivered':
    case 'owed-recount':
    case 'owed-slice':
      return state.owed.receive(message, context)
    case 'begin-expiries':
    case 'update-expiries':
    case 'complete-expiries':
    case 'drop-expiries':
      return keepExpiries(state.partition, message, context)
    default:
      return state.tree.receive(message, state, context)
  }
}

/** The caller does not know yet that this host is still joining, or takes it for the host that it replaces. */
function refusePartial(message: Extract<VnodeMessage, { kind: 'read' | 'compare' | 'offer' }>, context: VnodeContext): void {
  context.send<VnodeReply>(message.replyTo, { kind: 'failed', fault: partial(context) })
}

function partial({ host }: VnodeContext): Fault {
  return fault('unavailable', `${host} does not have all its data yet: use another replica`, { outcome: 'refused' })
}

/** Answers a client directly if its coordinator could not; see `PeekRequest`. */
function peek(state: VnodeState, message: PeekMessage, context: VnodeContext): void {
  const { key, slot, isDigest, needed, strength, replyTo } = message
  if (!context.resources.shared.ring.hasAllData)
    return context.send(replyTo, { kind: 'refused', fault: partial(context), epoch: '' })
  state.reader.count(state.partition)
  const record = readMerged(state, key, context)
  const digest = isDigest && record !== undefined ? digestOf(record) : 0
  const siblings = isDigest || record === undefined ? nothing : record
  context.send(replyTo, { kind: 'peeked', slot, needed, strength, digest, siblings })
}

/** @param isLast see `RecordStore.read` */
function read(state: VnodeState, key: Key, context: VnodeContext, isLast = false): Uint8Array | undefined {
  const record = context.resources.store.read(state.partition, key, isLast)
  // A probe exercises the store like any request, but its record is never merged. Otherwise it would grow with each new epoch of
  // each host.
  return isProbeKey(key) ? undefined : record
}

/** The record, merged with the hints kept here for other hosts. */
function readMerged(state: VnodeState, key: Key, context: VnodeContext): Uint8Array | undefined {
  return state.hints.withHints(key, read(state, key, context), context)
}

function recordOf(state: VnodeState, key: Key, record: Uint8Array | undefined): VnodeReply {
  const siblings = record ?? nothing
  return state.floors.isAny ? { kind: 'record', siblings, floor: state.floors.vectorFor(key) } : { kind: 'record', siblings }
}

function mint(state: VnodeState, message: Write, context: VnodeContext): void {
  const { dots } = context.resources
  const before = read(state, message.key, context, true)
  if (message.standIn !== undefined) return state.hints.mint(message, message.standIn, before, context)
  const local = before === undefined ? emptySiblings : decodeSiblings(before)
  const unmet = conditionFault(message.condition, local, context.wallMs())
  if (unmet !== undefined) return refuse(message.replyTo, unmet, context)
  if (!dots.hasNoGaps && local.context.cloud.length / 2 > limits.brokenEpochDotsMax)
    return refuse(message.replyTo, beginsEpoch, context)
  const admitted = state.floors.isAny ? admittedWrite(state, message, local) : message
  if (admitted === undefined) return refuse(message.replyTo, readIsPurged, context)
  const counter = dots.next()
  const { value, contentType, expiresMs, tombstone } = message
  const modifiedMs = isErased(message) ? message.modifiedMs : mintedStampOf(message.modifiedMs, local, message.resolver)
  const sibling = { vnode: dots.vnode, counter, value, contentType, modifiedMs, expiresMs, tombstone }
  const resolved = withVersion(admitted, local, sibling, dots.hasNoGaps, context)
  if ('code' in resolved) return refuse(message.replyTo, resolved, context)
  const siblings = encodeSiblings(resolved)
  const sizeBefore = sizeOf(local, before?.length ?? 0)
  const size = sizeAfter(message, resolved, siblings.length)
  if (message.update === undefined && message.isFirst === false && isCrowded(sizeBefore, size))
    return context.send<VnodeReply>(message.replyTo, crowded)
  const excess =
    message.update === undefined ? roomFault(sizeBefore, size) : updateFault(message, resolved, siblings.length, before, context)
  if (excess !== undefined) return refuse(message.replyTo, excess, context)
  state.writes++
  const done = new Acknowledgement(message.replyTo, message.key, state, context, stored[message.durability])
  if (message.owes !== undefined) state.owed.owe(message.key, message.owes, siblings, true, message.resolver, context)
  const { key, durability } = message
  const origin = isErased(message) ? 'merged' : 'minted'
  // If the store refuses at once, no other host knows the dot, so the write has no effect.
  if (!state.records.commit({ key, before, after: siblings, origin, durability }, done, context)) return
  context.send(message.replyTo, {
    kind: 'minted',
    siblings,
    context: writtenContext(message, resolved, sibling)
  })
}

/**
 * What a write has read comes from other replicas, and may be late like any message.
 * @returns undefined if it has a value that was purged here
 */
function admittedWrite({ floors }: VnodeState, message: Write, local: Siblings): Write | undefined {
  const known = quorumRecordOf(message)
  if (known === undefined) return message
  const taken = floors.admitRead(message.key, local, known)
  return taken === known ? message : taken && withQuorumRecord(message, taken)
}

function replicate(state: VnodeState, message: Replicate, context: VnodeContext): void {
  const before = read(state, message.key, context, true)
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
  const merged = mergedBytes(before, incoming, message.resolver, outline)
  const { key, durability } = message
  const isAwaited = message.work === undefined && message.isBulk !== true
  const noRoom = state.room.declinesValues && declineGrowth({ key, before, after: merged, isAwaited }, context)
  if (noRoom) return refuse(message.replyTo, noRoom, context)
  state.writes++
  const newerMs = rivalStampOf(before, merged, incoming, message.resolver)
  const isPlain = purged === undefined && newerMs === undefined
  const reply: VnodeReply = isPlain ? stored[durability] : { kind: 'stored', durability, purged, newerMs }
  const done = new Acknowledgement(message.replyTo, message.key, state, context, reply)
  if (message.owes !== undefined) state.owed.owe(key, message.owes, merged, true, message.resolver, context)
  const isRepair = message.work !== undefined
  if (merged === incoming)
    state.records.commit({ key, before, after: merged, outline, origin: 'copied', durability, isRepair }, done, context)
  else state.records.commit({ key, before, after: merged, origin: 'merged', durability, isRepair }, done, context)
}

/** Other hosts' writes do not pass this thread's coordinator, which has to tell those hosts when to stop. */
function followRoom(state: VnodeState, context: VnodeContext): void {
  const { room } = context.resources.shared
  if (allowsSame(state.room, room)) return
  state.room = { ...room }
  context.signal(refTo<CoordinatorMessage>(addressOf(context.thread, 'coordinator')), { kind: 'room-changed' })
}

function answer(state: VnodeState, message: Extract<VnodeMessage, { kind: 'read' }>, context: VnodeContext): void {
  if (!context.resources.shared.ring.hasAllData) return refusePartial(message, context)
  state.reader.count(state.partition)
  const span = ReplicaSpan.begin('read', message.key, context)
  const record = readMerged(state, message.key, context)
  span?.end()
  context.send(message.replyTo, recordOf(state, message.key, record))
}

function compare(state: VnodeState, message: Extract<VnodeMessage, { kind: 'compare' }>, context: VnodeContext): void {
  if (!context.resources.shared.ring.hasAllData && message.digest !== futureDigest) return refusePartial(message, context)
  state.reader.count(state.partition)
  const span = ReplicaSpan.begin('read', message.key, context)
  const record = readMerged(state, message.key, context)
  span?.end()
  const digest = record === undefined ? 0 : digestOf(record)
  context.send<VnodeReply>(message.replyTo, digest === message.digest ? same : recordOf(state, message.key, record))
}

function inspect(state: VnodeState, message: Extract<VnodeMessage, { kind: 'inspect' }>, context: VnodeContext): void {
  const record = read(state, message.key, context)
  const siblings = record === undefined ? emptySiblings : decodeSiblings(record)
  const { versions } = siblings
  const hasExpired = hasValue(siblings, 0) && !hasValue(siblings, context.wallMs())
  context.send(message.replyTo, {
    kind: 'inspected',
    found: record !== undefined,
    dots: versions.map(
      version => [`${uidOf(version.vnode)}.${state.partition}.${epochOf(version.vnode)}`, version.counter] as const
    ),
    siblings: versions.length,
    tombstone: versions.length > 0 && versions.every(version => version.tombstone),
    ...(hasExpired && { expired: true }),
    digest: record === undefined ? '' : digestOf(record).toString(16),
    bytes: record?.length ?? 0,
    hints: state.hints.inspect(message.key, context)
  })
}
