import { useContext } from 'preact/hooks'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import type { ReachOfHosts } from '../../ops/reach/reach.ts'
import { IsEmbedded } from '../embedded.ts'
import { WatchedCluster } from '../health.ts'
import { useHostChanges } from '../host-events.ts'
import { presentHosts } from '../model/attention.ts'
import { diskOf, type DiskUse } from '../model/host-figures.ts'
import type { HostChange } from '../model/host-changes.ts'
import { timeText, visible } from '../model/text.ts'
import { Card, Empty } from '../parts/card.tsx'
import { Concerns } from '../parts/concerns.tsx'
import { DiskCard } from '../parts/disk-card.tsx'
import { HostName } from '../parts/host-name.tsx'
import { HostTable } from '../parts/host-table.tsx'
import { Badge, PollNote } from '../parts/notes.tsx'
import { reachPath, reachPolling, ReachView } from '../parts/reach-view.tsx'
import { RingView } from '../parts/ring-view.tsx'
import { Trends } from '../parts/trends.tsx'
import { clusterPath, livePath } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { hostNow } from '../requests.ts'
import { hashOf, type Route } from '../route.ts'
import { Buckets } from './data.tsx'
import { Groups } from './groups.tsx'

const changesShown = 12

export function OverviewPage({ route }: { readonly route: Route }) {
  const cluster = usePoll<ClusterShown>(clusterPath)
  const changes = useHostChanges()
  const watched = useContext(WatchedCluster)
  const isEmbedded = useContext(IsEmbedded)
  const reach = usePoll<ReachOfHosts>(reachPath, reachPolling)
  if (cluster.value === undefined || watched === undefined) return <PollNote poll={cluster} what="the cluster" />
  const { level, sentence, concerns } = watched.health
  const disks = watched.figures.flatMap(each => diskOf(each) ?? [])
  return (
    <>
      <h1 class={`health ${level}`} aria-live="polite">
        {visible(sentence)}
      </h1>
      <div class="lead">
        <Concerns concerns={concerns} />
        {!isEmbedded && (
          <Card title="Hosts">
            <HostTable cluster={cluster.value} histories={watched.figures} disks={disks} />
          </Card>
        )}
      </div>
      {isEmbedded ? (
        <StoreOverview host={presentHosts(cluster.value)[0]!} disk={disks[0]} />
      ) : (
        <>
          <Trends live={undefined} />
          <RingView cluster={cluster.value} />
          <div class="pair">
            <ReachView
              poll={reach}
              names={presentHosts(cluster.value).map(({ name }) => name)}
              chosen={route.query.get('reach') ?? ''}
            />
            <Changes changes={changes} />
          </div>
        </>
      )}
    </>
  )
}

function StoreOverview({ host, disk }: { readonly host: HostShown; readonly disk: DiskUse | undefined }) {
  // A store that `carillon console` has just opened has not recorded any figures yet.
  const live = usePoll<HostHistoryShown>(disk === undefined ? livePath(host.name) : undefined).value
  return (
    <>
      <Trends live={disk === undefined ? live : undefined} />
      <Buckets />
      <Groups />
      <div class="pair">
        <DiskCard host={host} disk={disk ?? (live && diskOf(live))} />
        <Card title="Embedded store" actions={<a href={hashOf('host', { name: host.name })}>Show its process</a>}>
          <p>
            This store runs inside a program, with one copy of each key. The load and the log shown here belong to the process
            that has the store open. If no program had it open, that process is <code>carillon console</code> itself.
          </p>
        </Card>
      </div>
    </>
  )
}

function Changes({ changes }: { readonly changes: readonly HostChange[] }) {
  const nowMs = hostNow()
  // When a host starts, it sees every other host for the first time. That does not count as a change.
  const latest = changes
    .filter(({ before, state }) => before !== null && before !== state)
    .slice(-changesShown)
    .toReversed()
  return (
    <Card title="Latest changes">
      {latest.length === 0 ? (
        <Empty title="No changes">
          No host in this datacenter has changed state since the host that serves this page started.
        </Empty>
      ) : (
        <ol class="changes">
          {latest.map(({ atMs, host, before, state }) => (
            <li key={`${atMs} ${host} ${state}`}>
              <time dateTime={new Date(atMs).toISOString()}>{timeText(atMs, nowMs)}</time>
              <HostName name={host} />
              <span>
                {before} →{' '}
                <Badge level={state === 'up' ? 'good' : state === 'down' ? 'bad' : 'warn'}>
                  {before === 'leaving' && state === 'removed' ? 'left' : state}
                </Badge>
              </span>
            </li>
          ))}
        </ol>
      )}
    </Card>
  )
}
