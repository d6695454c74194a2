import { refTo, addressOf, type Ref, threadAddressOf } from '../../bus/bus.ts'
import {
  type AutoscaleMemory,
  decide,
  type Decision,
  firstMemory,
  type Observation,
  vetoed
} from '../../model/autoscale/autoscale.ts'
import { lastOf } from '../../model/autoscale/host-order.ts'
import type { KnownLayouts } from '../../model/autoscale/layout.ts'
import { type HostLoad, loadBetween, type LoadSample } from '../../model/autoscale/load.ts'
import { type Fate, fateOf, planSeen, type Submitted } from '../../model/autoscale/plan-watch.ts'
import { hostToReplace, lostNames } from '../../model/autoscale/replacement.ts'
import { assert } from '../../model/assertion.ts'
import { countedIn } from '../../model/moves/healing.ts'
import type { Counter } from '../../runtime/metrics/metrics.ts'
import { gossipAgentOf, type PlanOrder, type PlanReply } from '../membership/gossip-protocol.ts'
import type { HostMessage, HostReply } from '../membership/host-protocol.ts'
import { workKeeperOf, type WorkReply } from '../repair/work/work-protocol.ts'
import { selfIn, workerBehaviour, type WorkerContext, type WorkerState } from '../repair/work/worker.ts'
import { type BucketTable, highestN, replicaCountsIn, writeQuorumsIn } from '../ring/bucket-table.ts'
import { type HostView, isReachable, type RingView } from '../ring/ring-view.ts'
import type { ScaleOrder, ScaleSettings } from './autoscaler-protocol.ts'

type PlanStatus = Extract<PlanReply, { kind: 'plan-told' }>

/** How long to wait for a reply from the gossip agent of this host. */
const answerMs = 5_000
/** News of the plan may arrive before news of its results. So this many checks in a row must find it aborted. */
const abortChecks = 2
/** Limit on hosts that have left and are not stopped yet. Beyond it, the earliest is left to the operator. */
const departedMax = 64

/** What the autoscaler knows about plans. */
interface PlanWatch {
  /** The reply received since the last check. */
  status: PlanStatus | undefined
  /** The plan submitted by this autoscaler or an earlier one, until its outcome is known. */
  own: Submitted | undefined
  /** Number of checks in a row that found the plan aborted. */
  aborts: number
  /** Id of the operator's plan that the autoscaler is waiting for; 0 if there is none. */
  waitsFor: number
  readonly fates: Readonly<Record<Exclude<Fate, 'open'> | 'refused', Counter>>
}

/** The result of checking the plan. */
interface WatchedPlan {
  /** Why the autoscaler must wait, as the second half of a sentence; undefined if no plan prevents a step. */
  readonly text: string | undefined
  /** The autoscaler's own plan, if it has just ended. */
  readonly ended?: { readonly plan: Submitted; readonly fate: Exclude<Fate, 'open'> }
}

type ScaleMessage =
  | HostReply
  | PlanReply
  /** Timers. */
  | { readonly kind: 'measure' }
  | { readonly kind: 'judge'; readonly look: number }

type ScaleContext = WorkerContext<ScaleMessage>

interface ScaleState extends WorkerState {
  readonly settings: ScaleSettings
  memory: AutoscaleMemory
  looks: number
  /** Hosts that have not replied to the current check, by correlation id. */
  readonly asked: Map<number, string>
  correlation: number
  /** The last sample of each host, by name, and the load computed from it and the one before. */
  readonly samples: Map<
    string,
    { readonly incarnation: number; readonly sample: LoadSample; readonly load: HostLoad | undefined }
  >
  /** Members that had yet to delete records that they no longer own, when they last answered. */
  readonly evicting: Set<string>
  readonly layouts: KnownLayouts
  readonly plans: PlanWatch
  /** Hosts that have left and are still to be stopped, each with the reason why that last failed. None is a member. */
  readonly departed: Map<string, string | undefined>
  /** The host whose order to stop is in flight. */
  stopping: { readonly name: string; readonly correlation: number; readonly untilMs: number } | undefined
  /** For how long each member has been seen down, by uid. */
  downMs: ReadonlyMap<number, number>
  /** No newcomer for healing is requested before this time. */
  nextReplacementMs: number
  last: Decision | undefined
  /** Why the latest step was refused, if it was. */
  refusal: string | undefined
  readonly steps: Readonly<Record<'grow' | 'join' | 'shrink', Counter>>
  readonly failed: Counter
}

