import { type Ref, refTo } from '../../bus/bus.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { digestOf } from '../../model/versions/siblings-codec.ts'
import { wireOfAll, wireOfParcels } from '../../model/wire-version.ts'
import { byPart } from '../../model/table-parts.ts'
import { propertiesOf } from '../ring/bucket-table.ts'
import type { BucketChoice } from '../ring/key-classes.ts'
import { type HostView, vnodeAddressOf } from '../ring/ring-view.ts'
import { isSettled, type Placement, reachedOwnersOf, straysIn } from '../ring/stray-partitions.ts'
import {
  type Addressed,
  attemptMs,
  Deliveries,
  deliveriesFrom,
  type DeliveryContext,
  toVnodes,
  type VnodeDelivery
} from '../repair/handoff/deliveries.ts'
import type { WorkFigures } from '../repair/work/work-protocol.ts'
import {
  describeCluster,
  endWork,
  type Outcome,
  tellOwn,
  workerBehaviour,
  type WorkerContext,
  type WorkerState
} from '../repair/work/worker.ts'
import { encodeParcel } from '../vnode/moves/parcel.ts'
import type { Stray } from '../vnode/moves/stray-protocol.ts'
import type { Page, VnodeMessage, VnodeReply } from '../vnode/vnode-protocol.ts'

type StrayContext = WorkerContext<VnodeReply>

/** The partition being evicted; there is only one at a time. */
interface Eviction {
  readonly partition: number
  /** The buckets whose keys in it this host does not own. */
  readonly buckets: BucketChoice
  /** Token from this host's vnode that identifies the eviction; '' until there is one. */
  token: string
  /** Where the next page starts. */
  after: Key | undefined
  /** Whether the current page is the last one. */
  isLast: boolean
  /** Records of the current page that all owners have flushed. */
  readonly settled: Stray[]
  /** The offer of the current page, if it has one. */
  offer: Offer | undefined
}

/** Asks the owners which of these records they have already. */
interface Offer extends Addressed {
  readonly kind: 'offer'
  readonly pairs: Page['pairs']
  /** Their keys and digests: see `encodeParcel`. */
  readonly digests: Uint8Array
  /** Indices of the pairs that some owner lacks. */
  readonly lacking: Set<number>
}

type StrayDelivery = Offer | (VnodeDelivery & { readonly kind: 'record' })

/**
 * The request to this host's vnode or ring keeper that is in flight. Each has its own correlation id, so that a late or
 * duplicate reply is not taken for the answer to the next one.
 */
interface Question {
  readonly kind: 'look' | 'begin' | 'check' | 'page' | 'forget'
  readonly correlation: number
  readonly askedMs: number
}

interface StrayState extends WorkerState {
  /** Index of this host in the view. */
  self: number
  /** Partitions still to be checked. */
  partitions: number[]
  eviction: Eviction | undefined
  question: Question | undefined
  readonly deliveries: Deliveries<StrayDelivery>
  partitionsEvicted: number
  records: number
  failed: number
}

const nothing = new Uint8Array(0)
const singly = toVnodes('strays')
const pagePairs = 128
/** After this many failures in a run, the rest is left to a later one. */
const failuresMax = 128

/**
 * Worker for `clear/HOST`: evicts records that this host holds but does not own, because the ring or a bucket's n has changed.
 * Each record is sent to all present owners of its key, and erased here once all of them have flushed it. Earlier writes thus
 * reach the current owners, and disk space is freed. Idempotent: records are merged, and only erased if unchanged.
 *
 *     look     ask this host's vnode whether it has any such record in the partition
 *     begin    the vnode gives up its floors and returns a token, which any message meant for an owner invalidates
 *     check    ask the ring keeper whether the ring is still the same
 *     page     read some records, offer their digests to all owners, and send those that an owner lacks
 *     forget   erase those that all owners have flushed; then read the next page
 *
 * It runs only while no host is joining or leaving, and all members are up and write to this ring (`isSettled`).
 * @see docs/decisions/0006-joining-by-joint-quorum.md
 */
