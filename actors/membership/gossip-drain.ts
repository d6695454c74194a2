import { refTo, addressOf, type Ref, threadAddressOf } from '../../bus/bus.ts'
import { isGone } from '../../model/membership/membership.ts'
import { haveAllSeen } from '../../model/moves/readiness.ts'
import { membershipEpoch } from '../../model/moves/ring-change.ts'
import type { CoordinatorMessage, HintsListed } from '../coordinator/coordinator-protocol.ts'
import { takeRingEvent } from './gossip-changes.ts'
import { shutDown } from './gossip-identity.ts'
import { gossipAgentOf } from './gossip-protocol.ts'
import { gistOf, type GossipContext, type GossipState, isLivingOther, ringRowsOf, selfOf } from './gossip-state.ts'

/** A thread that has not replied within this time is asked again. */
const answerMs = 5_000
/** Number of hosts that are told in one round that this host has left. */
const farewellsPerRound = 16
/** After this many rounds, hosts that could not be reached are left to hear of it from others. */
const farewellRoundsMax = 20

/**
 * Lets a host that no longer owns anything leave. All others must use the ring without it, so that it gets no more data, and its
 * threads must have no hints left, and no write that may leave one. Called in each round.
 */
export function drain(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  if (self.standing !== 'drained' || self.state !== 'leaving' || !state.isSettled) return
  const members = ringRowsOf(state)
  const epoch = membershipEpoch(members)
  const { drain } = state
  if (!haveAllSeen(members)) {
    drain.epoch = ''
    return
  }
  const haveAllReplied = drain.epoch === epoch && drain.unheard.size === 0
  if (haveAllReplied && drain.hints === 0) return takeRingEvent(state, { kind: 'handed-over' }, context)
  if (!haveAllReplied && drain.epoch === epoch && context.now() < drain.untilMs) return
  drain.epoch = epoch
  drain.untilMs = context.now() + answerMs
  drain.unheard.clear()
  drain.hints = 0
  for (let thread = 0; thread < self.threads; thread++) {
    const sequence = state.nextSequence++
    drain.unheard.add(sequence)
    const to: Ref<CoordinatorMessage> = refTo(addressOf(threadAddressOf(context.host, `data-${thread}`), 'coordinator'))
    context.send(to, { kind: 'list-hints', replyTo: context.replyRef<HintsListed>(sequence) }, answerMs)
  }
}

export function takeHints({ drain }: GossipState, { hints, owed = 0, isSettling }: HintsListed, context: GossipContext): void {
  if (drain.unheard.delete(context.correlation)) drain.hints += hints.length + owed + (isSettling === true ? 1 : 0)
}

/**
 * Announces that this host has left; each host that learns of it sends a confirmation. Once all have confirmed, this host can
 * stop. A removed host stops at once.
 */
export function sayFarewell(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  // If it kept running, it and other removed hosts could acknowledge writes that no member ever receives.
  if (self.state === 'removed') return shutDown(state, context)
  if (self.state !== 'left') return
  // Until one host has confirmed, those that seem down are told too: this host may be the one that is cut off.
  const unaware = state.members.members.filter(member =>
    state.farewells.size === 0
      ? !isGone(member.state)
      : isLivingOther(state, member.uid, context) && !state.farewells.has(member.uid)
  )
  if (unaware.length === 0 || (state.farewells.size > 0 && ++state.farewellRounds >= farewellRoundsMax))
    return shutDown(state, context)
  const start = Math.floor(context.random() * unaware.length)
  for (let step = 0; step < Math.min(farewellsPerRound, unaware.length); step++) {
    const { name } = unaware[(start + step) % unaware.length]!
    context.signal(gossipAgentOf(name), { kind: 'gossip-news', gist: gistOf(state, context, self.uid) })
  }
}
