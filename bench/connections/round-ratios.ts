import { median } from '../allocation.ts'

/** If cores are stolen for 1 % of the time, that alone can set p99. A quiet round has at most half as much. */
const stolenPercentMax = 0.5

export interface Measurement {
  readonly p99Ms: number
  /** See `watchStolenTime`. */
  readonly stolenPercent: number | undefined
}

/** Two measurements in a row: without the other connections, and with them. */
export interface Round {
  readonly alone: Measurement
  readonly beside: Measurement
}

/** p99 with the other connections, divided by p99 without them. */
export interface RoundRatios {
  /** Median of all rounds. */
  readonly ratio: number
  /** Of the lowest p99 of each kind, which noise affects least. */
  readonly of_best_rounds: number
  /** Median of the rounds in which both measurements are known to be quiet; undefined if there is none. */
  readonly of_quiet_rounds: number | undefined
  readonly quiet_rounds: number
}

export function ratiosOf(rounds: readonly Round[]): RoundRatios {
  const quiet = rounds.filter(({ alone, beside }) => isQuiet(alone) && isQuiet(beside))
  const best = (kind: keyof Round): number => Math.min(...rounds.map(round => round[kind].p99Ms))
  return {
    ratio: medianRatio(rounds),
    of_best_rounds: best('beside') / best('alone'),
    of_quiet_rounds: quiet.length === 0 ? undefined : medianRatio(quiet),
    quiet_rounds: quiet.length
  }
}

function isQuiet({ stolenPercent }: Measurement): boolean {
  return stolenPercent !== undefined && stolenPercent <= stolenPercentMax
}

function medianRatio(rounds: readonly Round[]): number {
  return median(rounds.map(({ alone, beside }) => beside.p99Ms / alone.p99Ms))
}
