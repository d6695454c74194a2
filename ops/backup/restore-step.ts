import { errorOf } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'

/** Timeout of each read or write that a step sends to a coordinator. */
export const keyRequestMs = 10_000

/** The store as one step of a restore uses it. No write or request to a replica outlasts the step. */
export type StepCore = Pick<StoreCore, 'wallMs' | 'forHost' | 'put' | 'delete' | 'ask'>

const overdue = fault('timeout', 'a step of the restore timed out: run the restore again', { outcome: 'refused' })

/**
 * Runs one step. If its host freezes, the restore completes at another, and programs write again. So the step must not go on
 * afterwards: it would read their values, and replace them.
 */
export async function inStep<T>(core: StoreCore, work: (core: StepCore) => Promise<T>): Promise<T> {
  const untilMs = core.now() + limits.adminStepMsMax
  const within = (timeoutMs: number): number => {
    const leftMs = Math.floor(untilMs - core.now())
    if (leftMs <= 0) throw errorOf(overdue)
    return Math.min(timeoutMs, leftMs)
  }
  // The core gives a write more time after a stall. The signal keeps it from using that for another attempt.
  const ended = new AbortController()
  const timer = core.clock.after(limits.adminStepMsMax, () => ended.abort())
  const call = () => ({ signal: ended.signal, request: undefined })
  try {
    return await work({
      wallMs: () => core.wallMs(),
      forHost: () => core.forHost(),
      put: async (put, options, timeoutMs) => core.put(put, options, within(timeoutMs), undefined, false, call()),
      delete: async (del, options, timeoutMs) => core.delete(del, options, within(timeoutMs), undefined, call()),
      ask: async (to, message, timeoutMs) => core.ask(to, message, within(timeoutMs))
    })
  } finally {
    timer.cancel()
  }
}
