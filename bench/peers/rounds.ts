import { percentileMs, type RoundFigures } from './figures.ts'
import { drive, loadClock, type Load, type Work } from './load.ts'
import { cpuOfServers, cpuPerOperation, cpuSum, readCpu, type CpuPerOperation } from './process-cpu.ts'
import { untilIdle } from './idle-watch.ts'
import type { LoadResult } from './recorder.ts'
import type { SustainedFigures } from './sustained-figures.ts'
import { atDoor, type RowOperation, type Target, type TargetMode } from './target.ts'

/** A system, mode and operation, measured side by side with others at one load. */
export interface Contender {
  readonly target: Pick<Target, 'name' | 'processes'>
  readonly mode: TargetMode
  readonly op: RowOperation
  readonly work: Work
}

export interface Round {
  readonly result: LoadResult
  readonly throughput: number
  readonly cpu: CpuPerOperation
  readonly figures: RoundFigures
  /** Present only for a sustained load. */
  readonly sustained?: SustainedFigures
}

export interface RoundsPlan {
  readonly rounds: number
  /** Length of the warm-up before the first round. */
  readonly warmUpSeconds: number
  readonly load: Load
  /** Name of the load in progress messages, such as '64 in flight'. */
  readonly loadName: string
  /** Deadline on the load's clock. Rounds that would end later are skipped, but the first one always runs. */
  readonly endMs?: number | undefined
  /** Longest wait for all processes to become idle before a round. */
  readonly idleWaitMsMax?: number | undefined
}

/**
 * Measure all contenders at one load in turns: round 1 of each, then round 2 of each, and so on. Changes in the machine's speed
 * then affect all alike. All systems must be idle before each round, so that none is slowed down by what another left behind.
 * @returns the rounds of each contender, in order; fewer than planned if the measurement was stopped or its time was up
 */
export async function measureInTurns(
  contenders: readonly Contender[],
  { rounds, warmUpSeconds, load, loadName, endMs = Number.POSITIVE_INFINITY, idleWaitMsMax }: RoundsPlan,
  onProgress: (line: string) => void,
  stopped: () => boolean
): Promise<readonly (readonly Round[])[]> {
  const measured = contenders.map((): Round[] => [])
  const targets = [...new Set(contenders.map(each => each.target))]
  let roundMs = 0
  for (let round = 0; round <= rounds; round += 1) {
    const isWarmUp = round === 0
    if (isWarmUp && warmUpSeconds === 0) continue
    const startMs = loadClock.now()
    if (round > 1 && startMs + roundMs > endMs) return measured
    for (const [index, contender] of contenders.entries()) {
      if (stopped()) return measured
      const { target, work } = contender
      const name = contenderText(contender, loadName)
      onProgress(`${name}, ${isWarmUp ? 'warming up' : `round ${round} of ${rounds}`}`)
      if (isWarmUp) {
        await drive(work, { ...load, seconds: warmUpSeconds }, undefined, stopped)
        continue
      }
      await untilIdle(targets, stopped, idleWaitMsMax)
      const measuredRound = await oneRound(target, work, load, stopped)
      if (stopped()) return measured
      measured[index]!.push(measuredRound)
    }
    roundMs = loadClock.now() - startMs
  }
  return measured
}

/** Name of a contender in progress messages, such as 'redis (shared connection): put, 64 in flight'. */
export function contenderText({ target, mode, op }: Contender, loadName: string): string {
  return `${atDoor(target.name, mode.door)}${mode.name === '' ? '' : ` (${mode.name})`}: ${op}, ${loadName}`
}

async function oneRound(target: Pick<Target, 'processes'>, work: Work, load: Load, stopped: () => boolean): Promise<Round> {
  const processes = await target.processes()
  const before = readCpu(processes)
  const result = await drive(work, load, undefined, stopped)
  return roundOf(result, cpuPerOperation(before, readCpu(processes), result.operations))
}

export function roundOf(result: LoadResult, cpu: CpuPerOperation): Round {
  const throughput = result.operations / result.seconds
  const figures = {
    throughput: Math.round(throughput),
    p50_ms: percentileMs(result.latencies, 50),
    p99_ms: percentileMs(result.latencies, 99),
    cpu_us_per_op: cpuSum(cpu),
    servers_cpu_us_per_op: cpuOfServers(cpu)
  }
  return { result, throughput, cpu, figures }
}
