import { Piscina } from 'piscina'
import type { NodeLaunch } from '../../model/node-launch.ts'
import { errorOf } from '../supervision/crash.ts'
import { guardExitsOf, guardProcessExit } from './exit-guard.ts'

export interface JobPoolOptions {
  /** Maximum number of threads. They are started on demand, and end after `idleMs`. */
  readonly threadsMax: number
  /** Maximum number of waiting jobs; further ones are refused. */
  readonly queueMax: number
  /** Default 10,000. */
  readonly idleMs?: number
  /** Old-generation heap of one thread, in MB. A job that needs more fails without affecting others. */
  readonly heapMbMax?: number
  /**
   * Young-generation heap of one thread, in MB. A larger one reduces garbage collections in jobs that create many short-lived
   * objects.
   */
  readonly youngHeapMbMax?: number
  /** Default: the flags and the environment of the calling thread. */
  readonly launch?: NodeLaunch
}

export interface JobOptions {
  /** Time limit of the job, not counting its time in the queue. Infinity: no limit. */
  readonly timeoutMs: number
  readonly abort?: AbortSignal
}

export interface EachOptions<Argument, Result> {
  /** Time limit of each job, see `JobOptions`. */
  readonly timeoutMs: number
  /** Starts no further jobs when aborted; running ones complete. */
  readonly stop?: AbortSignal | undefined
  /** Receives each result, in no particular order. If it throws, no further job starts, and `runEach` rejects with that error. */
  readonly take: (result: JobResult<Result>, argument: Argument) => void
}

/** Outcome of a job. Errors are values, since a job may fail because of its data. */
export type JobResult<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly reason: 'failed' | 'time-out' | 'aborted' | 'refused'; readonly error: Error }

/** Runs CPU-bound work on separate threads, so that it does not block actors. No state is kept between jobs. */
export class JobPool {
  readonly #pool: Piscina
  readonly #threadsMax: number
  readonly #queueMax: number
  #running = 0
  /** Jobs wait here instead of in piscina, which loses its own queue if the last thread is ended by an abort. */
  readonly #waiting: ((mayRun: boolean) => void)[] = []
  #closed = false

  constructor({ threadsMax, queueMax, idleMs = 10_000, heapMbMax, youngHeapMbMax, launch }: JobPoolOptions) {
    this.#threadsMax = threadsMax
    this.#queueMax = queueMax
    guardProcessExit()
    this.#pool = new Piscina({
      ...launch,
      minThreads: 0,
      maxThreads: threadsMax,
      idleTimeout: idleMs,
      resourceLimits: {
        ...(heapMbMax === undefined ? {} : { maxOldGenerationSizeMb: heapMbMax }),
        ...(youngHeapMbMax === undefined ? {} : { maxYoungGenerationSizeMb: youngHeapMbMax })
      }
    })
    // A thread that runs out of memory is reported by its job.
    this.#pool.on('error', () => undefined)
  }

  get waiting(): number {
    return this.#waiting.length
  }

  /**
   * @param module the module whose export `name` is the job: `(argument) => result`, both plain values
   * @returns a promise that never rejects
   */
  async run<T>(module: URL, name: string, argument: unknown, { timeoutMs, abort }: JobOptions): Promise<JobResult<T>> {
    if (this.#closed) return closed()
    if (abort?.aborted === true) return aborted()
    if (this.#running < this.#threadsMax) this.#running += 1
    else if (this.#waiting.length >= this.#queueMax) {
      return { ok: false, reason: 'refused', error: new Error(`${this.#queueMax} jobs are already waiting: try again later`) }
    } else if (!(await this.#waitForThread(abort))) return this.#closed ? closed() : aborted()
    const stop = new AbortController()
    let stopped: 'time-out' | 'aborted' | undefined
    const stopFor = (reason: 'time-out' | 'aborted'): void => {
      stopped ??= reason
      guardExitsOf(this.#pool, () => stop.abort())
    }
    const onAbort = (): void => stopFor('aborted')
    const timer = timeoutMs === Number.POSITIVE_INFINITY ? undefined : setTimeout(stopFor, timeoutMs, 'time-out')
    abort?.addEventListener('abort', onAbort, { once: true })
    try {
      return { ok: true, value: (await this.#pool.run(argument, { filename: module.href, name, signal: stop.signal })) as T }
    } catch (thrown) {
      if (stopped === 'time-out')
        return { ok: false, reason: stopped, error: new Error(`the job ${name} took more than ${timeoutMs} ms`) }
      return stopped === 'aborted' ? aborted() : { ok: false, reason: 'failed', error: errorOf(thrown) }
    } finally {
      clearTimeout(timer)
      abort?.removeEventListener('abort', onAbort)
      const next = this.#waiting.shift()
      if (next === undefined) this.#running -= 1
      else next(true)
    }
  }

  /**
   * Runs a job for each argument, at most one per thread at a time. The next argument is taken from `all` when a thread is free.
   */
  async runEach<Argument, Result>(
    module: URL,
    name: string,
    all: Iterable<Argument>,
    { timeoutMs, stop, take }: EachOptions<Argument, Result>
  ): Promise<void> {
    const rest = all[Symbol.iterator]()
    let hasFailed = false
    const work = async (): Promise<void> => {
      for (;;) {
        if (hasFailed || stop?.aborted === true) return
        const next = rest.next()
        if (next.done === true) return
        const result = await this.run<Result>(module, name, next.value, { timeoutMs })
        try {
          take(result, next.value)
        } catch (error) {
          hasFailed = true
          throw error
        }
      }
    }
    await Promise.all(Array.from({ length: this.#threadsMax }, work))
  }

  /** Ends the threads. Running and waiting jobs fail. */
  async close(): Promise<void> {
    this.#closed = true
    for (const wait of this.#waiting.splice(0)) wait(false)
    await guardExitsOf(this.#pool, () => this.#pool.destroy())
  }

  /** Waits for a free thread, which the job then takes over. @returns false if the job was aborted or the pool closed */
  #waitForThread(abort: AbortSignal | undefined): Promise<boolean> {
    return new Promise(resolve => {
      const settle = (mayRun: boolean): void => {
        abort?.removeEventListener('abort', leave)
        resolve(mayRun)
      }
      const leave = (): void => {
        this.#waiting.splice(this.#waiting.indexOf(settle), 1)
        settle(false)
      }
      abort?.addEventListener('abort', leave, { once: true })
      this.#waiting.push(settle)
    })
  }
}

type Failed = Extract<JobResult<never>, { ok: false }>

function closed(): Failed {
  return { ok: false, reason: 'refused', error: new Error('the job pool is closed') }
}

function aborted(): Failed {
  return { ok: false, reason: 'aborted', error: new Error('the job was aborted') }
}
