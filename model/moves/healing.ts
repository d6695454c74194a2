import type { RingOptions } from '../ring/ring.ts'
import { inheritanceOf, replicaBytesOf } from './inheritance.ts'
import { isOwner } from './lost-hosts.ts'
import { type DiskUse, isDoubted, isGone, type Member, type Postponement, successorOf } from '../membership/membership.ts'
import { namedIn, planIn } from './plan.ts'
import {
  beingRemoved,
  changesOf,
  isHealingSuspended,
  knowsEpoch,
  membershipEpoch,
  type Promised,
  promisedChange
} from './ring-change.ts'
import { isWaitingHarmful, namesOf, type Outage, type RingOfTwoFacts, whyNotTwo } from './ring-of-two.ts'
import type { StagedChange } from './staged-plan.ts'

/* When and how a datacenter goes on without a host that stays down. See docs/decisions/0055-healing.md. */

/** What one host knows. */
export interface HealingFacts extends RingOfTwoFacts {
  /** The rows of its datacenter. */
  readonly members: readonly Member[]
  readonly shape: RingOptions
  /** For how long it has counted each member of `countedIn`, by uid. */
  readonly downMs: ReadonlyMap<number, number>
  /** What is left of an operator's postponement. */
  readonly postponedMs: number
  /** Each n that a bucket has. */
  readonly replicaCounts: readonly number[]
  readonly promised: Promised | undefined
  /** Undefined until the survivors have measured their disks. */
  readonly outage?: Outage | undefined
}

export type HealingVerdict =
  /** The cluster will not act while `why` holds. */
  | { readonly stands: 'blocked'; readonly subject: Member; readonly why: string }
  /** `keeper` acts in `leftMs`. */
  | {
      readonly stands: 'waiting'
      readonly subject: Member
      readonly change: StagedChange
      readonly keeper: Member
      readonly leftMs: number
    }
  | { readonly stands: 'under way'; readonly subject: Member; readonly change: StagedChange }

/** A host needs room for this many times its estimated gain, since partitions differ in size and keep growing. */
const roomFactor = 1.5

const ampleRoomText =
  'healToTwo takes effect only when a disk is full, or when data growth during the outage exceeds the free space left on a disk'

/** The setting that applies: the highest of the owners that run, or 0 if any of them has healing off. */
export function healAfterMsOf(members: readonly Member[]): number {
  const settings = runningOwnersOf(members).map(({ healing }) => healing?.afterMs ?? 0)
  return settings.includes(0) ? 0 : Math.max(0, ...settings)
}

/** The latest postponement. Of two that were ordered at once, the longer applies. */
export function postponementIn(members: readonly Member[]): Postponement | undefined {
  return members.flatMap(({ healing }) => healing?.postponement ?? []).sort((a, b) => b.id - a.id || b.ms - a.ms)[0]
}

/** The members whose time runs. None does in a larger outage, so that the last host to return from it gets the whole time. */
export function countedIn(members: readonly Member[]): readonly Member[] {
  return whyNoMajority(members) === undefined ? members.filter(({ state }) => state === 'down') : []
}

/** @returns undefined if no host has healing on, or no member is down that neither an operator nor a successor deals with */
export function judgeHealing(facts: HealingFacts): HealingVerdict | undefined {
  const { members, downMs, postponedMs } = facts
  if (!members.some(({ state, healing }) => !isGone(state) && (healing?.afterMs ?? 0) > 0)) return undefined
  const removed = beingRemoved(members)
  const running = members.filter(({ state }) => state !== 'down')
  const current = runningPlanIn(members)
  const afterMs = healAfterMsOf(members)
  const verdicts = members
    .filter(each => each.state === 'down' && each !== current?.subject && !removed.has(each.uid))
    .filter(each => successorOf(each, running) === undefined)
    .map((subject): HealingVerdict => {
      const leftMs = Math.max(postponedMs, afterMs - (downMs.get(subject.uid) ?? 0), 0)
      const change = whyNotNow(subject, facts) ?? changeFor(subject, facts, leftMs === 0)
      if (typeof change === 'string') return { stands: 'blocked', subject, why: change }
      const keeper = runningOwnersOf(members).find(owner => isFreeToKeep(owner, members))
      if (keeper === undefined) return { stands: 'blocked', subject, why: 'all other hosts are busy with ring changes' }
      return { stands: 'waiting', subject, change, keeper, leftMs }
    })
  const waiting = verdicts.filter(verdict => verdict.stands === 'waiting')
  return waiting.sort((a, b) => a.leftMs - b.leftMs)[0] ?? verdicts[0] ?? current
}

function runningPlanIn(members: readonly Member[]): HealingVerdict | undefined {
  const plan = planIn(members)?.plan
  const change = plan?.by === 'healing' ? plan.changes[0] : undefined
  if (change === undefined) return undefined
  const subject = members.find(({ uid }) => uid === namedIn(change).at(-1))
  return subject?.state === 'down' && !isHealingSuspended(subject.uid, members)
    ? { stands: 'under way', subject, change }
    : undefined
}

function runningOwnersOf(members: readonly Member[]): readonly Member[] {
  return members.filter(member => member.state !== 'down' && isOwner(member, members))
}

/** A row has room for one plan and one change. A host that was taken for dead lacks the promises that the others have made. */
function isFreeToKeep({ uid, standing, plan, removing, nextWeight }: Member, members: readonly Member[]): boolean {
  if (members.some(other => other.removing === uid && !isGone(other.state))) return false
  return standing === 'up' && (plan ?? removing ?? nextWeight) === undefined
}

