import { cpuSum } from './process-cpu.ts'
import type { BenchReport } from './report.ts'
import { sustainedTables } from './sustained-tables.ts'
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

/** The report as Markdown: a line with the machine and the versions, then tables of rows, ratios and targets. */
export function markdownBench(report: BenchReport): string {
  const { machine, value_bytes, keys, zipf, systems, skipped = [], ratios = [], targets = [] } = report
  const versions = systems.filter(({ version }) => version !== '').map(({ system, version }) => `${system} ${version}`)
  const parts = [
    `${machine.cores} × ${machine.cpu}, ${machine.memory_gb} GiB, ${machine.os}, Node ${machine.node}; ${versions.join(', ')}. ` +
      `${value_bytes}-byte values, ${countText(keys)} keys${zipf > 0 ? `, zipf ${zipf}` : ''}, ${runText(report)}.`,
    table(
      ['system', 'promise', 'operation', 'load', 'per second', 'p50 ms', 'p99 ms', 'CPU µs/op'],
      4,
      report.rows.map(row => [
        systemText(row),
        row.promise,
        row.op,
        loadText(row),
        countText(row.throughput),
        millisecondsText(row.p50_ms),
        millisecondsText(row.p99_ms),
        cpuSum(row.cpu_us_per_op)?.toFixed(1) ?? '–'
      ])
    )
  ]
  if (report.run === 'quick') parts.splice(1, 0, `**${quickText}**`)
  for (const { title, head, textColumns, rows } of sustainedTables(report.rows))
    parts.push(`${title}:`, table(head, textColumns, rows))
  if (ratios.length > 0) {
    const head = ['Carillon ÷ peer', 'operation', 'load', 'throughput', 'p50', 'p99', 'CPU']
    parts.push(table(head, 3, ratioRows(ratios)))
  }
  if (targets.length > 0) {
    parts.push(
      table(
        ['target', 'figure', 'in flight', 'outcome', 'must', 'goal', 'measured'],
        4,
        targets.map(({ what, figure, in_flight, must, goal, ratio, min, max, outcome, why }) => [
          what,
          figureText(figure),
          String(in_flight),
          why === '' ? outcome : `${outcome}: ${why}`,
          `${must} ×`,
          `${goal} ×`,
          timesText(ratio, min === null || max === null ? null : [min, max])
        ])
      )
    )
  }
  const differences = systems.filter(each => each.less !== '').map(({ system, less }) => `- ${system} ${less}.`)
  const skippedLines = skipped.map(({ peer, reason }) => `- ${peer} was skipped: ${reason}.`)
  if (differences.length + skippedLines.length > 0) parts.push([...differences, ...skippedLines].join('\n'))
  return `${parts.join('\n\n')}\n`
}

/** @param textColumns number of text columns at the start; the figures after them are aligned to the right */
function table(head: readonly string[], textColumns: number, rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`
  return [line(head), `|${head.map((_, column) => (column < textColumns ? '---|' : '--:|')).join('')}`, ...rows.map(line)].join(
    '\n'
  )
}
