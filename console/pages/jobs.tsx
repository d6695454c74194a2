import { useState } from 'preact/hooks'
import {
  changedText,
  changeSteps,
  type JobBucketShown,
  type JobCause,
  type JobShown,
  type JobsChangedStep,
  type JobsShown,
  type JobVerb,
  remarksOn
} from '../../ops/jobs/job-words.ts'
import { encodedKey, shownKey } from '../model/key-name.ts'
import { mayOperate, mayUse } from '../model/rights.ts'
import { durationText, grouped, oneLine } from '../model/text.ts'
import { Card, Empty } from '../parts/card.tsx'
import { ConfirmButton } from '../parts/confirm-button.tsx'
import { jobLevels } from '../parts/job-card.tsx'
import { Badge, PollNote } from '../parts/notes.tsx'
import { type SortedColumn, SortedTable } from '../parts/table.tsx'
import { findingsPath } from '../paths.ts'
import { refresh, usePoll } from '../polling.ts'
import { ask } from '../requests.ts'
import { useRights } from '../rights.ts'
import { hashOfKey } from '../route.ts'

const jobsPath = 'api/v1/jobs'
const timeoutMs = 15_000
/** A count reads the record of each job. */
const polling = { everyMs: 15_000, timeoutMs }

function countColumn(heading: string, name: JobShown['state']): SortedColumn<JobBucketShown> {
  return {
    heading,
    kind: name === 'running' || name === 'due' ? 'wide number' : 'number',
    by: row => row[name] ?? -1,
    cell: ({ [name]: count }) => (count === undefined ? '–' : grouped(count))
  }
}

const bucketColumns: readonly SortedColumn<JobBucketShown>[] = [
  { heading: 'Bucket', by: ({ bucket }) => bucket, cell: ({ bucket }) => bucket },
  countColumn('Running', 'running'),
  countColumn('Due', 'due'),
  countColumn('Late', 'late'),
  countColumn('Failing', 'failing'),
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
        <Name job={job} /> <Badge level={jobLevels[job.state]}>{job.state}</Badge>
        {job.error !== null && <small class="job-error">{oneLine(job.error)}</small>}
      </>
    )
  },
  { heading: 'Bucket', kind: 'wide', by: ({ bucket }) => bucket, cell: ({ bucket }) => bucket },
  { heading: 'For', kind: 'wide number', by: job => job.age_ms, cell: job => durationText(job.age_ms) },
  { heading: 'Attempts', kind: 'wide number', by: ({ attempts }) => attempts, cell: ({ attempts }) => attempts }
]
const actionColumn: SortedColumn<JobShown> = { heading: 'Actions', cell: job => <Actions job={job} /> }

const causeColumns: readonly SortedColumn<JobCause>[] = [
  {
    heading: 'Job and error',
    by: ({ name, error }) => `${name} ${error}`,
    cell: ({ bucket, name, error, keys, failing, parked }) => (
      <>
        {name} in {bucket}
        <small class="job-error">{oneLine(error)}</small>
        <small class="job-error">
          {keys.flatMap((key, at) => [at > 0 && ', ', <KeyLink key={key} bucket={bucket} name={key} />])}
          {failing + parked > keys.length && ` and ${grouped(failing + parked - keys.length)} more`}
        </small>
      </>
    )
  },
  { heading: 'Failing', kind: 'number', by: ({ failing }) => failing, cell: ({ failing }) => grouped(failing) },
  { heading: 'Parked', kind: 'number', by: ({ parked }) => parked, cell: ({ parked }) => grouped(parked) }
]

function refreshJobs(): void {
  for (const path of [jobsPath, findingsPath]) refresh(path)
}

