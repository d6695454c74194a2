import { type Member, ringMembers } from '../membership/membership.ts'
import { misplacedMembersOf } from '../membership/misplacement.ts'
import type { RingOptions } from '../ring/ring.ts'
import { inOrder } from './host-order.ts'
import type { KnownLayouts } from './layout.ts'
import type { HostLoad } from './load.ts'
import { type AutoscaleTargets, highestOf, type LoadedHost, peakOf, type Use, usesOf } from './pressure.ts'
import { isPressing, type Leaver, leaverFor, newcomersFor, type Situation } from './steps.ts'

export interface AutoscaleSettings {
  readonly hostsMin: number
  readonly hostsMax: number
  readonly targets: AutoscaleTargets
  /**
   * The cluster shrinks only if the remaining hosts would stay below this share of their targets. Between this value and 1 it
   * keeps its size.
   */
  readonly shrinkBelow: number
  /** Consecutive observations that must agree before the cluster grows or shrinks. */
  readonly growLooks: number
  readonly shrinkLooks: number
  /** Pause after a completed change, and after a request for a host that never appeared. */
  readonly cooldownMs: number
  /** How long a requested host may take to appear. */
  readonly waitMs: number
  /** How long a change that an operator has aborted is not submitted again. */
  readonly vetoMs: number
  /** Only the host with the highest number can be stopped, as in a StatefulSet. */
  readonly stopsLastOnly?: boolean
}

/** The state of the cluster at one moment. */
export interface Observation {
  readonly atMs: number
  /** All members. */
  readonly hosts: readonly ObservedHost[]
  /** What the ring is computed from; undefined if gossip has not answered. */
  readonly ring: { readonly members: readonly Member[]; readonly shape: RingOptions } | undefined
  /** The highest number of replicas that any bucket uses. */
  readonly needed: number
  /** A change of the ring is in progress. */
  readonly isMoving: boolean
  /** The current plan, the autoscaler's own or an operator's, as the end of a sentence; undefined if there is none. */
  readonly plan?: string | undefined
}

export interface ObservedHost extends Omit<LoadedHost, 'load'> {
  /** The host has its place on the ring and is not suspected. */
  readonly isUp: boolean
  /** The host has started but owns nothing until a plan lets it join. It counts neither as a member nor as down. */
  readonly isWaiting?: boolean
  /** Undefined if the host has not reported its load, or has not been up long enough. */
  readonly load: HostLoad | undefined
}

/** A requested change that has not happened yet: the number of hosts expected, and the deadline. */
interface Wanted {
  readonly hosts: number
  readonly untilMs: number
  /** The number of hosts at the time of the request. */
  readonly from: number
  /** Set once some of the hosts have started: the time at which they join without the others. */
  readonly joinAtMs?: number
}

/** Latency or refusals made the cluster grow to `hosts`. No forecast shows whether they would return, so the traffic has to. */
interface Shortage {
  readonly hosts: number
  /** Of all hosts together, at that time. */
  readonly requestsPerSecond: number
  readonly untilMs: number
}

/** State kept from one observation to the next. */
export interface AutoscaleMemory {
  readonly growing: number
  readonly shrinking: number
  /** No action is taken before this time. */
  readonly restUntilMs: number
  readonly wanted: Wanted | undefined
  /** An operator has aborted a plan of the autoscaler. It submits no join, or no leave, before these times. */
  readonly vetoed: { readonly joinUntilMs: number; readonly leaveUntilMs: number }
  readonly shortage?: Shortage | undefined
  /** Since when the pressure has been above 1 without a change of the ring. */
  readonly overSinceMs?: number | undefined
}

/** `join`: let waiting hosts join. `grow`: request new hosts from the system that starts them. */
export type Step = 'hold' | 'grow' | 'join' | 'shrink'

export interface Decision {
  readonly step: Step
  /** End of a sentence with the figures behind the decision. */
  readonly why: string
  /** Use of the most loaded resource relative to its target; 1 is exactly the target. Undefined if unknown. */
  readonly pressure: number | undefined
  /** The hosts to join, or the one to remove. */
  readonly hosts: readonly string[]
  /** The zone of each host to request. */
  readonly zones: readonly string[]
  /** The cluster is above its target or its maximum, and will stay there unless an operator acts. */
  readonly isStuck: boolean
  readonly memory: AutoscaleMemory
}

