import { membersIn, otherDatacenters } from '../../model/ring/datacenter.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { isGone, type Member, ringMembers } from '../../model/membership/membership.ts'
import { type Change, changesOf, hasLostDisk } from '../../model/moves/ring-change.ts'
import { gossipAgentOf, type GossipMessage } from './gossip-protocol.ts'
import { removeRow } from './gossip-rows.ts'
import { type GossipContext, type GossipState, isLivingOther, ringRowsOf, selfOf } from './gossip-state.ts'

/** Whether other datacenters have members, but no host in this one owns anything yet: its ring has to be founded. */
export function isUnfounded(state: GossipState): boolean {
  const rows = ringRowsOf(state)
  return rows.length < state.members.size && ringMembers(rows).length === 0
}

/**
 * The ring change in progress while this datacenter's ring is empty. Only the host that founds the ring takes a place, once it
 * has fetched all data from another datacenter. The others join afterwards. If two hosts founded it, each would acknowledge
 * writes under a ring of its own.
 */
export function foundingChange(state: GossipState): Change | undefined {
  if (!state.founds) return undefined
  return changesOf(ringRowsOf(state)).find(({ kind, by }) => kind === 'join' && by.uid === state.uid)
}

/**
 * Whether every owner of this datacenter has lost its disk, while another datacenter still has one. Without such a datacenter, the
 * successors take their places with the records that they have.
 */
export function isToBeRefilled(state: GossipState): boolean {
  const { members } = state.members
  const hasDisk = (dc: string): boolean => ringMembers(membersIn(members, dc)).some(owner => !hasLostDisk(owner, members))
  return !isUnfounded(state) && !hasDisk(state.dc) && otherDatacenters(members, state.dc).some(hasDisk)
}

/**
 * If every host of this datacenter has lost its disk and come back with a new identity, there is nothing left to wait for. The
 * old hosts are removed, and the ring is founded again with the data of the other datacenters.
 */
export function buryDatacenter(state: GossipState, context: GossipContext): void {
  if (!state.founds || !state.isSettled || selfOf(state, context).standing !== 'joining') return
  if (!isToBeRefilled(state)) return
  const rows = ringRowsOf(state)
  const dead = rows.filter(row => !isGone(row.state) && row.standing !== 'joining' && row.state === 'down')
  for (const member of dead) removeRow(state, member, context)
  context.log.warn(
    { dc: state.dc, hosts: dead.map(({ name }) => name) },
    'all hosts of this datacenter have lost their disks: restoring it from the other datacenters'
  )
}

/**
 * Forwards a request about a host of another datacenter to a host there, which knows that ring.
 * @returns the fault if no host there can take it; undefined if it was forwarded
 */
export function passToDatacenter(
  state: GossipState,
  subject: Member,
  message: GossipMessage,
  context: GossipContext
): Fault | undefined {
  const recipient = state.members.members.find(
    row => row.dc === subject.dc && row.state === 'up' && isLivingOther(state, row.uid, context)
  )
  if (recipient === undefined) {
    const detail = `only a host of datacenter ${subject.dc} can remove ${subject.name}, and none is up: start one, or if all of ${subject.dc} is gone for good, run carillon remove --datacenter ${subject.dc}`
    return fault('unavailable', detail)
  }
  context.signal(gossipAgentOf(recipient.name), message)
  return undefined
}
