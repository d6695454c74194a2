import { movableBytesOf } from '../load/high-water.ts'
import { isDoubted, isGone, type Member, placeOf } from '../membership/membership.ts'
import type { RingOptions } from '../ring/ring.ts'
import { inheritanceOf, replicaBytesOf } from './inheritance.ts'
import { isOwner } from './lost-hosts.ts'
import { planIn } from './plan.ts'
import { whyNotReplace } from './plan-rules.ts'
import { beingRemoved, changesOf, decodeArrived, knowsEpoch, membershipEpoch } from './ring-change.ts'
import { namesOf } from './ring-of-two.ts'
import { diskOf } from './room.ts'

/* When a newcomer with the setting `replaces` takes the place of a dead host. See docs/decisions/0055-healing.md#named-successors. */

/**
 * How long a successor has to see the host down. Higher: keys lack a replica for longer. Lower: a host that was named by mistake
 * during its restart is replaced.
 */
export const successionDelayMs = 60_000

/** What a successor saves about its setting, so that a restart cannot apply it to another host or a later outage. */
export interface Succession {
  /** The value of the setting. Another value starts over. */
  readonly name: string
  /** The host with that name, as the successor first saw it. */
  readonly target?: Pick<Member, 'uid' | 'incarnation'> | undefined
  /** Set once the replacement has begun, or an operator has cancelled it. The setting begins no further attempt. */
  readonly hasBegun?: true | undefined
  /** Why the setting no longer applies. This is final. */
  readonly refusal?: string | undefined
  /** Set while the successor waits only because of its setting. Without it, the host would have joined at once. */
  readonly mayJoin?: true | undefined
}

/** What the successor knows. */
export interface SuccessionFacts {
  readonly self: Member
  /** The rows of its datacenter. */
  readonly members: readonly Member[]
  readonly succession: Succession
  readonly shape: RingOptions
  /** Each n that a bucket has. */
  readonly replicaCounts: readonly number[]
  /** Whether all members support healing, whose protocol a successor uses. */
  readonly canHeal: boolean
  /** Whether the successor has had a sign of life from a member since it started, also through other hosts. */
  readonly hasHeard: (uid: number) => boolean
  /** Whether the successor has been running for `successionDelayMs`. */
  readonly hasWatched: boolean
  /** Whether `isOnlyOutage` has been true of the target for `successionDelayMs`. */
  readonly hasWaited: boolean
}

export type SuccessionVerdict =
  | { readonly stands: 'due'; readonly subject: Member }
  | { readonly stands: 'waiting'; readonly why: string }
  /** The successor remains a spare until an operator decides. */
  | { readonly stands: 'refused'; readonly why: string }
  /** There is no place to take, so the host is an ordinary newcomer. */
  | { readonly stands: 'needless'; readonly why: string }

/** The member that the setting refers to. Of several identities with the name, that is the one with a place on the ring. */
export function targetOf({ name, target }: Succession, members: readonly Member[]): Member | undefined {
  if (target !== undefined) return members.find(({ uid }) => uid === target.uid)
  const named = members.filter(member => member.name === name).sort((a, b) => b.incarnation - a.incarnation)
  return named.find(member => isOwner(member, members)) ?? named.find(({ state }) => !isGone(state)) ?? named[0]
}

/** Whether the subject is down, and every other host that may have acknowledged a write is running or was given up. */
export function isOnlyOutage(subject: Member, members: readonly Member[]): boolean {
  return subject.state === 'down' && othersDown(subject, members).length === 0
}

