import { useEffect, useState } from 'preact/hooks'
import { comparisonText } from '../../ops/repair/comparison-progress.ts'
import { RepairProgress } from '../../ops/repair/repair-progress.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { counted, grouped, oneLine } from '../model/text.ts'
import { figureWords, notableWork, waitWords, type WorkRow, workSentence, workWords } from '../model/work-words.ts'
import { workPath } from '../paths.ts'
import { refresh, usePoll } from '../polling.ts'
import { ask, post } from '../requests.ts'
import { Card } from './card.tsx'
import { ConfirmButton } from './confirm-button.tsx'
import { HostName } from './host-name.tsx'
import { PollNote } from './notes.tsx'
import { type SortedColumn, SortedTable } from './table.tsx'

const rowsMax = 200
const followMs = 1_000

const columns: readonly SortedColumn<WorkRow>[] = [
  { heading: 'Host', by: ({ host }) => host, cell: ({ host }) => <HostName name={host} /> },
  { heading: 'Task', by: ({ item }) => workWords(item), cell: ({ item }) => workWords(item) },
  { heading: 'State', by: waitWords, cell: waitWords },
  { heading: 'Current or last run', kind: 'wide', cell: ({ item }) => figureWords(item) },
  { heading: 'Restarted', kind: 'wide number', by: ({ item }) => item.lost, cell: ({ item }) => grouped(item.lost) }
]

/** The repair work of all hosts, and a button to start it immediately. */
export function RepairView() {
  const work = usePoll<WorkShown>(workPath)
  const [progress, setProgress] = useState<RepairProgress | undefined>()
  const begin = async (): Promise<void> => {
    setProgress(new RepairProgress(await post<WorkShown>('api/v1/repair'), performance.now()))
    refresh(workPath)
  }
  const { value } = work
  const rows = value === undefined ? [] : notableWork(value)
  const button = (
    <ConfirmButton label="Repair now" act={begin}>
      <p>
        Every host compares its replicas with those of the others in this datacenter, repairs what differs, and delivers its
        hints. Hosts also do this automatically, several times a minute.
      </p>
    </ConfirmButton>
  )
  return (
    <Card title="Repair" actions={button}>
      <PollNote poll={work} what="the repair work" />
      {value !== undefined && work.failure === undefined && <p>{workSentence(value)}</p>}
      {progress !== undefined && <Progress progress={progress} />}
      {rows.length > 0 && (
        <SortedTable columns={columns} rows={rows.slice(0, rowsMax)} keyOf={row => `${row.host} ${row.item.job}`} noun="task" />
      )}
      {rows.length > rowsMax && (
        <p class="muted">
          The first {rowsMax} of {grouped(rows.length)} tasks are listed.
        </p>
      )}
    </Card>
  )
}

/** Asks for its own reports, since that of the page may be older than the repair. */
function Progress({ progress }: { readonly progress: RepairProgress }) {
  const [reports, setReports] = useState(0)
  useEffect(() => {
    if (progress.hasEnded) return undefined
    const follow = async (): Promise<void> => {
      // The page's own poll shows such an error.
      const work = await ask<WorkShown>(workPath).catch(() => undefined)
      if (!isShown) return
      if (work !== undefined) progress.follow(work, performance.now())
      setReports(reports + 1)
    }
    let isShown = true
    const timer = setTimeout(() => void follow(), followMs)
    return () => {
      isShown = false
      clearTimeout(timer)
    }
  }, [progress, reports])
  const { hasEnded, failure } = progress
  const { pieces, through, repaired, delivered, comparison } = progress.figures
  return (
    <p role="status">
      {!hasEnded && <progress max={pieces} value={through} aria-label="Repair" />}{' '}
      {hasEnded && failure === undefined ? 'The repair is complete' : `${through} of ${counted(pieces, 'task')} done`}:{' '}
      {counted(repaired, 'record')} repaired, {counted(delivered, 'write')} delivered
      {comparison && `; ${comparisonText(comparison)}`}.
      {hasEnded && failure !== undefined && ` The repair is incomplete: ${oneLine(failure, 400)}.`}
    </p>
  )
}
