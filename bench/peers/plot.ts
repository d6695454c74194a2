import { runText, systemText } from './cell-text.ts'
import { cpuSum } from './process-cpu.ts'
import type { BenchReport } from './report.ts'
import type { BenchRow } from './row.ts'
import { colours, escaped, gridLine, legendEntry, rounded, shortText, svgFile, ticksTo } from './svg.ts'

const palette = Object.values(colours)

const panelWidth = 330
const panelHeight = 190
const [marginLeft, marginRight, marginTop, marginBottom] = [54, 10, 44, 12]
const legendLineHeight = 20
const legendColumnWidth = 240
const titleHeight = 30
const barGap = 4
const barWidthMax = 48

interface Figure {
  readonly title: string
  of(row: BenchRow): number | null
}

const figures: readonly Figure[] = [
  { title: 'operations per second', of: row => row.throughput },
  { title: 'CPU of all processes, µs per operation', of: row => cpuSum(row.cpu_us_per_op) }
]

/**
 * Draw throughput and CPU per operation as bar charts. Each operation and figure has a row of panels. Each panel shows one load,
 * on a scale of its own, with a bar for each system.
 */
export function plotSvg(report: BenchReport): string {
  const rows = report.rows.filter(row => row.op !== 'request')
  const systems = [...new Set(rows.map(row => row.system))]
  const names = systems.flatMap(system => [...new Set(rows.filter(row => row.system === system).map(nameOf))])
  const ops = [...new Set(rows.map(row => row.op))]
  const loads = [...new Set(rows.map(loadOf))]
  const width = Math.max(2, loads.length) * panelWidth
  const legendColumns = Math.max(1, Math.floor(width / legendColumnWidth))
  const legendHeight = Math.ceil(names.length / legendColumns) * legendLineHeight
  const top = titleHeight + legendHeight
  const panelRows = ops.flatMap(op => figures.map(figure => ({ op, figure })))
  const height = top + panelRows.length * panelHeight
  const panels = panelRows.flatMap(({ op, figure }, panelRow) =>
    loads.map((load, column) => {
      const rowsOfPanel = rows.filter(row => row.op === op && loadOf(row) === load)
      const position = `translate(${column * panelWidth} ${top + panelRow * panelHeight})`
      return `<g transform="${position}">${panel(`${op}, ${load}`, figure, rowsOfPanel, names)}</g>`
    })
  )
  const { machine, value_bytes } = report
  const title = `${machine.cores} × ${machine.cpu}, Node ${machine.node}; ${value_bytes}-byte values, ${runText(report)}`
  return svgFile(width, height, title, [legend(names, legendColumns), ...panels])
}

function legend(names: readonly string[], columns: number): string {
  return names
    .map((name, index) => {
      const x = 8 + (index % columns) * legendColumnWidth
      const y = titleHeight + Math.floor(index / columns) * legendLineHeight
      return legendEntry(name, colourOf(index), x, y)
    })
    .join('\n')
}

function panel(title: string, figure: Figure, rows: readonly BenchRow[], names: readonly string[]): string {
  const bars = rows
    .map(row => ({ name: nameOf(row), value: figure.of(row) }))
    .filter((bar): bar is { name: string; value: number } => bar.value !== null)
    .toSorted((a, b) => names.indexOf(a.name) - names.indexOf(b.name))
  const max = Math.max(0, ...bars.map(bar => bar.value))
  const ticks = ticksTo(max)
  const ceiling = ticks.at(-1)!
  const [innerWidth, innerHeight] = [panelWidth - marginLeft - marginRight, panelHeight - marginTop - marginBottom]
  const bottom = marginTop + innerHeight
  const parts = [
    `<text class="head" x="${marginLeft}" y="14">${escaped(title)}</text>`,
    `<text class="small" x="${marginLeft}" y="28">${escaped(figure.title)}</text>`
  ]
  for (const tick of ticks)
    parts.push(gridLine(tick, rounded(bottom - (tick / ceiling) * innerHeight), marginLeft, panelWidth - marginRight))
  const pitch = Math.min(barWidthMax, innerWidth / Math.max(1, bars.length))
  for (const [index, { name, value }] of bars.entries()) {
    const barHeight = (value / ceiling) * innerHeight
    const [x, y] = [rounded(marginLeft + index * pitch + barGap / 2), rounded(bottom - barHeight)]
    const shape = `x="${x}" y="${y}" width="${rounded(pitch - barGap)}" height="${rounded(barHeight)}"`
    parts.push(
      `<rect ${shape} fill="${colourOf(names.indexOf(name))}"><title>${escaped(`${name}: ${valueText(value)}`)}</title></rect>`,
      `<text class="value" x="${rounded(x + (pitch - barGap) / 2)}" y="${rounded(y - 3)}" text-anchor="middle">${shortText(value, 3)}</text>`
    )
  }
  parts.push(`<line class="axis" x1="${marginLeft}" x2="${panelWidth - marginRight}" y1="${bottom}" y2="${bottom}"/>`)
  return parts.join('\n')
}

function valueText(value: number): string {
  return value >= 100 ? Math.round(value).toLocaleString('en-US') : String(Number(value.toPrecision(3)))
}

function nameOf(row: BenchRow): string {
  return systemText(row)
}

function loadOf(row: BenchRow): string {
  return row.in_flight === null ? `${row.rate ?? 0} per second` : `${row.in_flight} in flight`
}

function colourOf(index: number): string {
  return palette[index % palette.length]!
}
