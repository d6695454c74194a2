import { bucketOf, keyBytesOf } from '../../model/key.ts'
import { answered } from '../../ops/host-questions.ts'
import type { Random } from '../../runtime/random.ts'
import { pick } from '../operator/act.ts'
import { DeadEnd } from '../operator/way-back.ts'
import { patienceMs, ProgramWorld } from '../programs/program-world.ts'
import { settle } from '../programs/settling.ts'
import type { Violation } from '../checks/violation.ts'
import { JobAudit } from './job-audit.ts'
import { JobFaults } from './job-faults.ts'
import { JobLedger } from './job-ledger.ts'
import { JobProgram } from './job-program.ts'
import { jobBucket, type JobScenario } from './job-scenario.ts'

export interface JobOutcome {
  readonly seed: number
  /** Messages handled and timers fired. */
  readonly events: number
  /** Updates that are known to be stored. */
  readonly writes: number
  /** Calls of handlers. */
  readonly calls: number
  readonly parked: number
  readonly traceHash: string
  readonly violations: readonly Violation[]
}

const restMsMax = 12_000
/** The longest pause between two writes of a program. Workers write too, since they begin their own jobs without a poll. */
const writePauseMsMax = { writer: 1_000, worker: 3_000 }
/** Probability that a fault strikes a program just when one of its puts is acknowledged. */
const strikeChance = 0.01
/** Long enough for a fence and the sweep after it. */
const stallMsMax = 25_000
const bystanders = 3

/**
 * Runs real writers and workers against a simulated cluster, and checks what is promised of jobs.
 * @param onLine gets the history as text: events, writes, calls and messages
 */
export async function runJobs(scenario: JobScenario, onLine?: (line: string) => void): Promise<JobOutcome> {
  const { seed, hosts, threads = 1, placement, periods } = scenario
  const world = new ProgramWorld({ seed, hosts, threads, placement, periods }, jobBucket, onLine)
  const ledger = new JobLedger(world, scenario)
  await world.judge(new JobRun(world, scenario, ledger).play())
  return {
    seed,
    events: world.cluster.simulation.events,
    writes: ledger.writes.filter(({ isStored }) => isStored).length,
    calls: ledger.calls.length,
    parked: ledger.parked.size,
    traceHash: world.cluster.traceHash,
    violations: world.violations
  }
}

/** The script of a run: faults under a steady load, and a quiet end. The programs race to set the bucket up. */
class JobRun {
  readonly #world: ProgramWorld
  readonly #scenario: JobScenario
  readonly #ledger: JobLedger
  readonly #dice: Random
  readonly #faults: JobFaults
  /** No fault strikes it. */
  readonly #operator: JobProgram
  readonly #audit: JobAudit
  /** The writers and workers that faults strike. */
  readonly #programs = new Set<JobProgram>()
  /** Programs whose last write has not ended. */
  readonly #writing = new Set<JobProgram>()
  #started = 0
  #isEnding = false

  constructor(world: ProgramWorld, scenario: JobScenario, ledger: JobLedger) {
    this.#world = world
    this.#scenario = scenario
    this.#ledger = ledger
    this.#dice = world.cluster.random.fork('job-run')
    this.#faults = new JobFaults(world)
    this.#operator = this.#start('operator')
    this.#audit = new JobAudit(world, this.#operator.store)
  }

