import type { Random } from '../../runtime/random.ts'

/** All kinds of faults, by the names that `--faults` takes. */
export const faultKinds = Object.freeze([
  'delay',
  'loss',
  'duplication',
  'reordering',
  'rerouting',
  'cut',
  'partition',
  'dc-cut',
  'kill',
  'power',
  'thread',
  'pause',
  'skew',
  'disk-full',
  'disk-failing',
  'join',
  'leave',
  'remove',
  'replace',
  'weight',
  'replicas',
  'wipe',
  'restore',
  'corrupt',
  'outage'
] as const)

export type FaultKind = (typeof faultKinds)[number]

/** How a host is away. `unheard`: it still hears the others. */
const outages = Object.freeze(['cut-off', 'unheard', 'paused', 'dead'] as const)

/** One fault that begins at `atMs` and lasts for `lastsMs`. Plain data, so it can be printed, saved and left out. */
export type PlannedFault = { readonly atMs: number; readonly lastsMs: number } & (
  | {
      /** One link in one direction. `amount`: the maximum delay in milliseconds, or a probability. */
      readonly kind: 'delay' | 'loss' | 'duplication' | 'reordering' | 'rerouting'
      readonly from: string
      readonly to: string
      readonly amount: number
    }
  /** No message passes in one direction. `holds`: they arrive afterwards, instead of being lost. */
  | { readonly kind: 'cut'; readonly from: string; readonly to: string; readonly holds?: boolean }
  /** No message passes between groups. `isOneWay`: only from the first group to the others. */
  | { readonly kind: 'partition'; readonly groups: readonly (readonly string[])[]; readonly isOneWay: boolean }
  /** No message passes between datacenters. Links within each one work. */
  | { readonly kind: 'dc-cut'; readonly groups: readonly (readonly string[])[]; readonly isOneWay: boolean }
  /**
   * `kill`: the process dies, or stops cleanly if `isClean`. `power`: unflushed data is lost as well. The host restarts when the
   * fault ends.
   */
  | { readonly kind: 'kill' | 'power'; readonly host: string; readonly isClean?: boolean }
  /** The machine fails and returns with the same name and address but an empty disk, as a new host. */
  | { readonly kind: 'wipe'; readonly host: string }
  /** The disk returns to its state of `ageMs` earlier, with the host's identity. The host is not told. */
  | {
      readonly kind: 'restore'
      readonly host: string
      readonly ageMs: number
      /** The host was stopped cleanly for the copy, and started again. Otherwise the copy was made while it ran. */
      readonly isClean?: boolean
      /** The same copy is put back when the fault begins, and again when it ends. The host runs in between. */
      readonly isTwice?: boolean
    }
  | { readonly kind: 'pause' | 'disk-full' | 'disk-failing'; readonly host: string }
  /** The wall clock of a host is off by this much. */
  | { readonly kind: 'skew'; readonly host: string; readonly offsetMs: number }
  /** A thread crashes and is restarted. */
  | { readonly kind: 'thread'; readonly host: string; readonly thread: string }
  /** Bits flip in this many records. */
  | { readonly kind: 'corrupt'; readonly host: string; readonly records: number }
  /** A host is told to change the n of a bucket. `bucket` picks one of those in use: 0 ≤ bucket < 1. */
  | { readonly kind: 'replicas'; readonly host: string; readonly bucket: number; readonly n: number }
  /** A new host joins, and one more after each of the delays in `othersMs`. */
  | {
      readonly kind: 'join'
      readonly othersMs?: readonly number[]
      /** This long after the last has started, one of them loses power, or the network splits, until the fault ends. */
      readonly mishap?: { readonly kind: 'power' | 'partition'; readonly afterMs: number }
    }
  /** A host is told to leave. `isTakenBack`: the departure is cancelled when the fault ends. */
  | { readonly kind: 'leave'; readonly host: string; readonly isTakenBack: boolean }
  /** A machine fails, and the others are told to remove its host. If that takes too long, it is restarted instead. */
  | {
      readonly kind: 'remove'
      readonly host: string
      /** Whether a new host takes its place. */
      readonly hasSuccessor?: boolean
    }
  /** A host is away for about as long as the cluster takes to heal. All hosts of the run have this `healAfterMs`. */
  | {
      readonly kind: 'outage'
      readonly host: string
      readonly how: (typeof outages)[number]
      readonly healAfterMs: number
      readonly hasNewcomer: boolean
      /** If set, the host returns this long after healing has begun, unless the fault ends first. */
      readonly returnsMs?: number
    }
  /** A new host replaces a running one, or a host gets another weight. The plan may be paused or aborted. */
  | { readonly kind: 'replace'; readonly host: string; readonly isPaused: boolean; readonly isAborted: boolean }
  | {
      readonly kind: 'weight'
      readonly host: string
      readonly weight: number
      readonly isPaused: boolean
      readonly isAborted: boolean
    }
)

