import type { BucketTable } from '../../actors/ring/bucket-table.ts'
import { fault } from '../../model/fault.ts'
import { type JobRecord, updated } from '../../model/jobs/job-record.ts'
import { ordinaryBucketFault } from '../../model/key.ts'
import { delayIn, type UnixTimeWarnings } from '../../model/unix-time.ts'
import type { Log } from '../../runtime/log.ts'
import { asRefusal, badRequest, errorOf } from '../requests/errors.ts'
import { valid } from '../request-members.ts'
import { checkMatch, fitting, statusesOf } from './job-checks.ts'
import type { AdmissionPorts, JobAdmission } from './job-admission.ts'
import { delaysOf } from './job-options.ts'
import { JobRecords, misfitError, type RecordPorts } from './job-records.ts'
import { jobRequestOf, type JobWrite } from './job-request.ts'

/** What a door provides for one request. */
export interface JobServicePorts extends RecordPorts, AdmissionPorts {
  readonly admission: JobAdmission
  readonly table: BucketTable
  readonly pairBytesMax: number
  readonly unixTimes: UnixTimeWarnings
  readonly log: Log
}

/**
 * Serves a request about a key with jobs, for both doors. The door has checked the grants.
 * @returns the reply as JSON @throws {StoreError}
 */
export function serveJobRequest(bucket: string, body: Uint8Array, ports: JobServicePorts): Promise<string> {
  return ports.admission.run(body.length, ports, checkPace => serve(bucket, body, ports, checkPace))
}

function serve(bucket: string, body: Uint8Array, ports: JobServicePorts, checkPace: () => void): Promise<string> {
  valid(ordinaryBucketFault(bucket))
  const request = jobRequestOf(bucket, body, ports.pairBytesMax)
  if (!hasJobs(ports.table, bucket))
    throw badRequest(`the bucket ${bucket} is not set up for jobs: run carillon bucket set ${bucket} type=consistent jobs=on`)
  const records = new JobRecords(bucket, ports)
  return request.op === 'get' ? get(records, request.key) : write(records, request, ports, checkPace)
}

export function hasJobs(table: BucketTable, bucket: string): boolean {
  return Object.hasOwn(table, bucket) && table[bucket]!.properties.jobs === 'on'
}

async function get(records: JobRecords, key: string): Promise<string> {
  const { record, etag, misfit } = await records.read(key)
  if (misfit !== undefined) throw misfitError(records.bucket, key, misfit)
  if (record.value === undefined) throw errorOf(fault('not_found', 'there is no value under this key'))
  const jobs = statusesOf(record, records.now().wallMs).map(({ dueMs, error = null, ...job }) => ({
    ...job,
    due_ms: dueMs,
    error
  }))
  return `{"value":${record.value},${JSON.stringify({ etag: `"${etag}"`, jobs }).slice(1)}`
}

/** The timeout limits the tries against other writers. So a failed condition is always the request's own. */
async function write(records: JobRecords, request: JobWrite, ports: JobServicePorts, checkPace: () => void): Promise<string> {
  const { key, value, orders, ifMatch, isCreate } = request
  for (const delay of delaysOf(orders)) ports.unixTimes.check(delayIn(records.bucket), delay, ports.log)
  const checkTime = (): number => {
    const leftMs = Math.ceil(ports.startedMs + ports.timeoutMs - ports.nowMs())
    if (leftMs > 0) return Math.min(leftMs, ports.timeoutMs)
    throw errorOf(fault('timeout', `nothing was written within ${ports.timeoutMs} ms: try again`, { outcome: 'refused' }))
  }
  const edit = (record: JobRecord, etag: string): JobRecord => {
    checkTime()
    if (isCreate && record.value !== undefined)
      throw errorOf(
        fault('key_exists', 'the key already has a value: read it, and write with "if_match"', { outcome: 'refused' })
      )
    checkMatch(ifMatch, record, etag)
    return fitting(key, updated(record, value, orders, records.now()), ports.pairBytesMax)
  }
  const known = await records.read(key).catch(asRefusal)
  checkPace()
  const { etag } = await records.commit(key, edit, { known, attemptsMax: Number.POSITIVE_INFINITY, leftMs: checkTime })
  return JSON.stringify({ etag: `"${etag}"` })
}
