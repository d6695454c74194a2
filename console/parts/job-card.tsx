import { useEffect, useState } from 'preact/hooks'
import { timeOf } from '../../model/jobs/job-pointer.ts'
import { type JobRecord, stateOf } from '../../model/jobs/job-record.ts'
import { spreadJson } from '../model/json-layout.ts'
import { keyText } from '../model/key-name.ts'
import { mayOperate } from '../model/rights.ts'
import { counted, oneLine, timeText, visible } from '../model/text.ts'
import { hostNow } from '../requests.ts'
import { useRights } from '../rights.ts'
import { hashOf } from '../route.ts'
import { Card, Empty } from './card.tsx'
import { JobActions } from './job-actions.tsx'
import { Badge } from './notes.tsx'

export const jobLevels = { parked: 'bad', failing: 'warn', late: 'warn', waiting: 'none', due: 'none', running: 'good' } as const

/** After a retry, the key is read at this interval until the job is done or parked, but no longer than `followMsMax`. */
const followEveryMs = 1_000
const followMsMax = 60_000

interface JobCardProps {
  readonly bucket: string
  /** The key, in base64url. */
  readonly name: string
  readonly record: JobRecord
  readonly reload: () => void
}

/** The jobs of one key. */
export function JobCard({ bucket, name, record, reload }: JobCardProps) {
  const [nowMs, key, isOperator] = [hostNow(), keyText(name), mayOperate(useRights())]
  const [changed, setChanged] = useState({ id: '', atMs: 0 })
  useEffect(() => {
    const isPending = record.jobs.some(job => job.id === changed.id && stateOf(job, record, nowMs) !== 'parked')
    if (!isPending || nowMs - changed.atMs > followMsMax) return undefined
    const timer = setTimeout(reload, followEveryMs)
    return () => clearTimeout(timer)
  }, [record])
  const follow = (id: string): void => {
    setChanged({ id, atMs: hostNow() })
    reload()
  }
  return (
    <Card title="Jobs of this key" actions={<a href={hashOf('jobs')}>Show all jobs</a>}>
      {record.jobs.length === 0 && <Empty title="This key has no jobs." />}
      {record.jobs.map(job => {
        const stored = stateOf(job, record, nowMs)
        const state = stored === 'waiting' && job.failedMs !== undefined ? 'failing' : stored
        return (
          <div key={job.id} class="key-job">
            <p>
              <code>{oneLine(job.name, 64)}</code> <Badge level={jobLevels[state]}>{state}</Badge>{' '}
              <span class="muted">
                {state === 'parked' ? 'since' : 'due'} {timeText(timeOf(job.pointer), nowMs)}, {counted(job.attempt, 'attempt')}
              </span>
              {job.error !== undefined && <small class="job-error">{oneLine(job.error)}</small>}
            </p>
            {job.data !== null && <pre class="value">{visible(spreadJson(JSON.stringify(job.data)))}</pre>}
            {isOperator && key !== undefined && (
              <JobActions
                job={{ bucket, key, name: job.name, id: job.id, state, attempts: job.attempt }}
                onChange={() => follow(job.id)}
              />
            )}
          </div>
        )
      })}
    </Card>
  )
}