/** A decision, without what all of them have in common. */
type Choice = Pick<Decision, 'why' | 'memory'> & Partial<Pick<Decision, 'step' | 'hosts' | 'zones' | 'isStuck'>>

/** A new autoscaler starts with a pause, because its predecessor may have acted a moment ago. */
export function firstMemory(settings: AutoscaleSettings, atMs: number): AutoscaleMemory {
  return { growing: 0, shrinking: 0, restUntilMs: atMs + settings.cooldownMs, wanted: undefined, vetoed: noVeto }
}

/** How long requested hosts that have started wait for the others. Higher: relief comes later. Lower: records may move twice. */
const gatherMs = 30_000
/** How long a shortage is remembered. Higher: hosts that a hiccup has added stay longer. Lower: more steps are undone. */
const shortageMs = 86_400_000
/** If the autoscaler has waited above its target for this much longer than a cooldown, it is stuck. */
const patienceMs = 600_000

const noVeto = Object.freeze({ joinUntilMs: 0, leaveUntilMs: 0 })

/**
 * An operator has aborted a plan of the autoscaler. That kind of change is not submitted again for a while, whatever the load.
 * The opposite change remains possible.
 * @param step the aborted change
 */
export function vetoed(
  settings: AutoscaleSettings,
  before: AutoscaleMemory,
  step: 'join' | 'shrink',
  atMs: number
): AutoscaleMemory {
  const untilMs = atMs + settings.vetoMs
  const kept = step === 'join' ? { ...before.vetoed, joinUntilMs: untilMs } : { ...before.vetoed, leaveUntilMs: untilMs }
  return { ...before, wanted: undefined, restUntilMs: Math.max(before.restUntilMs, atMs + settings.cooldownMs), vetoed: kept }
}

/**
 * Decides whether to add hosts, remove one, or do neither.
 *
 * The cluster grows after `growLooks` consecutive observations with some resource above its target. It shrinks if, in the ring
 * without one host, every host would have stayed below `shrinkBelow` of its targets for `shrinkLooks` observations. So a constant
 * load never makes it oscillate.
 *
 * It waits while there is a plan, while a host is not up, while the ring is changing, while a requested host is missing, and for
 * a while after each step. If a host is waiting to join, it joins before another is requested. Meanwhile no host leaves, because
 * the system that stops hosts might stop the waiting one.
 */
export function decide(
  settings: AutoscaleSettings,
  before: AutoscaleMemory,
  seen: Observation,
  layouts: KnownLayouts = new Map()
): Decision {
  const { atMs } = seen
  const hosts = seen.hosts.flatMap(({ load, ...host }) =>
    load === undefined || host.isWaiting === true ? [] : { load, ...host }
  )
  const top = hosts.length === 0 ? undefined : highestOf(usesOf(settings.targets, hosts))
  const choice =
    pendingChoice(settings, before, seen) ?? settledChoice(settings, { ...before, wanted: undefined }, seen, hosts, layouts)
  const isAdvancing = seen.isMoving && !seen.hosts.some(({ load }) => load === undefined)
  // Overloaded hosts often report too late, which must not hide that the cluster is stuck.
  const isOver = top === undefined ? before.overSinceMs !== undefined : top.pressure > 1
  const overSinceMs = isOver && !isAdvancing ? (before.overSinceMs ?? atMs) : undefined
  const isAtMaximum = seen.hosts.filter(({ isWaiting }) => isWaiting !== true).length >= settings.hostsMax
  const figures = top && `${top.resource} at ${percent(top.pressure)} of its target on ${hosts.length} hosts`
  return {
    step: choice.step ?? 'hold',
    why: [choice.why, figures].filter(Boolean).join('; '),
    pressure: top?.pressure,
    hosts: choice.hosts ?? [],
    zones: choice.zones ?? [],
    isStuck: choice.isStuck === true || atMs - (overSinceMs ?? atMs) > settings.cooldownMs + (isAtMaximum ? 0 : patienceMs),
    memory: { ...choice.memory, overSinceMs }
  }
}

