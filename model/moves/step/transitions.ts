import { assert } from '../../assertion.ts'
import {
  type Death,
  displacedOf,
  isGone,
  type Joiner,
  type Member,
  withStanding,
  withState
} from '../../membership/membership.ts'
import { isPlacedAlike } from '../../ring/ring.ts'
import { wireOfAll, wireOfSupersededRows } from '../../wire-version.ts'
import { asJoined, isListed, isNewcomer } from '../joint-join.ts'
import { deathIn, finalDeathsOf } from '../lost-hosts.ts'
import { isBeingHealed } from '../plan.ts'
import { type Change, inPlaceOf, isHealing, ticketOf } from '../ring-change.ts'
import type { Draft } from './draft.ts'

/* How a change shows in the row of its leader: it begins, restarts, is cancelled and ends here. `ring-step.ts` says when. */

/** A host's relation to the ring, as its own row announces it. */
export type Role = 'waiting' | 'joining' | 'replacing' | 'up' | 'leaving' | 'drained' | 'gone'

/** The roles that a host may give itself next. Other hosts can also remove it in any role. */
const nextRoles: Readonly<Record<Role, readonly Role[]>> = {
  // A companion whose plan was aborted may hear later that its group had joined already.
  waiting: ['joining', 'replacing', 'up'],
  joining: ['waiting', 'replacing', 'up'],
  replacing: ['waiting', 'joining', 'up'],
  up: ['leaving', 'drained'],
  leaving: ['up', 'drained'],
  drained: ['gone'],
  gone: []
}

export function roleOf({ state, standing, isWaiting, replaces }: Member): Role {
  if (isGone(state)) return 'gone'
  return standing !== 'joining' ? standing : isWaiting === true ? 'waiting' : replaces === undefined ? 'joining' : 'replacing'
}

/** Whether the host replaces another because of its setting `replaces`. All other replacements belong to a plan. */
export function isSucceeding(self: Member): boolean {
  return roleOf(self) === 'replacing' && self.planned === undefined
}

/** Checks a change that a host makes to its own row. */
export function assertTransition(before: Member, after: Member): void {
  const [from, to] = [roleOf(before), roleOf(after)]
  const isRenewed = after.incarnation > before.incarnation
  const hasNewTicket = (after.ticket ?? 0) > (before.ticket ?? 0)
  const isAdmitted = before.standing === 'joining' && to === 'up' && isListed(after, after.joinsWith)
  const announces = (field: 'removing' | 'replaces' | 'nextWeight'): boolean => (after[field] ?? before[field]) !== before[field]
  assert(from === to || nextRoles[from].includes(to), 'a host takes only a role that can follow its last')
  assert(after.incarnation >= before.incarnation, 'an incarnation never falls')
  assert(from === to || isRenewed || hasNewTicket || isAdmitted, 'a new role ends the promises that were made for the last')
  assert(from !== 'waiting' || to !== 'up' || isAdmitted, 'a host that waits gets a place only with its group')
  assert(
    hasNewTicket || !(announces('removing') || announces('replaces') || announces('nextWeight')),
    'a change has its own ticket'
  )
  assert(
    after.weight === before.weight || after.weight === before.nextWeight || (from === 'replacing' && to === 'up'),
    'a weight changes only together with the data'
  )
  assert(
    before.standing === 'joining' || isPlacedAlike({ ...before, weight: after.weight }, after),
    'owners change only by a change of the ring'
  )
}

/** A change that this host is to lead. A lone newcomer needs none: it is let in as `joining`. */
export type Wanted =
  | { readonly kind: 'join' | 'leave' }
  | { readonly kind: 'weight'; readonly weight: number }
  | { readonly kind: 'remove'; readonly uid: number }
  | { readonly kind: 'replace'; readonly replaced: number; readonly isDead: boolean }

/** Announces a change. Its turn comes after all that this host knows. @param planned id of the plan that orders it */
export function begin(draft: Draft, wanted: Wanted, planned?: number): void {
  const row = announcing(draft.self, wanted)
  draft.write({ ...row, ticket: ticketOf(draft.members), arrived: '', ...(planned !== undefined && { planned }) })
}

