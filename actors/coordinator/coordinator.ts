import { refTo, addressOf, type Ref, threadAddressOf } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import { UnixTimeWarnings } from '../../model/unix-time.ts'
import type { ActorSpec, Behaviour } from '../../runtime/actor.ts'
import { untilNextMs } from '../../runtime/time/clock.ts'
import { IdTable } from '../../runtime/id-table.ts'
import { type Counter, durationBounds, type Metrics } from '../../runtime/metrics/metrics.ts'
import { gossipAgentOf } from '../membership/gossip-protocol.ts'
import { ringLeaseMs, subscribeToRing } from '../membership/ring-keeper-protocol.ts'
import type { WorkMessage } from '../repair/work/work-protocol.ts'
import { defaultsIn, entryOf, resizesOf } from '../ring/bucket-table.ts'
import { RingIndex } from '../ring/ring-index.ts'
import { hasAllData, votingOf } from '../vnode/shared/replica-reader.ts'
import { isOutdated, type RingNews } from '../ring/ring-news.ts'
import { dataThreadOf, hostNamed, type HostView, isReachable, type RingView } from '../ring/ring-view.ts'
import type { CoordinatorResources } from '../vnode/shared/store-resources.ts'
import { BucketLimits } from './admission/bucket-limits.ts'
import { FullHosts } from './admission/full-hosts.ts'
import { LateWrites } from './admission/late-writes.ts'
import { RequestAdmission } from './admission/request-admission.ts'
import { takeRoomNews, tellOfFullDisk } from './admission/room-check.ts'
import type { CoordinatorMessage } from './coordinator-protocol.ts'
import type { CoordinatorContext, CoordinatorState, RequestInFlight } from './coordinator-state.ts'
import { adopt } from './datacenters/adopt-operation.ts'
import type { OwedListed } from './datacenters/adopt-protocol.ts'
import { PageAssembler } from './datacenters/page-pieces.ts'
import { Senders } from './datacenters/senders.ts'
import { DeadlineWheel } from './deadline-wheel.ts'
import { servePeek, servePeekList, waitsForDisk } from './reads/peek-service.ts'
import { slotsMax } from './replica-slots.ts'
import { PeerThreads } from './peer-threads.ts'
import { ReplyTimes } from './reply-times.ts'
import { clearKey, erase, serve } from './request-service.ts'
import { SilentThreads } from './silent-threads.ts'
import { BucketRequests } from './tracing/bucket-requests.ts'
import { HotReads } from './tracing/hot-reads.ts'
import { SlowRequests } from './tracing/slow-requests.ts'
import { TracedRequests } from './tracing/traced-requests.ts'
import { DecisionQueue } from './votes/decision-queue.ts'
import { RecentWrites } from './writes/recent-writes.ts'
import { ValueCompression } from './writes/value-compression.ts'
import { WriteGate } from './datacenters/write-gate.ts'

export interface CoordinatorArguments {
  /** How to start the vnode of a partition, under the supervisor `vnodes`. */
  readonly vnodeSpec: (partition: number) => ActorSpec
  /** Name of the actor on this thread that hears of accepted writes. */
  readonly door: string | undefined
}

const wheelSlotMs = 10
/** With fewer requests in flight than this, waiting times are not measured. */
const measuredRequestsMin = 16
const recentWritesMax = limits.coordinatorRequestsMax
/** How long to wait for the ring keeper's reply before asking again. */
const renewMs = ringLeaseMs

/**
 * Serves requests for the partitions of its thread: one per data thread.
 * A request for another host or thread is forwarded, at most twice (to the host, then to its thread).
 */
