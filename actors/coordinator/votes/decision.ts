import type { Ref } from '../../../bus/bus.ts'
import { assert, costlyAssertions } from '../../../model/assertion.ts'
import { backoffMs } from '../../../model/backoff.ts'
import { type Held, heldIn, intentOf, mergeHeld, withValue } from '../../../model/consistent/held.ts'
import { neverWritten, shownStampOf, timeOfStamp } from '../../../model/consistent/shown-value.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { type Key, lockBucket } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { quorumOf } from '../../../model/quorum.ts'
import { emptySiblings, type Sibling, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { CorruptRecord } from '../../../storage/record-store.ts'
import { gossipAgentOf } from '../../membership/gossip-protocol.ts'
import type { ReplicaSet } from '../../ring/ring-index.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import {
  type CoordinatorContext,
  type CoordinatorState,
  type Route,
  begin,
  end,
  noteAnswer,
  type RequestInFlight,
  type RoutedRequest
} from '../coordinator-state.ts'
import type { ReplicaSlots } from '../replica-slots.ts'
import { isLedHere, routeBy, routeOf } from '../request-route.ts'
import type { RequestPart } from '../tracing/request-spans.ts'
import { expiresMsOf, noValue } from '../writes/put-terms.ts'
import { type DecidedRequest, type Effect, effectsOf } from './decided-request.ts'
import { answerEffect, refuseDecided, release } from './decision-reply.ts'
import { type LeaseTime, lockHomeOf, lockMisuseOf } from './lock-leases.ts'
import { SentValues } from './sent-values.ts'
import { UnflushedVote } from './unflushed-vote.ts'
import { VoteRound } from './vote-round.ts'
import { homelessFault } from '../../ring/handover.ts'
import { knowsEnvelopes } from '../admission/job-exemptions.ts'
import type { JobTerms } from './job-writes.ts'

/** Delays the next attempt of a decision, because another host is deciding the same key or the ring is changing. */
export class DecisionPause implements RequestInFlight {
  readonly id: number
  readonly deadlineMs: number
  readonly bytes = 0
  readonly #onElapsed: (state: CoordinatorState, context: CoordinatorContext) => void

  constructor(id: number, untilMs: number, onElapsed: (state: CoordinatorState, context: CoordinatorContext) => void) {
    this.id = id
    this.deadlineMs = untilMs
    this.#onElapsed = onElapsed
  }

  start(state: CoordinatorState, context: CoordinatorContext): void {
    begin(this, state, context)
    noteAnswer(state)
  }

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    end(this, state)
    this.#onElapsed(state, context)
  }

  replied(): void {}

  missed(): void {}

  overdue(): void {}

  waitsFor(): readonly number[] {
    return []
  }
}

/** Too few owners have voted. Fallbacks cannot stand in for them. */
function tooFewVotes({ present, verdict }: ReplicaSlots, set: ReplicaSet): Fault {
  const { needed, acknowledgements: answered } = present
  if (answered < needed || verdict === 'met') return votesFault(needed, answered, set)
  const detail = "the ring is changing, and too few of the key's future owners voted: try again, or see carillon status"
  return fault('quorum_unavailable', detail, { needed, answered })
}

/** This host does not own the key, and cannot reach any host that does. */
function noOwner(set: ReplicaSet): Fault {
  return votesFault(quorumOf(set.present), 0, set)
}

function votesFault(needed: number, answered: number, { present: n, replicas }: ReplicaSet): Fault {
  const away = replicas.filter(({ isReachable }) => !isReachable).map(({ host }) => `${host.name} (${host.state})`)
  const detail =
    `the bucket is consistent, so the request needs the votes of ${needed} of the key's ${n} owners, and ${answered} voted` +
    (away.length === 0 ? '' : `; away: ${away.join(', ')}`) +
    '. Use a host that reaches most of the others, or try again'
  return fault('quorum_unavailable', detail, { needed, answered })
}

