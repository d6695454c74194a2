import * as contexts from '../causal-context.ts'
import type { BucketProperties } from '../bucket-properties.ts'
import type { CausalContext } from '../causal-context.ts'
import { keepsSiblings } from './era.ts'
import { seenStampOf, withSeenStamp } from './seen-stamp.ts'
import { isPlainVersion } from './version-family.ts'
import { counterOf, type Dot, type Relation, type VnodeId } from './version-vector.ts'

/** One value, with the dot that names it. */
export interface Sibling extends Dot {
  readonly vnode: VnodeId
  readonly counter: number
  readonly value: Uint8Array
  readonly contentType: string
  /** Wall clock of the coordinator. Used for display and last-write-wins; causality never depends on it. */
  readonly modifiedMs: number
  /** Wall-clock time of expiry, in ms; 0: never. */
  readonly expiresMs: number
  /** The version is a delete. Like any write, it replaces what its context had seen. */
  readonly tombstone: boolean
}

/**
 * Everything that a replica knows of one key: the values that are still current, and what the replica has seen. The context
 * covers the dot of every version. A dot that the context covers but `versions` lacks has been replaced.
 * @see Preguiça et al., Dotted Version Vectors (2010); Almeida et al., Scalable and Accurate Causality Tracking (DAIS 2014),
 * section 5
 */
export interface Siblings {
  readonly context: CausalContext
  /** Ascending by vnode, then counter. */
  readonly versions: readonly Sibling[]
}

/** The list is not frozen: V8 would leave its fast path in every loop over versions that has met it. */
export const emptySiblings: Siblings = Object.freeze({ context: contexts.emptyContext, versions: [] })

/** A newly minted dot is already covered by a context, so it would name two values. */
export class DotReused extends Error {
  readonly vnode: VnodeId
  readonly counter: number
  constructor(dot: Dot) {
    super(`version ${dot.vnode}:${dot.counter} was already used for this key: each write needs a new one`)
    this.name = 'DotReused'
    this.vnode = dot.vnode
    this.counter = dot.counter
  }
}

/**
 * `local` after a write at the vnode that mints `sibling`'s dot. Versions that the client had seen are replaced; all others
 * remain as siblings. The vnode's own vector entry rises to the new counter, since it has seen every event of this key that it
 * minted.
 * @param hasNoGaps false if the vnode may have lost some of these events. The new dot is then added alone, to the cloud. A raised
 * entry would cover events that were lost here but exist elsewhere, and a merge would treat those as replaced
 * @throws {DotReused} if either context covers the new dot; a client's context can be refused earlier, see `counterSeen`
 */
export function write(local: Siblings, clientContext: CausalContext, sibling: Sibling, hasNoGaps = true): Siblings {
  const { vnode, counter } = sibling
  if (contexts.covers(local.context, vnode, counter) || contexts.covers(clientContext, vnode, counter))
    throw new DotReused(sibling)
  const versions: Sibling[] = []
  let placed = false
  for (const version of local.versions) {
    if (contexts.covers(clientContext, version.vnode, version.counter)) continue
    if (!placed && order(sibling, version) < 0) {
      versions.push(sibling)
      placed = true
    }
    versions.push(version)
  }
  if (!placed) versions.push(sibling)
  const seen = contexts.join(local.context, clientContext)
  return { context: hasNoGaps ? contexts.withCounter(seen, vnode, counter) : contexts.withDot(seen, vnode, counter), versions }
}

/**
 * The context returned in the reply to a write: the causal history of the written value. If the value has no sibling, its history
 * includes every event in the context. So the whole context can be returned, and it stays short over a chain of writes without
 * reads. Otherwise see `contextOfWrite`.
 * @param written the result of `write`
 */
export function contextAfterWrite(written: Siblings, clientContext: CausalContext, dot: Dot): CausalContext {
  return written.versions.length === 1 ? contextForClient(written) : contexts.contextOfWrite(clientContext, dot)
}

/** Above this many entries, a context is shortened for clients. Its token then fits the headers of common proxies. */
const wholeEntriesMax = 256

/**
 * The context that a client gets for a record. A long one is cut to the entries that cover the current versions. A write with it
 * replaces the same versions. At a replica that lags it may leave an older one as a sibling, which the replicas' merge removes.
 */
export function contextForClient({ context, versions }: Siblings): CausalContext {
  if (contexts.entriesOf(context) <= wholeEntriesMax) return context
  const covering = versions.reduce((short, { vnode, counter }) => {
    const seen = counterOf(context.vector, vnode)
    return seen >= counter ? contexts.withCounter(short, vnode, seen) : short
  }, contexts.emptyContext)
  return withSeenStamp(contexts.withDots(covering, versions), seenStampOf(context))
}

