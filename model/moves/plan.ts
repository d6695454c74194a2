import { displacedOf, isGone, type Member } from '../membership/membership.ts'
import { type Change, changesOf, joinsTogether, ranks, replacementRankIn } from './ring-change.ts'
import type { Plan, StagedChange } from './staged-plan.ts'

/** A plan with the host that keeps it. */
export interface KeptPlan {
  readonly keeper: Member
  readonly plan: Plan
}

/**
 * State of one change of a plan. `ending`: the ring has moved, and the departing host still hands off the data that it keeps for
 * others. `void`: the change is no longer possible, because a host that it names is gone.
 */
export type Progress = 'waiting' | 'moving' | 'ending' | 'done' | 'void'

/**
 * The plan in effect. Hosts may have started several without knowing of each other. The latest plan that heals comes first,
 * since the others wait for the host that is down. An operator's plan precedes the autoscaler's,
 * then a committed one precedes a staged one, then the earliest wins.
 */
export function planIn(members: readonly Member[]): KeptPlan | undefined {
  let found: KeptPlan | undefined
  for (const keeper of members) {
    const { plan } = keeper
    if (plan === undefined || isGone(keeper.state)) continue
    if (found === undefined || comesBefore({ keeper, plan }, found)) found = { keeper, plan }
  }
  return found
}

function comesBefore(a: KeptPlan, b: KeptPlan): boolean {
  const urgency = ({ plan }: KeptPlan): number => (plan.by === 'healing' ? plan.id : 0)
  if (urgency(a) !== urgency(b)) return urgency(a) > urgency(b)
  const isAutomatic = ({ plan }: KeptPlan): number => Number(plan.by !== undefined)
  const isCommitted = ({ plan }: KeptPlan): number => Number(plan.isCommitted)
  return (
    (isAutomatic(a) - isAutomatic(b) || isCommitted(b) - isCommitted(a) || a.plan.id - b.plan.id || a.keeper.uid - b.keeper.uid) <
    0
  )
}

/** The owner that a change replaces because it is dead, while that host is down. */
export function deadIn(change: StagedChange, members: readonly Member[]): readonly Member[] {
  if (change.kind !== 'replace' || !change.isDead) return []
  return members.filter(({ uid, state }) => uid === change.replaced && state === 'down')
}

/** The order that a commit gives the changes. Replacements of dead hosts come first, since the other changes wait for them. */
export function inCommitOrder(changes: readonly StagedChange[], members: readonly Member[]): readonly StagedChange[] {
  return changes.toSorted((a, b) => deadIn(b, members).length - deadIn(a, members).length)
}

/** The changes in the order in which they run. A change that removes the keeper of the plan comes last. */
export function turnsOf({ keeper, plan }: KeptPlan, members: readonly Member[]): readonly StagedChange[] {
  const changes = plan.isCommitted ? plan.changes : inCommitOrder(plan.changes, members)
  const endsKeeper = (change: StagedChange): boolean =>
    (change.kind === 'leave' && change.uid === keeper.uid) || (change.kind === 'replace' && change.replaced === keeper.uid)
  return [...changes.filter(change => !endsKeeper(change)), ...changes.filter(endsKeeper)]
}

/** The remaining changes, in lists that each make one change of the ring. Only consecutive joins share a list. */
export function turnsLeft(kept: KeptPlan, members: readonly Member[]): readonly (readonly StagedChange[])[] {
  return inTurns(
    turnsOf(kept, members).filter(change => ['waiting', 'moving'].includes(progressOf(change, members))),
    members
  )
}

function inTurns(changes: readonly StagedChange[], members: readonly Member[]): readonly (readonly StagedChange[])[] {
  const turns: StagedChange[][] = []
  for (const change of changes) {
    const last = turns.at(-1)
    if (change.kind === 'join' && last?.[0]?.kind === 'join' && joinsTogether(members)) last.push(change)
    else turns.push([change])
  }
  return turns
}

/** `turnsLeft`, and before each of them the changes outside the plan that it has to wait for. */
export function turnsWithOthers(kept: KeptPlan, members: readonly Member[]): readonly (readonly StagedChange[])[] {
  const named = kept.plan.changes.flatMap(namedIn)
  const changes = changesOf(members)
  // Several hosts may announce the same removal.
  let others = changes.filter(
    ({ subject }, at) => !named.includes(subject.uid) && changes.findIndex(each => each.subject === subject) === at
  )
  return turnsLeft(kept, members).flatMap(turn => {
    const first = turn[0]!
    const begunAt = changes.findIndex(({ kind, subject }) => kind === first.kind && subject.uid === first.uid)
    const rank = first.kind === 'replace' && first.isDead ? replacementRankIn(members) : ranks.ordinary
    const ahead = others.filter(other => (begunAt < 0 ? other.rank <= rank : changes.indexOf(other) < begunAt))
    others = others.filter(other => !ahead.includes(other))
    return [...inTurns(ahead.map(asStaged), members), turn]
  })
}

