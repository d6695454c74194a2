import type { Periods } from '../actors/ring/periods.ts'
import type { LinkWeather } from '../bus/memory/memory-bus.ts'
import { type Random, SeededRandom } from '../runtime/random.ts'
import { drawPeriods, type PeriodChoice } from './drawn-periods.ts'
import { drawFaults, type FaultKind, type PlanBounds, type PlannedFault, survivable } from './faults/fault-plan.ts'
import { type Act, type ActKind, drawActs } from './operator/act.ts'
import { drawResize, faultsBeside, type ResizeCourse } from './faults/resize-course.ts'
import { drawSlowScans, type SlowScans } from './faults/slow-scans.ts'
import { type WorkloadName, workloadNames } from './clients/workload.ts'
import type { Placement } from '../model/ring/teams.ts'

/** Everything that a run depends on. Plain data, so it can be printed, saved, replayed and shrunk. */
export interface Scenario {
  readonly seed: number
  /** Number of hosts in each datacenter. */
  readonly hosts: number
  /** Omitted if there is only one. */
  readonly datacenters?: number
  readonly threads: number
  readonly partitions: number
  /** Size limit of a key and its value in bytes; omitted: the product's default. */
  readonly pairBytesMax?: number
  /** Omitted: `spread`, which scenarios of earlier releases rely on. */
  readonly placement?: Placement | undefined
  /** Periods of background work until the faults are healed; omitted: the product's own, which always apply afterwards. */
  readonly periods?: Periods
  /** Workload of each client. */
  readonly clients: readonly WorkloadName[]
  /** Maximum number of operations of each client. */
  readonly operationsMax: number
  /** Mean pause of a client between operations. */
  readonly pauseMs: number
  /** Clients and faults begin at `fromMs` and end at `untilMs`. */
  readonly fromMs: number
  readonly untilMs: number
  /** Behaviour of all links, before and after healing. Afterwards there is no loss, duplication or rerouting. */
  readonly weather: LinkWeather
  /**
   * Whether messages between threads are encoded and decoded. Without encoding, the history is the same and the run is faster.
   */
  readonly encodes: boolean
  /** Whether further clients change counters and sets; omitted: no. */
  readonly hasTallies?: boolean
  /** Whether further clients use a consistent bucket; omitted: no. */
  readonly isConsistent?: boolean
  /** Whether those clients increment numbers; omitted: no. No seed draws this by itself. */
  readonly hasCounts?: boolean
  /** Whether consumers follow the changes of each workload's bucket; omitted: no. */
  readonly hasFeeds?: boolean
  /** Whether a further client writes values with a time to live; omitted: no. */
  readonly hasExpiry?: boolean
  /** Whether further clients compete for locks; omitted: no. */
  readonly hasLocks?: boolean
  /** Whether a further client clears keys and drops buckets; omitted: no. */
  readonly hasClears?: boolean
  /** Whether a further client sets and touches keys; omitted: no. */
  readonly hasSets?: boolean
  /** Whether hosts store the same versions in different forms; omitted: no. */
  readonly mixesForms?: boolean
  /** Whether requests arrive in bursts at busy hosts, and so travel in longer lists; omitted: no. */
  readonly hasBursts?: boolean
  /** Whether records have to be prefetched, so that requests overtake each other; omitted: no. */
  readonly isCold?: boolean
  /** Omitted: scans take no time. */
  readonly slowScans?: SlowScans
  readonly faults: readonly PlannedFault[]
  /** Planned changes of the cluster, in addition to the faults. */
  readonly course?: ResizeCourse
  /** What an operator does once the faults are healed and checked; omitted: nothing. */
  readonly acts?: readonly Act[]
  /** After healing, all replicas of all keys have to be equal within this time, without client traffic. */
  readonly healMsMax: number
}

export interface ScenarioOptions {
  readonly seed: number
  /** Default 5. */
  readonly hosts?: number
  /** Number of datacenters, each with `hosts` hosts and its own ring; default 1. */
  readonly datacenters?: number
  /** Data threads of each host, at most `simulatedThreadsMax`; default: the seed draws 1 or 2. */
  readonly threads?: number | undefined
  /** Default `teams`. */
  readonly placement?: Placement | undefined
  /** Default `drawn`. */
  readonly periods?: PeriodChoice | undefined
  /** Virtual time for clients and faults; default 5. */
  readonly minutes?: number
  readonly faults: readonly FaultKind[]
  /** Two hosts join and two leave, or with `team` three, during the faults. One run in four has no faults. */
  readonly course?: CourseName
  /** Whether there are clients of a consistent bucket; default: in some runs. */
  readonly isConsistent?: boolean
  /** Whether there are clients that compete for locks; default: in some runs. */
  readonly hasLocks?: boolean
  /** What the run has, whatever its seed. `healing` needs the fault `outage`, and no course. */
  readonly features?: readonly Feature[] | undefined
  /** Whether one partition is large, and takes up to minutes to scan; default: no. */
  readonly hasSlowScans?: boolean
  /** The kinds from which an operator's acts are drawn; default: none. Needs a single datacenter. */
  readonly acts?: readonly ActKind[]
  /** Default: all. */
  readonly workloads?: readonly WorkloadName[]
  /** Default 6. */
  readonly clients?: number
  readonly operationsMax?: number
  /** Mean pause of a client between operations; default 60. */
  readonly pauseMs?: number
}

