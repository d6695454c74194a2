import { setTimeout as wait } from 'node:timers/promises'
import type { ReplicatedSystem } from './system.ts'

const writers = 8
const pauseMs = 5
const beforeMs = 3_000

export interface Outage {
  readonly killed: string
  readonly writes: number
  readonly failed: number
  /** Longest time after the kill without any acknowledged write. */
  readonly gapMs: number
  /** Longest such gap before the kill. The first half of those writes is ignored as warm-up. */
  readonly usualGapMs: number
}

/** Let eight clients write, and kill a replica after three seconds. @param afterMs how long to measure after the kill */
export async function outageOf(system: ReplicatedSystem, afterMs: number): Promise<Outage> {
  const acknowledged: number[] = []
  let failed = 0
  const stop = new AbortController()
  const value = Buffer.alloc(100, 7)
  const writer = async (number: number): Promise<void> => {
    for (let index = 0; !stop.signal.aborted; index++) {
      try {
        await system.put(`outage-${number}-${index % 100}`, value)
        acknowledged.push(performance.now())
      } catch {
        failed++
      }
      await wait(pauseMs)
    }
  }
  const all = Promise.all(Array.from({ length: writers }, (_, number) => writer(number)))
  await wait(beforeMs)
  const killedMs = performance.now()
  const killed = await system.kill()
  await wait(afterMs)
  stop.abort()
  const endMs = performance.now()
  await all
  const before = acknowledged.filter(ms => ms < killedMs)
  return {
    killed,
    writes: acknowledged.length,
    failed,
    gapMs: longestGap([killedMs, ...acknowledged.filter(ms => ms >= killedMs && ms <= endMs), endMs]),
    usualGapMs: longestGap(before.slice(Math.floor(before.length / 2)))
  }
}

/** @param times in ascending order */
export function longestGap(times: readonly number[]): number {
  let gap = 0
  for (let at = 1; at < times.length; at++) gap = Math.max(gap, times[at]! - times[at - 1]!)
  return gap
}
