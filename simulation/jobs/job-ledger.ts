import { closedDetail } from '../../model/fault.ts'
import type { Job } from '../../api/jobs/job-options.ts'
import { isParked } from '../../model/jobs/job-pointer.ts'
import type { JobRecord, StoredJob } from '../../model/jobs/job-record.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import type { ProgramWorld } from '../programs/program-world.ts'
import type { JobScenario } from './job-scenario.ts'

/** The promises of jobs, by their numbers in docs/internals/testing.md. */
export const promised = Object.freeze({
  write: 'I47',
  end: 'I48',
  call: 'I49',
  turn: 'I50',
  bystander: 'I51',
  pointer: 'I52',
  remains: 'I53'
})

/** What a job's handler does. */
export type Habit = 'quick' | 'steady' | 'slow' | 'hangs' | 'throws-once' | 'throws' | 'writes' | 'closes' | 'kills'

/** What an update does with the job of each name. */
export type Orders = Readonly<Record<string, { readonly habit: Habit; readonly delayMs: number } | 'cancel'>>

/** One call of an update's function. Its number is the value, and the data of the jobs that it sets. */
export interface Write {
  readonly number: number
  readonly key: string
  readonly beganMs: number
  /** The write whose value it got. */
  readonly before: Write | undefined
  /** The key's jobs after it, including those that have finished. */
  readonly jobs: Map<string, SetJob>
  /** It was acknowledged, or its value or one of its jobs was seen. */
  isStored: boolean
  /** Its update was refused, or called the function again. */
  isRefused: boolean
  /** The stored write that has replaced its value. */
  next?: Write
}

interface SetJob {
  readonly title: string
  readonly write: Write
  readonly habit: Habit
  readonly dueMs: number
  readonly calls: Call[]
}

/** One call of a handler. `bystander`: another job has killed its worker. */
export interface Call {
  readonly set: SetJob
  readonly job: Job<number>
  readonly process: ClientProcess
  end?: 'returned' | 'threw' | 'bystander'
}

/** Knows what programs have asked for, and checks all that they see against it. */
export class JobLedger {
  readonly writes: Write[] = []
  readonly calls: Call[] = []
  readonly parked = new Set<SetJob>()
  /** Deletes, each with the time until which it may have taken effect. */
  readonly deletes: { readonly key: string; untilMs: number }[] = []
  readonly #world: ProgramWorld
  readonly #scenario: JobScenario

  constructor(world: ProgramWorld, scenario: JobScenario) {
    this.#world = world
    this.#scenario = scenario
  }

  get keys(): string[] {
    return [...new Set(this.writes.map(({ key }) => key))]
  }

  begin(key: string, value: number | undefined, orders: Orders): Write {
    const before = value === undefined ? undefined : this.writes[value]
    const [number, beganMs] = [this.writes.length, this.#world.nowMs]
    const write: Write = { number, key, beganMs, before, jobs: new Map(before?.jobs), isStored: false, isRefused: false }
    for (const [name, order] of Object.entries(orders)) {
      const title = `the job ${name} of write ${number}`
      if (order === 'cancel') write.jobs.delete(name)
      else write.jobs.set(name, { title, write, habit: order.habit, dueMs: beganMs + order.delayMs, calls: [] })
    }
    this.writes.push(write)
    return write
  }

  stored(write: Write): void {
    if (write.isStored) return
    write.isStored = true
    this.#checkFate(write)
    const { before, key, number } = write
    if (before === undefined) return
    if (before.next !== undefined)
      this.#world.report(promised.write, key, `writes ${before.next.number} and ${number} both replaced ${before.number}`)
    before.next = write
  }

  refused(write: Write): void {
    write.isRefused = true
    this.#checkFate(write)
  }

  /** A handler begins. */
  called(process: ClientProcess, job: Job<number>): Call {
    const set = this.writes[job.data]!.jobs.get(job.name)!
    const report = (promise: string, text: string): void => this.#world.report(promise, job.key, `${set.title} ${text}`)
    this.stored(set.write)
    // Times are stored in whole milliseconds.
    const earlyMs = Math.floor(set.dueMs - this.#world.nowMs)
    if (earlyMs > this.#scenario.skewMs) report(promised.call, `begins ${earlyMs} ms early`)
    if (this.calls.some(other => (other.job.id === job.id) !== (other.set === set)))
      report(promised.call, `has changed its id, or shares it: ${job.id}`)
    const attempt = set.calls.at(-1)?.job.attempt ?? 0
    if (job.attempt <= attempt) report(promised.call, `has attempt ${job.attempt} after ${attempt}`)
    const rival = this.calls.find(other => other.job.key === job.key && isRunning(other))
    if (rival !== undefined) report(promised.turn, `begins while ${rival.process.name} runs ${rival.set.title}`)
    const call = { set, job, process }
    this.calls.push(call)
    set.calls.push(call)
    return call
  }

  /** A handler is about to kill its worker. */
  kills(killer: Call): void {
    for (const call of this.calls)
      if (call !== killer && call.process === killer.process && isRunning(call)) call.end = 'bystander'
  }

  /** A record that was read has the jobs of its value, except those that have run to their end. */
  saw(key: string, record: JobRecord): void {
    const write = this.#writeOf(record)
    if (write !== undefined) this.stored(write)
    for (const job of record.jobs) {
      if (job.error?.includes(closedDetail) === true)
        this.#world.report(promised.bystander, key, `a close counts as a failure of the job ${job.name}`)
      const set = write?.jobs.get(job.name)
      if (set === undefined || set.write.number !== job.data)
        this.#world.report(promised.write, key, `the value ${record.value} has the job ${job.name} of write ${Number(job.data)}`)
      else if (isParked(job.pointer) && !this.parked.has(set)) this.#parks(set, job)
    }
    for (const [name, { title, calls }] of write?.jobs ?? [])
      if (!record.jobs.some(job => job.name === name) && !calls.some(({ end }) => end === 'returned'))
        this.#world.report(promised.end, key, `${title} is gone, but has not run to its end`)
  }

  /** In the end, each stored write is the key's value, or was replaced or deleted. */
  checkLast(key: string, record: JobRecord): void {
    const last = this.#writeOf(record)
    if (last?.next !== undefined) this.#world.report(promised.write, key, `write ${last.next.number} was seen, but is not stored`)
    for (const write of this.writes) {
      if (write.key !== key || !write.isStored || write.next !== undefined || write === last) continue
      if (!this.deletes.some(each => each.key === key && each.untilMs >= write.beganMs))
        this.#world.report(promised.end, key, `write ${write.number} is gone with its jobs, but was not deleted`)
    }
  }

  #writeOf({ value }: JobRecord): Write | undefined {
    return value === undefined ? undefined : this.writes[Number(value)]
  }

  #checkFate({ isStored, isRefused, key, number }: Write): void {
    if (isStored && isRefused) this.#world.report(promised.write, key, `write ${number} was refused, but has taken effect`)
  }

  #parks(set: SetJob, { attempt, error = '' }: StoredJob): void {
    const { title, write, calls } = set
    this.parked.add(set)
    if (error === '' || attempt < this.#scenario.work.attempts)
      this.#world.report(promised.end, write.key, `${title} is parked after attempt ${attempt}, with the error "${error}"`)
    if (calls.some(({ job, end }) => job.attempt === attempt && end === 'bystander'))
      this.#world.report(promised.bystander, write.key, `${title} is parked because another job killed its worker`)
  }
}

/** The signal also aborts at the time limit. */
function isRunning({ end, job, process }: Call): boolean {
  return end === undefined && !job.signal.aborted && process.isAlive && !process.isFrozen
}
