import { StoreError } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { timeOf } from '../../model/jobs/job-pointer.ts'
import { jobAt, stateOf } from '../../model/jobs/job-record.ts'
import { limits } from '../../model/limits.ts'
import { MetricRegistry, type MetricSnapshot } from '../../runtime/metrics/metrics.ts'
import { type FollowedPointer, type JobPages, pageKeysMax, retriesAfter } from './job-pages.ts'
import type { JobCounts, JobShown } from './job-words.ts'
import { type CensusTerms, PointerCensus } from './pointer-census.ts'

/** The oldest jobs of a bucket whose time has come, its next retries, and its oldest parked ones. */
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
const noQuorum = 'too few hosts are answering, which may also keep jobs from running: see carillon status'
const hidden =
  'too many finished jobs or stale job pointers had to be skipped to find the older jobs: try again; if the problem persists, start any hosts that are down, and run carillon jobs repair'

/** What the surveys of one bucket remember. */
export interface SurveyMemory {
  readonly due: PointerCensus
  readonly parked: PointerCensus
}

export function surveyMemory(): SurveyMemory {
  return { due: new PointerCensus('due'), parked: new PointerCensus('parked') }
}

export async function surveyJobs(core: StoreCore, pages: JobPages, bucket: string, memory: SurveyMemory): Promise<JobSurvey> {
  const [wallMs, untilMs] = [Math.floor(core.wallMs()), core.now() + surveyMsMax]
  const terms = { pages, wallMs, timeLeft: () => (untilMs - core.now()) / surveyMsMax }
  try {
    const found = await Promise.all([memory.due.take(terms), memory.parked.take(terms), nextRetries(terms)])
    const parts = found.map(({ rows, more }) => ({ jobs: rows.flatMap(row => jobShown(bucket, row, wallMs) ?? []), more }))
    const failure = parts.slice(0, 2).some(({ jobs, more }) => more && jobs.length === 0) ? hidden : undefined
    // A job that has failed meanwhile may be in two parts.
    const byName = new Map(parts.flatMap(({ jobs }) => jobs).map(job => [`${job.name} ${job.key}`, job]))
    return { bucket, jobs: [...byName.values()], more: parts.some(({ more }) => more), failure }
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return { bucket, jobs: [], more: true, failure: error.code === 'quorum_unavailable' ? noQuorum : error.message }
  }
}

async function nextRetries({ pages, wallMs, timeLeft }: CensusTerms): Promise<{ rows: FollowedPointer[]; more: boolean }> {
  const rows: FollowedPointer[] = []
  let cursor: string | undefined = ''
  let pagesLeft = limits.jobsAheadMax / pageKeysMax
  while (cursor !== undefined && rows.length < limits.jobsCountedMax && timeLeft() > 0 && pagesLeft-- > 0) {
    const page = await pages.follow(retriesAfter(wallMs), cursor)
    rows.push(...page.rows)
    cursor = page.cursor
  }
  return { rows, more: cursor !== undefined }
}

/** @returns undefined if the pointer is stale */
function jobShown(bucket: string, { pointer, key, job: named, known }: FollowedPointer, wallMs: number): JobShown | undefined {
  // A failing job may have got its next pointer since the listing.
  const job = jobAt(known.record, pointer) ?? known.record.jobs.find(each => each.name === named && each.failedMs !== undefined)
  if (job === undefined) return undefined
  const state = stateOf(job, known.record, wallMs)
  const { name, id, attempt, error = null, failedMs } = job
  const failingMs = failedMs === undefined || state === 'parked' ? null : Math.max(0, wallMs - failedMs)
  const shown = { bucket, key, name, id, attempts: attempt, error, failing_ms: failingMs }
  if (state === 'waiting') return failingMs === null ? undefined : { ...shown, state: 'failing', age_ms: failingMs }
  const ageMs = Math.max(0, wallMs - timeOf(job.pointer))
  const isLate = state === 'due' && ageMs > lateAfterMs
  return { ...shown, state: isLate ? 'late' : state, age_ms: ageMs }
}

export function countsOf(jobs: readonly JobShown[]): JobCounts {
  const having = (state: JobShown['state']) => jobs.filter(job => job.state === state)
  const due = [...having('late'), ...having('due')]
  const failingMs = jobs.flatMap(job => job.failing_ms ?? [])
  return {
    running: having('running').length,
    due: due.length,
    late: having('late').length,
    failing: failingMs.length,
    parked: having('parked').length,
    total: jobs.length,
    oldest_failing_ms: Math.max(0, ...failingMs),
    oldest_due_ms: Math.max(0, ...due.map(job => job.age_ms))
  }
}

/** @param bucket the label */
export function jobMetrics({ jobs, failure }: JobSurvey, bucket: string): MetricSnapshot[] {
  const [metrics, labels] = [new MetricRegistry(), { bucket }]
  metrics.gauge('jobs_unmeasured', 'Buckets whose jobs could not be counted', labels).set(Number(failure !== undefined))
  if (failure !== undefined && jobs.length === 0) return metrics.snapshot()
  const { running, due, late, failing, parked, oldest_due_ms: oldestMs, oldest_failing_ms: failingMs } = countsOf(jobs)
  metrics.gauge('jobs_running', 'Jobs that a worker is running', labels).set(running)
  metrics.gauge('jobs_due', 'Jobs whose scheduled time has passed, and that are not running', labels).set(due)
  metrics.gauge('jobs_late', 'Jobs that have been due for over a minute, and are not running', labels).set(late)
  metrics.gauge('jobs_failing', 'Jobs whose last attempt failed, and that will be retried', labels).set(failing)
  metrics
    .gauge('jobs_failing_seconds', 'How long the oldest failing job has been failing', labels, { over: 'max' })
    .set(failingMs / 1_000)
  metrics.gauge('jobs_parked', 'Jobs that have used up their attempts, or failed permanently', labels).set(parked)
  metrics.gauge('jobs_due_seconds', 'How long the oldest due job has waited', labels, { over: 'max' }).set(oldestMs / 1_000)
  return metrics.snapshot()
}
