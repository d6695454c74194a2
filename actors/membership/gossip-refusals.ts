import { type Fault, fault } from '../../model/fault.ts'
import { isGone, type Member } from '../../model/membership.ts'
import { changesOf } from '../../model/ring-change.ts'
import { hostsNeeded } from './gossip-changes.ts'
import { type GossipState, ringRowsOf } from './gossip-state.ts'

/** @returns why the host `self` cannot start to leave now; undefined if it can */
export function whyNotLeave(state: GossipState, self: Member): Fault | undefined {
  if (state.cluster === undefined || !state.isSettled)
    return fault('unavailable', `${self.name} does not know the other hosts yet: try again`)
  if (self.removing !== undefined) return fault('bad_request', `${self.name} is removing another host: wait for that first`)
  if (self.nextWeight !== undefined)
    return fault('bad_request', `${self.name} is changing its weight: wait for that first, or abort the plan`)
  const successor = changesOf(ringRowsOf(state)).find(({ replaced }) => replaced === self)?.by
  if (successor !== undefined)
    return fault('bad_request', `${successor.name} is replacing ${self.name}: wait for that, or abort the plan`)
  return tooFew(state, self)
}

/** At least as many hosts must remain as the highest n of any bucket. */
export function tooFew(state: GossipState, subject: Member): Fault | undefined {
  const members = ringRowsOf(state)
  const going = new Set(
    changesOf(members).flatMap(change => (change.kind === 'leave' || change.kind === 'remove' ? change.subject.uid : []))
  )
  const left = members.filter(
    ({ uid, standing, state }) => !isGone(state) && standing === 'up' && uid !== subject.uid && !going.has(uid)
  )
  const needed = hostsNeeded(state)
  if (left.length >= needed) return undefined
  const detail = `without ${subject.name} only ${left.length} hosts would remain, but buckets need ${needed} replicas: add another host first`
  return fault('bad_request', detail, { limit: needed, size: left.length })
}
