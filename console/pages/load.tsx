import { listed } from '../../api/wording.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { seenHistories, useHistories } from '../histories.ts'
import { presentHosts } from '../model/attention.ts'
import { loadSentence } from '../model/host-figures.ts'
import { mayOperate } from '../model/rights.ts'
import { counted } from '../model/text.ts'
import { Busiest } from '../parts/busiest.tsx'
import { DiskTable, FigureTable } from '../parts/figure-table.tsx'
import { HostCharts, minutesOf, RangeChoice } from '../parts/host-charts.tsx'
import { NameOptions } from '../parts/name-options.tsx'
import { Failure, PollNote } from '../parts/notes.tsx'
import { SlowRequests } from '../parts/slow-requests.tsx'
import { inOrder } from '../parts/table.tsx'
import { clusterPath } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { hostNow } from '../requests.ts'
import { useRights } from '../rights.ts'
import { go, hashOf, type Route } from '../route.ts'

/** Traffic, latency, errors and disks of all hosts over time, and what causes the load. */
export function LoadPage({ route }: { readonly route: Route }) {
  const rights = useRights()
  const cluster = usePoll<ClusterShown>(clusterPath)
  const present = cluster.value === undefined ? [] : presentHosts(cluster.value)
  const asked = route.query.get('host')
  const minutes = minutesOf(route, present.some(({ name }) => name === asked) ? 1 : present.length)
  // A host that was removed stays for as long as its curves are in range.
  const recent = seenHistories.get().filter(({ times }) => 1_000 * times.at(-1)! > hostNow() - 60_000 * minutes)
  const names = [...new Set([...present.map(({ name }) => name), ...recent.map(each => each.host)])].sort(inOrder)
  const host = names.find(name => name === asked) ?? ''
  const chosen = host === '' ? names : [host]
  const running = chosen.filter(name => present.some(each => each.name === name && each.state !== 'down'))
  const answers = useHistories(running, minutes)
  // The charts keep what a silent host has reported, but it is not shown as the present.
  const current = answers.flatMap(({ value, failure }) => (failure === undefined ? (value ?? []) : []))
  const failed = answers.filter(({ failure }) => failure !== undefined)
  const silent = chosen.filter(name => !running.includes(name) || failed.some(each => each.host === name))
  const waiting = silent.length > 0 && silent.length === chosen.length ? 'There are no current figures.' : 'Reading the figures …'
  return (
    <>
      <div class="heading">
        <h1>{current.length === 0 ? waiting : loadSentence(current)}</h1>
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
      {failed.length > 0 && <Failure text={`No figures from ${listed(failed.map(each => each.host))}: ${failed[0]!.failure}.`} />}
      {answers.length > 0 && answers.length < running.length && (
        <p class="muted" role="status">
          Still reading {counted(running.length - answers.length, 'host')}.
        </p>
      )}
      <HostCharts hosts={chosen} silent={silent} current={current} minutes={minutes} />
      {current.length > 0 && (
        <>
          <FigureTable histories={current} />
          <DiskTable histories={current} />
        </>
      )}
      {mayOperate(rights) && running.length > 0 && (
        <>
          <Busiest host={host} />
          <SlowRequests host={host} />
        </>
      )}
    </>
  )
}
