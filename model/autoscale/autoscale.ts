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

/** State kept from one observation to the next. */
export interface AutoscaleMemory {
  readonly growing: number
  readonly shrinking: number
  /** No action is taken before this time. */
  readonly restUntilMs: number
  /** A requested change that has not happened yet: the number of hosts expected, and the deadline. */
  readonly wanted: { readonly hosts: number; readonly untilMs: number } | undefined
  /** An operator has aborted a plan of the autoscaler. It submits no join, or no leave, before these times. */
  readonly vetoed: { readonly joinUntilMs: number; readonly leaveUntilMs: number }
}

/** `join`: let a waiting host join. `grow`: request a new host from the system that starts them. */
export type Step = 'hold' | 'grow' | 'join' | 'shrink'

export interface Decision {
  readonly step: Step
  /** End of a sentence with the figures behind the decision. */
  readonly why: string
  /** Use of the most loaded resource relative to its target; 1 is exactly the target. Undefined if unknown. */
  readonly pressure: number | undefined
  /** The host to join or remove. */
  readonly host: string | undefined
  readonly memory: AutoscaleMemory
}

/** A new autoscaler starts with a pause, because its predecessor may have acted a moment ago. */
export function firstMemory(settings: AutoscaleSettings, atMs: number): AutoscaleMemory {
  return { growing: 0, shrinking: 0, restUntilMs: atMs + settings.cooldownMs, wanted: undefined, vetoed: noVeto }
}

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
 * Decides whether to add a host, remove one, or do neither.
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
  const waiting = firstOf(seen.hosts.filter(({ isWaiting }) => isWaiting === true))
  const least = Math.max(settings.hostsMin, seen.needed)
  const most = Math.max(settings.hostsMax, least)
  const reset = { ...before, growing: 0, shrinking: 0 }
  const hold = (why: string, memory: AutoscaleMemory, pressure?: number): Decision => ({
    step: 'hold',
    why,
    pressure,
    host: undefined,
    memory
  })
  const unsettled = unsettledOf(seen)
  // Something is in progress; the pause starts when it ends.
  if (unsettled !== undefined)
    return hold(unsettled, { ...reset, restUntilMs: Math.max(before.restUntilMs, atMs + settings.cooldownMs) })
  const { wanted, vetoed } = before
  const joined = (why: string, name: string, pressure?: number): Decision => {
    const wantedThen = { hosts: hosts.length + 1, untilMs: atMs + settings.waitMs }
    const memory = { ...reset, restUntilMs: atMs + settings.cooldownMs, wanted: wantedThen }
    return { step: 'join', why, pressure, host: name, memory }
  }
  if (wanted !== undefined && hosts.length < wanted.hosts && waiting !== undefined && atMs >= vetoed.joinUntilMs)
    return joined(`${wanted.hosts} hosts are wanted, and ${waiting} has started`, waiting)
  if (wanted !== undefined && hosts.length !== wanted.hosts) {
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
  const { pressure, resource } = pressureOf(settings.targets, loads)
  const text = `${resource} at ${Math.round(pressure * 100)} % of its target on ${hosts.length} hosts`
  const isTooFew = hosts.length < least
  const isTooMany = hosts.length > most
  const wouldBe = (pressure * hosts.length) / Math.max(1, hosts.length - 1)
  const memory: AutoscaleMemory = {
    ...known,
    growing: isTooFew || (pressure > 1 && !isTooMany) ? before.growing + 1 : 0,
    shrinking: isTooMany || (wouldBe < settings.shrinkBelow && !isTooFew) ? before.shrinking + 1 : 0
  }
  if (atMs < before.restUntilMs) return hold(`pausing after the last change; ${text}`, memory, pressure)
  const done = (hostsThen: number): AutoscaleMemory => ({
    ...known,
    growing: 0,
    shrinking: 0,
    restUntilMs: atMs + settings.cooldownMs,
    wanted: { hosts: hostsThen, untilMs: atMs + settings.waitMs }
  })
  if (memory.growing >= settings.growLooks) {
    if (hosts.length >= most) return hold(`${text}, but there are already ${most} hosts, the maximum`, memory, pressure)
    const why = isTooFew ? `there are ${hosts.length} hosts, below the minimum of ${least}` : text
    if (atMs < vetoed.joinUntilMs) return hold(`an operator has aborted a join; ${text}`, memory, pressure)
    if (waiting !== undefined) return joined(why, waiting, pressure)
    return { step: 'grow', why, pressure, host: undefined, memory: done(hosts.length + 1) }
  }
  if (memory.shrinking >= settings.shrinkLooks && hosts.length > least) {
    const why = isTooMany ? `there are ${hosts.length} hosts, above the maximum of ${most}` : text
    if (atMs < vetoed.leaveUntilMs) return hold(`an operator has aborted a leave; ${text}`, memory, pressure)
    if (waiting !== undefined) return hold(`${waiting} is waiting to join, so no host leaves; ${text}`, memory, pressure)
    return { step: 'shrink', why, pressure, host: lastOf(hosts), memory: done(hosts.length - 1) }
  }
  return hold(text, memory, pressure)
}

function unsettledOf({ hosts, isMoving, plan }: Observation): string | undefined {
  if (plan !== undefined) return plan
  const away = hosts.find(({ isUp, isWaiting }) => !isUp && isWaiting !== true)
  if (hosts.length === 0) return 'no hosts are known'
  if (away !== undefined) return `${away.name} is not up`
  return isMoving ? 'the ring is changing' : undefined
}

/**
 * The resource that is highest relative to its target. CPU and request rate are averaged over the hosts; for p99 and disk, the
 * worst host counts. Refused messages count as above any target.
 */
function pressureOf(targets: AutoscaleTargets, loads: readonly HostLoad[]): { pressure: number; resource: string } {
  const mean = (figure: 'cpu' | 'requestsPerSecond' | 'refusedPerSecond'): number =>
    loads.reduce((sum, load) => sum + load[figure], 0) / loads.length
  const most = (figure: 'p99Ms' | 'disk'): number => Math.max(...loads.map(load => load[figure]))
  const share = (value: number, target: number): number => (target > 0 ? value / target : 0)
  const uses = [
    { resource: 'CPU', pressure: share(mean('cpu'), targets.cpu) },
    { resource: 'request rate', pressure: share(mean('requestsPerSecond'), targets.requestsPerSecond) },
    // Clients wait for the slowest host.
    { resource: 'p99', pressure: share(most('p99Ms'), targets.p99Ms) },
    { resource: 'disk', pressure: share(most('disk'), targets.disk) },
    { resource: 'refused requests', pressure: mean('refusedPerSecond') > 0 ? refusalPressure : 0 }
  ]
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

function firstOf(hosts: readonly ObservedHost[]): string | undefined {
  return ordered(hosts)[0]
}

function ordered(hosts: readonly Pick<ObservedHost, 'name'>[]): string[] {
  const ordinal = (name: string): number => Number(/([0-9]{1,9})$/.exec(name)?.[1] ?? -1)
  const order = (a: string, b: string): number => ordinal(a) - ordinal(b) || (a < b ? -1 : a > b ? 1 : 0)
  return hosts.map(({ name }) => name).sort(order)
}
