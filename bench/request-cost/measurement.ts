import { randomInt } from 'node:crypto'
import { setTimeout as wait } from 'node:timers/promises'
import { say } from '../targets/setting.ts'
import type { Build } from './builds.ts'
import type { Shape } from './bursts.ts'
import { type CostRow, type Outcome, rowsOf } from './comparison.ts'
import type { Case, Load } from './plan.ts'
import { RunningBuild } from './running-build.ts'

/** Shorter turns follow the machine's speed more closely, but each costs the caller a message. */
const turnMs = 10
const fill: Shape = { kind: 'fill', burst: 256 }
const warmUp: Shape = { kind: 'mixed', burst: 64 }
/** The question whether a build has settled costs it CPU, so it is rare. */
const settlePauseMs = 2_000
const settlePausesMax = 60

/** @returns a row for each load and build @throws {Error} a build does not start, or one of its processes exits */
export async function measureCase(measured: Case, builds: readonly Build[], signal: AbortSignal): Promise<CostRow[]> {
  const seed = randomInt(2 ** 32)
  // A build that has just started compiles its code on other threads, which would slow the turns of the others.
  const groups = measured.warm === 0 ? builds.map(build => [build]) : [builds]
  const ofGroups: Outcome[][][] = []
  for (const group of groups) {
    const running = group.map(build => new RunningBuild(build, measured))
    try {
      say(`${measured.name}: starting ${group.map(({ name }) => name).join(', ')}`)
      for (const start of await Promise.allSettled(running.map(each => each.start(seed))))
        if (start.status === 'rejected') throw start.reason
      if (measured.warm > 0) await prepare(running, measured, signal)
      const ofLoads: Outcome[][] = []
      for (const load of measured.loads) ofLoads.push(await measureLoad(running, load, measured, signal))
      ofGroups.push(ofLoads)
    } finally {
      await Promise.all(running.map(each => each.stop()))
    }
  }
  const outcomesOf = (at: number): Outcome[] => ofGroups.flatMap(ofLoads => ofLoads[at]!)
  return measured.loads.flatMap((load, at) => rowsOf(measured.name, load, outcomesOf(at)))
}

async function prepare(running: readonly RunningBuild[], { name, keys, warm }: Case, signal: AbortSignal): Promise<void> {
  say(`${name}: storing ${keys} keys, and warming up`)
  for (let stored = 0; stored < keys; stored += fill.burst) await round(running, fill, 1, signal)
  await takeTurns(running, warmUp, warm, signal)
  await settle(running, signal)
}

/** The CPU of all builds is counted for the same time, which includes the turns of the others. */
async function measureLoad(
  running: readonly RunningBuild[],
  load: Load,
  { name, seconds }: Case,
  signal: AbortSignal
): Promise<Outcome[]> {
  say(`${name}: ${load.name}`)
  const before = running.map(each => each.cpu())
  const burstsMs = await takeTurns(running, load, seconds, signal)
  if (load.kind !== 'get') await settle(running, signal)
  const after = running.map(each => each.cpu())
  return running.map((each, at) => ({ before: before[at]!, after: after[at]!, burstsMs: burstsMs[at]!, ...each.outcome() }))
}

/** @returns for each build, the time of each burst in ms */
async function takeTurns(running: readonly RunningBuild[], shape: Shape, seconds: number, signal: AbortSignal) {
  const burstsMs = running.map((): number[] => [])
  const endMs = performance.now() + 1_000 * seconds * running.length
  for (let count = 1; performance.now() < endMs; ) {
    const startMs = performance.now()
    for (const [at, times] of (await round(running, shape, count, signal)).entries()) burstsMs[at]!.push(...times)
    count = Math.max(1, Math.floor((count * turnMs * running.length) / (performance.now() - startMs)))
  }
  return burstsMs
}

/** Gives each build one turn. The order is random, since a build goes on working after its last reply. */
async function round(running: readonly RunningBuild[], shape: Shape, count: number, signal: AbortSignal) {
  signal.throwIfAborted()
  const burstsMs = running.map((): readonly number[] => [])
  for (const left = [...running.keys()]; left.length > 0; ) {
    const at = left.splice(randomInt(left.length), 1)[0]!
    burstsMs[at] = await running[at]!.turn(shape, count)
  }
  return burstsMs
}

/** Waits until the writes of all builds are in the tables. Each build is asked equally often. */
async function settle(running: readonly RunningBuild[], signal: AbortSignal): Promise<void> {
  for (let pauses = 0; pauses < settlePausesMax; pauses++) {
    await wait(settlePauseMs, undefined, { signal })
    if ((await Promise.all(running.map(each => each.isSettled()))).every(Boolean)) return
  }
  throw new Error(`the writes have not reached the tables within ${(settlePausesMax * settlePauseMs) / 1_000} s`)
}
