import { refTo } from '../../../bus/bus.ts'
import { hexWord } from '../../../model/hex-word.ts'
import {
  finish,
  grant,
  hasLapsed,
  hasten,
  isRunning,
  lose,
  nextLookMs,
  nextToRun,
  renew,
  revoke,
  schedule
} from '../../../model/repair/lease.ts'
import { completeToMs } from '../../../model/repair/comparison.ts'
import { type WorkKind, workKindNames, workKinds } from '../../../model/repair/work-kinds.ts'
import { limits } from '../../../model/limits.ts'
import type { AnyBehaviour, Behaviour, Context, TimerId } from '../../../runtime/actor.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { type BucketTable, highestN, keyClassesOf } from '../../ring/bucket-table.ts'
import { classesHash } from '../../ring/key-classes.ts'
import { followRing, type RenewRing } from '../../membership/ring-keeper-protocol.ts'
import type { RingNews } from '../../ring/ring-news.ts'
import { hostNamed, type RingView, vnodeAddressOf } from '../../ring/ring-view.ts'
import type { SystemResources } from '../../ring/system-resources.ts'
import type { TreeMessage } from '../../vnode/repair/merkle-protocol.ts'
import { sharesOf } from '../exchange/exchange-shares.ts'
import { ResizeFill } from './resize-fill.ts'
import {
  drawn,
  requestRun,
  isExchange,
  itemOf,
  type KeptItem,
  restMsOf,
  settle,
  shown,
  terms,
  uncomparedMsOf
} from './work-item.ts'
import {
  type DescribeWork,
  linkFullMs,
  type WorkArguments,
  type WorkLoss,
  type WorkMessage,
  type WorkReply,
  workLeaseMs
} from './work-protocol.ts'
import { periodsOf } from '../../ring/periods.ts'
import { type WorkWanted, workWanted } from './work-wanted.ts'

/** The worker for each kind of work. A kind without one is not run. */
export type WorkBehaviours = Readonly<Partial<Record<WorkKind, AnyBehaviour>>>

export interface WorkKeeperArguments {
  readonly behaviours: WorkBehaviours
  /** The one-for-one supervisor of the workers, on this thread. */
  readonly supervisor: string
}

type KeeperMessage = WorkMessage | RingNews | RenewRing | { readonly kind: 'look' }
type KeeperContext = Context<KeeperMessage, SystemResources>

interface KeeperState {
  readonly args: WorkKeeperArguments
  readonly kinds: ReadonlySet<WorkKind>
  readonly items: Map<string, KeptItem>
  readonly orphans: Set<number>
  /** When the link to each datacenter was last taken to be full. */
  readonly fullLinks: Map<string, { readonly sinceMs: number; readonly untilMs: number }>
  view: RingView | undefined
  table: BucketTable
  /** Hash of the buckets' n. */
  classes: number | undefined
  readonly fill: ResizeFill
  /** Number of leases granted so far. Fences start at this keeper's own incarnation. */
  leases: number
  look: { readonly timer: TimerId; readonly atMs: number } | undefined
  readonly runs: Readonly<Record<WorkKind, Counter>>
  readonly losses: Readonly<Record<WorkKind, Counter>>
}

/** Workers can be stopped at any time, because their work is idempotent. */
const workerShutdownMs = 1_000
/** Only a bridge finds the writes whose notes were lost, so it does not give way for ever. */
const givesWayMsMax = 3_600_000

/**
 * Decides which repair work runs when, and ensures that each item has only one worker at a time. A worker is started under the
 * supervisor `work`, and holds a lease that it must renew. If it falls silent or crashes repeatedly, another worker gets the
 * lease with a higher fence, after a growing pause.
 *
 * The supervisor comes after this actor in a rest-for-one tree, so if the keeper fails, its workers end with it. The fences of
 * the next keeper are higher than all earlier ones. They start at its incarnation, and that is higher because each earlier
 * worker took an incarnation from the same sequence.
 * @see Gray, Cheriton: Leases (SOSP 1989); fences: Kleppmann, Designing Data-Intensive Applications (2017), chapter 8
 */
