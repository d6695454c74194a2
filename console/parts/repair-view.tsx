import { useState } from 'preact/hooks'
import { RepairProgress } from '../../ops/repair/repair-progress.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { counted, grouped, oneLine } from '../model/text.ts'
import { figureWords, notableWork, waitWords, workSentence, workWords } from '../model/work-words.ts'
import { workPath } from '../paths.ts'
import { refresh, usePoll } from '../polling.ts'
import { post } from '../requests.ts'
import { ConfirmButton } from './confirm-button.tsx'
import { PollNote } from './notes.tsx'
import { Table, useFirstOf } from './table.tsx'

const initialRows = 12
const rowsMax = 200

/** The repair work of all hosts, and a button to start it immediately. */
export function RepairView() {
  const work = usePoll<WorkShown>(workPath)
  const [progress, setProgress] = useState<RepairProgress | undefined>()
  const begin = async (): Promise<void> => {
    setProgress(new RepairProgress(await post<WorkShown>('api/v1/repair')))
    refresh(workPath)
  }
  const { value } = work
  const rows = value === undefined ? [] : notableWork(value)
  const [shown, more] = useFirstOf(rows.slice(0, rowsMax), initialRows, 'job')
  return (
    <section aria-labelledby="repair">
      <h2 id="repair">Repair</h2>
      <PollNote poll={work} what="the repair work" />
      {value !== undefined && <p>{workSentence(value)}</p>}
      {value !== undefined && progress !== undefined && <Progress progress={progress} work={value} />}
      <p class="buttons">
        <ConfirmButton label="Repair now" act={begin}>
          <p>
            Every host compares its replicas with those of the others, repairs what differs, and delivers the writes that it keeps
            for others. Hosts also do this by themselves, several times a minute.
          </p>
        </ConfirmButton>
      </p>
      {rows.length > 0 && (
        <Table columns={['Host', 'Job', 'State', ['Current or last run', 'wide'], ['Restarted', 'wide number']]}>
          {shown.map(row => (
            <tr key={`${row.host} ${row.item.job}`}>
              <th scope="row">{oneLine(row.host, 64)}</th>
              <td>{workWords(row.item)}</td>
              <td>{waitWords(row)}</td>
              <td class="wide">{figureWords(row.item)}</td>
              <td class="wide number">{grouped(row.item.lost)}</td>
            </tr>
          ))}
        </Table>
      )}
      {more}
      {rows.length > rowsMax && more === null && (
        <p class="muted">
          The first {rowsMax} of {grouped(rows.length)} jobs are shown.
        </p>
      )}
    </section>
  )
}

function Progress({ progress, work }: { readonly progress: RepairProgress; readonly work: WorkShown }) {
  const { pieces, through, repaired, delivered, failed } = progress.figures(work)
  const isDone = through >= pieces
  return (
    <p role="status">
      {!isDone && <progress max={pieces} value={through} aria-label="Repair" />}{' '}
      {isDone ? 'The repair is complete' : `${through} of ${counted(pieces, 'job')} done`}: {counted(repaired, 'record')}{' '}
      repaired, {counted(delivered, 'write')} delivered
      {failed > 0 ? `, ${grouped(failed)} failed: see the hosts’ logs` : ''}.
    </p>
  )
}
