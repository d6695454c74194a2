import { randomBytes } from 'node:crypto'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { bucketsWithJobs } from '../../actors/ring/bucket-table.ts'
import { homelessFault } from '../../actors/ring/handover.ts'
import { hostsOfAll, isReachable } from '../../actors/ring/ring-view.ts'
import { together } from '../../api/client/calls/batch.ts'
import { badRequest, errorOf } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { keyIn } from '../../api/client/values/store-key.ts'
import { idSource, JobRecords, type RecordPorts } from '../../api/jobs/job-records.ts'
import { valid } from '../../api/request-members.ts'
import { type Access, fullAccess, knowsBucket, knowsKeys, mayUse, refusalText } from '../../model/access/access.ts'
import { isAtLeast } from '../../model/access/role.ts'
import { fault } from '../../model/fault.ts'
import { isJobName, jobNameRule } from '../../model/jobs/envelope.ts'
import {
  type JobRecord,
  type Moment,
  retried,
  shownStates,
  stateOf,
  type StoredJob,
  withoutJob
} from '../../model/jobs/job-record.ts'
import { keyOfText, ordinaryBucketFault } from '../../model/key.ts'
import { wireOfAll, wireOfJobs } from '../../model/wire-version.ts'
import { prometheusText } from '../../runtime/metrics/prometheus.ts'
import { fittingRows } from '../list-page.ts'
import { SharedAnswers } from '../shared-answers.ts'
import { changeFailed, failedRanges } from './failed-jobs.ts'
import { causesOf, failuresOf } from './job-failures.ts'
import { JobPages, jobRequestMs, parkedPointers, pointersDueBy } from './job-pages.ts'
import { countsOf, jobMetrics, type JobSurvey, surveyJobs, surveyMemory, type SurveyMemory } from './job-survey.ts'
import type {
  FailedState,
  JobBucketNamed,
  JobBucketShown,
  JobNamed,
  JobsChangedStep,
  JobsRepaired,
  JobsShown,
  JobVerb
} from './job-words.ts'

export interface JobQuery {
  /** May be left out if the caller sees only one bucket with jobs. */
  readonly bucket: string | undefined
  readonly key: string
  readonly name: string
  /** If set, a job that has replaced this one is left alone. */
  readonly id: string | undefined
}

type FailedJobsQuery = Readonly<Record<'bucket' | 'name' | 'error' | 'cursor', string | undefined>> & {
  readonly state: FailedState | ''
}

/** If counting the jobs takes longer, metrics show the previous count. */
const metricsWaitMs = 1_000
const surveysInFlightMax = 4
/** With the longest keys, this many causes still fit into a reply beside a full list. */
const causesMax = 20
const failuresMax = 100
const repairPasses = ['records', 'due', 'parked'] as const
/** The index of the pass, the time at which the work began, and the cursor of the pass's listing. */
const stepCursor = /^(\d)\.(\d{1,14})\.(.*)$/

/** Jobs for operators. Every method but `metrics` may reject with a `StoreError`. */
export class JobAdmin {
  readonly #core: StoreCore
  readonly #host: string
  readonly #describe: (mayBeKnown: boolean) => Promise<RingKeeperReply>
  readonly #ports: RecordPorts
  /** Surveys by bucket. Callers share them, since each may read many records. */
  readonly #surveys: SharedAnswers<JobSurvey>
  /** By bucket. It has only buckets that had jobs at the last survey. */
  readonly #memories = new Map<string, SurveyMemory>()
  /** The count for metrics that is in flight, and the last one. */
  #measuring: Promise<void> | undefined
  #measured: readonly JobSurvey[] = []

