import { periodDefaults, type Periods } from '../../actors/ring/periods.ts'
import type { Placement } from '../../model/ring/teams.ts'
import { SeededRandom } from '../../runtime/random.ts'
import { periodsText } from '../drawn-periods.ts'
import { pick } from '../operator/act.ts'

/** Plain data: all that a seed decides before its run begins. */
export interface OutageScenario {
  readonly seed: number
  /** Default `teams`. */
  readonly placement?: Placement | undefined
  readonly periods: Periods
  /** Data threads of each host. */
  readonly threads: number
  readonly hasZones: boolean
  /** The host that stays away. */
  readonly absent: string
  readonly how: 'kill' | 'power' | 'pause' | 'cut'
  readonly healAfterMs: number
  /** What keeps the cluster from healing to two: a survivor without the setting, or a bucket with that w. */
  readonly obstacle: 'none' | 'setting' | 'w=1' | 'w=3'
  /**
   * When the host returns. `early`: just after the healing has begun or, with an obstacle, once the disks are full. `late`:
   * after two hosts have taken a disk's size. With an obstacle, an operator has then removed it, and it comes with an empty disk.
   */
  readonly returns: 'early' | 'late'
  /** What strikes as the removal begins, and again as the host returns. */
  readonly blow: 'none' | 'restart' | 'loss'
  readonly diskBytes: number
}

/** The load fills it in about a minute, so the healing has half a minute. Live values take a tenth of it. */
const smallDiskBytes = 800_000
/** The check of a transfer waits 30 s for a lost reply, which alone is that half minute. */
const lossyDiskBytes = 1_400_000

export function drawOutageScenario(seed: number): OutageScenario {
  const dice = new SeededRandom(seed).fork('outages')
  const roundMs = 1_500 + dice.below(3_000)
  const drawn: Omit<OutageScenario, 'diskBytes'> = {
    seed,
    periods: {
      ...periodDefaults,
      floors: { roundMs, pauseMsMax: 3 * roundMs },
      eraserMs: 1_000 + dice.below(2_000),
      graceMs: 500 + dice.below(2_000)
    },
    threads: 1,
    hasZones: dice.next() < 0.5,
    absent: pick(['h1', 'h2', 'h3'], dice),
    how: pick(['kill', 'power', 'pause', 'cut', 'cut'] as const, dice),
    healAfterMs: 1_000 + dice.below(12_000),
    obstacle: dice.next() < 0.7 ? 'none' : pick(['setting', 'w=1', 'w=3'] as const, dice),
    returns: dice.next() < 0.4 ? 'early' : 'late',
    blow: pick(['none', 'restart', 'restart', 'loss'] as const, dice)
  }
  return { ...drawn, diskBytes: drawn.blow === 'loss' ? lossyDiskBytes : smallDiskBytes }
}

/** The scenario in a few lines, for people. */
export function outageScenarioText({ seed, periods, ...drawn }: OutageScenario): string {
  const settings = Object.entries(drawn).map(([name, value]) => `${name}=${value}`)
  return `seed ${seed}: ${settings.join(' ')}\n  ${periodsText(periods)}`
}