export interface PlanBounds {
  /** Whether an outage is certain, if that kind is drawn at all. */
  readonly hasOutage?: boolean
  readonly hosts: readonly string[]
  /** Hosts of each datacenter; omitted if there is only one. */
  readonly datacenters?: readonly (readonly string[])[]
  readonly threads: number
  readonly fromMs: number
  readonly untilMs: number
}

/** Mean number of faults per minute, by kind. For the kinds with 0, `drawFaults` draws a count for the whole run. */
const perMinute: Readonly<Record<FaultKind, number>> = Object.freeze({
  delay: 3,
  loss: 4,
  duplication: 2,
  reordering: 2,
  rerouting: 2,
  cut: 3,
  partition: 3,
  'dc-cut': 2,
  kill: 4,
  power: 3,
  thread: 3,
  pause: 3,
  skew: 2,
  'disk-full': 1,
  'disk-failing': 1,
  join: 0,
  leave: 0,
  remove: 0,
  replace: 0,
  weight: 0,
  replicas: 0,
  wipe: 0,
  restore: 0,
  corrupt: 0,
  outage: 0
})

/**
 * Faults that destroy acknowledged data. Each run has at most one, because data on two of three replicas survives the loss of
 * one.
 */
const destructive: readonly FaultKind[] = ['wipe', 'restore', 'corrupt', 'remove']

const joinsMax = 2
const leavesMax = 2
const replacementsMax = 1
const weightsMax = 2
const replicaChangesMax = 16
const replicasMax = 5
/** Share of the runs that have an outage. */
const outageShare = 0.35
/** During an outage, one in this many of the other faults is kept. With all of them, the cluster would hardly ever heal. */
const besideOutage = 4
const hourMs = 3_600_000

/** Draws a plan. The same random numbers, kinds and bounds give the same plan. */
export function drawFaults(kinds: readonly FaultKind[], bounds: PlanBounds, random: Random): PlannedFault[] {
  const faults: PlannedFault[] = []
  const minutes = (bounds.untilMs - bounds.fromMs) / 60_000
  const losing = destructive.filter(kind => kinds.includes(kind))
  const lost = losing.length === 0 ? undefined : losing[random.fork('destructive').below(losing.length)]
  for (const kind of faultKinds) {
    if (!kinds.includes(kind)) continue
    // Each kind has its own random numbers, so that removing a kind does not change the others.
    const dice = random.fork(kind)
    const usual = perMinute[kind] * minutes
    let count = Math.floor(usual * 2 * dice.next()) + (usual > 0 && dice.next() < 0.5 ? 1 : 0)
    if (kind === 'dc-cut' && (bounds.datacenters?.length ?? 1) < 2) count = 0
    if (kind === 'join') count = dice.below(joinsMax + 1)
    if (kind === 'leave') count = dice.below(leavesMax + 1)
    if (kind === 'replace') count = dice.below(replacementsMax + 1)
    if (kind === 'weight') count = dice.below(weightsMax + 1)
    if (kind === 'replicas' && dice.next() < 0.5) count = 1 + dice.below(replicaChangesMax)
    if (kind === 'outage') count = Number(dice.next() < outageShare || bounds.hasOutage === true)
    if (destructive.includes(kind)) count = kind === lost ? 1 : 0
    for (let drawn = 0; drawn < count; drawn++)
      faults.push(kind === 'join' && drawn === 0 ? drawJointJoin(kinds, bounds, dice) : drawFault(kind, bounds, dice))
  }
  return faults.sort((a, b) => a.atMs - b.atMs)
}

