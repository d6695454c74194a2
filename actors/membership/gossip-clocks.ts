import {
  betterReading,
  type ClockOffset,
  clockReading,
  isClockApart,
  offsetsFromOthers
} from '../../model/membership/clock-offset.ts'
import type { HostClockOffset } from './gossip-protocol.ts'
import { type GossipContext, type GossipState, type Heard, isLivingOther } from './gossip-state.ts'

/*
 * Last-write-wins buckets and TTLs depend on the hosts' wall clocks. Each reply to a probe includes the clock of the probed
 * host, so that an operator learns of one that is wrong. No decision about data is made here.
 */

/** How long to use the last reading of a host that is down. After that, this host's own clock may have been adjusted. */
const readingAgeMsMax = 600_000

const own: ClockOffset = Object.freeze({ offsetMs: 0, errorMs: 0 })

/** @param askedMs send time of the earliest request that this reply may answer */
export function readClock(state: GossipState, heard: Heard, theirMs: number, askedMs: number, context: GossipContext): void {
  const nowMs = context.now()
  heard.clock = betterReading(heard.clock, clockReading(theirMs, context.wallMs(), nowMs - askedMs, nowMs))
  const offset = ownOffset(state, context)
  const isApart = offset !== undefined && isClockApart(offset)
  if (isApart === state.isClockApart) return
  state.isClockApart = isApart
  if (!isApart) context.log.info({}, "this host's wall clock agrees with those of the other hosts again")
  else {
    const aheadMs = Math.round(offset.offsetMs)
    context.log.warn(
      { aheadMs },
      "this host's wall clock differs from those of the other hosts, which breaks last-write-wins and TTLs: synchronize it with NTP"
    )
  }
}

/**
 * Clock offsets of all living hosts with a known clock, this host first; empty if it is alone. Hosts that went down recently are
 * not listed, but their readings still count. Otherwise, with three hosts, a correct clock would be blamed as soon as the other
 * correct one is away.
 */
export function clocksOf(state: GossipState, context: GossipContext): readonly HostClockOffset[] {
  const uids = [context.resources.self.uid]
  const offsets = [own]
  const living = new Set(uids)
  for (const [uid, { clock }] of state.heard) {
    if (clock === undefined) continue
    if (isLivingOther(state, uid, context)) living.add(uid)
    else if (state.members.get(uid)?.state !== 'down' || context.now() - clock.atMs > readingAgeMsMax) continue
    uids.push(uid)
    offsets.push(clock)
  }
  if (living.size < 2) return []
  return offsetsFromOthers(offsets)
    .map((offset, index) => ({ uid: uids[index]!, ...offset }))
    .filter(({ uid }) => living.has(uid))
}

export function observeClock(state: GossipState, context: GossipContext): void {
  context.metrics.observe(
    'clock_offset_seconds',
    "How far this host's wall clock is ahead of the other hosts' clocks; negative if behind",
    () => (ownOffset(state, context)?.offsetMs ?? 0) / 1_000
  )
}

function ownOffset(state: GossipState, context: GossipContext): ClockOffset | undefined {
  return clocksOf(state, context)[0]
}