const overtaken = fault(
  'unavailable',
  'another host has changed the key at the same time, perhaps after this change: read the key before you try again'
)
const movedAway = fault(
  'unavailable',
  'the key has moved to other hosts during this change, which may have been made: read the key before you try again'
)
const damaged = fault('corrupt_record', 'the record on this host is damaged and is being repaired: try again')
const tooLate = fault('timeout', 'the request timed out behind other requests for the same key: try again')
/** Enough owners have answered, but each time another host had already started to change the key. */
const contentionTimeout = fault(
  'timeout',
  'other hosts kept writing the same key until the time was up: try again, or allow more time'
)
const ringChangeTimeout = fault(
  'timeout',
  'the owners of the key are changing, and hosts did not agree on them until the time was up: try again'
)
for (const each of [overtaken, movedAway, damaged, tooLate, contentionTimeout, ringChangeTimeout]) Object.freeze(each)

type OnCounted = (votes: VoteRound, state: CoordinatorState, context: CoordinatorContext) => void

/** Maximum pause before the second attempt. It doubles with each further attempt, up to `pauseMsMax`. */
const pauseMsFirst = 4
const pauseMsMax = 250
/** A write skips the stamp of a touch: see `stampOfWrite`. */
const stampsPerWriteMax = 2

const noRecord = new Uint8Array(0)

/**
 * Decides the outcome of a group of requests for one key, by a vote of the key's owners. One round trip is enough if this host
 * wrote the current value, if it is the sole owner, or if nothing changes. Otherwise this host first announces a higher round,
 * and learns what the owners hold.
 * @see Rystsov, CASPaxos: Replicated State Machines without logs (2018)
 */
export class Decision {
  readonly #key: Key
  readonly #firstRoute: Route
  readonly #parts: RequestPart[] = []
  /** Those without an answer. Whenever a value is sent or confirmed, `#effects` has one for each, in the same order. */
  #requests: readonly DecidedRequest[]
  #effects: readonly Effect[] = []
  /** Route and ring of the current attempt; for the ring, see `ServedRing.voting`. */
  #route: Route
  #ring = ''
  /** What this host's replica holds. After a promise: what the owners that gave it hold. */
  #known: Siblings = emptySiblings
  /** The highest round that this host has seen. */
  #round = 0
  readonly #sent = new SentValues()
  #attempts = 0
  /** The fault to report for requests whose deadline has passed. */
  #timeoutFault: Fault = tooLate

