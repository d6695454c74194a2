import { assert } from '../assertion.ts'
import { limits } from '../limits.ts'
import { isParked, parkedPrefix, pointerAt, type PointerTarget, timeOf } from './job-pointer.ts'
import { backoffMs } from '../backoff.ts'

/*
 * A key's value with its jobs, and every change that is made to it. See docs/decisions/0057-jobs.md.
 */

export interface StoredJob {
  readonly name: string
  readonly data: unknown
  readonly id: string
  /** The key of its pointer, which also says when it is due, or that it is parked. */
  readonly pointer: string
  /** Number of attempts that have begun. */
  readonly attempt: number
  /** Number of attempts in a row whose lease ran out. */
  readonly lost?: number | undefined
  /** Why the last attempt failed. */
  readonly error?: string | undefined
  /** Since when its attempts have failed. A job that replaces it takes this and the error over, until an attempt succeeds. */
  readonly failedMs?: number | undefined
}

/** A worker's right to run one job of the key. It outlasts a cancel of that job, so that no other begins beside it. */
export interface Lease {
  readonly job: string
  /** The job's pointer at the claim. It stays until the lease ends, so that workers find a lease that has run out. */
  readonly pointer: string
  readonly token: string
  readonly untilMs: number
  /** Whether the job is parked if the lease runs out. */
  readonly isLast: boolean
}

export interface JobRecord {
  /** As JSON; undefined if the key is only reserved, or was deleted while a job ran. */
  readonly value: string | undefined
  readonly jobs: readonly StoredJob[]
  readonly lease: Lease | undefined
  /**
   * Further members that a program has written into the envelope, as JSON by name. Never empty. Only plain reads show them.
   * Workers and `withJobs` keep them; a delete drops them, and so does a plain write that replaces the envelope.
   */
  readonly foreign?: ReadonlyMap<string, string> | undefined
}

/** Time and chance for one try of a change. */
export interface Moment {
  readonly wallMs: number
  newId(): string
  random(): number
}

/** What an update does with the job of one name. */
export type JobOrder = { readonly data: unknown; readonly delayMs: number; readonly atMs: number } | 'cancel'

/** `waiting`: its time has not come. `due`: it waits for a worker, or for another job of its key. */
export type JobState = 'waiting' | 'due' | 'running' | 'parked'

/** The states that operators see, in the order of their lists. `late`: due for over a minute. `failing`: between two attempts. */
export const shownStates = Object.freeze(['parked', 'failing', 'late', 'due', 'running'] as const)

export const emptyRecord: JobRecord = Object.freeze({ value: undefined, jobs: [], lease: undefined })

const lostError = 'its worker died, stalled or lost its connection'

export function isEmpty(record: JobRecord): boolean {
  return lacksValue(record) && !hasWork(record)
}

export function hasWork({ jobs, lease }: JobRecord): boolean {
  return jobs.length > 0 || lease !== undefined
}

/** Whether there is an envelope without a value or a foreign member. Conditions, clears and restores take the key as missing. */
export function lacksValue(record: JobRecord | undefined): boolean {
  return record !== undefined && record.value === undefined && record.foreign === undefined
}

/** Whether the key was deleted while a job ran. */
export function isOnlyLeased(record: JobRecord | undefined): boolean {
  return record?.lease !== undefined && lacksValue(record) && record.jobs.length === 0
}

/** The pointers that have to exist, each with the name of its job. */
export function pointersOf({ jobs, lease }: JobRecord): Map<string, string> {
  const pointers = new Map<string, string>()
  for (const { pointer, name } of jobs) pointers.set(pointer, name)
  return lease === undefined ? pointers : pointers.set(lease.pointer, lease.job)
}

export function jobAt({ jobs }: JobRecord, pointer: string): StoredJob | undefined {
  return jobs.find(job => job.pointer === pointer)
}

/** The value of a pointer that the record names. */
export function targetIn(record: JobRecord, pointer: string, key: string, etag: string): PointerTarget {
  const { name: job = record.lease!.job, failedMs } = jobAt(record, pointer) ?? {}
  return failedMs === undefined ? { key, job, etag } : { key, job, etag, failing: true }
}

/** Whether the job is still there, and no worker has its key. */
export function isFree(record: JobRecord, pointer: string): boolean {
  return record.lease === undefined && jobAt(record, pointer) !== undefined
}

export function stateOf({ pointer }: StoredJob, { lease }: JobRecord, wallMs: number): JobState {
  if (isParked(pointer)) return 'parked'
  if (lease?.pointer === pointer && lease.untilMs > wallMs) return 'running'
  return timeOf(pointer) <= wallMs ? 'due' : 'waiting'
}

/** No job is due in the past, where polls would not look. */
export function updated(record: JobRecord, value: string, orders: ReadonlyMap<string, JobOrder>, now: Moment): JobRecord {
  const jobs = record.jobs.filter(({ name }) => !orders.has(name))
  for (const [name, order] of orders) {
    if (order === 'cancel') continue
    const id = now.newId()
    const { error, failedMs } = record.jobs.find(job => job.name === name) ?? {}
    jobs.push({
      name,
      data: order.data,
      id,
      pointer: pointerAt(Math.max(now.wallMs + order.delayMs, order.atMs), id),
      attempt: 0,
      ...(failedMs !== undefined && { error, failedMs })
    })
  }
  return { ...record, value, jobs }
}

