import { limits } from '../../model/limits.ts'

/** The period over which new calls and answers are counted. A shorter one would take uneven answers for the end of an overload. */
const periodMs = 500
/** A period is overloaded if it has more than this many new calls for each answer. */
const overloadFactor = 1.1
/** An overload is lasting after this many such periods in a row. */
const lastingPeriods = 3
/**
 * Of this many periods, one refuses no calls early. A pool of workers replaces each call that is refused, so it could otherwise
 * keep up an overload whose cause has gone.
 */
const periodsPerProbe = 4
/** After this many periods, the overload has to show again with the calls in order. This ends it for pools with short timeouts. */
const overloadedPeriodsMax = 60
/** An overload resumes if it shows for this many periods in a row, within `resumeMsMax` of its end. A burst shows for only one. */
const resumingPeriods = 2
const resumeMsMax = 3_000
/** A burst is passed only while it has this many times the time left that the queue needs. */
const slackFactor = 3
/** In an overload, a call keeps its place if its timeout is this many times that of the newest call. */
const patienceFactor = 1.25
/** In an overload, a call is refused once it is this much older than the newest. Until then it blocks later calls on its key. */
export const passedMsMax = limits.admissionBurstMs
/** New calls that may wait for each answer in an overload. Higher: more wait in vain. Lower: throughput recovers more slowly. */
const waitingPerAnswer = 1.25
/** At most this many others are turned away for each answer, so that a pool of workers cannot fail all its work during a stall. */
const turnedAwayPerAnswer = 8

/** The waiting calls that the program made in one turn of the event loop. They are neighbours in the queue. */
interface Turn<R> {
  first: R
  last: R
  size: number
  /** The earliest deadline of its calls. */
  deadlineMs: number
}

/** What the queue needs of a request. The queue manages the fields that can change. */
export interface Queued<R> {
  readonly timeoutMs: number
  readonly deadlineMs: number
  ahead: R | undefined
  behind: R | undefined
  /** Undefined for a retry, which passes all other calls. */
  turn: Turn<R> | undefined
}

/**
 * The calls that wait for a place in a window. They are served in order, since any other order fails some that need not fail.
 * The newest turn goes first only if calls keep arriving faster than they are answered, and one has already run out of time in order.
 * A burst or a pool of workers does not meet the first condition, and a short surge or stall does not meet the second.
 * Excess calls are then refused early. The calls of one turn always keep their order.
 * @see Maurer: Fail at Scale (ACM Queue, 2015), adaptive LIFO; docs/decisions/0056-bursts.md
 */
export class WaitingCalls<R extends Queued<R>> {
  size = 0
  #first: R | undefined = undefined
  #last: R | undefined = undefined
  /** The turn that new calls join; undefined if it has none yet. */
  #turn: Turn<R> | undefined = undefined
  #periodStartMs = 0
  #arrivals = 0
  /** The arrivals that were refused without waiting. */
  #turnedAway = 0
  #answers = 0
  /** Answers in a millisecond. */
  #rate = 0
  #overloadedPeriods = 0
  /** The longest timeout that has run out in the queue during this lasting overload, or 0, and when it first did. */
  #missedTimeoutMs = 0
  #firstMissedMs = 0
  /** `#missedTimeoutMs` of the last overload that ended because the answers kept up, and when it ended. */
  #endedTimeoutMs = 0
  #endedMs = Number.NEGATIVE_INFINITY
  /** Whether the last call that was chosen has passed a burst. */
  #hasPassed = false
  #emptiedMs = Number.NEGATIVE_INFINITY

  /** Whether excess calls are refused early. */
  get isShedding(): boolean {
    return this.#last !== undefined && this.isLateInOrder(this.#last) && !this.#isProbing
  }

