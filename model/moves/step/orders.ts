import { assert } from '../../assertion.ts'
import { type Death, isGone, type Member, type RoomHold } from '../../membership/membership.ts'
import { deathIn, isFreeToRemove, isOwner } from '../lost-hosts.ts'
import { isCompleted, planIn, progressOf, turnsIn } from '../plan.ts'
import { whyNotLeave } from '../readiness.ts'
import { changesOf, declaredDead, isHealing, ticketOf } from '../ring-change.ts'
import type { Plan, StagedChange } from '../staged-plan.ts'
import type { Draft } from './draft.ts'
import {
  begin,
  cancel,
  expelledRow,
  isSucceeding,
  namesakesOf,
  removedRow,
  restart,
  roleOf,
  withDeaths,
  without,
  withoutDeath
} from './transitions.ts'

/*
 * Why a host leads a change: a plan, healing, its setting `replaces`, or an operator's word that a member is dead. The change begins when its order is due,
 * and is cancelled when the order no longer holds. See decisions 21, 45 and 55.
 */

/** Drops the plan that this host keeps, if it is complete, or if another came first. */
export function dropObsoletePlan(draft: Draft): void {
  const { self, members } = draft
  const { plan } = self
  if (plan === undefined) return
  // Other plans only wait for one that heals.
  const first = planIn(plan.by === 'healing' ? members : members.filter(member => member.plan?.by !== 'healing'))!
  // Two operators used different hosts that had not heard of each other, or an operator overrides the autoscaler.
  if (first.plan !== plan && (!plan.isCommitted || plan.by !== undefined))
    draft.log('warn', 'discarded the changes staged on this host, because another plan takes precedence', {
      plan: plan.id,
      keeper: first.keeper.name
    })
  else if (isCompleted(plan, members)) draft.log('info', 'completed a plan', { plan: plan.id })
  else if (plan.by !== 'healing' || !draft.input.isHealingPostponed) return
  draft.write(without(self, 'plan'))
}

/** Cancels each change of this host whose order no longer holds. */
export function cancelVoid(draft: Draft): void {
  withdrawRemoval(draft)
  revertPlanned(draft)
  const { self, members } = draft
  if (roleOf(self) !== 'replacing' || changesOf(members).some(({ kind, by }) => kind === 'replace' && by === self)) return
  cancel(draft, 'replace')
  draft.log('warn', 'the host that this one was going to replace is no longer on the ring', { replaces: self.replaces })
}

/** A host that is back keeps its place, and so does one whose healing was aborted. */
function withdrawRemoval(draft: Draft): void {
  const { self, members } = draft
  const subject = draft.row(self.removing)
  if (subject === undefined || !isOwner(subject, members)) return
  const isBack = subject.state !== 'down'
  const replaces = roleOf(self) === 'replacing'
  const fields = { member: subject.name, uid: subject.uid }
  if (isSucceeding(self)) {
    // It may have returned and gone down again while this host was stopped or cut off.
    if (!isBack && subject.incarnation <= (deathIn(self, subject.uid) ?? subject).incarnation) return
    cancel(draft, 'replace')
    draft.log('warn', 'the host that this one was replacing has returned, and keeps its place', fields)
  } else if (isHealing(self)) {
    const plan = duePlanOf(draft)?.plan
    if (!isBack && plan?.by === 'healing' && plan.id === self.planned) return
    cancel(draft, replaces ? 'replace' : 'remove')
    draft.log('info', `healing was cancelled: ${isBack ? 'the host is back' : 'its plan was aborted'}`, fields)
  } else if (isBack) {
    cancel(draft, 'remove')
    // The replacement goes on, but its promises were made for other sources.
    if (replaces) restart(draft, 'replace')
    draft.log('warn', 'a host that was declared dead is alive: its removal was cancelled', fields)
  }
}

/** The plan was aborted, or its keeper is gone. */
function revertPlanned(draft: Draft): void {
  const { self, members } = draft
  const { planned, standing, nextWeight } = self
  if (planned === undefined || members.some(({ plan, state }) => plan?.id === planned && plan.isCommitted && !isGone(state)))
    return
  const kind =
    standing === 'leaving' ? 'leave' : standing === 'joining' ? 'join' : nextWeight === undefined ? undefined : 'weight'
  if (kind === undefined) return draft.write(without(self, 'planned'))
  cancel(draft, kind)
  draft.log('info', 'this host has reverted its part of a plan that no longer exists', { plan: planned })
}

