import { hash32, mix32 } from '../hash.ts'
import { hexWord } from '../hex-word.ts'
import { asListed, companionsOf, hasOwnName, isListed } from './joint-join.ts'
import {
  displacedOf,
  isDoubted,
  isGone,
  laterSelfOf,
  type Member,
  placeOf,
  ringMembers,
  successorOf
} from '../membership/membership.ts'
import { wireOfAll, wireOfAttempts, wireOfJointJoinsAndHealing, wireOfRecovery, wireOfSuccessors } from '../wire-version.ts'

/**
 * A change of one host's place on the ring. It is announced and ended in the row of the host that carries it out. So no other
 * host can revert it at the moment at which it completes.
 */
export interface Change {
  readonly kind: 'join' | 'leave' | 'remove' | 'weight' | 'replace'
  /** The host whose place changes. */
  readonly subject: Member
  /** The host that carries out the change: the subject itself, or another host if the subject is dead. */
  readonly by: Member
  /** Ticket of the row, see `ticketOf`. */
  readonly ticket: number
  /** One of `ranks`. */
  readonly rank: number
  /** For a `replace`: the host whose place the subject takes. */
  readonly replaced?: Member
  /** For a `join` of several hosts: the newcomers that join with the subject. */
  readonly companions?: readonly Member[]
  /** For a `join` that a companion completes: the leader that died after it had its data. See `deputyOf`. */
  readonly actsFor?: Member
}

/**
 * A host's promise to use the ring of a change for its writes. It lasts until the change is ended or started over by the host
 * that carries it out.
 */
export interface Promised {
  /** Uid of the host whose place changes. */
  readonly subject: number
  /** The latest of the tickets under which the change was announced. */
  readonly ticket: number
  /**
   * The hosts that had announced the change, each with its ticket, or for a join its incarnation. The promise holds as long as
   * one of them still announces it under the same number. Promises saved by earlier releases lack this field: they hold for any
   * ticket up to `ticket`.
   */
  readonly announced?: readonly (readonly [uid: number, ticket: number])[]
}

/** Changes run by rank, and within a rank by ticket. A change that loses its turn to one of a lower rank starts over. */
export const ranks = Object.freeze({
  /** The host that healing or a named successor takes out may return, so no other change may end without it. */
  healing: 0,
  /** A host that has lost its disk takes its own place again. No other change can complete while its former self is a member. */
  refill: 1,
  /** A plan's replacement of a dead host restores lost replicas. */
  replacement: 2,
  ordinary: 3
})

/**
 * The rank of a plan's replacement of a dead host. Earlier releases order it by its ticket alone, and so do all hosts while one of them
 * is a member, even the dead one. The order is part of the epoch, so hosts that disagree about a member's release complete nothing.
 */
export function replacementRankIn(members: readonly Member[]): number {
  return wireOf(members) >= wireOfSuccessors ? ranks.replacement : ranks.ordinary
}

/**
 * All announced changes, in the order in which they run: see `ranks`. Changes of the same host share the earliest turn. A host that
 * was declared dead carries out nothing, so promises to it end.
 * @param withOrphans whether to include replacements whose newcomer has lost its disk, since a promise may still hold for one
 */
export function changesOf(members: readonly Member[], withOrphans = false): readonly Change[] {
  // Fast path: there is almost never a change, and every host calls this whenever it hears of another host.
  if (!members.some(announcesChange)) return []
  return withOrphans ? changesWithOrphans(members) : plainChanges(members)
}

const plainChanges = perList(members => listChanges(members, false))
const changesWithOrphans = perList(members => listChanges(members, true))

/** Computes a figure once for each list of rows. Such lists never change, and a step asks the same of them many times. */
function perList<Result>(compute: (members: readonly Member[]) => Result): (members: readonly Member[]) => Result {
  const known = new WeakMap<object, Result>()
  return members => {
    if (!known.has(members)) known.set(members, compute(members))
    return known.get(members)!
  }
}