/** What to do while a change is in progress or requested; undefined if there is none. */
function pendingChoice(settings: AutoscaleSettings, before: AutoscaleMemory, seen: Observation): Choice | undefined {
  const { atMs } = seen
  const { wanted, vetoed } = before
  const waiting = inOrder(seen.hosts.filter(({ isWaiting }) => isWaiting === true)).map(({ name }) => name)
  const count = seen.hosts.length - waiting.length
  const reset = { ...before, growing: 0, shrinking: 0 }
  const restUntilMs = Math.max(before.restUntilMs, atMs + settings.cooldownMs)
  const unsettled = unsettledOf(seen)
  // The pause starts when the change ends.
  if (unsettled !== undefined) return { why: unsettled, memory: { ...reset, restUntilMs } }
  if (wanted === undefined || count === wanted.hosts) return undefined
  // Only an operator can say that such a zone is meant.
  const misplaced = misplacedMembersOf(seen.ring?.members ?? [])
  const started = waiting.filter(name => !misplaced.some(({ host }) => host === name)).slice(0, Math.max(0, wanted.hosts - count))
  if (started.length > 0 && atMs >= vetoed.joinUntilMs) {
    const why = `${wanted.hosts} hosts were requested, and ${started.join(', ')} ${started.length === 1 ? 'has' : 'have'} started`
    const { joinAtMs = atMs + gatherMs } = wanted
    if (count + started.length < wanted.hosts && atMs < joinAtMs)
      return { why, memory: { ...reset, wanted: { ...wanted, joinAtMs } } }
    return { step: 'join', why, hosts: started, memory: afterStep(settings, before, atMs, count, wanted.hosts) }
  }
  // A program may start only one host for each request. Once any has joined, the load decides again.
  if (wanted.from < count && count < wanted.hosts) return undefined
  if (atMs < wanted.untilMs) return { why: `waiting for ${wanted.hosts} hosts, but there are only ${count}`, memory: reset }
  const why = `${wanted.hosts} hosts were requested in total, but the new ones did not start in time`
  return { why, memory: { ...reset, wanted: undefined, restUntilMs } }
}

function unsettledOf({ hosts, isMoving, plan, ring }: Observation): string | undefined {
  if (plan !== undefined) return plan
  const owners = hosts.filter(({ isWaiting }) => isWaiting !== true)
  if (owners.length === 0 || ring === undefined) return 'no hosts are known'
  const away = owners.find(({ isUp }) => !isUp)
  if (away !== undefined) return `${away.name} is not up`
  // Gossip may be ahead of the ring's view.
  const known = new Set([...ringMembers(ring.members), ...waitingIn(ring.members)].map(labelOf))
  const isSame = known.size === hosts.length && hosts.every(host => known.has(labelOf(host)))
  return isMoving || !isSame ? 'the ring is changing' : undefined
}

function labelOf({ name, isWaiting }: Pick<Member, 'name' | 'isWaiting'>): string {
  return `${name} ${isWaiting === true}`
}

function waitingIn(members: readonly Member[]): readonly Member[] {
  return members.filter(({ state, isWaiting }) => isWaiting === true && state === 'joining')
}

/** One check of a cluster at rest. */
interface Check {
  readonly settings: AutoscaleSettings
  readonly situation: Situation
  readonly uses: readonly Use[]
  readonly atMs: number
  /** Bounds on the number of hosts. */
  readonly least: number
  readonly most: number
}

function settledChoice(
  settings: AutoscaleSettings,
  before: AutoscaleMemory,
  { atMs, needed, ring }: Observation,
  hosts: readonly LoadedHost[],
  layouts: KnownLayouts
): Choice {
  const { targets, shrinkBelow } = settings
  const members = ringMembers(ring!.members)
  const reset = { ...before, growing: 0, shrinking: 0 }
  if (hosts.length < members.length)
    return { why: `no load report from ${members.length - hosts.length} of ${members.length} hosts`, memory: reset }
  const least = Math.max(settings.hostsMin, needed)
  const most = Math.max(settings.hostsMax, least)
  const situation = { targets, shrinkBelow, shape: ring!.shape, layouts, members, hosts, waiting: waitingIn(ring!.members) }
  const uses = usesOf(targets, hosts)
  const check = { settings, situation, uses, atMs, least, most }
  if (hosts.length < least || (hosts.length <= most && uses.some(isPressing)))
    return growth(check, { ...reset, growing: before.growing + 1 })
  const { pressure, excuse = '' } = highestOf(uses)
  if (pressure > 1 && hosts.length <= most) return { why: excuse, memory: reset }
  return hosts.length > least ? shrinkage(check, { ...reset, shrinking: before.shrinking + 1 }) : { why: '', memory: reset }
}