export function deleted({ lease }: JobRecord): JobRecord {
  return { ...emptyRecord, lease }
}

export function withoutJob(record: JobRecord, id: string): JobRecord {
  return { ...record, jobs: record.jobs.filter(job => job.id !== id) }
}

/** The job is due now, and has all its attempts again. */
export function retried(record: JobRecord, job: StoredJob, now: Moment): JobRecord {
  return withJob(record, {
    ...job,
    pointer: pointerAt(now.wallMs, now.newId()),
    attempt: 0,
    lost: undefined,
    failedMs: undefined
  })
}

/**
 * A job that kills its worker takes the jobs beside it along. So a job is parked for a lost lease only if it ran alone. A single
 * loss is usually not the job's fault, and not worth stopping the others for.
 */
export function mustRunAlone({ lost = 0, attempt }: StoredJob, attemptsMax: number): boolean {
  return lost >= (attempt + 1 >= attemptsMax ? 1 : 2)
}

export function claimed(record: JobRecord, job: StoredJob, token: string, attemptsMax: number, now: Moment): JobRecord {
  assert(record.lease === undefined && !isParked(job.pointer), 'a key runs one job at a time, and none that is parked')
  const attempt = job.attempt + 1
  const isLast = attempt >= attemptsMax && mustRunAlone(job, attemptsMax)
  const lease = { job: job.name, pointer: job.pointer, token, untilMs: now.wallMs + limits.jobLeaseMs, isLast }
  return withJob({ ...record, lease }, { ...job, attempt })
}

export function renewed(record: JobRecord, now: Moment): JobRecord {
  return { ...record, lease: { ...record.lease!, untilMs: now.wallMs + limits.jobLeaseMs } }
}

/** The job is done even if its lease was lost meanwhile. @returns undefined if the record shows that already */
export function succeeded(record: JobRecord, { id, name }: StoredJob, token: string): JobRecord | undefined {
  if (record.lease?.token === token) return withoutJob({ ...withOutcome(record, undefined), lease: undefined }, id)
  const job = record.jobs.find(each => each.name === name)
  if (job?.id === id) return withoutJob(record, id)
  const hasInheritedFailure = job?.attempt === 0 && job.failedMs !== undefined
  return hasInheritedFailure ? withJob(record, { ...job, error: undefined, failedMs: undefined }) : undefined
}

/** The handler of the leased job has thrown, or has run out of time. */
export function failed(record: JobRecord, error: string, attemptsMax: number, now: Moment): JobRecord {
  return released(withOutcome(record, { error: shortened(error), atMs: now.wallMs }), job =>
    postponed({ ...job, lost: undefined }, job.attempt >= attemptsMax, now)
  )
}

/**
 * The worker has closed its store, which is no failure of the job.
 * @param isRunning whether the handler goes on; the job then waits as long as its lease would have lasted
 */
export function givenBack(record: JobRecord, isRunning: boolean, now: Moment): JobRecord {
  const dueMs = Math.max(now.wallMs, isRunning ? record.lease!.untilMs : 0)
  return released(record, job => ({ ...job, pointer: pointerAt(dueMs, now.newId()) }))
}

/** The lease has run out. */
export function abandoned(record: JobRecord, now: Moment): JobRecord {
  return released(withOutcome(record, { error: lostError, atMs: now.wallMs }), job =>
    postponed({ ...job, lost: (job.lost ?? 0) + 1 }, record.lease!.isLast, now)
  )
}

/** Notes how the leased attempt ended, in its job or in the one that has replaced it. */
function withOutcome(record: JobRecord, failure: { readonly error: string; readonly atMs: number } | undefined): JobRecord {
  const job = record.jobs.find(({ name }) => name === record.lease!.job)
  if (job === undefined || (failure ?? job.failedMs) === undefined) return record
  return withJob(record, { ...job, error: failure?.error, failedMs: failure && (job.failedMs ?? failure.atMs) })
}

/** Ends the lease, and changes its job unless that was cancelled or replaced. */
function released(record: JobRecord, change: (job: StoredJob) => StoredJob): JobRecord {
  const job = jobAt(record, record.lease!.pointer)
  const free = { ...record, lease: undefined }
  return job === undefined ? free : withJob(free, change(job))
}

function postponed(job: StoredJob, parks: boolean, now: Moment): StoredJob {
  if (parks) return { ...job, pointer: parkedPrefix + pointerAt(now.wallMs, now.newId()) }
  const pauseMs = backoffMs(job.attempt - 1, limits.jobPauseMsFirst, limits.jobPauseMsMax) * (1 - now.random() / 4)
  return { ...job, pointer: pointerAt(now.wallMs + pauseMs, now.newId()) }
}

function withJob(record: JobRecord, changed: StoredJob): JobRecord {
  return { ...record, jobs: record.jobs.map(job => (job.id === changed.id ? changed : job)) }
}

function shortened(error: string): string {
  const characters = Array.from(error.slice(0, limits.jobErrorBytesMax))
  while (Buffer.byteLength(JSON.stringify(characters.join(''))) > limits.jobErrorBytesMax) characters.pop()
  return characters.join('')
}

/** The states of a job whose last attempt has failed. */
export const failedStates = ['parked', 'failing'] as const