/**
 * Merges what two replicas know. A version is kept if both have it, or if the replica that lacks it has not seen it. Commutative,
 * associative and idempotent.
 * @returns `a` itself if `b` adds nothing, `b` itself if `a` adds nothing
 */
export function merge(a: Siblings, b: Siblings): Siblings {
  if (a === b || absorbs(a, b)) return a
  if (absorbs(b, a)) return b
  const versions: Sibling[] = []
  let i = 0
  let j = 0
  while (i < a.versions.length || j < b.versions.length) {
    const left = a.versions[i]
    const right = b.versions[j]
    const step = left === undefined ? 1 : right === undefined ? -1 : order(left, right)
    if (step === 0) {
      versions.push(laterRenewed(left!, right!))
      i++
      j++
    } else if (step < 0) {
      if (!contexts.covers(b.context, left!.vnode, left!.counter)) versions.push(left!)
      i++
    } else {
      if (!contexts.covers(a.context, right!.vnode, right!.counter)) versions.push(right!)
      j++
    }
  }
  return { context: contexts.join(a.context, b.context), versions }
}

/** Two copies of one version differ only if a touch has renewed it: see `renewed`. Of concurrent touches, the longer one wins. */
function laterRenewed(a: Sibling, b: Sibling): Sibling {
  if (a.modifiedMs !== b.modifiedMs) return a.modifiedMs > b.modifiedMs ? a : b
  return a.expiresMs === 0 || (b.expiresMs !== 0 && a.expiresMs >= b.expiresMs) ? a : b
}

/** The smallest step between two stamps that a double holds exactly. */
export const stampStepMs = 1 / 1024

/** Where a touch has to make a new version, its stamp is an odd number of steps. That of a write never is. */
export function isStampOfTouch(modifiedMs: number): boolean {
  return (modifiedMs / stampStepMs) % 2 === 1
}

/** The first stamp from `modifiedMs` on that a write may have. */
export function stampOfWrite(modifiedMs: number): number {
  return isStampOfTouch(modifiedMs) ? modifiedMs + stampStepMs : modifiedMs
}

/** The least step between the writes of a busy last-write-wins key. It leaves room for three touches, and for 128,000 writes a second. */
export const fineStepMs = 8 * stampStepMs

/** The first multiple of a step that exceeds `pastMs` by nearly that step. The allowance keeps a few touches from doubling it. */
export function stampAfter(pastMs: number, stepMs: number): number {
  return Math.ceil(pastMs / stepMs + 15 / 16) * stepMs
}

/** The stamp of a version after a touch: two or three steps later. */
export function stampOfTouch({ modifiedMs }: Pick<Sibling, 'modifiedMs'>): number {
  return (2 * Math.floor(modifiedMs / stampStepMs / 2) + 3) * stampStepMs
}

/**
 * `local` after a touch, which gives its live values another expiry. They keep their dots, so any write or delete that has seen
 * them still replaces them. The dot of the touch joins only the context, by which replicas notice that they differ.
 *
 * If the last write wins, a version must keep its rank for ever. So a copy replaces it. That is stamped before any later write,
 * but after the tombstone of a replica that has missed the touch: see `erasureOf`.
 * @param hasNoGaps see `write`
 * @returns undefined if there is no live value
 * @see docs/decisions/0042-set-and-touch.md
 */
export function renewed(
  local: Siblings,
  { vnode, counter, expiresMs }: Dot & Pick<Sibling, 'expiresMs'>,
  resolver: BucketProperties['resolver'],
  nowMs: number,
  hasNoGaps = true
): Siblings | undefined {
  const { versions } = keptBy(resolver, local)
  if (!versions.some(version => isLive(version, nowMs))) return undefined
  const winner = resolver === 'last-write-wins' ? winnerOf(local) : undefined
  const renew = (version: Sibling): Sibling =>
    version === winner
      ? { ...version, expiresMs, vnode, counter, modifiedMs: stampOfTouch(version) }
      : { ...version, expiresMs, modifiedMs: version.modifiedMs + 2 * stampStepMs }
  return {
    context: (hasNoGaps ? contexts.withCounter : contexts.withDot)(local.context, vnode, counter),
    versions: versions.map(version => (isLive(version, nowMs) ? renew(version) : version)).sort(order)
  }
}

/** Compares `a` with `b` by their merge: `before` if the merge equals `b`. */
export function relation(a: Siblings, b: Siblings): Relation {
  const aAddsNothing = absorbs(b, a)
  if (absorbs(a, b)) return aAddsNothing ? 'equal' : 'after'
  return aAddsNothing ? 'before' : 'concurrent'
}

