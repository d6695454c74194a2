import { dueMsMax } from '../../model/jobs/job-pointer.ts'
import type { JobOrder } from '../../model/jobs/job-record.ts'
import { signalOf } from '../requests/abort.ts'
import { badRequest } from '../requests/errors.ts'
import { bad, checkNames, wholeNumber } from '../client/operation-options.ts'
import { anyValue } from '../client/values/value-codec.ts'
import { isTooDeep } from '../../model/json-text.ts'
import { jsonType, textOfBytes } from '../json-value.ts'
import { isJobName, jobNameRule } from '../../model/jobs/envelope.ts'
import { unixTimeHint } from '../../model/unix-time.ts'

/** When a job is due. Default: at once. */
export type JobTime =
  /** Seconds from the write. */
  | { readonly delay?: number | undefined; readonly at?: undefined }
  /** A date, or milliseconds since 1970, by the hosts' clock. */
  | { readonly at: Date | number; readonly delay?: undefined }

/** Changes a key's jobs together with its value. @typeParam Jobs maps each name to the type of its data */
export interface JobChanges<Jobs> {
  /** Replaces the key's job of this name, if it has one. @param data any value that has a JSON form */
  set<Name extends keyof Jobs & string>(name: Name, data: Jobs[Name], time?: JobTime): void
  /** Does nothing if there is no such job, and does not stop one that has begun. */
  cancel(name: keyof Jobs & string): void
}

/** One attempt of a job. */
export interface Job<Data = unknown, Name extends string = string> {
  readonly key: string
  readonly name: Name
  readonly data: Data
  /** The same in all attempts, and new after each `jobs.set`. Use it as an idempotency key. */
  readonly id: string
  /** Counts from 1. */
  readonly attempt: number
  /** Aborts when the time is up, the store is closed, or another worker may soon take the job over. */
  readonly signal: AbortSignal
}

/** A job is done when its handler returns, and has failed if it throws. */
export type JobHandlers<Jobs> = { readonly [Name in keyof Jobs & string]?: (job: Job<Jobs[Name], Name>) => unknown }

export interface WorkOptions {
  /** Most jobs that run at once; default 16. */
  readonly concurrency?: number | undefined
  /** A job is parked once this many attempts have failed; default 10. */
  readonly attempts?: number | undefined
  /** An attempt that takes longer has failed; default 60,000. */
  readonly handlerTimeoutMs?: number | undefined
  /** Stops taking jobs. Those that have begun run to their end. */
  readonly signal?: AbortSignal | undefined
  /** Gets each failed attempt, and each failure of the store that the worker outlasts. Default: a warning for each kind. */
  readonly onError?: ((error: unknown, job: Job | undefined) => void) | undefined
}

export type WorkTerms = ReturnType<typeof workTermsOf>

/** A hundred years. */
const delaySecondsMax = 100 * 365 * 86_400
/** A smaller number is almost certainly meant as seconds, and would make the job due at once. */
const atMsMin = 1e11

/** @throws {BadRequest} */
export function workTermsOf(given: unknown, options: WorkOptions) {
  checkNames(options, ['concurrency', 'attempts', 'handlerTimeoutMs', 'signal', 'onError'])
  const { concurrency = 16, attempts = 10, handlerTimeoutMs = 60_000, onError } = options
  const handlers = new Map<string, (job: Job) => unknown>()
  for (const [name, handler] of typeof given === 'object' ? Object.entries(given ?? {}) : []) {
    if (typeof handler !== 'function') throw bad(`the handler of ${name}`, handler, 'a function')
    handlers.set(checkedName(name), (handler as (job: Job) => unknown).bind(given))
  }
  if (handlers.size === 0)
    throw badRequest('work() was called without handlers: pass an object with a function for each job name')
  if (onError !== undefined && typeof onError !== 'function') throw bad('onError', onError, 'a function')
  return {
    handlers,
    concurrency: wholeNumber('concurrency', concurrency, 1, 10_000),
    attempts: wholeNumber('attempts', attempts, 1, 1_000_000),
    handlerTimeoutMs: wholeNumber('handlerTimeoutMs', handlerTimeoutMs, 1, 86_400_000),
    signal: signalOf(options),
    onError
  }
}

/** Collects what one call of an update's function does with the jobs. */
export class JobOrders implements JobChanges<Record<string, unknown>> {
  readonly byName = new Map<string, JobOrder>()
  isClosed = false

  readonly set = (name: string, data: unknown, time: JobTime = {}): void => {
    checkNames(time, ['delay', 'at'])
    if ('getTime' in time) throw badRequest('a Date was passed directly as the time of a job: pass it as { at: date }')
    const { delay = 0, at } = time
    if (time.delay !== undefined && at !== undefined)
      throw badRequest('the "delay" and "at" options cannot be used together: pass only one')
    if (typeof delay !== 'number' || !(delay >= 0 && delay <= delaySecondsMax))
      throw bad('delay', delay, `a number of seconds from 0 to ${delaySecondsMax}${unixTimeHint(delay)}`)
    const copy: unknown = JSON.parse(jsonOf(`the data of the job ${name}`, data))
    this.#add(name, { data: copy, delayMs: delay * 1_000, atMs: at === undefined ? 0 : msOf(at) })
  }

  readonly cancel = (name: string): void => this.#add(name, 'cancel')

  #add(name: string, order: JobOrder): void {
    if (this.isClosed) throw badRequest('the update function has already returned: set and cancel jobs before it returns')
    this.byName.set(checkedName(name), order)
  }
}

/** The delays of the jobs that are set, in seconds. */
export function delaysOf(orders: ReadonlyMap<string, JobOrder>): number[] {
  return [...orders.values()].flatMap(order => (order === 'cancel' ? [] : order.delayMs / 1_000))
}

/** @throws {BadRequest} */
export function jsonOf(what: string, value: unknown): string {
  if (value === undefined) throw bad(what, value, 'a value that can be serialized as JSON, such as null')
  const { bytes, contentType } = anyValue.encode(value)
  if (contentType !== jsonType)
    throw badRequest(`${what} is binary, but a bucket with jobs stores JSON: encode it, for example as base64`)
  const json = textOfBytes(bytes)
  // The envelope adds up to three levels.
  if (isTooDeep(`[[[${json}]]]`)) throw badRequest(`${what} is nested too deeply: flatten it`)
  return json
}

function msOf(at: Date | number): number {
  const ms = typeof at === 'number' ? at : (at as Partial<Date> | null)?.getTime?.()
  if (ms !== undefined && ms <= dueMsMax && (ms >= atMsMin || ms === 0 || typeof at !== 'number')) return ms
  throw bad('at', at, 'a valid Date before the year 5000, or milliseconds (not seconds) since 1970')
}

function checkedName(name: unknown): string {
  if (isJobName(name)) return name
  throw bad('the name of a job', name, jobNameRule)
}
