import type { Message, Ref, UndeliveredReason } from '../../bus/bus.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { type Fault, fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import type { QuorumNeeds } from '../../model/quorum.ts'
import type { UnixTimeWarnings } from '../../model/unix-time.ts'
import type { ActorSpec, Context } from '../../runtime/actor.ts'
import type { IdTable } from '../../runtime/id-table.ts'
import type { Counter, Histogram } from '../../runtime/metrics/metrics.ts'
import type { Durability } from '../../storage/record-store.ts'
import type { BucketLimits } from './admission/bucket-limits.ts'
import type { BucketRequests } from './tracing/bucket-requests.ts'
import type { BucketTable, ServedProperties } from '../ring/bucket-table.ts'
import type { PageAssembler } from './datacenters/page-pieces.ts'
import type { Senders } from './datacenters/senders.ts'
import type {
  Accepted,
  Acknowledgement,
  CoordinatorMessage,
  GetReply,
  Got,
  Receipt,
  StoreReply,
  StoreRequest,
  Strength,
  Written
} from './coordinator-protocol.ts'
import type { DeadlineWheel } from './deadline-wheel.ts'
import type { DecisionQueue } from './votes/decision-queue.ts'
import type { FullHosts } from './admission/full-hosts.ts'
import type { RequestProgress } from './tracing/kept-request.ts'
import type { RingView } from '../ring/ring-view.ts'
import type { ListReply } from '../vnode/list-protocol.ts'
import type { HotReads } from './tracing/hot-reads.ts'
import type { RecentWrites } from './writes/recent-writes.ts'
import { slotsMax } from './replica-slots.ts'
import type { PeerThreads } from './peer-threads.ts'
import type { ReplyTimes } from './reply-times.ts'
import type { LateWrites } from './admission/late-writes.ts'
import type { RequestAdmission } from './admission/request-admission.ts'
import type { SilentThreads } from './silent-threads.ts'
import type { SlowRequests } from './tracing/slow-requests.ts'
import type { TracedRequests } from './tracing/traced-requests.ts'
import type { Replica, ReplicaSet, RingIndex } from '../ring/ring-index.ts'
import type { CoordinatorResources } from '../vnode/shared/store-resources.ts'
import type { ReplicaReader } from '../vnode/shared/replica-reader.ts'
import type { VnodeReply } from '../vnode/vnode-protocol.ts'
import type { ValueCompression } from './writes/value-compression.ts'
import type { WriteGate } from './datacenters/write-gate.ts'

export type CoordinatorContext = Context<CoordinatorMessage, CoordinatorResources>

export interface CoordinatorState {
  /** undefined until the ring keeper has sent one. */
  ring: RingIndex | undefined
  buckets: BucketTable
  /** See `defaultsIn`. */
  defaults: ServedProperties
  readonly operations: IdTable<RequestInFlight>
  /** The latest list of gets. Requests join it while it is open. */
  getList: RequestInFlight | undefined
  /** The same for writes. Those of one list have the same resolver and durability. */
  readonly putLists: Record<BucketProperties['resolver'], Partial<Record<BucketProperties['durability'], RequestInFlight>>>
  getLists: number
  /** The latest batch of counts on each key, until it has ended. */
  readonly countBatches: Map<Key, RequestInFlight>
  /** The bucket of the latest request under this ring. */
  lastBucket: KeysBucket | undefined
  /** Number of requests in operations and lists. */
  inFlight: number
  /** Number of requests whose client has no answer yet. */
  unanswered: number
  /** Size of the values in all operations, in bytes. */
  bytes: number
  readonly admission: RequestAdmission
  readonly lateWrites: LateWrites
  readonly unixTimes: UnixTimeWarnings
  readonly limits: BucketLimits
  nextOperation: number
  /** Operations with lower numbers started under the previous ring, and some are still in flight; undefined if none are. */
  settling: number | undefined
  readonly wheel: DeadlineWheel
  readonly recent: RecentWrites
  readonly silent: SilentThreads
  readonly fullHosts: FullHosts
  /** Records in transit to other datacenters. */
  readonly senders: Senders
  /** Large records from other datacenters, of which only a part has arrived. */
  readonly pages: PageAssembler
  readonly gate: WriteGate
  /** How long reads take, which decides when a further replica is asked. */
  readonly replyTimes: ReplyTimes
  readonly peers: PeerThreads
  readonly hotReads: HotReads
  /** Keys of consistent buckets that are being decided. */
  readonly decisions: DecisionQueue
  readonly slow: SlowRequests
  readonly traced: TracedRequests
  readonly reader: ReplicaReader
  readonly compression: ValueCompression
  isTicking: boolean
  /** The actor that publishes accepted writes; undefined if events are off. */
  readonly door: Ref<Accepted> | undefined
  /** How to start the vnode of a partition. */
  readonly vnodeSpec: (partition: number) => ActorSpec
  readonly figures: CoordinatorFigures
}

