import * as contexts from '../causal-context.ts'
import type { CausalContext } from '../causal-context.ts'
import type { Key } from '../key.ts'
import { type Sibling, type Siblings, write } from '../versions/siblings.ts'
import { epochOf, fallbackEpochs, type VnodeId } from '../versions/version-vector.ts'

/**
 * Storage key of a hint: `NUL h`, the uid of the target host as 8 hex digits, then the user's key. There is one record for each
 * target and key; later hints are merged into it.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 4.6: hinted handoff
 */
const hintsBegin = '\0h'
const targetDigits = 8

/** All hints of a partition sort after this key … */
export const hintsStart = hintsBegin as Key
/** … and before this one. */
export const hintsEnd = '\0i' as Key

/** Whether a stored key is that of a hint. */
export function isHintKey(stored: Key): boolean {
  return stored > hintsStart && stored < hintsEnd
}

/** All hints for `target` sort after this key. */
export function hintsStartOf(target: number): Key {
  return `${hintsBegin}${target.toString(16).padStart(targetDigits, '0')}` as Key
}

export function hintKeyOf(target: number, key: Key): Key {
  return `${hintsStartOf(target)}${key}` as Key
}

/** Uid of the host that a hint is for. */
export function targetOfHint(hintKey: Key): number {
  return Number.parseInt(hintKey.slice(hintsBegin.length, hintsBegin.length + targetDigits), 16)
}

/** The user's key that a hint is about. */
export function keyOfHint(hintKey: Key): Key {
  return hintKey.slice(hintsBegin.length + targetDigits) as Key
}

/**
 * The id under which a host mints while it is a fallback for the owners of a key. It must differ from the host's own `vnode` id.
 * As an owner, the host raises its own vector entry, which says that it has seen everything it ever minted for the key. Dots
 * minted as a fallback have been handed off since. A later entry under the same id would cover them, and a merge would treat them
 * as replaced.
 * @param vnode epoch below 2^19: the upper half is for fallbacks
 */
export function fallbackIdOf(vnode: VnodeId): VnodeId {
  if (epochOf(vnode) >= fallbackEpochs)
    throw new RangeError(`epoch ${epochOf(vnode)} has no fallback id: use an epoch below ${fallbackEpochs}`)
  return vnode + fallbackEpochs
}

/**
 * `local` after a write by a fallback for the owners.
 * @param local merge of all hints for the key that this host keeps
 * @param isComplete whether this host still keeps everything that it minted for the key under this id. Only then may the id's
 * vector entry rise; otherwise the new dot is added alone, to the cloud.
 */
export function writeAsFallback(local: Siblings, client: CausalContext, sibling: Sibling, isComplete: boolean): Siblings {
  const written = write(local, client, sibling)
  if (isComplete) return written
  return {
    context: contexts.withDot(contexts.join(local.context, client), sibling.vnode, sibling.counter),
    versions: written.versions
  }
}
