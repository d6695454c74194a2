import { feedServerOf } from '../../actors/feed/feed-protocol.ts'
import type { GroupChanged, GroupName, GroupOrder, GroupsListed } from '../../actors/feed/groups/group-protocol.ts'
import { groupIdOf, keepsGroups } from '../../actors/feed/groups/group-records.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { badRequest } from '../../api/requests/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'
import { refTo, threadAddressOf } from '../../bus/bus.ts'

/*
 * A cut has the names of the consumer groups of all datacenters. Without them, a group would begin now in a new cluster, and skip
 * its backlog. It is enough to restore a group in one datacenter: it then begins with a gap in the others, too.
 */

/** With the longest prefixes, this many names still fit into one message. */
const pageMax = 64
const timeoutMs = 8_000

/** @param after the `next` of the page before, or '' */
export async function groupsPage(
  core: StoreCore,
  view: RingView,
  host: string,
  after: string
): Promise<{ readonly groups: readonly GroupName[]; readonly next: string | null }> {
  if (!keepsGroups(view)) return { groups: [], next: null }
  const listed = await ask<GroupsListed>(core, host, { kind: 'list-groups', namesOnly: true })
  const rest = listed.groups.filter(each => groupIdOf(each) > after)
  const groups = rest.slice(0, pageMax).map(({ bucket, prefix, group }) => ({ bucket, prefix, group }))
  return { groups, next: rest.length > pageMax ? groupIdOf(groups.at(-1)!) : null }
}

export async function restoreGroup(core: StoreCore, view: RingView, host: string, name: GroupName): Promise<GroupName> {
  if (!keepsGroups(view)) throw badRequest('a host runs a release that does not store groups: upgrade all hosts first')
  await ask<GroupChanged>(core, host, { kind: 'restore-group', ...name })
  return name
}

function ask<R extends GroupsListed | GroupChanged>(
  core: StoreCore,
  host: string,
  order: WithoutReplyTo<GroupOrder>
): Promise<R> {
  return core.ask<R>(refTo(feedServerOf(threadAddressOf(host, 'data-0'))), order, timeoutMs)
}
