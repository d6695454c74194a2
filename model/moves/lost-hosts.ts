import { type Death, displacedOf, isGone, type Member, ringMembers } from '../membership/membership.ts'
import { quorumOf } from '../quorum.ts'
import { ringOf, type RingOptions } from '../ring/ring.ts'
import { atTurn, beingRemoved, type Change, changesOf, declaredDead, decodeSeen } from './ring-change.ts'

/** The host's declaration that the member `uid` is dead, if it has one. */
export function deathIn({ dead }: Member, uid: number): Death | undefined {
  return dead?.find(death => death.uid === uid)
}

/** A host carries out one removal at a time, and only while it is up. */
export function isFreeToRemove({ standing, removing }: Member): boolean {
  return standing === 'up' && removing === undefined
}

/** The owners that are down, including the former selves of hosts that lost their disks. */
function downOwnersOf(members: readonly Member[]): readonly Member[] {
  return ringMembers(members).filter(({ state }) => state === 'down')
}

/** Number of owners that remain once `subject` is gone, and all hosts that are leaving or being removed. */
export function remainingWithout(subject: Member, members: readonly Member[]): number {
  const removed = beingRemoved(members)
  const succeeded = new Set(changesOf(members).map(({ replaced }) => replaced))
  const stays = (member: Member): boolean => member.standing === 'up' && (!removed.has(member.uid) || succeeded.has(member))
  return ringMembers(members).filter(member => member.uid !== subject.uid && stays(member)).length
}

/** Whether the member has a place on the present ring. */
export function isOwner({ uid, state, standing }: Member, members: readonly Member[]): boolean {
  return !isGone(state) && (standing === 'up' || standing === 'leaving') && !displacedOf(members).has(uid)
}

/**
 * What it costs to give up the owners that are down, in words for an operator.
 * @returns undefined if every write that a quorum has acknowledged is on another host as well
 */
export function lossOf(members: readonly Member[], shape: RingOptions): string | undefined {
  const down = downOwnersOf(members).map(({ name }) => name)
  if (down.length === 0) return undefined
  const { owners } = ringOf(members, shape)
  const harmed = owners.filter(names => hasMostOn(names, down))
  if (harmed.length === 0) return undefined
  const empty = harmed.filter(names => names.every(name => down.includes(name))).length
  return (
    `${harmed.length} of ${owners.length} partitions have most of their replicas on ${down.join(', ')}: writes that reached no other host are lost, and locks that are still held may be granted to other clients` +
    (empty === 0 ? '' : `; ${empty} of them have no other replica, and may need a restore from a backup`)
  )
}

/**
 * Like `lossOf`, but also covers the buckets with fewer replicas than the ring, which keep their keys on a partition's first owners.
 * @param replicaCounts all values of n that any bucket uses
 */
export function lossWarningOf(
  members: readonly Member[],
  shape: RingOptions,
  replicaCounts: readonly number[]
): string | undefined {
  const down = downOwnersOf(members).map(({ name }) => name)
  if (down.length === 0) return undefined
  const { owners } = ringOf(members, shape)
  const ofBuckets = replicaCounts.flatMap(n => {
    if (n >= shape.replicas) return []
    const harmed = owners.filter(names => hasMostOn(names.slice(0, n), down)).length
    const share = `in buckets with n = ${n}, ${harmed} of ${owners.length} partitions`
    if (harmed === 0) return []
    return quorumOf(n) === n
      ? `${share} are stored only on ${down.join(', ')}: the keys in those partitions are lost unless another datacenter or a backup has them`
      : `${share} have most of their replicas on ${down.join(', ')}: writes that reached no other host are lost`
  })
  return [lossOf(members, shape) ?? [], ofBuckets].flat().join('; ') || undefined
}

function hasMostOn(owners: readonly string[], hosts: readonly string[]): boolean {
  return owners.filter(name => hosts.includes(name)).length >= quorumOf(owners.length)
}

/**
 * The hosts that are being removed, and that a change gives keys for which such hosts could form a quorum without any other host.
 * @param replicaCounts all values of n that any bucket uses
 * @param writeQuorums all values of w that any bucket uses; a larger w allows a smaller read quorum
 */
export function deadHeirsOf(
  change: Change,
  members: readonly Member[],
  shape: RingOptions,
  replicaCounts: readonly number[],
  writeQuorums: readonly number[]
): readonly Member[] {
  const [removed, rows] = [beingRemoved(members), atTurn(members, change)]
  const deadOwners = ringMembers(members).filter(({ uid }) => removed.has(uid))
  if (deadOwners.length === 0) return []
  const [present, future] = [ringOf(rows, shape).owners, ringOf(rows, { ...shape, when: 'future' }).owners]
  const smallestQuorumOf = (n: number): number => Math.min(quorumOf(n), ...writeQuorums.filter(w => w <= n).map(w => n - w + 1))
  const heirsIn = (before: readonly string[], after: readonly string[]): readonly Member[] => {
    const dead = deadOwners.filter(({ name }) => after.includes(name))
    return dead.length < smallestQuorumOf(after.length) ? [] : dead.filter(({ name }) => !before.includes(name))
  }
  const heirs = new Set(
    replicaCounts.flatMap(n => future.flatMap((list, at) => heirsIn(present[at]!.slice(0, n), list.slice(0, n))))
  )
  return deadOwners.filter(owner => heirs.has(owner))
}

/** No host ever reaches this incarnation, so a declaration that names it is never void. */
const lastIncarnation = Number.MAX_SAFE_INTEGER

/** What the row of a removed host says about the `deadHeirsOf` its removal. They must never serve again under these uids. */
export function finalDeathsOf(heirs: readonly Member[]): readonly Death[] {
  return heirs.map(({ uid }) => ({ uid, incarnation: lastIncarnation, order: 'force' }))
}

/** Uids of the hosts that gained a quorum in the removal of another host, while they were declared dead. */
export function deadHeirsIn(rows: readonly Member[]): ReadonlySet<number> {
  const uids = new Set<number>()
  for (const { dead = [] } of rows) for (const { uid, incarnation } of dead) if (incarnation === lastIncarnation) uids.add(uid)
  return uids
}

/** The command that removes a host. @param hostsNeeded the highest n of any bucket */
export function removalCommandOf(name: string, members: readonly Member[], hostsNeeded: number): string {
  const down = downOwnersOf(members)
  const owner = down.find(member => member.name === name)
  const isRisky = owner !== undefined && (down.length > 1 || remainingWithout(owner, members) < hostsNeeded)
  return `carillon remove ${name}${isRisky ? ' --accept-loss' : ''}`
}

/**
 * Names of the hosts that replicas ignore: those that are removed, or are being removed and do not use the ring of this `epoch`.
 * Such a host may still run. What it wrote by its old ring would miss the copy to the new owners.
 */
export function barredOf(members: readonly Member[], epoch: string): readonly string[] {
  // A successor counts even when it is gone: it may have taken the place, or come back without its disk and joined without the host.
  const removers = members.filter(({ state, removing, replaces }) => !isGone(state) || replaces === removing)
  const going = new Set([...declaredDead(members), ...removers.flatMap(({ removing }) => removing ?? [])])
  const isBarred = ({ uid, state, seen }: Member): boolean =>
    state === 'removed' || (going.has(uid) && decodeSeen({ seen }, epoch) !== 'current')
  const names = new Set(members.filter(isBarred).map(({ name }) => name))
  for (const member of members) if (!isGone(member.state) && !isBarred(member)) names.delete(member.name)
  return [...names]
}
