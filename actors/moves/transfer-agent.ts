import { type Ref, refTo, threadOf, type ThreadAddress } from '../../bus/bus.ts'
import { backoffMs } from '../../model/backoff.ts'
import { assert } from '../../model/assertion.ts'
import type { Fault } from '../../model/fault.ts'
import { mix32 } from '../../model/hash.ts'
import { groupBucket, type Key, pointerBucketOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { DiskFacts } from '../../model/machine-facts.ts'
import { arrivalOf } from '../../model/moves/ring-change.ts'
import { byPart, largeTableBytes, partGroupOf } from '../../model/table-parts.ts'
import type { Behaviour, Context, TimerId } from '../../runtime/actor.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import type { ListsAdopted } from '../feed/list-protocol.ts'
import { gossipAgentOf } from '../membership/gossip-protocol.ts'
import { askForMachine, type HostReply } from '../membership/host-protocol.ts'
import { followRing, type RenewRing } from '../membership/ring-keeper-protocol.ts'
import { bucketsWithJobs, type BucketTable, propertiesOf } from '../ring/bucket-table.ts'
import { basisOfCopies, gainsOf, isCovered, isLostSource, mayCopy, onlyCompares } from '../ring/gained-partitions.ts'
import type { RingNews } from '../ring/ring-news.ts'
import { hostNamed, hostsOfAll, type HostView, type RingView, vnodeAddressOf } from '../ring/ring-view.ts'
import type { SystemResources } from '../ring/system-resources.ts'
import {
  type PullMessage,
  pullMs,
  type Resolver,
  type VnodeMessage,
  type VnodeReply,
  type PulledPage
} from '../vnode/vnode-protocol.ts'
import { ListMoves } from './list-moves.ts'
import { TransferBudget } from './transfer-budget.ts'
import { type TransferCheckReply, type CheckDue, TransferChecks } from './transfer-check.ts'
import type { TransferQuestion, TransferStatus } from './transfer-protocol.ts'
import { roomPeriodMs, TransferRoom } from './transfer-room.ts'

/** The transfer of one partition from one source. */
interface Run {
  /** Changes with each request, so that late replies to an earlier one are ignored. */
  id: number
  readonly partition: number
  /** Uid of the source. */
  readonly source: number
  /** Identifies the transfer to the vnode here, from the first page to the last. */
  intake: string
  after: Key | undefined
  /** `due`: the next page can be requested; `reading`: it was requested; undefined: waiting for anything else. */
  step: 'due' | 'reading' | undefined
  /** The thread that was last asked. */
  thread: ThreadAddress | undefined
  /** Timer for a missing reply, or for the next attempt. */
  timer: TimerId | undefined
  attempt: number
  /** Set if the source has damaged records that are not being repaired, so that its floors are not reliable. */
  isWithoutFloors: boolean
  /** Set if records here changed while the page was fetched. The page is then fetched again, with whole records. */
  hasChanged: boolean
}

/** A reply is missing, or it is time for the next attempt. */
interface RunDue {
  readonly kind: 'retry'
  readonly run: number
}

type TransferMessage =
  | VnodeReply
  | RingNews
  | TransferQuestion
  | RenewRing
  | RunDue
  | { readonly kind: 'go-on' }
  | { readonly kind: 'measure-room' }
  | Extract<HostReply, { kind: 'host-machine' }>
  | TransferCheckReply
  | CheckDue
  | ListsAdopted

type TransferContext = Context<TransferMessage, SystemResources>

/**
 * 1. `idle`: nothing was planned yet, or the change was taken back while pages were fetched.
 * 2. `fetching`: the partitions are copied from their sources, page by page.
 * 3. `checking`: the copies are compared with their sources. Skipped if no source is in this datacenter.
 * 4. `moving-lists`: the data threads take over the lists of changes.
 * 5. `arrived`: the host announces that it has everything.
 */
type Stage = 'idle' | 'fetching' | 'checking' | 'moving-lists' | 'arrived'

/** A new plan starts over with `fetching`, from any stage. */
const nextStages: Readonly<Record<Stage, readonly Stage[]>> = {
  idle: ['fetching'],
  fetching: ['fetching', 'checking', 'moving-lists', 'idle'],
  checking: ['fetching', 'moving-lists'],
  'moving-lists': ['fetching', 'arrived'],
  arrived: ['fetching']
}

interface TransferState {
  /** Changed only by `enter`. */
  stage: Stage
  view: RingView | undefined
  table: BucketTable
  /** Resolvers of buckets that differ from the cluster's default. */
  resolvers: readonly (readonly [bucket: string, Resolver])[]
  /** The future ring for which partitions are being fetched, to be announced when all have arrived; see `arrivalOf`. */
  arrival: string
  /** Empty unless the stage is `fetching`, as is `active`. */
  waiting: Run[]
  readonly active: Map<number, Run>
  /** Uids of all hosts to fetch from. */
  sources: ReadonlySet<number>
  /** Empty unless the stage is `checking`. */
  readonly checks: TransferChecks
  /** Empty unless the stage is `moving-lists`. */
  readonly lists: ListMoves
  nextRun: number
  pairs: number
  /** Partitions that were fetched from at least one source, with the uids of the sources whose floors came along. */
  readonly copied: Map<number, readonly number[]>
  /** See `basisOfCopies`. Copies outlast a change of the future ring, unless this was unset in between. */
  basis: string | undefined
  /** Whether a partition needs no further copy for the ring of `arrival`, which may be older than `view`. */
  isCovered: (partition: number) => boolean
  readonly budget: TransferBudget
  /** Whether a timer is set for when the budget allows the next page. */
  isHeld: boolean
  readonly room: TransferRoom
  /** Whether a timer is set for the next measurement of the disk. */
  isMeasuring: boolean
  /** Whether the transfer was waiting for room at the last measurement. */
  isOutOfRoom: boolean
  /** Number of small pages in a row. */
  smallPages: number
}

/** Number of attempts to read a damaged record while the source repairs it. After that it is skipped. */
const damagedAttemptsMax = 8
/** While pages are this small, up to `widthMax` times as many are in flight. Their messages then travel in batches. */
const smallPageBytes = 1_024
const widthMax = 8

/**
 * While the ring is changing, fetches the partitions that this host will own from their present owners. Usually these are the
 * partitions of a joining host, or those that a leaving host had. Partitions may also move between other hosts to keep the load
 * even. Meanwhile writes go to the future owners as well, and need a quorum of them too.
 */
export const transferAgent: Behaviour<TransferState, TransferMessage, undefined, SystemResources> = {
  kind: 'transfer-agent',

  start(_, context) {
    followRing(context, undefined)
    return {
      stage: 'idle',
      view: undefined,
      table: {},
      resolvers: [],
      arrival: '',
      waiting: [],
      active: new Map(),
      sources: new Set(),
      checks: new TransferChecks(),
      lists: new ListMoves(),
      nextRun: 1,
      pairs: 0,
      copied: new Map(),
      basis: undefined,
      isCovered: () => false,
      budget: new TransferBudget(),
      isHeld: false,
      room: new TransferRoom(context.resources.diskHighWater),
      isMeasuring: false,
      isOutOfRoom: false,
      smallPages: 0
    }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'ring':
        state.view = message.view
        state.table = message.table
        state.resolvers = resolversIn(message.table, context)
        state.budget.allow(message.view.pace)
        if (state.basis !== basisOfCopies(message.view, message.table)) state.basis = undefined
        plan(state, context)
        if (state.stage === 'checking') runChecks(state, context)
        return read(state, context)
      case 'renew-ring':
        // The gossip agent may not have been ready for the first message.
        if (state.stage === 'arrived' && state.view?.moving !== 0) tellArrived(state, context)
        if (state.stage === 'checking') runChecks(state, context)
        if (state.view?.moving !== 0) state.lists.remind(context)
        return followRing(context, state.view)
      case 'describe-transfer':
        return context.send(message.replyTo, progressOf(state))
      case 'retry': {
        const run = state.active.get(message.run)
        if (run !== undefined) fetch(state, run, context)
        return read(state, context)
      }
      case 'go-on':
        state.isHeld = false
        return read(state, context)
      case 'measure-room':
        state.isMeasuring = false
        if (state.active.size === 0) {
          state.room.expire()
          state.isOutOfRoom = false
        }
        return read(state, context)
      case 'host-machine':
        takeRoom(state, message.machine.disk, context)
        return read(state, context)
      case 'check':
        return runChecks(state, context)
      case 'checking':
      case 'checked':
        return checked(state, message, context)
      case 'lists-adopted':
        return state.lists.heard(message) ? arrive(state, context) : undefined
      default: {
        const run = state.active.get(context.correlation)
        if (run === undefined) return
        replied(state, run, message, context)
        read(state, context)
      }
    }
  },

  undelivered(state, _reason, context) {
    const run = state.active.get(context.correlation)
    if (run === undefined) return
    later(run, context)
    read(state, context)
  },

  // Its checks run under another supervisor, and would outlive it.
  stop: (state, _reason, context) => state.checks.drop(context),

  summary: state => ({
    waiting: state.waiting.length,
    active: state.active.size,
    pairs: state.pairs,
    unchecked: state.checks.left
  })
}

