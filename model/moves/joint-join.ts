import { isGone, type Joiner, type Member } from '../membership/membership.ts'

/*
 * Newcomers that join in one change of the ring. The one whose turn it is leads the group, and lists it in `Member.joinsWith`.
 * The others are its companions. See docs/decisions/0054-joint-joins.md.
 */

/** The companions that a leader lists, as far as they are known and still outside the ring. */
export function companionsOf(leader: Member, members: readonly Member[]): readonly Member[] {
  if (leader.joinsWith === undefined) return []
  return members.filter(each => each !== leader && isNewcomer(each) && isListed(each, leader.joinsWith))
}

export function isListed({ uid }: Member, group: readonly Joiner[] | undefined): boolean {
  return group?.some(joiner => joiner.uid === uid) === true
}

export function isNewcomer({ standing, state }: Member): boolean {
  return standing === 'joining' && !isGone(state)
}

/** A host that takes over a name joins alone, since it has to remove its former self. */
export function hasOwnName(member: Member, members: readonly Member[]): boolean {
  return !members.some(({ name, uid, state }) => name === member.name && uid !== member.uid && !isGone(state))
}

/** Whether a host is new, and takes neither the place of its former self nor that of another host. */
export function needsSeat(member: Member, members: readonly Member[]): boolean {
  const holdsPlace = ({ name, standing, state }: Member): boolean =>
    name === member.name && standing !== 'joining' && !isGone(state)
  return isNewcomer(member) && member.replaces === undefined && !members.some(holdsPlace)
}

/** Newcomers fill teams in the order of their tickets. Those of a plan follow by name, so that its preview can tell their teams. */
export function bySeatingTurn(a: Member, b: Member): number {
  const turnOf = ({ planned, isWaiting, ticket = 0 }: Member): number =>
    planned !== undefined || isWaiting === true ? Number.MAX_SAFE_INTEGER : ticket
  return turnOf(a) - turnOf(b) || (a.name < b.name ? -1 : a.name > b.name ? 1 : a.uid - b.uid)
}

/** The group that has joined, if this row proves it. */
export function joinedGroupOf({ standing, joinsWith }: Member): readonly Joiner[] | undefined {
  return standing === 'joining' ? undefined : joinsWith
}

/** A newcomer as the ring of its group has it, whatever it has announced since it was listed. */
export function asListed<M extends Member>(member: M, group: readonly Joiner[]): M {
  const { seat: _seat, isWaiting: _isWaiting, replaces: _replaces, removing: _removing, planned: _planned, ...rest } = member
  const seat = group.find(({ uid }) => uid === member.uid)?.seat
  return { ...(rest as M), joinsWith: group, ...(seat !== undefined && { seat }) }
}

/** The row of a newcomer whose group has joined. Every host derives the same row. A suspicion stays. */
export function asJoined(member: Member, group: readonly Joiner[]): Member {
  return { ...asListed(member, group), standing: 'up', state: member.state === 'joining' ? 'up' : member.state }
}

/** Whether a group has joined of which some rows are missing. A ring of these members was never prepared. */
export function lacksJoinedRows(members: readonly Member[]): boolean {
  const known = new Set(members.map(({ uid }) => uid))
  return members.some(member => joinedGroupOf(member)?.some(({ uid }) => !known.has(uid)))
}
