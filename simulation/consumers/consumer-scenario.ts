import { type Random, SeededRandom } from '../../runtime/random.ts'
import { pick } from '../operator/act.ts'
import type { Periods } from '../../actors/ring/periods.ts'
import { drawPeriods, periodsText } from '../drawn-periods.ts'
import type { Placement } from '../../model/ring/teams.ts'

/** What can happen in a run, with the fewest hosts that it needs. `cluster-acts.ts` and `load-acts.ts` carry it out. */
const hostsNeeded = {
  restart: 1,
  'restart-all': 1,
  kill: 1,
  'kill-all': 1,
  power: 1,
  join: 1,
  leave: 4,
  heal: 4,
  wipe: 3,
  'replace-all': 3,
  partition: 2,
  purge: 1,
  rush: 1,
  flood: 1
} as const

/**
 * An `overflow` needs a certain bucket, and is drawn together with it. `snapshots` come last, since they excuse later gaps. The
 * others are added by `withLongFault`.
 */
export type EventKind = keyof typeof hostsNeeded | 'overflow' | 'snapshots' | 'freeze' | 'cut-off' | 'cut-off-heal'

/** What a consumer does besides its work. */
const habits = ['slow', 'hangs', 'throws', 'breaks', 'leaves', 'dies'] as const
export type Habit = (typeof habits)[number]

/** A single feed or a group, which keeps one copy of the bucket. */
export interface FollowerPlan {
  readonly name: string
  readonly isGroup: boolean
  readonly start: 'first' | 'now'
  /** The habits of each consumer. A single feed has one. */
  readonly consumers: readonly (readonly Habit[])[]
  /** Only for a group. */
  readonly handlerTimeoutMs: number
  /** Whether the handlers of a group always throw for the poison key, until it is written again. */
  readonly failsOnPoison: boolean
  /** Whether a single feed ends after 1 to 5 changes, and resumes. */
  readonly hasShortRuns: boolean
}

/** Plain data: all that a seed decides before its run begins. */
export interface ConsumerScenario {
  readonly seed: number
  /** Default `teams`. */
  readonly placement?: Placement | undefined
  /** Periods of background work; omitted: those of `ProgramWorld`. */
  readonly periods?: Periods
  readonly hosts: number
  readonly threads: number
  readonly kind: 'plain' | 'last-write-wins' | 'consistent'
  readonly n: number
  /** The bucket's limits on what is kept for consumers; empty for the defaults, which no run reaches. */
  readonly limits: { readonly retention?: number; readonly backlog?: number }
  /** Number of keys that are written before the feeds begin. */
  readonly oldKeys: number
  readonly followers: readonly FollowerPlan[]
  readonly events: readonly EventKind[]
}

const eventsPerRun = 3
const hostsMax = 5
/** Events that have shown faults, and so are drawn more often. */
const favoured = ['replace-all', 'purge', 'purge', 'rush', 'rush', 'leave', 'leave', 'heal'] as const
const snapshotsEverySeeds = 5
/** Few clusters are large enough to heal, so those that are do it often. */
const lateHealChance = 0.45
const overflowChance = 0.2
const overflowBacklog = 16_384

/** Whether the cluster of this run removes a host that stays unreachable. */
export function heals({ events }: ConsumerScenario): boolean {
  return events.includes('heal') || events.includes('cut-off-heal')
}

export function drawConsumerScenario(seed: number): ConsumerScenario {
  return withLongFault(drawShortFaults(seed), new SeededRandom(seed).fork('long-faults'))
}

/** Adds an event in which a host does not hear from the others for longer than any lease. */
function withLongFault(scenario: ConsumerScenario, dice: Random): ConsumerScenario {
  const { hosts, events } = scenario
  if (heals(scenario) && dice.next() < 0.5) return { ...scenario, events: events.with(events.indexOf('heal'), 'cut-off-heal') }
  if (heals(scenario) || hosts === 1) return scenario
  const at = events.at(-1) === 'snapshots' ? events.length - 1 : events.length
  const fault = pick(['freeze', 'cut-off', 'cut-off'] as const, dice)
  const canHeal = scenario.n > 1 && events.reduce(hostsAfter, hosts) >= hostsNeeded.heal
  const added = canHeal && dice.next() < lateHealChance ? pick(['heal', 'heal', 'cut-off-heal'] as const, dice) : fault
  return { ...scenario, events: events.toSpliced(at, 0, added) }
}

function hostsAfter(hosts: number, event: EventKind): number {
  return hosts + (event === 'join' ? 1 : event === 'leave' || event === 'heal' ? -1 : 0)
}

