import type { Ref } from '../../../bus/bus.ts'
import { assert, costlyAssertions } from '../../../model/assertion.ts'
import { counterSeen } from '../../../model/causal-context.ts'
import { type Ballot, noBallot } from '../../../model/consistent/ballot.ts'
import { type Held, heldIn, intentOf, mergeHeld, withValue } from '../../../model/consistent/held.ts'
import { neverWritten, shownSerialOf, timeOfSerial } from '../../../model/consistent/shown-value.ts'
import type { Fault } from '../../../model/fault.ts'
import { type Key, lockBucket } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { quorumOf } from '../../../model/quorum.ts'
import { emptySiblings, type Sibling, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { CorruptRecord } from '../../../storage/record-store.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import type { CoordinatorContext, CoordinatorState, Route } from '../coordinator-state.ts'
import { routeBy } from '../request-route.ts'
import { type DecidedRequest, hasExpired } from './decided-request.ts'
import {
  contentionTimeout,
  damaged,
  overtaken,
  promisedTooLate,
  ringChangeTimeout,
  tooFewVotes,
  tooLate
} from './decision-faults.ts'
import { DecisionPause, pauseEndMs } from './decision-pause.ts'
import { DecisionRequests } from './decision-requests.ts'
import { firstPhase, type Phase, stepAfter, type ValueFate, type VotingPhase } from './proposer-rules.ts'
import { SentValues } from './sent-values.ts'
import { UnflushedVote } from './unflushed-vote.ts'
import { type Proposer, VoteRound } from './vote-round.ts'

/** A write skips the stamp of a touch: see `stampOfWrite`. */
const serialsPerWriteMax = 2

const noRecord = new Uint8Array(0)

/**
 * Decides the outcome of a group of requests for one key, by a vote of the key's owners. One round trip is enough if this host
 * wrote the current value, if it is the sole owner, or if nothing changes. Otherwise this host first announces a higher round,
 * and learns what the owners hold. `firstPhase` and `stepAfter` choose each step, and this class takes it.
 * @see Rystsov, CASPaxos: Replicated State Machines without logs (2018)
 */
export class Decision implements Proposer {
  readonly #key: Key
  readonly #isLock: boolean
  readonly #firstRoute: Route
  /** Never empty during a vote or a pause, and always empty at the end. */
  readonly #requests: DecisionRequests
  /** The values in doubt. While there are any, a value is only sent after a promise, and none is confirmed. */
  readonly #sent = new SentValues()
  /** One round of votes is in flight in a `VotingPhase`, and none in the others. */
  #phase: Phase = 'starting'
  /** Number of attempts that have failed. */
  #attempts = 0
  /** The fault to report for requests whose deadline has passed. */
  #timeoutFault: Fault = tooLate

  /** Route and ring of the current attempt; for the ring, see `ServedRing.voting`. */
  #route: Route
  #ring = ''
  /** The record on this host's replica when the attempt began. */
  #basis: Uint8Array = noRecord
  /** What the next value replaces: `#basis`, or after an intent, only that intent and the owners' reports. */
  #known: Siblings = emptySiblings
  /** The highest round that this host has used, read or lost to. Never falls, and is never below the round of `#ballot`. */
  #round = 0

  /** The ballot that the owners vote on. */
  #ballot: Ballot = noBallot
  /** The intent or value with that ballot. A confirmation sends none. */
  #proposed: Uint8Array = noRecord
  /** Whether the last value had expired when it was sent. */
  #isProposedExpired = false

  constructor(requests: readonly DecidedRequest[], route: Route) {
    this.#key = requests[0]!.request.key
    assert(
      requests.every(({ request }) => request.key === this.#key),
      'a decision is about one key'
    )
    this.#isLock = route.bucket === lockBucket
    this.#requests = new DecisionRequests(requests, this.#sent, this.#isLock)
    this.#route = route
    this.#firstRoute = route
  }

  /** Starts an attempt with what this host's replica holds. Called for a new decision, and by its `DecisionPause`. */
  start(state: CoordinatorState, context: CoordinatorContext): void {
    assert(this.#phase === 'starting' || this.#phase === 'pausing', 'a decision makes one attempt at a time')
    this.#phase = 'starting'
    const requests = this.#requests
    requests.refuseDue(context.now(), this.#timeoutFault, state, context)
    if (state.ring!.view !== this.#route.view) this.#route = routeBy(state.ring!, state, this.#key)
    requests.forwardIfBypassed(this.#route, state, context)
    if (!requests.isEmpty) this.#readOwn(state, context)
    if (requests.isEmpty) return this.#end('failed', state, context)
    this.#ring = context.resources.shared.ring.voting
    this.#propose(heldIn(this.#known), state, context)
  }

  /** Called by the `VoteRound` in flight, for each owner. */
  messageOf(replyTo: Ref<VnodeReply>): VnodeMessage {
    const key = this.#key
    const ring = this.#ring
    const { round, vnode, counter } = this.#ballot
    if (this.#phase === 'confirming') return { kind: 'confirm', key, round, vnode, counter, ring, replyTo }
    const basis = this.#phase === 'writing-alone' ? this.#basis : undefined
    return { kind: 'vote', key, siblings: this.#proposed, basis, ring, replyTo }
  }

  /** Called by the `VoteRound` in flight, when it has ended. */
  counted(votes: VoteRound, state: CoordinatorState, context: CoordinatorContext): void {
    const phase = this.#phase
    const { result, isRefusedByStore } = votes
    assert(isVoting(phase) && result !== 'waiting', 'votes are counted once, at the end of their round')
    const hasNewId = phase === 'announcing' && context.resources.dots.vnode !== this.#ballot.vnode
    const { next, value } = stepAfter(phase, { result, isFirstAttempt: this.#attempts === 0, hasNewId, isRefusedByStore })
    if (result !== 'won') this.#noteRound(votes.heardOf)
    if (value !== undefined) this.#noteFate(value, votes, state, context)
    switch (next) {
      case 'announcing':
        return this.#announce(state, context)
      case 'writing':
        return this.#writeAsPromised(votes.records, state, context)
      case 'starting':
        this.#attempts++
        this.#phase = 'starting'
        return this.start(state, context)
      case 'pausing':
      case 'failed':
        return this.#giveUpAttempt(next, votes, state, context)
      case 'answered':
        assert(result === 'won', 'an answer rests on the votes of a majority')
        this.#requests.answer(votes.slots, state, context)
        return this.#end('answered', state, context)
    }
  }

  /** Reads this host's replica. If this host cannot decide the key, refuses or forwards all requests instead. */
  #readOwn(state: CoordinatorState, context: CoordinatorContext): void {
    const { set, partition } = this.#route
    const self = set.replicas[set.selfSlot]
    if (self?.isPresent !== true) return this.#requests.forwardAll(state, context)
    try {
      const record = context.resources.store.read(partition, this.#key)
      this.#known = record === undefined ? emptySiblings : decodeSiblings(record)
      this.#basis = record ?? noRecord
      // A record from a run that the directory has forgotten can cover the next dots. No owner could store those, so take a new id.
      const { dots } = context.resources
      if (counterSeen(this.#known.context, dots.vnode) > dots.counter) dots.discard()
    } catch (error) {
      if (!(error instanceof CorruptRecord)) throw error
      // The vnode will read it again, and have it repaired.
      const replyTo = context.replyRef<VnodeReply>(0)
      context.send(self.vnode, { kind: 'read', key: this.#key, replyTo }, limits.requestTimeoutMsDefault)
      this.#requests.refuseAll(damaged, state, context)
    }
  }

  /** Gathers the facts for `firstPhase`, and begins the first vote of an attempt. */
  #propose(held: Held, state: CoordinatorState, context: CoordinatorContext): void {
    const { value, ballot, isOpen } = held
    this.#noteRound(ballot.round)
    const hasValueInDoubt = this.#sent.isAny
    // The requests are not applied to a value that may be outdated: they will be applied to the owners' reports.
    const isApplied = !hasValueInDoubt && !isOpen
    const round = isApplied && this.#keepsLockRound(held, state, context) ? ballot.round : this.#nextRound(context)
    if (isApplied) this.#requests.applyTo(value, round, state, context)
    const isChange = isApplied && this.#requests.isChange
    const isLock = this.#isLock
    const isSoleOwner = this.#isSoleOwner
    // These three take a look-up, which is skipped if no row needs them.
    const isNewlyExpired = isApplied && this.#requests.isExpired && !state.decisions.expiries.has(this.#key, ballot)
    const wroteLast = (isChange || isNewlyExpired) && !isLock && this.#wroteLast(held, state, context)
    const isDiskSound = (isChange || isNewlyExpired) && isSoleOwner && this.#isDiskSound(context)
    switch (firstPhase({ hasValueInDoubt, isOpen, isChange, isNewlyExpired, wroteLast, isLock, isSoleOwner, isDiskSound })) {
      case 'confirming':
        return this.#ask('confirming', ballot, noRecord, state, context)
      case 'announcing':
        return this.#announce(state, context)
      case 'writing':
        return this.#write('writing', ballot.round, this.#requests.result, state, context)
      case 'writing-alone':
        return this.#write('writing-alone', round, this.#requests.result, state, context)
    }
  }

  #wroteLast({ value, ballot }: Held, state: CoordinatorState, context: CoordinatorContext): boolean {
    // Round 0 had no vote: this host deleted the key while the bucket had another type.
    if (value === undefined || ballot.round === 0) return false
    return state.decisions.settled.has(this.#key, value, this.#ring, context.resources.dots)
  }

  get #isSoleOwner(): boolean {
    return this.#route.set.replicas.length === 1 && this.#route.view.others === undefined
  }

  #isDiskSound({ resources: { dots, store } }: CoordinatorContext): boolean {
    return dots.hasNoGaps && store.isSettled(this.#route.partition, this.#key)
  }

  /**
   * A sole owner can change a lock several times in a millisecond, and new rounds would then carry its fences ahead of the clock.
   * So it continues its own round until the clock has passed it, or the serials could reach those of the next round.
   */
  #keepsLockRound(held: Held, state: CoordinatorState, context: CoordinatorContext): boolean {
    const { value, ballot } = held
    return (
      this.#isLock &&
      value !== undefined &&
      this.#attempts === 0 &&
      ballot.round >= Math.floor(context.wallMs()) &&
      timeOfSerial(shownSerialOf(value) + serialsPerWriteMax * this.#requests.waiting.length) === ballot.round &&
      this.#isSoleOwner &&
      this.#isDiskSound(context) &&
      this.#wroteLast(held, state, context)
    )
  }

  #noteRound(round: number): void {
    this.#round = Math.max(this.#round, round)
  }

  #nextRound(context: CoordinatorContext): number {
    // The rounds of locks follow the clock, so that fences also rise in a cluster that replaces this one.
    // So do all rounds once a datacenter is removed: its last value may be on one owner only, and must not outrank a new one.
    const followsClock = this.#isLock || this.#route.view.gone !== undefined
    return Math.max(this.#round + 1, followsClock ? Math.floor(context.wallMs()) : 0)
  }

  /** Asks a majority of the owners to promise to ignore lower rounds, and to report what they hold. */
  #announce(state: CoordinatorState, context: CoordinatorContext): void {
    const { dots } = context.resources
    const ballot = { round: this.#nextRound(context), vnode: dots.vnode, counter: dots.next() }
    if (costlyAssertions.areOn)
      assert(ballot.round > heldIn(this.#known).ballot.round, 'an intent outranks all that its host knows')
    // "A purge during a request": what this host has read counts no more, since it may be deleted and purged meanwhile.
    this.#known = intentOf(ballot.round, ballot)
    this.#ask('announcing', ballot, encodeSiblings(this.#known), state, context)
  }

  /** Continues after a majority has promised the round, and reported what it holds. */
  #writeAsPromised(records: readonly Siblings[], state: CoordinatorState, context: CoordinatorContext): void {
    const requests = this.#requests
    const { round } = this.#ballot
    this.#known = records.reduce(mergeHeld, this.#known)
    const present = heldIn(this.#known).value
    const effects = this.#sent.effectsWith(present)
    if (effects !== undefined) {
      // An earlier attempt may have won a majority after all, so it only has to be completed.
      requests.restore(effects)
      return this.#write('writing', round, present, state, context)
    }
    if (!this.#sent.wereIgnored(present, records)) {
      // Another host has written since, perhaps on top of the value that this host sent.
      requests.refuseSent(overtaken, state, context)
      this.#sent.forget()
    }
    // The reports may have been read long after the deadline, and then have values that were written since.
    requests.refuseDue(context.now(), promisedTooLate, state, context)
    if (requests.isEmpty) return this.#end('failed', state, context)
    requests.applyTo(present, round, state, context)
    this.#write('writing', round, requests.result, state, context)
  }

  /** Sends the result of the requests. If they change nothing, that is the same value again, so that a majority has it. */
  #write(
    phase: 'writing' | 'writing-alone',
    round: number,
    after: Sibling | undefined,
    state: CoordinatorState,
    context: CoordinatorContext
  ): void {
    const { dots } = context.resources
    assert(round > 0, 'round 0 is left to values without a vote')
    assert(phase === 'writing' || this.#isSoleOwner, 'only a sole owner begins a round without an intent')
    if (costlyAssertions.areOn) assert(round >= heldIn(this.#known).ballot.round, 'a value replaces none of a higher round')
    state.decisions.settled.begin(this.#ring, dots)
    const { vnode } = dots
    const counter = dots.next()
    const { value, contentType, modifiedMs, expiresMs, tombstone } =
      after ?? neverWritten(this.#isLock ? round : context.wallMs())
    this.#isProposedExpired = expiresMs !== 0 && hasExpired(after, context.wallMs())
    const version = { vnode, counter, value, contentType, modifiedMs, expiresMs, tombstone }
    const record = encodeSiblings(withValue(this.#known, round, version, dots.hasNoGaps))
    this.#ask(phase, { round, vnode, counter }, record, state, context)
  }

  /** Enters a voting phase. The votes may be counted before this returns. */
  #ask(phase: VotingPhase, ballot: Ballot, proposed: Uint8Array, state: CoordinatorState, context: CoordinatorContext): void {
    const { waiting, parts } = this.#requests
    const isPromised = this.#phase === 'announcing'
    assert(waiting.length > 0, 'the owners vote only while a request waits')
    assert(!this.#sent.isAny || phase === 'announcing' || isPromised, 'a value in doubt is only followed by an intent')
    this.#phase = phase
    this.#ballot = ballot
    this.#proposed = proposed
    this.#noteRound(ballot.round)
    const { set } = this.#route
    let needed = quorumOf(set.present)
    let deadlineMs = Number.POSITIVE_INFINITY
    for (const request of waiting) {
      needed = Math.max(needed, request.needed)
      deadlineMs = Math.min(deadlineMs, request.deadlineMs)
    }
    const step = phase === 'confirming' || phase === 'announcing' ? 'read' : 'write'
    const votes = new VoteRound({
      id: state.nextOperation++,
      set,
      needed: Math.min(needed, set.present),
      startedMs: context.now(),
      deadlineMs,
      trace: waiting[0]!.progress.trace,
      isMovable: step === 'read' && !this.#sent.isAny,
      proposer: this
    })
    parts.push({ step, slots: votes.slots })
    votes.start(state, context)
  }

  #noteFate(fate: ValueFate, { id, slots }: VoteRound, state: CoordinatorState, context: CoordinatorContext): void {
    const { partition } = this.#route
    state.decisions.settled.counted(this.#key, fate === 'chosen' && slots.is(slots.ownSlot, 'answered'), context.resources.dots)
    if (fate === 'chosen') {
      state.decisions.expiries.chosen(this.#key, this.#ballot, this.#isProposedExpired)
      // This host's replica noted the value as owed when it voted.
      state.senders.send(this.#key, partition, this.#proposed, undefined, context)
    }
    if (fate === 'unflushed') new UnflushedVote(id, partition, this.#key).start(state, context)
    if (fate === 'unflushed' || fate === 'in-doubt') this.#sent.add(this.#ballot, this.#requests.effects, this.#known)
  }

  /** Refuses the requests that get no further attempt, and pauses for the others. */
  #giveUpAttempt(next: 'pausing' | 'failed', votes: VoteRound, state: CoordinatorState, context: CoordinatorContext): void {
    const { result, hasAbstained } = votes
    const untilMs = pauseEndMs(this.#attempts++, context)
    if (result === 'outvoted') this.#timeoutFault = hasAbstained ? ringChangeTimeout : contentionTimeout
    const why = result === 'outvoted' ? this.#timeoutFault : tooFewVotes(votes, this.#route.set)
    if (next === 'failed') this.#requests.refuseAll(why, state, context)
    else this.#requests.refuseDue(untilMs, why, state, context)
    if (this.#requests.isEmpty) return this.#end('failed', state, context)
    this.#phase = 'pausing'
    new DecisionPause(state.nextOperation++, untilMs, this).start(state, context)
  }

  /** The requests that have waited for the key are next. */
  #end(phase: 'answered' | 'failed', state: CoordinatorState, context: CoordinatorContext): void {
    assert(this.#requests.isEmpty, 'a decision leaves no request without an answer')
    this.#phase = phase
    const waiting = state.decisions.next(this.#key)
    if (waiting.length > 0) new Decision(waiting, this.#firstRoute).start(state, context)
  }
}

function isVoting(phase: Phase): phase is VotingPhase {
  return phase === 'confirming' || phase === 'announcing' || phase === 'writing' || phase === 'writing-alone'
}