  constructor(requests: readonly DecidedRequest[], route: Route) {
    this.#key = requests[0]!.request.key
    assert(
      requests.every(({ request }) => request.key === this.#key),
      'a decision is about one key'
    )
    this.#requests = requests
    this.#route = route
    this.#firstRoute = route
  }

  /** Starts an attempt with what this host's replica holds. */
  start(state: CoordinatorState, context: CoordinatorContext): void {
    const { dots, shared } = context.resources
    const nowMs = context.now()
    this.#refuse(({ deadlineMs }) => deadlineMs <= nowMs, this.#timeoutFault, state, context)
    if (state.ring!.view !== this.#route.view) this.#route = routeBy(state.ring!, state, this.#key)
    this.#passOnIfBypassed(state, context)
    const basis = this.#requests.length === 0 ? undefined : this.#readOwn(state, context)
    if (basis === undefined) return this.#decideNext(state, context)
    this.#ring = shared.ring.voting
    const held = heldIn(this.#known)
    this.#round = Math.max(this.#round, held.ballot.round)
    if (this.#sent.isAny || held.isOpen) return this.#announce(state, context)
    const round = this.#keepsRound(held, state, context) ? held.ballot.round : this.#nextRound(context)
    this.#effects = this.#effectsOn(held.value, round, state, context)
    if (!this.#effects.some(({ isChange }) => isChange)) this.#confirm(held, state, context)
    // Round 0 had no vote: this host deleted the key while the bucket had another type.
    else if (
      held.value !== undefined &&
      held.ballot.round > 0 &&
      !this.#isLock &&
      state.decisions.settled.has(this.#key, held.value, this.#ring, dots)
    )
      this.#write(held.ballot.round, this.#effects.at(-1)!.value, state, context)
    else if (this.#needsNoPromise(context)) this.#write(round, this.#effects.at(-1)!.value, state, context, basis)
    else this.#announce(state, context)
  }

  /**
   * Whether this host is the key's only owner, present or future, in any datacenter. Another datacenter could copy a value that is
   * then lost here, and only a flushed intent keeps its round from being used again. A disk that has just failed, or is late, gets
   * the intent too: if that fails, the request has certainly had no effect.
   */
  #needsNoPromise({ resources: { dots, store } }: CoordinatorContext): boolean {
    const { set, view, partition } = this.#route
    return set.replicas.length === 1 && view.others === undefined && dots.hasNoGaps && store.isSettled(partition, this.#key)
  }

  /**
   * A sole owner can change a lock several times in a millisecond, and new rounds would then carry its fences ahead of the clock.
   * So it continues its own round until the clock has passed it, or the stamps could reach those of the next round.
   */
  #keepsRound({ value, ballot: { round } }: Held, state: CoordinatorState, context: CoordinatorContext): boolean {
    return (
      this.#isLock &&
      value !== undefined &&
      this.#attempts === 0 &&
      round >= Math.floor(context.wallMs()) &&
      timeOfStamp(shownStampOf(value) + stampsPerWriteMax * this.#requests.length) === round &&
      this.#needsNoPromise(context) &&
      state.decisions.settled.has(this.#key, value, this.#ring, context.resources.dots)
    )
  }

  #nextRound(context: CoordinatorContext): number {
    // The rounds of locks follow the clock, so that fences also rise in a cluster that replaces this one.
    // So do all rounds once a datacenter is removed: its last value may be on one owner only, and must not outrank a new one.
    const followsClock = this.#isLock || this.#route.view.gone !== undefined
    return Math.max(this.#round + 1, followsClock ? Math.floor(context.wallMs()) : 0)
  }

  /** A change of a lock gets its stamp from its round. */
  get #isLock(): boolean {
    return this.#route.bucket === lockBucket
  }

  #effectsOn(value: Sibling | undefined, round: number, state: CoordinatorState, context: CoordinatorContext): readonly Effect[] {
    if (this.#isLock) return state.decisions.leases.effectsOf(this.#requests, value, round, leaseTimeOf(context))
    return effectsOf(this.#requests, value, context.wallMs())
  }

  /**
   * Sets `#known` to what this host's replica holds.
   * @returns the record; undefined if this host cannot decide the key, and all requests were refused or forwarded
   */
  #readOwn(state: CoordinatorState, context: CoordinatorContext): Uint8Array | undefined {
    const { set, partition } = this.#route
    const self = set.replicas[set.selfSlot]
    if (self?.isPresent !== true) {
      this.#refuse(request => this.#sent.hasChanged(request), movedAway, state, context)
      for (const request of this.#requests) this.#forward(request, state, context)
      return undefined
    }
    try {
      const record = context.resources.store.read(partition, this.#key)
      this.#known = record === undefined ? emptySiblings : decodeSiblings(record)
      return record ?? noRecord
    } catch (error) {
      if (!(error instanceof CorruptRecord)) throw error
      // The vnode will read it again, and have it repaired.
      context.send(
        self.vnode,
        { kind: 'read', key: this.#key, replyTo: context.replyRef<VnodeReply>(0) },
        limits.requestTimeoutMsDefault
      )
      this.#refuse(() => true, damaged, state, context)
      return undefined
    }
  }

  /** Requests that came before this host's mark would wait for its disk. Once a value was sent, they have to. */
  #passOnIfBypassed(state: CoordinatorState, context: CoordinatorContext): void {
    if (state.ring!.self?.isBypassed !== true || this.#sent.isAny) return
    const passed = this.#requests.filter(({ request }) => !isLedHere(state, request, this.#route, context))
    this.#requests = this.#requests.filter(request => !passed.includes(request))
    for (const request of passed) this.#forward(request, state, context)
  }

  /** Forwards a request to an owner, because the ring has changed since it arrived. Refuses it if no owner is reachable. */
  #forward(decided: DecidedRequest, state: CoordinatorState, context: CoordinatorContext): void {
    const { request, deadlineMs } = decided
    const route = routeOf(state, request, context, deadlineMs)
    if (route === undefined) {
      release(decided, state)
      // Another coordinator will answer, and counts the request against its own limits.
      state.limits.answered(request.replyTo, undefined)
    } else
      refuseDecided(
        decided,
        { ...('code' in route ? route : noOwner(route.set)), outcome: 'refused' },
        this.#parts,
        state,
        context
      )
  }

  /** Nothing changes: a majority only has to confirm that the value is still the latest. */
  #confirm({ ballot, isOpen }: Held, state: CoordinatorState, context: CoordinatorContext): void {
    assert(!isOpen && !this.#sent.isAny, 'a value is confirmed only if no newer one is known to be on its way')
    const { round, vnode, counter } = ballot
    const [key, ring] = [this.#key, this.#ring]
    const messageOf = (replyTo: Ref<VnodeReply>): VnodeMessage => ({ kind: 'confirm', key, round, vnode, counter, ring, replyTo })
    this.#ask(messageOf, 'read', state, context, (votes, state, context) => {
      this.#round = Math.max(this.#round, votes.heardOf)
      if (votes.result === 'won') this.#answer(votes, state, context)
      else if (votes.result === 'outvoted') this.#announce(state, context)
      else this.#onVoteLost(votes, state, context)
    })
  }

  /** Asks a majority of the owners to promise to ignore lower rounds, and to report what they hold. */
  #announce(state: CoordinatorState, context: CoordinatorContext): void {
    const { dots } = context.resources
    const { vnode } = dots
    const round = (this.#round = this.#nextRound(context))
    if (costlyAssertions.areOn) assert(round > heldIn(this.#known).ballot.round, 'an intent outranks all that its host knows')
    const intent = intentOf(round, { vnode, counter: dots.next() })
    this.#ask(this.#voteOn(encodeSiblings(intent)), 'read', state, context, (votes, state, context) => {
      if (votes.result !== 'won') return this.#onVoteLost(votes, state, context)
      // What this host had read before counts no more: it may have been deleted and purged since.
      this.#known = votes.records.reduce(mergeHeld, intent)
      // The id is part of the ballot. Under a new one, the value could rank below versions that the promise was to rule out.
      if (dots.vnode !== vnode) return this.#announce(state, context)
      this.#onPromised(round, votes.records, state, context)
    })
  }

  /** Continues after a majority has reported what it holds. */
  #onPromised(round: number, records: readonly Siblings[], state: CoordinatorState, context: CoordinatorContext): void {
    const present = heldIn(this.#known).value
    // An earlier attempt may have won a majority after all. In that case it only has to be completed.
    const effects = this.#sent.effectsWith(present)
    if (effects === undefined && !this.#sent.wereIgnored(present, records)) {
      // Another host has written since, perhaps on top of the value that this host sent.
      this.#refuse(request => this.#sent.hasChanged(request), overtaken, state, context)
      this.#sent.forget()
    }
    if (this.#requests.length === 0) return this.#decideNext(state, context)
    this.#effects =
      effects?.filter(({ decided }) => this.#requests.includes(decided)) ?? this.#effectsOn(present, round, state, context)
    if (effects !== undefined) return this.#write(round, present, state, context)
    this.#write(round, this.#effects.at(-1)!.value, state, context)
  }

  /**
   * Writes the result of the requests. If they change nothing, rewrites the same value, so that a majority has it.
   * @param basis the record that a sole owner has read, if it has not announced the round
   */
  #write(
    round: number,
    after: Sibling | undefined,
    state: CoordinatorState,
    context: CoordinatorContext,
    basis?: Uint8Array
  ): void {
    const { dots } = context.resources
    assert(round > 0, 'round 0 is left to values without a vote')
    assert(basis === undefined || this.#route.set.replicas.length === 1, 'only a sole owner begins a round without an intent')
    if (costlyAssertions.areOn) assert(round >= heldIn(this.#known).ballot.round, 'a value replaces none of a higher round')
    this.#round = Math.max(this.#round, round)
    state.decisions.settled.begin(this.#ring, dots)
    const { vnode } = dots
    const counter = dots.next()
    const { value, contentType, modifiedMs, expiresMs, tombstone } =
      after ?? neverWritten(this.#isLock ? round : context.wallMs())
    const version = { vnode, counter, value, contentType, modifiedMs, expiresMs, tombstone }
    const record = encodeSiblings(withValue(this.#known, round, version, dots.hasNoGaps))
    this.#ask(this.#voteOn(record, basis), 'write', state, context, (votes, state, context) => {
      const { result, slots } = votes
      state.decisions.settled.counted(this.#key, result === 'won' && slots.is(slots.ownSlot, 'answered'), dots)
      if (result === 'won') {
        // This host's replica noted the value as owed when it voted.
        state.senders.send(this.#key, this.#route.partition, record, undefined, context)
        return this.#answer(votes, state, context)
      }
      if (basis !== undefined) {
        if (result === 'outvoted' || votes.isRefusedByStore) return this.#onUnsent(votes, state, context)
        new UnflushedVote(votes.id, this.#route.partition, this.#key).start(state, context)
      }
      this.#sent.add({ vnode, counter }, this.#effects, this.#known)
      this.#onVoteLost(votes, state, context)
    })
  }

  /** The sole owner has refused the value, so no replica has it. Usually its round was below a floor, which needs no pause. */
  #onUnsent(votes: VoteRound, state: CoordinatorState, context: CoordinatorContext): void {
    if (votes.result !== 'outvoted' || this.#attempts > 0) return this.#onVoteLost(votes, state, context)
    this.#attempts++
    this.#round = Math.max(this.#round, votes.heardOf)
    this.start(state, context)
  }

  #voteOn(siblings: Uint8Array, basis?: Uint8Array): (replyTo: Ref<VnodeReply>) => VnodeMessage {
    const [key, ring] = [this.#key, this.#ring]
    return replyTo => ({ kind: 'vote', key, siblings, basis, ring, replyTo })
  }

  #ask(
    messageOf: (replyTo: Ref<VnodeReply>) => VnodeMessage,
    step: RequestPart['step'],
    state: CoordinatorState,
    context: CoordinatorContext,
    counted: OnCounted
  ): void {
    const { set } = this.#route
    let needed = quorumOf(set.present)
    let deadlineMs = Number.POSITIVE_INFINITY
    for (const request of this.#requests) {
      needed = Math.max(needed, request.needed)
      deadlineMs = Math.min(deadlineMs, request.deadlineMs)
    }
    const votes = new VoteRound({
      id: state.nextOperation++,
      set,
      needed: Math.min(needed, set.present),
      startedMs: context.now(),
      deadlineMs,
      trace: this.#requests[0]!.progress.trace,
      isMovable: step === 'read' && !this.#sent.isAny,
      messageOf,
      counted
    })
    this.#parts.push({ step, slots: votes.slots })
    votes.start(state, context)
  }

  #answer({ result, slots }: VoteRound, state: CoordinatorState, context: CoordinatorContext): void {
    assert(result === 'won', 'an answer rests on the votes of a majority')
    assert(this.#effects.length === this.#requests.length, 'each request gets one answer')
    for (const effect of this.#effects) {
      const shown = this.#isLock ? state.decisions.leases.confirmed(effect, leaseTimeOf(context)) : effect
      answerEffect(shown, slots, this.#parts, state, context)
    }
    this.#decideNext(state, context)
  }

  #onVoteLost({ result, heardOf, hasAbstained, slots }: VoteRound, state: CoordinatorState, context: CoordinatorContext): void {
    this.#round = Math.max(this.#round, heardOf)
    const untilMs = context.now() + context.random() * backoffMs(this.#attempts++, pauseMsFirst, pauseMsMax)
    if (result === 'outvoted') this.#timeoutFault = hasAbstained ? ringChangeTimeout : contentionTimeout
    const why = result === 'outvoted' ? this.#timeoutFault : tooFewVotes(slots, this.#route.set)
    this.#refuse(({ deadlineMs }) => result === 'too-few' || deadlineMs <= untilMs, why, state, context)
    if (this.#requests.length === 0) return this.#decideNext(state, context)
    new DecisionPause(state.nextOperation++, untilMs, (state, context) => this.start(state, context)).start(state, context)
  }

  /** All requests are answered: those that have waited for the key are next. */
  #decideNext(state: CoordinatorState, context: CoordinatorContext): void {
    const waiting = state.decisions.next(this.#key)
    if (waiting.length > 0) new Decision(waiting, this.#firstRoute).start(state, context)
  }

  /** Refuses some of the requests, and forgets them. */
  #refuse(
    isRefused: (request: DecidedRequest) => boolean,
    why: Fault,
    state: CoordinatorState,
    context: CoordinatorContext
  ): void {
    const refused = this.#requests.filter(isRefused)
    if (refused.length === 0) return
    for (const request of refused) {
      const outcome = this.#sent.hasChanged(request) ? 'indeterminate' : 'refused'
      refuseDecided(request, { ...why, outcome }, this.#parts, state, context)
    }
    this.#requests = this.#requests.filter(request => !refused.includes(request))
    this.#effects = this.#effects.filter(({ decided }) => !refused.includes(decided))
  }
}

/** Handles a request for a key of a consistent bucket. @param erasesByMs see `DecidedRequest` */
export function decide(
  state: CoordinatorState,
  routed: RoutedRequest,
  context: CoordinatorContext,
  erasesByMs?: number
): Fault | undefined {
  const { request, route, startedMs, deadlineMs } = routed
  if (route.properties.type !== 'consistent') return fault('unavailable', 'the type of the bucket has changed')
  const isForLock = route.bucket === lockBucket && erasesByMs === undefined
  const lockMisuse = isForLock ? lockMisuseOf(request, state.ring!) : undefined
  let { home } = route.properties
  if (isForLock && lockMisuse === undefined) home = settleLockHome(home, state, context)
  // A closed datacenter serves no consistent reads either: if it is cut off, another may have taken its buckets over.
  const unserved = state.gate.refusal ?? (isForLock ? undefined : homelessFault(route.bucket, home, route.view))
  if (unserved !== undefined) return unserved
  const misuse = lockMisuse ?? misuseOf(routed, home, state)
  if (misuse !== undefined) return fault('bad_request', `the bucket ${route.bucket} ${misuse}`, { outcome: 'refused' })
  const decided: DecidedRequest = {
    request,
    startedMs,
    deadlineMs,
    progress: routed,
    needed: routed.needs.needed,
    stored: request.kind === 'put' ? state.compression.toStore(request, route.properties.compression, context) : noValue,
    expiresMs: expiresMsOf(routed, context),
    erasesByMs,
    jobs: request.kind !== 'get' && knowsEnvelopes(route.properties, state) ? jobTermsOf(route, state, context) : undefined
  }
  state.unanswered++
  state.bytes += decided.stored.value.length
  if (state.decisions.begin(decided)) new Decision([decided], route).start(state, context)
  return undefined
}

function jobTermsOf({ properties }: Route, state: CoordinatorState, context: CoordinatorContext): JobTerms {
  const { pairBytesMax } = context.resources.settings
  return { pairBytesMax, toStore: value => state.compression.toStore(value, properties.compression, context) }
}

function leaseTimeOf(context: CoordinatorContext): LeaseTime {
  return { nowMs: context.now(), wallMs: context.wallMs(), opening: context.resources.settings.opening }
}

/**
 * Has the datacenter that decides locks saved with their bucket, so that a datacenter that is added later changes nothing. From
 * then on, joins follow the rules for clusters with a consistent bucket.
 * @returns that datacenter
 */
function settleLockHome(saved: string | undefined, state: CoordinatorState, context: CoordinatorContext): string {
  const home = lockHomeOf(saved, state.ring!)
  if (home !== saved) context.signal(gossipAgentOf(context.host), { kind: 'save-lock-home', home })
  return home
}

/** @param home the datacenter that decides the bucket's keys */
function misuseOf({ request }: RoutedRequest, home: string | undefined, state: CoordinatorState): string | undefined {
  if (request.kind === 'put' && request.contentType === mutationType)
    return 'holds consistent values, which have no operations: put the whole value, with If-Match to be sure that it has not changed'
  if (home !== undefined && home !== state.ring?.self?.dc)
    return `is consistent, and decided by the hosts of datacenter ${home}: send the request there`
  return request.kind !== 'get' && request.options.level === 'each_quorum' && state.senders.others.length > 0
    ? 'is consistent, so its writes wait for no other datacenter: use quorum instead of each_quorum'
    : undefined
}
