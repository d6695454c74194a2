import type { BenchRatio, RatioFigure, Spread } from './ratios.ts'
import type { BenchReport } from './report.ts'
import type { BenchRow } from './row.ts'
import { atDoor } from './target.ts'

export function figureText(figure: RatioFigure): string {
  if (figure === 'servers_cpu') return 'CPU of servers'
  return figure === 'cpu' ? 'CPU' : figure
}

export function systemText({ system, door, mode }: Pick<BenchRow, 'system' | 'door' | 'mode'>): string {
  return atDoor(system, door) + (mode === '' ? '' : `, ${mode}`)
}

export function loadText({ in_flight, rate }: Pick<BenchRow, 'in_flight' | 'rate'>): string {
  if (in_flight !== null) return String(in_flight)
  return rate === null ? 'open' : `${countText(rate)}/s`
}

export function timesText(ratio: number | null, spread: Spread | null): string {
  if (ratio === null) return '–'
  return spread === null || spread[0] === spread[1] ? `${ratio} ×` : `${ratio} × (${spread[0]} … ${spread[1]})`
}

/** The rows of a table that compares Carillon with peers. They name the door, unless only the client was measured. */
export function ratioRows(ratios: readonly BenchRatio[]): string[][] {
  const hasDoors = ratios.some(({ door }) => door !== 'client')
  return ratios.map(({ door, peer, peer_door, peer_mode, op, spread, ...ratio }) => {
    const figures = (['throughput', 'p50', 'p99', 'cpu'] as const).map(figure => timesText(ratio[figure], spread[figure]))
    const other = systemText({ system: peer, door: peer_door, mode: peer_mode })
    return [hasDoors ? `${atDoor('carillon', door)} ÷ ${other}` : other, op, loadText(ratio), ...figures]
  })
}

export function countText(number: number): string {
  return Math.round(number).toLocaleString('en-US')
}

export function millisecondsText(ms: number): string {
  return ms.toFixed(ms < 10 ? 3 : 1)
}

/** Describes how the run was measured, so that a quick run is not mistaken for a full one. */
export function runText({ run, rounds, seconds }: Pick<BenchReport, 'run' | 'rounds' | 'seconds'>): string {
  if (run === 'sustained') return `one load of ${minutesText(seconds)} each, from idle to idle`
  const median = `${rounds} rounds of ${seconds} s`
  return run === 'quick' ? `QUICK RUN: median of at most ${median}` : `median of ${median}`
}

export const quickText =
  'This was a quick run, with fewer loads and shorter rounds: only a first look. Leave out --quick for figures to rely on.'

function minutesText(seconds: number): string {
  const minutes = Math.round(seconds / 0.6) / 100
  return minutes === 1 ? '1 minute' : `${minutes} minutes`
}
