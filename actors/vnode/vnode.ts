import { addressOf, refTo } from '../../bus/bus.ts'
import { type Fault, fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { allowsSame, ampleRoom } from '../../model/load/room-gauge.ts'
import { hasValue } from '../../model/mergeable/folded.ts'
import { emptySiblings } from '../../model/versions/siblings.ts'
import { decodeSiblings, digestOf } from '../../model/versions/siblings-codec.ts'
import { epochOf, uidOf } from '../../model/versions/version-vector.ts'
import type { Behaviour } from '../../runtime/actor.ts'
import { CorruptRecord } from '../../storage/record-store.ts'
import type { CoordinatorMessage } from '../coordinator/coordinator-protocol.ts'
import { BulkWrites } from './writes/bulk-writes.ts'
import { BusyKeys } from './writes/busy-keys.ts'
import type { NoteRepair, RepairMessage } from './repair/damage-protocol.ts'
import type { ExpiryMessage } from './deletes/expiry-protocol.ts'
import { keepExpiries } from './deletes/vnode-expiries.ts'
import { isBarred } from './barred-hosts.ts'
import type { FloorMessage, RestoreMessage, SweepMessage } from './deletes/floor-protocol.ts'
import type { TreeMessage } from './repair/merkle-protocol.ts'
import type { OwedMessage } from './repair/owed-protocol.ts'
import type { PeekMessage } from './peek-protocol.ts'
import type { ReplicaReader } from './shared/replica-reader.ts'
import { ReplicaSpan } from './replica-span.ts'
import type { VnodeContext, VnodeResources } from './shared/store-resources.ts'
import { listStrays, readStrays } from './moves/stray-pages.ts'
import type { ListStrays, ReadStrays, StrayMessage } from './moves/stray-protocol.ts'
import { VnodeFloors } from './deletes/vnode-floor.ts'
import { VnodeSweeper } from './deletes/vnode-sweeper.ts'
import { VnodeHints } from './repair/vnode-hints.ts'
import { VnodeTakeover } from './moves/vnode-takeover.ts'
import { takeOffer } from './moves/vnode-offer.ts'
import { VnodeOwed } from './repair/vnode-owed.ts'
import { futureDigest, type TakeoverMessage, type VnodeMessage, type VnodeReply } from './vnode-protocol.ts'
import { VnodeRecords } from './writes/vnode-records.ts'
import { VnodeRepair } from './repair/vnode-repair.ts'
import { markRestore } from './moves/vnode-restore.ts'
import { count, scan } from './scans/vnode-scan.ts'
import { VnodeStrays } from './moves/vnode-strays.ts'
import { VnodeTree } from './repair/vnode-tree.ts'
import { VnodeVoter } from './writes/vnode-voter.ts'
import { mint, recordIn, replicate, type WritingVnode } from './writes/replica-write.ts'

type Background =
  | TreeMessage
  | RepairMessage
  | FloorMessage
  | SweepMessage
  | TakeoverMessage
  | StrayMessage
  | ListStrays
  | ReadStrays
  | RestoreMessage
  | OwedMessage
  | ExpiryMessage

interface VnodeState extends WritingVnode {
  readonly repair: VnodeRepair
  readonly sweeper: VnodeSweeper
  readonly tree: VnodeTree
  readonly takeover: VnodeTakeover
  readonly strays: VnodeStrays
  readonly voter: VnodeVoter
  readonly bulk: BulkWrites
  readonly reader: ReplicaReader
}

const nothing = new Uint8Array(0)
const same: VnodeReply = Object.freeze({ kind: 'same' })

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
      takeover: new VnodeTakeover(partition, records, floors),
      strays: new VnodeStrays(partition, records, floors, sweeper, owed, context),
      voter: new VnodeVoter(partition, records, floors, owed),
      owed,
      busyKeys: new BusyKeys(),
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
    state.takeover.missed(context)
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
    case 'read-floors':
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
      return state.takeover.receive(message, context)
    case 'list-strays':
      return listStrays(state, message, context)
    case 'read-strays':
      return readStrays(state, message, context)
    case 'begin-eviction':
      return state.strays.receive(message, context)
    case 'forget-strays':
      if (context.postpone('strays', message) || state.bulk.holds(message, context)) return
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

/** The record, merged with the hints kept here for other hosts. */
function readMerged(state: VnodeState, key: Key, context: VnodeContext): Uint8Array | undefined {
  return state.hints.withHints(key, recordIn(state.partition, key, context), context)
}

function recordOf(state: VnodeState, key: Key, record: Uint8Array | undefined): VnodeReply {
  const siblings = record ?? nothing
  return state.floors.isAny ? { kind: 'record', siblings, floor: state.floors.vectorFor(key) } : { kind: 'record', siblings }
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
  const record = recordIn(state.partition, message.key, context)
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