export const workKeeper: Behaviour<KeeperState, KeeperMessage, WorkKeeperArguments, SystemResources> = {
  kind: 'work-keeper',

  start(args, context) {
    followRing(context, undefined)
    const kinds = new Set(workKindNames.filter(kind => args.behaviours[kind] !== undefined))
    const items = new Map<string, KeptItem>()
    context.metrics.observe('work_running', 'Repair workers running', () => runningOf(items))
    context.metrics.observe(
      'exchange_uncompared_seconds',
      'Longest time that a partition has not been compared with a reachable host',
      () => uncomparedMsOf(items.values(), context.now()) / 1_000
    )
    const each = (name: string, help: string) =>
      Object.fromEntries(workKindNames.map(kind => [kind, context.metrics.counter(name, help, { kind })])) as KeeperState['runs']
    return {
      args,
      kinds,
      items,
      orphans: new Set(),
      fullLinks: new Map(),
      view: undefined,
      table: {},
      classes: undefined,
      fill: new ResizeFill(),
      leases: 0,
      look: undefined,
      runs: each('work_runs_total', 'Runs of repair work that completed'),
      losses: each('work_lost_total', 'Workers that crashed, and leases that expired')
    }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'ring':
        state.table = message.table
        takeView(state, message.view, context)
        break
      case 'renew-ring':
        state.fill.report(context)
        return followRing(context, state.view)
      case 'look':
        state.look = undefined
        break
      case 'renew':
        renewed(state, message, context)
        break
      case 'done':
        done(state, message, context)
        break
      case 'keep-comparison': {
        const item = state.items.get(message.job)
        if (item?.fence === message.fence) item.comparison = message.comparison
        return
      }
      case 'recall-comparison':
        return context.signal(message.replyTo, { kind: 'comparison-kept', comparison: state.items.get(message.job)?.comparison })
      case 'hints-pending':
        hintsPending(state, message.targets, context)
        break
      case 'link-full': {
        const [before, nowMs] = [state.fullLinks.get(message.dc), context.now()]
        const sinceMs = before !== undefined && before.untilMs > nowMs ? before.sinceMs : nowMs
        state.fullLinks.set(message.dc, { sinceMs, untilMs: nowMs + 4 * linkFullMs })
        break
      }
      case 'owners-differ': {
        const item = state.items.get(`exchange/${message.host}`)
        if (item?.afterReturn === true) runSoon(item, context)
        break
      }
      case 'run':
        if (message.doubts) doubtTrees(state, context)
        for (const item of state.items.values()) if (message.kinds.includes(item.kind)) requestRun(item, context.now())
        context.send(message.replyTo, described(state, context))
        break
      case 'describe-work':
        if (message.exchange === undefined) return context.send(message.replyTo, described(state, context))
        context.send(message.replyTo, { kind: 'compared', isCompared: wantExchange(state, message.exchange, context) })
    }
    proceed(state, context)
  },

  summary: state => ({
    items: state.items.size,
    running: runningOf(state.items),
    waiting: [...state.items.values()].filter(item => !isRunning(item) && item.isReady).length,
    leases: state.leases
  })
}

function hasteOf({ resources }: KeeperContext): number {
  return periodsOf(resources).haste
}

function pauseMsOf(meanMs: number, context: KeeperContext): number {
  return drawn(meanMs, context.random()) / hasteOf(context)
}

function takeView(state: KeeperState, view: RingView, context: KeeperContext): void {
  const hasMoved = state.view !== undefined && state.view.epoch !== view.epoch
  state.view = view
  for (const uid of state.orphans) if (view.hosts.some(host => host.uid === uid)) state.orphans.delete(uid)
  reconcile(state, view, context)
  state.fill.follow(view, state.table, [...state.items.values()], context)
  const classes = classesHash(keyClassesOf(state.table, view.replicas))
  const isResized = classes !== (state.classes ?? classes)
  state.classes = classes
  for (const item of state.items.values()) {
    const { follows = [], backMs } = workKinds[item.kind].rhythm
    if (follows.some(change => (change === 'ring' ? hasMoved : isResized)))
      hasten(item, context.now() + pauseMsOf(backMs, context))
  }
}

/** Matches the items to what the view requires. Items that are no longer required, or whose host is gone, are stopped. */
function reconcile(state: KeeperState, view: RingView, context: KeeperContext): void {
  const self = hostNamed(view, context.host)
  const replicas = highestN(state.table, view.replicas)
  const wanted = self === undefined ? [] : workWanted(view, self, state.kinds, replicas, state.orphans)
  const jobs = new Set(wanted.map(({ job }) => job))
  for (const item of state.items.values()) {
    if (jobs.has(item.job)) continue
    if (isRunning(item)) stop(state, item, context)
    state.items.delete(item.job)
  }
  for (const one of wanted) {
    const item = state.items.get(one.job)
    if (item === undefined) state.items.set(one.job, itemOf(one, context.now(), context.random() / hasteOf(context)))
    else refresh(state, item, one, context)
  }
}

