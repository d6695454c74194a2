import { refTo, type Ref } from '../../../bus/bus.ts'
import { type HoldCause, Holds, type Obstacle } from '../../../model/deletes/hold.ts'
import { fault } from '../../../model/fault.ts'
import { wireOfAll, wireOfFloorReports } from '../../../model/wire-version.ts'
import type { Behaviour, Context } from '../../../runtime/actor.ts'
import type { Counter, Gauge } from '../../../runtime/metrics/metrics.ts'
import { type BucketTable, keyClassesOf, resizesOf } from '../../ring/bucket-table.ts'
import { heldSecondsGauge, type ListHolds } from '../hold-protocol.ts'
import { Waiter, type Wake } from '../waiter.ts'
import { EpochCheck } from './epoch-check.ts'
import type { FloorAgentMessage, FloorAgentReply } from './floor-agent-protocol.ts'
import { FloorRound, type RoundEnd, type RoundSubject } from './floor-round.ts'
import { bucketsOfClasses, classesHash, classesIn, type KeyClasses } from '../../ring/key-classes.ts'
import { followRing, type RenewRing } from '../../membership/ring-keeper-protocol.ts'
import type { RingNews } from '../../ring/ring-news.ts'
import { epochOfAll, instabilityOf, isStable, leaderOf } from '../../ring/floor-owners.ts'
import { awayOf } from '../../ring/participants.ts'
import { hostNamed, hostsOfAll, ownersOf, preferenceOf, type RingView, vnodeAddressOf } from '../../ring/ring-view.ts'
import { periodsOf } from '../../ring/periods.ts'
import type { SystemResources } from '../../ring/system-resources.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'

type AgentMessage =
  | FloorAgentMessage
  | ListHolds
  | VnodeReply
  | RingNews
  | RenewRing
  | Wake
  | { readonly kind: 'look' }
  | { readonly kind: 'check-again' }

type AgentContext = Context<AgentMessage, SystemResources>

/** State of a partition that this host leads, because it is the first owner. */
interface Led {
  dueMs: number
  pauseMs: number
  /** Number of tombstones at the last request to the vnode. */
  tombstones: number
  /** Number of deleted keys that waited for their purge then. */
  deleted: number
  why: string
  attempt: Attempt | undefined
  /** `AgentState.changes` at the last renewal. Undefined after a start, since a renewal may have been due then. */
  renewed: number | undefined
}

/** The rounds of one partition, one for each class that needs it. They follow each other without a pause. */
interface Attempt {
  /** The classes that have not had their round. */
  classes: readonly number[]
  readonly withTombstones: readonly number[]
  /**
   * When the owners of keys change, a round is run for every class, so that the new owners get the floors too. In such a renewal,
   * this is the value of `AgentState.changes` at its start.
   */
  readonly renews: number | undefined
  purged: number
  /** Why the first round that failed did so; '' if none has. */
  why: string
  obstacle: Obstacle | undefined
}

interface AgentState {
  view: RingView | undefined
  table: BucketTable
  /** How often the members or the classes have changed since the start. */
  changes: number
  readonly led: Map<number, Led>
  readonly rounds: Map<number, FloorRound>
  /** The ends of those rounds that a change of the ring has abandoned. They keep their places until the next look. */
  readonly abandoned: Map<number, RoundEnd>
  /** Partitions that wait for a round, in the order of their turns. */
  readonly waiting: Map<number, Attempt>
  nextRound: number
  readonly waiter: Waiter<VnodeReply>
  readonly check: EpochCheck
  readonly holds: Holds
  readonly proved: Counter
  readonly heldSeconds: Gauge
  readonly deleted: Gauge
}

const roundsMax = 4
const checkAgainMs = 500
/** How long a vnode may keep a question waiting. */
const askMs = 15_000
/** Obstacles that usually end in all partitions at once. */
const sharedCauses: ReadonlySet<HoldCause> = new Set(['restore', 'host_away', 'ring_changing', 'hints', 'datacenter_behind'])

/**
 * Proves floors for the partitions of which this host is the first owner, so that their tombstones can be purged. There is one
 * agent per host. It also runs the rounds of the host's `EpochCheck`.
 * @see docs/decisions/0009-tombstones-by-floors.md
 */
