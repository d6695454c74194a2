import { type CausalContext, covers, withDots } from '../causal-context.ts'
import { entryOf, kindOf, totalOf } from '../mergeable/entry.ts'
import { fineStepMs, isStampOfTouch, newest, type Sibling, type Siblings } from '../versions/siblings.ts'
import { MalformedValue, plainVersion } from '../versions/value-coding.ts'

/*
 * A clear finds a record in one step and deletes it in the next, which may come late. So it cannot delete whatever is there by
 * then. It deletes what it has found, and the new versions into which a touch or an increment has carried that meanwhile.
 * @see docs/decisions/0041-clear.md
 */

/** What a clear has found under a key. */
export interface Clearing {
  readonly seen: CausalContext
  /** The key's one value, in a consistent bucket or if the last write wins. */
  readonly winner: Sibling | undefined
}

/** How far touches may move a stamp between the two steps. This is enough for 131,072 touches of one key. */
const touchedMsMax = 256

/** Whether `version` is what touches have made of `found`. @param continues accepts other bytes as well */
export function isTouched(
  version: Sibling | undefined,
  found: Sibling | undefined,
  continues?: (version: Sibling, found: Sibling) => boolean
): boolean {
  if (version?.tombstone !== false || found?.tombstone !== false || !isStampOfTouch(version.modifiedMs)) return false
  const movedMs = version.modifiedMs - found.modifiedMs
  if (movedMs <= 0 || movedMs > touchedMsMax) return false
  if (continues?.(version, found) === true) return true
  return unlessMalformed(() => Buffer.compare(plainVersion(version).value, plainVersion(found).value) === 0)
}

/**
 * What the tombstone of a clear replaces in `local`, and its stamp. If the last write wins, that is just after the value's, so a
 * late tombstone loses against later writes.
 */
export function clearedIn(
  local: Siblings,
  { seen, winner }: Clearing,
  wallMs: number
): { seen: CausalContext; modifiedMs: number } {
  const latest = newest(local)
  const last = isTouched(latest, winner) ? latest : winner
  const carried = local.versions.filter(version => version === last || continuesTotal(version, seen))
  return { seen: withDots(seen, carried), modifiedMs: last === undefined ? wallMs : tombstoneStampOf(last, latest) }
}

/**
 * A whole millisecond later than the value, which leaves room for touches that this replica has missed. On a busy key, that
 * millisecond may already have later writes. The tombstone then stays below the one that this replica holds.
 */
function tombstoneStampOf({ modifiedMs }: Sibling, latest: Sibling | undefined): number {
  const isRewritten = latest !== undefined && latest.modifiedMs >= modifiedMs + fineStepMs
  return isRewritten ? Math.min(modifiedMs + 1, latest.modifiedMs - fineStepMs) : modifiedMs + 1
}

/** Whether the version is a counter's total whose sum includes one that `seen` covers. */
function continuesTotal(version: Sibling, seen: CausalContext): boolean {
  if (kindOf(version) !== 'total' || covers(seen, version.vnode, version.counter)) return false
  return unlessMalformed(() => {
    const { since } = totalOf(entryOf(version)!)
    return since > 0 && covers(seen, version.vnode, since)
  })
}

/** A value that cannot be read must not stop a clear. */
function unlessMalformed(holds: () => boolean): boolean {
  try {
    return holds()
  } catch (error) {
    if (error instanceof MalformedValue) return false
    throw error
  }
}
