import { setImmediate as promisesContinued } from 'node:timers/promises'
import { type Key, keyOfText } from '../../model/key.ts'
import { type Clock, pause } from '../../runtime/time/clock.ts'
import { SimulatedCluster } from '../simulated-cluster.ts'
import { NeverRests } from '../simulation.ts'
import { type Violation, violationsMax } from '../violation.ts'
import type { ConsumerScenario } from './consumer-scenario.ts'

export const followedBucket = 'followed'

/** The promises to consumers, by their numbers in docs/testing.md. */
export const promised = Object.freeze({ copy: 'I40', gap: 'I41', order: 'I42', repetition: 'I43', delay: 'I44', behind: 'I45' })

/** Time after the cluster has settled until all consumers have found their host again. */
export const reconnectMs = 10_000

/** Far more than a run takes. */
const eventsMax = 20_000_000
/** Quicker than the product's, so that a purge takes little virtual time. */
const floors = Object.freeze({ roundMs: 5_000, pauseMsMax: 20_000 })
const healAfterMs = 20_000

/**
 * A simulated cluster with programs around it. Programs use promises, which continue after each event that has reached a program,
 * while virtual time stands still. So a seed has one history.
 */
export class ConsumerWorld {
  readonly scenario: ConsumerScenario
  readonly cluster: SimulatedCluster
  /** For the script of the run, which never dies. */
  readonly clock: Clock
  readonly violations: Violation[] = []
  /** Machines that are gone for good. */
  readonly lost = new Set<string>()
  /** Since when all hosts are up and the ring is settled; infinite during an event of the cluster. */
  calmSinceMs = 0
  /** How often a host has ended or joined, or a network split began or ended. */
  hostEvents = 0
  /** Until when the last split of the network has an effect. */
  splitUntilMs = Number.NEGATIVE_INFINITY
  /** Whether a host's disk is gone for good. */
  hasLostDisk = false
  /** Whether all replicas of some keys were lost. */
  hasLostReplicas = false
  /** What the run asks of all consumers. When it is `ending`, they drop their habits. */
  phase: 'usual' | 'quick' | 'rush' | 'away' | 'stalled' | 'ending' = 'usual'
  readonly #onLine: ((line: string) => void) | undefined
  #hasReachedProgram = true
  #failure: { readonly error: unknown } | undefined

  /** @param onLine gets the history as text */
  constructor(scenario: ConsumerScenario, onLine?: (line: string) => void) {
    const { seed, hosts, threads, events } = scenario
    this.scenario = scenario
    this.#onLine = onLine
    const healing = events.includes('heal') ? { healAfterMs } : {}
    const weather = { delayMinMs: 0.2, delayMaxMs: 2 }
    this.cluster = new SimulatedCluster({ seed, hosts, threads, partitions: 8, weather, floors, ...healing })
    this.clock = this.clockOf(this.cluster.clock.host('script'))
  }

  get nowMs(): number {
    return this.clock.now()
  }

  /** Names of the hosts that should serve. */
  get hosts(): string[] {
    return this.cluster.present.map(({ name }) => name).filter(name => !this.lost.has(name))
  }

  get running(): string[] {
    return this.hosts.filter(name => this.cluster.machine(name).isRunning)
  }

  /** Lets promises continue after the present event. */
  readonly reachedProgram = (): void => void (this.#hasReachedProgram = true)

  /** A clock for a program: promises continue after each of its timers. */
  clockOf(clock: Clock): Clock {
    const noted = (run: () => void) => (): void => {
      this.reachedProgram()
      run()
    }
    return {
      now: () => clock.now(),
      wallMs: () => clock.wallMs(),
      after: (ms, run) => clock.after(ms, noted(run)),
      defer: run => clock.defer(noted(run))
    }
  }

  pause(ms: number): Promise<void> {
    return pause(this.clock, ms)
  }

  /** @returns whether the condition held in time */
  async until(holds: () => boolean | Promise<boolean>, withinMs: number, everyMs = 500): Promise<boolean> {
    for (const endMs = this.nowMs + withinMs; !(await holds()); await this.pause(everyMs)) if (this.nowMs >= endMs) return false
    return true
  }

  /** Adds a line to the history. */
  say(text: string): void {
    this.cluster.simulation.note(text)
    this.#onLine?.(`${(this.nowMs / 1000).toFixed(6).padStart(12)} s ==== ${text}`)
  }

  /** Keeps the first few violations of each invariant, so that one fault does not hide the others. */
  report(invariant: string, name: string | undefined, text: string): void {
    if (this.violations.filter(each => each.invariant === invariant).length >= violationsMax / 10) return
    const key: Key | undefined = name === undefined ? undefined : keyOfText(followedBucket, name)
    this.violations.push({ invariant, atMs: this.nowMs, key, text })
    this.say(`${invariant}: ${text}`)
  }

  /** Runs work beside the script. If it rejects, the run fails. */
  spawn(work: Promise<unknown>): void {
    work.catch((error: unknown) => (this.#failure ??= { error }))
  }

  /** Makes time pass until the script has ended. @throws what the script, spawned work or an assertion threw */
  async run(script: Promise<void>): Promise<void> {
    const { clock } = this.cluster
    const state = { isOver: false }
    this.spawn(script.then(() => (state.isOver = true)))
    for (;;) {
      if (this.#hasReachedProgram) await promisesContinued()
      this.#hasReachedProgram = false
      if (this.#failure !== undefined) throw this.#failure.error
      if (state.isOver) return
      if (!clock.step() || clock.events > eventsMax)
        throw new NeverRests(`the run has not ended after ${clock.events} messages and timers, at ${clock.now()} ms`)
    }
  }
}
