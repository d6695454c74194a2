import { timeOf } from '../../model/jobs/job-pointer.ts'
import { type JobRecord, stateOf } from '../../model/jobs/job-record.ts'
import { spreadJson } from '../model/json-layout.ts'
import { counted, oneLine, timeText, visible } from '../model/text.ts'
import { hostNow } from '../requests.ts'
import { hashOf } from '../route.ts'
import { Card, Empty } from './card.tsx'
import { Badge } from './notes.tsx'

export const jobLevels = { parked: 'bad', failing: 'warn', late: 'warn', waiting: 'none', due: 'none', running: 'good' } as const

/** The jobs of one key. */
export function JobCard({ record }: { readonly record: JobRecord }) {
  const nowMs = hostNow()
  return (
    <Card title="Jobs of this key" actions={<a href={hashOf('jobs')}>Show all jobs</a>}>
      {record.jobs.length === 0 && <Empty title="This key has no jobs." />}
      {record.jobs.map(job => {
        const stored = stateOf(job, record, nowMs)
        const state = stored === 'waiting' && job.failedMs !== undefined ? 'failing' : stored
        return (
          <div key={job.name}>
            <p>
              <strong>{oneLine(job.name, 64)}</strong> <Badge level={jobLevels[state]}>{state}</Badge>{' '}
              <span class="muted">
                {state === 'parked' ? 'since' : 'due'} {timeText(timeOf(job.pointer), nowMs)}, {counted(job.attempt, 'attempt')}
              </span>
              {job.error !== undefined && <small class="job-error">{oneLine(job.error)}</small>}
            </p>
            {job.data !== null && <pre class="value">{visible(spreadJson(JSON.stringify(job.data)))}</pre>}
          </div>
        )
      })}
    </Card>
  )
}
