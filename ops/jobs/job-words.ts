import { counted } from '../../api/wording.ts'
import type { failedStates, shownStates } from '../../model/jobs/job-record.ts'

/* What operators are told about jobs. The command line and the console load this file. */

export interface JobNamed {
  readonly bucket: string
  readonly key: string
  readonly name: string
  readonly id: string
}

export interface JobShown extends JobNamed {
  readonly state: (typeof shownStates)[number]
  /** Time since it became due, began to fail, or was parked. */
  readonly age_ms: number
  readonly attempts: number
  readonly error: string | null
  /** How long it has been failing, also while it is due or runs again; null if it has not failed, or is parked. */
  readonly failing_ms: number | null
}

export type FailedCounts = Pick<JobCounts, 'failing' | 'parked'>

export function failedIn({ failing = 0, parked = 0 }: Partial<FailedCounts>): number {
  return failing + parked
}

/** The parked and failing jobs that have the same name. */
export interface JobFailure extends FailedCounts {
  readonly bucket: string
  readonly name: string
  /** The most frequent few, in that order. */
  readonly errors: readonly (FailedCounts & { readonly error: string })[]
}

/** The parked and failing jobs that have the same name and error. */
export interface JobCause extends FailedCounts {
  readonly bucket: string
  readonly name: string
  readonly error: string
  /** The keys of the oldest few. */
  readonly keys: readonly string[]
}

export interface JobCounts {
  readonly running: number
  /** Includes the late ones. */
  readonly due: number
  readonly late: number
  /** Includes those that are due or run again. */
  readonly failing: number
  readonly parked: number
  readonly total: number
  readonly oldest_due_ms: number
  readonly oldest_failing_ms: number
}

export interface JobBucketNamed {
  readonly bucket: string
  /** The datacenter that decides it; null if that is the one that was asked. */
  readonly other_datacenter: string | null
}

/** It has no counts if another datacenter decides it, or if a failure left nothing to count. */
export interface JobBucketShown extends JobBucketNamed, Partial<JobCounts> {
  /** Whether there may be more jobs than were counted. */
  readonly more?: boolean
  readonly failure?: string
}

export interface JobsShown {
  readonly buckets: readonly JobBucketShown[]
  readonly jobs: readonly JobShown[]
  /** Absent if there are none. */
  readonly causes?: readonly JobCause[]
  /** Absent if there are none, or if the host runs a release before 0.5.0. */
  readonly failures?: readonly JobFailure[]
  /** Counted jobs whose keys the caller may not read. Absent if there are none. */
  readonly unreadable?: number
}

export type JobVerb = 'retry' | 'cancel'

export interface JobsChanged {
  readonly bucket: string
  readonly changed: number
  /** Jobs that were left alone, since the caller may not write their keys. */
  readonly forbidden: number
}

export interface JobsChangedStep extends JobsChanged {
  /** Null after the last step. */
  readonly cursor: string | null
}

/** Takes the steps of a retry or cancel of all jobs, and yields the sums after each. */
export async function* changeSteps(take: (cursor: string) => Promise<JobsChangedStep>): AsyncGenerator<JobsChanged> {
  let [changed, forbidden] = [0, 0]
  for (let cursor: string | null = ''; cursor !== null; ) {
    const step: JobsChangedStep = await take(cursor)
    changed += step.changed
    forbidden += step.forbidden
    cursor = step.cursor
    yield { bucket: step.bucket, changed, forbidden }
  }
}

export function changedText(verb: JobVerb, { changed, forbidden }: Omit<JobsChanged, 'bucket'>): string {
  const left = forbidden === 0 ? '' : `; ${counted(forbidden, 'job')} skipped, because you are not allowed to write their keys`
  return `${counted(changed, 'job')} ${verb === 'retry' ? 'retried' : 'cancelled'}${left}`
}

export type FailedState = (typeof failedStates)[number]

export interface JobsRepaired {
  readonly bucket: string
  /** Pointers that were written, empty records that were removed, and stale pointers that were removed. */
  readonly pointers: number
  readonly empty: number
  readonly stale: number
}

/** Sentences about what the counts leave out. */
export function remarksOnCounts({ buckets }: JobsShown): string[] {
  const remarks = buckets.flatMap(({ bucket, other_datacenter: home, failure, more }) => {
    if (home !== null) return `The jobs of ${bucket} are managed by datacenter ${home}: connect to a host there.`
    if (failure !== undefined) return `The jobs of ${bucket} could not be counted: ${failure}.`
    return more === true ? `Only the oldest jobs of ${bucket} were counted: there may be more.` : []
  })
  return [...remarks, 'Jobs that are scheduled for later are neither counted nor listed, unless they are failing.']
}

export function remarksOnFailures({ buckets, failures, unreadable }: JobsShown): string[] {
  const count = failures === undefined ? 0 : failedBeyond(buckets, failures)
  const reason = `with rarer names${unreadable === undefined ? '' : ', or outside your grants'}`
  return count > 0 ? [`The failures by name do not include ${counted(count, 'job')} ${reason}.`] : []
}

export function remarksOnList({ buckets, jobs, unreadable = 0 }: JobsShown): string[] {
  const count = buckets.reduce((sum, { running = 0, due = 0, parked = 0, total = running + due + parked }) => sum + total, 0)
  return [
    ...(count - unreadable > jobs.length ? [`The list shows ${jobs.length} of ${count} jobs: the oldest in each state.`] : []),
    ...(unreadable > 0 ? [`The list does not include ${counted(unreadable, 'job')} outside your grants.`] : [])
  ]
}

/** The first `count` errors of a name, and a line for the jobs that have others. */
export function errorLines(failure: JobFailure, count?: number): string[] {
  const errors = failure.errors.slice(0, count)
  const rest = failedBeyond([failure], errors)
  const others = rest === 0 ? [] : [`${rest} with ${rest === 1 ? 'another error' : 'other errors'}`]
  return [...errors.map(each => `${failedIn(each)} × ${each.error}`), ...others]
}

function failedBeyond(all: readonly Partial<FailedCounts>[], shown: readonly FailedCounts[]): number {
  const sumOf = (rows: typeof all): number => rows.reduce((sum, row) => sum + failedIn(row), 0)
  return sumOf(all) - sumOf(shown)
}
