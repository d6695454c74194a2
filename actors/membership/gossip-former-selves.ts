import type { Member } from '../../model/membership/membership.ts'
import { promisedChanges } from '../../model/moves/ring-change.ts'
import type { StagedChange } from '../../model/moves/staged-plan.ts'
import { namesakesOf } from '../../model/moves/step/transitions.ts'
import { type GossipState, ringRowsOf } from './gossip-state.ts'

/**
 * The former identities of a successor that was restarted with an empty directory, as far as they own nothing. They have to be
 * removed before it can replace a host. Call this at an owner: without that owner's promise, none of them has got a place unseen.
 */
export function needlessSelvesOf(state: GossipState, change: StagedChange): readonly Member[] {
  const successor = state.members.get(change.uid)
  if (change.kind !== 'replace' || successor === undefined) return []
  const members = ringRowsOf(state)
  const promised = state.own.promised === undefined ? [] : promisedChanges(members, state.own.promised)
  const isPromised = (member: Member): boolean =>
    promised.some(({ by, companions }) => by === member || companions?.includes(member))
  return namesakesOf(successor, members).filter(each => each.standing === 'joining' && each.state === 'down' && !isPromised(each))
}