/** Decides for a newcomer that is not replacing any host at the moment. */
export function judgeSuccession(facts: SuccessionFacts): SuccessionVerdict {
  const { self, members, succession } = facts
  const { name, refusal } = succession
  const refused = (why: string): SuccessionVerdict => ({ stands: 'refused', why })
  if (refusal !== undefined) return refused(refusal)
  const formers = members.filter(member => member.name === self.name && member.uid !== self.uid)
  if (formers.some(({ isWaiting }) => isWaiting !== true))
    return { stands: 'needless', why: 'this host has been a member before' }
  if (formers.some(({ healing }) => healing?.succession?.of === name && healing.succession.stage === 'refused'))
    return refused(`it had already refused this replacement before it lost its data directory. ${choices(facts)}`)
  const subject = targetOf(succession, members)
  if (subject === undefined) {
    const owners = members.filter(member => isOwner(member, members))
    const down = owners.filter(({ state }) => state === 'down')
    const hint = down.length === 0 ? 'no host is down' : `down: ${namesOf(down)}`
    return refused(`this datacenter has no host of that name (${hint}). Correct the "replaces" setting, or ${joinAdvice(self)}`)
  }
  const heir = members.find(each => each.name !== name && placeOf(each) === placeOf(subject) && isOwner(each, members))
  // Two owners have the same place if a new host was given the name of one that had been replaced.
  if (heir !== undefined && !isOwner(subject, members))
    return refused(`${heir.name} has already replaced ${name}. Stop ${self.name}, or ${joinAdvice(self)}`)
  if (isGone(subject.state)) return { stands: 'needless', why: `${name} is no longer a member` }
  if (hasRun(subject, facts))
    return refused(`${name} has been up at some point since ${self.name} first started. ${choices(facts)}`)
  if (succession.hasBegun === true) return refused(`the replacement was cancelled. ${choices(facts)}`)
  if (!isOwner(subject, members))
    return refused(`${name} is not on the ring. Run carillon remove ${name}, and ${joinAdvice(self)}`)
  const why = whyNotYet(subject, facts)
  return why === undefined ? { stands: 'due', subject } : { stands: 'waiting', why }
}

/** A host that has just died still looks up for some seconds, so its state alone proves nothing at first. */
function hasRun(subject: Member, { members, succession, hasHeard, hasWatched }: SuccessionFacts): boolean {
  if (subject.incarnation > (succession.target ?? subject).incarnation) return true
  if (hasWatched && !isDoubted(subject.state)) return true
  return members.some(({ name, uid, state }) => name === subject.name && !isGone(state) && hasHeard(uid))
}

function whyNotYet(subject: Member, facts: SuccessionFacts): string | undefined {
  const { self, members, hasWaited } = facts
  const { name, uid } = subject
  if (self.zone !== subject.zone)
    return `${name} is in zone ${subject.zone}, not ${self.zone}. Empty the data directory of ${self.name}, and start it in that zone`
  if (self.planned !== undefined)
    return `${self.name} is joining as part of a plan. Run carillon abort, or start another new host as the successor`
  const risk = riskOf(subject, facts)
  if (risk !== undefined) return `${risk}. To accept the loss, run ${replaceCommand(facts)}`
  if (!facts.canHeal) return `a member runs a release that does not support automatic replacement. Run ${replaceCommand(facts)}`
  if (mayHaveWatched(subject, facts))
    return `${self.name} has lost its data directory, so it cannot confirm that ${name} has been down ever since ${self.name} first started. If you do want to replace ${name}, run ${replaceCommand(facts)}`
  // The command is refused while there is another plan.
  const shortcut = planIn(members) === undefined ? `. To start immediately, run ${replaceCommand(facts)}` : ''
  if (!hasWaited) return `${name} must first be down for a minute${shortcut}`
  if (members.some(each => each.name === name && each !== subject && !isGone(each.state)))
    return `${name} went down again while it was restoring a lost disk. Run ${replaceCommand(facts)}`
  if (members.some(each => each.name === self.name && each !== self && !isGone(each.state)))
    return `an earlier host that is also named ${self.name} has to be removed first`
  const rival = changesOf(members).find(({ replaced, by }) => replaced === subject && by.state === 'down')?.by
  if (rival !== undefined)
    return `${rival.name} went down while it was replacing ${name}. Start that host, or run carillon remove ${rival.name}`
  const obstacle = whyNotReplace(self, uid, members)?.detail
  if (obstacle !== undefined) return obstacle
  const staged = planIn(members)?.plan.changes.find(each => each.kind === 'replace' && each.replaced === uid)
  if (beingRemoved(members).has(uid) || (staged !== undefined && staged.uid !== self.uid))
    return `an operator has ordered another change for ${name}: see carillon plan`
  // It may have told only the subject, which must then not count as lost.
  const silent = changesOf(members).find(
    ({ kind, by }) => kind === 'join' && isDoubted(by.state) && decodeArrived(by) !== 'none'
  )?.by
  if (silent !== undefined)
    return `${silent.name} stopped responding while it was completing its join. Start that host, or run carillon remove ${silent.name}`
  const owners = members.filter(member => member.state !== 'down' && isOwner(member, members))
  const unsteady = owners.filter(owner => isDoubted(owner.state) || !knowsEpoch(owner, membershipEpoch(members)))
  if (unsteady.length > 0) return `it has to hear from ${namesOf(unsteady)} first`
  if (hasRoom(subject, owners, facts)) return undefined
  return `the data would not fit on its disk. Enlarge the disk, or run carillon replace ${name} ${self.name} && carillon commit --ignore-room`
}