function drawShortFaults(seed: number): ConsumerScenario {
  const dice = new SeededRandom(seed).fork('consumers')
  const hosts = pick([1, 2, 3, 3, 4, 4, 4, 5], dice)
  const kind = pick(['plain', 'plain', 'last-write-wins', 'consistent'] as const, dice)
  const n = pick(kind === 'consistent' ? [3] : [1, 2, 3, 3], dice)
  const followers = [drawFollower('feed', false, dice), drawFollower('group', true, dice)]
  if (dice.next() < 0.3) followers.push(drawFollower('third', dice.next() < 0.5, dice))
  const scenario: ConsumerScenario = {
    seed,
    periods: drawPeriods(seed),
    hosts,
    threads: pick([1, 1, 2], dice),
    kind,
    n,
    limits: pick([{}, {}, {}, {}, {}, {}, { retention: 20 }, { backlog: 65_536 }], dice),
    oldKeys: pick([300, 300, 600], dice),
    followers,
    // Healing waits for a person if it would lose the only replica.
    events: drawEvents(hosts, n === 1 ? ['heal'] : [], dice)
  }
  // Writes have to continue while a host is down.
  if (hosts >= 3 && n > 1 && dice.next() < overflowChance)
    return { ...scenario, limits: { backlog: overflowBacklog }, events: ['overflow', ...scenario.events.slice(0, -1)] }
  // Few clusters allow `replace-all`, so it keeps its place.
  if ((seed + 1) % snapshotsEverySeeds !== 0 || scenario.events.at(-1) === 'replace-all') return scenario
  return { ...scenario, events: [...scenario.events.slice(0, -1), 'snapshots'] }
}

function drawFollower(name: string, isGroup: boolean, dice: Random): FollowerPlan {
  // Most groups have a slow consumer and a quick one.
  const drawHabits = (_: unknown, index: number): Habit[] =>
    habits.filter(habit => dice.next() < (habit === 'slow' ? ([0.75, 0.15][index] ?? 0.5) : 0.3))
  return {
    name,
    isGroup,
    start: pick(['first', 'now'] as const, dice),
    consumers: Array.from({ length: isGroup ? pick([1, 2, 2, 3, 4], dice) : 1 }, drawHabits),
    handlerTimeoutMs: pick([4_000, 15_000, 300_000], dice),
    failsOnPoison: isGroup && dice.next() < 0.35,
    hasShortRuns: !isGroup && dice.next() < 0.3
  }
}

function drawEvents(firstHosts: number, excluded: readonly EventKind[], dice: Random): EventKind[] {
  const events: EventKind[] = []
  let hosts = firstHosts
  const fits = (kind: keyof typeof hostsNeeded): boolean => {
    if (excluded.includes(kind) || hosts < hostsNeeded[kind]) return false
    if (kind === 'join') return hosts < hostsMax
    // These take long.
    if (kind === 'replace-all') return hosts === 3 && !events.includes(kind)
    return kind !== 'purge' || !events.includes(kind)
  }
  while (events.length < eventsPerRun) {
    const kind = pick([...(Object.keys(hostsNeeded) as (keyof typeof hostsNeeded)[]), ...favoured].filter(fits), dice)
    hosts = hostsAfter(hosts, kind)
    events.push(kind)
  }
  return events
}

/** The scenario in a few lines, for people. */
export function consumerScenarioText(scenario: ConsumerScenario): string {
  const { seed, hosts, threads, kind, n, limits, oldKeys, followers, events, periods } = scenario
  const properties = Object.entries({ n, ...limits }).map(([name, value]) => `${name}=${value}`)
  const followerText = (plan: FollowerPlan): string =>
    [
      `  ${plan.name}: ${plan.isGroup ? `a group with handlerTimeoutMs=${plan.handlerTimeoutMs}` : 'a single feed'} from ${plan.start}`,
      ...(plan.failsOnPoison ? ['fails on the poison key'] : []),
      ...(plan.hasShortRuns ? ['short runs'] : []),
      plan.consumers.map(each => `(${each.join(' ') || 'steady'})`).join(' ')
    ].join(', ')
  return [
    `seed ${seed}: hosts=${hosts} threads=${threads}, a ${kind} bucket with ${properties.join(' ')}, ${oldKeys} old keys`,
    ...followers.map(followerText),
    `  events: ${events.join(', ')}`,
    ...(periods ? [`  ${periodsText(periods)}`] : [])
  ].join('\n')
}