function listChanges(members: readonly Member[], withOrphans: boolean): readonly Change[] {
  const changes: (Change & { turn: number })[] = []
  const dead = declaredDead(members)
  const condemned = new Set(
    members.flatMap(({ uid, state, removing }) => (isGone(state) || dead.has(uid) ? [] : (removing ?? [])))
  )
  const displaced = displacedOf(members)
  for (const by of members) {
    if (!announcesChange(by) || isGone(by.state) || dead.has(by.uid)) continue
    const ticket = by.ticket ?? by.incarnation
    const change = { subject: by, by, ticket, turn: ticket, rank: rankOf(by, members) }
    if (by.standing === 'joining' && by.isWaiting !== true && by.replaces === undefined)
      changes.push({
        ...change,
        kind: 'join',
        rank: replacesAnother(by, members) ? ranks.refill : ranks.ordinary,
        ...(by.joinsWith && { companions: companionsOf(by, members) })
      })
    if (by.standing === 'leaving' && !displaced.has(by.uid)) changes.push({ ...change, kind: 'leave' })
    // A host that has been declared dead does not complete its own change of weight, so nothing waits for it.
    if (by.standing === 'up' && by.nextWeight !== undefined && !condemned.has(by.uid) && !displaced.has(by.uid))
      changes.push({ ...change, kind: 'weight' })
    const replaced = replacedBy(by, members, withOrphans && hasLaterSelf(by, members))
    if (replaced !== undefined && !displaced.has(replaced.uid)) changes.push({ ...change, kind: 'replace', replaced })
    if (by.removing === undefined || by.replaces === by.removing) continue
    const subject = members.find(({ uid }) => uid === by.removing)
    if (subject === undefined || isGone(subject.state)) continue
    if (subject.standing === 'up' || subject.standing === 'leaving') changes.push({ ...change, kind: 'remove', subject })
  }
  if (changes.length < 2) return changes
  for (const change of changes) {
    for (const { subject, ticket } of changes) if (subject === change.subject) change.turn = Math.min(change.turn, ticket)
  }
  return changes.sort((a, b) => a.rank - b.rank || a.turn - b.turn || a.subject.uid - b.subject.uid || a.by.uid - b.by.uid)
}

function rankOf(by: Member, members: readonly Member[]): number {
  if (isHealing(by)) return isHealingSuspended(by.removing!, members) ? ranks.ordinary : ranks.healing
  const replacesDead = by.standing === 'joining' && by.removing !== undefined && by.removing === by.replaces
  return replacesDead ? replacementRankIn(members) : ranks.ordinary
}

/** Whether the host takes another out without an operator. That goes before all other changes, since the other may return. */
export function isHealing({ dead, removing }: Member): boolean {
  return dead?.some(({ uid, order }) => uid === removing && order === 'heal') === true
}

/**
 * Whether another owner has lost its disk while healing takes this one out. Healing cannot end before that host's successor has
 * joined, and the successor needs the subject, which may now have the only copy of a write.
 */
export function isHealingSuspended(subject: number, members: readonly Member[]): boolean {
  const owners = ringMembers(members)
  return (
    owners.some(({ uid }) => uid === subject) &&
    owners.some(each => each.uid !== subject && successorOf(each, members) !== undefined)
  )
}

function announcesChange({ standing, nextWeight, removing }: Member): boolean {
  return standing === 'joining' || standing === 'leaving' || nextWeight !== undefined || removing !== undefined
}

function replacesAnother({ name }: Member, members: readonly Member[]): boolean {
  return members.some(other => other.name === name && other.standing !== 'joining' && !isGone(other.state))
}

/**
 * The member that a joining host is about to replace. Undefined if that member is leaving by itself or is gone. Also undefined if
 * the newcomer has since lost its disk and come back under the same name with a new identity. The new one then waits or joins
 * like any other host.
 */
function replacedBy(by: Member, members: readonly Member[], isKept: boolean): Member | undefined {
  if (by.replaces === undefined || by.standing !== 'joining' || by.isWaiting === true) return undefined
  if (
    !isKept &&
    members.some(each => each.name === by.name && !isGone(each.state) && each.incarnation > by.incarnation && each.uid !== by.uid)
  )
    return undefined
  return members.find(({ uid, state, standing }) => uid === by.replaces && standing === 'up' && !isGone(state))
}

