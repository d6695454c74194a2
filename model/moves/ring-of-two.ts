import { isGone, type Member, ringMembers } from '../membership/membership.ts'
import { wireOfAll, wireOfHealingToTwo } from '../wire-version.ts'

/* When healing may leave two hosts where buckets want three. See docs/decisions/0055-healing.md. */

/** What decides this, besides the rows of the datacenter. */
export interface RingOfTwoFacts {
  /** For each w that a bucket sets by itself, the name of one such bucket. */
  readonly writeQuorums: ReadonlyMap<number, string>
  readonly hasOtherDatacenters: boolean
}

/**
 * Two of two hosts are the same quorum as two of three, so a write with w = 2 keeps its promise.
 * @param survivors the owners that would remain
 * @param hostsNeeded the highest n of any bucket
 * @returns why the cluster has to keep its third host however full the disks get; undefined if it does not
 */
export function whyNotTwo(
  survivors: readonly Member[],
  members: readonly Member[],
  hostsNeeded: number,
  { writeQuorums, hasOtherDatacenters }: RingOfTwoFacts
): string | undefined {
  if (survivors.length !== 2 || hostsNeeded !== 3) return 'healToTwo applies only to three hosts with three replicas'
  if (hasOtherDatacenters) return 'healToTwo applies only to a cluster with one datacenter'
  const present = members.filter(({ state }) => !isGone(state))
  const earlier = present.filter(member => wireOfAll([member]) < wireOfHealingToTwo)
  if (earlier.length > 0) return `the release on ${namesOf(earlier)} does not support healToTwo`
  const off = survivors.filter(({ healing }) => healing?.toTwo === undefined)
  if (off.length > 0) return `healToTwo is off on ${namesOf(off)}`
  const quorums = [
    ...[...writeQuorums].map(([w, bucket]) => ({ w, text: `the bucket ${bucket} has w = ${w}` })),
    ...present.map(({ name, healing }) => {
      const w = healing?.writeQuorum ?? 0
      return { w, text: `${name} has writeQuorum ${w}` }
    })
  ]
  const odd = quorums.find(({ w }) => !suitsTwo(w))
  const harm = odd?.w === 1 ? 'acknowledged writes could be lost' : 'writes would get only two copies'
  return odd && `healToTwo does not apply, since ${odd.text}: ${harm}`
}

/** Whether writes with this quorum keep their promise on two hosts. @param w 0 for a majority */
export function suitsTwo(w: number): boolean {
  return w === 0 || w === 2
}

/** The absence of one of three owners. It is over once that host has a later incarnation. */
export interface Outage {
  readonly uid: number
  readonly incarnation: number
  /** The `dataBytesOf` the two survivors when it began. */
  readonly dataBytes: number
}

export function isOutageOf({ uid, incarnation, state }: Member, outage: Outage | undefined): outage is Outage {
  return outage?.uid === uid && outage.incarnation === incarnation && !isGone(state)
}

/** Each of three hosts has all keys. The largest copy counts, so that a host that only catches up does not seem to grow. */
export function dataBytesOf(survivors: readonly Member[]): number {
  return Math.max(0, ...survivors.map(({ healing }) => healing?.disk?.dataBytes ?? 0))
}

/**
 * Whether the data has grown by more than the room that a survivor has left, or a survivor has none. The size in the absent host's
 * row says nothing about that: after a restart it comes from a file, and may be of any age.
 */
export function isWaitingHarmful(absent: Member, survivors: readonly Member[], outage: Outage | undefined): boolean {
  const grownBytes = isOutageOf(absent, outage) ? dataBytesOf(survivors) - outage.dataBytes : 0
  const disks = survivors.flatMap(({ healing }) => healing?.disk ?? [])
  return disks.some(({ roomBytes }) => roomBytes === 0 || grownBytes > roomBytes)
}

/** Whether healing that removes the subject is healing to two. A host that waits to leave is still an owner then. */
export function leavesTwo(subject: Member, members: readonly Member[], hostsNeeded: number): boolean {
  const owners = ringMembers(members)
  return owners.length === 3 && hostsNeeded === 3 && owners.some(({ uid }) => uid === subject.uid)
}

export function namesOf(members: readonly Member[]): string {
  return members
    .map(({ name }) => name)
    .sort()
    .join(', ')
}