export interface CoordinatorFigures {
  readonly get: Histogram
  readonly put: Histogram
  readonly deleted: Counter
  readonly setsRepeated: Counter
  readonly unixTtls: Counter
  readonly expiredDropped: Counter
  readonly buckets: BucketRequests
  readonly peeked: Counter
  readonly directGets: Counter
  readonly forwarded: Counter
  readonly repaired: Counter
  readonly hedged: Counter
  readonly coalesced: Counter
  readonly lists: Counter
  readonly refused: (code: string) => Counter
  /** Counts the refused requests that were probes, which hosts send to test each other. */
  readonly probeRefused: (code: string) => Counter
}

/** What the ring and the bucket determine for a key. */
export interface Route {
  /** Hash of the key: its place on the ring. */
  readonly position: number
  readonly partition: number
  readonly bucket: string
  readonly set: ReplicaSet
  readonly properties: ServedProperties
  readonly view: RingView
}

/** A request that this coordinator serves, and what it has done so far. */
export interface RoutedRequest<R extends StoreRequest = StoreRequest> extends RequestProgress {
  readonly request: R
  readonly route: Route
  readonly needs: QuorumNeeds
  /** When the coordinator took it. */
  readonly startedMs: number
  readonly deadlineMs: number
}

/** A bucket as its keys name it. */
export interface KeysBucket {
  /** The name and its NUL. */
  readonly prefix: string
  readonly name: string
  readonly fault: Fault | undefined
  readonly properties: ServedProperties
}

/** A request in flight, from its first message to its last reply. */
export interface RequestInFlight {
  readonly id: number
  /** If it continues an earlier one under the same ring: the id of that one. */
  readonly since?: number | undefined
  readonly deadlineMs: number
  /** Size of its value, in bytes. */
  readonly bytes: number
  replied(slot: number, reply: VnodeReply, state: CoordinatorState, context: CoordinatorContext): void
  /** For a list: the list server in that slot answers. */
  listed?(slot: number, reply: ListReply, state: CoordinatorState, context: CoordinatorContext): void
  /** For a list or a batch of counts: no more requests will join it. */
  depart?(state: CoordinatorState, context: CoordinatorContext): void
  /** A coordinator of another datacenter answers. */
  heard?(slot: number, reply: GetReply, state: CoordinatorState, context: CoordinatorContext): void
  /** The replica in that slot was not reached, or did not take the message. */
  missed(slot: number, reason: UndeliveredReason | 'unreachable', state: CoordinatorState, context: CoordinatorContext): void
  /** A new view of the ring bypasses some hosts. */
  bypassed?(state: CoordinatorState, context: CoordinatorContext): void
  /** The operation is taking unusually long: ask other replicas. */
  overdue(state: CoordinatorState, context: CoordinatorContext): void
  expired(state: CoordinatorState, context: CoordinatorContext): void
  /** Slots that have not answered yet. @param place a thread, or a host for all of its threads */
  waitsFor(place: string): readonly number[]
}

export function correlationOf(operation: number, slot: number): number {
  return operation * slotsMax + slot
}

export function begin(operation: RequestInFlight, state: CoordinatorState, context: CoordinatorContext): void {
  track(operation, state, context)
  state.inFlight++
  state.unanswered++
  state.bytes += operation.bytes
  state.wheel.add(operation.id, operation.deadlineMs, context.now())
}