/**
 * The change in progress. Changes run one at a time, since a ring with only one of two changes applied was never prepared. If a
 * joining host stops responding, other hosts may join before it, because writes must not wait for it. But no host leaves or is
 * removed until it has joined or is gone. So all hosts of one epoch agree on which host leaves, even if some are unreachable.
 * @param promised what this host has promised; that change continues even if another now comes before it
 * @param bindsJoins whether the hosts have to agree on which host joins from the start. Consistent buckets need this, or two majorities of
 * owners might not overlap. Then a joining host that stops responding holds up the others until it is back or removed,
 * unless the epoch says which host joins
 */
export function movingNow(members: readonly Member[], promised?: Promised, bindsJoins = false): Change | undefined {
  const changes = changesOf(members)
  const kept = promised === undefined ? undefined : promisedChange(members, promised)
  if (kept !== undefined) {
    const deputy = deputyOf(kept, members)
    const hasTakenOver = deputy !== undefined && JSON.stringify(deputy.by.joinsWith) === JSON.stringify(kept.by.joinsWith)
    return hasTakenOver ? { ...deputy, actsFor: kept.by } : kept
  }
  if (bindsJoins && changes.length > 0 && !joinsTogether(members))
    return changes.find(({ kind, subject }) => kind !== 'join' || !hasLaterSelf(subject, members))
  let isBehindSilentJoin = false
  for (const change of changes) {
    const isLiveJoin = change.kind === 'join' && change.subject.state === 'joining'
    const isFirstInLine = change.kind !== 'join' && !isBehindSilentJoin
    if (isLiveJoin || isFirstInLine) return change
    isBehindSilentJoin = true
  }
  return undefined
}

/**
 * The join of the companion that takes over a promised group whose leader is down. It lists the same group, so the ring is the same
 * whichever of the two ends the join. Only hosts that have promised the leader follow it, and it needs all of them. So no host has
 * written without the leader since that had its data.
 */
export function deputyOf({ by, companions }: Change, members: readonly Member[]): Change | undefined {
  if (by.state !== 'down' || companions?.length !== (by.joinsWith?.length ?? 0) - 1 || hasLostMembers(members)) return undefined
  if ([...ringMembers(members), ...companions].some(({ state }) => isDoubted(state))) return undefined
  const next = movingNow(members)
  return next?.kind === 'join' && companions.includes(next.by) ? next : undefined
}

/** Whether a change can end without some member, because that has lost its disk or was declared dead. */
export function hasLostMembers(members: readonly Member[]): boolean {
  return beingRemoved(members).size > 0 || members.some(member => !isGone(member.state) && hasLaterSelf(member, members))
}

/** The value that a host reports if it has not promised the attempt of a newcomer that is down. It never will. */
export function refusalOf({ uid, incarnation }: Member): string {
  return hexWord(mix32(uid, incarnation))
}

/** Whether an owner or a companion says that it has not promised a join whose leader is down. */
export function isRefused({ kind, by, companions = [] }: Change, members: readonly Member[]): boolean {
  if (kind !== 'join' || by.state !== 'down') return false
  return [...ringMembers(members), ...companions].some(each => decodeArrived(each, { deadLeader: by }) === 'refused')
}

/**
 * What a host reports as `seen` in place of the epoch, while a promise binds it to another change than the one whose turn it is.
 * It does not write to that one's ring, so no host may copy for it yet. The promise can end without a new epoch.
 * @param followed the change in progress at that host
 */
export function boundEpochOf(followed: Change | undefined, members: readonly Member[]): string | undefined {
  const due = followed && movingNow(members)
  if (due === undefined || due.subject === followed?.subject || !joinsTogether(members)) return undefined
  // The founder of a datacenter goes first without a promise.
  return ringMembers(members).length === 0 ? undefined : asBound(membershipEpoch(members))
}

/** What a host says in `Member.seen`, relative to one epoch. */
export type SeenCase =
  /** All its threads write by the rings of that epoch. */
  | 'current'
  /** It knows that epoch, but a promise binds it to another change than the one whose turn it is. */
  | 'bound'
  /** It is starting or stopping. */
  | 'aside'
  /** It is in another epoch, or none was given. */
  | 'other'

export function decodeSeen({ seen }: Pick<Member, 'seen'>, epoch?: string): SeenCase {
  if (seen === epoch) return 'current'
  if (seen === '') return 'aside'
  return epoch !== undefined && seen === asBound(epoch) ? 'bound' : 'other'
}

