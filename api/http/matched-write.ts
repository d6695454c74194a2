import type { Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { fault } from '../../model/fault.ts'
import { errorOf, StoreError } from '../requests/errors.ts'
import { noDigest, type OperationTerms, writeTimeoutMs } from './operation.ts'

/** Most attempts of a write whose condition lists several ETags, while other writes keep changing the value. */
const triesMax = 8

/** One attempt, with a condition that a coordinator can check: a single digest, or that the key has no value. */
export interface Try {
  readonly ifMatch: string
  /** The key had no value. */
  readonly isAbsent: boolean
  readonly timeoutMs: number
}

type Write = (attempt: Try) => Promise<Written>

/**
 * Writes if `If-Match` or `If-None-Match` holds.
 * @throws {StoreError} `precondition_failed`, with the present ETag, if it does not
 */
export function writeOnCondition(operation: OperationTerms, write: Write): Promise<Written> {
  const timed = (ifMatch: string, isAbsent: boolean): Promise<Written> =>
    write({ ifMatch, isAbsent, timeoutMs: writeTimeoutMs(operation) })
  return operation.unlessDigests === undefined ? ifOneOf(operation, timed) : unlessOneOf(operation.unlessDigests, timed)
}

type TimedWrite = (ifMatch: string, isAbsent: boolean) => Promise<Written>

/**
 * Handles `If-Match`. A refusal names the present ETag. If that ETag is in the list, it becomes the condition of the next
 * attempt.
 */
async function ifOneOf({ ifMatch, digests }: OperationTerms, write: TimedWrite): Promise<Written> {
  let digest = ifMatch
  for (let triesLeft = triesMax; ; triesLeft--) {
    try {
      return await write(digest, false)
    } catch (error) {
      const present = error instanceof StoreError && error.code === 'precondition_failed' ? error.fault.etag : undefined
      const next = digests.find(one => `"${one}"` === present)
      if (present !== undefined && digest === noDigest)
        throw errorOf({ ...(error as StoreError).fault, detail: foreignEtag(present) })
      if (next === undefined || next === digest || triesLeft <= 1) throw error
      digest = next
    }
  }
}

/**
 * Handles `If-None-Match`. The first attempt is always refused, which reveals the present ETag. Unless that ETag is in the list,
 * it becomes the condition of the next attempt.
 */
async function unlessOneOf(digests: readonly string[], write: TimedWrite): Promise<Written> {
  let ifMatch = noDigest
  let isAbsent = false
  for (let triesLeft = triesMax; ; triesLeft--) {
    try {
      return await write(ifMatch, isAbsent)
    } catch (error) {
      if (!(error instanceof StoreError) || !isRefusal(error) || triesLeft <= 1) throw error
      const { etag } = error.fault
      if (digests.some(one => `"${one}"` === etag)) {
        const detail = `the value matches If-None-Match (${etag}), so nothing was written`
        throw errorOf(fault('precondition_failed', detail, { etag: etag!, outcome: 'refused' }))
      }
      isAbsent = etag === undefined
      ifMatch = etag?.slice(1, -1) ?? ''
    }
  }
}

function isRefusal({ code, fault: { outcome } }: StoreError): boolean {
  return (code === 'precondition_failed' || code === 'key_exists') && outcome === 'refused'
}

function foreignEtag(present: string): string {
  return `If-Match contains no strong ETag issued by this store (the current ETag is ${present}): read the value again, and send its ETag without W/`
}
