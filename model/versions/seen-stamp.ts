import { type CausalContext, withCounter, withoutEntry } from '../causal-context.ts'
import { limits } from '../limits.ts'
import { counterOf, type VnodeId } from './version-vector.ts'

/**
 * If the last write wins, a context also names the latest stamp that it has seen, in ms, as the counter of this id. A write can then
 * exceed the stamp of the value that its client has read, even if none of its replicas has that value. Covering the value's dot is
 * not enough, since a touch or an erasure carries its stamp to a new dot. No host has uid 0, so no version has this id.
 * @see docs/decisions/0042-set-and-touch.md
 */
export const seenStampId: VnodeId = 126

/** @returns 0 if the context names no stamp */
export function seenStampOf({ vector }: CausalContext): number {
  return counterOf(vector, seenStampId)
}

export function withSeenStamp(context: CausalContext, modifiedMs: number): CausalContext {
  return modifiedMs > 0 ? withCounter(context, seenStampId, Math.ceil(modifiedMs)) : context
}

/** A client's context without a stamp from far ahead. Tokens are not signed, and no later write could exceed the highest number. */
export function withCredibleStamp(seen: CausalContext, wallMs: number): CausalContext {
  return seenStampOf(seen) > wallMs + limits.seenStampAheadMsMax ? withoutEntry(seen, seenStampId) : seen
}
