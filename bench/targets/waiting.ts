import { setTimeout as wait } from 'node:timers/promises'

const pollMs = 20

/** Waits for a condition. @param what the condition in words, for the error @throws {Error} if it is not met in time */
export async function until(what: string, condition: () => boolean | Promise<boolean>, timeoutMs: number): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs
  while (!(await condition())) {
    if (performance.now() > deadlineMs) throw new Error(`timed out after ${timeoutMs} ms, waiting until ${what}`)
    await wait(pollMs)
  }
}