function enter(state: TransferState, next: Stage): void {
  assert(nextStages[state.stage].includes(next), 'a transfer takes its stages in order')
  // A new plan keeps the runs that it still needs.
  const keepsRuns = state.stage === 'fetching' && next === 'fetching'
  assert(keepsRuns || stepsLeft(state) === 0, 'a stage ends only when its work is done or dropped')
  state.stage = next
}

/** Plans again if the future ring has changed. Every source is compared again, also for partitions whose copies are kept. */
function plan(state: TransferState, context: TransferContext): void {
  const { view, table } = state
  const self = view?.hosts.findIndex(host => host.name === context.host) ?? -1
  if (view?.moving === 0) return abandon(state, context)
  if (view === undefined || self < 0 || !mayCopy(view)) return
  const isStuck = state.stage !== 'arrived' && [...state.sources].some(source => isLostSource(view, source))
  const arrival = arrivalOf(view.epoch, view.moving)
  if (state.arrival === arrival && !isStuck) return
  state.arrival = arrival
  const keepsCopies = state.basis !== undefined
  state.basis = basisOfCopies(view, state.table)
  if (!keepsCopies) {
    state.pairs = 0
    state.copied.clear()
    state.budget.begin(context.now())
  }
  state.room.begin(onlyCompares(view, table, self))
  state.smallPages = 0
  state.checks.drop(context)
  state.lists.drop()
  enter(state, 'fetching')
  const runs = gainsOf(view, state.table, self).map(({ partition, source }) => runOf(partition, source))
  for (const run of state.active.values()) {
    if (keepsCopies && !isLostSource(view, run.source) && runs.some(({ partition }) => partition === run.partition)) continue
    rest(run, context)
    state.active.delete(run.id)
  }
  // If more hosts join, this one first loses the partitions in whose lists it comes last. So those are copied last, unless
  // the tables are large: their parts would be read from the disk once for each place in the lists.
  const isLarge = view.hosts.some(({ disk }) => (disk?.dataBytes ?? 0) >= largeTableBytes)
  const placeOf = ({ partition }: Run): number => (isLarge ? 0 : (view.future[partition]?.indexOf(self) ?? 0))
  runs.sort((a, b) => placeOf(b) - placeOf(a) || byPart(a.partition, b.partition))
  state.sources = new Set(runs.map(run => run.source))
  state.isCovered = partition =>
    state.basis !== undefined && isCovered(view, table, self, partition, state.copied.get(partition) ?? [])
  state.waiting = inTurns(runs).filter(run => !state.isCovered(run.partition))
  proceed(state, context)
}