export const strayAgent = workerBehaviour<StrayState, VnodeReply>({
  kind: 'stray-agent',

  begin: state => ({
    ...state,
    self: -1,
    partitions: [],
    eviction: undefined,
    question: undefined,
    deliveries: new Deliveries<StrayDelivery>({ ...singly, bytesOf, send }),
    partitionsEvicted: 0,
    records: 0,
    failed: 0
  }),

  figures,

  takeCluster(state, cluster, before, context) {
    const { view } = cluster
    const self = view.hosts.findIndex(({ name }) => name === context.host)
    if (self < 0) return end(state, 'done', context)
    // If the ring changes, another run starts once it has settled.
    if (!isSettled(view) || (before !== undefined && before.view.epoch !== view.epoch)) return end(state, 'again', context)
    state.self = self
    if (before === undefined)
      state.partitions = [...view.owners.keys()].filter(each => straysIn(cluster, each, self)).sort(byPart)
    const { eviction } = state
    // A bucket's n may have been raised, so that this host owns its keys again.
    const isSame = eviction && JSON.stringify(straysIn(cluster, eviction.partition, self)) === JSON.stringify(eviction.buckets)
    if (isSame === false) return skipPartition(state, context)
    if (eviction !== undefined && isAnswer(state, context)) return askPage(state, eviction, context)
    proceed(state, context)
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'page':
        return takePage(state, message, context)
      case 'eviction':
        return begun(state, message.token, context)
      case 'strays-forgotten':
        return forgotten(state, message, context)
      case 'offer-taken':
        for (const [at, outcome] of message.outcomes.entries()) if (outcome !== 'same') state.eviction?.offer?.lacking.add(at)
        return arrived(state, context)
      // `obsolete`: all owners have purged the record, so it is not missing anywhere.
      case 'stored':
      case 'obsolete':
        return arrived(state, context)
      case 'failed':
        return refused(state, message.fault.code === 'overloaded', context)
      default:
    }
  },

  undelivered(state, reason, context) {
    if (state.question?.correlation === context.correlation || context.correlation >= deliveriesFrom)
      refused(state, reason === 'overloaded', context)
  },

  unreachable(state, thread, context) {
    state.deliveries.unreachable(thread)
    proceed(state, context)
  },

  look(state, context) {
    const nowMs = context.now()
    state.deliveries.expire(nowMs)
    if (state.cluster === undefined && state.startedMs < nowMs - attemptMs) return end(state, 'again', context)
    if (state.question !== undefined && state.question.askedMs < nowMs - attemptMs) return skipPartition(state, context)
    proceed(state, context)
  },

  summary: state => ({
    ...figures(state),
    left: state.partitions.length,
    partition: state.eviction?.partition ?? null,
    waiting: state.deliveries.waiting,
    under_way: state.deliveries.inFlight
  })
})

function figures({ partitionsEvicted, records, failed, deliveries }: StrayState): WorkFigures {
  const { bytes, failed: undelivered } = deliveries.figures
  return { partitions: partitionsEvicted, records, bytes, failed: failed + undelivered }
}

function end(state: StrayState, outcome: Outcome, context: StrayContext): void {
  const facts = figures(state)
  if (state.records > 0 || facts['failed']! > 0) {
    const again = outcome === 'again'
    context.log.info({ ...facts, again }, 'sent records that this host no longer owns to their owners')
  }
  endWork(state, facts, outcome, context)
}

/** Whether this is the reply to the request in flight, which is then complete. */
function isAnswer(state: StrayState, context: StrayContext): boolean {
  if (state.question === undefined || context.correlation !== state.question.correlation) return false
  state.question = undefined
  return true
}

/** A step failed for a reason unrelated to the owners. Leaves the partition to a later run. */
function skipPartition(state: StrayState, context: StrayContext): void {
  state.failed++
  state.eviction = undefined
  state.question = undefined
  proceed(state, context)
}

/**
 * Sends as much as the limits allow. Once the owners have the current page, asks the vnode to erase it. If nothing is in flight,
 * starts with the next partition.
 */
function proceed(state: StrayState, context: StrayContext): void {
  const { deliveries, eviction, cluster } = state
  if (cluster === undefined) return
  const failures = state.failed + deliveries.figures.failed
  if (failures >= failuresMax) return end(state, 'again', context)
  deliveries.proceed(context)
  if (deliveries.waiting > 0 || deliveries.inFlight > 0 || state.question !== undefined) return
  if (eviction !== undefined) return pageDelivered(state, eviction, context)
  const partition = state.partitions.pop()
  if (partition === undefined) return end(state, failures > 0 ? 'again' : 'done', context)
  const buckets = straysIn(cluster, partition, state.self)
  if (buckets === undefined) return proceed(state, context)
  state.eviction = {
    partition,
    buckets,
    token: '',
    after: undefined,
    isLast: false,
    settled: [],
    offer: undefined
  }
  askScan(state, 'look', 1, context)
}

function ask(
  state: StrayState,
  kind: Question['kind'],
  message: (replyTo: Ref<VnodeReply>) => VnodeMessage,
  context: StrayContext
): void {
  if (state.eviction === undefined) return
  const correlation = state.deliveries.takeCorrelation()
  state.question = { kind, correlation, askedMs: context.now() }
  tellOwn(state, state.eviction.partition, message(context.replyRef<VnodeReply>(correlation)), context)
}

function askScan(state: StrayState, kind: 'look' | 'page', pairsMax: number, context: StrayContext): void {
  const { after, buckets } = state.eviction ?? {}
  ask(state, kind, replyTo => ({ kind: 'scan', after, pairsMax, keysOnly: false, buckets, work: 'strays', replyTo }), context)
}

function askPage(state: StrayState, eviction: Eviction, context: StrayContext): void {
  eviction.settled.length = 0
  askScan(state, 'page', pagePairs, context)
}

