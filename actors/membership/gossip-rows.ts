import { assert } from '../../model/assertion.ts'
import { withKeptZone } from '../../model/kept-settings.ts'
import { asJoined, isListed, isNewcomer, joinedGroupOf } from '../../model/moves/joint-join.ts'
import { barrierOf, barrierRow, isBarrier, isOfRemovedDatacenter } from '../../model/membership/removal-barrier.ts'
import type { Brief } from '../../model/membership/member-list.ts'
import { memberOf } from '../../model/membership/member-list.ts'
import {
  compareMembers,
  isDoubted,
  isGone,
  type Joiner,
  type Member,
  withStanding,
  withState
} from '../../model/membership/membership.ts'
import { decodeArrived, decodeSeen } from '../../model/moves/ring-change.ts'
import {
  assertTransition,
  asSuperseded,
  expelledRow,
  isSuperseded,
  removedRow,
  withDeaths,
  without
} from '../../model/moves/step/transitions.ts'
import { wireOfSupersededRows } from '../../model/wire-version.ts'
import { Suspicion, suspicionTimes } from '../../model/membership/suspicion.ts'
import { holdsOfRow } from './gossip-file.ts'
import {
  type GossipContext,
  type GossipState,
  hearBeat,
  isFirst,
  isFresh,
  publishSoon,
  selfOf,
  speaks,
  spreadSoon
} from './gossip-state.ts'

/** Where a row came from. `news` is spread while it is current; `rows` come from comparing views, and may be outdated. */
export type Source = 'news' | 'rows'

/** More rows than the changes of one round trip touch, apart from a group, which any one of its rows proves. */
const movedMax = 8

/** Sets a row unconditionally, and does everything that follows from it. */
export function setRow(
  state: GossipState,
  member: Member,
  about: number | undefined,
  context: GossipContext,
  accuser: number = context.resources.self.uid
): void {
  const before = state.members.row(member.uid)
  const known = before?.member
  assert(known === undefined || !isGone(known.state) || isGone(member.state), 'a host that is gone never returns')
  state.members.set(member, about)
  const isSelf = member.uid === context.resources.self.uid
  const wasThere = known !== undefined && !isGone(known.state)
  const isThere = !isGone(member.state)
  state.present += Number(isThere) - Number(wasThere)
  if (!isSelf) {
    if (known === undefined) state.order.add(member.uid, context.random())
    if (member.state === 'down') state.down.add(member.uid)
    else state.down.delete(member.uid)
    if (known?.incarnation !== member.incarnation) state.healing.downMs.delete(member.uid)
    noteReturn(state, known, member, context)
    noteSuspicion(state, member, accuser, context)
  }
  if (known !== undefined && changesRing(known, member)) state.moved = [...state.moved, member.uid].slice(-movedMax)
  logChange(state, known, member, context)
  state.isViewStale = true
  if (
    known === undefined ||
    known.standing !== member.standing ||
    // The epoch includes the attempts of joining hosts, and a new incarnation ends a declared death.
    known.incarnation !== member.incarnation ||
    // It also depends on their suspicions and arrivals.
    (member.standing === 'joining' &&
      (known.state !== member.state || (decodeArrived(known) === 'none') !== (decodeArrived(member) === 'none'))) ||
    wasThere !== isThere ||
    before?.about !== state.members.row(member.uid)?.about
  )
    state.isRingStale = true
  const holds = holdsOfRow(known, member, isSelf && isThere, () => state.members.members)
  if (holds !== undefined) state.file.changed(holds)
  state.news.add(member.uid)
  publishSoon(state, context)
  spreadSoon(state, context)
}

/** Changes this host's own row. The heartbeat increases each time, so that the later row wins. */
export function setSelf(state: GossipState, self: Member, context: GossipContext): void {
  assertTransition(selfOf(state, context), self)
  state.heartbeat++
  setRow(state, { ...self, heartbeat: state.heartbeat }, undefined, context)
}

/** Puts all hosts of a group on the ring in one step, whether or not they know of it yet. */
function admitGroup(state: GossipState, group: readonly Joiner[], context: GossipContext): void {
  for (const { uid } of group) {
    const member = state.members.get(uid)
    if (member === undefined || !isNewcomer(member)) continue
    if (uid === state.uid) {
      setSelf(state, asJoined(member, group), context)
      context.log.info({ uid, hosts: group.length }, 'this host has taken its place on the ring')
    } else setRow(state, asJoined(member, group), undefined, context)
  }
}

/** Takes another identity of this host out of the cluster for good. */
export function removeRow(state: GossipState, member: Member, context: GossipContext): void {
  const removed = removedRow(member, state.members.members)
  setRow(state, speaks(state, wireOfSupersededRows) ? asSuperseded(removed) : removed, undefined, context)
}

