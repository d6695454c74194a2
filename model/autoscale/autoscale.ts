import { requestCost } from '../capacity/request-cost.ts'
import { limits } from '../limits.ts'
import type { HostLoad } from './load.ts'

/** Highest intended load of a host. 0: no target. */
export interface AutoscaleTargets {
  /** Share of the cores in use. */
  readonly cpu: number
  readonly requestsPerSecond: number
  readonly p99Ms: number
  /** Share of the disk in use. */
  readonly disk: number
}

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
}

/** The state of the cluster at one moment. */
export interface Observation {
  readonly atMs: number
  /** All members. */
  readonly hosts: readonly ObservedHost[]
  /** The highest number of replicas that any bucket uses. */
  readonly needed: number
  /** A change of the ring is in progress. */
  readonly isMoving: boolean
  /** The current plan, the autoscaler's own or an operator's, as the end of a sentence; undefined if there is none. */
  readonly plan?: string | undefined
}

export interface ObservedHost {
  readonly name: string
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

/** State kept from one observation to the next. */
export interface AutoscaleMemory {
  readonly growing: number
  readonly shrinking: number
  /** No action is taken before this time. */
  readonly restUntilMs: number
  readonly wanted: Wanted | undefined
  /** An operator has aborted a plan of the autoscaler. It submits no join, or no leave, before these times. */
  readonly vetoed: { readonly joinUntilMs: number; readonly leaveUntilMs: number }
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
  readonly memory: AutoscaleMemory
}

/** A new autoscaler starts with a pause, because its predecessor may have acted a moment ago. */
export function firstMemory(settings: AutoscaleSettings, atMs: number): AutoscaleMemory {
  return { growing: 0, shrinking: 0, restUntilMs: atMs + settings.cooldownMs, wanted: undefined, vetoed: noVeto }
}

/** How long requested hosts that have started wait for the others. Higher: relief comes later. Lower: records may move twice. */
const gatherMs = 30_000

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
 * The cluster grows after `growLooks` consecutive observations with some resource above its target. It shrinks if, with one host
 * fewer, every resource would have stayed below `shrinkBelow` of its target for `shrinkLooks` observations. So a constant load
 * never makes it oscillate.
 *
 * It waits while there is a plan, while a host is not up, while the ring is changing, while a requested host is missing, and for
 * a while after each step. If a host is waiting to join, it joins before another is requested. Meanwhile no host leaves, because
 * the system that stops hosts might stop the waiting one.
 */
export function decide(settings: AutoscaleSettings, before: AutoscaleMemory, seen: Observation): Decision {
  const { atMs } = seen
  const hosts = seen.hosts.filter(({ isWaiting }) => isWaiting !== true)
  const waiting = ordered(seen.hosts.filter(({ isWaiting }) => isWaiting === true))
  const least = Math.max(settings.hostsMin, seen.needed)
  const most = Math.max(settings.hostsMax, least)
  const reset = { ...before, growing: 0, shrinking: 0 }
  const done = (hostsThen: number): AutoscaleMemory => ({
    ...reset,
    restUntilMs: atMs + settings.cooldownMs,
    wanted: { hosts: hostsThen, from: hosts.length, untilMs: atMs + settings.waitMs }
  })
  const unsettled = unsettledOf(seen)
  // Something is in progress; the pause starts when it ends.
  if (unsettled !== undefined)
    return hold(unsettled, { ...reset, restUntilMs: Math.max(before.restUntilMs, atMs + settings.cooldownMs) })
  const { wanted, vetoed } = before
  if (wanted !== undefined && hosts.length < wanted.hosts && waiting.length > 0 && atMs >= vetoed.joinUntilMs) {
    const started = waiting.slice(0, wanted.hosts - hosts.length)
    const why = `${wanted.hosts} hosts are wanted, and ${started.join(', ')} ${started.length === 1 ? 'has' : 'have'} started`
    const { joinAtMs = atMs + gatherMs } = wanted
    if (hosts.length + started.length < wanted.hosts && atMs < joinAtMs)
      return hold(why, { ...reset, wanted: { ...wanted, joinAtMs } })
    return { step: 'join', why, pressure: undefined, hosts: started, memory: done(wanted.hosts) }
  }
  // A program may start only one host for each request. Once any has joined, the load decides again.
  const hasGrown = wanted !== undefined && wanted.from < hosts.length && hosts.length < wanted.hosts
  if (wanted !== undefined && hosts.length !== wanted.hosts && !hasGrown) {
    if (atMs < wanted.untilMs) return hold(`waiting for ${wanted.hosts} hosts, there are ${hosts.length}`, reset)
    return hold(`${wanted.hosts} hosts did not start in time`, {
      ...reset,
      wanted: undefined,
      restUntilMs: atMs + settings.cooldownMs
    })
  }
  const known: AutoscaleMemory = { ...before, wanted: undefined }
  const loads = hosts.flatMap(({ load }) => (load === undefined ? [] : [load]))
  if (loads.length < hosts.length)
    return hold(`${hosts.length - loads.length} hosts have not reported their load`, { ...known, growing: 0, shrinking: 0 })
  const { pressure, resource } = highestOf(usesOf(settings.targets, loads, hosts.length))
  const text = `${resource} at ${Math.round(pressure * 100)} % of its target on ${hosts.length} hosts`
  const isTooFew = hosts.length < least
  const isTooMany = hosts.length > most
  const wouldBe = highestOf(usesOf(settings.targets, loads, Math.max(1, hosts.length - 1))).pressure
  const memory: AutoscaleMemory = {
    ...known,
    growing: isTooFew || (pressure > 1 && !isTooMany) ? before.growing + 1 : 0,
    shrinking: isTooMany || (wouldBe < settings.shrinkBelow && !isTooFew) ? before.shrinking + 1 : 0
  }
  if (atMs < before.restUntilMs) return hold(`pausing after the last change; ${text}`, memory, pressure)
  if (memory.growing >= settings.growLooks) {
    if (hosts.length >= most) return hold(`${text}, but there are already ${most} hosts, the maximum`, memory, pressure)
    const why = isTooFew ? `there are ${hosts.length} hosts, below the minimum of ${least}` : text
    if (atMs < vetoed.joinUntilMs) return hold(`an operator has aborted a join; ${text}`, memory, pressure)
    const count = grownSize(settings.targets, loads, least, most)
    const joining = waiting.slice(0, count - hosts.length)
    if (joining.length > 0) return { step: 'join', why, pressure, hosts: joining, memory: done(hosts.length + joining.length) }
    return { step: 'grow', why, pressure, hosts: [], memory: done(count) }
  }
  if (memory.shrinking >= settings.shrinkLooks && hosts.length > least) {
    const why = isTooMany ? `there are ${hosts.length} hosts, above the maximum of ${most}` : text
    if (atMs < vetoed.leaveUntilMs) return hold(`an operator has aborted a leave; ${text}`, memory, pressure)
    if (waiting.length > 0) return hold(`${waiting[0]} is waiting to join, so no host leaves; ${text}`, memory, pressure)
    return { step: 'shrink', why, pressure, hosts: ordered(hosts).slice(-1), memory: done(hosts.length - 1) }
  }
  return hold(text, memory, pressure)
}

function hold(why: string, memory: AutoscaleMemory, pressure?: number): Decision {
  return { step: 'hold', why, pressure, hosts: [], memory }
}

/** The fewest hosts that would meet the targets. A step adds at least one, and at most doubles the cluster for its load. */
function grownSize(targets: AutoscaleTargets, loads: readonly HostLoad[], least: number, most: number): number {
  const isShort = (count: number): boolean => usesOf(targets, loads, count).some(use => !use.isSymptom && use.pressure > 1)
  let count = Math.max(least, loads.length + 1)
  while (count < Math.min(most, 2 * loads.length) && isShort(count)) count++
  return Math.min(count, loads.length + limits.planChangesMax)
}

function unsettledOf({ hosts, isMoving, plan }: Observation): string | undefined {
  if (plan !== undefined) return plan
  const away = hosts.find(({ isUp, isWaiting }) => !isUp && isWaiting !== true)
  if (hosts.length === 0) return 'no hosts are known'
  if (away !== undefined) return `${away.name} is not up`
  return isMoving ? 'the ring is changing' : undefined
}

/** The use of one resource, relative to its target. */
interface Use {
  readonly resource: string
  readonly pressure: number
  /** It shows that hosts are missing, but not how many. */
  readonly isSymptom?: boolean
}

/**
 * The use of each resource if `count` hosts shared the load. CPU and request rate are averaged over the hosts; for p99 and disk,
 * the worst host counts. Refused messages count as above any target.
 */
function usesOf(targets: AutoscaleTargets, loads: readonly HostLoad[], count: number): readonly Use[] {
  const mean = (figure: 'cpu' | 'requestsPerSecond' | 'refusedPerSecond'): number =>
    loads.reduce((sum, load) => sum + load[figure], 0) / loads.length
  const most = (figure: 'p99Ms' | 'disk'): number => Math.max(...loads.map(load => load[figure]))
  const share = (value: number, target: number): number => (target > 0 ? value / target : 0)
  const spread = loads.length / count
  const work = spread * (requestCost(count) / requestCost(loads.length))
  return [
    { resource: 'CPU', pressure: share(mean('cpu'), targets.cpu) * work },
    { resource: 'request rate', pressure: share(mean('requestsPerSecond'), targets.requestsPerSecond) * spread },
    // Clients wait for the slowest host.
    { resource: 'p99', pressure: share(most('p99Ms'), targets.p99Ms) * work, isSymptom: true },
    { resource: 'disk', pressure: share(most('disk'), targets.disk) * spread },
    { resource: 'refused requests', pressure: mean('refusedPerSecond') > 0 ? refusalPressure : 0, isSymptom: true }
  ]
}

function highestOf(uses: readonly Use[]): Use {
  return uses.reduce((top, use) => (use.pressure > top.pressure ? use : top), { resource: 'CPU', pressure: 0 })
}

const refusalPressure = 1.5

/**
 * The host with the highest number at the end of its name. A StatefulSet removes that one first, and a local cluster started it
 * last.
 */
export function lastOf(hosts: readonly Pick<ObservedHost, 'name'>[]): string | undefined {
  return ordered(hosts).at(-1)
}

/** The host that would be removed last. */
export function firstOf(hosts: readonly Pick<ObservedHost, 'name'>[]): string | undefined {
  return ordered(hosts)[0]
}

function ordered(hosts: readonly Pick<ObservedHost, 'name'>[]): string[] {
  const ordinal = (name: string): number => Number(/([0-9]{1,9})$/.exec(name)?.[1] ?? -1)
  const order = (a: string, b: string): number => ordinal(a) - ordinal(b) || (a < b ? -1 : a > b ? 1 : 0)
  return hosts.map(({ name }) => name).sort(order)
}
