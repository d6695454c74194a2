import { medianBy, percentileMs, type RoundFigures } from './figures.ts'
import type { CpuPerOperation } from './process-cpu.ts'
import type { Round } from './rounds.ts'
import type { SustainedFigures } from './sustained-figures.ts'
import type { Door, Guarantees, RowOperation } from './target.ts'

/** Figures of one system, mode, operation and load, from the round of median throughput. */
export interface BenchRow {
  readonly system: string
  /** For this store, the door. For a peer, `http` if it was asked over HTTP; otherwise absent. */
  readonly door?: Door | undefined
  /** How the system is used; '' for the usual way. */
  readonly mode: string
  /** Guarantees of its operations. */
  readonly promise: string
  /** The guarantees in structured form. Present only for this store, and only if they are known. */
  readonly promised?: Guarantees
  readonly op: RowOperation
  /** Number of operations in flight; null in an open loop. */
  readonly in_flight: number | null
  /** Intended operations per second; null in a closed loop. */
  readonly rate: number | null
  /** Successful operations per second. */
  readonly throughput: number
  readonly p50_ms: number
  readonly p90_ms: number
  readonly p99_ms: number
  readonly p999_ms: number
  readonly max_ms: number
  readonly cpu_us_per_op: CpuPerOperation
  readonly operations: number
  readonly errors: number
  readonly errors_by_code: Readonly<Record<string, number>>
  /** Throughput of each round, in order. */
  readonly throughput_of_rounds: readonly number[]
  readonly figures_of_rounds: readonly RoundFigures[]
  /** Present only for a sustained load. The CPU time above then includes the work after the load. */
  readonly sustained?: SustainedFigures
}

export type RowName = Pick<BenchRow, 'system' | 'door' | 'mode' | 'promise' | 'op' | 'in_flight' | 'rate'> & {
  readonly promised: Guarantees | undefined
}

/** @param rounds at least one */
export function rowOf({ promised, ...name }: RowName, rounds: readonly Round[]): BenchRow {
  const { result, throughput, cpu, sustained } = medianBy(rounds, round => round.throughput)
  // Errors are counted in all rounds, not only in the one that is reported.
  const errors = new Map<string, number>()
  let errorsTotal = 0
  for (const round of rounds) {
    for (const [code, times] of round.result.errors) {
      errors.set(code, (errors.get(code) ?? 0) + times)
      errorsTotal += times
    }
  }
  return {
    ...name,
    ...(promised === undefined ? {} : { promised }),
    throughput: Math.round(throughput),
    p50_ms: percentileMs(result.latencies, 50),
    p90_ms: percentileMs(result.latencies, 90),
    p99_ms: percentileMs(result.latencies, 99),
    p999_ms: percentileMs(result.latencies, 99.9),
    max_ms: percentileMs(result.latencies, 100),
    cpu_us_per_op: cpu,
    operations: result.operations,
    errors: errorsTotal,
    errors_by_code: Object.fromEntries(errors),
    throughput_of_rounds: rounds.map(round => Math.round(round.throughput)),
    figures_of_rounds: rounds.map(({ figures }) => figures),
    ...(sustained === undefined ? {} : { sustained })
  }
}
