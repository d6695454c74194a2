import { type JobBucketShown, type JobShown, type JobsShown, remarksOn } from '../../ops/jobs/job-words.ts'
import { encodedKey, shownKey } from '../model/key-name.ts'
import { mayOperate, mayUse } from '../model/rights.ts'
import { durationText, grouped, oneLine } from '../model/text.ts'
import { Card, Empty } from '../parts/card.tsx'
import { ConfirmButton } from '../parts/confirm-button.tsx'
import { Badge, PollNote } from '../parts/notes.tsx'
import { type SortedColumn, SortedTable } from '../parts/table.tsx'
import { refresh, usePoll } from '../polling.ts'
import { ask } from '../requests.ts'
import { useRights } from '../rights.ts'

const jobsPath = 'api/v1/jobs'
const timeoutMs = 15_000
/** A count reads the record of each job. */
const polling = { everyMs: 15_000, timeoutMs }
const levels = { parked: 'bad', failing: 'warn', late: 'warn', due: 'none', running: 'good' } as const

function countColumn(heading: string, name: JobShown['state']): SortedColumn<JobBucketShown> {
  return {
    heading,
    kind: name === 'running' ? 'wide number' : 'number',
    by: row => row[name] ?? -1,
    cell: ({ [name]: count }) => (count === undefined ? '–' : grouped(count))
  }
}

const bucketColumns: readonly SortedColumn<JobBucketShown>[] = [
  { heading: 'Bucket', by: ({ bucket }) => bucket, cell: ({ bucket }) => bucket },
  countColumn('Running', 'running'),
  countColumn('Due', 'due'),
  countColumn('Late', 'late'),
  countColumn('Parked', 'parked'),
  {
    heading: 'Oldest due',
    kind: 'wide number',
    by: row => row.oldest_due_ms ?? -1,
    cell: ({ oldest_due_ms: ms = 0 }) => ms > 0 && durationText(ms)
  }
]

const jobColumns: readonly SortedColumn<JobShown>[] = [
  {
    heading: 'Job',
    by: ({ name, key }) => `${name} ${key}`,
    cell: job => (
      <>
        <Name job={job} /> <Badge level={levels[job.state]}>{job.state}</Badge>
        {job.error !== null && <small class="job-error">{oneLine(job.error)}</small>}
      </>
    )
  },
  { heading: 'Bucket', kind: 'wide', by: ({ bucket }) => bucket, cell: ({ bucket }) => bucket },
  { heading: 'For', kind: 'wide number', by: job => job.age_ms, cell: job => durationText(job.age_ms) },
  { heading: 'Attempts', kind: 'wide number', by: ({ attempts }) => attempts, cell: ({ attempts }) => attempts }
]
const actionColumn: SortedColumn<JobShown> = { heading: 'Actions', cell: job => <Actions job={job} /> }

export function JobsPage() {
  const poll = usePoll<JobsShown>(jobsPath, polling)
  const columns = mayOperate(useRights()) ? [...jobColumns, actionColumn] : jobColumns
  const shown = poll.value
  return (
    <>
      <h1>Jobs</h1>
      <Card title="Buckets with jobs">
        <PollNote poll={poll} what="the jobs" />
        {shown?.buckets.length === 0 ? (
          <Empty title="There are no jobs to show.">A bucket appears when a program first uses it with jobs.</Empty>
        ) : (
          shown && <Counts shown={shown} />
        )}
      </Card>
      {shown !== undefined && shown.jobs.length > 0 && (
        <Card title="Oldest jobs">
          <SortedTable columns={columns} rows={shown.jobs} keyOf={job => `${job.bucket} ${job.id}`} noun="job" first={25} />
        </Card>
      )}
    </>
  )
}

function Counts({ shown }: { readonly shown: JobsShown }) {
  return (
    <>
      <SortedTable columns={bucketColumns} rows={shown.buckets} keyOf={({ bucket }) => bucket} noun="bucket" />
      {remarksOn(shown).map(remark => (
        <p key={remark}>{remark}</p>
      ))}
      <div class="footnote">
        <small>
          A job is due if its time has come and it does not run. After a minute it also counts as late. A parked job has used up
          its attempts. Jobs that wait for their time are not shown.
        </small>
      </div>
    </>
  )
}

function Name({ job: { name, key } }: { readonly job: JobShown }) {
  return (
    <>
      {name} of <code>{shownKey(encodedKey(key))}</code>
    </>
  )
}

function Actions({ job }: { readonly job: JobShown }) {
  const { bucket, key, name, id, state } = job
  if (!mayUse(useRights(), 'writes', bucket, key)) return <span class="muted">needs a grant</span>
  const change = async (verb: 'retry' | 'cancel'): Promise<void> => {
    await ask(`${jobsPath}/${verb}?${new URLSearchParams({ bucket, key, name, id })}`, { method: 'POST', timeoutMs })
    refresh(jobsPath)
  }
  return (
    <div class="row-actions">
      {state === 'parked' && (
        <ConfirmButton label="Retry" title="Retry this job?" act={() => change('retry')}>
          <p>
            The job <Name job={job} /> in {bucket} becomes due now, and has all its attempts again.
          </p>
        </ConfirmButton>
      )}
      <ConfirmButton isDanger label="Cancel job" title="Cancel this job?" act={() => change('cancel')}>
        <p>
          The job <Name job={job} /> in {bucket} is removed for good. The key keeps its value, and an attempt that has begun goes
          on.
        </p>
      </ConfirmButton>
    </div>
  )
}
