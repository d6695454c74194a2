import { clearTimeout, setTimeout } from '../../../bus/real-time.ts'
import type { JobPool } from '../../../runtime/threads/job-pool.ts'
import { badRequest } from '../../requests/errors.ts'
import { lazily } from '../../../runtime/descriptors.ts'

const loadJobPool = lazily(() => import('../../../runtime/threads/job-pool.ts'), 'fewModules')

/** Combines the concurrent values of a key, newest first, into one. */
export type MergeFunction<T> = (values: readonly T[]) => T | Promise<T>

/** A function of this program, or the URL of a module whose default export is one. */
export type MergeSource<T> = MergeFunction<T> | URL

export const mergeTimeoutMsDefault = 1_000
export const mergeTimeoutMsMax = 60_000
const waitingMax = 1_024
const heapMbMax = 256

/**
 * Calls merge functions with a time limit. A function from a module runs in a separate thread, which is terminated if the call
 * takes too long. A function passed directly runs in this thread, so the limit only applies while it awaits something.
 */
export class MergeCalls {
  #pool: Promise<JobPool> | undefined = undefined

  /** @throws {Error} the function failed, took too long, or returned undefined */
  async call(source: MergeSource<never>, values: readonly unknown[], timeoutMs: number): Promise<unknown> {
    const merged = await (source instanceof URL
      ? this.#callModule(source, values, timeoutMs)
      : callWithTimeout(source as unknown as MergeFunction<unknown>, values, timeoutMs))
    if (merged === undefined) throw new Error('it returned undefined: return the merged value, or null')
    return merged
  }

  async close(): Promise<void> {
    await (await this.#pool?.catch(() => undefined))?.close()
  }

  async #callModule(module: URL, values: readonly unknown[], timeoutMs: number): Promise<unknown> {
    // Most programs have no such module, and need no threads.
    this.#pool ??= loadJobPool().then(
      jobs => new jobs.JobPool({ threadsMax: 1, queueMax: waitingMax, heapMbMax }),
      (error: unknown) => {
        this.#pool = undefined
        throw error
      }
    )
    const result = await (await this.#pool).run(module, 'default', values, { timeoutMs })
    if (result.ok) return result.value
    throw result.reason === 'time-out' ? tookTooLong(timeoutMs) : result.error
  }
}

export function checkSource(source: unknown): void {
  if (typeof source !== 'function' && !(source instanceof URL))
    throw badRequest('merge must be a function, or the URL of a module whose default export is a function')
}

async function callWithTimeout(merge: MergeFunction<unknown>, values: readonly unknown[], timeoutMs: number): Promise<unknown> {
  let timer: NodeJS.Timeout | undefined
  const timedOut = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(tookTooLong(timeoutMs)), timeoutMs)
  })
  try {
    return await Promise.race([merge(values), timedOut])
  } finally {
    clearTimeout(timer)
  }
}

function tookTooLong(timeoutMs: number): Error {
  return new Error(`it did not finish within ${timeoutMs} ms`)
}
