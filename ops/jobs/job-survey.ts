import { StoreError } from '../../api/client/errors.ts'
import type { StoreCore } from '../../api/client/store-core.ts'
import { timeOf } from '../../model/jobs/job-pointer.ts'
import { jobAt, stateOf } from '../../model/jobs/job-record.ts'
import { limits } from '../../model/limits.ts'
import { MetricRegistry, type MetricSnapshot } from '../../runtime/metrics/metrics.ts'
import { type FollowedPointer, type JobPages, parkedPointers, type PointerRange, pointersDueBy } from './job-pages.ts'
import type { JobCounts, JobShown } from './job-words.ts'

/** The oldest jobs of a bucket whose time has come, and its oldest parked ones. */
export interface JobSurvey {
  readonly bucket: string
  readonly jobs: readonly JobShown[]
  /** Whether it stopped at a limit. */
  readonly more: boolean
  /** Why late or parked jobs may have gone unnoticed. */
  readonly failure: string | undefined
}

const lateAfterMs = 60_000
/** No further page is begun after this time. */
const surveyMsMax = 5_000
const noQuorum = 'too few hosts answer, so jobs may not run either: see carillon status'
const hidden = 'stale or deleted pointers hide its jobs: start any hosts that are down, and run carillon jobs repair'

export async function surveyJobs(core: StoreCore, pages: JobPages, bucket: string): Promise<JobSurvey> {
  const [wallMs, untilMs] = [Math.floor(core.wallMs()), core.now() + surveyMsMax]
  const scan = async (range: PointerRange) => {
    const jobs: JobShown[] = []
    let cursor: string | undefined = ''
    for (let count = 0; cursor !== undefined && count < limits.jobsCountedMax && core.now() < untilMs; ) {
      const page = await pages.follow(range, cursor)
      jobs.push(...page.rows.flatMap(row => jobShown(bucket, row, wallMs) ?? []))
      count += page.rows.length
      cursor = page.cursor
    }
    return { jobs, more: cursor !== undefined }
  }
  try {
    const parts = await Promise.all([scan(pointersDueBy(wallMs)), scan(parkedPointers)])
    const failure = parts.some(({ jobs, more }) => more && jobs.length === 0) ? hidden : undefined
    return { bucket, jobs: parts.flatMap(({ jobs }) => jobs), more: parts.some(({ more }) => more), failure }
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return { bucket, jobs: [], more: true, failure: error.code === 'quorum_unavailable' ? noQuorum : error.message }
  }
}

/** @returns undefined if the pointer is stale */
function jobShown(bucket: string, { pointer, key, seen }: FollowedPointer, wallMs: number): JobShown | undefined {
  const job = jobAt(seen.record, pointer)
  if (job === undefined) return undefined
  const state = stateOf(job, seen.record, wallMs)
  if (state === 'waiting') return undefined
  const { name, id, attempt, error = null } = job
  const ageMs = Math.max(0, wallMs - timeOf(pointer))
  const isLate = state === 'due' && ageMs > lateAfterMs
  return { bucket, key, name, id, state: isLate ? 'late' : state, age_ms: ageMs, attempts: attempt, error }
}

export function countsOf(jobs: readonly JobShown[]): JobCounts {
  const having = (state: JobShown['state']) => jobs.filter(job => job.state === state)
  const due = [...having('late'), ...having('due')]
  return {
    running: having('running').length,
    due: due.length,
    late: having('late').length,
    parked: having('parked').length,
    oldest_due_ms: Math.max(0, ...due.map(job => job.age_ms))
  }
}

/** @param bucket the label */
export function jobMetrics({ jobs, failure }: JobSurvey, bucket: string): MetricSnapshot[] {
  const [metrics, labels] = [new MetricRegistry(), { bucket }]
  metrics.gauge('jobs_unmeasured', 'Buckets whose jobs could not be counted', labels).set(Number(failure !== undefined))
  if (failure !== undefined && jobs.length === 0) return metrics.snapshot()
  const { running, due, late, parked, oldest_due_ms: oldestMs } = countsOf(jobs)
  metrics.gauge('jobs_running', 'Jobs that a worker runs', labels).set(running)
  metrics.gauge('jobs_due', 'Jobs whose time has come, and that do not run', labels).set(due)
  metrics.gauge('jobs_late', 'Jobs that have been due for over a minute, and do not run', labels).set(late)
  metrics.gauge('jobs_parked', 'Jobs that have used up their attempts', labels).set(parked)
  metrics.gauge('jobs_due_seconds', 'How long the oldest due job has waited', labels, { over: 'max' }).set(oldestMs / 1_000)
  return metrics.snapshot()
}
