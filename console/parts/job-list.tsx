import { useState } from 'preact/hooks'
import { shownStates } from '../../model/jobs/job-record.ts'
import { type JobShown, type JobsShown, remarksOnList } from '../../ops/jobs/job-words.ts'
import { mayOperate } from '../model/rights.ts'
import { durationText, oneLine } from '../model/text.ts'
import { useRights } from '../rights.ts'
import { Card, Empty } from './card.tsx'
import { JobActions, JobName } from './job-actions.tsx'
import { jobLevels } from './job-card.tsx'
import { NameOptions } from './name-options.tsx'
import { Badge, Remarks } from './notes.tsx'
import { type SortedColumn, SortedTable } from './table.tsx'

const jobColumns: readonly SortedColumn<JobShown>[] = [
  {
    heading: 'Job',
    by: ({ name, key }) => `${name} ${key}`,
    cell: job => (
      <>
        <JobName job={job} /> <Badge level={jobLevels[job.state]}>{job.state}</Badge>
        {job.error !== null && <small class="job-error">{oneLine(job.error)}</small>}
      </>
    )
  },
  { heading: 'Bucket', kind: 'wide', by: ({ bucket }) => bucket, cell: ({ bucket }) => <code>{bucket}</code> },
  { heading: 'Age', kind: 'wide number', by: job => job.age_ms, cell: job => durationText(job.age_ms) },
  { heading: 'Attempts', kind: 'wide number', by: ({ attempts }) => attempts, cell: ({ attempts }) => attempts }
]

/** Agrees with the counts, in which a job may have two states. */
function countsAs(job: JobShown, state: string): boolean {
  return job.state === state || (state === 'due' && job.state === 'late') || (state === 'failing' && job.failing_ms !== null)
}

/** Single jobs, with filters and pages. */
export function JobList({ shown, onChange }: { readonly shown: JobsShown; readonly onChange: () => void }) {
  const [state, setState] = useState('')
  const [text, setText] = useState('')
  const actions: SortedColumn<JobShown> = { heading: 'Actions', cell: job => <JobActions job={job} onChange={onChange} /> }
  const columns = mayOperate(useRights()) ? [...jobColumns, actions] : jobColumns
  const wanted = text.trim().toLowerCase()
  const rows = shown.jobs.filter(
    job =>
      (state === '' || countsAs(job, state)) &&
      [job.name, job.key, job.error ?? ''].some(each => each.toLowerCase().includes(wanted))
  )
  const filters = (
    <>
      <select class="choice" aria-label="State" value={state} onChange={event => setState(event.currentTarget.value)}>
        <option value="">All states</option>
        <NameOptions names={shownStates} />
      </select>
      <label>
        <input
          type="search"
          aria-label="Filter by name, key or error"
          placeholder="Name, key or error"
          onInput={event => setText(event.currentTarget.value)}
        />
      </label>
    </>
  )
  return (
    <Card title="Oldest jobs" actions={filters}>
      <Remarks sentences={remarksOnList(shown)} />
      {rows.length === 0 ? (
        <Empty title={shown.jobs.length === 0 ? 'No job is listed.' : 'No listed job matches.'} />
      ) : (
        <SortedTable
          key={`${state} ${wanted}`}
          columns={columns}
          rows={rows}
          keyOf={job => `${job.bucket} ${job.id}`}
          noun="job"
          first={25}
          isPaged
        />
      )}
    </Card>
  )
}
