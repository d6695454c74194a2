import { hostOf, type ThreadAddress } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import { isDoubted, isGone, successorOf } from '../../model/membership/membership.ts'
import { distanceMs } from '../../model/ring/datacenter.ts'
import type { TimerId } from '../../runtime/actor.ts'
import { readClock } from './gossip-clocks.ts'
import { type Gossip, gossipAgentOf, type SwimMessage } from './gossip-protocol.ts'
import { suspect } from './gossip-rows.ts'
import {
  gistOf,
  type GossipContext,
  type GossipState,
  isDirect,
  isLivingOther,
  type Probe,
  publishSoon,
  selfOf
} from './gossip-state.ts'

/** Number of other hosts that are asked to probe a member that did not reply. */
const relaysMax = 3
/** Extra probes per round, for members that others doubt. */
const doubtsPerRound = 8
/** Extra probes per round, for members that only other hosts can reach. */
const cutOffPerRound = 4
/** Every this many rounds, one of the members that are down is probed, because it may be back. */
const roundsPerKnock = 2

/**
 * Sends this round's probes. They go to the next member in turn, to one that may be back, to some that only others reach, and to
 * those in doubt.
 */
export function probeRound(state: GossipState, round: number, context: GossipContext): void {
  if (isGone(selfOf(state, context).state)) return
  const turn = state.order.next(
    uid => isLivingOther(state, uid, context),
    uid => !isGone(state.members.get(uid)?.state ?? 'removed'),
    () => context.random()
  )
  if (turn !== undefined) probe(state, turn, undefined, context)
  if (round % roundsPerKnock === 0) probeDownMember(state, context)
  probeCutOff(state, context)
  probeDoubts(state, context)
}

function probeDownMember(state: GossipState, context: GossipContext): void {
  const steps = Math.floor(context.random() * state.down.size)
  let at = 0
  for (const uid of state.down) {
    if (at++ < steps) continue
    const member = state.members.get(uid)
    // If another host has taken the name, messages would reach that one.
    if (member !== undefined && successorOf(member, state.members.members) === undefined) probe(state, uid, undefined, context)
    return
  }
}

/**
 * Checks whether members that could not be reached directly are reachable again, a few per round and without help from others.
 * Repair waits for this.
 */
function probeCutOff(state: GossipState, context: GossipContext): void {
  for (const uid of [...state.cutOff].slice(0, cutOffPerRound)) {
    // Moves the member to the end, for the next round.
    state.cutOff.delete(uid)
    if (isDirect(state.heard.get(uid)) || !isLivingOther(state, uid, context)) continue
    state.cutOff.add(uid)
    probe(state, uid, undefined, context, true)
  }
}

/**
 * Probes members at once if others say something about them that contradicts what this host knows. Limited to a few per round.
 */
export function probeDoubts(state: GossipState, context: GossipContext): void {
  let left = doubtsPerRound
  for (const uid of state.doubts) {
    if (left-- === 0) return
    state.doubts.delete(uid)
    const member = state.members.get(uid)
    if (member === undefined || isGone(member.state) || member.name === context.host) continue
    probe(state, uid, undefined, context)
  }
}

/**
 * @param origin the host that asked for this probe, if any
 * @param isKnock if true, a missing reply proves nothing, and no other host is asked to help
 */
function probe(
  state: GossipState,
  uid: number,
  origin: Gossip<'gossip-relay'>['replyTo'] | undefined,
  context: GossipContext,
  isKnock = state.members.get(uid)?.state === 'down'
): void {
  const member = state.members.get(uid)
  if (member === undefined || state.probes.size >= limits.gossipProbesMax) return
  if (origin === undefined) {
    for (const other of state.probes.values()) if (other.uid === uid && other.origin === undefined) return
  }
  const sequence = state.nextSequence++
  const timers: TimerId[] = []
  state.probes.set(sequence, {
    timers,
    uid,
    name: member.name,
    origin,
    startedMs: context.now(),
    isKnock,
    relays: 0,
    nacks: 0,
    isUnheard: false
  })
  ask(state, sequence, uid, member.name, context)
  const { periodMs, probeTimeoutMs } = context.resources.gossip
  const farMs = distanceMs(state.dc, member.dc)
  // If the probe is for another host, it must report in time, whatever this host's own health.
  if (origin === undefined && !isKnock)
    timers.push(context.after(state.health.scale(probeTimeoutMs) + farMs, { kind: 'probe-late', sequence }))
  const overMs = origin === undefined ? state.health.scale(periodMs) * 0.95 + 2 * farMs : probeTimeoutMs + farMs
  timers.push(context.after(overMs, { kind: 'probe-over', sequence }))
}

/** Includes a suspicion in the probe, so that the member learns of it at once and can refute it. */
function ask(state: GossipState, sequence: number, uid: number, name: string, context: GossipContext): void {
  context.signal(gossipAgentOf(name), {
    kind: 'gossip-probe',
    gist: isDoubted(state.members.get(uid)?.state) ? gistOf(state, context, uid) : gistOf(state, context),
    target: uid,
    replyTo: context.replyRef<SwimMessage>(sequence)
  })
}

/** There is no reply yet. Asks other hosts to probe the member, and probes it once more, because messages may be lost. */
export function probeLate(state: GossipState, sequence: number, context: GossipContext): void {
  const probe = state.probes.get(sequence)
  if (probe === undefined || probe.relays > 0) return
  const asked = new Set<number>([probe.uid])
  for (let tries = 0; tries < 4 * relaysMax && probe.relays < relaysMax; tries++) {
    const uid = state.order.any(context.random())
    if (uid === undefined || asked.has(uid)) continue
    asked.add(uid)
    const member = state.members.get(uid)
    if (member === undefined || (member.state !== 'up' && member.state !== 'leaving' && member.state !== 'joining')) continue
    probe.relays++
    context.signal(gossipAgentOf(member.name), {
      kind: 'gossip-relay',
      gist: gistOf(state, context),
      target: probe.uid,
      name: probe.name,
      replyTo: context.replyRef<SwimMessage>(sequence)
    })
  }
  if (!probe.isUnheard) ask(state, sequence, probe.uid, probe.name, context)
  settle(state, sequence, probe, context)
}

