import { type Fault, fault } from '../fault.ts'
import { isDoubted, isGone, type Member, ringMembers } from '../membership/membership.ts'
import { membersIn, otherDatacenters } from '../ring/datacenter.ts'
import { deathIn, isOwner, remainingWithout } from './lost-hosts.ts'
import { planIn } from './plan.ts'
import {
  arrivalOf,
  beingRemoved,
  type Change,
  changesOf,
  decodeSeen,
  hasAttempts,
  hasCopied,
  hasLostDisk,
  hasPromised,
  membershipEpoch,
  movingNow,
  type Promised,
  promisedChange,
  ranks,
  replacementRankIn
} from './ring-change.ts'
import type { Plan } from './staged-plan.ts'

/* Which change a host follows, and what that change waits for. The step acts on these answers, and operators are told them. */

/** A host, and what it knows. */
export interface Viewpoint {
  /** The rows of all datacenters. */
  readonly rows: readonly Member[]
  readonly uid: number
  readonly dc: string
  /** Whether it founds the ring of its datacenter if there is none. */
  readonly founds: boolean
  /** Whether a bucket is consistent. */
  readonly hasVotes: boolean
}

/**
 * The change in progress. While a datacenter's ring is empty, only its founder takes a place, and the others join afterwards. If two
 * hosts founded it, each would acknowledge writes under a ring of its own.
 */
export function movingAt({ rows, uid, dc, founds, hasVotes }: Viewpoint, promised: Promised | undefined): Change | undefined {
  const members = membersIn(rows, dc)
  if (!isUnfounded(rows, dc)) return movingNow(members, promised, hasVotes)
  return founds ? changesOf(members).find(({ kind, by }) => kind === 'join' && by.uid === uid) : undefined
}

/** Whether other datacenters have members, but no host in this one owns anything yet: its ring has to be founded. */
export function isUnfounded(rows: readonly Member[], dc: string): boolean {
  const members = membersIn(rows, dc)
  return members.length < rows.length && ringMembers(members).length === 0
}

/**
 * Whether every owner of this datacenter has lost its disk, while another datacenter still has one. Without such a datacenter, the
 * successors take their places with the records that they have.
 */
export function isToBeRefilled(rows: readonly Member[], dc: string): boolean {
  const hasDisk = (name: string): boolean => ringMembers(membersIn(rows, name)).some(owner => !hasLostDisk(owner, rows))
  return !isUnfounded(rows, dc) && !hasDisk(dc) && otherDatacenters(rows, dc).some(hasDisk)
}

/**
 * Whether the change brings in a host that has gone silent before the host `uid` has promised anything. That attempt can never end,
 * since it needs that promise and a refutation begins the next. So requests go by the present ring alone.
 */
export function isStalled(moving: Change, members: readonly Member[], uid: number, promised: Promised | undefined): boolean {
  // A change that takes this host for dead can end without its promise.
  if (moving.by.removing === uid) return false
  const isPromised = promised !== undefined && promisedChange(members, promised) !== undefined
  const group = moving.companions === undefined ? [] : moving.by.joinsWith!
  const lacksCompanion = group.some(joiner => !members.some(each => each.uid === joiner.uid && each.state === 'joining'))
  return (isDoubted(moving.subject.state) || lacksCompanion) && !isPromised && hasAttempts(moving, members)
}

/**
 * The hosts that a change is waiting for: each must have the data that it gains, and write to the new ring. A host that is away
 * holds the change up, because it may be gaining data. Exceptions are hosts that an operator has declared dead, and hosts whose
 * place and name another has taken. A leave waits until those are out of the ring, since its host takes its copies with it.
 * For a host that a plan replaces, see `isReplacedFirst`.
 */
