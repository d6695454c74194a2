import { setImmediate as promisesContinued } from 'node:timers/promises'
import { StoreError } from '../../api/requests/errors.ts'
import { BrokenInvariant } from '../../model/assertion.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import { type Clock, pause } from '../../runtime/time/clock.ts'
import { DeadEnd } from '../operator/way-back.ts'
import { SimulatedCluster, type SimulationOptions } from '../cluster/simulated-cluster.ts'
import { NeverRests } from '../simulation.ts'
import { TraceLog } from '../trace-log.ts'
import { type Violation, violationsMax } from '../checks/violation.ts'

/** Far more than a run takes. */
const eventsMax = 20_000_000
/** Quicker than the product's, so that a purge takes little virtual time. */
const floors = Object.freeze({ roundMs: 5_000, pauseMsMax: 20_000 })
/** How long the script waits for the cluster. */
export const patienceMs = 240_000

/**
 * A simulated cluster with programs around it. Programs use promises, which continue after each event that has reached a program,
 * while virtual time stands still. So a seed has one history.
 */
export class ProgramWorld {
  readonly cluster: SimulatedCluster
  /** For the script of the run, which never dies. */
  readonly clock: Clock
  readonly violations: Violation[] = []
  /** Machines that are gone for good. */
  readonly lost = new Set<string>()
  readonly #bucket: string
  readonly #onLine: ((line: string) => void) | undefined
  #hasReachedProgram = true
  #failure: { readonly error: unknown } | undefined

  /**
   * @param bucket that of the keys in violations
   * @param onLine gets the history as text
   */
  constructor(options: SimulationOptions, bucket: string, onLine?: (line: string) => void) {
    this.#bucket = bucket
    this.#onLine = onLine
    this.cluster = new SimulatedCluster({ partitions: 8, weather: { delayMinMs: 0.2, delayMaxMs: 2 }, floors, ...options })
    if (onLine !== undefined) this.cluster.simulation.watch(new TraceLog(onLine).onMessage)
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

  /** Repeats an idempotent call until it succeeds. @throws {DeadEnd} */
  async insist<T>(what: string, call: () => Promise<T>): Promise<T> {
    for (const endMs = this.nowMs + patienceMs; ; await this.pause(1_000)) {
      try {
        return await call()
      } catch (error) {
        if (!(error instanceof StoreError)) throw error
        if (this.nowMs >= endMs) throw new DeadEnd(`${what} still fails after ${patienceMs / 1000} s: ${error.message}`)
      }
    }
  }

  /** Adds a line to the history. */
  say(text: string): void {
    this.cluster.simulation.note(text)
    this.#onLine?.(`${(this.nowMs / 1000).toFixed(6).padStart(12)} s ==== ${text}`)
  }

  /** Keeps the first few violations of each invariant, so that one fault does not hide the others. */
  report(invariant: string, name: string | undefined, text: string): void {
    if (this.violations.filter(each => each.invariant === invariant).length >= violationsMax / 10) return
    const key: Key | undefined = name === undefined ? undefined : keyOfText(this.#bucket, name)
    this.violations.push({ invariant, atMs: this.nowMs, key, text })
    this.say(`${invariant}: ${text}`)
  }

  /** Runs work beside the script. If it rejects, the run fails. */
  spawn(work: Promise<unknown>): void {
    work.catch((error: unknown) => (this.#failure ??= { error }))
  }

  /** As `run`, but dead ends, broken assertions and crashes become violations. */
  async judge(script: Promise<void>): Promise<void> {
    try {
      await this.run(script)
    } catch (error) {
      if (error instanceof DeadEnd) this.report('I38', undefined, error.message)
      else if (error instanceof NeverRests) this.report('it comes to rest', undefined, error.message)
      else if (error instanceof BrokenInvariant) this.report('assertions hold', undefined, error.message)
      else throw error
    }
    for (const { actor, error } of this.cluster.crashes) this.report('no actor crashes', undefined, `${actor} crashed: ${error}`)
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