/** The change was taken back. Further pages would fill the disk again, and interrupt the eviction of the earlier ones. */
function abandon(state: TransferState, context: TransferContext): void {
  if (state.stage !== 'fetching') return
  for (const run of state.active.values()) rest(run, context)
  state.active.clear()
  state.waiting = []
  state.arrival = ''
  enter(state, 'idle')
}

/**
 * Each partition is first fetched from one of its sources, chosen by a hash of its part. The others come later, when the
 * partition is in the table and cheap to compare. The last run starts first.
 */
function inTurns(runs: readonly Run[]): Run[] {
  const firsts = new Map<number, Run>()
  const rankOf = ({ partition, source }: Run): number => mix32(partGroupOf(partition), source)
  for (const run of runs) if (rankOf(run) <= rankOf(firsts.get(run.partition) ?? run)) firsts.set(run.partition, run)
  return [...runs.filter(run => firsts.get(run.partition) !== run), ...firsts.values()]
}

function widthOf({ smallPages }: TransferState): number {
  return Math.min(widthMax, Math.max(1, smallPages >> 1))
}

function proceed(state: TransferState, context: TransferContext): void {
  while (state.active.size < limits.transferRunsMax * widthOf(state)) {
    // Fetch a partition from one source at a time, because records from the first are compared with those of the second.
    const busy = new Set([...state.active.values()].map(run => run.partition))
    const at = state.waiting.findLastIndex(run => !busy.has(run.partition))
    const [run] = at < 0 ? [] : state.waiting.splice(at, 1)
    if (run === undefined) break
    fetch(state, run, context)
  }
  if (state.active.size > 0) return
  // Data from another datacenter is compared by the exchange with that datacenter.
  const checked = [...state.sources].filter(uid => state.view!.hosts.some(host => host.uid === uid))
  if (checked.length === 0) return moveLists(state, context)
  enter(state, 'checking')
  state.checks.begin(checked, state.arrival, context)
  runChecks(state, context)
}

