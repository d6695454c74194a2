import { hostsOfAll } from '../../actors/ring/ring-view.ts'
import { wireOfAll, wireOfJobs } from '../../model/wire-version.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import { Bucket, rawBytes } from '../client/bucket.ts'
import type { BucketPorts } from '../client/bucket-ports.ts'
import { asRefusal, badRequest, errorOf, Forbidden } from '../requests/errors.ts'
import { JobRecords, NotSetUp, type RecordPorts, type KnownRecord } from './job-records.ts'
import type { JobTurns } from './job-turns.ts'
import { OvertakenJobs } from './overtaken-jobs.ts'
import type { RetryTurns } from './retry-turns.ts'

/** What the jobs of a store need from it. */
export interface JobPorts extends BucketPorts, RecordPorts {
  /** For polls, leases and time limits. */
  readonly clock: Clock
  /** For the times of jobs. A test store's advance stops at each of its timers. */
  readonly dueClock: Clock
  readonly turns: JobTurns
  /** Aborts when the store is closed. */
  readonly closed: AbortSignal
  /** Keeps the process alive until the work has ended. A close waits for it, for a limited time. */
  keepAlive(work: Promise<void>): Promise<void>
}

/** A worker of the same store, which learns of commits without a poll. */
export interface NearWorker {
  readonly hasRoom: boolean
  readonly retries: Pick<RetryTurns, 'hasFailed' | 'sawRival'>
  handles(job: string): boolean
  offer(pointer: string, key: string, name: string, known: KnownRecord): void
  forget(pointer: string): void
}

/** What the writers and workers of one store share for one bucket. */
export class JobSite {
  readonly ports: JobPorts
  /** For the bookkeeping of workers. */
  readonly records: JobRecords
  /** For a program's own reads and writes, to which all limits apply. */
  readonly updates: JobRecords
  readonly workers = new Set<NearWorker>()
  /** Keys that a worker is busy with, each with what waits for the end of that. */
  readonly busyKeys = new Map<string, (() => void)[]>()
  readonly overtaken = new OvertakenJobs()
  /** Undefined until it has begun, and after it has failed. */
  #setUp: Promise<void> | undefined

  constructor(bucket: string, ports: JobPorts) {
    this.ports = ports
    this.records = new JobRecords(bucket, ports, 'bookkeeping')
    this.updates = new JobRecords(bucket, ports)
    for (const records of [this.records, this.updates])
      records.onCommit = (key, after, displaced) => this.#tellWorkers(key, after, displaced)
  }

  /** Sets the bucket up before the work, and again if the work finds that it was dropped. @throws {StoreError} */
  async whenSetUp<T>(work: () => Promise<T>): Promise<T> {
    for (let isFirst = true; ; isFirst = false) {
      const setUp = (this.#setUp ??= this.#configure().catch(asRefusal))
      await setUp
      try {
        return await work()
      } catch (error) {
        if (!(error instanceof NotSetUp && isFirst)) throw error
        if (this.#setUp === setUp) this.#setUp = undefined
      }
    }
  }

  async #configure(): Promise<void> {
    const bucket = new Bucket(this.records.bucket, this.ports, rawBytes, undefined)
    try {
      const { jobs, type = 'plain' } = await bucket.properties()
      if (jobs === 'on') return
      if (type !== 'plain' && type !== 'consistent')
        throw badRequest(`the bucket ${bucket.name} is for values of type ${type}, which cannot have jobs: use another bucket`)
      await bucket.configure({ type: 'consistent', jobs: 'on' }).catch(async (error: unknown) => {
        // Another program may have done the same, and has written its first keys.
        if ((await bucket.properties()).jobs !== 'on') throw this.#explained(error)
      })
    } catch (error) {
      this.#setUp = undefined
      throw error
    }
  }

  #explained(error: unknown): unknown {
    const { view } = this.ports.core
    if (view !== undefined && wireOfAll(hostsOfAll(view)) < wireOfJobs)
      return badRequest('some hosts run a release that does not support jobs: upgrade all hosts first')
    if (!(error instanceof Forbidden)) return error
    const { bucket } = this.records
    const detail = `the bucket ${bucket} is not set up for jobs: ask an operator to run carillon bucket set ${bucket} type=consistent jobs=on`
    return errorOf({ ...error.fault, detail })
  }

  #tellWorkers(key: string, after: KnownRecord, displaced: readonly string[]): void {
    if (this.workers.size === 0) return
    for (const worker of this.workers) for (const pointer of displaced) worker.forget(pointer)
    for (const { name, pointer, id } of after.record.jobs) {
      if (pointer === after.record.lease?.pointer) continue
      const able = [...this.workers].filter(worker => worker.handles(name))
      const untried = able.filter(({ retries }) => !retries.hasFailed(id))
      if (untried.length > 0) for (const { retries } of able) if (retries.hasFailed(id)) retries.sawRival(name)
      const preferred = untried.length > 0 ? untried : able
      const chosen = preferred.find(({ hasRoom }) => hasRoom) ?? preferred[0]
      chosen?.offer(pointer, key, name, after)
    }
  }
}
