import { hasBallot, isIntent } from '../consistent/ballot.ts'
import { expiredVersions, expiryTimes } from '../mergeable/folded.ts'
import { hasVersion, newest, type Sibling, type Siblings, stampStepMs, versionAt } from '../versions/siblings.ts'

/*
 * What becomes of values that have expired.
 * @see docs/decisions/0035-erasing-expired-values.md
 */

/** How the expired versions of a record are erased. */
export interface Erasure {
  readonly expired: readonly Sibling[]
  /** The record without them. Its context still covers them, so a merge removes them from any replica. */
  readonly rest: Siblings
  /** Set if no value remains: a tombstone with these times replaces the record instead. */
  readonly tombstone?: Pick<Sibling, 'modifiedMs' | 'expiresMs'>
}

/** @returns undefined if nothing had expired by `byMs` */
export function erasureOf(siblings: Siblings, byMs: number): Erasure | undefined {
  const expired = expiredVersions(siblings, byMs)
  if (expired.length === 0) return undefined
  const rest = withoutVersions(siblings, expired)
  if (rest.versions.some(({ tombstone }) => !tombstone)) return { expired, rest }
  // If the last write wins, the tombstone must lose against every write that the expired value would have lost against.
  const modifiedMs = newest(siblings)!.modifiedMs + stampStepMs
  return { expired, rest, tombstone: { modifiedMs, expiresMs: lastExpiryOf(siblings, byMs) } }
}

export function withoutVersions({ context, versions }: Siblings, removed: readonly Sibling[]): Siblings {
  const gone = new Set(removed)
  return { context, versions: versions.filter(version => !gone.has(version)) }
}

/** Whether a version is the tombstone of an expired value. It keeps the time of expiry, which a client's delete does not have. */
export function isErased({ tombstone, expiresMs }: Pick<Sibling, 'tombstone' | 'expiresMs'>): boolean {
  return tombstone && expiresMs !== 0
}

/** The first time after `afterMs` at which a value of the record expires; Infinity if there is none. */
export function nextExpiryOf({ versions }: Siblings, afterMs = 0): number {
  return expiryTimes(versions).reduce((next, each) => (each > afterMs ? Math.min(next, each) : next), Number.POSITIVE_INFINITY)
}

/** The last time up to `byMs` at which a value of the record expired, even if it was erased since; 0 if there is none. */
export function lastExpiryOf({ versions }: Siblings, byMs: number): number {
  const erased = versions.filter(isErased).map(({ expiresMs }) => expiresMs)
  return [...expiryTimes(versions), ...erased].reduce((last, each) => (each <= byMs ? Math.max(last, each) : last), 0)
}

/** Whether a change of a record is only a step of erasing what has expired, so that readers see no difference. */
export function isOnlyErasure(before: Siblings, after: Siblings, nowMs: number): boolean {
  const expired = expiredVersions(before, nowMs)
  // A touch keeps the dot, and may bring back a value that had expired here.
  const isKept = (version: Sibling): boolean => versionAt(before, version)?.expiresMs === version.expiresMs
  // A tombstone with other times has replaced a version that this replica never had, but that a reader may have seen.
  const erasesKnown = (version: Sibling): boolean =>
    isErased(version) &&
    version.expiresMs === lastExpiryOf(before, nowMs) &&
    (hasBallot(version) || version.modifiedMs <= newest(before)!.modifiedMs + stampStepMs)
  return (
    expired.length > 0 &&
    after.versions.every(version => erasesKnown(version) || isIntent(version) || isKept(version)) &&
    withoutVersions(before, expired).versions.every(version => version.tombstone || hasVersion(after, version))
  )
}