function runChecks(state: TransferState, context: TransferContext): void {
  if (state.budget.waitMs(context.now()) !== Number.POSITIVE_INFINITY) state.checks.look(state.view, state.table, context)
}

function checked(state: TransferState, message: TransferCheckReply, context: TransferContext): void {
  if (state.stage !== 'checking' || !state.checks.heard(message, context)) return
  if (message.kind === 'checked') state.pairs += message.pulled
  if (state.checks.left === 0) moveLists(state, context)
  else runChecks(state, context)
}

function moveLists(state: TransferState, context: TransferContext): void {
  enter(state, 'moving-lists')
  state.lists.begin(state.view!, state.table, context)
  if (state.lists.left === 0) arrive(state, context)
}

function arrive(state: TransferState, context: TransferContext): void {
  enter(state, 'arrived')
  state.budget.end(context.now())
  if (state.pairs > 0)
    context.log.info({ pairs: state.pairs, arrival: state.arrival }, 'fetched all data that this host will own')
  tellArrived(state, context)
}

function tellArrived(state: TransferState, context: TransferContext): void {
  assert(stepsLeft(state) === 0, 'a host announces its arrival only if nothing is left to fetch, compare or move')
  context.signal(gossipAgentOf(context.host), { kind: 'arrived', epoch: state.arrival })
}

function vnodeOf(host: HostView, partition: number): Ref<VnodeMessage> {
  return refTo(vnodeAddressOf(host, partition))
}

function resolversIn(table: BucketTable, { resources }: TransferContext): [string, Resolver][] {
  const { defaults } = resources
  return [...Object.keys(table), groupBucket, ...bucketsWithJobs(table).map(pointerBucketOf)]
    .map((bucket): [string, Resolver] => [bucket, propertiesOf(table, bucket, defaults).resolver])
    .filter(([, resolver]) => resolver !== defaults.resolver)
}

function sourceOf({ view }: TransferState, { source }: Run): HostView | undefined {
  return view === undefined ? undefined : hostsOfAll(view).find(host => host.uid === source)
}

/** Schedules the next page of a run, or repeats the current one. */
function fetch(state: TransferState, run: Run, context: TransferContext): void {
  assert(state.stage === 'fetching', 'no page is fetched once the comparison has begun')
  rest(run, context)
  state.active.delete(run.id)
  run.id = state.nextRun++
  state.active.set(run.id, run)
  run.attempt++
  if (run.after === undefined) run.intake = `${context.incarnation}-${run.id}`
  run.step = 'due'
}

