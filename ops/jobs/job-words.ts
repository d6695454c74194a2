import type { shownStates } from '../../model/jobs/job-record.ts'

/* What operators are told about jobs. The command line and the console load this file. */

export interface JobNamed {
  readonly bucket: string
  readonly key: string
  readonly name: string
  readonly id: string
}

export interface JobShown extends JobNamed {
  readonly state: (typeof shownStates)[number]
  /** Time since it became due, or was parked. */
  readonly age_ms: number
  readonly attempts: number
  readonly error: string | null
}

export interface JobCounts {
  readonly running: number
  /** Includes the late ones. */
  readonly due: number
  readonly late: number
  readonly parked: number
  readonly oldest_due_ms: number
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
}

export interface JobsRepaired {
  readonly bucket: string
  /** Pointers that were written, empty records that were removed, and stale pointers that were removed. */
  readonly pointers: number
  readonly empty: number
  readonly stale: number
}

/** Sentences about all that the counts and the list leave out. */
export function remarksOn({ buckets, jobs }: JobsShown): string[] {
  const remarks = buckets.flatMap(({ bucket, other_datacenter: home, failure, more }) => {
    if (home !== null) return `The jobs of ${bucket} are decided by datacenter ${home}: ask there.`
    if (failure !== undefined) return `The jobs of ${bucket} could not be counted: ${failure}.`
    return more === true ? `Only the oldest jobs of ${bucket} were counted: there may be more.` : []
  })
  const count = buckets.reduce((sum, { running = 0, due = 0, parked = 0 }) => sum + running + due + parked, 0)
  if (count > jobs.length)
    remarks.push(`The list has ${jobs.length} of ${count}: the oldest jobs of each state that your grants cover.`)
  return remarks
}
