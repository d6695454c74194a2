import type { Got, Written } from '../../../actors/coordinator/coordinator-protocol.ts'
import { type CausalContext, emptyContext } from '../../../model/causal-context.ts'
import { isErased } from '../../../model/deletes/erasure.ts'
import type { Sibling } from '../../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { isPlainVersion } from '../../../model/versions/version-family.ts'
import { StoreError } from '../../requests/errors.ts'
import type { Reading } from './found.ts'

/*
 * A failed write may be stored only on a host that is down. A delete cannot replace it, so it turns up beside the tombstone when
 * the host is back. The adapters let that tombstone hide it. They rely on two rules of the hosts: no tombstone is purged while a
 * host is away, and none while its key has a value.
 */

/** Which concurrent values a delete hides: `all`, or those that are `older` by the hosts' clocks. */
export type DeletesHide = 'all' | 'older'

/** The tombstones of clients' deletes. Consistent and mergeable values have other rules, and use tombstones for their own ends. */
export function deletesAmong(versions: readonly Sibling[]): Sibling[] {
  if (!versions.every(isPlainVersion)) return []
  return versions.filter(version => version.tombstone && version.value.length === 0 && !isErased(version))
}

export function deletesIn(got: Got): Sibling[] {
  return deletesAmong(decodeSiblingsOrEmpty(got.siblings).versions)
}

export function withoutDeleted(reading: Reading, got: Got, hides: DeletesHide | undefined): Reading {
  if (hides === undefined) return reading
  const deletes = deletesIn(got)
  const isShown = (value: Sibling): boolean =>
    deletes.every(({ modifiedMs }) => hides === 'older' && modifiedMs < value.modifiedMs)
  return { versions: reading.versions.filter(isShown), context: reading.context }
}

/**
 * Follows a delete, and writes a tombstone if that has found nothing to delete.
 * @param remove deletes what a context has seen, which always leaves a tombstone
 * @returns the outcome of `deleting`
 */
export async function leavingTombstone(
  deleting: Promise<Written>,
  read: () => Promise<Reading>,
  remove: (seen: CausalContext) => Promise<Written>
): Promise<Written> {
  const written = await deleting.catch(ignoring('precondition_failed'))
  if (written === undefined || written.answered === 0) {
    const { versions, context = emptyContext } = await read()
    // In a consistent bucket the context is a condition. If that fails, a later write has been decided. If a key without a value is
    // full, other deletes have left their tombstones.
    if (versions.length === 0) await remove(context).catch(ignoring('precondition_failed', 'too_many_siblings'))
  }
  return deleting
}

function ignoring(...codes: readonly StoreError['code'][]): (error: unknown) => undefined {
  return error => {
    if (!(error instanceof StoreError && codes.includes(error.code))) throw error
  }
}
