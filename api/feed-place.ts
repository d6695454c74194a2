import { feedServerOf, type PullChanges } from '../actors/feed/feed-protocol.ts'
import { dataThreadOf, type HostView } from '../actors/ring/ring-view.ts'
import { type Ref, refTo, threadAddressOf } from '../bus/bus.ts'
import { fault } from '../model/fault.ts'
import { hash32 } from '../model/hash.ts'
import { wireOfGroupsAndRanges, wireOfStoredLists, wireRangeOf } from '../model/wire-version.ts'

/** What a feed delivers. */
export type FeedSubject = Pick<PullChanges, 'bucket' | 'prefix' | 'share'>

/** The feed server on a host. All requests of one feed go to the same thread, which remembers what it has delivered. */
export function feedServerAt(host: HostView, { bucket, prefix, share }: FeedSubject): Ref<PullChanges> {
  const number = hash32(Buffer.from(`${bucket}\0${prefix}\0${share?.group ?? ''}`, 'latin1'), 0)
  return refTo(feedServerOf(threadAddressOf(host.name, dataThreadOf(host, number))))
}

/** The host on which the members of a group meet. Members that see the same hosts choose the same one. */
export function meetingPlace(hosts: readonly HostView[], group: string): HostView | undefined {
  let best: HostView | undefined
  let highest = -1
  for (const host of hosts) {
    const rank = hash32(Buffer.from(`${host.name} ${group}`, 'utf8'), 0)
    if (rank > highest) [best, highest] = [host, rank]
  }
  return best
}

/** Whether a member may tell this host that it leaves: see `FeedShare.leavesAfter`. */
export function knowsLeaving({ version }: HostView): boolean {
  return wireRangeOf(version).most >= wireOfGroupsAndRanges
}

/** Whether this host understands renewals, reports, a group's start and the end of a feed. */
export function knowsLoans({ version }: HostView): boolean {
  return wireRangeOf(version).most >= wireOfStoredLists
}

export const cannotStartFirst = fault(
  'unavailable',
  'the host that manages this group runs an earlier release, which can start a new group only at the current position: complete the upgrade, or leave out the "start" option'
)