  constructor(core: StoreCore, host: string, describe: (mayBeKnown: boolean) => Promise<RingKeeperReply>) {
    this.#core = core
    this.#host = host
    this.#surveys = new SharedAnswers(core)
    this.#describe = describe
    this.#ports = {
      core: core.forHost(),
      wallMs: () => core.wallMs(),
      nowMs: () => core.now(),
      pause: ms => core.pause(ms),
      random: Math.random,
      newId: idSource(randomBytes(10).toString('hex')),
      timeoutMs: jobRequestMs
    }
  }

  async buckets(access: Access): Promise<readonly JobBucketNamed[]> {
    return bucketsIn(await this.#describe(false), access)
  }

  /** An operator gets all counts, but only the jobs that its grants cover. @param limit most jobs of each state */
  async list(access: Access, only: string | undefined, limit: number, ageMs = 0): Promise<JobsShown> {
    const described = await this.#describe(false)
    const named = only === undefined ? bucketsIn(described, access) : [bucketNamed(described, access, only)]
    const surveys = await this.#surveyAll(described, named, ageMs)
    const buckets = named.map((each): JobBucketShown => {
      const survey = surveys.find(({ bucket }) => bucket === each.bucket)
      if (survey === undefined) return each
      const { jobs, more, failure } = survey
      const counts = countsOf(jobs.filter(({ bucket, key }) => knowsKeys(access, keyOfText(bucket, key))))
      return failure === undefined ? { ...each, ...counts, more } : { ...each, ...(jobs.length > 0 && counts), more, failure }
    })
    const readable = surveys
      .flatMap(({ jobs }) => jobs.filter(({ bucket, key }) => mayUse(access, 'read', keyOfText(bucket, key))))
      .sort((one, other) => other.age_ms - one.age_ms)
    const causes = causesOf(readable)
    const failures = failuresOf(causes).slice(0, failuresMax)
    const unreadable = buckets.reduce((sum, { total = 0 }) => sum + total, 0) - readable.length
    const oldest = shownStates.flatMap(state => readable.filter(job => job.state === state).slice(0, limit))
    return {
      buckets,
      ...(causes.length > 0 && { causes: causes.slice(0, causesMax), failures }),
      ...(unreadable > 0 && { unreadable }),
      jobs: fittingRows(oldest, Buffer.byteLength(JSON.stringify(failures)))
    }
  }

  retry(access: Access, query: JobQuery): Promise<JobNamed> {
    return this.#change(access, query, (record, job, now) => {
      const state = stateOf(job, record, now.wallMs)
      if (state === 'running') throw badRequest(`the job ${job.name} is running: wait until that attempt has ended`)
      if (state === 'waiting' && job.attempt === 0)
        throw badRequest(
          `the job ${job.name} cannot be retried, because it has not failed and is not due yet: wait for it, or cancel it`
        )
      return retried(record, job, now)
    })
  }

  cancel(access: Access, query: JobQuery): Promise<JobNamed> {
    return this.#change(access, query, (record, { id }) => withoutJob(record, id))
  }

  /** One step, with its own figures. @param cursor '' for the first */
  async repair(access: Access, only: string | undefined, cursor: string): Promise<JobsRepaired & { cursor: string | null }> {
    const described = await this.#describe(false)
    const bucket = decidedHere(described, access, only)
    if (!isAtLeast(access.role, 'operator')) checkWrite(access, `${bucket}\0`)
    const { pass, beganMs, listed, next } = this.#placeOf(cursor, repairPasses.length)
    const pages = this.#pages(described, bucket)
    const step = await (repairPasses[pass] === 'records'
      ? pages.repairRecords(listed)
      : pages.dropStale(repairPasses[pass] === 'due' ? pointersDueBy(beganMs) : parkedPointers, listed))
    this.#surveys.forget(bucket)
    return { bucket, pointers: 0, empty: 0, stale: 0, ...step, cursor: next(step.cursor) }
  }

  /** One step of retrying or cancelling all parked and failing jobs, with its own figures. */
  async changeAll(access: Access, verb: JobVerb, query: FailedJobsQuery): Promise<JobsChangedStep> {
    const { name, error, cursor = '' } = query
    if (name !== undefined && !isJobName(name)) throw badRequest(`the name of a job has to be ${jobNameRule}`)
    const described = await this.#describe(false)
    const bucket = decidedHere(described, access, query.bucket)
    const { pass, beganMs, listed, next } = this.#placeOf(cursor, failedRanges(0).length)
    const page = await this.#pages(described, bucket).follow(failedRanges(beganMs)[pass]!, listed)
    const records = new JobRecords(bucket, this.#ports, 'bookkeeping')
    const sums = await changeFailed(records, page.rows, { verb, access, name, error, state: query.state || undefined, beganMs })
    this.#surveys.forget(bucket)
    return { ...sums, cursor: next(page.cursor) }
  }

  /** Reads the cursor of work that takes several passes. `next` makes the following one from that of the pass's listing. */
  #placeOf(cursor: string, passes: number) {
    const parts = stepCursor.exec(cursor === '' ? `0.${Math.floor(this.#core.wallMs())}.` : cursor)
    if (parts === null || Number(parts[1]) >= passes)
      throw badRequest('the cursor is not valid for this request: start again with an empty one')
    const [pass, beganMs, listed] = [Number(parts[1]), Number(parts[2]), parts[3]!]
    const next = (after: string | undefined): string | null => {
      const nextPass = after === undefined ? pass + 1 : pass
      return nextPass === passes ? null : `${nextPass}.${beganMs}.${after ?? ''}`
    }
    return { pass, beganMs, listed, next }
  }

  /**
   * Deletes a page of the pointers of a dropped bucket. Each is checked, since a program may have set new jobs under that name.
   * @returns the cursor of the next page; undefined after the last
   */
  async dropPointers(bucket: string, cursor: string): Promise<string | undefined> {
    const described = await this.#describe(false)
    if (wireOfAll(hostsOfAll(described.view)) < wireOfJobs) return undefined
    return (await this.#pages(described, bucket).dropStale({}, cursor)).cursor
  }

  /**
   * Prometheus text. All hosts of a datacenter would report the same, so only the first one that is up does. Buckets that the
   * caller may not see share the label `_others`, so that alerts work for a user without grants.
   */
  async metrics(access: Access): Promise<string> {
    if (this.#core.view?.hosts.find(isReachable)?.name !== this.#host) {
      this.#measured = []
      return ''
    }
    this.#measuring ??= this.#measure().finally(() => (this.#measuring = undefined))
    await Promise.race([this.#measuring, this.#core.pause(metricsWaitMs)])
    if (this.#measured.length === 0) return ''
    const labelOf = (bucket: string): string => (knowsKeys(access, `${bucket}\0`) ? bucket : '_others')
    return prometheusText(this.#measured.map(survey => jobMetrics(survey, labelOf(survey.bucket))))
  }

  async #measure(): Promise<void> {
    try {
      const described = await this.#describe(true)
      this.#measured = await this.#surveyAll(described, bucketsIn(described, fullAccess))
    } catch (error) {
      this.#measured = this.#measured.map(({ bucket }) => ({ bucket, jobs: [], more: true, failure: String(error) }))
    }
  }

  /** Leaves out the buckets of other datacenters, whose copies here may be out of date. */
  #surveyAll(described: RingKeeperReply, named: readonly JobBucketNamed[], ageMs = 0): Promise<JobSurvey[]> {
    const here = named.filter(({ other_datacenter: home }) => home === null)
    const existing = new Set(bucketsWithJobs(described.table))
    for (const bucket of this.#memories.keys()) if (!existing.has(bucket)) this.#memories.delete(bucket)
    return together(here, surveysInFlightMax, ({ bucket }) => {
      const memory = this.#memories.get(bucket) ?? surveyMemory()
      this.#memories.set(bucket, memory)
      return this.#surveys.get(() => surveyJobs(this.#core, this.#pages(described, bucket), bucket, memory), ageMs, bucket)
    })
  }

  async #change(
    access: Access,
    query: JobQuery,
    edit: (record: JobRecord, job: StoredJob, now: Moment) => JobRecord
  ): Promise<JobNamed> {
    const { key, name } = query
    const bucket = decidedHere(await this.#describe(false), access, query.bucket)
    checkWrite(access, keyIn(bucket, key))
    const records = new JobRecords(bucket, this.#ports, 'bookkeeping')
    let { id } = query
    await records.commit(key, record => {
      const job = record.jobs.find(each => each.name === name && each.id === (id ??= each.id))
      if (job !== undefined) return edit(record, job, records.now())
      const which = `the job ${JSON.stringify(name.slice(0, 64))} of the key ${JSON.stringify(key.slice(0, 80))} in ${bucket}`
      throw errorOf(fault('not_found', `${which} has finished, was replaced, or never existed: see carillon jobs`))
    })
    this.#surveys.forget(bucket)
    return { bucket, key, name, id: id! }
  }

  #pages(described: RingKeeperReply, bucket: string): JobPages {
    return new JobPages(this.#core, described, new JobRecords(bucket, this.#ports, 'bookkeeping'))
  }
}

function bucketsIn({ table, view }: RingKeeperReply, access: Access): JobBucketNamed[] {
  const known = bucketsWithJobs(table).filter(bucket => knowsBucket(access, bucket))
  return known.sort().map(bucket => {
    const { home = null } = table[bucket]!.properties
    return { bucket, other_datacenter: home === view.hosts[0]?.dc ? null : home }
  })
}

/** @param name default: the only one that the caller sees */
function bucketNamed(described: RingKeeperReply, access: Access, name: string | undefined): JobBucketNamed {
  if (name !== undefined) valid(ordinaryBucketFault(name))
  const [first, second] = bucketsIn(described, access).filter(({ bucket }) => bucket === (name ?? bucket))
  if (first === undefined) {
    const which = `${name === undefined ? '' : ` ${name}`} with jobs${isAtLeast(access.role, 'operator') ? '' : ' that your grants cover'}`
    throw errorOf(fault('not_found', `there is no bucket${which}: see carillon jobs`))
  }
  if (second === undefined) return first
  throw badRequest(`several buckets have jobs, such as ${first.bucket} and ${second.bucket}: name one with --bucket`)
}

/** From another datacenter, a pointer could arrive before its record, and be deleted as stale. */
function decidedHere(described: RingKeeperReply, access: Access, name: string | undefined): string {
  const { bucket, other_datacenter: home } = bucketNamed(described, access, name)
  if (home === null) return bucket
  valid(homelessFault(bucket, home, described.view))
  throw badRequest(`the jobs of ${bucket} are managed by datacenter ${home}: connect to a host there`)
}

function checkWrite(access: Access, keys: string): void {
  if (!mayUse(access, 'write', keys)) throw errorOf(fault('forbidden', refusalText(access, 'write', keys)))
}
