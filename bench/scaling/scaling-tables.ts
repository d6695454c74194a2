import { countText } from '../peers/cell-text.ts'
import { floorMessages } from './background-load.ts'
import { clusterLimits, exceededAt, ringMs } from './cluster-limits.ts'
import type { ClusterPlan } from './cluster-plan.ts'
import type { CountedRow, RingRow } from './counted-row.ts'
import { forwardsOf } from './request-load.ts'
import { gossipLoad } from './gossip-load.ts'
import type { Prediction } from './prediction.ts'
import { peersOf, ringBytes } from './ring-load.ts'
import type { ServiceTimes } from './service-times.ts'

type Cell = string | number

/** Formats a Markdown table, which is also readable in a terminal. */
export function tableText(head: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const line = (cells: readonly Cell[]): string => `| ${cells.join(' | ')} |`
  return [line(head), `|${head.map((_, column) => (column === 0 ? '---' : '--:')).join('|')}|`, ...rows.map(line)].join('\n')
}

/** Formats each cell as `counted / predicted`. */
export function countedTable(rows: readonly CountedRow[], predictionOf: (row: CountedRow) => Prediction): string {
  const head = [
    'hosts',
    'put',
    'get',
    'put, any host',
    'get, any host',
    'gossip, messages/s',
    'gossip, B/s',
    'repair, messages/s',
    'within a host, messages/s',
    'peers',
    'fullest host'
  ]
  return tableText(
    head,
    rows.map(row => {
      const { plan, put, get, background, unevenness } = predictionOf(row)
      const forwards = forwardsOf(plan)
      const gossip = gossipLoad(row.hosts)
      return [
        row.hosts,
        pair(row.put, put.messages),
        pair(row.get, get.messages),
        pair(row.putOfAnyone, put.messages + forwards),
        pair(row.getOfAnyone, get.messages + forwards),
        pair(row.gossipMessages, gossip.messages),
        `${countText(row.gossipBytes)} / ${countText(gossip.bytes)}`,
        pair(row.repairMessages, background.exchanges),
        pair(row.withinMessages, background.within, 1),
        pair(row.peers, peersOf(plan), 1),
        `${row.unevenness.toFixed(2)} / ≤ ${unevenness.toFixed(2)}`
      ]
    })
  )
}

export function ringTable(rows: readonly RingRow[], times: ServiceTimes): string {
  return tableText(
    ['hosts', 'partitions', 'CPU, ms', 'model, ms', 'peers', 'fullest host', 'hosts without data'],
    rows.map(row => [
      countText(row.hosts),
      countText(row.partitions),
      countText(row.cpuMs),
      countText((times.ringPair * row.partitions * row.hosts) / 1_000),
      row.peers.toFixed(1),
      row.unevenness.toFixed(2),
      row.without
    ])
  )
}

export function predictionTable(predictions: readonly Prediction[]): string {
  const head = [
    'hosts',
    'partitions',
    'puts/s',
    'gets/s',
    'mixed/s',
    'per host, relative to 3 hosts',
    'bottleneck',
    'NATS messages, put / get',
    'CPU µs, put / get',
    'fixed CPU',
    'with a host down',
    'limits exceeded (bold: something breaks)'
  ]
  const [first] = predictions
  return tableText(
    head,
    predictions.map(prediction => {
      const { plan, put, get, throughput } = prediction
      const share = first === undefined ? 1 : throughput / plan.hosts / (first.throughput / first.plan.hosts)
      return [
        countText(plan.hosts),
        countText(plan.partitions),
        thousands(prediction.puts),
        thousands(prediction.gets),
        thousands(throughput),
        percent(share, 0),
        prediction.bottleneck,
        `${put.batches.toFixed(1)} / ${get.batches.toFixed(1)}`,
        `${countText(put.hostsUs + put.natsUs)} / ${countText(get.hostsUs + get.natsUs)}`,
        percent(prediction.fixedShare, 2),
        percent(prediction.fixedShareAway, 2),
        prediction.exceeded.map(({ name, effect }) => (effect === 'breaks' ? `**${name}**` : name)).join('; ') || '–'
      ]
    })
  )
}

export function sizeTable(predictions: readonly Prediction[], times: ServiceTimes): string {
  const head = [
    'hosts',
    'partitions',
    'partitions per host',
    'routes per server',
    'routes in total',
    'routes, MB per server',
    'peers',
    'ring on the bus, KB',
    'ring as JSON, KB',
    'ring, CPU ms',
    'exchanges/s',
    'handoffs/s',
    'gossip, B/s',
    'gossip for a join, KB',
    'floors, messages/s'
  ]
  return tableText(
    head,
    predictions.map(({ plan, background }) => {
      const bytes = ringBytes(plan)
      const gossip = gossipLoad(plan.hosts)
      return [
        countText(plan.hosts),
        countText(plan.partitions),
        ((plan.partitions * Math.min(plan.replicas, plan.hosts)) / plan.hosts).toFixed(1),
        countText(background.routes),
        countText((plan.hosts * background.routes) / 2),
        countText((background.routes * times.routeBytes) / 1e6),
        peersOf(plan).toFixed(1),
        countText(bytes.bus / 1_000),
        countText(bytes.json / 1_000),
        countText(ringMs(plan, times)),
        background.exchanges.toFixed(2),
        background.handoffs.toFixed(2),
        countText(gossip.bytes),
        countText(gossip.bytesPerJoin / 1_000),
        countText(floorMessages(plan))
      ]
    })
  )
}

/** @param planFor for each column title, a function that makes the plan for a number of hosts */
export function limitTable(planFor: Readonly<Record<string, (hosts: number) => ClusterPlan>>, times: ServiceTimes): string {
  const names = Object.keys(planFor)
  return tableText(
    ['limit', 'formula', 'effect', ...names],
    clusterLimits.map(limit => [
      limit.name,
      limit.formula,
      limit.effect,
      ...names.map(name => {
        const hosts = exceededAt(limit, planFor[name]!, times)
        return hosts === undefined ? '–' : countText(hosts)
      })
    ])
  )
}

function pair(counted: number, modelled: number, digits = 2): string {
  return `${counted.toFixed(digits)} / ${modelled.toFixed(digits)}`
}

function thousands(number: number): string {
  return `${Math.round(number / 1_000).toLocaleString('en-US')} k`
}

function percent(share: number, digits: number): string {
  return `${(share * 100).toFixed(digits)} %`
}