  async play(): Promise<void> {
    const world = this.#world
    const { workers, events, hasKiller } = this.#scenario
    for (const host of world.hosts) world.cluster.start(host)
    await settle(world, this.#operator)
    for (let count = 0; count < workers; count++) world.spawn(this.#keepAlive('worker'))
    for (const staller of [this.#start('staller'), this.#start('staller')]) {
      world.spawn(this.#keepAlive('writer'))
      world.spawn(this.#keepWriting(staller, writePauseMsMax.writer, () => this.#stall(staller)))
    }
    world.spawn(this.#repeat(restMsMax, () => world.spawn(this.#faults.strike(pick([...this.#programs], this.#dice)))))
    world.spawn(this.#repeat(2_000, () => answered(this.#audit.checkPointers(`shared-${this.#dice.below(this.#scenario.keys)}`))))
    if (hasKiller) await this.#setKiller()
    for (const event of events) {
      await world.pause(this.#dice.next() * restMsMax)
      await this.#faults.strikeHosts(event, [...this.#programs])
    }
    await settle(world, this.#operator)
    world.say('the writes and faults end')
    this.#isEnding = true
    if (!(await world.until(() => [...this.#writing].every(({ isAlive }) => !isAlive), patienceMs)))
      throw new DeadEnd(`a write has not ended after ${patienceMs / 1000} s`)
    await world.insist('the last check', () => this.#audit.checkEnd(this.#ledger))
  }

  #start(role: string): JobProgram {
    return new JobProgram(this.#world, this.#scenario, this.#ledger, `${role}-${this.#started++}`)
  }

  /** Runs a program, and another whenever it has ended. */
  async #keepAlive(role: 'writer' | 'worker'): Promise<void> {
    const world = this.#world
    for (;;) {
      const program = this.#start(role)
      program.core.onWritten = async () => {
        if (this.#isEnding || this.#dice.next() >= strikeChance) return
        world.spawn(this.#faults.strike(program))
        await program.pause(0)
      }
      this.#programs.add(program)
      if (role === 'worker') world.spawn(program.work())
      world.spawn(this.#keepWriting(program, writePauseMsMax[role], () => program.writeAny()))
      await world.until(() => !program.isAlive, Number.POSITIVE_INFINITY, 1_000)
      this.#programs.delete(program)
    }
  }

  async #keepWriting(program: JobProgram, pauseMsMax: number, write: () => Promise<void>): Promise<void> {
    this.#writing.add(program)
    for (; !this.#isEnding; await program.pause(this.#dice.next() * pauseMsMax)) await write()
    this.#writing.delete(program)
  }

  async #repeat(pauseMsMax: number, act: () => unknown): Promise<void> {
    for (;;) {
      await this.#world.pause(this.#dice.next() * pauseMsMax)
      if (this.#isEnding) return
      await act()
    }
  }

  /** The killer and its bystanders are due together, on keys that nothing else writes. */
  async #setKiller(): Promise<void> {
    const set = (_: unknown, index: number): Promise<void> =>
      this.#operator.update(`together-${index}`, { mail: { habit: index === 0 ? 'kills' : 'steady', delayMs: 4_000 } })
    await Promise.all(Array.from({ length: 1 + bystanders }, set))
  }

  /** One update that is paused between its pointer and its commit. It has its own key, since any other write acts as a fence. */
  async #stall(staller: JobProgram): Promise<void> {
    const { name: key, core } = staller
    if (this.#dice.next() < 0.6) await staller.delete(key)
    core.onWritten = async written => {
      if (bucketOf(written) === jobBucket) return
      core.onWritten = undefined
      await staller.freeze(() => this.#whileStalled(key, keyBytesOf(written).toString()))
    }
    await staller.update(key, { mail: { habit: 'quick', delayMs: 0 } })
    await answered(this.#audit.checkPointers(key))
  }

  /** The worst moment to continue is when the pointer is gone, and the key looks as it did before. */
  async #whileStalled(key: string, pointer: string): Promise<void> {
    const hasRival = this.#dice.next() < 0.5
    if (hasRival) await this.#operator.update(key, {})
    const isOver = async (): Promise<boolean> => this.#isEnding || (await answered(this.#audit.exists(pointer))) === false
    await this.#world.until(isOver, this.#dice.next() < 0.7 ? stallMsMax : this.#dice.next() * restMsMax, 1_000)
    if (hasRival) await this.#operator.delete(key)
  }
}