const submitCorrelation = 2
const orderCorrelation = 3
const tellCorrelation = 4
const workCorrelation = 5
const firstCorrelation = 6
/** Starting a host may involve other systems, so allow plenty of time. */
const orderMs = 30_000

/**
 * Worker for `scale/CLUSTER`, on the one host that leads. It checks how busy all hosts are, then requests more hosts or lets
 * one leave. The decision itself is pure (`model/autoscale/autoscale.ts`). It changes the ring by submitting plans, but never
 * while an operator's plan exists. A host first leaves the ring, and is stopped only after that.
 */
export const autoscaler = workerBehaviour<ScaleState, ScaleMessage>({
  kind: 'autoscaler',

  begin(state, context) {
    const settings = context.resources.autoscale
    if (settings === undefined) throw new Error('the autoscaler was started but is not configured')
    const steps = (step: string): Counter =>
      context.metrics.counter('autoscaler_steps_total', 'Steps of the autoscaler: hosts requested, joined or removed', { step })
    const scaling: ScaleState = {
      ...state,
      settings,
      memory: firstMemory(settings, context.now()),
      looks: 0,
      asked: new Map(),
      correlation: firstCorrelation,
      samples: new Map(),
      evicting: new Set(),
      layouts: new Map(),
      plans: planWatch(context),
      departed: new Map(),
      stopping: undefined,
      downMs: new Map(),
      nextReplacementMs: 0,
      last: undefined,
      refusal: undefined,
      steps: { grow: steps('grow'), join: steps('join'), shrink: steps('shrink') },
      failed: context.metrics.counter('autoscaler_failures_total', 'Requests of the autoscaler that were refused or not answered')
    }
    context.metrics.observe(
      'autoscaler_pressure',
      'Use of the busiest resource relative to its target: 1 is the target; -1 unknown',
      () => scaling.last?.pressure ?? -1
    )
    context.metrics.observe('autoscaler_stuck', '1 while the autoscaler cannot bring the cluster to its target', () =>
      Number(scaling.last?.isStuck === true)
    )
    context.after(settings.periodMs, { kind: 'measure' })
    return scaling
  },

  figures: ({ looks }) => ({ looks }),

  takeCluster: (state, { view }, before) => noteDepartures(state, before?.view.hosts ?? [], view.hosts),

  takeWork({ evicting }, { host, items }) {
    const item = items.find(({ kind }) => kind === 'clear')
    // All work counts as unfinished until its first run.
    if (item !== undefined && (item.state === 'running' || (item.unfinished === true && item.runs > 0))) evicting.add(host)
    else evicting.delete(host)
  },

  // Its gauges outlive it.
  stop: state => void (state.last = undefined),

  receive(state, message, context) {
    switch (message.kind) {
      case 'measure':
        return measure(state, context)
      case 'judge':
        return message.look === state.looks ? judge(state, context) : undefined
      case 'host-load':
        return takeLoad(state, message, context)
      case 'plan-told':
        return takeStatus(state.plans, message)
      case 'scaled':
        return endStop(state, undefined, context)
      case 'refused':
        return refused(state, message.fault.detail, context)
      default:
    }
  },

  undelivered(state, reason, context) {
    refused(state, `there was no answer (${reason})`, context)
  },

  summary: ({ args, last, cluster, departed, memory, plans, refusal }) => ({
    job: args.job,
    why: last?.why ?? null,
    pressure: last?.pressure ?? null,
    stuck:
      last?.isStuck !== true ? null : refusal === undefined ? last.why : `${last.why}; its last step was refused: ${refusal}`,
    leaving: cluster?.view.hosts.find(isLeaving)?.name ?? '',
    departed: [...departed.keys()].join(' '),
    plan: plans.own?.id ?? null,
    wanted: memory.wanted?.hosts ?? null
  })
})

function inspectorOf(host: string): Ref<HostMessage> {
  return refTo(addressOf(threadAddressOf(host, 'main'), 'host'))
}

