import { type Fault, fault } from '../../model/fault.ts'
import { countedIn, healAfterMsOf, type HealingVerdict, judgeHealing, postponementIn } from '../../model/moves/healing.ts'
import { removalCommandOf } from '../../model/moves/lost-hosts.ts'
import { type HealingTerms, isDoubted, isGone, type Member, ringMembers } from '../../model/membership/membership.ts'
import { planIn } from '../../model/moves/plan.ts'
import { knowsEpoch } from '../../model/moves/ring-change.ts'
import { dataBytesOf, isOutageOf, leavesTwo, type Outage, suitsTwo } from '../../model/moves/ring-of-two.ts'
import { otherDatacenters } from '../../model/ring/datacenter.ts'
import { wireOfHealingToTwo, wireOfJointJoinsAndHealing } from '../../model/wire-version.ts'
import { replicaCountsIn, writeQuorumsIn } from '../ring/bucket-table.ts'
import { hostsNeeded, postponedMsOf, takeRingEvent } from './gossip-changes.ts'
import type { HealingStatus } from './gossip-protocol.ts'
import { setSelf } from './gossip-rows.ts'
import {
  type GossipContext,
  type GossipState,
  type HealingCount,
  publishSoon,
  ringRowsOf,
  selfOf,
  speaks
} from './gossip-state.ts'

/* Counts for how long members are down, and carries out what `judgeHealing` decides. See docs/decisions/0055-healing.md. */

/** A round counts for at most this many periods. If it took longer, this host was paused, and has observed nothing. */
const roundPeriodsMax = 10
/** An abort postpones healing for this long, or for `healAfterMs` if that is longer. */
const abortedMsMin = 3_600_000

/** @param outage from this host's file */
export function healingAtStart(outage: Outage | undefined, context: GossipContext): HealingCount {
  return { countedMs: context.now(), downMs: new Map(), postponement: { id: 0, passedMs: 0 }, outage, isOutageSaved: true }
}

export function observeHealing({ healing }: GossipState, { metrics }: GossipContext): void {
  metrics.observe(
    'healing_due_seconds',
    'Time until the cluster continues without a host that is down; -1 if it will not',
    () => {
      const leftMs = healing.status?.leftMs
      return leftMs === undefined ? -1 : leftMs / 1_000
    }
  )
  metrics.observe('healing_blocked', '1 while a host is down, and the cluster cannot heal by itself', () =>
    Number(healing.status?.stands === 'blocked')
  )
}

/** How much of the time since the last round this host has observed. */
export function countableMs(sinceMs: number, context: GossipContext): number {
  return Math.min(context.now() - sinceMs, roundPeriodsMax * context.resources.gossip.periodMs)
}

/** Called in each round. */
export function healingRound(state: GossipState, context: GossipContext): void {
  const { healing } = state
  const passedMs = countableMs(healing.countedMs, context)
  healing.countedMs = context.now()
  if (!state.isSettled || isGone(selfOf(state, context).state)) return
  announceSetting(state, context)
  const counted = state.down.size === 0 || !isOnAnywhere(state) ? [] : countedIn(ringRowsOf(state))
  healing.downMs = new Map(counted.map(({ uid }) => [uid, (healing.downMs.get(uid) ?? -passedMs) + passedMs]))
  countPostponement(state, passedMs, context)
  followOutage(state, context)
  const verdict = verdictOf(state, context)
  const status = healingStatusOf(state, context, verdict)
  if (status?.host !== undefined && status.text !== healing.status?.text)
    context.log.warn({ member: status.host, leftMs: status.leftMs }, status.text)
  healing.status = status
  if (verdict?.stands !== 'waiting' || verdict.leftMs > 0 || verdict.keeper.uid !== state.uid) return
  context.metrics
    .counter('healing_started_total', 'Times that this host started to remove or replace a member that stayed down')
    .add()
  takeRingEvent(state, { kind: 'heal', subject: verdict.subject, change: verdict.change }, context)
}

