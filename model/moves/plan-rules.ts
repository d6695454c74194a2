import { type Fault, fault } from '../fault.ts'
import { limits } from '../limits.ts'
import { displacedOf, isGone, type Member, ringMembers } from '../membership/membership.ts'
import { afterChange, namedIn, progressOf } from './plan.ts'
import { tooFewFault } from './readiness.ts'
import { atTurn, beingRemoved } from './ring-change.ts'
import { isWeight, type StagedChange, type WantedChange } from './staged-plan.ts'

/** What a plan is checked against. */
export interface PlanSetting {
  readonly members: readonly Member[]
  /** The highest number of replicas that any bucket uses. At least as many hosts must remain. */
  readonly hostsNeeded: number
}

/**
 * Checks whether these changes can be carried out one after the other.
 * @returns the first obstacle, in words for an operator; undefined if there is none
 */
export function whyNotPlanned(changes: readonly StagedChange[], { members, hostsNeeded }: PlanSetting): Fault | undefined {
  if (changes.length > limits.planChangesMax)
    return bad(
      `the plan has ${changes.length} changes, over the limit of ${limits.planChangesMax}: commit some of them, then stage the rest`,
      {
        limit: limits.planChangesMax,
        size: changes.length
      }
    )
  const named = new Set<number>()
  const nameOf = (uid: number): string => members.find(member => member.uid === uid)?.name ?? `host ${uid}`
  let after = atTurn(members, undefined)
  for (const change of changes) {
    const why = whyNot(change, members)
    if (why !== undefined) return why
    for (const uid of namedIn(change)) {
      if (named.has(uid)) return bad(`${nameOf(uid)} is already in the plan: stage only one change for each host`)
      named.add(uid)
    }
    const newcomer = members.find(({ uid }) => uid === change.uid)
    const isNew = change.kind === 'join' || change.kind === 'replace'
    after = afterChange(
      change,
      isNew && newcomer !== undefined ? [...after.filter(({ uid }) => uid !== newcomer.uid), newcomer] : after
    )
    const left = ringMembers(after).length
    if (change.kind === 'leave' && left < hostsNeeded) return tooFewFault(nameOf(change.uid), left, hostsNeeded)
  }
  return undefined
}

function bad(detail: string, figures?: { readonly limit: number; readonly size: number }): Fault {
  return figures === undefined ? fault('bad_request', detail) : fault('bad_request', detail, figures)
}

function whyNot(change: StagedChange, members: readonly Member[]): Fault | undefined {
  const member = members.find(({ uid }) => uid === change.uid)
  if (member === undefined || isGone(member.state))
    return bad(
      `${member?.name ?? `host ${change.uid}`} is no longer a member, or has returned without its data: stage another change, or abort the plan`
    )
  switch (change.kind) {
    case 'join':
      return whyNotJoin(member)
    case 'leave':
      return whyNotLeave(member, members)
    case 'remove':
      return bad(`a removal cannot be staged: run carillon remove ${member.name}`)
    case 'weight':
      return whyNotWeigh(member, change.weight, members)
    default:
      return whyNotReplace(member, change.replaced, members)
  }
}

function whyNotJoin({ name, standing, isWaiting }: Member): Fault | undefined {
  if (standing !== 'joining') return bad(`${name} is already a member`)
  return isWaiting === true ? undefined : bad(`${name} is already joining`)
}

function whyNotLeave(member: Member, members: readonly Member[]): Fault | undefined {
  const { name, state } = member
  if (state === 'down') return bad(`${name} is down: restart it so that it can leave, or remove it (carillon remove ${name})`)
  return whyNotSteady(member, members)
}

function whyNotWeigh(member: Member, weight: number, members: readonly Member[]): Fault | undefined {
  const { name } = member
  if (!isWeight(weight)) return bad(`weight is ${weight}: use a number from ${limits.weightMin} to ${limits.weightMax}`)
  if (member.weight === weight) return bad(`${name} already has weight ${weight}`)
  return whyNotSteady(member, members)
}

