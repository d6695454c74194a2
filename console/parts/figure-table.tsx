import { bytesText } from '../../api/wording.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import { percentText } from '../model/figure-text.ts'
import {
  diskLevel,
  diskOf,
  diskSentence,
  type DiskUse,
  forecastWords,
  growthText,
  jointValue,
  type Measure,
  measures
} from '../model/host-figures.ts'
import { Card } from './card.tsx'
import { HostName, useHostColour } from './host-name.tsx'
import { Badge } from './notes.tsx'
import { type SortedColumn, SortedTable } from './table.tsx'

type Histories = { readonly histories: readonly HostHistoryShown[] }

/** With more hosts than this, the busiest and the fullest come first, and the others are shown on request. */
const initialHosts = 12

const hostColumn: SortedColumn<{ readonly host: string }> = {
  heading: 'Host',
  by: ({ host }) => host,
  cell: ({ host }) => <HostName name={host} />
}

const tabulated = [measures.requests, measures.latency, measures.errors, measures.cores, measures.memory]

/** The figures of each host, from the same interval as the page's heading and the charts' legends. */
export function FigureTable({ histories }: Histories) {
  const now = jointValue(histories)
  const latestOf = ({ read }: Measure, history: HostHistoryShown): number => now(read, [history]) ?? -1
  const figureColumns = tabulated.map(
    (measure, index): SortedColumn<HostHistoryShown> => ({
      heading: measure.title,
      kind: index < 2 ? 'number' : 'wide number',
      by: history => latestOf(measure, history),
      cell: history => (latestOf(measure, history) < 0 ? '–' : measure.textOf(latestOf(measure, history)))
    })
  )
  const isLong = histories.length > initialHosts
  const rows = isLong ? histories.toSorted((a, b) => latestOf(measures.requests, b) - latestOf(measures.requests, a)) : histories
  return (
    <Card title={isLong ? 'The busiest hosts now' : 'Each host now'}>
      <SortedTable<HostHistoryShown>
        columns={[hostColumn, ...figureColumns]}
        rows={rows}
        keyOf={({ host }) => host}
        noun="host"
        first={initialHosts}
      />
    </Card>
  )
}

/** What a disk holds: a name, a size and a growth for each share. */
export const diskShares: readonly (readonly [string, (disk: DiskUse) => readonly (number | undefined)[]])[] = [
  ['Host’s files', ({ own, growth }) => [own, growth?.own]],
  ['Other files', ({ used, own, growth }) => [own === undefined ? undefined : Math.max(0, used - own), growth?.others]],
  ['Free', ({ used, bytes }) => [bytes - used]]
]

export function ShareText({ share: [bytes, growth] }: { readonly share: readonly (number | undefined)[] }) {
  return (
    <>
      {bytes === undefined ? '–' : bytesText(bytes)}
      {growth !== undefined && <small>{growthText(growth)}</small>}
    </>
  )
}

/** The host's own files in its colour, other files in grey, and the free space. */
export function DiskBar({ disk }: { readonly disk: DiskUse }) {
  const { host, used, bytes, share, own = 0 } = disk
  const level = diskLevel(disk)
  return (
    <span class="disk" style={{ '--host': `var(${useHostColour()(host)})` }}>
      <span class="shares">
        {own > 0 && <span class="own" style={{ width: `${(100 * own) / bytes}%` }} />}
        <span style={{ width: `${(100 * Math.max(0, used - own)) / bytes}%` }} />
      </span>
      {level === 'good' ? percentText(100 * share) : <Badge level={level}>{percentText(100 * share)}</Badge>}
    </span>
  )
}

const diskColumns: readonly SortedColumn<DiskUse>[] = [
  hostColumn,
  { heading: 'In use', by: ({ share }) => share, cell: disk => <DiskBar disk={disk} /> },
  ...diskShares.map(
    ([heading, shareOf]): SortedColumn<DiskUse> => ({
      heading,
      kind: 'wide number',
      by: disk => shareOf(disk)[0] ?? -1,
      cell: disk => <ShareText share={shareOf(disk)} />
    })
  ),
  { heading: 'Forecast', kind: 'wide', by: ({ fullSeconds }) => fullSeconds ?? Number.MAX_VALUE, cell: forecastWords }
]

export function DiskTable({ histories }: Histories) {
  const disks = histories.flatMap(history => diskOf(history) ?? [])
  const rows = disks.length > initialHosts ? disks.toSorted((a, b) => b.share - a.share) : disks
  return (
    <Card title="Disks">
      <h3 class="verdict">{diskSentence(histories)}</h3>
      {rows.length > 0 && (
        <SortedTable columns={diskColumns} rows={rows} keyOf={({ host }) => host} noun="disk" first={initialHosts} />
      )}
    </Card>
  )
}
