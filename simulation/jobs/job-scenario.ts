import { SeededRandom } from '../../runtime/random.ts'
import { pick, shuffled } from '../operator/act.ts'
import type { Periods } from '../../actors/ring/periods.ts'
import { drawPeriods, periodsText } from '../drawn-periods.ts'
import type { Placement } from '../../model/ring/teams.ts'

export const jobBucket = 'orders'

const hostEvents = ['kill', 'power', 'pause', 'partition', 'loss', 'join'] as const
export type HostEvent = (typeof hostEvents)[number]

/** Plain data: all that a seed decides before its run begins. */
export interface JobScenario {
  readonly seed: number
  /** Default `teams`. */
  readonly placement?: Placement | undefined
  /** Periods of background work; omitted: those of `ProgramWorld`. */
  readonly periods?: Periods
  readonly hosts: number
  /** Data threads of each host; omitted: 1. */
  readonly threads?: number
  readonly workers: number
  /** Number of keys that all programs write. */
  readonly keys: number
  /** The most by which the wall clocks of two programs differ. */
  readonly skewMs: number
  readonly work: { readonly concurrency: number; readonly attempts: number; readonly handlerTimeoutMs: number }
  /** Whether one job kills every worker that runs it. */
  readonly hasKiller: boolean
  readonly events: readonly HostEvent[]
}

const eventsPerRun = 3

export function drawJobScenario(seed: number): JobScenario {
  const dice = new SeededRandom(seed).fork('jobs')
  return {
    seed,
    periods: drawPeriods(seed),
    hosts: pick([1, 3, 3, 3, 4], dice),
    workers: pick([1, 2, 2, 3], dice),
    keys: pick([1, 2, 4], dice),
    skewMs: pick([0, 0, 800], dice),
    work: {
      concurrency: pick([2, 8, 16], dice),
      attempts: pick([1, 2, 3, 4], dice),
      handlerTimeoutMs: pick([4_000, 16_000], dice)
    },
    hasKiller: dice.next() < 0.5,
    events: shuffled(hostEvents, dice).slice(0, eventsPerRun)
  }
}

/** The scenario in a few lines, for people. */
export function jobScenarioText({ seed, work, events, periods, ...sizes }: JobScenario): string {
  const settings = Object.entries({ ...sizes, ...work }).map(([name, value]) => `${name}=${value}`)
  const lines = [
    `seed ${seed}: ${settings.join(' ')}`,
    `events: ${events.join(', ')}`,
    ...(periods ? [periodsText(periods)] : [])
  ]
  return lines.join('\n  ')
}
