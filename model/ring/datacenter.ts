import { isGone, type Member } from '../membership/membership.ts'

const remembered = new WeakMap<readonly Member[], Map<string, readonly Member[]>>()

/**
 * The members of one datacenter. Each datacenter has its own ring over the same partitions. Code that asks who owns data, who
 * joins or leaves, or who must have seen a change therefore looks only at these.
 * @returns `members` itself if all of them are in that datacenter
 */
export function membersIn<M extends Member>(members: readonly M[], dc: string): readonly M[] {
  let known = remembered.get(members)
  if (known === undefined) remembered.set(members, (known = new Map()))
  let own = known.get(dc) as readonly M[] | undefined
  if (own === undefined) {
    own = members.every(member => member.dc === dc) ? members : members.filter(member => member.dc === dc)
    known.set(dc, own)
  }
  return own
}

/** Names of the other datacenters that still have members, sorted. */
export function otherDatacenters(members: readonly Member[], dc: string): readonly string[] {
  const names = new Set<string>()
  for (const member of members)
    if (member.dc !== dc && member.state !== 'left' && member.state !== 'removed') names.add(member.dc)
  return [...names].sort()
}

/** Names of the datacenters whose hosts have all left or been removed, sorted. Nothing is owed to them. */
export function goneDatacenters(members: readonly Member[]): readonly string[] {
  const names = new Set<string>()
  for (const { dc, state } of members) if (isGone(state)) names.add(dc)
  for (const { dc, state } of members) if (!isGone(state)) names.delete(dc)
  return [...names].sort()
}

/** Longer than the round trip between any two places by cable. */
const roundTripMsMax = 500

/** What to add to a wait that was chosen for neighbours, if a host in one datacenter asks a host in another. */
export function distanceMs(from: string, to: string): number {
  return from === to ? 0 : roundTripMsMax
}