function takePage(state: StrayState, page: Page, context: StrayContext): void {
  const kind = state.question?.kind
  const { eviction, cluster } = state
  if (!isAnswer(state, context) || eviction === undefined || cluster === undefined) return
  if (kind === 'look') {
    if (page.pairs.length === 0 && (page.corrupt ?? 0) === 0) {
      state.eviction = undefined
      return proceed(state, context)
    }
    return ask(state, 'begin', replyTo => ({ kind: 'begin-eviction', buckets: eviction.buckets, replyTo }), context)
  }
  eviction.after = page.next
  eviction.isLast = page.next === undefined
  const { partition } = eviction
  const nOf = (key: Key): number => propertiesOf(cluster.table, bucketOf(key), cluster.defaults).n
  const [first] = page.pairs
  const left =
    first === undefined || wireOfAll(cluster.view.hosts) < wireOfParcels ? [] : reachedOwnersOf(cluster, partition, first.key)
  const pairs: Page['pairs'][number][] = []
  for (const pair of page.pairs) {
    if (left.length > 0 && nOf(pair.key) === nOf(first!.key)) pairs.push(pair)
    else deliver(state, cluster, partition, pair.key, pair.siblings)
  }
  eviction.offer = undefined
  if (pairs.length > 0) {
    const digests = encodeParcel(pairs.map(({ key, siblings }) => ({ key, siblings: nothing, digest: digestOf(siblings) })))
    eviction.offer = { kind: 'offer', partition, left, pairs, digests, lacking: new Set() }
    state.deliveries.add(eviction.offer)
  }
  proceed(state, context)
}

function bytesOf(delivery: StrayDelivery): number {
  return delivery.kind === 'offer' ? delivery.digests.length : singly.bytesOf(delivery)
}

function send(delivery: StrayDelivery, host: HostView, correlation: number, context: DeliveryContext): void {
  if (delivery.kind === 'record') return singly.send(delivery, host, correlation, context)
  const replyTo = context.replyRef<VnodeReply>(correlation)
  const offer: VnodeMessage = { kind: 'offer', frame: delivery.digests, isDry: false, work: 'strays', replyTo }
  context.send(refTo<VnodeMessage>(vnodeAddressOf(host, delivery.partition)), offer, attemptMs)
}

function deliver(state: StrayState, placement: Placement, partition: number, key: Key, siblings: Uint8Array): void {
  const left = reachedOwnersOf(placement, partition, key)
  if (left.length === 0) return state.deliveries.skipped()
  const { resolver } = propertiesOf(placement.table, bucketOf(key), placement.defaults)
  state.deliveries.add({ kind: 'record', partition, key, siblings, digest: digestOf(siblings), resolver, left })
}

function begun(state: StrayState, token: string, context: StrayContext): void {
  const { eviction } = state
  if (!isAnswer(state, context) || eviction === undefined) return
  eviction.token = token
  // An intake that started before the token was issued belongs to a ring that the keeper already knows. A later intake
  // invalidates the token.
  const correlation = state.deliveries.takeCorrelation()
  state.question = { kind: 'check', correlation, askedMs: context.now() }
  describeCluster(correlation, context)
}

function arrived(state: StrayState, context: StrayContext): void {
  const delivery = state.deliveries.arrived(context)
  if (delivery === undefined) return
  const { partition } = delivery
  const { eviction, cluster } = state
  if (eviction?.partition !== partition || cluster === undefined) return proceed(state, context)
  if (delivery.kind === 'record') eviction.settled.push({ key: delivery.key, digest: delivery.digest })
  else if (delivery === eviction.offer) {
    for (const [at, pair] of delivery.pairs.entries()) {
      if (delivery.lacking.has(at)) deliver(state, cluster, partition, pair.key, pair.siblings)
      else eviction.settled.push({ key: pair.key, digest: digestOf(pair.siblings) })
    }
  }
  proceed(state, context)
}

/** All deliveries of the page have ended. */
function pageDelivered(state: StrayState, eviction: Eviction, context: StrayContext): void {
  const { token, settled } = eviction
  if (settled.length === 0) return turnPage(state, eviction, context)
  const strays = settled.splice(0)
  ask(state, 'forget', replyTo => ({ kind: 'forget-strays', token, strays, replyTo }), context)
}

function forgotten(
  state: StrayState,
  { erased, kept }: Extract<VnodeReply, { kind: 'strays-forgotten' }>,
  context: StrayContext
): void {
  const { eviction } = state
  if (!isAnswer(state, context) || eviction === undefined) return
  state.records += erased
  state.failed += kept
  turnPage(state, eviction, context)
}

function turnPage(state: StrayState, eviction: Eviction, context: StrayContext): void {
  if (!eviction.isLast) return askPage(state, eviction, context)
  state.partitionsEvicted++
  state.eviction = undefined
  proceed(state, context)
}

/** A request or a delivery was not handled. */
function refused(state: StrayState, isOverloaded: boolean, context: StrayContext): void {
  if (isAnswer(state, context)) return skipPartition(state, context)
  state.deliveries.refused(isOverloaded, context)
  proceed(state, context)
}
