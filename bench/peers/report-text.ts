import Table from 'cli-table3'
import {
  countText,
  figureText,
  loadText,
  millisecondsText,
  quickText,
  ratioRows,
  runText,
  systemText,
  timesText
} from './cell-text.ts'
import type { BenchRatio } from './ratios.ts'
import type { BenchReport } from './report.ts'
import type { BenchRow } from './row.ts'
import { sustainedTables } from './sustained-tables.ts'
import type { JudgedTarget } from './targets.ts'

/** The report as text tables for a terminal. */
export function formatBench(report: BenchReport): string {
  const { machine, value_bytes, keys, zipf, systems, skipped = [], ratios = [], targets = [] } = report
  const lines = [
    `${machine.cores} × ${machine.cpu}, ${machine.memory_gb} GiB, ${machine.os}, Node ${machine.node}`,
    `${value_bytes}-byte values, ${countText(keys)} keys${zipf > 0 ? `, zipf ${zipf}` : ''}, ${runText(report)}; CPU in µs per operation`,
    rowTable(report.rows, systems.length > 1)
  ]
  for (const { title, head, textColumns, rows } of sustainedTables(report.rows)) lines.push(title, table(head, rows, textColumns))
  if (ratios.length > 0) lines.push('carillon ÷ peer, median of the rounds (min … max)', ratioTable(ratios))
  if (targets.length > 0) lines.push('targets', targetTable(targets))
  for (const { system, version, less } of systems) if (less !== '') lines.push(`${system} ${version}: ${less}`)
  for (const { peer, reason } of skipped) lines.push(`${peer} was skipped: ${reason}`)
  if (report.run === 'quick') lines.push(quickText)
  return lines.join('\n')
}

function rowTable(rows: readonly BenchRow[], hasPeers: boolean): string {
  const head = ['system', 'op', 'load', 'per second', 'p50 ms', 'p99 ms', 'p99.9 ms', 'client', 'hosts', 'nats']
  return table(
    [...head, ...(hasPeers ? ['peer'] : []), 'errors'],
    rows.map(row => [
      systemText(row),
      row.op,
      loadText(row),
      countText(row.throughput),
      millisecondsText(row.p50_ms),
      millisecondsText(row.p99_ms),
      millisecondsText(row.p999_ms),
      cpu(row.cpu_us_per_op.client),
      cpu(row.cpu_us_per_op.hosts),
      cpu(row.cpu_us_per_op.nats),
      ...(hasPeers ? [cpu(row.cpu_us_per_op.peer)] : []),
      row.errors === 0
        ? '0'
        : Object.entries(row.errors_by_code)
            .map(([code, times]) => `${countText(times)} ${code}`)
            .join(', ')
    ])
  )
}

function ratioTable(ratios: readonly BenchRatio[]): string {
  return table(['peer', 'op', 'load', 'throughput', 'p50', 'p99', 'CPU'], ratioRows(ratios))
}

function targetTable(targets: readonly JudgedTarget[]): string {
  return table(
    ['target', 'figure', 'outcome', 'load', 'must', 'goal', 'measured'],
    targets.map(({ what, figure, in_flight, must, goal, ratio, min, max, outcome, why }) => [
      what,
      figureText(figure),
      why === '' ? outcome : `${outcome}: ${why}`,
      String(in_flight),
      `${must} ×`,
      `${goal} ×`,
      timesText(ratio, min === null || max === null ? null : [min, max])
    ]),
    3
  )
}

/** @param textColumns number of text columns at the start; the figures after them are aligned to the right */
function table(head: readonly string[], rows: readonly (readonly string[])[], textColumns = 2): string {
  const built = new Table({
    head: [...head],
    style: { head: [], border: [] },
    // No lines between rows, to keep long tables short.
    chars: { mid: '', 'left-mid': '', 'mid-mid': '', 'right-mid': '' },
    colAligns: head.map((_, column) => (column < textColumns ? 'left' : 'right'))
  })
  for (const row of rows) built.push([...row])
  return built.toString()
}

function cpu(microseconds: number | null): string {
  return microseconds === null ? '–' : microseconds.toFixed(1)
}
