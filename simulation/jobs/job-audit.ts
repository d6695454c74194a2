import { type Bucket, rawBytes } from '../../api/client/bucket.ts'
import type { Store } from '../../api/client/store.ts'
import { recordOrValueIn } from '../../model/jobs/envelope.ts'
import { isParked } from '../../model/jobs/job-pointer.ts'
import { emptyRecord, type JobRecord, pointersOf } from '../../model/jobs/job-record.ts'
import { pointerBucketOf } from '../../model/key.ts'
import type { ProgramWorld } from '../programs/program-world.ts'
import { type JobLedger, promised } from './job-ledger.ts'
import { jobBucket } from './job-scenario.ts'

/** How long the end waits after the last call of a handler. It outlasts a lease, a fence and two sweeps. */
const silenceMsMax = 60_000
const endingMsMax = 300_000

/** Reads the stored records and pointers, without the client's code for jobs. Its methods may reject with a `StoreError`. */
export class JobAudit {
  readonly #world: ProgramWorld
  readonly #records: Bucket<Uint8Array>
  readonly #pointers: Bucket<Uint8Array, string>

  constructor(world: ProgramWorld, store: Store) {
    this.#world = world
    this.#records = store.bucket(jobBucket, { codec: rawBytes })
    this.#pointers = store.bucket(pointerBucketOf(jobBucket), { codec: rawBytes })
  }

  async exists(pointer: string): Promise<boolean> {
    return (await this.#pointers.get(pointer, { consistency: 'quorum', sloppy: false })) !== undefined
  }

  /** A pointer has to exist between two reads that name it. */
  async checkPointers(key: string): Promise<JobRecord> {
    const record = await this.#read(key)
    for (const [pointer, job] of pointersOf(record))
      if (!(await this.exists(pointer)) && pointersOf(await this.#read(key)).has(pointer))
        this.#world.report(promised.pointer, key, `the job ${job} of ${key} has lost its pointer ${pointer}`)
    return record
  }

  /** Waits until only parked jobs are left, and reports all else. */
  async checkEnd(ledger: JobLedger): Promise<void> {
    const world = this.#world
    let [calls, calledMs] = [0, world.nowMs]
    const isOver = async (): Promise<boolean> => {
      if (ledger.calls.length > calls) [calls, calledMs] = [ledger.calls.length, world.nowMs]
      if (world.nowMs - calledMs > silenceMsMax) return true
      // A read repairs replicas, which might help the workers. So it waits until they are done.
      return (await this.#listed()).every(isParked) && (await this.#remains(ledger)).length === 0
    }
    await world.until(isOver, endingMsMax, 2_000)
    for (const remainder of await this.#remains(ledger)) world.report(...remainder)
    for (const key of ledger.keys) ledger.checkLast(key, await this.checkPointers(key))
  }

  async #remains({ keys }: JobLedger): Promise<Parameters<ProgramWorld['report']>[]> {
    const remains: Parameters<ProgramWorld['report']>[] = []
    const unnamed = new Set(await this.#listed())
    for (const key of keys) {
      const { jobs, lease } = await this.#read(key)
      if (lease !== undefined) remains.push([promised.remains, key, `${key} still has a lease`])
      for (const { name, pointer } of jobs) {
        unnamed.delete(pointer)
        if (!isParked(pointer))
          remains.push([promised.end, key, `the job ${name} of ${key} has neither finished nor been parked`])
      }
    }
    for (const pointer of unnamed) remains.push([promised.remains, undefined, `the pointer ${pointer} is left without a job`])
    return remains
  }

  async #listed(): Promise<string[]> {
    const pointers: string[] = []
    for await (const { key } of this.#pointers.entries({ consistency: 'quorum' })) pointers.push(key)
    return pointers
  }

  async #read(key: string): Promise<JobRecord> {
    const found = await this.#records.get(key)
    return found === undefined ? emptyRecord : recordOrValueIn(found.value)!
  }
}
