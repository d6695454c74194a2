/**
 * Outcome of restoring one record, or of a dry run:
 * - `new`: the key was unknown.
 * - `merged`: the record adds something to the existing one.
 * - `known`: it adds nothing.
 * - `deleted`: it adds nothing, because the key was deleted later.
 * - `obsolete`: the key was deleted and its tombstone has been purged, according to at least one owner.
 * - `minted`: the record was written as a new value, because the key was `deleted` or `obsolete`, or its bucket has another type.
 * - `failed`: too few owners accepted it.
 */
export type RestoreOutcome = 'new' | 'merged' | 'known' | 'deleted' | 'obsolete' | 'minted' | 'failed'

export interface RestoredRecord {
  readonly outcome: RestoreOutcome
  /** Reason for a failure; '' otherwise. */
  readonly why: string
  /** Whether a retry may succeed. */
  readonly mayRetry: boolean
}
