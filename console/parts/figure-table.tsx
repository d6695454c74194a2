import { bytesText } from '../../api/wording.ts'
import type { HistoryFigure } from '../../model/history/host-totals.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import { coresText, percentText, rateText } from '../model/figure-text.ts'
import { diskLevel, diskOf, latest } from '../model/host-figures.ts'
import { durationText, oneLine } from '../model/text.ts'
import { Badge } from './notes.tsx'
import { Table, useFirstOf } from './table.tsx'

/** With more hosts than this, the busiest come first, and the others are shown on request. */
const initialHosts = 12

const requests = ['gets_per_second', 'direct_reads_per_second', 'puts_per_second', 'deletes_per_second'] as const
const failures = ['failed_per_second', 'refused_per_second'] as const

function sumOf(history: HostHistoryShown, names: readonly HistoryFigure[]): number {
  return names.reduce((sum, name) => sum + (latest(history, name) ?? 0), 0)
}

/** The latest figures of each host. */
export function FigureTable({ histories }: { readonly histories: readonly HostHistoryShown[] }) {
  const isLong = histories.length > initialHosts
  const sorted = isLong ? histories.toSorted((a, b) => sumOf(b, requests) - sumOf(a, requests)) : histories
  const [shown, more] = useFirstOf(sorted, initialHosts, 'host')
  return (
    <section aria-labelledby="now">
      <h2 id="now">{isLong ? 'The busiest hosts now' : 'Each host now'}</h2>
      <Table
        columns={[
          'Host',
          ['Requests', 'number'],
          ['Failed or refused', 'wide number'],
          ['Cores', 'wide number'],
          ['Memory', 'wide number'],
          'Disk'
        ]}
      >
        {shown.map(history => (
          <FigureRow key={history.host} history={history} />
        ))}
      </Table>
      {more}
    </section>
  )
}

function FigureRow({ history }: { readonly history: HostHistoryShown }) {
  const disk = diskOf(history)
  const text = (name: HistoryFigure, textOf: (value: number) => string): string => {
    const value = latest(history, name)
    return value === undefined ? '–' : textOf(value)
  }
  return (
    <tr>
      <th scope="row">{oneLine(history.host, 64)}</th>
      <td class="number">{rateText(sumOf(history, requests))}</td>
      <td class="wide number">{rateText(sumOf(history, failures))}</td>
      <td class="wide number">{text('cpu_cores', coresText)}</td>
      <td class="wide number">{text('memory_bytes', bytesText)}</td>
      <td>
        {disk !== undefined && (
          <Badge level={diskLevel(disk)}>
            {percentText(100 * disk.share)}
            {disk.fullSeconds === undefined ? '' : `, full in ${durationText(disk.fullSeconds * 1_000)}`}
          </Badge>
        )}
      </td>
    </tr>
  )
}