/** From now on the operation or list gets its replies, and the wheel turns. */
export function track(operation: RequestInFlight, state: CoordinatorState, context: CoordinatorContext): void {
  state.operations.set(operation.id, operation)
  if (state.isTicking) return
  state.isTicking = true
  // Nothing left in the wheel is still in flight; this call only advances its clock.
  state.wheel.due(context.now())
  context.after(state.wheel.slotMs, tick)
}

const tick: CoordinatorMessage = Object.freeze({ kind: 'tick' })

/** The client has its answer, though replies of replicas may follow. Called once per operation. */
export function noteAnswer(state: CoordinatorState): void {
  state.unanswered--
}

export function end(operation: RequestInFlight, state: CoordinatorState): void {
  if (!state.operations.delete(operation.id)) return
  state.inFlight--
  state.bytes -= operation.bytes
}

/** Time left for messages of this operation, at least 1 ms: 0 would mean no deadline. */
export function budgetOf(operation: Pick<RequestInFlight, 'deadlineMs'>, context: CoordinatorContext): number {
  return Math.max(1, operation.deadlineMs - context.recently())
}

/** Time left to mint a version. Unlike copies, it gets no new millisecond once its time is up. */
export function mintBudgetOf({ deadlineMs }: Pick<RequestInFlight, 'deadlineMs'>, context: CoordinatorContext): number {
  return Math.max(Number.MIN_VALUE, deadlineMs - context.recently())
}

/** Sends a client the answer to its request. */
export function answer(to: Ref<never>, reply: Got | Written, state: CoordinatorState, context: CoordinatorContext): void {
  state.limits.answered(to, reply)
  state.peers.succeeded()
  context.send(to as Ref<StoreReply>, reply)
}

export function refuse(to: Ref<never>, why: Fault, state: CoordinatorState, context: CoordinatorContext): void {
  state.figures.refused(why.code).add()
  state.limits.answered(to, undefined)
  context.send(to as Ref<Message>, { kind: 'refused', fault: why, epoch: state.ring?.view.epoch ?? '' } as Message)
}

export function quorumFault(
  what: string,
  needed: number,
  answered: number,
  set: ReplicaSet,
  outcome: 'refused' | 'indeterminate' | undefined
): Fault {
  const away = set.replicas.filter(replica => !replica.isReachable).map(replica => `${replica.host.name} (${replica.host.state})`)
  const future = set.replicas.filter(({ isPresent }) => !isPresent).map(({ host }) => host.name)
  const down = set.replicas.find(({ host }) => host.state === 'down' && !host.isReplaced && !host.isRemoving)?.host.name
  const detail =
    `the ${what} needs ${needed} of ${set.present} replicas, but ${answered} answered` +
    (future.length === 0 ? '' : `; it also needs a quorum of the future owners, among them ${future.join(', ')}`) +
    (set.groups.some(({ smaller }) => smaller !== undefined)
      ? "; while the bucket's n changes, it needs a quorum for each n"
      : '') +
    (away.length === 0 ? '' : `; unreachable: ${away.join(', ')}`) +
    '. Use a lower quorum, or try again when the hosts are back' +
    (down === undefined ? '' : `. If ${down} is gone for good, run carillon doctor to see how to replace or remove it`)
  return fault('quorum_unavailable', detail, outcome === undefined ? { needed, answered } : { needed, answered, outcome })
}

export function timeoutFault(what: string, needed: number, answered: number, outcome: 'indeterminate' | undefined): Fault {
  const detail = `the ${what} timed out with ${answered} of ${needed} replies: ${outcome === undefined ? 'try again' : 'the write may have been stored on a replica, so read the key before you retry'}`
  return fault('timeout', detail, outcome === undefined ? { needed, answered } : { needed, answered, outcome })
}

/** @param durability what the replicas did before they answered */
export function receiptOf(
  consistency: Strength,
  needed: number,
  replicas: readonly Replica[],
  durability: Durability,
  epoch: string,
  context: CoordinatorContext
): Receipt {
  return { consistency, needed, acks: acksOf(replicas, durability), coordinator: context.host, epoch }
}

export function acksOf(replicas: readonly Replica[], durability: Durability): Acknowledgement[] {
  return replicas.map(({ host, isFallback }) => ({
    host: host.name,
    zone: host.zone,
    dc: host.dc,
    role: isFallback ? 'fallback' : 'primary',
    durability
  }))
}