/** Asks all hosts for their load. The replies that arrive within half a period are judged. */
function measure(state: ScaleState, context: ScaleContext): void {
  const { periodMs } = state.settings
  context.after(periodMs, { kind: 'measure' })
  if (state.cluster === undefined) return
  state.looks++
  state.asked.clear()
  state.plans.status = undefined
  sendOrder({ what: 'tell' }, tellCorrelation, context)
  for (const { name } of state.cluster.view.hosts) {
    state.asked.set(++state.correlation, name)
    context.send(
      inspectorOf(name),
      { kind: 'measure-load', replyTo: context.replyRef<HostReply>(state.correlation) },
      periodMs / 2
    )
  }
  context.after(periodMs / 2, { kind: 'judge', look: state.looks })
}

function takeLoad(state: ScaleState, { sample }: Extract<HostReply, { kind: 'host-load' }>, context: ScaleContext): void {
  const name = state.asked.get(context.correlation)
  const host = state.cluster?.view.hosts.find(one => one.name === name)
  if (name === undefined || host === undefined) return
  state.asked.delete(context.correlation)
  const before = state.samples.get(name)
  const isSame = before?.incarnation === host.incarnation
  const load = isSame ? loadBetween(before.sample, sample) : undefined
  state.samples.set(name, { incarnation: host.incarnation, sample, load })
  const { targets, periodMs } = state.settings
  if (load === undefined || targets.disk === 0 || load.disk <= targets.disk) return void state.evicting.delete(name)
  context.send(workKeeperOf(name), { kind: 'describe-work', replyTo: context.replyRef<WorkReply>(workCorrelation) }, periodMs / 2)
}

function judge(state: ScaleState, context: ScaleContext): void {
  if (state.cluster === undefined) return
  const { view, table } = state.cluster
  for (const name of state.samples.keys()) if (!view.hosts.some(host => host.name === name)) state.samples.delete(name)
  for (const name of state.evicting) if (!state.samples.has(name)) state.evicting.delete(name)
  const watched = watchPlan(state.plans, state.args.job, context)
  followPlan(state, watched, context)
  stopDepartedHost(state, view, context)
  const silent = new Set(state.asked.values())
  requestReplacement(state, view, table, context)
  const { status } = state.plans
  const seen: Observation = {
    atMs: context.now(),
    hosts: view.hosts.map(({ name, state: stands, standing, isReplaced, isRemoving, isWaiting }) => ({
      name,
      isWaiting: isWaiting === true && stands === 'joining',
      isUp: stands === 'up' && standing === 'up' && !isReplaced && !isRemoving,
      isEvicting: state.evicting.has(name),
      load: silent.has(name) ? undefined : state.samples.get(name)?.load
    })),
    ring: status && { members: status.members, shape: status.cluster },
    needed: highestN(table, view.replicas),
    isMoving: view.moving !== 0,
    plan: watched.text
  }
  const decision = decide(state.settings, state.memory, seen, state.layouts)
  if (decision.isStuck && state.last?.isStuck !== true)
    context.log.warn({ job: state.args.job }, `the autoscaler is stuck: ${decision.why}`)
  state.memory = decision.memory
  state.last = decision
  carryOut(state, decision, view, context)
}

/** `decide` waits while a host is down, and healing may wait for a newcomer. This requests one, even at the maximum. */
function requestReplacement(state: ScaleState, view: RingView, table: BucketTable, context: ScaleContext): void {
  if (state.plans.status === undefined) return
  const { members, healing, cluster: shape } = state.plans.status
  const { periodMs, waitMs } = state.settings
  const downMs = new Map(countedIn(members).map(({ uid }) => [uid, (state.downMs.get(uid) ?? -periodMs) + periodMs]))
  state.downMs = downMs
  if (downMs.size === 0) state.nextReplacementMs = 0
  if (healing?.stands !== 'blocked' || context.now() < state.nextReplacementMs) return
  const dead = hostToReplace({
    members,
    shape,
    downMs,
    postponedMs: healing.postponedMs,
    replicaCounts: replicaCountsIn(table, view.replicas),
    writeQuorums: writeQuorumsIn(table),
    hasOtherDatacenters: (view.others ?? []).length > 0,
    promised: undefined
  })
  if (dead === undefined) return
  state.nextReplacementMs = context.now() + waitMs
  state.steps.grow.add()
  const why = `${dead.name} is still down, and healing needs a new host in zone ${dead.zone}`
  context.log.info({ job: state.args.job, present: view.hosts.length }, `requesting another host: ${why}`)
  order(state, view, { hosts: view.hosts.length + 1, zones: [dead.zone], why, left: '' }, orderCorrelation, context)
}