function isOnAnywhere({ members }: GossipState): boolean {
  return members.members.some(({ healing }) => (healing?.afterMs ?? 0) > 0 || healing?.postponement !== undefined)
}

/**
 * Keeps the size of the data from when one of three owners fell silent, also across restarts. `healToTwo` counts growth from it.
 * This is done even if healing is off, since an operator may turn it on during the outage.
 */
function followOutage(state: GossipState, context: GossipContext): void {
  const { healing } = state
  const absent = healing.outage && state.members.get(healing.outage.uid)
  if (absent === undefined || !isOutageOf(absent, healing.outage)) {
    // An outage that is over may stay in the file, since it fits no later incarnation.
    healing.outage = newOutage(state)
    healing.isOutageSaved = false
  } else if (absent.state === 'down' && !healing.isOutageSaved) {
    healing.isOutageSaved = true
    state.file.changed('nothing')
    publishSoon(state, context)
  }
}

function newOutage(state: GossipState): Outage | undefined {
  if (state.suspected.size + state.down.size === 0) return undefined
  const owners = ringMembers(ringRowsOf(state))
  const absent = owners.find(owner => isDoubted(owner.state))
  const survivors = owners.filter(owner => !isDoubted(owner.state))
  if (absent === undefined || owners.length !== 3 || survivors.length !== 2) return undefined
  if (!survivors.every(survivor => hasMeasured(state, survivor))) return undefined
  return { uid: absent.uid, incarnation: absent.incarnation, dataBytes: dataBytesOf(survivors) }
}

/** Whether the row has the figures of a running host, not those of a file. A host asks for them before its threads get a ring. */
function hasMeasured({ uid, room, heard, epoch }: GossipState, member: Member): boolean {
  // Rows have no figures while a member runs a release that cannot heal.
  if (member.healing?.disk === undefined) return false
  if (member.uid === uid) return room.isMeasured
  return heard.get(member.uid)?.incarnation === member.incarnation && knowsEpoch(member, epoch)
}

function announceSetting(state: GossipState, context: GossipContext): void {
  const { healing, ...rest } = selfOf(state, context)
  const { healAfterMs: afterMs = 0, healToTwo = false, defaults } = context.resources
  const toTwo = healToTwo && speaks(state, wireOfHealingToTwo) ? true : undefined
  // The host that is taken out needs no `healToTwo`, and its writes are those at risk.
  const writeQuorum = !suitsTwo(defaults.w) && speaks(state, wireOfHealingToTwo) ? defaults.w : undefined
  // A member has gone back to an earlier release.
  if (healing !== undefined && !speaks(state, wireOfJointJoinsAndHealing)) setSelf(state, rest, context)
  else if (afterMs !== (healing?.afterMs ?? 0) || toTwo !== healing?.toTwo || writeQuorum !== healing?.writeQuorum)
    announce(state, { afterMs, toTwo, writeQuorum }, context)
}

/** Earlier releases would drop the terms from the row, and so never agree on its digest. */
export function announce(state: GossipState, terms: Partial<HealingTerms>, context: GossipContext): void {
  if (!speaks(state, wireOfJointJoinsAndHealing)) return
  const self = selfOf(state, context)
  setSelf(state, { ...self, healing: { afterMs: 0, ...self.healing, ...terms } }, context)
}

/** Each host counts from when it hears of a postponement. The first to reach its end says so, for hosts that restart. */
function countPostponement(state: GossipState, passedMs: number, context: GossipContext): void {
  const latest = isOnAnywhere(state) ? postponementIn(ringRowsOf(state)) : undefined
  if (latest === undefined || latest.ms === 0) return
  const { id } = latest
  const before = state.healing.postponement
  state.healing.postponement = { id, passedMs: before.id === id ? before.passedMs + passedMs : 0 }
  if (postponedMsOf(state) === 0) announce(state, { postponement: { id: id + 1, ms: 0 } }, context)
}