export const floorAgent: Behaviour<AgentState, AgentMessage, undefined, SystemResources> = {
  kind: 'floor-agent',

  start(_, context) {
    followRing(context, undefined)
    context.after(roundMsOf(context), { kind: 'look' })
    const proved = context.metrics.counter(
      'floors_raised_total',
      'Rounds in which all owners of a partition agreed on its obsolete versions'
    )
    return {
      view: undefined,
      table: {},
      changes: 0,
      led: new Map(),
      rounds: new Map(),
      abandoned: new Map(),
      waiting: new Map(),
      nextRound: 1,
      waiter: new Waiter(context),
      holds: new Holds('purge'),
      proved,
      heldSeconds: heldSecondsGauge(context.metrics, 'purge'),
      deleted: context.metrics.gauge(
        'tombstones_waiting',
        'Deleted keys that are waiting to be purged, counted by their first owner'
      ),
      check: new EpochCheck(context.resources.epochs)
    }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'ring':
        takeRing(state, message, context)
        return retryCheck(state, message.view, context)
      case 'renew-ring':
        return followRing(context, state.view)
      case 'look':
        return look(state, context)
      case 'check-again':
        return state.view && retryCheck(state, state.view, context)
      case 'ask-guard':
        return guard(state, message, context)
      case 'describe-floor':
        return context.send<FloorAgentReply>(message.replyTo, described(state, message.partition, context))
      case 'list-holds':
        return context.send(message.replyTo, { kind: 'holds-listed', holds: state.holds.reported(context.now()) })
      case 'floor-wanted':
        return wanted(state, message, context)
      default:
        return state.waiter.receive(message)
    }
  },

  undelivered: (state, reason) => state.waiter.undelivered(reason),

  summary: state => ({
    led: state.led.size,
    rounds: state.rounds.size,
    unchecked: state.check.partsLeft,
    waiting: [...state.led.values()].filter(({ why }) => why !== '').length
  })
}

function roundMsOf(context: AgentContext): number {
  return periodsOf(context.resources).floors.roundMs
}

function takeRing(state: AgentState, { view, table }: RingNews, context: AgentContext): void {
  if (state.view !== undefined && ownershipOf(state.view, state.table) !== ownershipOf(view, table)) {
    state.changes++
    for (const led of state.led.values()) led.dueMs = context.now()
  }
  state.table = table
  // Rounds in progress assume that the members have not changed.
  if (state.view === undefined || epochOfAll(state.view) !== epochOfAll(view) || !isStable(view)) {
    for (const round of state.rounds.values()) round.abandon('ring_changing', 'the ring is changing')
    state.waiting.clear()
  }
  state.view = view
}

/** Changes whenever keys may get other owners, and when the last host that cannot report its floors has been upgraded. */
function ownershipOf(view: RingView, table: BucketTable): string {
  const allReport = wireOfAll(hostsOfAll(view)) >= wireOfFloorReports
  return `${epochOfAll(view)} ${classesHash(keyClassesOf(table, view.replicas))} ${allReport}`
}

function classesOf(state: AgentState, view: RingView): KeyClasses {
  return keyClassesOf(state.table, view.replicas)
}

function look(state: AgentState, context: AgentContext): void {
  context.after(roundMsOf(context), { kind: 'look' })
  for (const [id, end] of state.abandoned) settle(state, id, end, context)
  const { view } = state
  const self = view?.hosts.findIndex(host => host.name === context.host) ?? -1
  if (view === undefined || self < 0) return
  retryCheck(state, view, context)
  const nowMs = context.now()
  const tried = new Set<HoldCause>()
  for (let partition = 0; partition < view.partitions; partition++) {
    if (!leads(view, partition, self)) {
      state.led.delete(partition)
      state.holds.note(partition, undefined, nowMs)
      continue
    }
    let led = state.led.get(partition)
    if (led === undefined) {
      led = {
        dueMs: nowMs,
        pauseMs: roundMsOf(context),
        tombstones: -1,
        deleted: 0,
        why: '',
        attempt: undefined,
        renewed: undefined
      }
      state.led.set(partition, led)
    }
    // One partition for each obstacle does not pause, so that the agent soon learns when that is gone.
    const cause = state.holds.causeOf(partition)
    if (cause !== undefined && sharedCauses.has(cause) && !tried.has(cause)) {
      tried.add(cause)
      led.dueMs = nowMs
    }
    // A partition that is due soon would otherwise wait for almost twice its pause.
    if (led.dueMs > nowMs + roundMsOf(context) / 2) continue
    const host = view.hosts[self]!
    const to: Ref<VnodeMessage> = refTo(vnodeAddressOf(host, partition))
    const replyTo = context.replyRef<VnodeReply>(0)
    context.send(to, { kind: 'want-floor', classes: classesOf(state, view), replyTo }, askMs)
  }
  state.heldSeconds.set(state.holds.seconds(nowMs))
  state.deleted.set([...state.led.values()].reduce((sum, { deleted }) => sum + deleted, 0))
}