/** Logs one line for each event in another host's life, whether this host has seen it or heard of it. */
function logChange(state: GossipState, known: Member | undefined, member: Member, { log, host }: GossipContext): void {
  const { absences } = state
  const { uid, incarnation } = member
  // Rows that this host remembers, or gets when it is let in, are not news. To a host that stops, all others seem to fail.
  if (state.heartbeat === 0 || !state.isSettled || (uid !== state.uid && absences.has(state.uid))) return
  const say = (level: 'info' | 'warn', text: string): void => {
    if (member.name !== host) log[level]({ member: member.name, uid, incarnation }, text)
  }
  const absence = absences.get(uid)
  if (isGone(member.state)) {
    absences.delete(uid)
    if (known === undefined || isGone(known.state)) return
    say('info', member.state === 'left' ? 'a host has left the cluster' : 'a host was removed from the cluster')
  } else if (known === undefined || (known.standing === 'joining' && member.state === 'up')) {
    absences.delete(uid)
    if (member.state === 'up') say('info', 'a host has joined the cluster')
  } else if (member.state === 'down') {
    if (absence?.isPlanned === false || absence?.incarnation === incarnation) return
    absences.set(uid, { isPlanned: false, incarnation })
    say('warn', 'a host is down')
  } else if (decodeSeen(known) !== 'aside' && decodeSeen(member) === 'aside' && known.incarnation === incarnation) {
    // Within one incarnation, only a clean stop takes back `seen`.
    absences.set(uid, { isPlanned: true, incarnation })
    say('info', 'a host is stopping cleanly')
  } else if (member.state === 'suspect') {
    log.debug({ member: member.name, uid, incarnation }, 'suspecting that a host is down')
  } else if (absence === undefined) {
    if (known.state === 'suspect') say('info', 'a host did not answer for a moment')
  } else if (decodeSeen(member) !== 'aside') {
    absences.delete(uid)
    say('info', 'a host is back')
  }
}

/** A host that was away, as seen by this host or others, may lack writes. A host that has just joined has all its data. */
function noteReturn(state: GossipState, known: Member | undefined, member: Member, context: GossipContext): void {
  const { uid, incarnation, heartbeat } = member
  const isAlive = member.state === 'up' || member.state === 'leaving'
  if (known === undefined || known.standing === 'joining' || !isAlive || incarnation <= known.incarnation) return
  hearBeat(state, { uid, incarnation, heartbeat }, false, context)
  const heard = state.heard.get(uid)
  if (heard === undefined || hasStayed(state, known, member)) return
  heard.backUntilMs = context.now() + context.resources.gossip.backMs
  heard.misses = 0
  heard.reachedSinceMs = context.now()
}

/**
 * After a cut between datacenters, every host refutes the other side's suspicion. So within one of several datacenters, a new
 * incarnation only means an absence if this host has missed the member too, or if the member has restarted.
 */
function hasStayed(state: GossipState, known: Member, member: Member): boolean {
  const hasRestarted =
    member.pid !== known.pid || member.heartbeat <= known.heartbeat || [known, member].some(row => decodeSeen(row) === 'aside')
  if (member.dc !== state.dc || isDoubted(known.state) || hasRestarted) return false
  return state.members.members.some(other => other.dc !== state.dc && !isGone(other.state))
}

function noteSuspicion(state: GossipState, member: Member, accuser: number, context: GossipContext): void {
  const { uid, incarnation } = member
  if (member.state !== 'suspect') {
    state.suspected.delete(uid)
    return
  }
  if (state.suspected.get(uid)?.suspicion.incarnation === incarnation) return
  const times = suspicionTimes(state.present, context.resources.gossip.periodMs)
  const suspicion = new Suspicion(incarnation, accuser, context.now(), times)
  state.suspected.set(uid, { suspicion, accuser })
  state.figures.suspicions.add()
  context.after(suspicion.deadlineMs - context.now(), { kind: 'suspicion-over', uid, incarnation })
}

/** Suspects a member that replied neither to this host nor to others. */
export function suspect(state: GossipState, uid: number, accuser: number, context: GossipContext): void {
  const member = state.members.get(uid)
  if (member === undefined || isGone(member.state) || member.state === 'down') return
  const suspected = state.suspected.get(uid)
  if (suspected !== undefined) {
    if (!suspected.suspicion.confirm(accuser)) return
    suspected.accuser = accuser
    state.news.add(uid)
    spreadSoon(state, context)
    const { suspicion } = suspected
    // Another accuser shortens the suspicion, so it may already be over.
    const leftMs = Math.max(0, suspicion.deadlineMs - context.now())
    context.after(leftMs, { kind: 'suspicion-over', uid, incarnation: suspicion.incarnation })
    return
  }
  setRow(state, withState(member, 'suspect'), state.members.row(uid)?.about, context, accuser)
}