function refresh(state: KeeperState, item: KeptItem, { isReady, incarnation }: WorkWanted, context: KeeperContext): void {
  const isBack = isReady && (!item.isReady || incarnation !== item.incarnation)
  item.isReady = isReady
  item.incarnation = incarnation
  if (!isReady) {
    item.mayHold = true
    item.openSinceMs = undefined
    if (!isRunning(item)) return
    stop(state, item, context)
    revoke(item, context.now())
  } else if (isBack) {
    item.afterReturn = true
    schedule(item, context.now() + pauseMsOf(workKinds[item.kind].rhythm.backMs, context))
  }
}

function doubtTrees({ view, table }: KeeperState, context: KeeperContext): void {
  const self = view && hostNamed(view, context.host)
  if (view === undefined || self === undefined) return
  for (const partition of new Set(sharesOf(view, keyClassesOf(table, view.replicas), self, self).map(share => share.partition)))
    context.signal(refTo<TreeMessage>(vnodeAddressOf(self, partition)), { kind: 'doubt' })
}

function hintsPending(state: KeeperState, targets: readonly number[], context: KeeperContext): void {
  if (state.view === undefined || !state.kinds.has('handoff')) return
  for (const uid of targets) {
    const host = state.view.hosts.find(one => one.uid === uid)
    if (host === undefined && !state.orphans.has(uid)) {
      if (state.orphans.size >= limits.workOrphansMax) {
        context.log.warn(
          { uid: hexWord(uid), limit: limits.workOrphansMax },
          'hints are stored for too many removed hosts: some of these hints will be processed later'
        )
        continue
      }
      state.orphans.add(uid)
      reconcile(state, state.view, context)
    }
    const item = state.items.get(`handoff/${host?.name ?? hexWord(uid)}`)
    if (item === undefined) continue
    item.mayHold = true
    // The current run may have missed the hint, so another follows soon, but not one for every write.
    if (!isRunning(item)) hasten(item, context.now() + pauseMsOf(workKinds.handoff.rhythm.againMs, context))
  }
}

/** @returns whether such an exchange has completed already */
function wantExchange(
  state: KeeperState,
  { host, withinMs }: NonNullable<DescribeWork['exchange']>,
  context: KeeperContext
): boolean {
  const item = state.items.get(`exchange/${host}`)
  if (item === undefined) return false
  if (item.completeToMs >= context.now() - withinMs) return true
  // The other owners first divide the partitions of a host that is back, so that each record is sent once.
  const isCatchingUp = item.afterReturn || item.openSinceMs !== undefined
  if (!isCatchingUp) runSoon(item, context)
  return false
}

/** However often it is called, runs keep their distance. */
function runSoon(item: KeptItem, context: KeeperContext): void {
  if (!isRunning(item)) hasten(item, Math.max(context.now(), item.begunMs + workKinds[item.kind].rhythm.againMs))
}

function renewed(state: KeeperState, message: Extract<WorkMessage, { kind: 'renew' }>, context: KeeperContext): void {
  const { job, fence, figures, replyTo } = message
  const item = state.items.get(job)
  const outcome = item === undefined ? 'lapsed' : renew(item, fence, replyTo.incarnation, context.now(), terms)
  if (item === undefined || outcome === 'lapsed') return context.signal(replyTo, { kind: 'lapsed' } satisfies WorkReply)
  if (outcome !== 'held') {
    countLoss(state, item, 'crash', context)
    settle(item)
  }
  item.figures = figures
  if (outcome === 'restarted') noteSuccessor(item, 'restarted')
  if (outcome !== 'exhausted') return
  giveUp(state, item, 'its worker crashed repeatedly', context)
}

function done(state: KeeperState, message: Extract<WorkMessage, { kind: 'done' }>, context: KeeperContext): void {
  const { job, fence, figures, isPart = false } = message
  const item = state.items.get(job)
  if (item === undefined) return
  // A comparison may take many runs. It is complete once it has covered each tree since the first of them began.
  const coveredMs = item.comparison ? completeToMs(item.comparison) : message.again ? Number.NEGATIVE_INFINITY : item.begunMs
  const isComplete = coveredMs >= (item.openSinceMs ?? item.begunMs)
  const again = message.again || !(isComplete || isPart)
  if (!finish(item, fence, context.now(), message.restMs ?? pauseMsOf(restMsOf(item, again, isPart), context))) return
  item.figures = figures
  settle(item)
  if (isComplete || !isExchange(item)) item.runs++
  if (isPart || !again) item.afterReturn = false
  item.mayHold ||= again
  state.runs[item.kind].add()
  item.completeToMs = Math.max(item.completeToMs, coveredMs)
  if (isComplete) {
    item.lastCompleteRun = item.runs
    item.openSinceMs = undefined
    state.fill.completed(job, coveredMs, context)
    item.loss &&= { ...item.loss, completed: true }
    if (item.runs < item.runsWanted) schedule(item, context.now())
  }
  const orphan = item.mayHold ? undefined : [...state.orphans].find(uid => job === `handoff/${hexWord(uid)}`)
  if (orphan === undefined) return
  state.orphans.delete(orphan)
  state.items.delete(job)
}

