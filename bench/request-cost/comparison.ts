import { median } from '../peers/figures.ts'
import { short } from '../targets/judgement.ts'
import type { Load } from './plan.ts'

/** `main` has the table writer, `v8` compiles and collects garbage, and `client` is the program that uses the library. */
export const threadKinds = ['data', 'api', 'main', 'v8', 'nats', 'client'] as const

/** In µs. `all` also has the threads of no kind. */
export type Cpu = Record<(typeof threadKinds)[number] | 'all', number>

/** What one build did under one load. */
export interface Outcome {
  readonly build: string
  readonly before: Cpu
  readonly after: Cpu
  readonly burstsMs: readonly number[]
  readonly rssMb: number
  readonly diskBytes: number
  /** See `Failures.text`. */
  readonly failed: string
}

type Figures = Readonly<Record<string, number>>

export interface CostRow {
  readonly case: string
  readonly load: string
  readonly build: string
  readonly requests: number
  readonly failed: string
  /** Each has its unit in its name. */
  readonly figures: Figures
  /** To the baseline, for each figure that is not 0 there. */
  readonly ratios: Figures
}

/** @param outcomes the baseline's first */
export function rowsOf(name: string, load: Load, outcomes: readonly Outcome[]): CostRow[] {
  const base = figuresOf(outcomes[0]!, load)
  return outcomes.map(outcome => {
    const figures = Object.entries(figuresOf(outcome, load))
    const ratios = figures.flatMap(([figure, value]) => (base[figure]! > 0 ? [[figure, value / base[figure]!] as const] : []))
    const { build, failed, burstsMs } = outcome
    const requests = burstsMs.length * load.burst
    return { case: name, load: load.name, build, requests, failed, figures: rounded(figures), ratios: rounded(ratios) }
  })
}

function figuresOf({ before, after, burstsMs, rssMb, diskBytes }: Outcome, { burst }: Load): Figures {
  const requests = burstsMs.length * burst
  const spent = (kind: keyof Cpu): number => after[kind] - before[kind]
  // Each thread's time is rounded, so the rest can seem to be below 0.
  const other = Math.max(0, spent('all') - sum(threadKinds.map(spent)))
  const sorted = burstsMs.toSorted((one, next) => one - next)
  return {
    ...Object.fromEntries(threadKinds.map(kind => [`${kind}_us`, spent(kind) / requests])),
    other_us: other / requests,
    all_us: spent('all') / requests,
    p50_ms: median(sorted),
    p99_ms: sorted[Math.ceil(0.99 * sorted.length) - 1]!,
    per_second: (1_000 * requests) / sum(burstsMs),
    rss_mb: rssMb,
    disk_mb: diskBytes / 2 ** 20
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, each) => total + each, 0)
}

function rounded(figures: readonly (readonly [string, number])[]): Figures {
  return Object.fromEntries(figures.map(([name, value]) => [name, Number(value.toPrecision(4))]))
}

/** The rows of one case, without the figures that are 0 in all of them. */
export function tableOf(rows: readonly CostRow[]): string {
  const names = Object.keys(rows[0]!.figures).filter(name => rows.some(({ figures }) => figures[name] !== 0))
  const lines = rows.map(({ load, build, figures, ratios, failed }, at) => {
    const isBaseline = load !== rows[at - 1]?.load
    const ratioOf = (name: string): string => (isBaseline || ratios[name] === undefined ? '' : ` (${ratios[name].toFixed(2)})`)
    return [load, build, ...names.map(name => short(figures[name]!) + ratioOf(name)), failed]
  })
  const table = [['load', 'build', ...names, 'failed'], ...lines]
  const widths = table[0]!.map((_, column) => Math.max(...table.map(cells => cells[column]!.length)))
  const lineOf = (cells: readonly string[]): string => cells.map((cell, column) => cell.padEnd(widths[column]!)).join('  ')
  return table.map(cells => lineOf(cells).trimEnd()).join('\n')
}