export function JobsPage() {
  const poll = usePoll<JobsShown>(jobsPath, polling)
  const isOperator = mayOperate(useRights())
  const [progress, setProgress] = useState('')
  const allColumn: SortedColumn<JobBucketShown | JobCause> = {
    heading: 'Actions',
    cell: row => (row.failing ?? 0) + (row.parked ?? 0) > 0 && <ActionsOnAll row={row} report={setProgress} />
  }
  const actions = isOperator ? [allColumn] : []
  const columns = isOperator ? [...jobColumns, actionColumn] : jobColumns
  const shown = poll.value
  return (
    <>
      <h1>Jobs</h1>
      {progress !== '' && <p role="status">{progress}</p>}
      <Card title="Buckets with jobs">
        <PollNote poll={poll} what="the jobs" />
        {shown?.buckets.length === 0 ? (
          <Empty title="There are no jobs to show.">A bucket appears when a program first uses it with jobs.</Empty>
        ) : (
          shown && <Counts shown={shown} actions={actions} />
        )}
      </Card>
      {shown?.causes !== undefined && (
        <Card title="Most frequent errors">
          <SortedTable<JobCause>
            columns={[...causeColumns, ...actions]}
            rows={shown.causes}
            keyOf={({ bucket, name, error }) => `${bucket} ${name} ${error}`}
            noun="error"
          />
        </Card>
      )}
      {shown !== undefined && shown.jobs.length > 0 && (
        <Card title="Oldest jobs">
          <SortedTable columns={columns} rows={shown.jobs} keyOf={job => `${job.bucket} ${job.id}`} noun="job" first={25} />
        </Card>
      )}
    </>
  )
}

function Counts({ shown, actions }: { readonly shown: JobsShown; readonly actions: typeof bucketColumns }) {
  return (
    <>
      <SortedTable columns={[...bucketColumns, ...actions]} rows={shown.buckets} keyOf={({ bucket }) => bucket} noun="bucket" />
      {remarksOn(shown).map(remark => (
        <p key={remark}>{remark}</p>
      ))}
      <div class="footnote">
        <small>
          A job is due if its time has come and it does not run. After a minute it also counts as late. A parked job has used up
          its attempts. A failing job is tried again, and may also count as due or running. Other jobs that wait for their time
          are not shown.
        </small>
      </div>
    </>
  )
}

function KeyLink({ bucket, name }: { readonly bucket: string; readonly name: string }) {
  const key = encodedKey(name)
  return (
    <a class="key" href={hashOfKey(bucket, key)}>
      {shownKey(key)}
    </a>
  )
}

function Name({ job: { bucket, name, key } }: { readonly job: JobShown }) {
  return (
    <>
      {name} of <KeyLink bucket={bucket} name={key} />
    </>
  )
}

function Actions({ job }: { readonly job: JobShown }) {
  const { bucket, key, name, id, state } = job
  if (!mayUse(useRights(), 'writes', bucket, key)) return <span class="muted">needs a grant</span>
  const change = async (verb: JobVerb): Promise<void> => {
    await ask(`${jobsPath}/${verb}?${new URLSearchParams({ bucket, key, name, id })}`, { method: 'POST', timeoutMs })
    refreshJobs()
  }
  return (
    <div class="row-actions">
      {(state === 'parked' || (state === 'failing' && job.attempts > 0)) && (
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

/** @param report also gets the progress, since the row goes with its last job */
function ActionsOnAll({ row, report }: { readonly row: JobBucketShown | JobCause; readonly report: (text: string) => void }) {
  const [progress, setProgress] = useState('')
  const query = { bucket: row.bucket, ...('name' in row && { name: row.name, error: row.error }) }
  const change = async (verb: JobVerb): Promise<void> => {
    const take = (cursor: string) =>
      ask<JobsChangedStep>(`${jobsPath}/${verb}-all?${new URLSearchParams({ cursor, ...query })}`, { method: 'POST', timeoutMs })
    try {
      for await (const sums of changeSteps(take)) for (const show of [setProgress, report]) show(`${changedText(verb, sums)}.`)
      setProgress('')
    } finally {
      refreshJobs()
    }
  }
  const which = `All parked and failing jobs in ${row.bucket}${'name' in row ? ` with the name ${row.name} and this error` : ''}`
  const status = progress !== '' && <p role="status">{progress}</p>
  return (
    <div class="row-actions">
      <ConfirmButton label="Retry all" act={() => change('retry')}>
        <p>{which} become due now, and have all their attempts again.</p>
        {status}
      </ConfirmButton>
      <ConfirmButton isDanger label="Cancel all" act={() => change('cancel')}>
        <p>{which} are removed for good. Their keys keep their values.</p>
        {status}
      </ConfirmButton>
    </div>
  )
}
