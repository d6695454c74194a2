import { setTimeout as wait } from 'node:timers/promises'

/** Each check may send a request to every host. So the pause grows with the wait, and long waits cost little. */
const [pollMsMin, pollMsMax, pollShare] = [10, 200, 0.1]

/**
 * Waits for a condition on real time, in tests, benchmarks and chaos runs.
 * @param what the condition in words, for the error
 * @returns the elapsed milliseconds
 * @throws {Error} if it is not met in time
 */
export async function until(what: string, holds: () => boolean | Promise<boolean>, timeoutMs = 20_000): Promise<number> {
  const startMs = performance.now()
  while (!(await holds())) {
    const elapsedMs = performance.now() - startMs
    if (elapsedMs > timeoutMs) throw new Error(`not within ${timeoutMs} ms: ${what}`)
    await wait(Math.min(pollMsMax, Math.max(pollMsMin, pollShare * elapsedMs)))
  }
  return performance.now() - startMs
}
