import { drive } from '../peers/load.ts'
import { Recorder } from '../peers/recorder.ts'
import { valuesOf } from '../peers/workload.ts'
import { short } from '../targets/judgement.ts'
import { cpuUs } from '../targets/processes.ts'
import { say } from '../targets/setting.ts'
import type { Caller } from './callers.ts'

const value = valuesOf(100, Math.random)
/** At a fixed rate, a later reply counts as the failure `late`. */
const servedMsMax = 1_000
const warmUpSteps = 5

export interface MixedFigures {
  readonly sent: number
  readonly served: number
  readonly servedPerSecond: number
  /** CPU of all hosts and nats-servers for each served request. */
  readonly costUs: number
  readonly errors: ReadonlyMap<string, number>
}

/**
 * Sends gets and sets, half of each, and waits for their replies.
 * @param pids the processes whose CPU counts
 * @param rate requests a second of all callers together; by default each reply causes the next request
 */
export async function mixedLoad(
  callers: readonly Caller[],
  pids: readonly number[],
  seconds: number,
  rate = 0
): Promise<MixedFigures> {
  const failures = new Recorder()
  let [sent, served, elapsedMs] = [0, 0, seconds * 1_000]
  const observer = {
    failed: (error: unknown, atMs: number): void => failures.failed(error, atMs),
    succeeded(tookMs: number, atMs: number): void {
      if (rate > 0 && tookMs > servedMsMax) return failures.failed({ code: 'late' }, atMs)
      served++
      elapsedMs = Math.max(elapsedMs, atMs)
    }
  }
  const [fromUs, endMs] = [cpuUs(pids), performance.now() + seconds * 1_000]
  // `isOver` ends the load, so that the requests still in flight count, as their CPU does.
  const isOver = (): boolean => performance.now() >= endMs
  const loads = callers.map(({ get, set, keys, inFlight }) => {
    const work = (): Promise<unknown> => {
      const key = keys[Math.floor(Math.random() * keys.length)]!
      return sent++ % 2 === 0 ? get(key) : set(key, value())
    }
    return drive(work, { inFlight, rate: rate / callers.length, seconds: Infinity, observer }, undefined, isOver)
  })
  await Promise.all(loads)
  const costUs = (cpuUs(pids) - fromUs) / served
  return { sent, served, servedPerSecond: (1_000 * served) / elapsedMs, costUs, errors: failures.errors }
}

/** Runs a load in steps while Node compiles the code. Prints the cost of each step, which shows whether it has stopped falling. */
export async function warmUp(name: string, seconds: number, load: (seconds: number) => Promise<MixedFigures>): Promise<void> {
  const costs: number[] = []
  while (costs.length < warmUpSteps) costs.push((await load(seconds / warmUpSteps)).costUs)
  say(`${name}: in a warm-up of ${short(seconds)} s, a request cost ${costs.map(short).join(', ')} µs`)
}