/** Another host has asked for a probe. */
export function takeRelay(state: GossipState, message: Gossip<'gossip-relay'>, context: GossipContext): void {
  const member = state.members.get(message.target)
  if (member === undefined || member.name !== message.name || isGone(member.state)) return
  probe(state, message.target, message.replyTo, context)
}

export function takeProbe(state: GossipState, message: Gossip<'gossip-probe'>, context: GossipContext): void {
  const { uid } = context.resources.self
  // The probe was meant for an earlier host with this name.
  if (message.target !== uid || isGone(selfOf(state, context).state)) return
  // If the sender is suspected, tell it.
  const asker = state.members.get(message.gist.uid)
  const gist = isDoubted(asker?.state) ? gistOf(state, context, uid, message.gist.uid) : gistOf(state, context, uid)
  context.signal(message.replyTo, { kind: 'gossip-ack', gist, target: uid, wallMs: Math.max(0, Math.floor(context.wallMs())) })
}

export function takeAck(state: GossipState, { gist, target, wallMs }: Gossip<'gossip-ack'>, context: GossipContext): void {
  const sequence = context.correlation
  const probe = state.probes.get(sequence)
  if (probe === undefined || probe.uid !== target) return
  state.probes.delete(sequence)
  for (const timer of probe.timers) context.cancel(timer)
  if (probe.origin !== undefined) {
    context.signal(probe.origin, { kind: 'gossip-ack', gist: gistOf(state, context, target), target })
    return
  }
  const wasDirect = gist.uid === target
  ;(wasDirect ? state.figures.answeredDirectly : state.figures.answeredByRelay).add()
  state.health.add(-1)
  const heard = state.heard.get(target)
  if (heard === undefined) return
  if (wasDirect && wallMs !== undefined) readClock(state, heard, wallMs, probe.startedMs, context)
  if (wasDirect && state.members.get(target)?.dc === state.dc)
    state.network.measured(target, context.now() - probe.startedMs, context.now())
  const before = isDirect(heard)
  heard.misses = wasDirect ? 0 : Math.min(heard.misses + 1, 100)
  if (!wasDirect) {
    heard.atMs = context.now()
    // Check again soon whether the direct connection is broken.
    if (before) state.doubts.add(target)
  }
  if (isDirect(heard) === before) return
  heard.reachedSinceMs = context.now()
  if (before) state.cutOff.add(target)
  state.isViewStale = true
  publishSoon(state, context)
  const member = probe.name
  if (before) context.log.warn({ member }, 'a host is alive, but this one cannot reach it directly')
  else context.log.info({ member }, 'a host can be reached directly again')
}

export function takeNack(state: GossipState, context: GossipContext): void {
  const probe = state.probes.get(context.correlation)
  if (probe === undefined) return
  probe.nacks++
  settle(state, context.correlation, probe, context)
}

/** The bus reports that no actor is listening there, or that the agent is restarting. This only saves waiting for the timeout. */
export function unheard(state: GossipState, thread: ThreadAddress, context: GossipContext): void {
  const host = hostOf(thread)
  for (const [sequence, probe] of state.probes) if (probe.name === host) noAnswer(state, sequence, context)
}

export function noAnswer(state: GossipState, sequence: number, context: GossipContext): void {
  const probe = state.probes.get(sequence)
  if (probe === undefined) return
  probe.isUnheard = true
  if (probe.origin !== undefined) return endProbe(state, sequence, probe, context)
  if (probe.isKnock) state.probes.delete(sequence)
  else if (probe.relays === 0) probeLate(state, sequence, context)
  else settle(state, sequence, probe, context)
}

/** Ends the probe early if the bus found no receiver and none of the other hosts got a reply either. */
function settle(state: GossipState, sequence: number, probe: Probe, context: GossipContext): void {
  if (probe.isUnheard && probe.relays > 0 && probe.nacks >= probe.relays) endProbe(state, sequence, probe, context)
}

export function probeOver(state: GossipState, sequence: number, context: GossipContext): void {
  const probe = state.probes.get(sequence)
  if (probe !== undefined) endProbe(state, sequence, probe, context)
}

function endProbe(state: GossipState, sequence: number, probe: Probe, context: GossipContext): void {
  state.probes.delete(sequence)
  if (probe.origin !== undefined) {
    context.signal(probe.origin, { kind: 'gossip-nack', gist: gistOf(state, context), target: probe.uid })
    return
  }
  if (probe.isKnock) return
  // If the helpers did not even report a failure, the problem may be on this host.
  if (probe.relays > 0) state.health.add(probe.relays - probe.nacks)
  const heard = state.heard.get(probe.uid)
  if (heard !== undefined && heard.atMs >= probe.startedMs) {
    state.figures.unclear.add()
    return
  }
  state.figures.failed.add()
  suspect(state, probe.uid, context.resources.self.uid, context)
}

/** This thread was blocked, so probes that ran in the meantime prove nothing. */
export function forgetProbes(state: GossipState): void {
  for (const [sequence, probe] of state.probes) {
    if (probe.origin !== undefined || probe.isKnock) continue
    state.probes.delete(sequence)
    state.figures.unclear.add()
  }
}
