import { useState } from 'preact/hooks'
import { limits } from '../../model/limits.ts'
import {
  errorLines,
  failedIn,
  type JobBucketShown,
  type JobFailure,
  type JobShown,
  type JobsShown,
  remarksOnCounts,
  remarksOnFailures
} from '../../ops/jobs/job-words.ts'
import { mayOperate } from '../model/rights.ts'
import { durationText, grouped, oneLine } from '../model/text.ts'
import { Card, Empty } from '../parts/card.tsx'
import { FailedJobActions } from '../parts/job-actions.tsx'
import { JobList } from '../parts/job-list.tsx'
import { PollNote, Remarks } from '../parts/notes.tsx'
import { type SortedColumn, SortedTable } from '../parts/table.tsx'
import { jobsPath, jobsTimeoutMs } from '../paths.ts'
import { refresh, usePoll } from '../polling.ts'
import { useRights } from '../rights.ts'
import { hashOf, type Route } from '../route.ts'

/** A count reads the record of each job. */
const polling = { everyMs: 15_000, timeoutMs: jobsTimeoutMs }

function countColumn(heading: string, name: JobShown['state']): SortedColumn<JobBucketShown> {
  return {
    heading,
    kind: name === 'running' || name === 'due' ? 'wide number' : 'number',
    by: row => row[name] ?? -1,
    cell: ({ [name]: count }) => (count === undefined ? '–' : grouped(count))
  }
}

const bucketColumns: readonly SortedColumn<JobBucketShown>[] = [
  {
    heading: 'Bucket',
    by: ({ bucket }) => bucket,
    cell: ({ bucket }) => (
      <a class="key" href={hashOf('jobs', { bucket })}>
        {bucket}
      </a>
    )
  },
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

const failureColumns: readonly SortedColumn<JobFailure>[] = [
  {
    heading: 'Job and errors',
    by: ({ name }) => name,
    cell: failure => (
      <>
        <code>{failure.name}</code> in <code>{failure.bucket}</code>
        {errorLines(failure).map(line => (
          <small key={line} class="job-error">
            {oneLine(line)}
          </small>
        ))}
      </>
    )
  },
  { heading: 'Failing', kind: 'wide number', by: ({ failing }) => failing, cell: ({ failing }) => grouped(failing) },
  { heading: 'Parked', kind: 'wide number', by: ({ parked }) => parked, cell: ({ parked }) => grouped(parked) }
]

/** The jobs of all buckets, or of the one that the route names. */
export function JobsPage({ route }: { readonly route: Route }) {
  const only = route.query.get('bucket')
  const path = `${jobsPath}?${new URLSearchParams({ limit: String(limits.jobsCountedMax), ...(only !== null && { bucket: only }) })}`
  const poll = usePoll<JobsShown>(path, polling)
  const [progress, setProgress] = useState('')
  const shown = poll.value
  const onChange = (): void => refresh(path)
  const hasMore = (name: string): boolean => shown?.buckets.find(({ bucket }) => bucket === name)?.more === true
  const allColumn: SortedColumn<JobBucketShown | JobFailure> = {
    heading: 'Actions',
    cell: row =>
      failedIn(row) > 0 && <FailedJobActions row={row} hasMore={hasMore(row.bucket)} report={setProgress} onChange={onChange} />
  }
  const actions = mayOperate(useRights()) ? [allColumn] : []
  return (
    <>
      <h1>Jobs</h1>
      {progress !== '' && <p role="status">{progress}</p>}
      <Card title="Buckets with jobs" actions={only !== null && <a href={hashOf('jobs')}>Show all buckets</a>}>
        <PollNote poll={poll} what="the jobs" />
        {shown?.buckets.length === 0 ? (
          <Empty source={poll} title="There are no jobs to show.">
            A bucket appears when a program first uses it with jobs.
          </Empty>
        ) : (
          shown && <Counts shown={shown} actions={actions} />
        )}
      </Card>
      {shown?.failures !== undefined && (
        <Card title="Failures by name">
          <Remarks sentences={remarksOnFailures(shown)} />
          <SortedTable<JobFailure>
            columns={[...failureColumns, ...actions]}
            rows={shown.failures}
            keyOf={({ bucket, name }) => `${bucket} ${name}`}
            noun="name"
          />
        </Card>
      )}
      {shown !== undefined && shown.jobs.length + (shown.unreadable ?? 0) > 0 && <JobList shown={shown} onChange={onChange} />}
    </>
  )
}

function Counts({ shown, actions }: { readonly shown: JobsShown; readonly actions: typeof bucketColumns }) {
  return (
    <>
      <Remarks sentences={remarksOnCounts(shown)} />
      <SortedTable columns={[...bucketColumns, ...actions]} rows={shown.buckets} keyOf={({ bucket }) => bucket} noun="bucket" />
      <div class="footnote">
        <small>
          A job is due if its scheduled time has passed and it is not running. After a minute, it also counts as late. A parked
          job has used up its attempts, or failed permanently. A failing job will be retried, and may also count as due or
          running.
        </small>
      </div>
    </>
  )
}