export function whyNotReplace(member: Member, replaced: number, members: readonly Member[]): Fault | undefined {
  const old = members.find(({ uid }) => uid === replaced)
  if (old === undefined || isGone(old.state)) return bad('the host to be replaced is no longer a member')
  const { name } = member
  if (old === member || old.name === name)
    return bad(`${name} cannot replace itself: if it has lost its disk, start it again under the same name`)
  if (member.standing !== 'joining')
    return bad(`${name} is already a member: replace a host only with one that is waiting or joining`)
  if (members.some(other => other.name === name && other !== member && !isGone(other.state)))
    return bad(`${name} is already replacing an earlier host of the same name: choose another host`)
  if (member.dc !== old.dc || member.zone !== old.zone)
    return bad(
      `${name} is in zone ${member.zone} of ${member.dc}, but ${old.name} is in zone ${old.zone} of ${old.dc}: use a host in the same zone`
    )
  // It has begun by itself, because of its setting `replaces`.
  if (member.replaces === replaced) return undefined
  const why = whyNotSteady(old, members)
  if (why === undefined || old.state !== 'down' || beingRemoved(members).has(old.uid)) return why
  return bad(
    `${old.name} went down during another change: run carillon remove ${old.name}, then carillon join ${name} and carillon commit`
  )
}

/** A host can take only one change at a time, because the outcome of a change in progress is not known yet. */
function whyNotSteady(member: Member, members: readonly Member[]): Fault | undefined {
  const { name, uid, standing, removing, nextWeight, replaces } = member
  if (standing === 'joining') return bad(`${name} is still joining: wait until it is up`)
  if (standing !== 'up') return bad(`${name} is already leaving`)
  if (nextWeight !== undefined) return bad(`${name} is changing its weight: wait until that is done`)
  if (removing !== undefined) return bad(`${name} is carrying out the removal of a host: wait until that is done`)
  if (replaces !== undefined) return bad(`${name} has just replaced another host: wait until that host has been removed`)
  if (displacedOf(members).has(uid)) return bad(`${name} has been replaced by another host`)
  if (members.some(other => other.replaces === uid && other.standing === 'joining' && !isGone(other.state)))
    return bad(`${name} is being replaced by another host`)
  if (members.some(other => other.removing === uid && !isGone(other.state)))
    return bad(`${name} has been declared dead and is being removed: wait until that is done`)
  return undefined
}

/**
 * False if the change is done, or names a host that is gone, for example because it lost its disk. Such a change could never be
 * committed, and would block the others.
 */
export function isOpen(members: readonly Member[], change: StagedChange): boolean {
  const progress = progressOf(change, members)
  return progress !== 'done' && progress !== 'void'
}

/** Replaces host names by uids. If two hosts have the same name, the later one is meant. */
export function changeOf(members: readonly Member[], wanted: WantedChange): StagedChange | Fault {
  const uidOf = (name: string): number | undefined => memberNamed(members, name)?.uid
  const uid = uidOf(wanted.host)
  if (uid === undefined) return unknownHostFault(members, wanted.host)
  switch (wanted.kind) {
    case 'weight':
      return { kind: 'weight', uid, weight: wanted.weight }
    case 'replace': {
      // If the host died while it came back without its disk, its former self still has the place.
      const old =
        memberNamed(
          members.filter(row => row.standing !== 'joining' || row.state !== 'down'),
          wanted.replaced
        ) ?? memberNamed(members, wanted.replaced)
      if (old === undefined) return unknownHostFault(members, wanted.replaced)
      return { kind: 'replace', uid, replaced: old.uid, isDead: old.state === 'down' }
    }
    default:
      return { kind: wanted.kind, uid }
  }
}

function memberNamed(members: readonly Member[], name: string): Member | undefined {
  return members
    .filter(member => member.name === name && !isGone(member.state))
    .sort((a, b) => b.incarnation - a.incarnation || b.uid - a.uid)[0]
}

function unknownHostFault(members: readonly Member[], name: string): Fault {
  const known = members
    .filter(member => !isGone(member.state))
    .map(member => member.name)
    .sort()
  const named = JSON.stringify(name.slice(0, 64))
  return fault('not_found', `there is no host ${named} in this datacenter: the hosts are ${known.join(', ')}`)
}