export const coordinator: Behaviour<CoordinatorState, CoordinatorMessage, CoordinatorArguments, CoordinatorResources> = {
  kind: 'coordinator',

  start({ vnodeSpec, door }, context) {
    const { metrics } = context
    const seconds = 'Time from a request to its reply, at the coordinator'
    const state: CoordinatorState = {
      ring: undefined,
      buckets: {},
      defaults: context.resources.settings.defaults,
      operations: new IdTable(),
      getList: undefined,
      putLists: { siblings: {}, 'last-write-wins': {} },
      getLists: 0,
      countBatches: new Map(),
      lastBucket: undefined,
      inFlight: 0,
      unanswered: 0,
      bytes: 0,
      admission: new RequestAdmission(),
      lateWrites: new LateWrites(metrics),
      unixTimes: new UnixTimeWarnings(),
      limits: new BucketLimits(context.resources.shared.use, context),
      nextOperation: 1,
      settling: undefined,
      wheel: new DeadlineWheel(wheelSlotMs, limits.requestTimeoutMsMax),
      recent: new RecentWrites(recentWritesMax),
      silent: new SilentThreads(),
      fullHosts: new FullHosts(),
      senders: new Senders(metrics, () => state.nextOperation++ * slotsMax),
      pages: new PageAssembler(metrics),
      gate: new WriteGate(),
      replyTimes: new ReplyTimes(context.resources.settings.hedgeMs),
      peers: new PeerThreads(metrics),
      hotReads: new HotReads(),
      decisions: new DecisionQueue(),
      slow: new SlowRequests(context.resources.settings.slowRequestMs, metrics),
      traced: new TracedRequests(context.resources.spans),
      reader: context.resources.shared.reader,
      compression: new ValueCompression(metrics),
      isTicking: false,
      door: door === undefined || !context.resources.settings.events ? undefined : refTo(addressOf(context.thread, door)),
      vnodeSpec,
      figures: {
        get: metrics.histogram('request_seconds', seconds, durationBounds, { operation: 'get' }),
        put: metrics.histogram('request_seconds', seconds, durationBounds, { operation: 'put' }),
        deleted: metrics.counter('deletes_total', 'Deletes, which request_seconds counts as puts'),
        expiredDropped: metrics.counter(
          'expired_dropped_total',
          'Expired values that writes dropped from keys that had reached their limit'
        ),
        unixTtls: metrics.counter('writes_unix_ttl_total', 'Writes whose ttl looks like a Unix time, and so lasts for decades'),
        setsRepeated: metrics.counter('sets_repeated_total', 'Sets that had to read from a quorum and were then written again'),
        buckets: new BucketRequests(metrics),
        peeked: metrics.counter('peeks_total', 'Replicas that clients read directly'),
        directGets: metrics.counter('gets_direct_total', 'Gets that clients made without a coordinator, by asking the owners'),
        forwarded: metrics.counter('requests_forwarded_total', 'Requests passed on to the coordinator of another thread or host'),
        repaired: metrics.counter('read_repairs_total', 'Replicas that a read found stale and repaired'),
        hedged: metrics.counter('reads_hedged_total', 'Extra read requests sent to replicas because other replicas were slow'),
        coalesced: metrics.counter('reads_coalesced_total', 'Gets of hot keys that were answered by a shared read'),
        lists: metrics.counter('request_lists_total', 'Batches in which requests were sent to the replicas together'),
        refused: countersByCode(metrics, 'requests_refused_total', 'Requests that were refused, by code'),
        probeRefused: countersByCode(
          metrics,
          'probes_refused_total',
          'Refused requests that hosts had sent themselves, to test whether requests are answered'
        )
      }
    }
    observe(state, context)
    subscribe(state, context)
    return state
  },

  takesExpired: ({ kind }) => kind === 'put' || kind === 'delete',

  receive(state, message, context) {
    switch (message.kind) {
      case 'get':
      case 'put':
      case 'delete':
        return waitsForDisk(state, message, context) || serve(state, message, context)
      case 'erase':
        return erase(state, message, context)
      case 'clear-key':
        return clearKey(state, message, context)
      case 'peek':
        return waitsForDisk(state, message, context) || servePeek(state, message, context)
      case 'peek-list':
        return servePeekList(state, message, context)
      case 'list-done':
      case 'list-trouble':
        return operationOf(state, context)?.listed?.(slotOf(context), message, state, context)
      case 'depart':
        return operationOf(state, context)?.depart?.(state, context)
      case 'host-check':
        return
      case 'mark':
        return state.admission.probeReturned(message.putAtMs)
      case 'tick':
        return tick(state, context)
      case 'ring':
        return takeNews(state, message, context)
      case 'disk-full':
      case 'room-changed':
        return takeRoomNews(state, message, context)
      case 'renew':
        return renew(state, context)
      case 'list-hints':
        return listHints(state, message, context)
      case 'describe-bucket':
        return context.send(message.replyTo, {
          kind: 'bucket-described',
          properties: entryOf(state.buckets, message.bucket)?.properties ?? {}
        })
      case 'list-slow':
        return context.send(message.replyTo, {
          kind: 'slow-listed',
          fromMs: context.resources.settings.slowRequestMs,
          requests: state.slow.list(message)
        })
      case 'adopt':
      case 'adopt-page':
      case 'adopt-piece':
        return adopt(state, message, context)
      case 'adopted':
      case 'not-adopted':
      case 'page-adopted':
      case 'piece-taken':
      case 'owed':
      case 'expedite':
      case 'send-owed':
      case 'look-for-owed':
        return state.senders.receive(message, context)
      case 'list-owed':
        return listOwed(message.replyTo, context)
      case 'got':
      case 'refused':
        return operationOf(state, context)?.heard?.(slotOf(context), message, state, context)
      case 'failed':
        if (state.senders.scanFailed(context)) return
        return operationOf(state, context)?.replied(slotOf(context), message, state, context)
      default:
        return operationOf(state, context)?.replied(slotOf(context), message, state, context)
    }
  },

  undelivered(state, reason, context) {
    if (state.senders.undelivered(reason, context)) return
    operationOf(state, context)?.missed(slotOf(context), reason, state, context)
  },

  unreachable(state, thread, context) {
    state.senders.unreachable(thread, context)
    if (state.silent.note(thread, context.now())) giveUpOn(thread, state, context)
  },

  idle: state => state.operations.size === 0,

  summary: state => ({
    epoch: state.ring?.view.epoch ?? null,
    requests: state.inFlight,
    unanswered: state.unanswered,
    hot_keys: state.hotReads.summary()
  })
}

