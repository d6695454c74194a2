import { displacedOf, isGone, type Member, withStanding, withState } from '../../model/membership.ts'
import { arrivalOf, type Change, changesOf, inPlaceOf, membershipEpoch } from '../../model/ring-change.ts'
import { haveAllSeen, promise, renewed, reopen, unready, unseen, withoutPlan, withoutRemoval } from './gossip-changes.ts'
import { paceOf } from './gossip-pace.ts'
import { setRow, setSelf } from './gossip-rows.ts'
import { type GossipContext, type GossipState, hasSettled, publishSoon, selfOf, ringRowsOf } from './gossip-state.ts'

/**
 * Handles a replacement on the host that is being replaced. When all other hosts have their data, this one stops serving reads,
 * and only then announces that it is ready too. This way, no client reads stale data here while the successor already gets
 * writes. If the successor goes silent, reads are served again.
 * @returns whether this host has stopped serving reads, or is about to
 */
export function closeForSuccessor(state: GossipState, self: Member, moving: Change | undefined, context: GossipContext): boolean {
  if (moving?.replaced?.uid !== self.uid || moving.subject.state !== 'joining') return false
  const members = ringRowsOf(state)
  const arrival = arrivalOf(membershipEpoch(members), moving.subject.uid)
  if (self.arrived === arrival) return state.closing === arrival
  const waits = unready(moving, members)
  if (state.ownArrival !== arrival || waits.length !== 1 || waits[0] !== self || paceOf(state, moving)?.isPaused === true)
    return false
  if (state.closing !== arrival) {
    state.closing = arrival
    state.isViewStale = true
    publishSoon(state, context)
  } else if (hasSettled(state, arrival, context)) promise(state, moving, arrival, context)
  return true
}

/** This host joins in place of another: it is now up, and the other is out of the ring. */
export function takePlaceOf(state: GossipState, self: Member, replaced: Member, context: GossipContext): void {
  const isDead = self.removing === replaced.uid
  if (isDead && replaced.state !== 'down') return
  const row = inPlaceOf(withoutPlan(self), replaced)
  setSelf(state, withStanding({ ...renewed(row), replaces: replaced.uid }, 'up'), context)
  context.log.info({ uid: self.uid, replaced: replaced.name, isDead }, 'this host has replaced another')
}

/**
 * Another host has taken this one's place. This host only has to hand over the data that it keeps for others, as when it leaves.
 * It announces that it is drained only once all hosts know of its successor. A host that heard of this row alone would use a ring
 * without either of them.
 */
export function yieldPlace(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  const members = ringRowsOf(state)
  if ((self.standing !== 'up' && self.standing !== 'leaving') || !displacedOf(members).has(self.uid)) return
  reopen(state, context)
  if (!haveAllSeen(members, membershipEpoch(members))) return
  const { nextWeight: _, ...rest } = withoutPlan(self)
  setSelf(state, withStanding(renewed(rest), 'drained'), context)
  context.log.info(
    { uid: self.uid },
    'another host has replaced this one, which is now handing over the data that it keeps for others'
  )
}

/**
 * Forgets a replacement once the replaced host is gone and all hosts use the ring without it. A replaced host that was declared
 * dead is removed as soon as all others know that this host has its place. If the replacement has become impossible, it is
 * cancelled, and this host waits again.
 */
export function endReplacement(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  if (self.replaces === undefined) return
  const members = ringRowsOf(state)
  if (self.standing === 'joining') {
    if (changesOf(members).some(({ kind, by }) => kind === 'replace' && by === self)) return
    setSelf(state, waiting(self), context)
    context.log.warn(
      { uid: self.uid, replaces: self.replaces },
      'the host that this one was to replace no longer has a place on the ring: waiting for another plan'
    )
    return
  }
  const replaced = state.members.get(self.replaces)
  const unaware = unseen(members, membershipEpoch(members))
  if (replaced !== undefined && !isGone(replaced.state)) {
    const isDead = self.removing === replaced.uid && replaced.state === 'down'
    if (isDead && unaware.every(member => member === replaced)) setRow(state, withState(replaced, 'removed'), undefined, context)
    return
  }
  if (unaware.length > 0) return
  const { replaces: _, ...rest } = self
  setSelf(state, rest, context)
}

/** The row of a new host that waits for an operator. */
export function waiting(self: Member): Member {
  const { replaces: _, ...rest } = withoutPlan(withoutRemoval(self))
  return renewed({ ...rest, isWaiting: true, arrived: '' })
}

/** All hosts have the data that the new weight gives them, so it takes effect. */
export function takeWeight(state: GossipState, self: Member, context: GossipContext): void {
  const { nextWeight, ...rest } = withoutPlan(self)
  if (nextWeight === undefined) return
  setSelf(state, renewed({ ...rest, weight: nextWeight }), context)
  context.log.info({ uid: self.uid, weight: nextWeight }, 'the weight of this host on the ring has changed')
}