function duePlanOf({ members, input }: Draft): ReturnType<typeof planIn> {
  const kept = planIn(members)
  return kept?.plan.by === 'healing' && input.isHealingPostponed ? undefined : kept
}

/** Begins this host's part of the plan when its turn has come, and the next removal when this host is free for it. */
export function beginOrdered(draft: Draft): void {
  beginPlanned(draft)
  updateDeaths(draft)
  announceDeathOfReplaced(draft)
  const next = draft.self.dead?.find(({ order }) => order === 'remove' || order === 'force')
  if (next !== undefined && isFreeToRemove(draft.self)) beginRemoval(draft, draft.row(next.uid)!)
}

/**
 * Once an operator has declared a host dead, its replacement can end without its promise. The declaration is void as soon as that
 * host returns, so the successor announces the removal too. That keeps the host barred until it uses the new ring.
 */
function announceDeathOfReplaced(draft: Draft): void {
  const { self, members } = draft
  const replaced = draft.row(self.replaces)
  if (roleOf(self) !== 'replacing' || self.removing !== undefined || replaced?.state !== 'down') return
  // Healing has its own announcement, which it must be free to withdraw.
  const isOrdered = members.some(each => !isGone(each.state) && (deathIn(each, replaced.uid)?.order ?? 'heal') !== 'heal')
  if (isOrdered && declaredDead(members).has(replaced.uid)) beginRemoval(draft, replaced)
}

function beginPlanned(draft: Draft): void {
  const { self, members } = draft
  const kept = duePlanOf(draft)
  if (kept === undefined || kept.plan.isPaused || self.planned === kept.plan.id) return
  const { plan } = kept
  const turn = turnsIn(kept, members).find(({ uid }) => uid === self.uid)
  if (turn === undefined) return
  // If an operator orders the replacement that this host has begun by itself, it starts over as part of the plan.
  const isAdopted = isSucceeding(self) && plan.by === undefined && turn.kind === 'replace' && turn.replaced === self.replaces
  if (!isAdopted && (isHealing(self) || progressOf(turn, members, plan) !== 'waiting')) return
  if (turn.kind === 'join' && self.healing?.disk?.hold !== undefined) return
  if (turn.kind === 'weight' && !isFreeToRemove(self)) return
  if (turn.kind === 'leave' && (self.standing !== 'up' || whyNotLeave(self, members, draft.hostsNeeded) !== undefined)) return
  const replaced = turn.kind === 'replace' ? draft.row(turn.replaced) : undefined
  begin(draft, turn.kind === 'replace' ? { ...turn, isDead: turn.isDead && replaced?.state === 'down' } : turn, plan.id)
  if (plan.by === 'healing' && replaced !== undefined) listDead(draft, replaced, 'heal')
  draft.log('info', 'this host has started its part of a plan', { plan: plan.id, change: turn.kind })
}

/** Drops declarations about hosts that are gone or back. */
function updateDeaths(draft: Draft): void {
  const { self } = draft
  if (self.dead === undefined) return
  const dead = self.dead.flatMap(death => {
    const member = draft.row(death.uid)
    if (member !== undefined && death.order !== 'heal') keepOut(draft, member)
    if (member?.state !== 'down' || !draft.support.deaths) return []
    if (death.order === 'replace' && self.plan?.isCommitted !== true && self.removing !== death.uid) return []
    // Another host knew a later row of the dead one.
    return member.incarnation === death.incarnation ? death : { ...death, incarnation: member.incarnation }
  })
  if (self.dead.some((death, at) => death !== dead[at])) draft.write(withDeaths(self, dead))
}

/** A host that healing took out may return, unless an operator has removed it too, under any of its identities. */
function keepOut(draft: Draft, { name }: Member): void {
  for (const row of draft.rows) if (row.name === name && row.isHealed === true && isGone(row.state)) draft.write(expelledRow(row))
}

