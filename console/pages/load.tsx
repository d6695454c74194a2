import { useMemo } from 'preact/hooks'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import type { HistoryFigure } from '../../model/history/host-totals.ts'
import { useHostAnswers } from '../host-answers.ts'
import { presentHosts } from '../model/attention.ts'
import { coresText, millisecondsText, percentText, rateText } from '../model/figure-text.ts'
import { diskSentence, joinedFigure, type Joining, jointTimes } from '../model/host-figures.ts'
import { mayOperate } from '../model/rights.ts'
import { Busiest } from '../parts/busiest.tsx'
import { Chart } from '../parts/chart.tsx'
import { FigureTable } from '../parts/figure-table.tsx'
import { NameOptions } from '../parts/name-options.tsx'
import { Failure, PollNote } from '../parts/notes.tsx'
import { SlowRequests } from '../parts/slow-requests.tsx'
import { clusterPath } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { useRights } from '../rights.ts'
import { go, hashOf, type Route } from '../route.ts'

/** Hosts record new figures at this interval. */
const roundMs = 10_000
/** Maximum number of intervals to fetch: one hour for ten hosts. With more hosts, the page asks for a shorter period. */
const intervalsMax = 3_600
const intervalsPerHour = 360

const fullPath = (host: string): string => `api/v1/history?host=${encodeURIComponent(host)}`
const shortPath = (host: string): string => `${fullPath(host)}&samples=36`

interface ChartKind {
  readonly title: string
  readonly joining: Joining
  readonly textOf: (value: number) => string
  readonly least: number
  readonly lines: readonly (readonly [name: string, figures: readonly HistoryFigure[]])[]
}

const charts: readonly ChartKind[] = [
  {
    title: 'Requests',
    joining: 'sum',
    textOf: rateText,
    least: 1,
    lines: [
      ['gets', ['gets_per_second', 'direct_reads_per_second']],
      ['puts', ['puts_per_second']],
      ['deletes', ['deletes_per_second']]
    ]
  },
  {
    title: 'Time of the slowest 1 %',
    joining: 'largest',
    textOf: millisecondsText,
    least: 1,
    lines: [
      ['gets', ['get_p99_ms']],
      ['puts', ['put_p99_ms']]
    ]
  },
  {
    title: 'Failed or refused requests',
    joining: 'sum',
    textOf: rateText,
    least: 1,
    lines: [
      ['failed', ['failed_per_second']],
      ['refused', ['refused_per_second']]
    ]
  },
  { title: 'Processor cores in use', joining: 'sum', textOf: coresText, least: 0.5, lines: [['all hosts', ['cpu_cores']]] }
]

/** Traffic, latency, errors and disks over the last hour. */
export function LoadPage({ route }: { readonly route: Route }) {
  const rights = useRights()
  const cluster = usePoll<ClusterShown>(clusterPath)
  const hosts = cluster.value === undefined ? [] : presentHosts(cluster.value).filter(({ state }) => state !== 'down')
  const names = hosts.map(({ name }) => name)
  const wanted = route.query.get('host') ?? ''
  const chosen = names.includes(wanted) ? [wanted] : names
  const path = chosen.length * intervalsPerHour > intervalsMax ? shortPath : fullPath
  const answers = useHostAnswers<HostHistoryShown>(chosen, path, roundMs)
  const histories = answers.flatMap(({ value }) => value ?? [])
  return (
    <>
      <h1 aria-live="polite">{histories.length === 0 ? 'Reading the figures …' : diskSentence(histories)}</h1>
      {cluster.value === undefined && <PollNote poll={cluster} what="the cluster" />}
      {answers.map(({ host, failure }) => (
        <Failure key={host} text={failure === undefined ? undefined : `${host} does not tell its figures: ${failure}.`} />
      ))}
      <label class="filter">
        Hosts
        <select
          value={names.includes(wanted) ? wanted : ''}
          onChange={event => go(hashOf('load', { host: event.currentTarget.value }))}
        >
          <option value="">All together</option>
          <NameOptions names={names} />
        </select>
      </label>
      {histories.length > 0 && histories.length < chosen.length && (
        <p class="muted" role="status">
          These are the figures of {histories.length} hosts; {chosen.length - histories.length} have not answered yet.
        </p>
      )}
      {histories.length > 0 && (
        <>
          <Charts histories={histories} />
          <FigureTable histories={histories} />
        </>
      )}
      {mayOperate(rights) && (
        <>
          <Busiest host={names.includes(wanted) ? wanted : ''} />
          <SlowRequests host={names.includes(wanted) ? wanted : ''} />
        </>
      )}
    </>
  )
}

function Charts({ histories }: { readonly histories: readonly HostHistoryShown[] }) {
  const latestSamples = histories.map(({ host, times }) => `${host} ${times.at(-1)}`).join()
  const data = useMemo(() => {
    const times = jointTimes(histories)
    const sumOf = (figures: readonly HistoryFigure[]) => (history: HostHistoryShown, at: number) => {
      const values = figures.map(name => history.figures[name]?.[at] ?? null)
      return values.every(value => value === null) ? null : values.reduce<number>((sum, value) => sum + (value ?? 0), 0)
    }
    const share = (history: HostHistoryShown, at: number): number | null => {
      const [used, bytes] = [history.figures.disk_used_bytes[at] ?? 0, history.figures.disk_bytes[at] ?? 0]
      return bytes === 0 ? null : (100 * used) / bytes
    }
    return {
      times,
      lines: charts.map(({ lines, joining }) =>
        lines.map(([name, figures]) => ({ name, values: joinedFigure(histories, times, sumOf(figures), joining) }))
      ),
      disk: [{ name: 'fullest', values: joinedFigure(histories, times, share, 'largest') }]
    }
  }, [latestSamples])
  return (
    <div class="charts">
      {charts.map(({ title, textOf, least }, index) => (
        <Chart key={title} title={title} times={data.times} lines={data.lines[index] ?? []} textOf={textOf} least={least} />
      ))}
      <Chart title="Disk in use" times={data.times} lines={data.disk} textOf={percentText} least={100} />
    </div>
  )
}