/** The version that is shown first: the greatest by (modifiedMs, vnode, counter). */
export function newest(siblings: Siblings): Sibling | undefined {
  let best: Sibling | undefined
  // Versions ascend by dot, so if times are equal the later one has the greater dot.
  for (const version of siblings.versions) {
    if (best === undefined || version.modifiedMs >= best.modifiedMs) best = version
  }
  return best
}

/** Sorts versions in the order in which they are shown, so that `newest` comes first. */
export function newestFirst(a: Sibling, b: Sibling): number {
  return b.modifiedMs - a.modifiedMs || b.vnode - a.vnode || b.counter - a.counter
}

/** Whether one of the versions has this dot. */
export function hasVersion(siblings: Siblings, dot: Dot): boolean {
  return versionAt(siblings, dot) !== undefined
}

/** The version with this dot. A set has a version for each element, so this is a binary search. */
export function versionAt({ versions }: Siblings, dot: Dot): Sibling | undefined {
  let low = 0
  let high = versions.length
  while (low < high) {
    const middle = (low + high) >>> 1
    const step = order(versions[middle]!, dot)
    if (step === 0) return versions[middle]
    if (step > 0) high = middle
    else low = middle + 1
  }
  return undefined
}

/** The values to return: no tombstones and, if `nowMs` is given, none that has expired by then. */
export function live(siblings: Siblings, nowMs?: number): readonly Sibling[] {
  const { versions } = siblings
  for (const version of versions) {
    if (!isLive(version, nowMs)) return versions.filter(each => isLive(each, nowMs))
  }
  return versions
}

/** Whether the key was written, but has no live value left. */
export function isDeleted(siblings: Siblings, nowMs?: number): boolean {
  const { versions } = siblings
  for (const version of versions) {
    if (isLive(version, nowMs)) return false
  }
  return versions.length > 0
}

/**
 * Keeps only the newest plain version. The context is unchanged, so a merge replaces the others on other replicas too. The caller's
 * properties may be outdated, so this keeps what another type has written, including a tombstone with a log of mutations.
 * @see docs/decisions/0047-outdated-properties.md
 */
export function resolveLastWriteWins(siblings: Siblings): Siblings {
  const winner = siblings.versions.length > 1 ? winnerOf(siblings) : undefined
  if (winner === undefined) return siblings
  const versions = siblings.versions.filter(
    version => version === winner || !isPlainVersion(version) || (version.tombstone && version.value.length > 0)
  )
  return versions.length === siblings.versions.length ? siblings : { context: siblings.context, versions }
}

/** The newest plain version; undefined if there is none, or if the record says that its bucket now keeps siblings. */
function winnerOf(siblings: Siblings): Sibling | undefined {
  const { context, versions } = siblings
  if (keepsSiblings(context)) return undefined
  return newest(versions.every(isPlainVersion) ? siblings : { context, versions: versions.filter(isPlainVersion) })
}

/** Whether merging `b` into `a` leaves `a` unchanged. */
function absorbs(a: Siblings, b: Siblings): boolean {
  if (!contexts.descends(a.context, b.context)) return false
  for (const version of a.versions) {
    if (contexts.covers(b.context, version.vnode, version.counter) && !hasVersion(b, version)) return false
  }
  return true
}

function order(a: Dot, b: Dot): number {
  return a.vnode - b.vnode || a.counter - b.counter
}

function isLive(version: Sibling, nowMs: number | undefined): boolean {
  return !version.tombstone && (nowMs === undefined || version.expiresMs === 0 || version.expiresMs > nowMs)
}

/** The siblings that a bucket with this resolver keeps. */
export function keptBy(resolver: BucketProperties['resolver'], siblings: Siblings): Siblings {
  return resolver === 'last-write-wins' ? resolveLastWriteWins(siblings) : siblings
}

/**
 * As `merge`, for a bucket with this resolver. If the last write wins, each side may have dropped the other's version: one by its
 * stamp, and the other through a write that had seen it, but got an earlier stamp from a wrong clock. Nothing would remain then. The
 * version that has only lost by its stamp stays, which is the older of the two.
 */
export function mergeBy(resolver: BucketProperties['resolver'], a: Siblings, b: Siblings): Siblings {
  const merged = merge(a, b)
  if (merged.versions.length > 0 || resolver !== 'last-write-wins') return merged
  const [ours, theirs] = [winnerOf(a), winnerOf(b)]
  if (ours === undefined || theirs === undefined) return merged
  return { context: merged.context, versions: [newestFirst(ours, theirs) > 0 ? ours : theirs] }
}
