import { descends as hasSeenAll, covers as isSeen } from '../causal-context.ts'
import { hasBallot } from '../consistent/ballot.ts'
import { hasVersion, type Sibling, type Siblings } from '../versions/siblings.ts'
import { isPlainVersion } from '../versions/version-family.ts'
import { counterOf, covers, descends, join, type VersionVector } from '../versions/version-vector.ts'
import { reached } from '../rare-branches.ts'

/**
 * A floor for the keys of a partition (of one class): one counter for each vnode id. Events up to that counter that the replica
 * does not hold are obsolete for ever. The proof is in docs/decisions/0009-tombstones-by-floors.md. Floors replace tombstones: a
 * replica with a floor can drop them, and still distinguishes a deleted version that returns from a new one.
 */
export type Floor = VersionVector

/**
 * The part of `incoming` that a replica with `floor` accepts.
 *
 * A version that the floor covers, but that the replica's own record has not seen, was purged here, with its tombstone or
 * earlier. There is one exception. If the sender holds a value although its floor is at least as high, this replica has lost
 * it, together with the tombstones beside it.
 * @param local this replica's record of the key; undefined if there is none
 * @param senders the sender's floor, if it gave one
 * @returns `incoming` itself if everything is accepted; undefined if nothing is
 */
export function admitted(
  floor: Floor,
  local: Siblings | undefined,
  incoming: Siblings,
  senders: Floor | undefined
): Siblings | undefined {
  const isPurged = incoming.versions.map(
    ({ vnode, counter }) => covers(floor, vnode, counter) && (local === undefined || !isSeen(local.context, vnode, counter))
  )
  const purged = isPurged.filter(Boolean).length
  const purgedValues = incoming.versions.filter(({ tombstone }, index) => isPurged[index] && !tombstone).length
  const isLostHere = purgedValues > 0 && senders !== undefined && descends(senders, floor)
  if (purged === 0 || isLostHere) return incoming
  // Tombstones whose context has more than the floor cannot be purged by their sender, so the replicas would differ for ever.
  if (purged === incoming.versions.length) return purgedValues > 0 || isPurgeable(floor, incoming) ? undefined : incoming
  // An intent or a delete with a ballot may outrank the rest. Its context alone would erase it from the other owners too.
  const versions = incoming.versions.filter((version, index) => !isPurged[index] || (version.tombstone && hasBallot(version)))
  if (versions.length === incoming.versions.length) return incoming
  return purgedValues === 0 ? { context: incoming.context, versions } : claimingNothingElse(versions)
}

/**
 * A record whose context holds only the dots of these versions. This replica may be the one that is wrong, so it must not claim
 * to have replaced versions that it refused or dropped.
 */
function claimingNothingElse(versions: readonly Sibling[]): Siblings {
  return { context: { vector: [], cloud: versions.flatMap(({ vnode, counter }) => [vnode, counter]) }, versions }
}

/** Whether a record holds only tombstones, and the floor already covers them. */
export function isPurgeable(floor: Floor, { context, versions }: Siblings): boolean {
  for (const { vnode, counter, tombstone } of versions) if (!tombstone || !covers(floor, vnode, counter)) return false
  return descends(floor, context.vector) && coversAll(floor, context.cloud)
}

/**
 * What remains of a record after another replica has reported everything in it as obsolete.
 * @param own the floor of the replica that holds the record
 * @param others the floor of the replica that reported it obsolete
 * @returns `held` itself if nothing is dropped; undefined if nothing remains
 */
export function stripped(held: Siblings, own: Floor | undefined, others: Floor): Siblings | undefined {
  if (own !== undefined && isPurgeable(own, held)) return undefined
  // A replica whose own floor is at least as high, and that still holds the record, is right.
  if (own !== undefined && descends(own, others)) return held
  const versions = held.versions.filter(({ vnode, counter }) => !covers(others, vnode, counter))
  if (versions.length === held.versions.length) return held
  return versions.length === 0 ? undefined : claimingNothingElse(versions)
}