/** A join takes a fraction of a second, so most delays are shorter than that. */
function drawJointJoin(kinds: readonly FaultKind[], bounds: PlanBounds, dice: Random): PlannedFault {
  const { atMs, lastsMs } = drawFault('join', bounds, dice)
  const delay = (): number => Math.floor(Math.min(1_000, lastsMs / 2) * dice.next() ** 2)
  const othersMs = Array.from({ length: 1 + dice.below(2) }, delay)
  const kind = (['power', 'partition'] as const)[dice.below(3)]
  const afterMs = delay()
  return { kind: 'join', atMs, lastsMs, othersMs, ...(kind && kinds.includes(kind) && { mishap: { kind, afterMs } }) }
}

function drawFault(kind: FaultKind, bounds: PlanBounds, dice: Random): PlannedFault {
  const { hosts, threads, fromMs, untilMs } = bounds
  const atMs = Math.floor(fromMs + dice.next() * (untilMs - fromMs))
  // Mostly short, and occasionally long.
  const lastsMs = Math.floor(Math.min(untilMs - atMs, 200 + (dice.next() < 0.3 ? 15_000 : 3_000) * dice.next()))
  const times = { atMs, lastsMs }
  const host = hosts[dice.below(hosts.length)]!
  const to = hosts[(hosts.indexOf(host) + 1 + dice.below(Math.max(1, hosts.length - 1))) % hosts.length]!
  switch (kind) {
    case 'delay':
      return { kind, ...times, from: host, to, amount: Math.floor(10 + 490 * dice.next() ** 2) }
    case 'loss':
    case 'duplication':
    case 'reordering':
    case 'rerouting':
      return { kind, ...times, from: host, to, amount: Math.round(100 * (0.05 + 0.45 * dice.next())) / 100 }
    case 'cut':
      return { kind, ...times, from: host, to }
    case 'partition': {
      const order = hosts.map(name => ({ name, at: dice.next() })).sort((a, b) => a.at - b.at)
      const size = 1 + dice.below(Math.max(1, hosts.length - 1))
      const groups = [order.slice(0, size), order.slice(size)].map(group => group.map(({ name }) => name))
      return { kind, ...times, groups, isOneWay: dice.next() < 0.25 }
    }
    case 'dc-cut':
      return { kind, ...longer(times, untilMs, dice), groups: bounds.datacenters ?? [], isOneWay: dice.next() < 0.2 }
    case 'skew':
      return { kind, ...times, host, offsetMs: Math.round((2 * dice.next() - 1) * hourMs) }
    case 'thread':
      return { kind, ...times, host, thread: dice.next() < 0.3 ? 'system' : `data-${dice.below(threads)}` }
    case 'corrupt':
      return { kind, ...times, host, records: 1 + dice.below(5) }
    case 'restore':
      return {
        kind,
        ...times,
        host,
        ageMs: Math.floor(dice.next() * (atMs - fromMs)),
        isClean: dice.next() < 0.5,
        isTwice: dice.next() < 0.3
      }
    case 'kill':
      return { kind, ...times, host, ...(atMs % 3 === 0 ? { isClean: true } : {}) }
    case 'replicas': {
      const n = 1 + dice.below(replicasMax)
      // Early, so that most changes complete while clients work.
      return {
        kind,
        atMs: Math.floor(fromMs + (atMs - fromMs) * dice.next()),
        lastsMs: 0,
        host,
        bucket: dice.below(100) / 100,
        n
      }
    }
    case 'join':
      return { kind, ...times }
    case 'leave':
      return { kind, ...longer(times, untilMs, dice), host, isTakenBack: dice.next() < 0.3 }
    case 'remove':
      return { kind, ...longer(times, untilMs, dice), host, ...(dice.next() < 0.4 ? { hasSuccessor: true } : {}) }
    case 'replace':
      return { kind, ...longer(times, untilMs, dice), host, isPaused: dice.next() < 0.3, isAborted: dice.next() < 0.3 }
    case 'weight': {
      const weight = Math.round(100 * 2 ** (4 * dice.next() - 2)) / 100
      return { kind, ...longer(times, untilMs, dice), host, weight, isPaused: dice.next() < 0.3, isAborted: dice.next() < 0.3 }
    }
    default:
      return kind === 'outage' ? drawOutage(host, bounds, dice) : { kind, ...times, host }
  }
}

