import { useContext, useMemo } from 'preact/hooks'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import { IsEmbedded } from '../embedded.ts'
import { samplesPerMinute, seenHistories } from '../histories.ts'
import { highestLines, joinedFigure, type Measure, measures, rangeTimes } from '../model/host-figures.ts'
import { oneLine } from '../model/text.ts'
import { hostNow } from '../requests.ts'
import { go, hashOf, type Route } from '../route.ts'
import { Chart, type ChartLine } from './chart.tsx'
import { useHostColour } from './host-name.tsx'

/** Hosts keep one hour. */
const ranges = [5, 15, 60]
/** More lines could not be told apart. */
const linesMax = 10

/** The time range of the charts, in minutes. With many hosts, the default is the one that is fetched fastest. */
export function minutesOf({ query }: Route, hosts: number): number {
  return ranges.find(minutes => String(minutes) === query.get('minutes')) ?? (hosts > linesMax ? 5 : 15)
}

export function RangeChoice({ route: { page, query }, minutes }: { readonly route: Route; readonly minutes: number }) {
  return (
    <div class="ranges" role="group" aria-label="Time range">
      {ranges.map(range => (
        <button
          key={range}
          type="button"
          aria-pressed={range === minutes}
          onClick={() => go(hashOf(page, { ...Object.fromEntries(query), minutes: String(range) }))}
        >
          {range} min
        </button>
      ))}
    </div>
  )
}

interface ChartsProps {
  readonly hosts: readonly string[]
  /** Those of the hosts that send no figures now. */
  readonly silent: readonly string[]
  /** The latest answers of the others. */
  readonly current: readonly HostHistoryShown[]
  readonly minutes: number
}

/** A chart of each measure. It has a line for each host, or, for a single host, for each part of the measure. */
export function HostCharts({ hosts, silent, current, minutes }: ChartsProps) {
  const histories = seenHistories.get(hosts)
  const colourOf = useHostColour()
  const isEmbedded = useContext(IsEmbedded)
  const shown = Object.values(measures).filter(measure => !isEmbedded || measure !== measures.hints)
  const contents = [...histories, ...current]
    .map(({ host, times }) => `${host} ${colourOf(host)} ${times.length} ${times.at(-1)}`)
    .join()
  const { times, charts } = useMemo(() => {
    const times = rangeTimes(histories, minutes * samplesPerMinute, current)
    const lineOf = (history: HostHistoryShown, name: string, read: Measure['read'], dash = 0): ChartLine => ({
      name,
      colour: colourOf(history.host),
      dash,
      values: joinedFigure([history], times, read, 'sum')
    })
    const linesOf = ({ parts, read }: Measure): ChartLine[] =>
      hosts.length === 1 && histories.length === 1
        ? Object.entries(parts).map(([name, part], dash) => lineOf(histories[0]!, name, part, dash))
        : highestLines(
            histories.map(history => lineOf(history, oneLine(history.host, 64), read)),
            linesMax
          )
    return { times, charts: shown.map(measure => ({ measure, lines: linesOf(measure) })) }
  }, [contents, hosts.length, minutes, isEmbedded])
  const gaps = seenHistories.gapSentences(silent, hostNow())
  const note = gaps.length > 0 && <p role="status">{gaps.join(' ')}</p>
  if (times.length === 0) return <>{note}</>
  return (
    <>
      {note}
      {histories.length > linesMax && <p class="muted">Each chart shows the {linesMax} hosts with the highest values.</p>}
      <div class="charts">
        {charts.map(({ measure, lines }) => (
          <Chart key={measure.title} measure={measure} times={times} lines={lines} />
        ))}
      </div>
    </>
  )
}