/**
 * What a new owner keeps of its own record of a key when it takes a partition over from another owner. As in `admitted`, a value
 * that is held under a floor that is at least as high was not purged. The other owner has lost it, or has missed its restore.
 * @param floor the other owner's floor, read before `theirs`
 * @param theirs the other owner's record; undefined if it has none
 * @param ownFloor the floor that already holds for `own`, if there is one
 * @returns `own` itself if nothing is dropped; undefined if nothing remains
 */
export function keptBeside(
  own: Siblings,
  floor: Floor,
  theirs: Siblings | undefined,
  ownFloor: Floor | undefined
): Siblings | undefined {
  const isKnown = ({ vnode, counter }: Sibling): boolean =>
    theirs !== undefined && (isSeen(theirs.context, vnode, counter) || hasVersion(theirs, { vnode, counter }))
  const versions = own.versions.filter(version => !covers(floor, version.vnode, version.counter) || isKnown(version))
  if (versions.length === own.versions.length) return own
  const dropsValue = own.versions.some(version => !version.tombstone && !versions.includes(version))
  if (dropsValue && ownFloor !== undefined && descends(ownFloor, floor)) return own
  reached('a takeover drops a purged version')
  return versions.length === 0 ? undefined : claimingNothingElse(versions)
}

/** One replica's answer to a read. */
export interface FloorAnswer {
  readonly siblings: Siblings
  readonly floor: Floor | undefined
}

/**
 * The merged answers of the replicas, without versions that one of them has purged. This hides an old value on a disk that was
 * rolled back, and a tombstone on a replica that has missed its purge.
 * @param merged the merge of all answers
 * @returns `merged` itself if nothing is left out
 */
export function withoutPurged(merged: Siblings, answers: readonly FloorAnswer[]): Siblings {
  const versions = merged.versions.filter(version => version.tombstone || !isPurged(version, answers))
  if (versions.length === merged.versions.length) return withoutPurgedDeletes(merged, answers)
  reached('a floor hides a value from a read')
  return withoutPurgedDeletes({ context: merged.context, versions }, answers)
}

function isPurged(value: Sibling, answers: readonly FloorAnswer[]): boolean {
  const isHeldUnder = (floor: Floor): boolean =>
    answers.some(other => other.floor !== undefined && hasVersion(other.siblings, value) && descends(other.floor, floor))
  return answers.some(answer => hasForgotten(answer, value) && !isHeldUnder(answer.floor!))
}

/** Whether the replica has purged the version, or lost it. */
function hasForgotten({ siblings, floor }: FloorAnswer, { vnode, counter }: Sibling): boolean {
  return floor !== undefined && covers(floor, vnode, counter) && !isSeen(siblings.context, vnode, counter)
}

/**
 * The part of `withoutPurged` that may be stored, since an exchange has the same result: see `admitted`. The floor of the
 * tombstone's holder does not count, because all owners have the floor before the first one purges.
 */
export function withoutPurgedDeletes(merged: Siblings, answers: readonly FloorAnswer[]): Siblings {
  // A replica that has forgotten a value too has lost its record, and a tombstone may be there to hide that value.
  const isIntact = (answer: FloorAnswer): boolean =>
    merged.versions.every(version => version.tombstone || !hasForgotten(answer, version))
  return withoutDeletes(merged, tombstone => answers.some(answer => hasForgotten(answer, tombstone) && isIntact(answer)))
}

/** The merge of `records`, without the tombstones of those that only wait for their purge. */
export function withoutPurgeable(merged: Siblings, records: readonly Siblings[], floor: Floor): Siblings {
  return withoutDeletes(merged, tombstone =>
    records.every(record => !hasVersion(record, tombstone) || isPurgeable(floor, record))
  )
}

/**
 * A value that is written after a purge cannot have seen the tombstone. So the two look concurrent, and the adapters would let the
 * delete win. The context stays, so that nothing returns that the tombstone has replaced.
 * @returns `merged` itself if nothing is left out
 */
