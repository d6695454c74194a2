import { hasOwnName, isListed, joinedGroupOf, withoutGroup } from '../../model/moves/joint-join.ts'
import { limits } from '../../model/limits.ts'
import { isGone, type Joiner, type Member } from '../../model/membership/membership.ts'
import { arrivalOf, type Change, changesOf, membershipEpoch } from '../../model/moves/ring-change.ts'
import { wireOfJointJoinsAndHealing } from '../../model/wire-version.ts'
import { isUnfounded } from './gossip-datacenter.ts'
import { setSelf } from './gossip-rows.ts'
import { type GossipContext, type GossipState, ringRowsOf, selfOf, speaks } from './gossip-state.ts'

/** How long a leader that has its own data still takes newcomers in. Each of them makes the group wait for another copy. */
const lateJoinersMs = 30_000

/**
 * Keeps the list of the newcomers that join with this one. The list changes only with the incarnation, which begins a new epoch
 * and ends all promises. See docs/decisions/0054-joint-joins.md.
 */
export function gatherCompanions(state: GossipState, moving: Change | undefined, context: GossipContext): void {
  const self = selfOf(state, context)
  if (self.standing !== 'joining') return
  const leads = moving?.kind === 'join' && moving.by === self
  if (!leads) state.gathering = { taken: 0 }
  const companions = leads ? chooseCompanions(state, self, context) : []
  const group = companions.length === 0 ? undefined : [self, ...companions].map(joinerOf).sort((a, b) => a.uid - b.uid)
  if (JSON.stringify(group) === JSON.stringify(self.joinsWith)) return
  const rest = withoutGroup(self)
  setSelf(state, { ...rest, incarnation: self.incarnation + 1, arrived: '', ...(group && { joinsWith: group }) }, context)
  context.metrics.counter('gossip_regroupings_total', 'Changes of the group of newcomers that this host leads').add()
  context.log.info({ uid: self.uid, hosts: companions.map(({ name }) => name) }, 'the hosts that join with this one have changed')
}

/**
 * Earlier releases drop the list from a row, and so never agree on its digest. If a member has such a release, this host gives up
 * its list as soon as no member needs the proof.
 */
export function forgetGroup(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  if (joinedGroupOf(self) === undefined || speaks(state, wireOfJointJoinsAndHealing)) return
  const members = ringRowsOf(state)
  const epoch = membershipEpoch(members)
  if (members.every(each => isGone(each.state) || each.seen === epoch)) setSelf(state, withoutGroup(self), context)
}

/** Drops companions that are silent or no longer want to join, and takes new ones in unless the join is about to end. */
function chooseCompanions(state: GossipState, self: Member, context: GossipContext): readonly Member[] {
  const members = ringRowsOf(state)
  if (isUnfounded(state) || !hasOwnName(self, members) || !speaks(state, wireOfJointJoinsAndHealing)) return []
  const willing = changesOf(members)
    .flatMap(({ kind, subject }) => (kind === 'join' && subject !== self ? subject : []))
    // A plan's pause and pace apply to the whole group.
    .filter(each => each.state === 'joining' && each.planned === self.planned && hasOwnName(each, members))
  const kept = willing.filter(each => isListed(each, self.joinsWith))
  const { gathering } = state
  const arrival = arrivalOf(membershipEpoch(members), self.uid)
  if (state.ownArrival === arrival) gathering.untilMs ??= context.now() + lateJoinersMs
  if (self.arrived === arrival || context.now() > (gathering.untilMs ?? Number.POSITIVE_INFINITY)) return kept
  const room = limits.companionsMax - Math.max(gathering.taken, kept.length)
  const added = willing.filter(each => !kept.includes(each)).slice(0, room)
  gathering.taken += added.length
  return [...kept, ...added]
}

function joinerOf({ uid, seat }: Member): Joiner {
  return seat === undefined ? { uid } : { uid, seat }
}
