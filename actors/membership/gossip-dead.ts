import { type Death, isGone, type Member } from '../../model/membership/membership.ts'
import { ticketOf } from '../../model/moves/ring-change.ts'
import { wireOfAll, wireOfRecovery } from '../../model/wire-version.ts'
import { removeRow, setSelf } from './gossip-rows.ts'
import { type GossipContext, type GossipState, ringRowsOf, selfOf } from './gossip-state.ts'

/*
 * The members that an operator has declared dead at this host. No change of the ring waits for them, so any number of them can be
 * removed or replaced, one after the other. See docs/decisions/0045-lost-hosts.md.
 */

/** Whether all hosts that run understand `Member.dead`. Dead hosts cannot be upgraded, so they do not count. */
export function canDeclare({ members }: GossipState): boolean {
  return wireOfAll(members.members.filter(({ state }) => !isGone(state) && state !== 'down')) >= wireOfRecovery
}

export function deathIn({ dead }: Member, uid: number): Death | undefined {
  return dead?.find(death => death.uid === uid)
}

/** The host's row without the declarations that match. */
export function withoutDeaths(self: Member, matches: (death: Death) => boolean): Member {
  return withDeaths(self, self.dead?.filter(death => !matches(death)) ?? [])
}

function withDeaths(self: Member, dead: readonly Death[]): Member {
  const { dead: _, ...rest } = self
  return dead.length === 0 ? rest : { ...rest, dead }
}

/** Announces that a member is dead. A successor of the same name that has died as well owns nothing, and is removed at once. */
export function declareDead(state: GossipState, subject: Member, order: Death['order'], context: GossipContext): void {
  const { uid, incarnation, name } = subject
  for (const member of ringRowsOf(state))
    if (member.name === name && member.standing === 'joining' && member.state === 'down') removeRow(state, member, context)
  const self = selfOf(state, context)
  const before = deathIn(self, uid)?.order
  if (!canDeclare(state) || before === order || before === 'force') return
  const others = self.dead?.filter(death => death.uid !== uid) ?? []
  setSelf(state, withDeaths(self, [...others, { uid, incarnation, order }]), context)
  context.metrics.counter('gossip_declared_dead_total', 'Members that an operator declared dead at this host').add()
}

/** Drops declarations about hosts that are gone or back, and starts the next removal once this host is free for it. */
export function proceedWithDeaths(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  if (self.dead === undefined) return
  const dead = self.dead.flatMap(death => {
    const member = state.members.get(death.uid)
    if (member?.state !== 'down' || !canDeclare(state)) return []
    if (death.order === 'replace' && self.plan?.isCommitted !== true) return []
    // Another host knew a later row of the dead one.
    return member.incarnation === death.incarnation ? death : { ...death, incarnation: member.incarnation }
  })
  if (self.dead.some((death, at) => death !== dead[at])) setSelf(state, withDeaths(self, dead), context)
  const next = dead.find(({ order }) => order === 'remove' || order === 'force')
  if (next !== undefined && isFreeToRemove(self)) beginRemoval(state, state.members.get(next.uid)!, context)
}

/** A host carries out one removal at a time, and only while it is up. */
export function isFreeToRemove({ standing, removing }: Member): boolean {
  return standing === 'up' && removing === undefined
}

/** A host that owns nothing is removed at once. */
export function beginRemoval(state: GossipState, subject: Member, context: GossipContext): void {
  if (subject.standing === 'joining' || subject.standing === 'drained') return removeRow(state, subject, context)
  setSelf(
    state,
    { ...selfOf(state, context), ticket: ticketOf(state.members.members), removing: subject.uid, arrived: '' },
    context
  )
  context.log.warn({ member: subject.name, uid: subject.uid }, 'a host was declared dead and will be removed')
}
