import { SeededRandom } from '../../runtime/random.ts'
import { pick } from '../operator/act.ts'
import type { Placement } from '../../model/ring/teams.ts'

/** The promises that these runs check, by their numbers in docs/internals/testing.md. */
export const promised = Object.freeze({
  kept: 'I5',
  equal: 'I9',
  votes: 'I31',
  locks: 'I33',
  order: 'I42',
  repetition: 'I43',
  progress: 'I54',
  innocence: 'I55'
})

export type SlowFault = 'slow-disk' | 'hanging-disk' | 'all-disks' | 'late-host' | 'narrow-link'

/** One fault, which lasts or flaps. */
export interface Episode {
  readonly fault: SlowFault
  readonly isFlapping: boolean
  /** Whether large values are written meanwhile. They fill the memory of a host whose disk hangs, or a narrow link. */
  readonly isLoaded: boolean
}

/** Plain data: all that a seed decides before its run begins. */
export interface SlowScenario {
  readonly seed: number
  /** Default `teams`. */
  readonly placement?: Placement | undefined
  /** In each datacenter. */
  readonly hosts: number
  readonly datacenters: number
  readonly threads: number
  /** What further clients compete for. */
  readonly rivalry: 'keys' | 'locks'
  readonly episodes: readonly Episode[]
  /** What becomes of the ill host in the end. Unless it stays, its disk is slow meanwhile. */
  readonly ending: 'stay' | 'leave' | 'replace'
}

const hostFaults: readonly SlowFault[] = ['slow-disk', 'slow-disk', 'hanging-disk', 'hanging-disk', 'late-host', 'all-disks']

export function drawSlowScenario(seed: number): SlowScenario {
  const dice = new SeededRandom(seed).fork('slow-hosts')
  const datacenters = pick([1, 1, 2], dice)
  const hosts = datacenters === 1 ? pick([3, 3, 4], dice) : 3
  const drawEpisode = (): Episode => {
    const fault = datacenters > 1 && dice.next() < 0.4 ? 'narrow-link' : pick(hostFaults, dice)
    return { fault, isFlapping: dice.next() < 0.35, isLoaded: fault === 'narrow-link' || dice.next() < 0.3 }
  }
  return {
    seed,
    hosts,
    datacenters,
    threads: pick([1, 1, 2], dice),
    rivalry: pick(['keys', 'keys', 'locks'] as const, dice),
    episodes: Array.from({ length: datacenters === 1 ? pick([1, 2], dice) : 1 }, drawEpisode),
    ending: pick(['stay', 'stay', 'replace', hosts > 3 ? 'leave' : 'stay'] as const, dice)
  }
}

/** The scenario in a few lines, for people. */
export function slowScenarioText({ seed, episodes, ...sizes }: SlowScenario): string {
  const settings = Object.entries(sizes).map(([name, value]) => `${name}=${value}`)
  const faults = episodes.map(each => `${each.isFlapping ? 'flapping ' : ''}${each.fault}${each.isLoaded ? ' under load' : ''}`)
  return `seed ${seed}: ${settings.join(' ')}\n  faults: ${faults.join(', ')}`
}
