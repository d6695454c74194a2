import type { BucketProperties } from '../bucket-properties.ts'
import { type CausalContext, withCounter, withoutEntry } from '../causal-context.ts'
import { counterOf, type VnodeId } from './version-vector.ts'

/**
 * The time between two changes of a bucket's `resolver` or `writes`. A record's context names the latest era in which it was
 * written. So a host that has missed a change learns from the record itself that it must not discard concurrent values.
 * @see docs/decisions/0047-outdated-properties.md
 */
export interface Era {
  /** The version of the bucket's properties with which it began. */
  readonly version: number
  readonly resolver: BucketProperties['resolver']
  /** Whether every write names it. If not, it only replaces an earlier era in the record, so most records have none. */
  readonly isNamed: boolean
}

/** The counter of this id is twice the era's version, plus 1 if the last write wins. No host has uid 0, so no version has it. */
export const eraId: VnodeId = 127

/** The context of a record after a write in this era. */
export function withEra(context: CausalContext, era: Era | undefined): CausalContext {
  if (era === undefined || (!era.isNamed && counterOf(context.vector, eraId) === 0)) return context
  return withCounter(context, eraId, 2 * era.version + (era.resolver === 'siblings' ? 0 : 1))
}

/** For a context that may come from another bucket or cluster, whose eras mean nothing here. */
export function withoutEra(context: CausalContext): CausalContext {
  return withoutEntry(context, eraId)
}

/** Whether the record names an era in which its bucket keeps concurrent values. */
export function keepsSiblings({ vector }: CausalContext): boolean {
  const counter = counterOf(vector, eraId)
  return counter > 0 && counter % 2 === 0
}

/** Whether the record was written in a later era than this one. */
export function isOfLaterEra({ vector }: CausalContext, era: Era | undefined): boolean {
  return Math.floor(counterOf(vector, eraId) / 2) > (era?.version ?? 0)
}