const pausing = 'pausing after the last change'

function growth({ settings, situation, uses, atMs, least, most }: Check, memory: AutoscaleMemory): Choice {
  const count = situation.members.length
  if (atMs < memory.restUntilMs) return { why: pausing, memory }
  if (memory.growing < settings.growLooks) return { why: '', memory }
  if (count >= most) return { why: `there are already ${most} hosts, the maximum`, memory, isStuck: true }
  if (atMs < memory.vetoed.joinUntilMs) return { why: 'an operator has aborted a join', memory }
  const newcomers = newcomersFor(situation, least, most)
  if (newcomers.length === 0) return { why: `adding hosts up to the maximum of ${most} would not help`, memory, isStuck: true }
  const why = count < least ? `there are ${count} hosts, below the minimum of ${least}` : ''
  const joining = newcomers.slice(0, situation.waiting.length).map(({ name }) => name)
  const size = count + (joining.length || newcomers.length)
  const shortage = uses.some(use => use.isSymptom === true && isPressing(use))
    ? { hosts: size, requestsPerSecond: trafficOf(situation), untilMs: atMs + shortageMs }
    : memory.shortage
  const then = { ...afterStep(settings, memory, atMs, count, size), shortage }
  if (joining.length > 0) return { step: 'join', why, hosts: joining, memory: then }
  return { step: 'grow', why, zones: newcomers.map(({ zone }) => zone), memory: then }
}

function shrinkage(check: Check, memory: AutoscaleMemory): Choice {
  const { settings, situation, atMs, most } = check
  const count = situation.members.length
  const why = count > most ? `there are ${count} hosts, above the maximum of ${most}` : ''
  const leaver = leaverOf(check, memory.shortage)
  if ('obstacle' in leaver) {
    const isStuck = count > most
    return { why: isStuck ? `${why}, but ${leaver.obstacle}` : leaver.obstacle, memory: { ...memory, shrinking: 0 }, isStuck }
  }
  if (atMs < memory.restUntilMs) return { why: pausing, memory }
  if (memory.shrinking < settings.shrinkLooks) return { why, memory }
  if (atMs < memory.vetoed.leaveUntilMs) return { why: 'an operator has aborted a leave', memory }
  const [waiting] = situation.waiting
  if (waiting !== undefined) return { why: `${waiting.name} is waiting to join, so no host will be removed`, memory }
  return { step: 'shrink', why, hosts: [leaver.host], memory: afterStep(settings, memory, atMs, count, count - 1) }
}

/** Above the maximum, a host leaves whatever the traffic, but the disks of the others must have room. */
function leaverOf({ settings, situation, atMs, most }: Check, shortage: Shortage | undefined): Leaver {
  const { shrinkBelow, stopsLastOnly = false } = settings
  const count = situation.members.length
  const isTooMany = count > most
  const isRemembered = shortage !== undefined && atMs < shortage.untilMs && count <= shortage.hosts
  if (isRemembered && !isTooMany && trafficOf(situation) > shrinkBelow * shortage.requestsPerSecond)
    return {
      obstacle: `with fewer hosts, the cluster could not keep up with ${Math.round(shortage.requestsPerSecond)} requests a second`
    }
  return leaverFor(situation, stopsLastOnly, uses => {
    const high = uses.find(use => (isTooMany ? use.host !== undefined && use.pressure > 1 : peakOf([use]) >= shrinkBelow))
    return high && `${high.resource} would be at ${percent(peakOf([high]))} of its target`
  })
}

function afterStep(
  settings: AutoscaleSettings,
  before: AutoscaleMemory,
  atMs: number,
  from: number,
  hosts: number
): AutoscaleMemory {
  const wanted = { hosts, from, untilMs: atMs + settings.waitMs }
  return { ...before, growing: 0, shrinking: 0, restUntilMs: atMs + settings.cooldownMs, wanted }
}

function trafficOf({ hosts }: Situation): number {
  return hosts.reduce((sum, { load }) => sum + load.requestsPerSecond, 0)
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`
}
