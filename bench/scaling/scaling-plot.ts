import { colours, decades, gridLine, legendEntry, rounded, svgFile, ticksTo } from '../peers/svg.ts'
import type { CountedRow } from './counted-row.ts'
import type { Prediction } from './prediction.ts'

const lineColours = { put: colours.blue, get: colours.vermilion, mixed: colours.green, ideal: colours.grey }

const [panelWidth, panelHeight] = [380, 260]
const [left, right, top, bottom] = [56, 20, 48, 40]
const headHeight = 30
const labelHeight = 12

interface Line {
  readonly name: string
  readonly colour: string
  readonly isDashed?: boolean
  readonly points: readonly (readonly [hosts: number, value: number])[]
}

interface Panel {
  readonly title: string
  readonly unit: string
  readonly isLogarithmic: boolean
  readonly lines: readonly Line[]
  /** Measured values, drawn as dots. */
  readonly dots: readonly Line[]
}

/**
 * Plots throughput, messages per operation and CPU per operation against the number of hosts, in three panels. Lines are
 * predictions of the model, dots were counted in simulation.
 */
export function scalingPlot(predictions: readonly Prediction[], counted: readonly CountedRow[]): string {
  const line = (name: string, colour: string, of: (one: Prediction) => number, isDashed = false): Line => ({
    name,
    colour,
    isDashed,
    points: predictions.map(one => [one.plan.hosts, of(one)] as const)
  })
  const dots = (name: string, colour: string, of: (row: CountedRow) => number): Line => ({
    name,
    colour,
    points: counted.map(row => [row.hosts, of(row)] as const)
  })
  const first = predictions[0]!
  const ideal = first.throughput / first.plan.hosts
  const panels: Panel[] = [
    {
      title: 'Throughput (model)',
      unit: 'operations a second, whole cluster',
      isLogarithmic: true,
      lines: [
        line('gets', lineColours.get, one => one.gets),
        line('mixed', lineColours.mixed, one => one.throughput),
        line('puts', lineColours.put, one => one.puts),
        line('mixed at 3 hosts, × n', lineColours.ideal, one => ideal * one.plan.hosts, true)
      ],
      dots: []
    },
    {
      title: 'Messages of one operation',
      unit: 'of the bus (dots: counted, lines: model); dashed: of NATS',
      isLogarithmic: false,
      lines: [
        line('put', lineColours.put, one => one.put.messages),
        line('get', lineColours.get, one => one.get.messages),
        line('', lineColours.put, one => one.put.batches, true),
        line('', lineColours.get, one => one.get.batches, true)
      ],
      dots: [dots('', lineColours.put, row => row.put), dots('', lineColours.get, row => row.get)]
    },
    {
      title: 'CPU of one operation (model)',
      unit: 'µs, hosts and nats-servers; dashed: nats-servers alone',
      isLogarithmic: false,
      lines: [
        line('put', lineColours.put, one => one.put.hostsUs + one.put.natsUs),
        line('get', lineColours.get, one => one.get.hostsUs + one.get.natsUs),
        line('', lineColours.put, one => one.put.natsUs, true),
        line('', lineColours.get, one => one.get.natsUs, true)
      ],
      dots: []
    }
  ]
  const { plan } = first
  const title = `${plan.coresPerHost} cores a host, N=${plan.replicas}, R=${plan.reads}, W=${plan.writes}, ${plan.valueBytes}-byte values; by hosts`
  const [width, height] = [panels.length * panelWidth, headHeight + panelHeight]
  const ends = [Math.min(...predictions.map(one => one.plan.hosts)), Math.max(...predictions.map(one => one.plan.hosts))] as const
  const content = panels.map(
    (panel, index) => `<g transform="translate(${index * panelWidth} ${headHeight})">${panelText(panel, ends)}</g>`
  )
  return svgFile(width, height, title, content)
}

function panelText(panel: Panel, [fewest, most]: readonly [number, number]): string {
  const values = [...panel.lines, ...panel.dots].flatMap(({ points }) => points.map(([, value]) => value))
  const highest = Math.max(...values)
  const lowest = panel.isLogarithmic ? Math.min(...values) : 0
  const ticks = panel.isLogarithmic ? decades(lowest, highest) : ticksTo(highest)
  const [floor, ceiling] = [panel.isLogarithmic ? Math.min(lowest, ticks[0]!) : 0, Math.max(highest, ticks.at(-1)!)]
  const innerWidth = panelWidth - left - right
  const innerHeight = panelHeight - top - bottom
  const x = (hosts: number): number => rounded(left + (Math.log(hosts / fewest) / Math.log(most / fewest)) * innerWidth)
  const height = (value: number): number =>
    panel.isLogarithmic ? Math.log(value / floor) / Math.log(ceiling / floor) : (value - floor) / (ceiling - floor)
  const y = (value: number): number => rounded(top + (1 - height(value)) * innerHeight)
  const parts = [
    `<text class="head" x="${left}" y="14">${panel.title}</text>`,
    `<text class="small" x="${left}" y="28">${panel.unit}</text>`,
    ...ticks.map(tick => gridLine(tick, y(tick), left, panelWidth - right)),
    ...(panel.lines[0]?.points ?? []).map(
      ([hosts]) => `<text class="small" x="${x(hosts)}" y="${panelHeight - bottom + 16}" text-anchor="middle">${hosts}</text>`
    )
  ]
  for (const { colour, isDashed = false, points } of panel.lines) {
    const path = points.map(([hosts, value]) => `${x(hosts)},${y(value)}`).join(' ')
    parts.push(`<polyline class="line" stroke="${colour}"${isDashed ? ' stroke-dasharray="5 4"' : ''} points="${path}"/>`)
  }
  const named = panel.lines.filter(({ name }) => name !== '')
  for (const [index, { name, colour }] of named.entries()) {
    const column = left + 8 + index * (innerWidth / named.length)
    parts.push(legendEntry(name, colour, rounded(column), panelHeight - labelHeight))
  }
  for (const { colour, points } of panel.dots)
    for (const [hosts, value] of points) parts.push(`<circle cx="${x(hosts)}" cy="${y(value)}" r="3.5" fill="${colour}"/>`)
  return parts.join('\n')
}
