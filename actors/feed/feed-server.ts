import { type Message, type Ref, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import { type Fault, fault, type FaultCode, isFault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { excessFault } from '../../model/load/use-limits.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import { IdTable } from '../../runtime/id-table.ts'
import type { Refused, StoreReply } from '../coordinator/coordinator-protocol.ts'
import { ringKeeperOf, type RingKeeperReply, ringLeaseMs, subscribeToRing } from '../membership/ring-keeper-protocol.ts'
import { type BucketTable, entryOf, propertiesOf, replicaCountsOf } from '../ring/bucket-table.ts'
import { LimitNotes } from '../ring/limit-notes.ts'
import { isOutdated, type RingNews } from '../ring/ring-news.ts'
import type { RingView } from '../ring/ring-view.ts'
import type { StoreResources } from '../vnode/shared/store-resources.ts'
import type { Page } from '../vnode/vnode-protocol.ts'
import type { FeedPorts } from './feed-ports.ts'
import { type ChangesPulled, leaseMs, noChanges, type PullChanges } from './feed-protocol.ts'
import { FeedRequests } from './feed-requests.ts'
import { FeedSession, startOf, startOfConsumer } from './feed-session.ts'
import { GroupServer, type GroupPorts } from './groups/group-server.ts'
import { GroupOrderRun } from './groups/group-orders.ts'
import type { ListerReply } from './list-protocol.ts'
import type { DescribeGroup, FailingKeySkipped, GroupDescribed, GroupOrder, SkipFailingKey } from './groups/group-protocol.ts'
import { groupIdOf, GroupRecords } from './groups/group-records.ts'
import { GroupRelays, type MemberPull } from './groups/group-relays.ts'
import { orderFault, requestFault } from './request-faults.ts'

/** How long a refused consumer should wait before it retries. Short, since another feed may close at any time. */
const retryAfterMs = 1_000

export interface OpenFeed {
  /** Starts with the feed's bucket, followed by NUL. */
  readonly prefix: string
  readonly client: string | undefined
}

/** Limits the number of feeds that a bucket or a client may have open. 0 means no limit. */
export class WatcherLimits {
  readonly #ofBuckets: LimitNotes
  readonly #ofClients: LimitNotes

  constructor({ metrics, log }: Pick<Context, 'metrics' | 'log'>) {
    this.#ofBuckets = new LimitNotes('bucket', metrics, log)
    this.#ofClients = new LimitNotes('client', metrics, log)
  }

  /** Counts and logs a refusal. @returns why a client may not open another feed of a bucket; undefined if it may */
  enforce(
    { bucket, client }: Pick<PullChanges, 'bucket' | 'client'>,
    max: { readonly ofBucket: number; readonly ofClient: number },
    open: readonly OpenFeed[],
    nowMs: number
  ): Fault | undefined {
    if (max.ofBucket > 0 && open.filter(({ prefix }) => prefix.startsWith(`${bucket}\0`)).length >= max.ofBucket) {
      this.#ofBuckets.refused('watchers', bucket, nowMs)
      const setting = 'bucket property "watchers"'
      return excessFault({ kind: 'watchers', limit: max.ofBucket, retryAfterMs }, `bucket ${bucket}`, setting)
    }
    if (max.ofClient === 0 || client === undefined) return undefined
    if (open.filter(each => each.client === client).length < max.ofClient) return undefined
    this.#ofClients.refused('watchers', client, nowMs)
    const subject = client.startsWith('user ') ? `the ${client}` : 'one connection'
    return excessFault({ kind: 'watchers', limit: max.ofClient, retryAfterMs }, subject, 'limits.watchers')
  }
}

export type FeedServerMessage =
  | PullChanges
  | GroupOrder
  | DescribeGroup
  | SkipFailingKey
  | RingNews
  | RingKeeperReply
  /** Replies to the feeds' own requests. */
  | ListerReply
  | GroupDescribed
  | FailingKeySkipped
  | ChangesPulled
  | StoreReply
  | Page
  /** From itself: look for requests that have waited long enough, and for feeds without a consumer. */
  | { readonly kind: 'tick' }
  /** From itself: run a callback that a feed has scheduled. */
  | { readonly kind: 'later'; readonly id: number }

interface Feed {
  readonly session: FeedSession
  readonly client: string | undefined
  /** The name under which its consumer may end it. */
  reader: string | undefined
  readonly prefix: Key
  /** The consumer's position. A request with this position is matched to this feed. */
  position: string
  pull: { readonly replyTo: PullChanges['replyTo']; readonly waitMs: number } | undefined
  pulledMs: number
}

interface State {
  readonly requests: FeedRequests
  readonly ports: FeedPorts
  readonly groupPorts: GroupPorts
  readonly feeds: Set<Feed>
  /** Feeds that several consumers share, by bucket, prefix and name. */
  readonly groups: Map<string, GroupServer>
  readonly relays: GroupRelays
  readonly watchers: WatcherLimits
  readonly later: IdTable<() => void>
  laterCount: number
  /** Requests that came before this server knew the ring. */
  early: (PullChanges | GroupOrder)[]
  cluster: string | undefined
  view: RingView | undefined
  buckets: BucketTable
  isActive: boolean
  /** The server stays active at least until this time. */
  activeMs: number
  renewMs: number
}

type ServerContext = Context<FeedServerMessage, StoreResources>

const tickMs = 100
/**
 * A consumer that has not pulled for this long no longer counts as a watcher, and its feed may be closed to make room for others.
 * The consumer can still resume later.
 */
const goneMs = 5_000
/** Minimum time that a new feed waits for the threads of the cluster, even if its consumer asks for a shorter wait. */
const beginMsMin = 5_000
/** Least time between two warnings about failing changes, and the time without a failure after which an outage has ended. */
const warningMs = 60_000
/** Most characters of the positions of single changes in one reply. Later changes have that of the last one that fits. */
const positionsLengthMax = 256 * 1024
const notKnown = fault('unavailable', 'this host does not know the cluster yet: try again in a moment')

/** Serves change feeds: each is a consumer's view of one bucket. There is one server on each data thread. */
export const feedServer: Behaviour<State, FeedServerMessage, undefined, StoreResources> = {
  kind: 'feed-server',

  start(_, context) {
    const ports = portsOf(() => state, context)
    const state: State = {
      requests: new FeedRequests(context as unknown as Context),
      ports,
      groupPorts: groupPortsOf(() => state, ports, context),
      feeds: new Set(),
      groups: new Map(),
      relays: new GroupRelays({
        feeds: ports,
        reply: (to, reply) => respond(to, reply, context),
        takeOver: (pull, silent) => pullShare(state, pull, context, silent)
      }),
      watchers: new WatcherLimits(context),
      later: new IdTable(),
      laterCount: 0,
      early: [],
      cluster: undefined,
      view: undefined,
      buckets: {},
      isActive: false,
      activeMs: 0,
      renewMs: 0
    }
    context.metrics.observe('feeds', 'Change feeds that this thread serves', () => state.feeds.size + state.groups.size)
    return state
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'pull-changes':
      case 'list-groups':
      case 'reset-group':
      case 'remove-group':
      case 'restore-group':
      case 'skip-group-key':
        return serve(state, message, context)
      case 'describe-group':
        return context.send(message.replyTo, {
          kind: 'group-described',
          members: state.groups.get(groupIdOf(message))?.members ?? 0
        })
      case 'skip-failing-key':
        return skipKey(state, message, context)
      case 'cluster':
        state.cluster = message.cluster.id
        return applyRing(state, message, context)
      case 'ring':
        return applyRing(state, message, context)
      case 'tick':
        return tick(state, context)
      case 'later': {
        const run = state.later.get(message.id)
        state.later.delete(message.id)
        return run?.()
      }
      default:
        return state.requests.answered(context.correlation, message)
    }
  },

  undelivered(state, _reason, context) {
    state.requests.answered(context.correlation, undefined)
  },

  unreachable(state, thread) {
    state.requests.expire(thread)
  },

  stop(state, _reason, context) {
    const why = fault('unavailable', 'this host is stopping: continue on another host')
    for (const feed of state.feeds) refuse(feed.pull?.replyTo, why, context)
    for (const group of state.groups.values()) group.end(why)
    for (const { replyTo } of state.early) refuse(replyTo, why, context)
  },

  summary: state => ({ feeds: state.feeds.size, groups: state.groups.size, requests: state.requests.size })
}

function portsOf(state: () => State, context: ServerContext): FeedPorts {
  const { metrics, resources } = context
  return {
    now: () => context.now(),
    wallMs: () => context.wallMs(),
    view: () => state().view!,
    placeOf: bucket => `${state().cluster} ${bucket}`,
    propertiesOf: bucket => propertiesOf(state().buckets, bucket, resources.settings.defaults),
    replicaCountsOf: bucket => replicaCountsOf(entryOf(state().buckets, bucket), state().view!.replicas),
    ask: (to, request, timeoutMs, answered) =>
      state().requests.ask(to, request, timeoutMs, answered as (reply: Message | undefined) => void),
    after(delayMs, run) {
      const id = ++state().laterCount
      state().later.set(id, run)
      context.after(delayMs, { kind: 'later', id })
    },
    memoryBytes: () => limits.feedMemoryBytes / Math.max(8, state().feeds.size + state().groups.size),
    figures: {
      delivered: metrics.counter('feed_changes_total', 'Changes delivered to consumers of change feeds'),
      read: metrics.counter('feed_reads_total', 'Records that change feeds had to read, because their writer did not send them'),
      gaps: metrics.counter('feed_gaps_total', 'Times that a change feed had to start over with a snapshot')
    }
  }
}

function groupPortsOf(state: () => State, feeds: FeedPorts, context: ServerContext): GroupPorts {
  const failures = context.metrics.counter(
    'feed_group_failures_total',
    'Times that the position of a group could not be read or stored'
  )
  const attempts = context.metrics.counter(
    'feed_group_attempts_failed_total',
    'Failed attempts of consumer groups to handle a change'
  )
  const denials = context.metrics.counter(
    'feed_group_moves_denied_total',
    'Times that a group ignored the since option, because the user may not move the group'
  )
  let warnedMs = Number.NEGATIVE_INFINITY
  const failedMs = new Map<FaultCode, number>()
  return {
    feeds,
    history: { startedMs: context.now(), hasLeftMembers: false },
    moved: (name, to, hasLost) => state().relays.add(groupIdOf(name), to, hasLost),
    pullAgain: (pull, silent) => pullShare(state(), pull, context, silent),
    wentBack({ bucket, group }) {
      context.log.warn(
        { bucket, group },
        'a consumer received changes that the hosts have since lost, so its group reports a gap and reads all keys again'
      )
    },
    moveDenied({ bucket, group }, user) {
      denials.add()
      context.log.warn(
        { bucket, group, user },
        'the "since" option was ignored, because another user owns the group: use carillon groups reset'
      )
    },
    attemptFailed({ bucket, group }, failure, isStored) {
      attempts.add()
      // A single failure is often only a `break`.
      if ((isStored && failure.attempts + failure.replaced !== 2) || context.now() - warnedMs < warningMs) return
      warnedMs = context.now()
      const what = isStored
        ? 'a consumer group keeps failing to process a change'
        : 'a group has too many failing keys to store, so its position cannot advance'
      context.log.warn({ bucket, group }, `${what}: see carillon groups`)
    },
    records: new GroupRecords(feeds, context.host, context.thread),
    random: () => context.random(),
    reply: (to, reply) => respond(to, reply, context),
    failed({ bucket, group }, { code, detail }) {
      failures.add()
      const isFirst = context.now() - (failedMs.get(code) ?? Number.NEGATIVE_INFINITY) >= warningMs
      failedMs.set(code, context.now())
      if (isFirst) context.log.warn({ bucket, group, detail }, 'the position of a group could not be read or stored')
    }
  }
}

function serve(state: State, message: PullChanges | GroupOrder, context: ServerContext): void {
  const invalid = message.kind === 'pull-changes' ? requestFault(message) : orderFault(message)
  if (invalid !== undefined) return refuse(message.replyTo, invalid, context)
  activate(state, context)
  if (state.cluster === undefined || state.view === undefined) {
    if (state.early.length >= limits.feedsMax) return refuse(message.replyTo, notKnown, context)
    state.early.push(message)
    return
  }
  if (message.kind !== 'pull-changes')
    return new GroupOrderRun(state.ports, state.groupPorts.records).start(message, reply =>
      respond(message.replyTo, reply, context)
    )
  const { share, waitMs } = message
  if (share !== undefined) return pullShare(state, { ...message, share, waitMs: Math.min(waitMs, leaseMs / 2) }, context)
  if (message.ends === true) return endFeed(state, message, context)
  const feed = feedOf(state, message, context)
  if (isFault(feed)) return refuse(message.replyTo, feed, context)
  feed.pull = { replyTo: message.replyTo, waitMs: Math.min(message.waitMs, limits.feedWaitMsMax) }
  feed.pulledMs = context.now()
  feed.reader = message.reader
  feed.session.await(() => answer(state, feed, context))
}

/** @param silent see `RelayPorts.takeOver` */
function pullShare(state: State, pull: MemberPull, context: ServerContext, silent?: ThreadAddress): void {
  const { bucket, prefix, replyTo, share } = pull
  if (state.relays.pass(pull)) return
  const name = { bucket, prefix, group: share.group }
  const id = groupIdOf(name)
  if (state.groups.get(id)?.hasEnded === true) state.groups.delete(id)
  let feed = state.groups.get(id)
  const isLeaving = share.leavesAfter !== undefined
  if (!isLeaving && (feed === undefined || (feed.isIdle && share.seen === 0))) {
    const start = watchersFault(state, pull, context) ?? startOfConsumer(pull, state.ports)
    if (isFault(start)) return refuse(replyTo, start, context)
  }
  if (feed === undefined) {
    const now = makeRoom(state, context.now()) ?? startOf(name, '', state.ports)
    if (isFault(now)) return refuse(replyTo, now, context)
    state.groups.set(id, (feed = new GroupServer(name, pull.client, now, state.groupPorts)))
  }
  feed.pull(pull, silent)
}

function skipKey(state: State, message: SkipFailingKey, context: ServerContext): void {
  const done = (outcome: FailingKeySkipped['outcome'] | Fault): void => {
    const reply = isFault(outcome) ? outcome : { kind: 'failing-key-skipped', outcome }
    respond(message.replyTo, reply, context)
  }
  const feed = state.groups.get(groupIdOf(message))
  if (feed === undefined) done('not-served')
  else feed.skip(message, done)
}

/** Frees the place of a feed whose consumer has ended it. */
function endFeed(state: State, { bucket, prefix, since, client, reader, replyTo }: PullChanges, context: ServerContext): void {
  const start = `${bucket}\0${prefix}`
  const isNamed = (feed: Feed): boolean => reader !== undefined || (feed.client === client && feed.position === since)
  const named = [...state.feeds].filter(feed => feed.prefix === start && feed.reader === reader && isNamed(feed))
  // Several consumers without a name may be at one position. One that does not wait for changes is more likely the sender.
  const ended =
    reader !== undefined ? named : named.sort((a, b) => Number(a.pull !== undefined) - Number(b.pull !== undefined)).slice(0, 1)
  for (const feed of ended) {
    end(state, feed)
    if (feed.pull !== undefined) respond(feed.pull.replyTo, noChanges(feed.position), context)
  }
  respond(replyTo, noChanges(since), context)
}

/** The feed that issued this position, if it is on this thread and has not moved on. Otherwise a new feed that resumes there. */
function feedOf(state: State, message: PullChanges, context: ServerContext): Feed | Fault {
  const { bucket, prefix, since } = message
  const start = `${bucket}\0${prefix}` as Key
  for (const feed of state.feeds)
    if (feed.pull === undefined && feed.position === since && feed.prefix === start && since !== '') return feed
  const session = watchersFault(state, message, context) ?? sessionOf(state, message, context.now())
  if (isFault(session)) return session
  const { client, reader } = message
  const feed: Feed = { session, client, reader, prefix: start, position: since, pull: undefined, pulledMs: context.now() }
  state.feeds.add(feed)
  return feed
}

/** Checked before a feed begins. All feeds with one prefix are on the same thread, so that thread enforces the whole limit. */
function watchersFault(state: State, message: PullChanges, context: ServerContext): Fault | undefined {
  const { defaults, watchersMax: ofClient = 0 } = context.resources.settings
  const { watchers: ofBucket = 0 } = propertiesOf(state.buckets, message.bucket, defaults)
  if (ofBucket === 0 && ofClient === 0) return undefined
  const nowMs = context.now()
  const feeds = [...state.feeds].filter(feed => !isLeft(feed, nowMs))
  const groups = [...state.groups].flatMap(([prefix, { client, isIdle }]) => (isIdle ? [] : [{ prefix, client }]))
  return state.watchers.enforce(message, { ofBucket, ofClient }, [...feeds, ...groups], nowMs)
}

function isLeft({ pull, pulledMs }: Feed, nowMs: number): boolean {
  return pull === undefined && pulledMs + goneMs <= nowMs
}

function end(state: State, feed: Feed): void {
  feed.session.end()
  state.feeds.delete(feed)
}

function endGroup(state: State, name: string, group: GroupServer): void {
  group.end()
  state.groups.delete(name)
}

function sessionOf(state: State, message: PullChanges, nowMs: number): FeedSession | Fault {
  const start = startOfConsumer(message, state.ports)
  return isFault(start) ? start : (makeRoom(state, nowMs) ?? new FeedSession(start, state.ports))
}

/** Closes feeds without a consumer, if the thread is at its limit. @returns a fault if there is still no room for another */
function makeRoom(state: State, nowMs: number): Fault | undefined {
  let size = state.feeds.size + state.groups.size
  if (size >= limits.feedsMax) {
    for (const feed of state.feeds) if (isLeft(feed, nowMs)) end(state, feed)
    for (const [name, group] of state.groups) if (group.isIdle) endGroup(state, name, group)
    size = state.feeds.size + state.groups.size
  }
  if (size >= limits.feedsMax) {
    const detail = `${size} change feeds are open on this thread, which is the limit: close one, or use another host`
    return fault('overloaded', detail, { limit: limits.feedsMax, size })
  }
  return undefined
}

function answer(state: State, feed: Feed, context: ServerContext): void {
  const { pull: asked } = feed
  if (asked === undefined) return
  feed.pull = undefined
  const pulled = feed.session.take('each')
  if (pulled === undefined) {
    end(state, feed)
    return refuse(asked.replyTo, feed.session.fault ?? notKnown, context)
  }
  feed.position = pulled.position
  let length = 0
  const unsent = pulled.positions?.findIndex(position => (length += position.length) > positionsLengthMax) ?? -1
  context.send<ChangesPulled>(asked.replyTo, unsent < 0 ? pulled : { ...pulled, positions: pulled.positions!.slice(0, unsent) })
}

function respond(to: Ref<Refused>, reply: Message | Fault, context: ServerContext): void {
  if (isFault(reply)) refuse(to, reply, context)
  else context.send(to as Ref<Message>, reply)
}

function refuse(to: Ref<Refused> | undefined, why: Fault, context: ServerContext): void {
  if (to !== undefined) context.send<Refused>(to, { kind: 'refused', fault: why, epoch: '' })
}

function applyRing(state: State, { view, table }: Pick<RingNews, 'view' | 'table'>, context: ServerContext): void {
  if (isOutdated(view, state.view)) return
  state.view = view
  state.buckets = table
  for (const { session } of state.feeds) session.follow(view)
  for (const group of state.groups.values()) group.follow(view)
  if (state.cluster === undefined) return
  const { early } = state
  state.early = []
  for (const message of early) serve(state, message, context)
}

/** Starts the ticks. The server is idle until the first consumer arrives, and again after the last one has left. */
function activate(state: State, context: ServerContext): void {
  state.activeMs = context.now() + limits.feedIdleMsMax
  if (state.isActive) return
  state.isActive = true
  // The ring may have changed while the server was idle.
  state.view = undefined
  state.renewMs = 0
  tick(state, context)
}

function renew(state: State, context: ServerContext): void {
  const keeper = ringKeeperOf(threadAddressOf(context.host, 'system'))
  if (state.cluster === undefined)
    context.signal(keeper, { kind: 'describe-cluster', replyTo: context.replyRef<RingKeeperReply>(0) })
  subscribeToRing(context, state.view?.revision)
  state.renewMs = context.now() + (state.cluster === undefined ? ringLeaseMs / 8 : ringLeaseMs)
}

function tick(state: State, context: ServerContext): void {
  const nowMs = context.now()
  if (nowMs >= state.renewMs) renew(state, context)
  state.requests.expire()
  state.relays.tick(nowMs)
  for (const feed of state.feeds) {
    if (feed.pull !== undefined) {
      const waitMs = feed.session.isReady ? feed.pull.waitMs : Math.max(feed.pull.waitMs, beginMsMin)
      if (feed.pulledMs + waitMs <= nowMs) answer(state, feed, context)
    } else if (feed.pulledMs + limits.feedIdleMsMax <= nowMs) end(state, feed)
  }
  for (const [name, group] of state.groups) {
    if (group.hasEnded) state.groups.delete(name)
    else group.tick(nowMs)
  }
  state.isActive =
    state.feeds.size + state.groups.size + state.early.length + state.requests.size + state.later.size > 0 ||
    nowMs < state.activeMs
  if (state.isActive) context.after(tickMs, { kind: 'tick' })
}
