import { setTimeout as wait } from 'node:timers/promises'
import type { Failures } from '../failures.ts'
import { Recorder } from '../peers/recorder.ts'

/** Adds 1 to a key. @returns the new count */
export type Count = (key: string) => Promise<number>

const inFlightPerClient = 16
/** Keeps calls that fail at once from taking all of the CPU. */
const failurePauseMs = 10

/**
 * Keeps each client's calls in flight. A round lasts until its last call has ended, so that all calls are in the final count.
 * @returns the numbers that the successful calls got, and their rate and latency
 */
export async function countOn(clients: readonly Count[], nextKey: () => string, seconds: number, failures: Failures) {
  const recorder = new Recorder()
  const numbers: number[] = []
  const startMs = performance.now()
  const repeat = async (count: Count): Promise<void> => {
    for (let sentMs = performance.now(); sentMs - startMs < 1_000 * seconds; sentMs = performance.now()) {
      try {
        numbers.push(await count(nextKey()))
        recorder.took(performance.now() - sentMs)
      } catch (error) {
        failures.add(error)
        await wait(failurePauseMs)
      }
    }
  }
  await Promise.all(clients.flatMap(count => Array.from({ length: inFlightPerClient }, () => repeat(count))))
  const perSecond = (1_000 * numbers.length) / (performance.now() - startMs)
  return { numbers, perSecond, p99Ms: recorder.latencies.getValueAtPercentile(99) / 1_000 }
}

/**
 * @param numbers the results of all successful calls on a new key
 * @param next the result of one more call, after those have ended
 */
export function exactnessOf(numbers: readonly number[], next: number) {
  return { twice: numbers.length - new Set(numbers).size, miscounted: Math.abs(next - 1 - numbers.length) }
}