function carryOut(state: ScaleState, { step, why, hosts, zones, memory }: Decision, view: RingView, context: ScaleContext): void {
  if (step === 'hold') return
  const present = view.hosts.length
  const { job } = state.args
  state.steps[step].add()
  state.refusal = undefined
  if (step === 'grow') {
    const wanted = memory.wanted?.hosts ?? 0
    assert(wanted > present && zones.length === wanted - present, 'the autoscaler asks for hosts, and names a zone for each')
    context.log.info(
      { job, present, zones },
      `requesting ${wanted - present === 1 ? 'another host' : `${wanted - present} more hosts`}: ${why}`
    )
    return order(state, view, { hosts: wanted, zones, why, left: '' }, orderCorrelation, context)
  }
  const kind = step === 'join' ? 'join' : 'leave'
  const names = hosts.join(', ')
  context.log.info({ job, host: names, present }, `submitting a plan for ${names} to ${kind}: ${why}`)
  sendOrder({ what: 'submit', changes: hosts.map(host => ({ kind, host })) }, submitCorrelation, context)
}

/** Learns from a completed plan whether to try again. */
function followPlan(state: ScaleState, { ended }: WatchedPlan, context: ScaleContext): void {
  const { job } = state.args
  if (ended === undefined) return
  const { fate, plan } = ended
  const about = { job, plan: plan.id, host: plan.host }
  if (fate === 'completed') return context.log.info(about, "the autoscaler's plan has completed")
  const step = plan.changes[0]?.kind === 'join' ? 'join' : 'shrink'
  if (fate === 'aborted') {
    state.memory = vetoed(state.settings, state.memory, step, context.now())
    const minutes = Math.round(state.settings.vetoMs / 60_000)
    return context.log.warn(
      about,
      `the autoscaler's plan was aborted: the autoscaler will not submit a similar plan for ${minutes} min`
    )
  }
  context.log.warn(about, "the autoscaler's plan failed: the host that was supposed to join is no longer available")
  coolDown(state, context)
}

function isLeaving({ standing }: HostView): boolean {
  return standing === 'leaving' || standing === 'drained'
}

/** Notes all hosts that have left, also those that an operator or an earlier autoscaler has let go. */
function noteDepartures({ departed }: ScaleState, before: readonly HostView[], members: readonly HostView[]): void {
  // A host with little data is up in one view, and gone in the next.
  for (const host of before) if (isLeaving(host) || host.state === 'up') departed.set(host.name, undefined)
  for (const { name } of members) departed.delete(name)
  for (const name of departed.keys()) if (departed.size > departedMax) departed.delete(name)
}

/** Orders one host to be stopped at each check, until that succeeds. The highest comes first, as a StatefulSet requires. */
function stopDepartedHost(state: ScaleState, view: RingView, context: ScaleContext): void {
  if (state.stopping !== undefined && context.now() >= state.stopping.untilMs)
    endStop(state, 'there was no answer', context, state.stopping.correlation)
  const name = lastOf([...state.departed.keys()].map(each => ({ name: each })))
  if (name === undefined || state.stopping !== undefined) return
  // If this host is cut off, it may not know that the other has joined again.
  if (selfIn(state, context) === undefined || !view.hosts.every(isReachable)) return
  state.stopping = { name, correlation: ++state.correlation, untilMs: context.now() + orderMs }
  order(state, view, { hosts: view.hosts.length, zones: [], why: `${name} has left`, left: name }, state.correlation, context)
}

/** A failure causes no cooldown, so that a host that cannot be stopped does not keep the cluster from growing. */
function endStop(state: ScaleState, failure: string | undefined, context: ScaleContext, correlation = context.correlation): void {
  const { stopping, departed } = state
  if (stopping?.correlation !== correlation) return
  state.stopping = undefined
  const { name } = stopping
  if (failure === undefined) departed.delete(name)
  if (!departed.has(name)) return
  state.failed.add()
  if (departed.get(name) !== failure)
    context.log.warn({ job: state.args.job, host: name }, `${name} has left, but cannot be stopped yet: ${failure}`)
  departed.set(name, failure)
}