export function unready(
  { kind, subject, by, rank, companions = [], actsFor }: Change,
  members: readonly Member[]
): readonly Member[] {
  const wanted = arrivalOf(membershipEpoch(members), subject.uid)
  const removed = beingRemoved(members)
  const isOvertakable = (kind === 'join' || kind === 'weight') && rank === ranks.ordinary
  const isExempt = (member: Member): boolean =>
    (kind === 'join' && hasLostDisk(member, members)) ||
    member === actsFor ||
    isGone(member.state) ||
    member.standing === 'drained' ||
    (removed.has(member.uid) && kind !== 'leave' && !(isOvertakable && isReplacedFirst(member, members))) ||
    (member.standing === 'joining' && member !== by && !companions.includes(member)) ||
    (kind === 'join' && member.name === by.name && member !== by && member.state === 'down')
  return members.filter(member => !isExempt(member) && !hasPromised(member, wanted))
}

/**
 * Whether the owner counts as dead only so that a plan can replace it. That will overtake a join or a change of weight, which must not
 * end without the owner in the meantime. If the replacement fails, the owner may return, and would not know the new ring.
 */
function isReplacedFirst(member: Member, members: readonly Member[]): boolean {
  if (replacementRankIn(members) === ranks.ordinary || !isOwner(member, members)) return false
  const deaths = members.flatMap(each => (isGone(each.state) ? [] : (deathIn(each, member.uid) ?? [])))
  return deaths.length > 0 && deaths.every(({ order }) => order === 'replace')
}

/** Those of the `unready` hosts that have not reported their data either. */
export function copying(change: Change, members: readonly Member[]): readonly Member[] {
  const arrival = arrivalOf(membershipEpoch(members), change.subject.uid)
  return unready(change, members).filter(member => !hasCopied(member, arrival))
}

/** Whether all hosts that coordinate writes use the ring of these members. */
export function haveAllSeen(members: readonly Member[]): boolean {
  return unseen(members).length === 0
}

export function unseen(members: readonly Member[]): readonly Member[] {
  const [removed, epoch] = [beingRemoved(members), membershipEpoch(members)]
  return members.filter(
    ({ state, standing, uid, seen }) =>
      !isGone(state) &&
      standing !== 'joining' &&
      standing !== 'drained' &&
      !removed.has(uid) &&
      decodeSeen({ seen }, epoch) !== 'current'
  )
}

/** The pace that the plan sets for a change. @returns undefined if the change is not part of a plan */
export function paceOf({ by }: Change, members: readonly Member[]): Pick<Plan, 'isPaused' | 'bytesPerSecond'> | undefined {
  const plan = planIn(members)?.plan
  return plan === undefined || by.planned !== plan.id
    ? undefined
    : { isPaused: plan.isPaused, bytesPerSecond: plan.bytesPerSecond }
}

/** @returns why the host `self` cannot start to leave now; undefined if it can */
export function whyNotLeave(self: Member, members: readonly Member[], hostsNeeded: number): Fault | undefined {
  if (self.removing !== undefined || self.dead !== undefined)
    return fault('bad_request', `${self.name} is removing another host: wait until that is done`)
  if (self.nextWeight !== undefined)
    return fault('bad_request', `${self.name} is changing its weight: wait until that is done, or abort the plan`)
  const successor = changesOf(members).find(({ replaced }) => replaced === self)?.by
  if (successor !== undefined)
    return fault('bad_request', `${successor.name} is replacing ${self.name}: wait until that is done, or abort the plan`)
  return tooFew(self, members, hostsNeeded)
}

export const addHostRemedy = 'add another host first'

/** At least as many hosts must remain as the highest n of any bucket. */
export function tooFew(subject: Member, members: readonly Member[], needed: number): Fault | undefined {
  const left = remainingWithout(subject, members)
  return left < needed ? tooFewFault(subject.name, left, needed) : undefined
}

/** @param left hosts that would remain without the host `name` */
export function tooFewFault(name: string, left: number, needed: number): Fault {
  const hosts = left === 1 ? '1 host' : `${left} hosts`
  const replicas = needed === 1 ? '1 replica' : `${needed} replicas`
  const detail = `without ${name} only ${hosts} would remain, but buckets need ${replicas}: ${addHostRemedy}`
  return fault('bad_request', detail, { limit: needed, size: left })
}
