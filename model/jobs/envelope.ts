import { isFault } from '../fault.ts'
import { isPointer, type PointerTarget } from './job-pointer.ts'
import type { JobRecord, Lease, StoredJob } from './job-record.ts'
import { keyFault } from '../key.ts'
import { limits } from '../limits.ts'
import { isObject } from '../value-checks.ts'
import { jsonOfBody, jsonTextOf, membersOf } from '../json-text.ts'
import type { Sibling } from '../versions/siblings.ts'
import { MalformedValue, plainVersion } from '../versions/value-coding.ts'

/*
 * The stored forms: a record is `{"envelope":1,"jobs":[…],"lease":{…},"value":…}`, and a pointer is `{"key":…,"job":…,"etag":…}`.
 */

const memberNames = ['envelope', 'jobs', 'lease', 'value']
const namePattern = /^[A-Za-z0-9][A-Za-z0-9_.:-]{0,63}$/
export const jobNameRule = '1 to 64 characters from A-Z a-z 0-9 _ . : -, beginning with a letter or digit'
/** The most that the envelope with a lease takes, and that a job takes beside its name and data. */
const envelopeBytes = 260
const jobBytes = 170 + limits.jobErrorBytesMax

export function isJobName(name: unknown): name is string {
  return typeof name === 'string' && namePattern.test(name)
}

export function envelopeOf({ value, jobs, lease, foreign }: JobRecord): Uint8Array {
  const head = JSON.stringify({ envelope: 1, jobs, lease }).slice(0, -1)
  return Buffer.from(`${head}${value === undefined ? '' : `,"value":${value}`}${foreignText(foreign)}}`)
}

function foreignText(foreign: JobRecord['foreign']): string {
  return foreign === undefined ? '' : Array.from(foreign, ([name, json]) => `,${JSON.stringify(name)}:${json}`).join('')
}

/** The size that workers can make the envelope grow to. An update has to fit with it, so that its jobs can be claimed and parked. */
export function largestBytesOf({ value = '', jobs, foreign }: JobRecord): number {
  let bytes = envelopeBytes + Buffer.byteLength(value) + Buffer.byteLength(foreignText(foreign))
  for (const { name, data } of jobs) bytes += jobBytes + name.length + Buffer.byteLength(JSON.stringify(data))
  return bytes
}

/** Values stay text, so that workers write them back unchanged. @returns undefined if the bytes are something else */
export function recordIn(bytes: Uint8Array): JobRecord | undefined {
  const json = jsonOfBody(bytes)
  if (isFault(json)) return undefined
  const members = membersOf(json.text, 'the record')
  if (isFault(members) || members.get('envelope') !== '1') return undefined
  const { jobs, lease } = json.value as Readonly<Record<string, unknown>>
  if (!Array.isArray(jobs) || !jobs.every(isJob) || (lease !== undefined && !isLease(lease))) return undefined
  const foreign = [...members].filter(([name]) => !memberNames.includes(name))
  return { value: members.get('value'), jobs, lease, ...(foreign.length > 0 && { foreign: new Map(foreign) }) }
}

/** The text as `recordIn` would find it in an envelope. @returns undefined if the bytes are not JSON */
export function jsonIn(bytes: Uint8Array): string | undefined {
  const text = jsonTextOf(bytes)
  return isFault(text) ? undefined : text.trim()
}

/** As `recordIn`, but JSON without an envelope counts as a value without jobs. */
export function recordOrValueIn(bytes: Uint8Array): JobRecord | undefined {
  const record = recordIn(bytes)
  const value = record === undefined ? jsonIn(bytes) : undefined
  return value === undefined ? record : { value, jobs: [], lease: undefined }
}

/** As `recordOrValueIn`, for a version that may be compressed, or damaged. */
export function recordInVersion(version: Sibling): JobRecord | undefined {
  try {
    return recordOrValueIn(plainVersion(version).value)
  } catch (error) {
    if (error instanceof MalformedValue) return undefined
    throw error
  }
}

/** @returns undefined if this entry of the pointers' bucket is something else */
export function targetOf(pointer: unknown, bytes: Uint8Array): PointerTarget | undefined {
  const target = isPointer(pointer) ? parsed(Buffer.from(bytes).toString()) : undefined
  if (!isObject(target)) return undefined
  const { key, job, etag, failing } = target
  const isKey = typeof key === 'string' && keyFault(Buffer.byteLength(key)) === undefined
  return isKey && isJobName(job) && typeof etag === 'string'
    ? { key, job, etag, ...(failing === true && { failing }) }
    : undefined
}

function isJob(job: unknown): job is StoredJob {
  if (!isObject(job) || !('data' in job)) return false
  const { name, id, pointer, attempt, lost = 0, error = '', failedMs = 0 } = job
  const hasTexts = isJobName(name) && isPointer(pointer) && typeof id === 'string' && typeof error === 'string'
  return hasTexts && Number.isInteger(attempt) && Number.isInteger(lost) && Number.isFinite(failedMs)
}

function isLease(lease: unknown): lease is Lease {
  return isObject(lease) && isJobName(lease.job) && isPointer(lease.pointer) && Number.isFinite(lease.untilMs)
}

function parsed(json: string): unknown {
  try {
    return JSON.parse(json)
  } catch {
    return undefined
  }
}