/** A drained host counts as well, since its hints were part of quorums. */
function whyNoMajority(members: readonly Member[]): string | undefined {
  const down = members.filter(({ state, standing }) => state === 'down' && standing !== 'joining')
  if (down.length > 1) return `${down.length} hosts are down (${namesOf(down)}), and may have writes that no other host has`
  return runningOwnersOf(members).length > down.length ? undefined : 'the running hosts are not a majority'
}

function whyNotNow(subject: Member, { members, promised }: HealingFacts): string | undefined {
  const outage = whyNoMajority(members)
  if (outage !== undefined) return outage
  const owners = runningOwnersOf(members)
  const off = owners.filter(({ healing }) => (healing?.afterMs ?? 0) === 0)
  if (off.length > 0) return `healAfterMs is 0 on ${namesOf(off)}`
  const epoch = membershipEpoch(members)
  const unsteady = owners.filter(owner => isDoubted(owner.state) || !knowsEpoch(owner, epoch))
  if (unsteady.length > 0) return `it is waiting to hear from ${namesOf(unsteady)}`
  const silent = promised && whoMayHaveEnded(subject, promised, members)
  if (silent !== undefined) return `${silent.name} may have completed a ring change that no other host knows about`
  const plan = planIn(members)?.plan
  if (plan?.isPaused === true) return 'an operator has paused a plan'
  const isStaged =
    plan?.isCommitted === false && plan.changes.some(each => each.kind === 'replace' && each.replaced === subject.uid)
  return isStaged ? 'an operator has staged its replacement, which is waiting for carillon commit' : undefined
}

/** The host that may have ended the promised change behind a partition. After a leave, the ring is the same as after healing. */
function whoMayHaveEnded(subject: Member, promised: Promised, members: readonly Member[]): Member | undefined {
  const change = promisedChange(members, promised)
  if (change === undefined || change.kind === 'leave') return undefined
  // Newcomers join together, and one of them ends the change for all.
  if (change.kind === 'join' && (subject.standing === 'joining' || isDoubted(change.by.state))) return change.by
  return promised.announced?.some(([uid]) => uid === subject.uid) === false ? undefined : subject
}

/** @returns the change that takes the subject out, or why there is none */
function changeFor(subject: Member, facts: HealingFacts, isDue: boolean): StagedChange | string {
  const { members, replicaCounts, shape, outage } = facts
  const { uid, name, zone } = subject
  if (!isOwner(subject, members)) return { kind: 'remove', uid }
  if (replicaCounts.includes(1)) return `a bucket has n = 1, so ${name} has the only copy of some keys`
  const needed = Math.max(...replicaCounts)
  const others = runningOwnersOf(members)
  const neighbours = others.filter(other => other.zone === zone)
  const zones = new Set(others.map(other => other.zone)).size
  const { owned, gained } = inheritanceOf(subject, members, shape)
  const replicaBytes = replicaBytesOf(others, owned)
  const bytes = replicaBytes * (owned.get(name) ?? 0)
  const newcomers = newcomersFor(subject, members)
  const newcomer = newcomers.find(({ healing }) => hasRoom(healing?.disk, bytes, isDue))
  if (newcomer !== undefined) return { kind: 'replace', uid: newcomer.uid, replaced: uid, isDead: true }
  const lack =
    subject.standing === 'up'
      ? `zone ${zone} has no spare host${newcomers.length === 0 ? '' : ' that reports enough free space'}`
      : 'a spare host cannot replace a host that is leaving'
  if (others.length < needed) {
    const tooFew = `${others.length} hosts are too few for ${needed} replicas, and ${lack}`
    if (others.length > 2) return tooFew
    const why =
      whyNotTwo(others, members, needed, facts) ?? (isWaitingHarmful(subject, others, outage) ? undefined : ampleRoomText)
    if (why !== undefined) return `${tooFew}; ${why}`
  } else if (neighbours.length === 0 && zones < needed) return `its whole zone is down, and ${lack}`
  const full = others.filter(
    heir => gained.has(heir.name) && !hasRoom(heir.healing?.disk, replicaBytes * gained.get(heir.name)!, isDue)
  )
  return full.length > 0 ? `there is not enough free space on ${namesOf(full)}, and ${lack}` : { kind: 'remove', uid }
}

/** A host has until healing is due to measure its disk. */
function hasRoom(disk: DiskUse | undefined, bytes: number, isDue: boolean): boolean {
  return disk === undefined ? bytes === 0 || !isDue : disk.roomBytes > roomFactor * bytes
}

/** The hosts that can take the subject's place. One that has begun to do so is the only choice, and one that names it comes first. */
function newcomersFor(subject: Member, members: readonly Member[]): readonly Member[] {
  if (subject.standing !== 'up') return []
  const begun = changesOf(members).find(({ replaced }) => replaced === subject)?.by
  if (begun?.state === 'joining') return [begun]
  const hasNamesake = (member: Member): boolean =>
    members.some(other => other !== member && other.name === member.name && !isGone(other.state))
  const namesSubject = ({ healing }: Member): number => Number(healing?.succession?.of === subject.name)
  return members
    .filter(each => each.state === 'joining' && each.zone === subject.zone && each.replaces === undefined && !hasNamesake(each))
    .sort((a, b) => namesSubject(b) - namesSubject(a))
}
