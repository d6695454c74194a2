import { Fragment } from 'preact'
import { useContext } from 'preact/hooks'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import { isDatacenterDown, successionOf } from '../../ops/cluster/host-states.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { IsEmbedded } from '../embedded.ts'
import { WatchedCluster } from '../health.ts'
import { useHistories } from '../histories.ts'
import { useLogLines } from '../log-lines.ts'
import { concernsAbout, presentHosts } from '../model/attention.ts'
import { diskOf, measures } from '../model/host-figures.ts'
import { logEvents } from '../model/log-events.ts'
import { mayOperate } from '../model/rights.ts'
import { counted, durationText, grouped, oneLine } from '../model/text.ts'
import { backgroundSentence, figureWords, waitWords, type WorkRow, workWords } from '../model/work-words.ts'
import { Card, Empty, Tile } from '../parts/card.tsx'
import { Concerns } from '../parts/concerns.tsx'
import { DiskCard } from '../parts/disk-card.tsx'
import { HostCharts, minutesOf, RangeChoice } from '../parts/host-charts.tsx'
import { useHostColour } from '../parts/host-name.tsx'
import { HostState } from '../parts/host-table.tsx'
import { Failure, PollNote } from '../parts/notes.tsx'
import { type SortedColumn, SortedTable } from '../parts/table.tsx'
import { MeasureTile } from '../parts/trends.tsx'
import { clusterPath, livePath, workPath } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { useRights } from '../rights.ts'
import { hashOf, type Route } from '../route.ts'
import { LogList } from './log.tsx'

const eventsShown = 10
/** Every other host logs each event of a host that is down. */
const observedLinesMax = 200

/** Everything about one host, and what can be done with it. */
export function HostPage({ route }: { readonly route: Route }) {
  const cluster = usePoll<ClusterShown>(clusterPath)
  const name = route.query.get('name') ?? ''
  if (cluster.value === undefined) return <PollNote poll={cluster} what="the cluster" />
  const host = presentHosts(cluster.value).find(each => each.name === name)
  if (host !== undefined) return <Host key={name} host={host} cluster={cluster.value} route={route} />
  return (
    <Empty title={`The cluster has no host “${oneLine(name, 64)}”.`}>
      It may have left. <a href={hashOf('')}>Show all hosts</a>
    </Empty>
  )
}

function Host({ host, cluster, route }: { readonly host: HostShown; readonly cluster: ClusterShown; readonly route: Route }) {
  const { name, uptime_seconds: uptime } = host
  const isOperator = mayOperate(useRights())
  const isDown = host.state === 'down'
  const minutes = minutesOf(route, 1)
  const [{ value, failure } = {}] = useHistories(isDown ? [] : [name], minutes)
  const isSilent = isDown || failure !== undefined
  const current = isSilent || value === undefined ? [] : [value]
  const concerns = concernsAbout(name, useContext(WatchedCluster)?.health.concerns ?? [])
  const remark = useContext(IsEmbedded) ? 'of the whole program' : 'without the nats-server'
  return (
    <div class="host-page" style={{ '--host': `var(${useHostColour()(name)})` }}>
      <div class="heading">
        <h1>
          <span class="host">{oneLine(name, 64)}</span> <HostState host={host} cluster={cluster} />
        </h1>
        {isOperator && (
          <Actions host={host} isReplaceable={successionOf(cluster, name) === undefined && !isDatacenterDown(cluster, host.dc)} />
        )}
      </div>
      <Concerns concerns={concerns} />
      <Failure text={failure && `Can’t read its figures: ${failure}.`} />
      {!isDown && (
        <div class="tiles">
          <Tile title="Uptime" value={uptime === undefined ? '–' : durationText(uptime * 1_000)}>
            <small>of process {host.pid}</small>
          </Tile>
          <MeasureTile measure={measures.requests} histories={current} />
          <MeasureTile measure={measures.latency} histories={current} />
          <MeasureTile measure={measures.cores} histories={current} remark={remark} />
          <MeasureTile measure={measures.memory} histories={current} remark={remark} />
        </div>
      )}
      <div class="pair">
        <Facts host={host} />
        {!isDown && <DiskCard host={host} disk={value && diskOf(value)} />}
      </div>
      <div class="heading">
        <h2>Over time</h2>
        <RangeChoice route={route} minutes={minutes} />
      </div>
      <HostCharts hosts={[name]} silent={isSilent ? [name] : []} current={current} minutes={minutes} />
      {!isDown && <Background name={name} />}
      {isOperator && <LatestLog name={name} isDown={isDown} />}
    </div>
  )
}

