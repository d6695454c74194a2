import { drive, type Work } from '../peers/load.ts'
import { Recorder } from '../peers/recorder.ts'
import { valuesOf } from '../peers/workload.ts'
import { short } from '../targets/judgement.ts'
import { cpuUs } from '../targets/processes.ts'
import { say } from '../targets/setting.ts'
import type { Caller } from './callers.ts'

const value = valuesOf(100, Math.random)
const warmUpSteps = 5

export interface MixedFigures {
  readonly served: number
  readonly servedPerSecond: number
  /** CPU of all hosts and nats-servers for each served request. */
  readonly costUs: number
  readonly errors: ReadonlyMap<string, number>
}

/** Returns a function that sends a get or a set of a random key, in turns. */
export function mixedWork({ get, set, keys }: Caller): Work {
  let sent = 0
  return () => {
    const key = keys[Math.floor(Math.random() * keys.length)]!
    return sent++ % 2 === 0 ? get(key) : set(key, value())
  }
}

/**
 * Sends gets and sets, half of each. Each reply causes the next request.
 * @param pids the processes whose CPU counts
 */
export async function mixedLoad(callers: readonly Caller[], pids: readonly number[], seconds: number): Promise<MixedFigures> {
  const failures = new Recorder()
  let [served, elapsedMs] = [0, seconds * 1_000]
  const observer = {
    failed: (error: unknown, atMs: number): void => failures.failed(error, atMs),
    succeeded(_tookMs: number, atMs: number): void {
      served++
      elapsedMs = Math.max(elapsedMs, atMs)
    }
  }
  const [fromUs, endMs] = [cpuUs(pids), performance.now() + seconds * 1_000]
  // `isOver` ends the load, so that the requests still in flight count, as their CPU does.
  const isOver = (): boolean => performance.now() >= endMs
  const loads = callers.map(caller =>
    drive(mixedWork(caller), { inFlight: caller.inFlight, rate: 0, seconds: Infinity, observer }, undefined, isOver)
  )
  await Promise.all(loads)
  const costUs = (cpuUs(pids) - fromUs) / served
  return { served, servedPerSecond: (1_000 * served) / elapsedMs, costUs, errors: failures.errors }
}

/** Runs a load in steps while Node compiles the code. Prints the cost of each step, which shows whether it has stopped falling. */
export async function warmUp(name: string, seconds: number, load: (seconds: number) => Promise<MixedFigures>): Promise<void> {
  const costs: number[] = []
  while (costs.length < warmUpSteps) costs.push((await load(seconds / warmUpSteps)).costUs)
  say(`${name}: in a warm-up of ${short(seconds)} s, a request cost ${costs.map(short).join(', ')} µs`)
}
