import { type DiskSize, diskSizeOf, levelOf } from '../../model/load/high-water.ts'
import type { DiskFacts } from '../../model/machine-facts.ts'
import { type DiskUse, isGone, type Member, ringMembers, type RoomHold } from '../../model/membership/membership.ts'
import { needsSeat } from '../../model/moves/joint-join.ts'
import { planIn } from '../../model/moves/plan.ts'
import { isUnfounded } from '../../model/moves/readiness.ts'
import { diskOf, obstacleToJoin } from '../../model/moves/room.ts'
import { wireOfCheckedChanges } from '../../model/wire-version.ts'
import { takeRingEvent } from './gossip-changes.ts'
import { announce } from './gossip-healing.ts'
import { type GossipContext, type GossipState, type JoinAttempt, ringRowsOf, selfOf, speaks } from './gossip-state.ts'
import { askForMachine } from './host-protocol.ts'

/* Keeps the figures of this host's disk in its row, and holds its join back while they leave no room. */

/** Time between two measurements. A newcomer measures in every round, since its disk fills quickly. */
const diskPeriodMs = 2_000
/** A lone host has no change to check. Only a restore reads its figures, for the mark. */
const lonePeriodMs = 60_000
/** Each announcement makes all hosts compare their rows. So figures have to change by this share of the scarcest room. */
const stepShareOfRoom = 0.02
/** The smallest such step, as a share of this host's disk or of its data, whichever gives less. */
const stepShareMin = 0.005
/** Even if all disks are ample, the data is announced after it has changed by this share, and by this much: a newcomer's may not be. */
const dataStep = Object.freeze({ share: 0.05, bytesMin: 4 * 2 ** 20 })
/** A newcomer whose disk ran full tries again once it has this many times the space. */
const retryFactor = 1.1

/** Called in each round. */
export function measureDisk(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  if (!state.isSettled || isGone(self.state)) return
  const disk = self.healing?.disk
  // A member has gone back to a release that would drop these figures from the row, and so never agree on its digest.
  if (disk?.size !== undefined && !speaks(state, wireOfCheckedChanges))
    announce(state, { disk: { dataBytes: disk.dataBytes, roomBytes: disk.roomBytes } }, context)
  const periodMs = self.standing === 'joining' && self.isWaiting !== true ? 0 : state.present < 2 ? lonePeriodMs : diskPeriodMs
  if (
    context.resources.diskHighWater === undefined ||
    context.now() < state.room.askedMs + (disk === undefined ? Math.min(periodMs, diskPeriodMs) : periodMs)
  )
    return
  state.room.askedMs = context.now()
  askForMachine(state.nextSequence++, diskPeriodMs, context)
}

/** A newcomer begins to fetch as soon as it knows the members. If they have data, its estimate must not wait for a round. */
export function measureDiskFirst(state: GossipState, context: GossipContext): void {
  if (state.room.askedMs !== Number.NEGATIVE_INFINITY) return
  if (ringRowsOf(state).some(({ healing }) => (healing?.disk?.dataBytes ?? 0) > 0)) measureDisk(state, context)
}

export function takeDisk(state: GossipState, facts: DiskFacts, context: GossipContext): void {
  const self = selfOf(state, context)
  if (facts.bytes === 0 || isGone(self.state)) return
  const measured = diskSizeOf(facts, context.resources.diskHighWater ?? 0)
  // Data that is set aside gives way only as the disk fills, so it must not keep a join from beginning.
  const size = { ...measured, freeBytes: Math.min(measured.bytes, measured.freeBytes + (facts.set_aside_bytes ?? 0)) }
  const ownBytes = Math.max(0, (facts.data_bytes ?? 0) - (facts.data_free_bytes ?? 0))
  const dataBytes = facts.table_bytes ?? ownBytes
  const before = self.healing?.disk
  const disk: DiskUse = {
    dataBytes,
    roomBytes: Math.max(0, size.freeBytes - size.keptBytes),
    ...(speaks(state, wireOfCheckedChanges) && { size, hold: before?.hold })
  }
  if (before === undefined || differs(state, before, disk, size)) announce(state, { disk }, context)
  state.room.isMeasured = true
  if (disk.size !== undefined) judgeJoin(state, size, size.freeBytes + ownBytes, context)
}