/** Holds healing back for `ms` from now, and so aborts its plan; 0 ends a postponement. @returns why that is refused */
export function postponeHealing(state: GossipState, ms: number, context: GossipContext): Fault | undefined {
  if (!speaks(state, wireOfJointJoinsAndHealing))
    return fault('bad_request', 'healing is not available while a host runs an earlier release: upgrade all hosts first')
  const id = (postponementIn(ringRowsOf(state))?.id ?? 0) + 1
  announce(state, { postponement: { id, ms } }, context)
  context.log.info({ ms }, ms === 0 ? 'healing is no longer postponed' : 'healing is postponed')
  return undefined
}

/** Keeps an aborted plan from coming straight back. */
export function postponeAfterAbort(state: GossipState, context: GossipContext): void {
  postponeHealing(state, Math.max(abortedMsMin, healAfterMsOf(ringRowsOf(state))), context)
}

function verdictOf(state: GossipState, { resources }: GossipContext): HealingVerdict | undefined {
  const {
    cluster,
    table,
    own: { promised },
    healing
  } = state
  if (state.down.size === 0 || cluster === undefined) return undefined
  if (!resources.healAfterMs && !isOnAnywhere(state)) return undefined
  const members = ringRowsOf(state)
  if (!speaks(state, wireOfJointJoinsAndHealing)) {
    const subject = members.find(member => member.state === 'down')
    return subject && { stands: 'blocked', subject, why: 'a member runs a release that does not support healing' }
  }
  return judgeHealing({
    members,
    shape: cluster,
    downMs: healing.downMs,
    postponedMs: postponedMsOf(state),
    replicaCounts: replicaCountsIn(table, cluster.replicas),
    writeQuorums: writeQuorumsIn(table),
    hasOtherDatacenters: otherDatacenters(state.members.members, state.dc).length > 0,
    promised,
    outage: healing.outage
  })
}

/** What operators are told. @returns undefined if there is nothing to heal, and no postponement */
export function healingStatusOf(
  state: GossipState,
  context: GossipContext,
  verdict = verdictOf(state, context)
): HealingStatus | undefined {
  const postponedMs = isOnAnywhere(state) ? Math.ceil(postponedMsOf(state)) : 0
  if (verdict === undefined)
    return postponedMs === 0 ? undefined : { stands: 'postponed', postponedMs, text: 'healing is postponed' }
  const { name: host } = verdict.subject
  if (verdict.stands === 'blocked') {
    const command = removalCommandOf(host, ringRowsOf(state), hostsNeeded(state))
    const text = `${host} is down, and will not be replaced or removed automatically: ${verdict.why}. Start it, replace it, or run ${command}`
    return { stands: 'blocked', host, postponedMs, text }
  }
  const { change } = verdict
  const members = ringRowsOf(state)
  const removal = leavesTwo(verdict.subject, members, hostsNeeded(state)) ? 'removed by healToTwo' : 'removed'
  const fate = change.kind === 'replace' ? `replaced by ${state.members.get(change.uid)?.name}` : removal
  if (verdict.stands === 'under way' && planIn(members)?.plan.isPaused === true)
    return {
      stands: 'blocked',
      host,
      postponedMs,
      text: 'the healing plan is paused: run carillon resume'
    }
  if (verdict.stands === 'under way')
    return { stands: 'under way', host, postponedMs, leftMs: 0, text: `${host} is down, and is being ${fate}` }
  const stands = postponedMs > 0 ? 'postponed' : 'waiting'
  // A successor usually begins by itself, long before healing would.
  const succession = change.kind === 'replace' ? state.members.get(change.uid)?.healing?.succession : undefined
  const bound = succession?.of === host && succession.stage === 'waiting' ? ' at the latest' : ''
  return { stands, host, postponedMs, leftMs: Math.ceil(verdict.leftMs), text: `${host} is down, and will be ${fate}${bound}` }
}
