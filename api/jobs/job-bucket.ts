import { deleted, emptyRecord, type JobRecord, lacksValue, type JobState, updated } from '../../model/jobs/job-record.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { abortable, type CallOptions, checkAbort } from '../requests/abort.ts'
import { Bucket, rawBytes } from '../client/bucket.ts'
import type { KeysOptions } from '../client/bucket-ports.ts'
import { ChangeFeed, type ChangesOptions } from '../client/feeds/change-feed.ts'
import { badRequest } from '../requests/errors.ts'
import { type Found, storedOf } from '../client/values/found.ts'
import type { KeyLine } from '../client/calls/key-line.ts'
import { checkedListing, type Entry } from '../client/calls/listed-keys.ts'
import { bad, checkNames, ifMatchOf, type ReadOptions, timeoutOf, wholeNumber } from '../client/operation-options.ts'
import { keyIn } from '../client/values/store-key.ts'
import { updateAttemptsDefault, updateAttemptsMax, type Updated, type UpdatedBy } from '../client/calls/update.ts'
import { anyValue } from '../client/values/value-codec.ts'
import { mayRound } from '../json-numbers.ts'
import { jsonType } from '../json-value.ts'
import { recordOrValueIn } from '../../model/jobs/envelope.ts'
import { delayIn } from '../../model/unix-time.ts'
import { checkMatch, fitting, statusesOf } from './job-checks.ts'
import { delaysOf, type JobChanges, type JobHandlers, JobOrders, jsonOf, type WorkOptions, workTermsOf } from './job-options.ts'
import { type Committed, type Edit, misfitError } from './job-records.ts'
import type { JobSite } from './job-site.ts'
import { JobWorker } from './job-worker.ts'
import { ValueFilter } from './value-filter.ts'
import { checkSeconds } from '../client/duration-warnings.ts'

export interface JobUpdateOptions extends CallOptions {
  /** Most attempts to read and write; default 64. */
  readonly attempts?: number | undefined
}

export interface JobDeleteOptions extends JobUpdateOptions {
  /** The `etag` of a read. It also changes whenever a worker claims, renews or ends a job of the key. */
  readonly ifMatch?: string | undefined
}

/** A job as it is stored. */
export interface JobStatus<Data = unknown, Name extends string = string> {
  readonly name: Name
  readonly data: Data
  readonly id: string
  readonly state: JobState
  /** When it is due, or was parked, in milliseconds since 1970. */
  readonly dueMs: number
  /** Number of attempts that have begun. */
  readonly attempt: number
  /** Why the last attempt failed. */
  readonly error: string | undefined
}

const optionNames = ['attempts', 'timeoutMs', 'signal']

type StatusOf<Jobs> = { [Name in keyof Jobs & string]: JobStatus<Jobs[Name], Name> }[keyof Jobs & string]
type JobChange<Value, Jobs> = (value: Value | undefined, jobs: JobChanges<Jobs>) => Value | undefined | Promise<Value | undefined>

/**
 * Values with jobs. A job exists if and only if its write does, and it runs at least once, not before its time.
 * @typeParam Jobs maps the name of each job to the type of its data
 * @see docs/jobs.md
 */
export class JobBucket<Value = unknown, Jobs = Record<string, unknown>> {
  readonly name: string
  readonly #site: JobSite
  readonly #records: Bucket<Uint8Array>

  /** @internal created by `Store.withJobs` */
  constructor(site: JobSite) {
    this.name = site.records.bucket
    this.#site = site
    this.#records = new Bucket(this.name, site.ports, rawBytes, undefined)
  }

  /** @returns undefined if the key has no value @throws {StoreError} */
  async get(key: string, options?: ReadOptions): Promise<Found<Value> | undefined> {
    const found = await this.#records.get(key, options)
    return this.#unwrapped(this.#recordIn(key, found), found)
  }

  /** The keys in the order of their bytes, each with what `get` returns for it. @throws {StoreError} */
  entries(options: Omit<KeysOptions, 'keysAs'> = {}): AsyncIterable<Entry<Value>> {
    return this.#entries(checkedListing(options))
  }

