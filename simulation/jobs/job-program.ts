import { StoreError } from '../../api/requests/errors.ts'
import { readingOf } from '../../api/client/values/found.ts'
import { recordOrValueIn } from '../../model/jobs/envelope.ts'
import type { JobBucket } from '../../api/jobs/job-bucket.ts'
import type { Job } from '../../api/jobs/job-options.ts'
import { bucketOf, keyBytesOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { answered } from '../../ops/host-questions.ts'
import { pause } from '../../runtime/time/clock.ts'
import { pick, shuffled } from '../operator/act.ts'
import { ClientProcess } from '../programs/client-process.ts'
import type { ProgramWorld } from '../programs/program-world.ts'
import { type Call, type Habit, type JobLedger, type Orders, promised, type Write } from './job-ledger.ts'
import { jobBucket, type JobScenario } from './job-scenario.ts'

type Fate = 'stored' | 'refused' | 'indeterminate'

const jobNames = ['mail', 'bill', 'ship']
const oddHabits: readonly Habit[] = [
  'steady',
  'slow',
  'slow',
  'hangs',
  'throws-once',
  'throws-once',
  'throws',
  'writes',
  'closes'
]
const delayMsMax = 12_000
/** A steady job takes this long, and a killer strikes halfway. */
const steadyMs = 1_500

/** A process that writes values with jobs, and may run them. It tells the ledger all that it does and sees. */
export class JobProgram extends ClientProcess {
  readonly #world: ProgramWorld
  readonly #scenario: JobScenario
  readonly #ledger: JobLedger
  readonly #bucket: JobBucket<number, Record<string, number>> = this.store.withJobs(jobBucket)
  readonly #plain = this.store.bucket(jobBucket)

  constructor(world: ProgramWorld, scenario: JobScenario, ledger: JobLedger, name: string) {
    super(world, name, world.cluster.random.fork(`skew/${name}`).next() * scenario.skewMs)
    this.#world = world
    this.#scenario = scenario
    this.#ledger = ledger
    this.core.onGot = (key, got) => {
      if (bucketOf(key) !== jobBucket) return
      for (const { value } of readingOf(got, this.clock.wallMs()).versions)
        ledger.saw(keyBytesOf(key).toString(), recordOrValueIn(value)!)
    }
  }

  /** Most writes go to the shared keys. The others get a key of their own, where nothing replaces their jobs. */
  writeAny(): Promise<void> {
    const { dice } = this
    if (dice.next() < 0.1) return this.update(`single-${this.#ledger.writes.length}`, this.#drawOrders())
    if (dice.next() < 0.04) return this.#setBlindly(`blind-${this.name}-${this.#ledger.writes.length}`)
    const key = `shared-${dice.below(this.#scenario.keys)}`
    if (dice.next() < 0.2) return this.#writePlainly(key)
    return dice.next() < 0.15 ? this.delete(key) : this.update(key, this.#drawOrders())
  }

  async update(key: string, orders: Orders): Promise<void> {
    const ledger = this.#ledger
    let write: Write | undefined
    const updating = this.#bucket.update(key, async (value, jobs) => {
      if (write !== undefined) ledger.refused(write)
      const { number } = (write = ledger.begin(key, value, orders))
      this.#say(`write ${number} of ${key} follows ${value}: ${JSON.stringify(orders)}`)
      for (const [name, order] of Object.entries(orders)) {
        if (order === 'cancel') jobs.cancel(name)
        else if (number % 2 === 0) jobs.set(name, number, { delay: order.delayMs / 1_000 })
        else jobs.set(name, number, { at: this.store.wallMs() + order.delayMs })
      }
      // A slow function meets other writers.
      if (this.dice.next() < 0.3) await this.pause(this.dice.next() * 500)
      return number
    })
    const fate = await fateOf(updating)
    if (write !== undefined) this.#ended(write, fate)
  }

  #ended(write: Write, fate: Fate): void {
    this.#say(`write ${write.number} is ${fate}`)
    if (fate !== 'indeterminate') this.#ledger[fate](write)
  }

  /** What a program does that knows nothing of jobs. It waits for a value, since an earlier write would keep the bucket plain. */
  async #writePlainly(key: string): Promise<void> {
    const found = await answered(this.#bucket.get(key))
    if (found === undefined) return
    const kind = pick(['put', 'put', 'put', 'delete', 'clear'], this.dice)
    if (kind === 'delete') return this.delete(key, () => this.#plain.delete(key))
    if (kind === 'clear') return this.#clear(key, found.value)
    const write = this.#ledger.begin(key, found.value, {})
    this.#ended(write, await fateOf(this.#plain.put(key, write.number, { ifMatch: found.etag })))
  }

  /** A write without a condition, beside the key's worker. Nothing else writes the key, so the ledger knows what it replaces. */
  async #setBlindly(key: string): Promise<void> {
    await this.update(key, { mail: { habit: 'throws-once', delayMs: 0 } })
    const found = await answered(this.#bucket.get(key))
    if (found === undefined) return
    const write = this.#ledger.begin(key, found.value, {})
    this.#ended(write, await fateOf(this.#plain.set(key, write.number)))
  }

  /** @param key no other key begins with it */
  async #clear(key: string, value: number): Promise<void> {
    const effect = { key, untilMs: Number.POSITIVE_INFINITY }
    this.#ledger.deletes.push(effect)
    const fate = await fateOf(this.#plain.clear({ prefix: key }))
    this.#say(`the clear of ${key} is ${fate}`)
    if (fate !== 'stored') return
    effect.untilMs = this.#world.nowMs
    if ((await answered(this.#bucket.get(key)))?.value === value)
      this.#world.report(promised.write, key, `write ${value} has outlasted a clear`)
  }

  async delete(key: string, remove: () => Promise<unknown> = () => this.#bucket.delete(key)): Promise<void> {
    const effect = { key, untilMs: Number.POSITIVE_INFINITY }
    this.#ledger.deletes.push(effect)
    const fate = await fateOf(remove())
    this.#say(`the delete of ${key} is ${fate}`)
    if (fate !== 'indeterminate') effect.untilMs = fate === 'stored' ? this.#world.nowMs : Number.NEGATIVE_INFINITY
  }

  /** Runs jobs for as long as the process lives. */
  async work(): Promise<void> {
    const handlers = Object.fromEntries(jobNames.map(name => [name, (job: Job<number>) => this.#handle(job)]))
    const onError = (error: unknown): void => this.#say(String(error))
    try {
      await this.#bucket.work(handlers, { onError, ...this.#scenario.work })
    } catch (error) {
      this.#world.report(promised.end, undefined, `${this.name} has stopped working: ${String(error)}`)
    }
  }

  override kill(): void {
    this.#say('ends')
    super.kill()
  }

  #drawOrders(): Orders {
    const { dice } = this
    const draw = (): Orders[string] => ({
      habit: dice.next() < 0.7 ? 'quick' : pick(oddHabits, dice),
      delayMs: dice.next() < 0.6 ? 0 : delayMsMax * dice.next() ** 2
    })
    const names = shuffled(jobNames, dice).slice(0, pick([0, 1, 1, 1, 2], dice))
    return Object.fromEntries(names.map(name => [name, dice.next() < 0.2 ? 'cancel' : draw()]))
  }

  async #handle(job: Job<number>): Promise<void> {
    // Promises still continue in the moment of a kill.
    if (!this.isAlive) return forEver()
    const call = this.#ledger.called(this, job)
    this.#say(`${call.set.title} begins attempt ${job.attempt}`)
    try {
      await this.#follow(call)
      call.end ??= 'returned'
    } finally {
      call.end ??= 'threw'
      this.#say(`${call.set.title} ${call.end}`)
    }
  }

  async #follow(call: Call): Promise<void> {
    const { key, attempt } = call.job
    const { habit } = call.set
    await this.pause(habit === 'steady' ? steadyMs : habit === 'kills' ? steadyMs / 2 : this.dice.next() * 50)
    if (habit === 'throws' || (habit === 'throws-once' && attempt === 1)) throw new Error('the handler has failed')
    if (habit === 'hangs' && attempt === 1) await forEver()
    if (habit === 'writes') await this.update(key, { [call.job.name]: { habit: 'quick', delayMs: 0 } })
    // A deployment. The process outlives its store, and so may its handlers.
    if (habit === 'closes' && attempt === 1)
      this.#world.spawn(
        this.store
          .close()
          .then(() => this.pause(this.dice.next() * steadyMs))
          .then(() => this.kill())
      )
    if ((habit === 'slow' || habit === 'closes') && attempt === 1) {
      const obeyed = this.dice.next() < 0.5 ? call.job.signal : undefined
      await pause(this.clock, this.dice.next() * 1.5 * limits.jobLeaseMs, obeyed)
      obeyed?.throwIfAborted()
    }
    if (habit === 'kills') {
      this.#ledger.kills(call)
      this.kill()
      await forEver()
    }
  }

  #say(text: string): void {
    this.#world.say(`${this.name}: ${text}`)
  }
}

function forEver(): Promise<void> {
  return new Promise(() => {})
}

async function fateOf(write: Promise<unknown>): Promise<Fate> {
  try {
    await write
    return 'stored'
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return error.outcome === 'indeterminate' ? 'indeterminate' : 'refused'
  }
}