function announcing(self: Member, wanted: Wanted): Member {
  switch (wanted.kind) {
    case 'join':
      return without(self, 'isWaiting')
    case 'leave':
      return withStanding(self, 'leaving')
    case 'weight':
      return { ...self, nextWeight: wanted.weight }
    case 'remove':
      return { ...self, removing: wanted.uid }
    default: {
      const { replaced, isDead } = wanted
      return { ...without(withoutRemoval(self), 'isWaiting'), replaces: replaced, ...(isDead && { removing: replaced }) }
    }
  }
}

/** Starts the change over, at the end of the queue. That ends all promises: they name its ticket, or for a join the incarnation. */
export function restart(draft: Draft, kind: Change['kind']): void {
  const { self, members } = draft
  draft.write({ ...(kind === 'join' ? renewed(self) : self), ticket: ticketOf(members) })
}

/** Starts a join over with other companions. It keeps its turn. */
export function regroup(draft: Draft, group: readonly Joiner[] | undefined): void {
  draft.write({ ...renewed(without(draft.self, 'joinsWith')), arrived: '', ...(group && { joinsWith: group }) })
}

/** Takes back a change that the ring does not show yet. */
export function cancel(draft: Draft, kind: Change['kind']): void {
  const { self, members } = draft
  const unplanned = without(self, 'planned')
  switch (kind) {
    case 'leave':
      return draft.write(withStanding(renewed(unplanned), 'up'))
    case 'weight':
      return draft.write(renewed(without(unplanned, 'nextWeight')))
    case 'remove':
      return draft.write(withoutRemoval(isHealing(self) ? unplanned : self))
    default:
      draft.write({ ...renewed(without(unplanned, 'replaces', 'removing', 'dead')), isWaiting: true, arrived: '' })
      // No operator has ordered the healing, so the newcomer does what it would do if it arrived now.
      if (isHealing(self) && !isSucceeding(self) && !members.some(each => each.asksFirst === true && !isGone(each.state)))
        begin(draft, { kind: 'join' })
  }
}

/** Changes the ring. One row proves it, so every host moves from the old ring to the new one in one step. */
export function end(draft: Draft, change: Change): void {
  const { kind, subject, replaced } = change
  const { self } = draft
  const row = renewed(without(self, 'planned'))
  switch (kind) {
    case 'join': {
      const { joinsWith: group } = self
      const former = group === undefined ? namesakesOf(self, draft.members) : []
      if (group === undefined) draft.write(withStanding(row, 'up'))
      else for (const each of draft.members) if (isNewcomer(each) && isListed(each, group)) draft.write(asJoined(each, group))
      for (const member of former) supersede(draft, member)
      const fields = group === undefined ? { replaces: former.map(({ uid }) => uid) } : { hosts: group.length }
      draft.log('info', 'this host has taken its place on the ring', fields)
      return resumeLeave(draft, former)
    }
    case 'replace': {
      // An operator has named the host, so it must not join again as it would after healing.
      const dead = (self.dead ?? []).map(death =>
        isSucceeding(self) && death.uid === self.replaces ? { ...death, order: 'replace' as const } : death
      )
      draft.write(withStanding(inPlaceOf(withDeaths(row, dead), replaced!), 'up'))
      return draft.log('info', 'this host has replaced another', {
        replaced: replaced!.name,
        isDead: self.removing !== undefined
      })
    }
    case 'leave':
      return drain(draft, 'this host has given up its place on the ring, and is handing over the data that it keeps for others')
    case 'weight':
      draft.write({ ...without(row, 'nextWeight'), weight: self.nextWeight! })
      return draft.log('info', 'the weight of this host on the ring has changed', { weight: self.nextWeight })
    default: {
      // The row that changes the ring names the dead heirs, so none of them can learn of its new keys without learning that too.
      const deaths = draft.support.deaths ? finalDeathsOf(draft.deadHeirsOf(change)) : []
      const removed = removedRow(subject, draft.rows)
      return draft.write(deaths.length === 0 ? removed : withDeaths(removed, deaths))
    }
  }
}

/** An order to leave is meant for the host, so it passes from its former identities to the one that has just taken their place. */
function resumeLeave(draft: Draft, former: readonly Member[]): void {
  const { members } = draft
  const ordersLeave = ({ plan }: Member): boolean =>
    plan?.isCommitted === true && plan.changes.some(({ kind, uid }) => kind === 'leave' && former.some(each => each.uid === uid))
  const leftUnplanned = ({ standing, planned }: Member): boolean => standing === 'leaving' && planned === undefined
  const keeper = members.find(each => !isGone(each.state) && ordersLeave(each))
  if (keeper === undefined && !former.some(each => leftUnplanned(each) || ordersLeave(each))) return
  begin(draft, { kind: 'leave' }, keeper?.plan?.id)
  draft.log('info', 'this host is leaving the cluster, because an earlier host of the same name had started to leave')
}