function drawOutage(host: string, { hosts, datacenters = [hosts], fromMs, untilMs }: PlanBounds, dice: Random): PlannedFault {
  const atMs = Math.floor(fromMs + 0.2 * dice.next() * (untilMs - fromMs))
  return {
    kind: 'outage',
    atMs,
    lastsMs: Math.floor(Math.min(untilMs - atMs, 14_000 + 10_000 * dice.next())),
    host,
    how: outages[dice.below(outages.length)]!,
    healAfterMs: 500 + dice.below(2_000),
    hasNewcomer: dice.next() < 0.4 || hosts.length <= 3 * datacenters.length,
    ...(dice.next() < 0.5 ? { returnsMs: Math.floor(3_000 * dice.next() ** 3) } : {})
  }
}

export function makesSingleCopies(fault: PlannedFault): boolean {
  return fault.kind === 'replicas' && fault.n === 1
}

/**
 * A single copy does not survive the loss of a disk. So a plan has either such a loss, or buckets with n = 1. Healing gives up
 * a disk too, so a plan with an outage has no other loss.
 * @param keepsSingleCopies which of the two it keeps if it has both
 */
export function survivable(faults: readonly PlannedFault[], keepsSingleCopies: boolean): readonly PlannedFault[] {
  const isLoss = ({ kind }: PlannedFault): boolean => destructive.includes(kind)
  const outage = faults.find(({ kind }) => kind === 'outage')
  if (outage !== undefined) {
    const isKept = ({ atMs }: PlannedFault): boolean => atMs > outage.atMs + outage.lastsMs || atMs % besideOutage === 0
    return faults.filter(fault => fault === outage || (!isLoss(fault) && isKept(fault)))
  }
  if (!faults.some(makesSingleCopies) || !faults.some(isLoss)) return faults
  return faults.filter(fault => !(keepsSingleCopies ? isLoss(fault) : makesSingleCopies(fault)))
}

/** For faults that hosts need more time to handle. */
function longer({ atMs }: { readonly atMs: number }, untilMs: number, dice: Random): { atMs: number; lastsMs: number } {
  return { atMs, lastsMs: Math.floor(Math.min(untilMs - atMs, 5_000 + 55_000 * dice.next())) }
}

/** A fault as one line of text. */
export function faultText(fault: PlannedFault): string {
  const { atMs, lastsMs, kind, ...rest } = fault
  const details = Object.entries(rest).map(
    ([name, value]) => `${name} ${typeof value === 'string' ? value : JSON.stringify(value)}`
  )
  return `${(atMs / 1000).toFixed(3)} s ${kind}${details.length === 0 ? '' : `: ${details.join(', ')}`}; for ${(lastsMs / 1000).toFixed(3)} s`
}