  /** As `Bucket.changes`, with the values. It leaves out a change if it knows that the same value was handled last. */
  changes(options: ChangesOptions = {}): ChangeFeed<Value, string> {
    const filter = new ValueFilter<Value>(this.#site, ({ key, siblings }) => this.#recordIn(key, siblings[0]))
    return new ChangeFeed(this.#site.ports, this.name, options, rawBytes, filter)
  }

  /** The key's jobs that have not finished, in the order in which they were set. @throws {StoreError} */
  async jobsOf(key: string, options?: ReadOptions): Promise<StatusOf<Jobs>[]> {
    const record = this.#recordIn(key, await this.#records.get(key, options))
    return statusesOf(record, this.#site.ports.wallMs()) as StatusOf<Jobs>[]
  }

  /**
   * Changes a value and its jobs in one write.
   * @param change gets undefined if there is no value. It runs again if another writer has changed the value. If it throws or
   * returns undefined, nothing is written
   * @returns what was written; undefined if `change` returned undefined
   * @throws {StoreError} `outcome` is `indeterminate` if value and jobs may have been stored
   */
  update<R extends Value>(
    key: string,
    change: (value: Value | undefined, jobs: JobChanges<Jobs>) => R | Promise<R>,
    options?: JobUpdateOptions
  ): Promise<UpdatedBy<Value, R>>
  /** If `change` returns undefined, nothing is written, and the result is undefined. */
  update<R extends Value>(
    key: string,
    change: (value: Value | undefined, jobs: JobChanges<Jobs>) => R | Value | undefined | Promise<R | Value | undefined>,
    options?: JobUpdateOptions
  ): Promise<Updated<Value> | undefined>
  async update(key: string, change: JobChange<Value, Jobs>, options: JobUpdateOptions = {}): Promise<Updated<Value> | undefined> {
    if (typeof change !== 'function') throw bad('the second argument of update', change, 'a function')
    const { records, ports } = this.#site
    let last: Awaited<ReturnType<typeof resultOf<Value, Jobs>>> | undefined
    const { written, attempts } = await this.#commit(key, options, async (record, line) => {
      // Workers change the record too. A slow function would never get past the renewals of a lease.
      if (last === undefined || last.before !== record.value)
        last = await ports.order.callBack(line, () => resultOf(this.name, change, record.value))
      // The machine may have slept while the function ran.
      await ports.untilTimeKnown?.(options.timeoutMs ?? ports.timeoutMs)
      return last.json === undefined
        ? undefined
        : fitting(key, updated(record, last.json, last.orders, records.now()), ports.pairBytesMax())
    })
    return written && Object.assign(storedOf(written), { value: last!.value!, attempts })
  }

  /** Removes a value and its jobs. It succeeds if there is none, and does not stop a job that has begun. @throws {StoreError} */
  async delete(key: string, options: JobDeleteOptions = {}): Promise<void> {
    checkNames(options, ['ifMatch', ...optionNames])
    const { ifMatch, ...others } = options
    const wanted = ifMatchOf(ifMatch)
    await this.#commit(key, others, (record, _, etag) => {
      checkMatch(wanted, record, etag)
      return lacksValue(record) ? undefined : deleted(record)
    })
  }

  /**
   * Runs the jobs with these names, together with the workers of other programs. It outlasts failures of the cluster, and resolves
   * once the signal has aborted and running jobs have ended, or when the store is closed.
   * @throws {StoreError} an option is not valid, the bucket cannot have jobs, a grant is missing, or another datacenter decides
   */
  async work(handlers: JobHandlers<Jobs>, options: WorkOptions = {}): Promise<void> {
    await this.#site.ports.keepAlive(new JobWorker(this.#site, workTermsOf(handlers, options)).run())
  }

  /** Records without a value in JSON are left out, and do not count towards the limit. */
  async *#entries({ limit, ...options }: Omit<KeysOptions, 'keysAs'>): AsyncGenerator<Entry<Value>> {
    if (limit === 0) return
    const pageSize = limit === undefined ? options.pageSize : Math.min(limit, options.pageSize ?? limits.listPageMax)
    let count = 0
    for await (const entry of this.#records.entries({ ...options, pageSize })) {
      const found = this.#unwrapped(recordOrValueIn(entry.value) ?? emptyRecord, entry)
      if (found === undefined) continue
      yield { ...found, key: entry.key }
      if (++count === limit) return
    }
  }

  #recordIn(key: string, found: Pick<Found<Uint8Array>, 'value'> | undefined): JobRecord {
    const record = found === undefined ? emptyRecord : recordOrValueIn(found.value)
    if (record === undefined) throw misfitError(this.name, key, 'value')
    return record
  }

  #unwrapped({ value: json }: JobRecord, found: Found<Uint8Array> | undefined): Found<Value> | undefined {
    if (found === undefined || json === undefined) return undefined
    const value = JSON.parse(json) as Value
    return { ...found, value, siblings: [{ ...found.siblings[0]!, value }] }
  }

  #commit(
    key: string,
    options: JobUpdateOptions,
    edit: (record: JobRecord, line: KeyLine, etag: string) => ReturnType<Edit>
  ): Promise<Committed> {
    const { updates, ports } = this.#site
    if (options !== null && (options as { ttl?: unknown }).ttl !== undefined)
      throw badRequest(
        'a key that can hold jobs cannot have a ttl, since its jobs would expire with it: schedule a job that deletes the value instead'
      )
    checkNames(options, optionNames)
    const name = this.#keyOf(key)
    const attemptsMax = wholeNumber('attempts', options.attempts ?? updateAttemptsDefault, 1, updateAttemptsMax)
    const timeoutMs = timeoutOf(options.timeoutMs, ports.timeoutMs)
    const { signal } = options
    let isSent = false
    const onSend = (): void => {
      checkAbort(signal, 'refused')
      isSent = true
    }
    const work = (line: KeyLine): Promise<Committed> => {
      const tryOnce: Edit = (record, etag) => {
        isSent = false
        checkAbort(signal, 'refused')
        return edit(record, line, etag)
      }
      checkAbort(signal, 'refused')
      return this.#site.whenSetUp(() => updates.update(key, tryOnce, { attemptsMax, timeoutMs, onSend }))
    }
    return abortable(
      { signal },
      () => ports.order.run(name, 'update', timeoutMs, work),
      () => isSent
    )
  }

  #keyOf(key: string): Key {
    if (typeof key !== 'string') throw bad('the key', key, 'a string')
    return keyIn(this.name, key)
  }
}

/** Runs the function of an update. @param before the value as JSON */
async function resultOf<Value, Jobs>(bucket: string, change: JobChange<Value, Jobs>, before: string | undefined) {
  const jobs = new JobOrders()
  const value = await change(before === undefined ? undefined : (JSON.parse(before) as Value), jobs)
  jobs.isClosed = true
  if (value === undefined && jobs.byName.size > 0)
    throw badRequest(
      'the update function set or cancelled a job, but returned undefined, which writes nothing: return the value, or null'
    )
  for (const delay of delaysOf(jobs.byName)) checkSeconds(delay, delayIn, bucket)
  const json = value === undefined ? undefined : jsonOf('the value', value)
  if (json !== undefined && before !== undefined && mayRound(before))
    anyValue.checkNumbers({ bytes: Buffer.from(json), contentType: jsonType }, [before])
  return { before, value, json, orders: jobs.byName }
}