/** The host owns nothing any more, and only hands over its hints. */
export function drain(draft: Draft, why: string): void {
  const row = renewed(without(draft.self, 'planned', 'nextWeight'))
  const isHealed = displacedOf(draft.members).has(row.uid) && isBeingHealed(row.uid, draft.members)
  draft.write(withStanding(isHealed ? { ...row, isHealed } : row, 'drained'))
  draft.log('info', why)
}

/** The row of another host that is out of the cluster for good. */
export function removedRow(member: Member, rows: readonly Member[]): Member {
  assert(member.state === 'down', 'only a host that is down is removed')
  const isHealed = isBeingHealed(member.uid, rows)
  return withState(isHealed ? { ...member, isHealed } : member, 'removed')
}

/**
 * Removes an identity only because its host has come back under a later one. The row records that by listing itself as dead, which
 * earlier releases pass on and ignore.
 */
export function supersede(draft: Draft, member: Member): void {
  const removed = removedRow(member, draft.rows)
  draft.write(draft.support.deaths ? asSuperseded(removed) : removed)
}

export function asSuperseded(removed: Member): Member {
  const { uid, incarnation, dead = [] } = removed
  return withDeaths(removed, [...dead, { uid, incarnation, order: 'replace' }])
}

export function isSuperseded(member: Member): boolean {
  return deathIn(member, member.uid) !== undefined
}

/** Whether the host that is rejoining as `self` has left or was removed under an earlier identity, and must not come back. */
export function isDismissed(self: Member, formerly: number, members: readonly Member[]): boolean {
  // An identity that only waited had no records. The directory may be older than the latest of the others.
  const earlier = members.filter(({ name, uid, isWaiting }) => name === self.name && uid !== self.uid && isWaiting !== true)
  const gone = earlier.filter(({ state }) => isGone(state))
  const hasPlace = earlier.some(({ state, standing }) => !isGone(state) && standing !== 'joining')
  if (hasPlace || !gone.some(({ uid }) => uid === formerly)) return false
  const last = lastNamed(self.name, gone)!
  // An earlier release may have refilled the datacenter, which looks like an operator's removal.
  const marksRows = wireOfAll(members.filter(({ state }) => !isGone(state))) >= wireOfSupersededRows
  return marksRows && last.isHealed !== true && !isSuperseded(last)
}

/** The row of a host that an operator has removed. It does not say that healing took the host out, and wins over one that does. */
export function expelledRow(member: Member): Member {
  assert(member.state === 'down' || isGone(member.state), 'only a host that is down is removed')
  return withState(member.isHealed === true ? renewed(without(member, 'isHealed')) : member, 'removed')
}

/** The other members with the name of this one. */
export function namesakesOf(self: Member, members: readonly Member[]): readonly Member[] {
  return members.filter(({ name, uid, state }) => name === self.name && uid !== self.uid && !isGone(state))
}

/** The latest identity with this name, whether or not it is gone. */
export function lastNamed(name: string, members: readonly Member[]): Member | undefined {
  return members.filter(member => member.name === name).sort((a, b) => b.incarnation - a.incarnation)[0]
}

/** The same row with a new incarnation, so that earlier suspicions no longer apply. */
export function renewed(self: Member): Member {
  return { ...self, incarnation: self.incarnation + 1 }
}

type OptionalField = { [Field in keyof Member]-?: undefined extends Member[Field] ? Field : never }[keyof Member]

export function without(row: Member, ...fields: readonly OptionalField[]): Member {
  const rest = { ...row }
  for (const field of fields) delete rest[field]
  return rest
}

export function withDeaths(self: Member, dead: readonly Death[]): Member {
  return dead.length === 0 ? without(self, 'dead') : { ...self, dead }
}

export function withoutDeath(self: Member, uid: number | undefined): Member {
  return withDeaths(self, self.dead?.filter(death => death.uid !== uid) ?? [])
}

export function withoutRemoval(self: Member): Member {
  return without(withoutDeath(self, self.removing), 'removing')
}