function order(
  { plans }: ScaleState,
  view: RingView,
  wish: Pick<ScaleOrder, 'hosts' | 'zones' | 'why' | 'left'>,
  correlation: number,
  context: ScaleContext
): void {
  const members = view.hosts.map(({ name }) => name)
  assert(!members.includes(wish.left), 'the autoscaler stops no member')
  const lost = lostNames(plans.status?.members ?? [])
  const message = { present: members.length, members, lost, cluster: context.resources.clusterName, ...wish }
  context.send(
    inspectorOf(context.host),
    { kind: 'scale', order: message, replyTo: context.replyRef<HostReply>(correlation) },
    orderMs
  )
}

/** The request failed. Stops waiting for it, and pauses before the next one. */
function refused(state: ScaleState, why: string, context: ScaleContext): void {
  const { correlation } = context
  if (correlation !== submitCorrelation && correlation !== orderCorrelation) return endStop(state, why, context)
  state.failed.add()
  state.refusal = why
  context.log.warn({ job: state.args.job }, `the autoscaler's step was refused: ${why}`)
  if (correlation === submitCorrelation) state.plans.fates.refused.add()
  coolDown(state, context)
}

function coolDown(state: ScaleState, context: ScaleContext): void {
  state.memory = { ...state.memory, wanted: undefined, restUntilMs: context.now() + state.settings.cooldownMs }
  state.nextReplacementMs = state.memory.restUntilMs
}

function planWatch({ metrics }: ScaleContext): PlanWatch {
  const fate = (outcome: string): Counter =>
    metrics.counter('autoscaler_plans_total', 'Plans submitted by the autoscaler, by outcome', { outcome })
  const watch: PlanWatch = {
    status: undefined,
    own: undefined,
    aborts: 0,
    waitsFor: 0,
    fates: { completed: fate('through'), aborted: fate('aborted'), void: fate('void'), refused: fate('refused') }
  }
  metrics.observe('autoscaler_waits_for_plan', "1 while the autoscaler is waiting for an operator's plan", () =>
    watch.waitsFor === 0 ? 0 : 1
  )
  return watch
}

/**
 * The autoscaler changes the ring only in this way: with a plan. Operators can see, pause and abort it like their
 * own. The plan is kept by the autoscaler's host. It is refused if there is another plan, or if too few hosts would remain.
 * @param correlation id of the reply, `plan-told` or `refused`
 */
function sendOrder(order: PlanOrder, correlation: number, context: ScaleContext): void {
  context.send(gossipAgentOf(context.host), { kind: 'plan', order, replyTo: context.replyRef<PlanReply>(correlation) }, answerMs)
}

/** Also handles the reply to a submitted plan, which may be aborted before the next check. */
function takeStatus(watch: PlanWatch, status: PlanStatus): void {
  watch.status = status
  const seen = planSeen(status.members, status.waitsFor)
  if (seen.kind === 'own' && watch.own?.id !== seen.plan.id) watch.own = seen.plan
}

/** Determines whose plan exists, if any, and the outcome of the autoscaler's own. Must be called once per check. */
function watchPlan(watch: PlanWatch, job: string, context: ScaleContext): WatchedPlan {
  const { status } = watch
  if (status === undefined) return { text: 'cannot determine whether a plan exists' }
  const seen = planSeen(status.members, status.waitsFor)
  if (seen.kind === 'operators' && seen.id !== watch.waitsFor) context.log.info({ job, plan: seen.id }, `waiting: ${seen.text}`)
  watch.waitsFor = seen.kind === 'operators' ? seen.id : 0
  if (seen.kind === 'own') {
    watch.aborts = 0
    return { text: seen.text }
  }
  const { own } = watch
  const text = seen.kind === 'operators' ? seen.text : undefined
  if (own === undefined) return { text }
  const fate = fateOf(own, status.members)
  watch.aborts = fate === 'aborted' ? watch.aborts + 1 : 0
  if (fate === 'open' || (fate === 'aborted' && watch.aborts < abortChecks))
    return { text: text ?? `the outcome of its plan for ${own.host} is not known yet` }
  watch.own = undefined
  watch.aborts = 0
  watch.fates[fate].add()
  return { text, ended: { plan: own, fate } }
}