  get #isProbing(): boolean {
    return this.#missedTimeoutMs > 0 && this.#overloadedPeriods % periodsPerProbe === 0
  }

  /** The oldest call, if newer ones have passed it for so long that it is to be refused. */
  get overtaken(): R | undefined {
    const oldest = this.#first
    if (oldest?.turn === undefined || !this.isShedding) return undefined
    const newest = this.#last!.turn!.first
    return this.#passes(newest, oldest) && madeMs(newest) - madeMs(oldest) > this.#ageMsMax(oldest.timeoutMs) ? oldest : undefined
  }

  /** How long a call may be passed. The limit falls gradually, so that most of the queue is still served if a stall ends soon. */
  #ageMsMax(timeoutMs: number): number {
    return Math.max(passedMsMax, timeoutMs - (madeMs(this.#last!) - this.#firstMissedMs))
  }

  /**
   * Decides whether a new call is refused without waiting, and counts it if so. An excess call would only be passed, and holding it
   * until then costs the program more CPU than a call that is served.
   */
  turnAway(timeoutMs: number): boolean {
    if (timeoutMs > this.#missedTimeoutMs || !this.isShedding) return false
    if (timeoutMs >= patienceFactor * this.#last!.timeoutMs || this.#ageMsMax(timeoutMs) > passedMsMax) return false
    const isExcess = this.#arrivals - this.#turnedAway > waitingPerAnswer * this.#answers
    if (!isExcess || this.#turnedAway >= turnedAwayPerAnswer * this.#answers) return false
    this.#arrivals += 1
    this.#turnedAway += 1
    return true
  }

  add(request: R, nowMs: number): void {
    const turn = (this.#turn ??= { first: request, last: request, size: 0, deadlineMs: request.deadlineMs })
    turn.last = request
    turn.size += 1
    turn.deadlineMs = Math.min(turn.deadlineMs, request.deadlineMs)
    request.turn = turn
    this.#link(request, this.#last, undefined, nowMs)
    this.#measure(nowMs)
    this.#arrivals += 1
  }

  addRetry(request: R, nowMs: number): void {
    this.#link(request, undefined, this.#first, nowMs)
  }

  remove(request: R): void {
    const { ahead, behind, turn } = request
    this.size -= 1
    this.#join(ahead, behind)
    request.ahead = request.behind = request.turn = undefined
    if (turn === undefined) return
    turn.size -= 1
    if (turn.first === request) turn.first = behind!
    if (turn.last === request) turn.last = ahead!
    if (turn.size === 0 && turn === this.#turn) this.#turn = undefined
  }

  endTurn(): void {
    this.#turn = undefined
  }

  /**
   * Counts calls that do not enter the queue, and would otherwise hide an overload: those that wait for their key, those that are
   * refused at the limit of requests, and those that get a place at once.
   * @param calls negative if they stop waiting, and are about to be added
   */
  countArrivals(calls: number): void {
    this.#arrivals += calls
  }

  /** The hosts have answered a call of the window. */
  answered(nowMs: number): void {
    this.#answers += 1
    this.#measure(nowMs)
  }

  /** All calls of the window have ended, so an overload is over, and the next surge is not taken for its return. */
  becameIdle(): void {
    this.#missedTimeoutMs = this.#endedTimeoutMs = 0
  }

  /** Whether a lasting overload has already made a call with such a timeout late. */
  isLateInOrder({ timeoutMs }: R): boolean {
    return timeoutMs <= this.#missedTimeoutMs
  }

  /** A call has been refused, because it got no place in time. */
  missed({ timeoutMs }: R, nowMs: number): void {
    if (this.#overloadedPeriods < lastingPeriods || timeoutMs <= this.#missedTimeoutMs) return
    this.#missedTimeoutMs = timeoutMs
    this.#firstMissedMs = nowMs
  }

  /**
   * Chooses the call that gets the next place. The queue must not be empty.
   * @param burstMin a turn with this many waiting calls is a burst
   * @param inFlight the number of calls that have a place
   */
  choose(nowMs: number, burstMin: number, inFlight: number): R {
    const oldest = this.#first!
    const { turn } = oldest
    if (this.size === 1) this.#emptiedMs = nowMs
    if (turn === undefined) return oldest
    const newest = this.#last!.turn!.first
    if (this.#passes(newest, oldest)) return newest
    if (this.#rate === 0) return oldest
    const neededMs = (this.size + inFlight) / this.#rate
    // Later calls get only every second place, or a pool of workers would keep its own first calls waiting.
    const hasSlack = slackFactor * neededMs < turn.deadlineMs - nowMs
    this.#hasPassed = !this.#hasPassed && hasSlack && turn.size >= burstMin
    return (this.#hasPassed ? firstBehindBursts(turn, burstMin) : undefined) ?? oldest
  }

  #passes(newest: R, oldest: R): boolean {
    return this.isLateInOrder(newest) && oldest.timeoutMs < patienceFactor * newest.timeoutMs
  }

  #measure(nowMs: number): void {
    const elapsedMs = nowMs - this.#periodStartMs
    if (elapsedMs >= limits.admissionTargetMs) this.#rate = this.#answers / elapsedMs
    // Workers that pause after a refusal return at the start of a probe, which does not show that the overload continues.
    if (elapsedMs < periodMs / 2 && this.#isProbing) this.#arrivals = Math.min(this.#arrivals, this.#answers)
    if (elapsedMs < periodMs) return
    const isOverloaded = this.#arrivals > overloadFactor * this.#answers && this.#overloadedPeriods < overloadedPeriodsMax
    this.#beginPeriod(isOverloaded ? this.#overloadedPeriods + 1 : 0, nowMs)
  }

  #beginPeriod(overloadedPeriods: number, nowMs: number): void {
    const wasRetested = this.#overloadedPeriods === overloadedPeriodsMax
    this.#overloadedPeriods = overloadedPeriods
    if (overloadedPeriods === 0 && this.#missedTimeoutMs > 0) {
      this.#endedTimeoutMs = wasRetested ? 0 : this.#missedTimeoutMs
      this.#endedMs = this.#periodStartMs
      this.#missedTimeoutMs = 0
    } else if (overloadedPeriods === resumingPeriods && nowMs - this.#endedMs <= resumeMsMax) {
      this.#missedTimeoutMs = this.#endedTimeoutMs
      this.#firstMissedMs = nowMs
    }
    this.#periodStartMs = nowMs
    this.#arrivals = this.#turnedAway = this.#answers = 0
  }

  #link(request: R, ahead: R | undefined, behind: R | undefined, nowMs: number): void {
    // In an overload the queue is short, so one batch of answers may empty it for a moment.
    const isStillOverloaded = this.isLateInOrder(request) && nowMs - this.#emptiedMs < periodMs
    if (this.size++ === 0 && !isStillOverloaded) {
      this.#rate = 0
      this.#beginPeriod(0, nowMs)
    }
    this.#join(ahead, request)
    this.#join(request, behind)
  }

  #join(ahead: R | undefined, behind: R | undefined): void {
    if (ahead === undefined) this.#first = behind
    else ahead.behind = behind
    if (behind === undefined) this.#last = ahead
    else behind.ahead = ahead
  }
}

/** The oldest call behind this burst that is not part of a burst itself. If there is none, the first call of the next burst. */
function firstBehindBursts<R extends Queued<R>>({ last }: Turn<R>, burstMin: number): R | undefined {
  let call = last.behind
  while (call?.turn !== undefined && call.turn.size >= burstMin) call = call.turn.last.behind
  return call ?? last.behind
}

function madeMs<R>({ deadlineMs, timeoutMs }: Queued<R>): number {
  return deadlineMs - timeoutMs
}