function asStaged({ kind, subject: { uid, nextWeight, removing }, replaced }: Change): StagedChange {
  if (kind === 'replace') return { kind, uid, replaced: replaced!.uid, isDead: removing !== undefined }
  return kind === 'weight' ? { kind, uid, weight: nextWeight! } : { kind, uid }
}

/** The changes whose turn it is, started or not; none if all are completed or the plan is not committed. */
export function turnsIn(kept: KeptPlan, members: readonly Member[]): readonly StagedChange[] {
  return kept.plan.isCommitted ? (turnsLeft(kept, members)[0] ?? []) : []
}

/** Whether a committed plan is complete. */
export function isCompleted(plan: Plan, members: readonly Member[]): boolean {
  return plan.isCommitted && plan.changes.every(change => ['done', 'void'].includes(progressOf(change, members, plan)))
}

/** The state of a change, derived from the membership rows. @param plan matters only if it heals */
export function progressOf(change: StagedChange, members: readonly Member[], plan?: Plan): Progress {
  const member = members.find(({ uid }) => uid === change.uid)
  const isThere = member !== undefined && !isGone(member.state)
  switch (change.kind) {
    case 'join':
      if (!isThere || member.replaces !== undefined) return 'void'
      return member.standing !== 'joining' ? 'done' : member.isWaiting === true ? 'waiting' : 'moving'
    case 'leave': {
      // A host that has taken a new identity meanwhile goes on leaving under that one.
      const standing = (isThere ? member : members.find(({ name, state }) => name === member?.name && !isGone(state)))?.standing
      return standing === 'drained' ? 'ending' : standing === 'leaving' ? 'moving' : isThere ? 'waiting' : 'done'
    }
    case 'remove':
      if (!isThere) return 'done'
      return members.some(({ removing, state }) => removing === change.uid && !isGone(state)) ? 'moving' : 'void'
    case 'weight':
      if (!isThere || member.standing === 'leaving' || member.standing === 'drained') return 'void'
      if (member.nextWeight !== undefined) return member.nextWeight === change.weight ? 'moving' : 'waiting'
      return member.weight === change.weight ? 'done' : 'waiting'
    default:
      return isThere ? replacement(change.replaced, member, members, plan?.by === 'healing') : 'void'
  }
}

function replacement(replaced: number, member: Member, members: readonly Member[], heals: boolean): Progress {
  const old = members.find(({ uid }) => uid === replaced)
  const isOut = old === undefined || isGone(old.state)
  if (member.standing !== 'joining') return isOut ? 'done' : member.replaces === replaced ? 'ending' : 'void'
  if (isOut || old.standing !== 'up' || displacedOf(members).has(replaced)) return 'void'
  if (heals && member.removing !== replaced) return old.state === 'down' ? 'waiting' : 'void'
  return member.replaces === replaced ? 'moving' : 'waiting'
}

/** Whether a plan that heals takes this member out, and no operator has declared it dead. */
export function isBeingHealed(uid: number, members: readonly Member[]): boolean {
  const present = members.filter(({ state }) => !isGone(state))
  const orders = present.flatMap(({ dead = [] }) => dead.filter(death => death.uid === uid))
  if (orders.length > 0) return orders.every(({ order }) => order === 'heal')
  return present.some(({ plan }) => plan?.by === 'healing' && plan.changes.some(change => namedIn(change).at(-1) === uid))
}

/** All hosts that a change names. */
export function namedIn(change: StagedChange): readonly number[] {
  return change.kind === 'replace' ? [change.uid, change.replaced] : [change.uid]
}

/**
 * The members as they will be once a change is done.
 * @param members without other changes in progress
 */
export function afterChange(change: StagedChange, members: readonly Member[]): readonly Member[] {
  const replaced = change.kind === 'replace' ? members.find(({ uid }) => uid === change.replaced) : undefined
  return members.flatMap(member => {
    if (member.uid === replaced?.uid) return []
    if (member.uid !== change.uid) return member
    switch (change.kind) {
      case 'leave':
      case 'remove':
        return []
      case 'weight':
        return { ...member, weight: change.weight, nextWeight: undefined }
      default:
        return { ...inheritingPlace(member, replaced), state: 'up' as const, standing: 'up' as const, isWaiting: undefined }
    }
  })
}

function inheritingPlace(member: Member, replaced: Member | undefined): Member {
  if (replaced === undefined) return member
  const { weight, seat, place, name } = replaced
  return { ...member, weight, seat, place: place ?? name, replaces: undefined }
}