function countersByCode(metrics: Metrics, name: string, help: string): (code: string) => Counter {
  const counters = new Map<string, Counter>()
  return code => {
    let counter = counters.get(code)
    if (counter === undefined) counters.set(code, (counter = metrics.counter(name, help, { code })))
    return counter
  }
}

/** The operation or list that the current message is for. */
function operationOf(state: CoordinatorState, { correlation }: CoordinatorContext): RequestInFlight | undefined {
  return state.operations.get(Math.floor(correlation / slotsMax))
}

function slotOf({ correlation }: CoordinatorContext): number {
  return correlation & (slotsMax - 1)
}

function tick(state: CoordinatorState, context: CoordinatorContext): void {
  const now = context.now()
  for (const thread of state.silent.reported(now)) giveUpOn(thread, state, context)
  for (const id of state.wheel.due(now)) {
    const operation = state.operations.get(id)
    if (operation === undefined) continue
    if (now < operation.deadlineMs) operation.overdue(state, context)
    else operation.expired(state, context)
  }
  state.hotReads.age(now)
  state.slow.settle(now)
  state.traced.settle(now)
  settle(state, context)
  if (state.inFlight >= measuredRequestsMin || state.admission.isMeasuring) state.admission.measure(now, context)
  state.isTicking = state.operations.size > 0 || state.admission.isMeasuring || state.traced.isFollowing
  if (state.isTicking) context.after(state.wheel.slotMs, { kind: 'tick' })
}

function renew(state: CoordinatorState, context: CoordinatorContext): void {
  reportHints(context)
  tellOfFullDisk(state, context)
  state.pages.prune(context.now())
  if (state.settling === undefined) reportSettled(state, context)
  subscribe(state, context)
}

function subscribe(state: CoordinatorState, context: CoordinatorContext): void {
  subscribeToRing(context, state.ring?.view.revision)
  context.after(state.ring === undefined ? renewMs / 8 : untilNextMs(context.now(), renewMs), { kind: 'renew' })
}

function takeNews(state: CoordinatorState, news: RingNews, context: CoordinatorContext): void {
  if (isOutdated(news.view, state.ring?.view)) return
  state.buckets = news.table
  // What may be cached depends on the ring and on the buckets' properties.
  context.resources.shared.readCache?.clear()
  context.resources.shared.ring.news = news
  takeRing(state, news.view, context)
}

function takeRing(state: CoordinatorState, view: RingView, context: CoordinatorContext): void {
  const before = state.ring?.view
  state.ring = new RingIndex(view, context.host)
  const self = hostNamed(view, context.host)
  state.defaults = defaultsIn(view.replicas, context.resources.settings.defaults)
  state.lastBucket = undefined
  state.senders.takeRing(view, context)
  state.peers.takeRing(before, view)
  state.gate.takeRing(state.buckets, view, context.now())
  // Set before vnodes start: a host that is joining, or has lost its disk, serves no reads until it has its data. A host that has
  // left or was removed serves none either: writes under the next ring do not reach it.
  const served = context.resources.shared.ring
  served.epoch = view.epoch
  served.voting = votingOf(view)
  served.wire = state.ring.wire
  served.hasAllData = self !== undefined && hasAllData(view, self)
  // All members have confirmed that this host's directory is not an old copy.
  if (view.isUnconfirmed !== true) context.resources.dots.resume()
  if (before?.partitions !== view.partitions) startVnodes(state, view, context)
  const resizes = resizesOf(state.buckets)
  if (before?.epoch !== view.epoch || before.boundEpoch !== view.boundEpoch || served.resizes !== resizes)
    state.settling = state.nextOperation
  served.resizes = resizes
  settle(state, context)
  for (const host of view.hosts) {
    const known = before?.hosts.find(each => each.name === host.name)
    if (state.silent.isAny && known?.incarnation !== host.incarnation) state.silent.heard(host.name)
    // A suspected host may still answer. It is waited for if no other host could be its fallback.
    const mayAnswer = isReachable(host) || (host.state === 'suspect' && view.hosts.length <= view.replicas)
    if (host.name !== context.host && !mayAnswer) giveUpOn(host.name, state, context)
  }
  if (view.hosts.some(({ isBypassed }) => isBypassed === true))
    for (const operation of [...state.operations.values()]) operation.bypassed?.(state, context)
}