function countLoss(state: KeeperState, item: KeptItem, cause: WorkLoss['cause'], context: KeeperContext): void {
  item.lost++
  item.loss = { at_ms: Math.floor(context.wallMs()), cause, successor: null, completed: false }
  state.losses[item.kind].add()
}

function noteSuccessor(item: KeptItem, successor: WorkLoss['successor']): void {
  if (item.loss?.successor === null) item.loss = { ...item.loss, successor }
}

function giveUp(state: KeeperState, item: KeptItem, why: string, context: KeeperContext): void {
  const { job, fence, figures } = item
  stop(state, item, context)
  lose(item, context.now(), context.random(), terms)
  item.mayHold = true
  const restMs = Math.round(item.dueMs - context.now())
  context.log.warn({ job, fence, figures, rest_ms: restMs }, `revoked the lease of a repair worker: ${why}`)
}

/** Bridges give way on full links, unless a run was requested. They keep their progress. */
function postponeBridges(state: KeeperState, context: KeeperContext): void {
  const nowMs = context.now()
  for (const { dc, hosts } of state.view?.others ?? []) {
    const full = state.fullLinks.get(dc)
    if (full === undefined || full.untilMs <= nowMs) continue
    for (const { name } of hosts) {
      const item = state.items.get(`bridge/${name}`)
      if (item === undefined || item.runs < item.runsWanted) continue
      if (nowMs - Math.max(full.sinceMs, item.completeToMs) > givesWayMsMax) continue
      if (isRunning(item)) {
        stop(state, item, context)
        settle(item)
        revoke(item, nowMs)
      }
      item.dueMs = Math.max(item.dueMs, full.untilMs)
    }
  }
}

/** Revokes expired leases, starts due items, and sets the timer for the next one. */
function proceed(state: KeeperState, context: KeeperContext): void {
  const nowMs = context.now()
  for (const item of state.items.values()) {
    if (!hasLapsed(item, nowMs)) continue
    countLoss(state, item, 'silence', context)
    settle(item)
    giveUp(state, item, `it did not renew the lease for ${workLeaseMs} ms`, context)
  }
  postponeBridges(state, context)
  for (;;) {
    const item = nextToRun(state.items.values(), nowMs, terms)
    if (item === undefined) break
    begin(state, item, context)
  }
  const atMs = nextLookMs(state.items.values(), terms)
  if (state.look !== undefined) {
    if (state.look.atMs === atMs) return
    context.cancel(state.look.timer)
    state.look = undefined
  }
  if (atMs === Number.POSITIVE_INFINITY) return
  state.look = { timer: context.after(Math.max(0, atMs - nowMs), { kind: 'look' }), atMs }
}

function begin(state: KeeperState, item: KeptItem, context: KeeperContext): void {
  const { job, kind, subject } = item
  const fence = context.incarnation + state.leases + 1
  const args: WorkArguments = { job, subject, fence, ...(item.afterReturn && { afterReturn: true }) }
  item.figures = {}
  const worker = context.startChild(state.args.supervisor, {
    type: 'actor',
    name: childNameOf(item),
    behaviour: state.args.behaviours[kind] as AnyBehaviour,
    args,
    restart: 'transient',
    shutdownMs: workerShutdownMs
  })
  if (worker === undefined) {
    // The worker failed to start, the previous one is still stopping, or the supervisor itself is restarting.
    countLoss(state, item, 'start', context)
    return giveUp(state, item, 'it could not be started', context)
  }
  state.leases++
  noteSuccessor(item, 'new')
  item.mayHold = false
  item.begunMs = context.now()
  if (isExchange(item)) item.openSinceMs ??= item.begunMs
  grant(item, fence, context.now(), terms)
}

function stop(state: KeeperState, item: KeptItem, context: KeeperContext): void {
  context.stopChild(state.args.supervisor, childNameOf(item))
}

function childNameOf({ kind, subject }: KeptItem): string {
  return `${kind}-${subject}`.slice(0, 64)
}

function runningOf(items: ReadonlyMap<string, KeptItem>): number {
  let running = 0
  for (const item of items.values()) if (isRunning(item)) running++
  return running
}

function described({ items }: KeeperState, context: KeeperContext): Extract<WorkReply, { kind: 'work' }> {
  return { kind: 'work', host: context.host, items: [...items.values()].map(item => shown(item, context.now())) }
}
