import { useState } from 'preact/hooks'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import type { Level } from '../model/attention.ts'
import { diskLevel, type DiskUse } from '../model/host-figures.ts'
import { mayOperate } from '../model/rights.ts'
import { durationText, grouped, oneLine } from '../model/text.ts'
import { useRights } from '../rights.ts'
import { hashOf } from '../route.ts'
import { Badge } from './notes.tsx'
import { Table, useFirstOf } from './table.tsx'

/** With more hosts than this, a filter field appears and only the first hosts are shown. */
const unfilteredMax = 12

/** Every host; those that need attention come first. */
export function HostTable({ cluster, disks }: { readonly cluster: ClusterShown; readonly disks: readonly DiskUse[] }) {
  const [filter, setFilter] = useState('')
  const ill = new Set(cluster.health.reasons.flatMap(({ host }) => host ?? []))
  const wanted = filter.trim().toLowerCase()
  const hosts = cluster.hosts
    .filter(({ name, zone, dc, state }) => [name, zone, dc, state].some(text => text.toLowerCase().includes(wanted)))
    .toSorted((a, b) => Number(ill.has(b.name)) - Number(ill.has(a.name)))
  const [shown, more] = useFirstOf(hosts, unfilteredMax, 'host')
  return (
    <>
      {cluster.hosts.length > unfilteredMax && <p>{statesWords(cluster.hosts)}</p>}
      {cluster.hosts.length > unfilteredMax && (
        <label class="filter">
          Filter by name, state, zone or datacenter
          <input type="search" value={filter} onInput={event => setFilter(event.currentTarget.value)} />
        </label>
      )}
      <Table
        columns={[
          'Host',
          'State',
          ['Datacenter', 'wide'],
          ['Zone', 'wide'],
          'Disk',
          ['Replicas', 'wide number'],
          ['Weight', 'wide number'],
          ['Version', 'wide'],
          ['Address', 'wide']
        ]}
      >
        {shown.map(host => (
          <HostRow key={host.uid} host={host} disk={disks.find(disk => disk.host === host.name)} />
        ))}
      </Table>
      {more}
      {hosts.length === 0 && <p class="muted">No host matches.</p>}
    </>
  )
}

/** `97 up, 3 down`: the most frequent state first. */
function statesWords(hosts: readonly HostShown[]): string {
  const counts = new Map<string, number>()
  for (const { state } of hosts) counts.set(state, (counts.get(state) ?? 0) + 1)
  return [...counts]
    .sort(([, one], [, other]) => other - one)
    .map(([state, count]) => `${grouped(count)} ${state}`)
    .join(', ')
}

function HostRow({ host, disk }: { readonly host: HostShown; readonly disk: DiskUse | undefined }) {
  const { name, dc, zone, partitions, weight, version, http } = host
  const [level, state] = stateOf(host)
  const isOperator = mayOperate(useRights())
  return (
    <tr>
      <th scope="row">
        {isOperator ? <a href={hashOf('actors', { host: name })}>{oneLine(name, 64)}</a> : oneLine(name, 64)}
        <small class="slim">
          {oneLine(dc, 64)} / {oneLine(zone, 64)}
        </small>
      </th>
      <td>
        <Badge level={level}>{state}</Badge>
      </td>
      <td class="wide">{oneLine(dc, 64)}</td>
      <td class="wide">{oneLine(zone, 64)}</td>
      <td>{disk !== undefined && <Disk disk={disk} />}</td>
      <td class="wide number">{grouped(partitions)}</td>
      <td class="wide number">{weight}</td>
      <td class="wide">{oneLine(version, 32)}</td>
      <td class="wide">{oneLine(http.replace(/^https?:\/\//, ''), 80)}</td>
    </tr>
  )
}

function stateOf({ state, ready }: HostShown): readonly [Level | 'none', string] {
  if (state === 'up') return ready === false ? ['bad', 'up, not ready'] : ['good', 'up']
  if (state === 'left' || state === 'removed') return ['none', state]
  return [state === 'down' ? 'bad' : 'warn', state]
}

function Disk({ disk }: { readonly disk: DiskUse }) {
  const level = diskLevel(disk)
  const text = `${Math.floor(100 * disk.share)} % full`
  return (
    <>
      {level === 'good' ? text : <Badge level={level}>{text}</Badge>}
      {disk.fullSeconds !== undefined && <small>full in {durationText(disk.fullSeconds * 1_000)}</small>}
    </>
  )
}