/** Whether a host has shown that it knows the members of this epoch, whichever change it follows. */
export function knowsEpoch(host: Pick<Member, 'seen'>, epoch: string): boolean {
  const seen = decodeSeen(host, epoch)
  return seen === 'current' || seen === 'bound'
}

function asBound(epoch: string): string {
  return arrivalOf(epoch, 0)
}

/**
 * Whether a promised change may have ended, although hosts without a promise follow another. Its leader has lost its disk, or it
 * needs no promise of a host that it took for dead, and that host follows a change that has overtaken it.
 */
export function isOrphaned({ by, subject }: Change, members: readonly Member[]): boolean {
  return hasLaterSelf(by, members) || (by.removing !== undefined && movingNow(members)?.subject !== subject)
}

/** Whether a host has lost its disk and joins again under its name. */
export function hasLaterSelf(member: Member, members: readonly Member[]): boolean {
  return laterSelfOf(member, members) !== undefined
}

/**
 * The owners and companions that a silent host may have told that its change has ended. They would serve by the new ring. A host
 * that uses this epoch has not been told.
 */
export function possibleWitnessesOf({ by, companions = [] }: Change, members: readonly Member[]): readonly Member[] {
  const epoch = membershipEpoch(members)
  return [...ringMembers(members), ...companions].filter(
    ({ name, uid, state, seen }) => name !== by.name && uid !== by.removing && (isDoubted(state) || !knowsEpoch({ seen }, epoch))
  )
}

/** Whether the host of a change has lost its disk, and no host is left that may know of the end of that change. */
function isAbandoned(change: Change, members: readonly Member[]): boolean {
  const { by } = change
  const isLost = by.standing === 'joining' ? hasLaterSelf(by, members) : hasLostDisk(by, members)
  if (!isLost) return false
  const removed = beingRemoved(members)
  return possibleWitnessesOf(change, members).every(each => removed.has(each.uid) || hasLaterSelf(each, members))
}

/**
 * The change for which a promise still holds; undefined if none does. If the disk of an abandoned change comes back after all, its
 * host starts over, as after any restart.
 */
export function promisedChange(members: readonly Member[], promised: Promised): Change | undefined {
  return promisedChanges(members, promised)[0]
}

/** The same change once for each host that may end it. */
export function promisedChanges(members: readonly Member[], promised: Promised): readonly Change[] {
  return changesOf(members, true).filter(change => {
    const { kind, subject, by, ticket } = change
    // The promise to a deputy also holds for the leader that it acts for.
    const coversSubject = subject.uid === promised.subject || (kind === 'join' && promised.announced !== undefined)
    const attempt = kind === 'join' ? by.incarnation : ticket
    const isSameAttempt =
      promised.announced?.some(([uid, then]) => uid === by.uid && then === attempt) ?? ticket <= promised.ticket
    return coversSubject && isSameAttempt && !isAbandoned(change, members)
  })
}

/** Whether the member is down, and a successor is taking its name and place. */
export function hasLostDisk(member: Member, members: readonly Member[]): boolean {
  return member.state === 'down' && successorOf(member, members) !== undefined
}

/**
 * The promise that a host makes when it reports that it has its data for the ring after this change. A joining host may take its
 * place at any moment after that report, also behind a partition, so a suspicion does not end the promise.
 * @param promisesJoins false while some joining hosts may not release promises: there is none for a join then
 */
export function promiseOf(
  { kind, subject, ticket, actsFor }: Change,
  members: readonly Member[],
  promisesJoins = false
): Promised | undefined {
  if (kind === 'join') {
    const announced = [actsFor ?? [], subject].flat().map(({ uid, incarnation }) => [uid, incarnation] as const)
    return promisesJoins ? { subject: subject.uid, ticket, announced } : undefined
  }
  const announced = changesOf(members, true)
    .filter(change => change.subject === subject)
    .map(({ by, ticket }) => [by.uid, ticket] as const)
  return { subject: subject.uid, ticket: Math.max(...announced.map(([, ticket]) => ticket)), announced }
}