/** Requests the pages that are due, within the budget. Limits the requests to each thread, which also has clients to serve. */
function read(state: TransferState, context: TransferContext): void {
  if (state.active.size > 0) measureRoom(state, context)
  const asked = new Map<string, number>()
  const reading = [...state.active.values()].filter(({ step }) => step === 'reading')
  for (const { thread = '' } of reading) asked.set(thread, (asked.get(thread) ?? 0) + 1)
  for (const run of state.active.values()) {
    if (run.step !== 'due') continue
    const waitMs = state.budget.waitMs(context.now())
    if (waitMs > 0) return hold(state, waitMs, context)
    if (!hasRoomForPage(state, reading.length)) return
    const source = sourceOf(state, run)
    // The source has left the cluster: the next view of the ring starts a new plan.
    if (source === undefined) continue
    const thread = threadOf(vnodeAddressOf(source, run.partition))
    const reads = asked.get(thread) ?? 0
    if (reads >= limits.transferReadsMax * widthOf(state)) continue
    asked.set(thread, reads + 1)
    reading.push(run)
    run.step = 'reading'
    run.thread = thread
    askFor(source, run, state, context)
  }
}

function hasRoomForPage({ room, active }: TransferState, inFlight: number): boolean {
  return room.allows(inFlight) || (room.addsLittle && [...active.values()].every(({ step }) => step === 'due'))
}

function measureRoom(state: TransferState, context: TransferContext): void {
  if (state.isMeasuring || !state.room.isMeasured) return
  state.isMeasuring = true
  askForMachine(0, roomPeriodMs, context)
  context.after(roomPeriodMs, { kind: 'measure-room' })
}

function takeRoom(state: TransferState, disk: DiskFacts, context: TransferContext): void {
  const { room, isOutOfRoom: wasOutOfRoom } = state
  const { division } = room
  room.measured(disk, context.now())
  if (room.division === 'overdue' && division !== 'overdue') {
    context.metrics
      .counter('transfer_division_timeouts_total', 'Times that a transfer stopped waiting for the table to be divided')
      .add()
    context.log.warn(
      { share: disk.dividing_share },
      'dividing the table is taking too long, so the transfer continues without waiting for it'
    )
  }
  state.isOutOfRoom = room.isExhausted && state.active.size > 0
  if (wasOutOfRoom || !state.isOutOfRoom) return
  context.metrics
    .counter('transfer_out_of_room_total', 'Times that a transfer had to wait for free space on this host’s disk')
    .add()
  const text =
    'the disk has no free space for more partitions, so the transfer is paused: enlarge the disk, delete keys, or abort the change'
  context.log.error({ bytes: disk.bytes, used: disk.used_bytes }, text)
}

/** Waits until the budget allows the next page. A paused plan needs no timer: the ring reports when it resumes. */
function hold(state: TransferState, waitMs: number, context: TransferContext): void {
  if (state.isHeld || waitMs === Number.POSITIVE_INFINITY) return
  state.isHeld = true
  context.after(waitMs, { kind: 'go-on' })
}

/** The vnode here fetches the page itself, so that records take the shortest path. */
function askFor(source: HostView, run: Run, state: TransferState, context: TransferContext): void {
  watch(run, context)
  const self = hostNamed(state.view, context.host)
  if (self === undefined) return
  const { partition, intake, after, isWithoutFloors, hasChanged: wantsAll } = run
  const replyTo = context.replyRef<VnodeReply>(run.id)
  const { resolvers } = state
  const order = {
    kind: 'pull-page',
    source: vnodeOf(source, partition),
    intake,
    after,
    wantsAll,
    isWithoutFloors,
    resolvers,
    replyTo
  }
  context.send(vnodeOf(self, partition), order as PullMessage, pullMs)
}

