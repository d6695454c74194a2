import { colours, gridLine, legendEntry, rounded, svgFile, ticksTo } from '../peers/svg.ts'

/** The table in docs/performance.md, More hosts and threads. */
export interface PublishedCosts {
  readonly callers: readonly string[]
  /** CPU of a request among three hosts, for each kind of caller. Each cost is a multiple of it. */
  readonly baseUs: readonly number[]
  /** The first is that of three hosts. The control is left out. */
  readonly clusters: readonly { readonly hosts: number; readonly threads: number; readonly costs: readonly number[] }[]
}

export function publishedCosts(manual: string): PublishedCosts {
  const table = /^\| cluster \| plain NATS .*\n(?:\|.*\n)+/m.exec(manual)![0]
  const [head, ...rows] = table.split('\n').map(line => line.slice(2, -2).split(' | '))
  const clusters = rows.flatMap(([name, ...cells]) => {
    const [, hosts, threads = 1] = /^(\d+) hosts(?: with (\d+) threads)?$/.exec(name!) ?? []
    return hosts === undefined
      ? []
      : { hosts: Number(hosts), threads: Number(threads), costs: cells.map(cell => Number.parseFloat(cell)) }
  })
  const baseUs = clusters[0]!.costs
  return { callers: head!.slice(1), baseUs, clusters: clusters.with(0, { ...clusters[0]!, costs: baseUs.map(() => 1) }) }
}

const [width, height] = [680, 330]
const [left, right, top, bottom] = [40, 460, 40, 285]
const palette = [colours.vermilion, colours.green, colours.blue, colours.orange]

/** Draws the throughput that follows from the costs, if each host has cores of its own. */
export function throughputSvg({ callers, clusters }: PublishedCosts): string {
  const sizes = clusters.filter(({ threads }) => threads === 1)
  const first = sizes[0]!
  const lines = callers.map((name, at) => ({
    name,
    colour: palette[at]!,
    dashes: 'none',
    gains: sizes.map(({ hosts, costs }) => hosts / first.hosts / costs[at]!)
  }))
  const ideal = {
    name: 'in proportion to the hosts',
    colour: colours.grey,
    dashes: '4',
    gains: sizes.map(({ hosts }) => hosts / first.hosts)
  }
  const all = [ideal, ...lines].sort((a, b) => b.gains.at(-1)! - a.gains.at(-1)!)
  const ticks = ticksTo(Math.max(...all.flatMap(({ gains }) => gains)))
  const x = (hosts: number): number => rounded(left + ((right - left) * hosts) / sizes.at(-1)!.hosts)
  const y = (gain: number): number => rounded(bottom - ((bottom - top) * gain) / ticks.at(-1)!)
  const label = (text: string | number, atX: number, atY: number): string =>
    `<text class="small" x="${atX}" y="${atY}" text-anchor="middle">${text}</text>`
  return svgFile(width, height, 'Throughput as a multiple of three hosts. Calculated from costs on one machine, not measured.', [
    ...ticks.map(tick => gridLine(tick, y(tick), left, right)),
    ...sizes.map(({ hosts }) => label(hosts, x(hosts), bottom + 16)),
    label('hosts', (left + right) / 2, bottom + 34),
    ...all.flatMap(({ name, colour, dashes, gains }, rank) => [
      `<polyline class="line" stroke="${colour}" stroke-dasharray="${dashes}" points="${gains.map((gain, at) => `${x(sizes[at]!.hosts)},${y(gain)}`).join(' ')}"/>`,
      legendEntry(`${name}: ${gains.at(-1)!.toFixed(1)}`, colour, right + 16, top + 20 * rank)
    ])
  ])
}