function differs(state: GossipState, a: DiskUse, b: DiskUse, { bytes }: DiskSize): boolean {
  if ((a.size && levelOf(a.size)) !== (b.size && levelOf(b.size))) return true
  const rooms = ringRowsOf(state).flatMap(({ state, healing }) => (isGone(state) ? [] : (healing?.disk?.roomBytes ?? [])))
  const stepBytes = Math.max(stepShareOfRoom * Math.min(...rooms), stepShareMin * Math.min(bytes, b.dataBytes))
  const dataStepBytes = Math.max(dataStep.share * b.dataBytes, Math.min(dataStep.bytesMin, stepShareMin * bytes))
  return (
    Math.abs(a.dataBytes - b.dataBytes) > Math.min(stepBytes, dataStepBytes) || Math.abs(a.roomBytes - b.roomBytes) > stepBytes
  )
}

/**
 * Writes need a quorum of the future owners too, so a newcomer without room has to stay out of the join. A host that takes over a
 * place is needed there, and is only one owner of each partition. It waits in its transfer instead, and so does a founder.
 * @param spaceBytes what the disk can hold of this host's data
 */
function judgeJoin(state: GossipState, size: DiskSize, spaceBytes: number, context: GossipContext): void {
  const self = selfOf(state, context)
  const members = ringRowsOf(state)
  const held = self.healing?.disk?.hold
  const isJoining = needsSeat(self, members) && self.isWaiting !== true
  if (!isJoining && held === undefined) return
  const plan = planOfJoin(self, members)
  const { room } = state
  const attempt = { spaceBytes, plan, hosts: state.present }
  if (isJoining && levelOf(size) === 'exhausted') room.overflow = attempt
  else if (room.overflow !== undefined && isWorthRetrying(room.overflow, attempt)) room.overflow = undefined
  // An aborted plan leaves its newcomers waiting like spares.
  const isWanted = needsSeat(self, members) && (isJoining || plan !== 0 || held?.plan === 0)
  const uid = isWanted && !isUnfounded(state.members.members, state.dc) ? hostWithoutRoom(state, self, plan) : undefined
  const hold: RoomHold | undefined = uid === undefined ? undefined : { uid, plan }
  if (hold?.uid === held?.uid && hold?.plan === held?.plan && !(isJoining && hold !== undefined)) return
  if (hold !== undefined && isJoining)
    context.metrics.counter('joins_held_for_room_total', 'Times that this host withdrew from a join for lack of disk space').add()
  takeRingEvent(state, { kind: 'room', hold, resumes: isWanted && plan === 0 }, context)
}

function isWorthRetrying(failed: JoinAttempt, now: JoinAttempt): boolean {
  return now.plan !== failed.plan || now.hosts > failed.hosts || now.spaceBytes > retryFactor * failed.spaceBytes
}

/** The id of the committed plan that lets this host join; 0 if there is none. */
function planOfJoin({ uid }: Member, members: readonly Member[]): number {
  const plan = planIn(members)?.plan
  return plan?.isCommitted === true && plan.changes.some(change => change.uid === uid) ? plan.id : 0
}

/**
 * The estimate decides once for each attempt, because it would count twice what the owners fetch meanwhile. It does not apply to a
 * plan, which had it at its commit or overrode it.
 */
function hostWithoutRoom(state: GossipState, self: Member, plan: number): number | undefined {
  if (state.room.overflow !== undefined) {
    state.room.isEstimated = false
    return self.uid
  }
  const members = ringRowsOf(state).filter(member => !isGone(member.state))
  if (plan !== 0 || state.cluster === undefined || state.room.isEstimated) return undefined
  const wantsToJoin = ({ state, isWaiting, healing }: Member): boolean =>
    state === 'joining' && (isWaiting !== true || healing?.disk?.hold !== undefined)
  const newcomers = members.filter(each => each === self || (needsSeat(each, members) && wantsToJoin(each)))
  const obstacle = hasAmpleRoom(members) ? undefined : obstacleToJoin(self, newcomers, ringRowsOf(state), state.cluster)
  state.room.isEstimated =
    obstacle === undefined && ringMembers(members).every(owner => owner.state === 'down' || diskOf(owner) !== undefined)
  return obstacle && members.find(member => member.name === obstacle.host && diskOf(member) === obstacle.disk)?.uid
}

/** Whether each disk could take the data of all. That saves computing rings, which is slow in a large cluster. */
function hasAmpleRoom(members: readonly Member[]): boolean {
  const disks = members.flatMap(({ healing }) => healing?.disk ?? [])
  const allBytes = disks.reduce((sum, { dataBytes }) => sum + dataBytes, 0)
  return disks.every(({ roomBytes }) => roomBytes >= allBytes)
}