/** Notes what keeps the tombstones of a partition. If its earlier obstacle is gone, others that had the same stop pausing. */
function hold(state: AgentState, partition: number, obstacle: Obstacle | undefined, context: AgentContext): void {
  const earlier = state.holds.causeOf(partition)
  // An intent beside a value also asks for rounds, but is not waiting for a purge.
  state.holds.note(partition, state.led.get(partition)?.deleted === 0 ? undefined : obstacle, context.now())
  if (earlier === undefined || earlier === obstacle?.cause || !sharedCauses.has(earlier)) return
  for (const [other, led] of state.led) if (state.holds.causeOf(other) === earlier) led.dueMs = context.now()
}

/**
 * Whether this host is the first owner. That is the same for all classes, because a longer preference list starts with the
 * shorter one.
 */
function leads(view: RingView, partition: number, self: number): boolean {
  const { dc = '' } = view.hosts[self] ?? {}
  // If there are several datacenters, the first by name leads for the owners in all of them.
  return preferenceOf(view.owners, partition, 1)[0] === self && (view.others ?? []).every(other => dc < other.dc)
}

function wanted(state: AgentState, reply: Extract<VnodeReply, { kind: 'floor-wanted' }>, context: AgentContext): void {
  const { view } = state
  const led = state.led.get(reply.partition)
  if (view === undefined || led === undefined) return
  if (led.tombstones !== reply.tombstones) led.pauseMs = roundMsOf(context)
  led.tombstones = reply.tombstones
  led.deleted = reply.waiting ?? led.deleted
  led.dueMs = context.now() + led.pauseMs
  const renews = isRenewalDue(state, view, led) ? state.changes : undefined
  const classes = renews === undefined ? reply.classes : classesIn(classesOf(state, view))
  if (classes.length === 0) {
    led.why = ''
    return hold(state, reply.partition, undefined, context)
  }
  if (!isStable(view)) {
    const away = awayOf(view).map(host => `${host.name} (${host.state})`)
    led.why = away.length === 0 ? 'the ring is changing' : `hosts are down or suspected: ${away.join(', ')}`
    return hold(state, reply.partition, instabilityOf(view), context)
  }
  state.waiting.set(reply.partition, { classes, withTombstones: reply.classes, renews, purged: 0, why: '', obstacle: undefined })
  startRounds(state, context)
}

/** A single host needs no renewal. One is postponed while n is changing, because the new owners do not have all records yet. */
function isRenewalDue({ changes, table }: AgentState, view: RingView, led: Led): boolean {
  return led.renewed !== changes && hostsOfAll(view).length > 1 && resizesOf(table) === ''
}

function startRounds(state: AgentState, context: AgentContext): void {
  const { view } = state
  for (const [partition, attempt] of state.waiting) {
    if (view === undefined || state.rounds.size >= roundsMax) return
    state.waiting.delete(partition)
    const led = state.led.get(partition)
    if (
      led === undefined ||
      [...state.rounds.values()].some(({ subject }) => subject.partition === partition && subject.checked === undefined)
    )
      continue
    led.attempt = attempt
    startNextRound(state, view, partition, attempt, context)
  }
  if (view !== undefined) startChecks(state, view, context)
}

function retryCheck(state: AgentState, view: RingView, context: AgentContext): void {
  state.check.retry(view, classesOf(state, view))
  startChecks(state, view, context)
}

function startChecks(state: AgentState, view: RingView, context: AgentContext): void {
  while (state.rounds.size < roundsMax) {
    const part = state.check.begin(state.nextRound)
    if (part === undefined) return
    const checked = context.resources.epochs?.unsettled
    startRound(state, { partition: part.partition, n: part.n, view, checked, renews: false, hasTombstones: false }, context)
  }
}