export const featureNames = Object.freeze(['feeds', 'locks', 'healing', 'counts'] as const)
export type Feature = (typeof featureNames)[number]

export const courseNames = Object.freeze(['resize', 'team'] as const)
export type CourseName = (typeof courseNames)[number]

/** The smallest simulated ring has a partition for each of these. */
export const simulatedThreadsMax = 8
/** Time for the cluster to form. */
const formMs = 8_000
/** Time for the cluster to form if each further datacenter has to copy the data of an earlier one. */
const datacentersFormMs = 20_000
const pauseMsDefault = 60
/** One run in this many encodes its messages. */
const encodingShare = 4
/** One run in this many stores versions in different forms. */
const mixingShare = 3
/** Of seven runs, this many have bursts. */
const burstingOfSeven = 3
/** One seed in this many has cold disks. */
const coldShare = 5
/** One run in this many has clients that change counters and sets. */
const tallyingShare = 5
/** One run in this many has clients of a consistent bucket. */
const consistentShare = 4
/** One run in this many has consumers of changes. */
const feedingShare = 10
/** With slow scans, one of this many other runs has them too, since their holes wait for exchanges. */
const slowFeedingShare = 4
/** One run in this many has locks, if it has all workloads. */
const lockingShare = 4
/** One run in this many has sets and touches, if it has all workloads. */
const settingShare = 3
/** One run in this many has values that expire. */
const expiringShare = 3
/** In one of this many runs, keys are cleared. */
const clearingShare = 3
/**
 * Size limits for runs with large values. A key becomes full either by the number of values or by their bytes. Clients that merge
 * a full key at the same moment each add a value, and all of these have to fit.
 */
const pairBytesDrawn = Object.freeze([10_240, 49_152])
const healMsMaxDefault = 120_000
/** With slow scans, healing may take this many of them longer: each change of the ring needs a transfer and its check. */
const healScansMax = 10
/** Share of runs with a course that have no faults. No request may fail in them. */
const calmShare = 0.25

/** Draws a scenario from its seed. */
export function drawScenario(options: ScenarioOptions): Scenario {
  const fromMs = (options.datacenters ?? 1) === 1 ? formMs : datacentersFormMs
  if (options.hasSlowScans !== true) return drawFrom(fromMs, options)
  // The cluster forms twice, since hosts restart with the filler.
  const drawn = drawFrom(2 * fromMs, options)
  const dice = new SeededRandom(options.seed).fork('slow-scans')
  const slowScans = drawSlowScans(drawn.partitions, drawn.fromMs, drawn.untilMs, dice)
  const healMsMax = drawn.healMsMax + healScansMax * slowScans.scanMs
  return { ...drawn, slowScans, healMsMax, ...(dice.below(slowFeedingShare) === 0 && { hasFeeds: true }) }
}

