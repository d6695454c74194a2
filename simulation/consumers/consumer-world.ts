import { ProgramWorld } from '../programs/program-world.ts'
import { type ConsumerScenario, heals } from './consumer-scenario.ts'

export const followedBucket = 'followed'

/** The promises to consumers, by their numbers in docs/internals/testing.md. */
export const promised = Object.freeze({ copy: 'I40', gap: 'I41', order: 'I42', repetition: 'I43', delay: 'I44', behind: 'I45' })

/** Time after the cluster has settled until all consumers have found their host again. */
export const reconnectMs = 10_000

const healAfterMs = 20_000

/** The world of consumers, with the events that excuse them. */
export class ConsumerWorld extends ProgramWorld {
  readonly scenario: ConsumerScenario
  /** Since when all hosts are up and the ring is settled; infinite during an event of the cluster. */
  calmSinceMs = 0
  /** How often a host has ended or joined, or a network split began or ended. */
  hostEvents = 0
  /** Until when a loss of all replicas of some keys has an effect; infinite until the cluster has settled. */
  replicasLostUntilMs = Number.NEGATIVE_INFINITY
  /** What the run asks of all consumers. When it is `steady` or `ending`, they drop their habits. */
  phase: 'usual' | 'quick' | 'rush' | 'away' | 'stalled' | 'steady' | 'ending' = 'usual'

  /** @param onLine gets the history as text */
  constructor(scenario: ConsumerScenario, onLine?: (line: string) => void) {
    const { seed, hosts, threads, placement, periods } = scenario
    super({ seed, hosts, threads, placement, periods, ...(heals(scenario) && { healAfterMs }) }, followedBucket, onLine)
    this.scenario = scenario
  }

  get isLosingReplicas(): boolean {
    return this.replicasLostUntilMs === Number.POSITIVE_INFINITY
  }

  get allowsHabits(): boolean {
    return this.phase !== 'steady' && this.phase !== 'ending'
  }
}
