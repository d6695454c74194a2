import { useState } from 'preact/hooks'
import { bytesText } from '../../api/wording.ts'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import { stateWord } from '../../ops/cluster/host-states.ts'
import type { Level } from '../model/attention.ts'
import { diskLevel, type DiskUse } from '../model/host-figures.ts'
import { durationText, grouped, oneLine } from '../model/text.ts'
import { HostName } from './host-name.tsx'
import { Badge } from './notes.tsx'
import { type SortedColumn, SortedTable } from './table.tsx'

/** With more hosts than this, a filter field appears and only the first hosts are shown. */
const unfilteredMax = 12

/** Every host; those that need attention come first. */
export function HostTable({ cluster, disks }: { readonly cluster: ClusterShown; readonly disks: readonly DiskUse[] }) {
  const [filter, setFilter] = useState('')
  const ill = new Set(cluster.health.reasons.flatMap(({ host }) => host ?? []))
  const wanted = filter.trim().toLowerCase()
  const hosts = cluster.hosts
    .filter(host => [host.name, host.zone, host.dc, stateWord(host, cluster)].some(text => text.toLowerCase().includes(wanted)))
    .toSorted((a, b) => Number(ill.has(b.name)) - Number(ill.has(a.name)))
  return (
    <>
      {cluster.hosts.length > unfilteredMax && <p>{statesWords(cluster)}</p>}
      {cluster.hosts.length > unfilteredMax && (
        <label class="filter">
          Filter by name, state, zone or datacenter
          <input type="search" value={filter} onInput={event => setFilter(event.currentTarget.value)} />
        </label>
      )}
      <SortedTable columns={columnsOf(cluster, disks)} rows={hosts} keyOf={({ uid }) => uid} noun="host" first={unfilteredMax} />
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

function columnsOf(cluster: ClusterShown, disks: readonly DiskUse[]): SortedColumn<HostShown>[] {
  const diskOf = ({ name }: HostShown) => disks.find(({ host }) => host === name)
  const text = (heading: string, by: (host: HostShown) => string): SortedColumn<HostShown> => ({
    heading,
    kind: 'wide',
    by,
    cell: host => oneLine(by(host), 80)
  })
  return [
    { heading: 'Host', by: ({ name }) => name, cell: ({ name }) => <HostName name={name} /> },
    { heading: 'State', by: host => stateOf(host, cluster)[1], cell: host => <HostState host={host} cluster={cluster} /> },
    text('Zone', ({ dc, zone }) => `${dc} / ${zone}`),
    { heading: 'Replicas', kind: 'wide number', by: host => host.partitions, cell: host => grouped(host.partitions) },
    { heading: 'Weight', kind: 'wide number', by: host => host.weight, cell: host => host.weight },
    {
      heading: 'Files',
      kind: 'wide number',
      by: host => host.data_bytes ?? -1,
      cell: ({ data_bytes: bytes }) => bytes !== undefined && bytesText(bytes)
    },
    { heading: 'Disk', kind: 'number', by: host => diskOf(host)?.share ?? -1, cell: host => <Disk disk={diskOf(host)} /> },
    text('Version', ({ version }) => version),
    text('Address', ({ http }) => http.replace(/^https?:\/\//, ''))
  ]
}

export function HostState({ host, cluster }: { readonly host: HostShown; readonly cluster: ClusterShown }) {
  const [level, text] = stateOf(host, cluster)
  return <Badge level={level}>{text}</Badge>
}

function stateOf(host: HostShown, cluster: ClusterShown): readonly [Level | 'none', string] {
  const state = stateWord(host, cluster)
  const has = (code: string): boolean => cluster.health.reasons.some(reason => reason.code === code && reason.host === host.name)
  if (state === 'degraded') return [has('host_degraded') || has('host_unready') ? 'bad' : 'warn', state]
  if (state === 'up' && host.ready === false)
    return has('host_unready') ? ['bad', 'up, not ready'] : ['warn', 'up, waits for others']
  if (state === 'up') return ['good', state]
  if (state === 'left' || state === 'removed') return ['none', state]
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
