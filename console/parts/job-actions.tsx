import { useState } from 'preact/hooks'
import {
  changedText,
  changeSteps,
  failedIn,
  type JobBucketShown,
  type JobFailure,
  type JobNamed,
  type JobsChangedStep,
  type JobVerb
} from '../../ops/jobs/job-words.ts'
import { encodedKey } from '../model/key-name.ts'
import { mayUse, mayWriteIn } from '../model/rights.ts'
import { counted, oneLine } from '../model/text.ts'
import { findingsPath, jobsPath, jobsTimeoutMs } from '../paths.ts'
import { refresh } from '../polling.ts'
import { ask } from '../requests.ts'
import { useRights } from '../rights.ts'
import { ConfirmButton } from './confirm-button.tsx'
import { KeyLink } from './key-link.tsx'

function post<T>(action: string, query: Readonly<Record<string, string>>): Promise<T> {
  return ask<T>(`${jobsPath}/${action}?${new URLSearchParams(query)}`, { method: 'POST', timeoutMs: jobsTimeoutMs })
}

export function JobName({ job: { bucket, name, key } }: { readonly job: JobNamed }) {
  return (
    <>
      <code>{oneLine(name, 64)}</code> of <KeyLink bucket={bucket} encoded={encodedKey(key)} />
    </>
  )
}

interface JobProps {
  readonly job: JobNamed & { readonly state: string; readonly attempts: number }
  readonly onChange: () => void
}

/** Buttons that retry or cancel one job. */
export function JobActions({ job, onChange }: JobProps) {
  const { bucket, key, name, id, state } = job
  if (!mayUse(useRights(), 'writes', bucket, key)) return <span class="muted">needs a grant</span>
  const change = async (verb: JobVerb): Promise<void> => {
    await post(verb, { bucket, key, name, id })
    refresh(findingsPath)
    onChange()
  }
  const which = (
    <>
      The job <JobName job={job} /> in <code>{bucket}</code>
    </>
  )
  return (
    <div class="row-actions">
      {(state === 'parked' || (state === 'failing' && job.attempts > 0)) && (
        <ConfirmButton label="Retry" title="Retry this job?" dismissal="Close" act={() => change('retry')}>
          <p>{which} becomes due now, and its attempt count is reset.</p>
        </ConfirmButton>
      )}
      <ConfirmButton isDanger label="Cancel job" title="Cancel this job?" dismissal="Keep the job" act={() => change('cancel')}>
        <p>{which} is removed permanently. The key keeps its value, and an attempt that has already started continues.</p>
      </ConfirmButton>
    </div>
  )
}

interface FailedProps {
  readonly row: JobBucketShown | JobFailure
  /** Whether the bucket may have more jobs than were counted. */
  readonly hasMore: boolean
  /** Also gets the progress, since the row goes with its last job. */
  readonly report: (text: string) => void
  readonly onChange: () => void
}

/** Buttons that retry or cancel the parked and failing jobs of a bucket, or those of one name. */
export function FailedJobActions(props: FailedProps) {
  if (!mayWriteIn(useRights(), props.row.bucket)) return <span class="muted">needs a grant</span>
  return (
    <div class="row-actions">
      <ChangeOfAll verb="retry" {...props} />
      <ChangeOfAll verb="cancel" {...props} />
    </div>
  )
}

const changes = {
  retry: { word: 'Retry', effect: 'become due now, and their attempt counts are reset' },
  cancel: { word: 'Cancel', effect: 'are removed permanently, and will never run. Their keys keep their values' }
} as const

function ChangeOfAll({ verb, row, hasMore, report, onChange }: FailedProps & { readonly verb: JobVerb }) {
  const [progress, setProgress] = useState('')
  const [chosen, choose] = useState<JobFailure['errors'][number] | undefined>()
  const mayWriteAll = mayUse(useRights(), 'writes', row.bucket, '')
  const listed = 'name' in row ? row.errors : []
  // If a poll no longer lists the chosen error, the choice must not widen to all jobs.
  const only = listed.find(({ error }) => error === chosen?.error) ?? chosen
  const errors = only === undefined || listed.includes(only) ? listed : [...listed, only]
  const query = { bucket: row.bucket, ...('name' in row && { name: row.name }), ...(only && { error: only.error }) }
  const change = async (): Promise<void> => {
    try {
      for await (const sums of changeSteps(cursor => post<JobsChangedStep>(`${verb}-all`, { cursor, ...query })))
        for (const show of [setProgress, report]) show(`${changedText(verb, sums)}.`)
      setProgress('')
    } finally {
      refresh(findingsPath)
      onChange()
    }
  }
  const { word, effect } = changes[verb]
  return (
    <ConfirmButton
      isDanger={verb === 'cancel'}
      label={`${word} ${counted(failedIn(only ?? row), 'job')}${hasMore ? ' or more' : ''}`}
      dismissal={verb === 'cancel' && progress === '' ? 'Keep the jobs' : 'Close'}
      act={change}
      onClose={() => choose(undefined)}
    >
      <p>
        All parked and failing jobs{' '}
        {'name' in row && (
          <>
            named <code>{row.name}</code>
          </>
        )}{' '}
        in <code>{row.bucket}</code> {only && 'with this error'} {effect}.
      </p>
      {errors.length > 1 && (
        <label>
          Error
          <select value={only ? errors.indexOf(only) : -1} onChange={event => choose(errors[Number(event.currentTarget.value)])}>
            <option value={-1}>Any error</option>
            {errors.map(({ error }, at) => (
              <option key={error} value={at}>
                {oneLine(error)}
              </option>
            ))}
          </select>
        </label>
      )}
      <p class="muted">
        This includes jobs that {hasMore ? 'were not counted' : 'have failed since the jobs were counted'}.
        {!mayWriteAll && ' Jobs are skipped if you are not allowed to write their keys.'}
      </p>
      {progress !== '' && <p role="status">{progress}</p>}
    </ConfirmButton>
  )
}