/** The members of the ring while one change is in progress. Hosts that wait for their turn keep their old place. */
export function atTurn<M extends Member>(members: readonly M[], moving: Change | undefined): readonly M[] {
  const displaced = displacedOf(members)
  return members.flatMap(member => {
    if (member.standing === 'drained' || displaced.has(member.uid)) return []
    if (moving?.companions !== undefined && member.standing === 'joining' && isListed(member, moving.by.joinsWith))
      return asListed(member, moving.by.joinsWith!)
    const isSubject = member.uid === moving?.subject.uid
    if (member.standing === 'joining') return isSubject && member.isWaiting !== true ? asNewcomer(member, moving) : []
    const isGoing = isSubject ? moving.kind === 'leave' || moving.kind === 'remove' : member.uid === moving?.replaced?.uid
    const standing = isGoing ? 'leaving' : 'up'
    const { nextWeight, ...rest } = member
    const row = nextWeight === undefined || (isSubject && moving.kind === 'weight') ? member : (rest as M)
    return row.standing === standing ? row : { ...row, standing }
  })
}

/** A replacement takes over the place and weight of the host it replaces, so that only that host's data moves. */
function asNewcomer<M extends Member>(member: M, moving: Change | undefined): M {
  const replaced = moving?.replaced
  return replaced === undefined ? member : inPlaceOf(member, replaced)
}

/** A member with the seat, weight and place of another. */
export function inPlaceOf<M extends Member>(member: M, replaced: Member): M {
  const { seat: _, ...rest } = member
  const { weight, seat } = replaced
  return { ...(rest as M), weight, place: placeOf(replaced), ...(seat === undefined ? {} : { seat }) }
}

/** Uids of the members that a row lists as dead, and that have not shown themselves since. */
export function declaredDead(members: readonly Member[]): ReadonlySet<number> {
  const uids = new Set<number>()
  for (const { state, dead } of members) {
    if (dead === undefined || isGone(state)) continue
    for (const { uid, incarnation, order } of dead) {
      if (order === 'heal' && isHealingSuspended(uid, members)) continue
      if (members.some(each => each.uid === uid && each.incarnation <= incarnation && !isGone(each.state))) uids.add(uid)
    }
  }
  return uids
}

/** Members that an operator has declared dead, so that nothing waits for them. */
export function beingRemoved(members: readonly Member[]): ReadonlySet<number> {
  const uids = new Set(declaredDead(members))
  // With earlier releases in the cluster, the removal itself is the only declaration.
  for (const { kind, subject, by, replaced } of changesOf(members)) {
    const uid = kind === 'remove' ? subject.uid : replaced?.uid
    if (uid !== undefined && by.removing === uid && by.dead?.some(death => death.uid === uid) !== true) uids.add(uid)
  }
  return uids
}

/**
 * The value that a host reports when it has its data for the ring after a change: 8 hex digits.
 * @param subject uid of the host whose place changes
 */
export function arrivalOf(epoch: string, subject: number): string {
  return hexWord(mix32(Number.parseInt(epoch, 16), subject))
}

/** In a join of several hosts, the value that a host reports when it has its data, but has not promised anything yet. */
export function copiedOf(arrival: string): string {
  return arrivalOf(arrival, 0)
}

/** What a host says in `Member.arrived`. */
export type ArrivedCase =
  /** It has reported nothing. */
  | 'none'
  /** It has its data for the join of a group, but has not promised it. */
  | 'copied'
  /** It has its data for the change, and keeps writing to both rings. */
  | 'promised'
  /** It has not promised the attempt of a newcomer that is down, and never will. */
  | 'refused'
  /** Its report is about something that the caller did not ask about, such as an earlier change. */
  | 'other'

/** A report is a hash, so the caller says what it asks about: the `arrival` of a change, or the `deadLeader` of a join. */
export function decodeArrived(
  { arrived }: Pick<Member, 'arrived'>,
  { arrival, deadLeader }: { readonly arrival?: string | undefined; readonly deadLeader?: Member } = {}
): ArrivedCase {
  if (arrived === '') return 'none'
  if (arrived === arrival) return 'promised'
  if (arrival !== undefined && arrived === copiedOf(arrival)) return 'copied'
  return deadLeader !== undefined && arrived === refusalOf(deadLeader) ? 'refused' : 'other'
}

