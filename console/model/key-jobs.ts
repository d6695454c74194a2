import { isPointer } from '../../model/jobs/job-pointer.ts'
import type { JobRecord } from '../../model/jobs/job-record.ts'
import { isObject } from '../../model/value-checks.ts'
import { memberJson } from './json-layout.ts'
import { type StoredValue, textOf } from './stored-value.ts'

export interface OpenedEnvelope {
  readonly record: JobRecord
  /** Empty if the key is only reserved, or was deleted while a job ran. */
  readonly values: readonly StoredValue[]
}

/** Takes a key's value and jobs apart. The hosts' own reader needs Node. @returns undefined if it is no envelope */
export function openEnvelope(stored: StoredValue): OpenedEnvelope | undefined {
  const { text, isJson } = textOf(stored) ?? { text: '', isJson: false }
  const parsed: unknown = isJson ? JSON.parse(text) : undefined
  if (!isObject(parsed) || parsed.envelope !== 1 || !Array.isArray(parsed.jobs) || !parsed.jobs.every(canShow)) return undefined
  const value = memberJson(text, 'value')
  return {
    record: { value, jobs: parsed.jobs, lease: parsed.lease as JobRecord['lease'] },
    values: value === undefined ? [] : [{ ...stored, bytes: new TextEncoder().encode(value) }]
  }
}

function canShow(job: unknown): boolean {
  if (!isObject(job) || !('data' in job)) return false
  const { name, pointer, attempt, error = '' } = job
  return typeof name === 'string' && typeof error === 'string' && isPointer(pointer) && Number.isInteger(attempt)
}

/** The value in the beginning of an envelope. @returns undefined if jobs come before it */
export function valuePreview(beginning: string): string | undefined {
  if (!beginning.startsWith('{"envelope":1,')) return beginning
  const parts = /^\{"envelope":1,"jobs":\[\](?:,"value":(.*?))?\}?$/s.exec(beginning)
  return parts === null ? undefined : (parts[1] ?? '')
}