/** Marks the member as down if the suspicion has expired; otherwise sets the timer again. */
export function suspicionOver(state: GossipState, uid: number, incarnation: number, context: GossipContext): void {
  const suspected = state.suspected.get(uid)
  const member = state.members.get(uid)
  if (suspected === undefined || member === undefined || suspected.suspicion.incarnation !== incarnation) return
  const { suspicion } = suspected
  const heard = state.heard.get(uid)
  // The member has not heard of the suspicion yet, or it would have refuted it.
  if (heard !== undefined && heard.atMs > suspicion.startMs) suspicion.restart(heard.atMs)
  const leftMs = suspicion.deadlineMs - context.now()
  if (leftMs > 1) {
    context.after(leftMs, { kind: 'suspicion-over', uid, incarnation })
    return
  }
  state.figures.downs.add()
  setRow(state, withState(member, 'down'), state.members.row(uid)?.about, context)
}

/**
 * A row that may change the ring is only taken from a comparison of views, together with all rows that came before it. Alone, it
 * could give a ring that was never prepared, such as one with neither a replaced host nor its successor.
 * @returns false if the views have to be compared, for that reason or to interpret the brief
 */
export function takeBrief(state: GossipState, brief: Brief, source: Source, context: GossipContext): boolean {
  if (brief.uid === context.resources.self.uid) {
    // Only the complete row says whether this host was taken out by healing.
    const mayBeHealed = brief.state === 'removed' && brief.about !== state.members.row(brief.uid)?.about
    if (mayBeHealed) return isGone(selfOf(state, context).state)
    const self = selfOf(state, context)
    // If this host has joined with a group, the complete row says with which.
    if (isNewcomer(self) && brief.state === 'up') return false
    takeSelf(state, memberOf(brief, self), context)
    return true
  }
  const known = state.members.row(brief.uid)
  if (known === undefined || (known.about !== brief.about && brief.incarnation >= known.member.incarnation)) return false
  if (known.about !== brief.about) return true
  const member = memberOf(brief, known.member)
  if (shareOf(member) !== shareOf(known.member) && compareMembers(known.member, member) < 0) return false
  takeRow(state, member, brief.about, brief.accuser, source, context)
  return true
}

/** A replaced host leaves the ring by its successor's row, so the end of that proof counts too. */
function changesRing(before: Member, after: Member): boolean {
  return shareOf(before) !== shareOf(after) || before.replaces !== after.replaces
}

/** The weight that a row has on the present ring. */
function shareOf({ state, standing, weight }: Member): number {
  return isGone(state) || standing === 'joining' || standing === 'drained' ? 0 : weight
}

/** Handles a row about a member, sent by another host. */
export function takeRow(
  state: GossipState,
  member: Member,
  about: number | undefined,
  accuser: number,
  source: Source,
  context: GossipContext
): void {
  // Even an outdated row proves that its group has joined, and no later row of a host that has not heard of it takes that back.
  admitGroup(state, joinedGroupOf(member) ?? [], context)
  if (member.uid === context.resources.self.uid) {
    // An old copy can hear that it was superseded before it gets its verdict, which decides whether it rejoins or shuts down.
    const awaitsVerdict = state.isSettled && state.run.stage !== 'confirmed' && isSuperseded(member)
    if (!awaitsVerdict) return takeSelf(state, member, context)
    // Members that have recorded the run are not asked again, and the others may never answer.
    return state.run.recorded.clear()
  }
  const isUnknown = state.members.get(member.uid) === undefined
  if (isUnknown && !isGone(member.state) && isOfRemovedDatacenter(member, state.members.members))
    return setRow(state, barrierRow(member, barrierOf(state.members.members, member.dc)), undefined, context)
  if (isBarrier(member)) removeBelow(state, member, context)
  const joined = isNewcomer(member) ? state.members.members.map(joinedGroupOf).find(group => isListed(member, group)) : undefined
  if (joined !== undefined) return takeRow(state, asJoined(member, joined), undefined, accuser, source, context)
  const known = state.members.get(member.uid)
  const kept = withKeptZone(member, known, selfOf(state, context))
  if (kept !== member) return takeRow(state, kept, undefined, accuser, source, context)
  if (known?.state === 'removed' && member.state === 'removed' && known.isHealed !== member.isHealed) {
    // An operator and healing have both taken the host out. The operator's word counts.
    const later = compareMembers(known, member) < 0 ? member : known
    if (later.isHealed === true) return setRow(state, expelledRow(later), undefined, context)
  }
  if (known?.state === 'removed' && member.state === 'removed' && isSuperseded(known) !== isSuperseded(member)) {
    // An operator has removed a datacenter while it was cut off and refilling itself.
    const later = compareMembers(known, member) < 0 ? member : known
    const other = later === known ? member : known
    if (isSuperseded(later)) return setRow(state, { ...other, incarnation: later.incarnation + 1 }, undefined, context)
  }
  const isClaim = isDoubted(member.state)
  if (known === undefined || !isClaim || isGone(known.state)) {
    if (known === undefined || compareMembers(known, member) < 0) setRow(state, member, about, context)
    return
  }
  if (member.incarnation < known.incarnation) return
  // The suspicion may be outdated, but the end of a change is not. The other rows of the message may depend on it.
  const hasMoved = member.incarnation > known.incarnation && shareOf(member) !== shareOf(known)
  if (hasMoved) setRow(state, isDoubted(known.state) ? member : withStanding(member, member.standing), about, context)
  takeClaim(state, state.members.get(member.uid)!, member, about, accuser, source, context)
}

