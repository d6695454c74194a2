import { type Misplacement, misplacedMembersOf } from '../../model/membership/misplacement.ts'
import { hostsOfAll, type RingView } from './ring-view.ts'

/** The hosts of all datacenters whose `dc` or `zone` looks like a mistake, whether or not they were let in. */
export function misplacedIn(view: Pick<RingView, 'hosts' | 'others' | 'turnedAway'>): Misplacement[] {
  const hosts = hostsOfAll(view)
  // A host that has been corrected is a member before its last refusal is forgotten.
  const outside = view.turnedAway?.filter(({ host }) => !hosts.some(({ name, state }) => name === host && state !== 'down')) ?? []
  return [...outside, ...misplacedMembersOf(hosts)]
}
