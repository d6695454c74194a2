import { countText, loadText, millisecondsText, systemText } from './cell-text.ts'
import { cpuSum } from './process-cpu.ts'
import type { IdleWait } from './idle-watch.ts'
import type { BenchRow } from './row.ts'
import type { SustainedFigures } from './sustained-figures.ts'

/** A table of the report, for text and Markdown alike. */
export interface ReportTable {
  readonly title: string
  readonly head: readonly string[]
  /** Number of text columns at the start; the other columns have figures. */
  readonly textColumns: number
  readonly rows: readonly (readonly string[])[]
}

type SustainedRow = BenchRow & { readonly sustained: SustainedFigures }

/** Tables for sustained loads: a summary with the median and the slowest interval of each, then all intervals of each. */
export function sustainedTables(rows: readonly BenchRow[]): readonly ReportTable[] {
  const sustained = rows.filter((row): row is SustainedRow => row.sustained !== undefined)
  return sustained.length === 0 ? [] : [summaryOf(sustained), ...sustained.map(intervalsOf)]
}

function summaryOf(rows: readonly SustainedRow[]): ReportTable {
  return {
    title: 'Median and slowest interval; how long the system went on working after the load, and the CPU time of that work',
    head: [
      'system',
      'op',
      'load',
      'median/s',
      'p99 ms',
      'slowest/s',
      'p99 ms',
      'start s',
      'idle after s',
      'CPU µs/op after load'
    ],
    textColumns: 2,
    rows: rows.map(row => {
      const { median, slowest, rest, cpu_us_per_op_after_load } = row.sustained
      return [
        systemText(row),
        row.op,
        loadText(row),
        countText(median.throughput),
        millisecondsText(median.p99_ms),
        countText(slowest.throughput),
        millisecondsText(slowest.p99_ms),
        String(slowest.from_s),
        restText(rest),
        cpuSum(cpu_us_per_op_after_load)?.toFixed(1) ?? '–'
      ]
    })
  }
}

function intervalsOf(row: SustainedRow): ReportTable {
  const { intervals, interval_seconds } = row.sustained
  return {
    title: `${systemText(row)}: ${row.op}, load ${loadText(row)}, intervals of ${interval_seconds} s`,
    head: ['start s', 'per second', 'p50 ms', 'p99 ms', 'max ms', 'errors'],
    textColumns: 0,
    rows: intervals.map(each => [
      String(each.from_s),
      countText(each.throughput),
      millisecondsText(each.p50_ms),
      millisecondsText(each.p99_ms),
      millisecondsText(each.max_ms),
      countText(each.errors)
    ])
  }
}

function restText(rest: IdleWait | null): string {
  if (rest === null) return '–'
  return rest.is_reached ? String(rest.seconds) : `not within ${rest.seconds}`
}