export function hasPromised(host: Pick<Member, 'arrived'>, arrival: string): boolean {
  return decodeArrived(host, { arrival }) === 'promised'
}

/** Whether a host has reported its data for a change, with or without a promise. */
export function hasCopied(host: Pick<Member, 'arrived'>, arrival: string): boolean {
  const arrived = decodeArrived(host, { arrival })
  return arrived === 'copied' || arrived === 'promised'
}

/** The ticket for a new change of the ring. It is higher than that of any member, so that earlier requests come first. */
export function ticketOf(members: readonly Member[]): number {
  return members.reduce((highest, { incarnation, ticket = 0 }) => Math.max(highest, incarnation, ticket), 0) + 1
}

/**
 * A hash of everything that the ring depends on: names, identities, weights, zones, datacenters, seats, standings and the tickets
 * of pending changes. Heartbeats and suspicions are left out, but a joining host that refutes a suspicion begins a new epoch. So
 * does the suspicion itself if another host could join instead.
 * @returns 8 hex digits; equal on all hosts that have equal views
 */
export const membershipEpoch = perList(hashEpoch)

function hashEpoch(all: readonly Member[]): string {
  const members = withoutQueued(all)
  const rows = [...ringMembers(members, 'present'), ...ringMembers(members, 'future')].map(
    ({ name, uid, weight, zone, dc, seat, standing, place }) =>
      JSON.stringify([name, uid, weight, zone, dc, seat, standing, ...(place === undefined ? [] : [place])])
  )
  const changes = changesOf(members)
  // The turn of a join matters only relative to other kinds of change.
  const hasOnlyJoins = changes.every(({ kind }) => kind === 'join')
  const turns = hasOnlyJoins
    ? []
    : changes.map(({ kind, subject, by, ticket, replaced }) =>
        JSON.stringify([
          kind,
          subject.uid,
          by.uid,
          ticket,
          ...(replaced === undefined ? [] : [replaced.uid, by.removing ?? 0]),
          ...(kind === 'weight' ? [subject.nextWeight] : [])
        ])
      )
  // A dead host is no source, so its death and its return both start the copying over.
  const dead = [...declaredDead(all)].sort((a, b) => a - b).map(uid => `dead ${uid}`)
  return hash32(new TextEncoder().encode([...rows, ...turns, ...dead, ...attemptsOf(changes, members)].join('\n')), 0)
    .toString(16)
    .padStart(8, '0')
}

/**
 * Leaves out the newcomers that wait behind a group, so that they do not make it start over. One that has reported an arrival
 * stays, because a host may have promised its join.
 */
function withoutQueued(members: readonly Member[]): readonly Member[] {
  const moving = movingNow(members)
  if (moving?.companions === undefined) return members
  const changes = changesOf(members)
  const queued = changes
    .slice(changes.findIndex(({ by }) => by === moving.by))
    .flatMap(({ kind, by }) => (kind === 'join' && !isListed(by, moving.by.joinsWith) ? by : []))
    .filter(each => decodeArrived(each) === 'none' && hasOwnName(each, members))
  return members.filter(member => !queued.includes(member))
}

/**
 * The attempts of joining hosts. Hosts that suspect a joining host write without it. Once it refutes that, its copy may lack
 * such writes, so the refutation begins a new epoch, in which everything is compared again.
 */
function attemptsOf(changes: readonly Change[], members: readonly Member[]): readonly string[] {
  const isContested = changes.length > 1 && joinsTogether(members)
  return changes
    .filter(change => hasAttempts(change, members))
    .map(({ by }) => `${by.uid} ${by.incarnation}${isContested && isDoubted(by.state) ? ' silent' : ''}`)
}

/** Whether the change brings in a new host, and starts over whenever that host refutes a suspicion. */
export function hasAttempts({ kind }: Change, members: readonly Member[]): boolean {
  if (kind !== 'join' && kind !== 'replace') return false
  return wireOf(members) >= (kind === 'join' ? wireOfAttempts : wireOfRecovery)
}

/** Whether all members support joins of several hosts in one change. */
export function joinsTogether(members: readonly Member[]): boolean {
  return wireOf(members) >= wireOfJointJoinsAndHealing
}

const wireOf = perList(members => wireOfAll(members.filter(({ state }) => !isGone(state))))
