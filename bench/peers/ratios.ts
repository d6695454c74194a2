import type { RoundFigures } from './figures.ts'
import type { BenchRow } from './row.ts'
import type { Door, RowOperation } from './target.ts'

/** Median and range of the ratios between rounds of the same number. */
export interface PairedRatio {
  readonly median: number
  readonly min: number
  readonly max: number
}

/** Smallest and largest ratio of all rounds. */
export type Spread = readonly [min: number, max: number]

/** This store's figure divided by the peer's, in the same run. */
export interface BenchRatio {
  /** The door of this store. */
  readonly door: Door
  readonly peer: string
  /** `http` if the peer was asked over HTTP; otherwise absent. */
  readonly peer_door?: Door | undefined
  readonly peer_mode: string
  readonly op: RowOperation
  readonly in_flight: number | null
  readonly rate: number | null
  readonly throughput: number
  readonly p50: number
  readonly p99: number
  /** CPU time of all processes; null if unknown. */
  readonly cpu: number | null
  readonly spread: {
    readonly throughput: Spread
    readonly p50: Spread
    readonly p99: Spread
    readonly cpu: Spread | null
  }
}

/** `cpu` is the CPU time of all processes, `servers_cpu` that of all but the client. */
export type RatioFigure = 'throughput' | 'p50' | 'p99' | 'cpu' | 'servers_cpu'

const figureOf: Readonly<Record<RatioFigure, (figures: RoundFigures) => number | null>> = {
  throughput: figures => figures.throughput,
  p50: figures => latency(figures, figures.p50_ms),
  p99: figures => latency(figures, figures.p99_ms),
  cpu: figures => figures.cpu_us_per_op,
  servers_cpu: figures => figures.servers_cpu_us_per_op
}

/** A round without successful operations has no latency. Its 0 ms would otherwise look like the best one. */
function latency({ throughput }: RoundFigures, ms: number): number | null {
  return throughput > 0 ? ms : null
}

/**
 * Compare rounds of the same number, which ran close together, so that changes in the machine's speed affect both alike.
 * @returns undefined if no pair of rounds has both figures
 */
export function pairedRatio(
  own: Pick<BenchRow, 'figures_of_rounds'>,
  other: Pick<BenchRow, 'figures_of_rounds'>,
  figure: RatioFigure
): PairedRatio | undefined {
  const of = figureOf[figure]
  const ratios: number[] = []
  const rounds = Math.min(own.figures_of_rounds.length, other.figures_of_rounds.length)
  for (let round = 0; round < rounds; round += 1) {
    const a = of(own.figures_of_rounds[round]!)
    const b = of(other.figures_of_rounds[round]!)
    if (a !== null && b !== null && b > 0) ratios.push(a / b)
  }
  if (ratios.length === 0) return undefined
  ratios.sort((a, b) => a - b)
  const middle = ratios.length >> 1
  const median = ratios.length % 2 === 1 ? ratios[middle]! : (ratios[middle - 1]! + ratios[middle]!) / 2
  return { median: rounded(median), min: rounded(ratios[0]!), max: rounded(ratios.at(-1)!) }
}

/** HTTP is compared with a peer's HTTP, if it has that. All other doors are compared with a peer's own protocol. */
function isComparable(door: Door | undefined, other: BenchRow, rows: readonly BenchRow[]): boolean {
  if (other.door === 'http') return door === 'http'
  return door !== 'http' || !rows.some(row => row.system === other.system && row.door === 'http')
}

/** Compare the usual mode of each door of `system` with the modes of each other system, for the same operation and load. */
export function ratiosOf(rows: readonly BenchRow[], system = 'carillon'): BenchRatio[] {
  const ratios: BenchRatio[] = []
  for (const own of rows) {
    if (own.system !== system || own.mode !== '') continue
    for (const other of rows) {
      if (other.system === system || other.op !== own.op || other.in_flight !== own.in_flight) continue
      if (other.rate !== own.rate || !isComparable(own.door, other, rows)) continue
      const throughput = pairedRatio(own, other, 'throughput')
      const p50 = pairedRatio(own, other, 'p50')
      const p99 = pairedRatio(own, other, 'p99')
      const cpu = pairedRatio(own, other, 'cpu')
      if (throughput === undefined || p50 === undefined || p99 === undefined) continue
      ratios.push({
        door: own.door ?? 'client',
        peer: other.system,
        ...(other.door === undefined ? {} : { peer_door: other.door }),
        peer_mode: other.mode,
        op: own.op,
        in_flight: own.in_flight,
        rate: own.rate,
        throughput: throughput.median,
        p50: p50.median,
        p99: p99.median,
        cpu: cpu?.median ?? null,
        spread: {
          throughput: spreadOf(throughput),
          p50: spreadOf(p50),
          p99: spreadOf(p99),
          cpu: cpu === undefined ? null : spreadOf(cpu)
        }
      })
    }
  }
  return ratios
}

function spreadOf({ min, max }: PairedRatio): Spread {
  return [min, max]
}

/** Round to three significant digits, so that small ratios such as 0.004 do not become 0. */
function rounded(ratio: number): number {
  return Number(ratio.toPrecision(3))
}