/** The removal of a datacenter also covers the hosts that the removing host did not know, which may include this one. */
function removeBelow(state: GossipState, { uid, dc, incarnation: barrier }: Member, context: GossipContext): void {
  for (const member of state.members.members) {
    if (member.dc !== dc || member.uid === uid || member.incarnation > barrier || isGone(member.state)) continue
    if (member.uid === state.uid) takeSelf(state, barrierRow(member, barrier), context)
    else setRow(state, barrierRow(member, barrier), undefined, context)
  }
}

/**
 * Other hosts suspect a member, or consider it down. If this host has had a recent sign of life, it probes the member first. The
 * member learns of the suspicion from the probe, and refutes it. A host that was cut off and comes back therefore does not make
 * the others doubt each other.
 */
function takeClaim(
  state: GossipState,
  known: Member,
  member: Member,
  about: number | undefined,
  accuser: number,
  source: Source,
  context: GossipContext
): void {
  if (known.state === 'down') {
    // Both hosts consider it down, and the sender has a later row, which the member can no longer announce. Accept that row, or
    // the two hosts would keep different rings.
    if (member.state === 'down') return compareMembers(known, member) < 0 ? setRow(state, member, about, context) : undefined
    if (member.incarnation === known.incarnation) return
  }
  // This is a former identity of this host. It cannot be probed from here, so trust the others.
  if (known.name === context.host) {
    if (member.state === 'down') setRow(state, member, about, context)
    return
  }
  if (known.state === 'suspect' && member.incarnation === known.incarnation) {
    if (member.state === 'suspect') suspect(state, member.uid, accuser, context)
    else if (source === 'news') setRow(state, withState(known, 'down'), about, context)
    else state.doubts.add(member.uid)
    return
  }
  if (source === 'rows' || isFresh(state, member.uid, context)) {
    state.doubts.add(member.uid)
    return
  }
  if (member.incarnation > known.incarnation) setRow(state, withStanding(member, member.standing), about, context)
  suspect(state, member.uid, accuser, context)
}

/** Handles what others say of this host. It is alive, so it refutes any claim that is newer than its own row. */
export function takeSelf(state: GossipState, claimed: Member, context: GossipContext): void {
  const self = selfOf(state, context)
  if (isGone(self.state)) return
  if (isGone(claimed.state) && claimed.isHealed === true) {
    context.log.warn(
      { uid: self.uid },
      'this host was down or unreachable for too long, and the cluster has continued without it'
    )
    return setRow(state, withState({ ...self, isHealed: true }, claimed.state), undefined, context)
  }
  if (isGone(claimed.state)) {
    const what = claimed.state === 'left' ? 'has left the cluster' : 'was removed from the cluster'
    context.log.error({ uid: self.uid }, `this host ${what}: empty its data directory to let it join again`)
    // This row may win over the one that it answers, so it has to name the same dead heirs.
    setRow(state, withDeaths(withState(self, claimed.state), claimed.dead ?? []), undefined, context)
    return
  }
  // A row that has passed through an earlier release lacks the list, and is not newer for that.
  if (compareMembers(without(self, 'joinsWith'), without(claimed, 'joinsWith')) >= 0) return
  const isClaim = isDoubted(claimed.state)
  if (isClaim) {
    state.health.add(1)
    state.figures.refutations.add()
  }
  // The others may have declared this host dead and dropped their promises, so its change starts over.
  if (claimed.state === 'down') state.own = { ...state.own, mustRestart: true }
  if (!isClaim && claimed.incarnation > self.incarnation && isFirst(state, 'outbid'))
    context.log.warn(
      { uid: self.uid, theirs: claimed.incarnation, ours: self.incarnation },
      'other hosts have seen a later incarnation of this host'
    )
  setSelf(state, { ...self, incarnation: claimed.incarnation + 1 }, context)
}