function startNextRound(state: AgentState, view: RingView, partition: number, attempt: Attempt, context: AgentContext): void {
  const [n, ...rest] = attempt.classes
  attempt.classes = rest
  const [renews, hasTombstones] = [attempt.renews !== undefined, attempt.withTombstones.includes(n!)]
  startRound(state, { partition, n: n!, view, checked: undefined, renews, hasTombstones }, context)
}

function startRound(state: AgentState, subject: Omit<RoundSubject, 'classes'>, context: AgentContext): void {
  const id = state.nextRound++
  const round = new FloorRound({ ...subject, classes: classesOf(state, subject.view) }, state.waiter, context)
  state.rounds.set(id, round)
  round.start(end => (end.obstacle?.cause === 'ring_changing' ? state.abandoned.set(id, end) : settle(state, id, end, context)))
}

function settle(state: AgentState, id: number, { why, obstacle, isProved, purged }: RoundEnd, context: AgentContext): void {
  const { partition, n, checked } = state.rounds.get(id)!.subject
  state.rounds.delete(id)
  state.abandoned.delete(id)
  const { view } = state
  if (checked !== undefined) {
    if (why !== '') context.log.debug({ partition, n, why }, 'earlier epochs cannot be used again yet')
    state.check.end(id, why === '')
    if (state.check.takeEarlyRetry()) context.after(checkAgainMs, { kind: 'check-again' })
    return startRounds(state, context)
  }
  if (isProved) state.proved.add()
  if (why !== '') context.log.debug({ partition, n, why }, 'the tombstones of the partition cannot be purged yet')
  const led = state.led.get(partition)
  if (led?.attempt !== undefined) {
    const { attempt } = led
    attempt.purged += purged
    attempt.why ||= why
    attempt.obstacle ??= obstacle
    // A bucket of the class that failed may still depend on the floor of its former class, which a round would replace.
    if (why !== '') attempt.classes = attempt.classes.filter(each => attempt.withTombstones.includes(each))
    if (attempt.classes.length > 0 && view !== undefined && isStable(view))
      return startNextRound(state, view, partition, attempt, context)
    const isRenewed = attempt.renews !== undefined && attempt.why === '' && attempt.classes.length === 0
    if (isRenewed) led.renewed = attempt.renews
    const { pauseMsMax, roundMs } = periodsOf(context.resources).floors
    led.attempt = undefined
    led.why = attempt.why
    hold(state, partition, attempt.obstacle ?? (attempt.purged === 0 ? { cause: 'unproved' } : undefined), context)
    led.pauseMs = attempt.purged > 0 || isRenewed ? roundMs : Math.min(led.pauseMs * 2, pauseMsMax)
    led.dueMs = context.now() + led.pauseMs
  }
  startRounds(state, context)
}

function guard(state: AgentState, message: Extract<FloorAgentMessage, { kind: 'ask-guard' }>, context: AgentContext): void {
  const { view } = state
  const { partition, purged, replyTo } = message
  const self = hostNamed(view, context.host)
  const isSameClasses = purged === undefined || (view !== undefined && purged.classes === classesHash(classesOf(state, view)))
  if (view === undefined || self === undefined || epochOfAll(view) !== message.epoch || !isStable(view) || !isSameClasses) {
    const why = fault('unavailable', `${context.host} has a different view of the members or buckets, or some hosts are down`, {
      outcome: 'refused'
    })
    return context.send<VnodeReply>(replyTo, { kind: 'failed', fault: why })
  }
  const isStray = (n: number): boolean => n === purged?.n && !ownersOf(view, partition, n).includes(self)
  const to: Ref<VnodeMessage> = refTo(vnodeAddressOf(self, partition))
  context.send(to, { kind: 'guard-floor', strays: bucketsOfClasses(classesOf(state, view), isStray), replyTo }, askMs)
}

function described(state: AgentState, partition: number, context: AgentContext): FloorAgentReply {
  const { view } = state
  const leader = view === undefined ? '' : (leaderOf(view, partition)?.name ?? '')
  const why = state.led.get(partition)?.why ?? ''
  return { kind: 'floor-described', host: context.host, partition, leader, why }
}
