import { roundOf, withoutOutranked, withPromisesOf } from '../../../model/consistent/held.ts'
import { type Floor, withoutPurgeable } from '../../../model/deletes/floor.ts'
import { keptBy, mergeBy, type Siblings } from '../../../model/versions/siblings.ts'
import {
  decodeSiblings,
  encodeSiblings,
  haveEqualHeaders,
  holdsAllOf,
  outlineOf,
  type SiblingsOutline
} from '../../../model/versions/siblings-codec.ts'
import type { Resolver } from '../vnode-protocol.ts'

/**
 * Merges the stored and the incoming record. Returns one of the two unchanged if the other adds nothing.
 * @param outline the outline of `incoming`, if the caller already has it
 * @param floorOf returns the key's floor at an owner; called only if the records have to be decoded
 */
export function mergedBytes(
  before: Uint8Array | undefined,
  incoming: Uint8Array,
  resolver: Resolver,
  outline: SiblingsOutline = outlineOf(incoming),
  floorOf?: () => Floor | undefined
): Uint8Array {
  if (before === undefined) return incoming
  if (haveEqualHeaders(before, incoming) && outline.dots.length <= 2) return before
  // The usual case: the incoming record has seen everything that is stored, and replaces it.
  // A record with a round cannot take this shortcut, because it might replace a higher promise.
  const isOne = resolver !== 'last-write-wins' || outline.dots.length <= 2
  if (isOne && roundOf(outline.context) === 0 && holdsAllOf(outline, before)) return incoming
  const ours = decodeSiblings(before)
  const theirs: Siblings = decodeSiblings(incoming)
  const merged = withPromisesOf(withoutOutranked(mergeBy(resolver, ours, theirs)), ours, theirs)
  const resolved = withoutPurgeable(keptBy(resolver, merged), [ours, theirs], floorOf?.() ?? [])
  if (resolved === theirs) return incoming
  return resolved === ours ? before : encodeSiblings(resolved)
}
