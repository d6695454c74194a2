import { useState } from 'preact/hooks'
import { bytesText } from '../../api/wording.ts'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import { hasStopped, stateWord } from '../../ops/cluster/host-states.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import { type Level, strainIn } from '../model/attention.ts'
import { diskLevel, type DiskUse, jointValue, type Measure, measures } from '../model/host-figures.ts'
import { durationText, grouped, oneLine } from '../model/text.ts'
import { HostName } from './host-name.tsx'
import { Badge } from './notes.tsx'
import { inOrder, type SortedColumn, SortedTable } from './table.tsx'

/** With more hosts than this, a filter field appears and only the first hosts are shown. */
const unfilteredMax = 12

interface HostTableProps {
  readonly cluster: ClusterShown
  readonly histories: readonly HostHistoryShown[]
  readonly disks: readonly DiskUse[]
}

/** Every host with its state and load; those that need attention come first. */
export function HostTable(props: HostTableProps) {
  const { cluster } = props
  const [filter, setFilter] = useState('')
  const ill = new Set(cluster.health.reasons.flatMap(({ host }) => host ?? []).concat(fullHosts(cluster)))
  const wanted = filter.trim().toLowerCase()
  const hosts = cluster.hosts
    .filter(host =>
      [host.name, host.zone, host.dc, host.state, stateOf(host, cluster)[1]].some(text => text.toLowerCase().includes(wanted))
    )
    .toSorted((a, b) => Number(ill.has(b.name)) - Number(ill.has(a.name)) || inOrder(a.name, b.name))
  return (
    <>
      {cluster.hosts.length > unfilteredMax && <p>{statesWords(cluster)}</p>}
      {cluster.hosts.length > unfilteredMax && (
        <label class="filter">
          Filter by name, state, zone or datacenter
          <input type="search" value={filter} onInput={event => setFilter(event.currentTarget.value)} />
        </label>
      )}
      <SortedTable columns={columnsOf(props)} rows={hosts} keyOf={({ uid }) => uid} noun="host" first={unfilteredMax} />
      {hosts.length === 0 && <p class="muted">No host matches.</p>}
    </>
  )
}

/** `97 up, 3 down`: the most frequent state first. */
function statesWords(cluster: ClusterShown): string {
  const counts = new Map<string, number>()
  for (const state of cluster.hosts.map(host => stateWord(host, cluster))) counts.set(state, (counts.get(state) ?? 0) + 1)
  return [...counts]
    .sort(([, one], [, other]) => other - one)
    .map(([state, count]) => `${grouped(count)} ${state}`)
    .join(', ')
}

function columnsOf({ cluster, histories, disks }: HostTableProps): SortedColumn<HostShown>[] {
  const diskOf = ({ name }: HostShown) => disks.find(({ host }) => host === name)
  const text = (heading: string, by: (host: HostShown) => string): SortedColumn<HostShown> => ({
    heading,
    kind: 'wide',
    by,
    cell: host => oneLine(by(host), 80)
  })
  const now = jointValue(histories)
  const load = (heading: string, { read, textOf }: Measure): SortedColumn<HostShown> => {
    const values = new Map(histories.map(history => [history.host, now(read, [history])]))
    const by = ({ name }: HostShown): number => values.get(name) ?? -1
    return { heading, kind: 'number', by, cell: host => (by(host) < 0 ? '–' : textOf(by(host))) }
  }
  return [
    { heading: 'Host', by: ({ name }) => name, cell: ({ name }) => <HostName name={name} /> },
    { heading: 'State', by: host => stateOf(host, cluster)[1], cell: host => <HostState host={host} cluster={cluster} /> },
    load('Requests', measures.requests),
    load('Latency, p99', measures.latency),
    load('CPU cores', measures.cores),
    { heading: 'Replicas', kind: 'wide extra number', by: host => host.partitions, cell: host => grouped(host.partitions) },
    { heading: 'Weight', kind: 'wide extra number', by: host => host.weight, cell: host => host.weight },
    {
      heading: 'Files',
      kind: 'wide extra number',
      by: host => host.data_bytes ?? -1,
      cell: ({ data_bytes: bytes }) => bytes !== undefined && bytesText(bytes)
    },
    { heading: 'Disk', kind: 'wide number', by: host => diskOf(host)?.share ?? -1, cell: host => <Disk disk={diskOf(host)} /> },
    text('Zone', ({ dc, zone }) => (cluster.datacenters.length > 1 ? `${dc} / ${zone}` : zone)),
    text('Version', ({ version }) => version)
  ]
}

export function HostState({ host, cluster }: { readonly host: HostShown; readonly cluster: ClusterShown }) {
  const [level, text] = stateOf(host, cluster)
  return <Badge level={level}>{text}</Badge>
}

function fullHosts({ health }: ClusterShown): string[] {
  return health.reasons.flatMap(reason => (reason.code === 'no_room' ? (reason.full ?? []) : []))
}

/** Begins with the word that the commands print. */
function stateOf(host: HostShown, cluster: ClusterShown): readonly [Level | 'none', string] {
  const state = stateWord(host, cluster)
  const has = (code: string): boolean => cluster.health.reasons.some(reason => reason.code === code && reason.host === host.name)
  if (state === 'degraded') return [has('host_degraded') || has('host_unready') ? 'bad' : 'warn', state]
  if (hasStopped(host.name, cluster)) return ['bad', `${state}, stopped`]
  if (state === 'up' && fullHosts(cluster).includes(host.name)) return ['bad', 'up, disk full']
  if (cluster.health.reasons.some(reason => reason.host === host.name && strainIn(reason) === 'overloaded'))
    return ['bad', `${state}, overloaded`]
  if (state === 'up' && host.ready === false)
    return has('host_unready') ? ['bad', 'up, not ready'] : ['warn', 'up, waiting for others']
  const [succession] = cluster.health.reasons.flatMap(reason => (reason.host === host.name && 'replaces' in reason ? reason : []))
  if (succession !== undefined) {
    const stage = succession.code === 'successor_refused' ? 'will not replace' : 'replaces'
    return ['warn', `${state}, ${stage} ${oneLine(succession.replaces ?? '', 64)}`]
  }
  if (state === 'joining' && has('join_blocked')) return ['warn', 'joining, blocked']
  if (state === 'up') return ['good', state]
  if (state === 'spare' || state === 'left' || state === 'removed') return ['none', state]
  return [state === 'down' ? 'bad' : 'warn', state]
}

function Disk({ disk }: { readonly disk: DiskUse | undefined }) {
  if (disk === undefined) return null
  const level = diskLevel(disk)
  const text = `${Math.floor(100 * disk.share)} % full`
  return (
    <>
      {level === 'good' ? text : <Badge level={level}>{text}</Badge>}
      {disk.fullSeconds !== undefined && <small>full in {durationText(disk.fullSeconds * 1_000)}</small>}
    </>
  )
}