function replied(state: TransferState, run: Run, reply: VnodeReply, context: TransferContext): void {
  switch (reply.kind) {
    case 'page-pulled':
      if (run.step !== 'reading') return
      if (reply.corrupt > 0 && !run.isWithoutFloors) return damaged(run, context)
      countRecords(reply, context.metrics)
      state.pairs += reply.whole
      state.smallPages = reply.bytes < smallPageBytes ? state.smallPages + 1 : 0
      state.budget.moved(reply.bytes, context.now())
      state.room.moved(reply.bytes)
      run.step = undefined
      return watch(run, context)
    case 'taken':
      state.room.grew(reply.grownBytes)
      return taken(state, run, reply.upTo, context)
    case 'pull-missed':
      return later(run, context)
    case 'intake-lost':
      return startOver(run, context)
    case 'intake-changed':
      run.hasChanged = true
      return fetch(state, run, context)
    case 'failed':
      return failed(run, reply.fault, context)
    default:
  }
}

function stepsLeft({ waiting, active, checks, lists }: TransferState): number {
  return waiting.length + active.size + checks.left + lists.left
}

function progressOf(state: TransferState): TransferStatus {
  const { arrival, pairs, copied, budget } = state
  const runs = stepsLeft(state)
  const { bytes, measuredBytesPerSecond: bytesPerSecond } = budget
  return { kind: 'transfer', arrival, runs, pairs, bytes, bytesPerSecond, copied: [...copied.keys()] }
}

/** Starts the run over with the first page. */
function startOver(run: Run, context: TransferContext): void {
  run.after = undefined
  later(run, context)
}

function damaged(run: Run, context: TransferContext): void {
  const { partition, source } = run
  if (run.attempt < damagedAttemptsMax) return later(run, context)
  // Without the owner's floors, deleted keys that this host still has are not dropped. Nothing else is lost.
  context.log.warn(
    { partition, source },
    'an owner has damaged records that were not repaired: continuing the transfer without its information about purged keys'
  )
  run.isWithoutFloors = true
  startOver(run, context)
}

/** @param upTo last key that the vnode handled; it may be before the end of the page */
function taken(state: TransferState, run: Run, upTo: Key | undefined, context: TransferContext): void {
  run.attempt = 0
  run.hasChanged = false
  if (upTo !== undefined) {
    run.after = upTo
    return fetch(state, run, context)
  }
  rest(run, context)
  state.active.delete(run.id)
  const { partition, source, isWithoutFloors } = run
  for (const other of state.active.values()) assert(other.partition !== partition, 'a partition comes from one source at a time')
  state.copied.set(partition, [...(state.copied.get(partition) ?? []), ...(isWithoutFloors ? [] : [source])])
  if (state.isCovered(partition)) state.waiting = state.waiting.filter(other => other.partition !== partition)
  proceed(state, context)
}

function failed(run: Run, why: Fault, context: TransferContext): void {
  context.log.warn({ partition: run.partition, source: run.source, code: why.code }, `retrying a transfer later: ${why.detail}`)
  later(run, context)
}

function runOf(partition: number, source: number): Run {
  return {
    id: 0,
    partition,
    source,
    intake: '',
    after: undefined,
    step: undefined,
    thread: undefined,
    timer: undefined,
    attempt: 0,
    isWithoutFloors: false,
    hasChanged: false
  }
}

function countRecords({ whole, known }: PulledPage, metrics: Metrics): void {
  const help = 'Records of partitions that this host takes over: transferred (whole) or already here (known)'
  metrics.counter('transfer_records_total', help, { form: 'whole' }).add(whole)
  metrics.counter('transfer_records_total', help, { form: 'known' }).add(known)
}

/** Sets a timer for when the current attempt should have ended. */
function watch(run: Run, context: TransferContext): void {
  wake(run, pullMs + 500 * run.attempt, context)
}

/** Retries after a pause. */
function later(run: Run, context: TransferContext): void {
  run.step = undefined
  wake(run, backoffMs(run.attempt, 200, pullMs), context)
}

/** Stops waiting for a reply. */
function rest(run: Run, context: TransferContext): void {
  if (run.timer !== undefined) context.cancel(run.timer)
  run.timer = undefined
  run.step = undefined
}

function wake(run: Run, delayMs: number, context: TransferContext): void {
  if (run.timer !== undefined) context.cancel(run.timer)
  run.timer = context.after(delayMs, { kind: 'retry', run: run.id })
}