/** Once all requests of the previous ring have ended, every write of this thread goes to the present and the future owners. */
function settle(state: CoordinatorState, context: CoordinatorContext): void {
  if (state.settling === undefined) return
  for (const { id, since = id } of state.operations.values()) if (since < state.settling) return
  state.settling = undefined
  reportSettled(state, context)
}

/**
 * Tells the gossip agent that this thread has settled. Sent repeatedly, because a joining host fetches nothing until all threads
 * of all hosts have settled.
 */
function reportSettled(state: CoordinatorState, context: CoordinatorContext): void {
  if (state.ring === undefined) return
  context.signal(gossipAgentOf(context.host), {
    kind: 'settled',
    thread: context.thread,
    epoch: state.ring.view.boundEpoch ?? state.ring.view.epoch,
    resizes: context.resources.shared.ring.resizes
  })
}

/** Starts a vnode for each partition of this thread, owned or not: it costs a few hundred bytes, and the ring may change. */
function startVnodes(state: CoordinatorState, view: RingView, context: CoordinatorContext): void {
  const self = hostNamed(view, context.host)
  if (self === undefined) return
  for (const partition of partitionsHere(view, self, context)) context.startChild('vnodes', state.vnodeSpec(partition))
}

function* partitionsHere(view: RingView, self: HostView, context: CoordinatorContext): Generator<number> {
  for (let partition = 0; partition < view.partitions; partition++)
    if (threadAddressOf(context.host, dataThreadOf(self, partition)) === context.thread) yield partition
}

/** Reports stored hints to the work keeper, so that they are delivered without any request. */
function reportHints(context: CoordinatorContext): void {
  const targets = context.resources.shared.hints.targets()
  if (targets.length === 0) return
  const keeper: Ref<WorkMessage> = refTo(addressOf(threadAddressOf(context.host, 'system'), 'work-keeper'))
  context.signal(keeper, { kind: 'hints-pending', targets })
}

/**
 * Replies only once every vnode has counted its hints on disk. Otherwise a leaving host would assume that there are none, and
 * lose them. The caller retries.
 */
function listHints(
  { ring, gate, operations, settling }: CoordinatorState,
  message: Extract<CoordinatorMessage, { kind: 'list-hints' }>,
  context: CoordinatorContext
): void {
  const { hints: ledger, owed: owedLedger } = context.resources.shared
  const self = hostNamed(ring?.view, context.host)
  if (ring === undefined || self === undefined) return
  for (const partition of partitionsHere(ring.view, self, context))
    if (ledger.partition(partition) === undefined || !owedLedger.isOpen(partition)) return
  const owed = owedLedger.figures.pending
  const hints = [...ledger.pending()]
  const drainedFor = gate.drainedFor(operations.size === 0, context.now())
  context.send(message.replyTo, {
    kind: 'hints-listed',
    hints,
    ...(owed === 0 ? {} : { owed }),
    ...(drainedFor !== undefined && { drainedFor }),
    ...(settling !== undefined && { isSettling: true }),
    figures: ledger.figures
  })
}

/** Stops waiting for a host that is down, or for one of its threads. */
function giveUpOn(place: string, state: CoordinatorState, context: CoordinatorContext): void {
  for (const operation of [...state.operations.values()]) {
    for (const slot of operation.waitsFor(place)) operation.missed(slot, 'unreachable', state, context)
  }
}

/** Lists the writes that this thread still owes to other datacenters, from its ledger. */
function listOwed(replyTo: Ref<OwedListed>, context: CoordinatorContext): void {
  const ledger = context.resources.shared.owed
  const owed = [...ledger.pending()]
  const oldest = [...new Set(owed.map(({ tag }) => tag))].flatMap(tag => {
    const sinceMs = ledger.oldestMs(tag)
    return sinceMs === undefined ? [] : [{ tag, sinceMs }]
  })
  context.send(replyTo, { kind: 'owed-listed', owed, oldest, figures: ledger.figures })
}

function observe(state: CoordinatorState, context: CoordinatorContext): void {
  const { metrics } = context
  metrics.observe('requests_in_flight', 'Requests in flight at coordinators', () => state.inFlight)
  metrics.observe('request_bytes_in_flight', 'Bytes of values in writes in flight at coordinators', () => state.bytes)
  metrics.observe('locks_held', 'Locks that are currently held, among those that this host coordinates', () =>
    state.decisions.leases.heldAt(context.now())
  )
  metrics.observe('hot_keys', 'Keys that are read very often', () => state.hotReads.keys)
  metrics.observe(
    'request_wait_seconds',
    'How long messages wait in the mailboxes of coordinators',
    () => state.admission.waitedMs(context.now()) / 1000,
    {},
    { over: 'max' }
  )
}