function withoutDeletes(merged: Siblings, isObsolete: (tombstone: Sibling) => boolean): Siblings {
  if (merged.versions.every(({ tombstone }) => tombstone) || !merged.versions.every(isPlainVersion)) return merged
  const versions = merged.versions.filter(version => !version.tombstone || !isObsolete(version))
  return versions.length === merged.versions.length ? merged : { context: merged.context, versions }
}

/** The statement of one owner, taken before and after all hosts were asked which vnode ids still mint. */
export interface FloorWitness {
  readonly floor: Floor
  readonly seenBefore: VersionVector
  readonly seen: VersionVector
}

/**
 * The floor that equal replicas prove.
 * @param witnesses all owners, whose records were found to be equal
 * @param minting [vnode id, counter, …] of all ids that still mint; writes above the counter may be in flight
 */
export function provenFloor(witnesses: readonly FloorWitness[], minting: readonly number[]): Floor {
  const caps = new Map<number, number>()
  for (let at = 0; at < minting.length; at += 2) {
    const vnode = minting[at]!
    caps.set(vnode, Math.min(caps.get(vnode) ?? Number.POSITIVE_INFINITY, minting[at + 1]!))
  }
  let floor: Floor = []
  const [first] = witnesses
  if (first === undefined) return floor
  const proven: number[] = []
  for (let at = 0; at < first.seen.length; at += 2) {
    const vnode = first.seen[at]!
    let counter = caps.get(vnode) ?? Number.POSITIVE_INFINITY
    for (const { seen, seenBefore } of witnesses)
      counter = Math.min(counter, counterOf(seen, vnode), counterOf(seenBefore, vnode))
    if (counter > 0) proven.push(vnode, counter)
  }
  floor = proven
  for (const witness of witnesses) floor = join(floor, witness.floor)
  return floor
}

/**
 * The limits that a key sets to a new floor while its writes are in flight. The floor must stay below a version that an owner has
 * not seen, and below a tombstone if an owner still holds what it replaced.
 *
 * Nor may an owner purge a key before it has seen all that the others have. Its intent may be a promise against their value, and its
 * delete may refute what they have reported. A version that has lost by its ballot or stamp is only in their contexts, and the floor
 * would not refuse a late copy of it.
 * @param records what each owner holds of the key
 * @returns [vnode id, counter, …], as for `minting` in `provenFloor`
 */
export function unsettledIn(records: readonly Siblings[]): number[] {
  const all = records.flatMap(({ versions }) => versions)
  return records.flatMap(own => {
    const isReplaced = (version: Sibling): boolean =>
      isSeen(own.context, version.vnode, version.counter) && !hasVersion(own, version)
    const isBehind = records.some(({ context }) => !hasSeenAll(own.context, context))
    const isNeeded = all.some(isReplaced) || (isBehind && own.versions.every(({ tombstone }) => tombstone))
    return own.versions.flatMap(({ vnode, counter, tombstone }) =>
      (tombstone && isNeeded) || records.some(({ context }) => !isSeen(context, vnode, counter)) ? [vnode, counter - 1] : []
    )
  })
}

/**
 * Whether `floor` would lift an owner's own over one of the limits of `unsettledIn`. A new floor includes those of all owners, so it
 * can do that to a disk that was rolled back. That owner's old values would then count as lost by the others: see `admitted`.
 */
export function liftsOverUnsettled(floor: Floor, own: Floor, unsettled: readonly number[]): boolean {
  for (let at = 0; at < unsettled.length; at += 2) {
    const [vnode, counter] = [unsettled[at]!, unsettled[at + 1]! + 1]
    if (covers(floor, vnode, counter) && !covers(own, vnode, counter)) return true
  }
  return false
}

function coversAll(floor: Floor, dots: readonly number[]): boolean {
  for (let at = 0; at < dots.length; at += 2) if (!covers(floor, dots[at]!, dots[at + 1]!)) return false
  return true
}
