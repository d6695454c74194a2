import { setTimeout as wait } from 'node:timers/promises'

const pollMs = 50

/**
 * Waits for a condition.
 * @param what the condition in words, for the error
 * @returns the elapsed milliseconds
 * @throws {Error} if it is not met in time
 */
export async function until(what: string, holds: () => boolean | Promise<boolean>, timeoutMs: number): Promise<number> {
  const startMs = performance.now()
  while (!(await holds())) {
    if (performance.now() - startMs > timeoutMs) throw new Error(`not within ${timeoutMs} ms: ${what}`)
    await wait(pollMs)
  }
  return performance.now() - startMs
}
