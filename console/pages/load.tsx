import { listed } from '../../api/wording.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { presentHosts } from '../model/attention.ts'
import { loadSentence } from '../model/host-figures.ts'
import { mayOperate } from '../model/rights.ts'
import { counted } from '../model/text.ts'
import { Busiest } from '../parts/busiest.tsx'
import { DiskTable, FigureTable } from '../parts/figure-table.tsx'
import { HostCharts, minutesOf, RangeChoice, useHistories } from '../parts/host-charts.tsx'
import { NameOptions } from '../parts/name-options.tsx'
import { Failure, PollNote } from '../parts/notes.tsx'
import { SlowRequests } from '../parts/slow-requests.tsx'
import { inOrder } from '../parts/table.tsx'
import { clusterPath } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { useRights } from '../rights.ts'
import { go, hashOf, type Route } from '../route.ts'

/** Traffic, latency, errors and disks of all hosts over time, and what causes the load. */
export function LoadPage({ route }: { readonly route: Route }) {
  const rights = useRights()
  const cluster = usePoll<ClusterShown>(clusterPath)
  const hosts = cluster.value === undefined ? [] : presentHosts(cluster.value).filter(({ state }) => state !== 'down')
  const names = hosts.map(({ name }) => name).sort(inOrder)
  const host = names.find(name => name === route.query.get('host')) ?? ''
  const chosen = host === '' ? names : [host]
  const minutes = minutesOf(route, chosen.length)
  const answers = useHistories(chosen, minutes)
  const histories = answers.flatMap(({ value }) => value ?? [])
  // The charts keep what a silent host has reported, but it is not shown as the present.
  const current = answers.flatMap(({ value, failure }) => (failure === undefined ? (value ?? []) : []))
  const silent = answers.filter(({ failure }) => failure !== undefined)
  return (
    <>
      <div class="heading">
        <h1>{current.length === 0 ? 'Reading the figures …' : loadSentence(current)}</h1>
        <select
          class="choice"
          aria-label="Hosts"
          value={host}
          onChange={event => go(hashOf('load', { ...Object.fromEntries(route.query), host: event.currentTarget.value }))}
        >
          <option value="">All hosts</option>
          <NameOptions names={names} />
        </select>
        <RangeChoice route={route} minutes={minutes} />
      </div>
      {cluster.value === undefined && <PollNote poll={cluster} what="the cluster" />}
      {silent.length > 0 && <Failure text={`No figures from ${listed(silent.map(each => each.host))}: ${silent[0]!.failure}.`} />}
      {answers.length > 0 && answers.length < chosen.length && (
        <p class="muted" role="status">
          Still reading {counted(chosen.length - answers.length, 'host')}.
        </p>
      )}
      <HostCharts histories={histories} minutes={minutes} />
      {current.length > 0 && (
        <>
          <FigureTable histories={current} />
          <DiskTable histories={current} />
        </>
      )}
      {mayOperate(rights) && (
        <>
          <Busiest host={host} />
          <SlowRequests host={host} />
        </>
      )}
    </>
  )
}