function drawFrom(fromMs: number, options: ScenarioOptions): Scenario {
  const { seed, hosts = 5, datacenters = 1, minutes = 5, workloads = workloadNames, clients = 6, acts = [] } = options
  const has = (feature: Feature): boolean => options.features?.includes(feature) === true
  const dice = new SeededRandom(seed).fork('scenario')
  const drawnThreads = 1 + dice.below(2)
  const { threads = drawnThreads } = options
  const partitions = 8 << dice.below(2)
  const untilMs = fromMs + minutes * 60_000
  const first = dice.below(Math.max(1, workloads.length))
  const names = Array.from({ length: hosts * datacenters }, (_, index) => `h${index + 1}`)
  const groups = Array.from({ length: datacenters }, (_, index) => names.slice(index * hosts, (index + 1) * hosts))
  const bounds = { hosts: names, datacenters: groups, threads, fromMs, untilMs, hasOutage: has('healing') }
  const drawnClients = Array.from(
    { length: workloads.length === 0 ? 0 : clients },
    (_, index) => workloads[(first + index) % workloads.length]!
  )
  const drawnCourse = options.course === undefined ? undefined : drawCourse(options, bounds, dice.fork('course'))
  const faults =
    drawnCourse?.faults ?? survivable(drawFaults(options.faults, bounds, dice.fork('faults')), dice.fork('copies').next() < 0.6)
  const heals = faults.some(({ kind }) => kind === 'outage') && workloads.length === workloadNames.length
  return {
    seed,
    hosts,
    ...(datacenters === 1 ? {} : { datacenters }),
    placement: options.placement ?? 'teams',
    ...(options.periods !== 'product' && { periods: drawPeriods(seed) }),
    threads,
    partitions,
    clients: drawnClients,
    operationsMax: options.operationsMax ?? 1_000_000,
    pauseMs: options.pauseMs ?? pauseMsDefault,
    fromMs,
    untilMs,
    weather: drawWeather(drawnCourse?.isCalm === true ? [] : options.faults, dice),
    encodes: seed % encodingShare === 0,
    ...(seed % mixingShare === 0 ? { mixesForms: true } : {}),
    ...(seed % 7 < burstingOfSeven ? { hasBursts: true } : {}),
    ...(seed % coldShare === 2 ? { isCold: true } : {}),
    ...(seed % tallyingShare === 0 ? { hasTallies: true } : {}),
    ...((options.isConsistent ?? (heals || seed % consistentShare === 1)) ? { isConsistent: true } : {}),
    ...(has('counts') ? { isConsistent: true, hasCounts: true } : {}),
    ...(has('feeds') || seed % feedingShare === 0 ? { hasFeeds: true } : {}),
    ...(seed % settingShare === 1 && workloads.length === workloadNames.length ? { hasSets: true } : {}),
    ...(seed % expiringShare === 2 ? { hasExpiry: true } : {}),
    ...(has('locks') || (options.hasLocks ?? (heals || (seed % lockingShare === 3 && workloads.length === workloadNames.length)))
      ? { hasLocks: true }
      : {}),
    ...(seed % clearingShare === 1 && workloads.length === workloadNames.length ? { hasClears: true } : {}),
    ...(drawnClients.includes('large') ? drawSizes(dice.fork('large')) : {}),
    faults,
    ...(drawnCourse === undefined ? {} : { course: drawnCourse.course }),
    ...(acts.length === 0 ? {} : { acts: drawActs(acts, dice.fork('acts')) }),
    healMsMax: healMsMaxDefault
  }
}

interface DrawnCourse {
  readonly course: ResizeCourse
  readonly faults: readonly PlannedFault[]
  readonly isCalm: boolean
}

/** Draws a course and the faults during it, including those of the new hosts. */
function drawCourse({ faults: kinds, course: name }: ScenarioOptions, bounds: PlanBounds, dice: Random): DrawnCourse {
  const { hosts, fromMs } = bounds
  const newcomers = Array.from({ length: name === 'team' ? 3 : 2 }, (_, index) => `h${hosts.length + index + 1}`)
  const names = [...hosts, ...newcomers]
  const course = drawResize(names, newcomers.length, fromMs, dice)
  if (dice.next() < calmShare) return { course, faults: [], isCalm: true }
  const { all, first } = faultsBeside(kinds)
  const faults = [
    ...drawFaults(all, { ...bounds, hosts: names, datacenters: [names] }, dice.fork('faults')),
    ...drawFaults(first, bounds, dice.fork('losing'))
  ]
  return { course, faults: faults.sort((a, b) => a.atMs - b.atMs), isCalm: false }
}

/** Only encoded messages have a size. */
function drawSizes(dice: Random): Pick<Scenario, 'pairBytesMax' | 'encodes'> {
  return { pairBytesMax: pairBytesDrawn[dice.below(pairBytesDrawn.length)]!, encodes: true }
}

/** Permanent behaviour of the links, if faults of that kind are enabled. A fault makes a single link worse for a while. */
function drawWeather(kinds: readonly FaultKind[], dice: Random): LinkWeather {
  const some = (kind: FaultKind, amount: number): number =>
    kinds.includes(kind) && dice.next() < 0.5 ? Math.round(1000 * amount * dice.next()) / 1000 : 0
  return {
    delayMinMs: 0.1,
    delayMaxMs: kinds.includes('delay') ? 1 + Math.round(20 * dice.next() ** 2) : 1,
    loss: some('loss', 0.02),
    duplication: some('duplication', 0.02),
    reordering: some('reordering', 0.5),
    rerouting: some('rerouting', 0.02)
  }
}
