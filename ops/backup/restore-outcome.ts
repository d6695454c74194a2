import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { Fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import type { Siblings } from '../../model/versions/siblings.ts'

export interface RestoreRecord {
  readonly key: Key
  /** The record as stored in the backup, already decoded once to make sure that it is valid. */
  readonly bytes: Uint8Array
  readonly siblings: Siblings
}

export interface RestoreTerms {
  /** Only report the outcome, and write nothing. */
  readonly isDry: boolean
  /** Write keys that were deleted since the backup as new values, with dots of this cluster. */
  readonly asNew: boolean
  /** Replace what the keys hold, instead of merging with it. */
  readonly isMirror: boolean
  /** Whether the backup comes from another cluster. */
  readonly isForeign: boolean
  /** [bucket, n] as the caller knows them. This host must have the same n for each. */
  readonly buckets: readonly (readonly [string, number])[]
  /** Likewise the `formOf` of each bucket that the caller has changed. */
  readonly forms: readonly string[]
  readonly held: CutHistory['held']
  /** False if the command is of an earlier release, which sends no `held` and reports no doubts. */
  readonly hasHistory?: boolean
  /** When the cut ended, in milliseconds since 1970. */
  readonly endedMs: number
}

/** Names a bucket, and those of its own properties that decide how its values are stored. */
export function formOf(bucket: string, { type, resolver }: Partial<BucketProperties> = {}): string {
  return `${bucket} ${type ?? 'plain'} ${type === 'consistent' ? '' : (resolver ?? '')}`
}

/** What a cluster knows about a cut and its buckets. */
export interface CutHistory {
  /** Buckets whose records of this cut the cluster has held, without a loss since; '' stands for all. */
  readonly held: readonly string[]
  /** Buckets whose type or whole properties were removed. */
  readonly removed: readonly string[]
  /** Those of either list that have keys, but no properties. */
  readonly in_use: readonly string[]
}

/** Release 0.4.0 doubts a missing value only in the buckets that this member names. So requests and histories name all. */
export const doubtsEverywhere = Object.freeze({ once_held: [''] })

export function isHeld(held: CutHistory['held'], bucket: string): boolean {
  return held.includes('') || held.includes(bucket)
}

/**
 * Outcome of restoring one record, or of a dry run:
 * - `new`: the key was unknown.
 * - `merged`: the record adds something to the existing one.
 * - `known`: it adds nothing.
 * - `deleted`: it adds nothing, because the key was deleted later.
 * - `obsolete`: the key was deleted and its tombstone has been purged.
 * - `doubtful`: the key was either deleted or lost, or is `differing`. A host says `obsolete`, but the cut has no receipt.
 * - `kept`: the key is `differing`, and the operator has chosen to keep the cluster's values.
 * - `minted`: the record was written as a new value, because the key was `deleted` or `obsolete`, or its bucket has another type.
 * - `replaced`, `removed`: a mirror has overwritten or deleted what the key held.
 * - `failed`: too few owners accepted it.
 */
export type RestoreOutcome =
  'new' | 'merged' | 'known' | 'deleted' | 'obsolete' | 'doubtful' | 'kept' | 'minted' | 'replaced' | 'removed' | 'failed'

export interface RestoredRecord {
  readonly outcome: RestoreOutcome
  /** Reason for a failure, or that of `differing`; '' otherwise. */
  readonly why: string
  /** Whether a retry may succeed. */
  readonly mayRetry: boolean
  /** Set for a failure, except by hosts of 0.6.0 or older. */
  readonly refusal?: RestoreRefusal
}

export type RestoreRefusal = Pick<Fault, 'code' | 'retryAfterMs' | 'outcome'>

export function done(outcome: RestoreOutcome): RestoredRecord {
  return { outcome, why: '', mayRetry: false }
}

/** The key has another value, which may be older or newer. Hosts send it as `obsolete`, which commands of 0.4.0 doubt too. */
export const differing: RestoredRecord = Object.freeze({ outcome: 'obsolete', why: 'differs', mayRetry: false })