function ownsNothing({ standing }: Member): boolean {
  return standing === 'joining' || standing === 'drained'
}

/** A host that owns nothing is removed at once. */
function beginRemoval(draft: Draft, subject: Member): void {
  if (ownsNothing(subject)) return draft.write(expelledRow(subject))
  begin(draft, { kind: 'remove', uid: subject.uid })
  draft.log('warn', 'a host was declared dead and will be removed', { member: subject.name, uid: subject.uid })
}

function listDead(draft: Draft, { uid, incarnation, state }: Member, order: Death['order']): void {
  assert(state === 'down', 'only a host that is down is declared dead')
  const { dead = [] } = withoutDeath(draft.self, uid)
  draft.write(withDeaths(draft.self, [...dead, { uid, incarnation, order }]))
}

/** An operator says that a member is gone for good. From now on no change waits for it. */
export function declareDead(draft: Draft, subject: Member, order: Exclude<Death['order'], 'heal'>): void {
  keepOut(draft, subject)
  if (isGone(subject.state)) return
  if (ownsNothing(subject)) return beginRemoval(draft, subject)
  for (const successor of namesakesOf(subject, draft.members))
    if (successor.standing === 'joining' && successor.state === 'down') beginRemoval(draft, successor)
  const before = deathIn(draft.self, subject.uid)?.order
  if (draft.support.deaths && before !== order && before !== 'force') {
    listDead(draft, subject, order)
    draft.effects.push({ kind: 'count', what: 'death' })
  }
  if (order === 'replace') return
  const { self } = draft
  // No other host is left to remove it, so this one has to stay.
  if (self.standing === 'leaving') cancel(draft, 'leave')
  else if (isFreeToRemove(self) || (self.replaces === subject.uid && self.removing === undefined)) beginRemoval(draft, subject)
}

/** An operator takes that word back. */
export function revokeDeath(draft: Draft, uid: number): void {
  if (draft.self.removing === uid) cancel(draft, isSucceeding(draft.self) ? 'replace' : 'remove')
  else draft.write(withoutDeath(draft.self, uid))
}

/** Makes the plan that heals. One step both declares the death and announces the change, so that no other can end in between. */
export function heal(draft: Draft, subject: Member, change: StagedChange): void {
  const { self, members } = draft
  if (!isOwner(subject, members)) return draft.write({ ...removedRow(subject, members), isHealed: true })
  const id = Math.max(ticketOf(members), ...members.map(({ plan, planned = 0 }) => Math.max(plan?.id ?? 0, planned) + 1))
  const plan: Plan = { id, isCommitted: true, isPaused: false, bytesPerSecond: 0, changes: [change], by: 'healing' }
  draft.write({ ...self, plan })
  if (change.kind !== 'remove') return
  begin(draft, change, id)
  listDead(draft, subject, 'heal')
}

/**
 * Begins a replacement without a plan, so that it does not wait for one that is in progress. No operator has confirmed that the
 * subject is off, so it is declared dead as by healing. The change then goes before all others, also at hosts of earlier releases.
 */
export function succeed(draft: Draft, subject: Member): void {
  begin(draft, { kind: 'replace', replaced: subject.uid, isDead: true })
  listDead(draft, subject, 'heal')
}

/** A newcomer without room drops out of its join, as after an abort. */
export function holdForRoom(draft: Draft, hold: RoomHold | undefined, resumes: boolean): void {
  const { healing } = draft.self
  assert(healing?.disk?.size !== undefined, 'a host judges its room only after it has announced its disk')
  draft.write({ ...draft.self, healing: { ...healing, disk: { ...healing.disk, hold } } })
  const role = roleOf(draft.self)
  if (hold !== undefined && role === 'joining') {
    cancel(draft, 'join')
    const text =
      'this host is waiting to join, because a disk does not have enough free space: enlarge that disk, or start more hosts'
    draft.log('warn', text, { member: draft.row(hold.uid)?.name })
  } else if (hold === undefined && resumes && role === 'waiting') {
    begin(draft, { kind: 'join' })
    draft.log('info', 'the disks now have enough free space, so this host is joining')
  }
}