/**
 * Whether a former identity of the successor may have had the same setting, so that this may be a later outage. Its row does not
 * say so if it was written beside an earlier release. In another zone, it could not have replaced the subject.
 */
function mayHaveWatched(subject: Member, { self, members }: SuccessionFacts): boolean {
  return members.some(
    ({ name, uid, zone, healing }) =>
      name === self.name &&
      uid !== self.uid &&
      zone === subject.zone &&
      (healing?.succession?.of ?? subject.name) === subject.name
  )
}

/** Why acknowledged writes may be lost with the subject. Only an operator can accept that. */
function riskOf(subject: Member, { members, replicaCounts }: SuccessionFacts): string | undefined {
  const down = othersDown(subject, members)
  if (down.length > 0)
    return `${namesOf(down)} ${down.length === 1 ? 'is' : 'are'} down too, so some writes may not be on any running host`
  if (replicaCounts.includes(1)) return `a bucket has n = 1, so ${subject.name} has the only copy of some keys`
  const running = members.filter(member => member !== subject && member.state !== 'down' && isOwner(member, members))
  return running.length > 1
    ? undefined
    : `the running hosts are not a majority, so ${subject.name} may have writes that they lack`
}

/** A drained host counts as well, since its hints were part of quorums. Hosts that an operator has given up by a command do not. */
function othersDown(subject: Member, members: readonly Member[]): readonly Member[] {
  const givenUp = members
    .filter(({ state }) => !isGone(state))
    .flatMap(({ dead = [] }) => dead.filter(({ order }) => order !== 'heal'))
  return members.filter(
    each =>
      each !== subject && each.state === 'down' && each.standing !== 'joining' && !givenUp.some(({ uid }) => uid === each.uid)
  )
}

/** As in a plan, the successor may pass its high-water mark. */
function hasRoom(subject: Member, owners: readonly Member[], { self, members, shape }: SuccessionFacts): boolean {
  const disk = diskOf(self)
  if (disk === undefined) return true
  const { owned } = inheritanceOf(subject, members, shape)
  const bytes = replicaBytesOf(owners, owned) * (owned.get(subject.name) ?? 0) - (self.healing?.disk?.dataBytes ?? 0)
  return bytes <= movableBytesOf(disk)
}

function replaceCommand({ self, succession }: SuccessionFacts): string {
  return `carillon replace ${succession.name} ${self.name} --commit`
}

function joinAdvice({ name }: Member): string {
  return `let it join as an additional host with carillon join ${name} && carillon commit`
}

function choices(facts: SuccessionFacts): string {
  const otherwise = `correct the "replaces" setting, or ${joinAdvice(facts.self)}`
  return `If you do want to replace ${facts.succession.name}, run ${replaceCommand(facts)}. Otherwise ${otherwise}`
}
