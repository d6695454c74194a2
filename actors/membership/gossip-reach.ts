import { isGone, type Member } from '../../model/membership.ts'
import { type GossipContext, type GossipState, isDirect } from './gossip-state.ts'
import type { ReachedMember } from './reach-protocol.ts'

/**
 * How this host reaches the other members.
 * @param includesAll if false, lists only the members that this host does not reach directly
 */
export function reachedMembers(state: GossipState, includesAll: boolean, context: GossipContext): readonly ReachedMember[] {
  return state.members.members
    .filter(member => !isGone(member.state) && member.name !== context.host)
    .map(member => reached(state, member, context))
    .filter(({ probes }) => includesAll || probes !== 'directly')
}

function reached(state: GossipState, { uid, name, state: memberState }: Member, context: GossipContext): ReachedMember {
  const heard = state.heard.get(uid)
  const isLost = heard === undefined || memberState === 'down'
  const sinceMs = isLost ? heard?.atMs : heard.reachedSinceMs
  return {
    name,
    probes: isLost ? 'not' : isDirect(heard) ? 'directly' : 'through_others',
    forMs: sinceMs === undefined ? null : Math.max(0, Math.round(context.now() - sinceMs))
  }
}