/** Changes of the ring lead to a plan, which shows their effect before anything moves. */
function Actions({ host: { name: host, state }, isReplaceable }: { readonly host: HostShown; readonly isReplaceable: boolean }) {
  const isInCluster = !useContext(IsEmbedded)
  const plan = (change: string): string => hashOf('moves', { change, host })
  const links =
    state === 'down'
      ? { ...(isReplaceable && { 'Replace it': plan('replace') }) }
      : {
          'Its actors': hashOf('actors', { host }),
          ...(isInCluster && { 'Its clients': hashOf('load', { host }) }),
          ...(isInCluster && state === 'up' && { 'Change its weight': plan('weight'), 'Let it leave': plan('leave') })
        }
  return (
    <div class="host-actions">
      {Object.entries(links).map(([text, hash]) => (
        <a key={text} href={hash}>
          {text}
        </a>
      ))}
    </div>
  )
}

function Facts({ host: { version, dc, zone, partitions, weight, http, nats } }: { readonly host: HostShown }) {
  const facts = {
    Version: version,
    ...(!useContext(IsEmbedded) && {
      Location: `datacenter ${dc}, zone ${zone}`,
      Owns: `${counted(partitions, 'partition replica')}, with weight ${weight}`,
      HTTP: http,
      NATS: nats
    })
  }
  return (
    <Card title="About">
      <dl class="host-facts">
        {Object.entries(facts).map(([term, text]) => (
          <Fragment key={term}>
            <dt>{term}</dt>
            <dd>{oneLine(text)}</dd>
          </Fragment>
        ))}
      </dl>
    </Card>
  )
}

const taskColumns: readonly SortedColumn<WorkRow>[] = [
  { heading: 'Task', by: ({ item }) => workWords(item), cell: ({ item }) => workWords(item) },
  { heading: 'State', by: waitWords, cell: waitWords },
  { heading: 'Current or last run', kind: 'wide', cell: ({ item }) => figureWords(item) },
  { heading: 'Runs', kind: 'wide number', by: ({ item }) => item.runs, cell: ({ item }) => grouped(item.runs) }
]

function Background({ name }: { readonly name: string }) {
  const live = usePoll<HostHistoryShown>(livePath(name), { everyMs: 5_000 })
  const work = usePoll<WorkShown>(workPath)
  const items = work.value?.hosts.find(({ host }) => host === name)?.items ?? []
  const rows = items.map(item => ({ host: name, item })).sort((one, other) => Number(one.item.ready) - Number(other.item.ready))
  const background = live.failure === undefined ? live.value?.background : undefined
  return (
    <Card title="Background work">
      {background !== undefined && <p>{backgroundSentence(background)}</p>}
      <PollNote poll={work} what="its tasks" />
      {rows.length > 0 && <SortedTable columns={taskColumns} rows={rows} keyOf={({ item }) => item.job} noun="task" first={8} />}
    </Card>
  )
}

function LatestLog({ name, isDown }: { readonly name: string; readonly isDown: boolean }) {
  // A host that is down cannot be asked for its own lines.
  const search = isDown ? { text: name } : { host: name }
  const limit = isDown ? observedLinesMax : eventsShown
  const { lines, silent, failure } = useLogLines(new URLSearchParams(search).toString(), '', limit, true)
  return (
    <Card
      title={isDown ? 'What other hosts logged about it' : 'Its log'}
      actions={<a href={hashOf('log', search)}>Search all lines</a>}
    >
      <Failure text={failure && `Can’t read the log: ${failure}.`} />
      {!isDown && silent.length > 0 && <Failure text="It is not answering, so its latest log lines are missing." />}
      {lines?.length === 0 && failure === undefined && (isDown || silent.length === 0) && (
        <p class="muted">There are no lines.</p>
      )}
      {lines !== undefined && <LogList events={logEvents(lines).slice(0, eventsShown)} />}
    </Card>
  )
}
