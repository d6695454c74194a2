import { limits } from '../../model/limits.ts'

/** A queue that has not been empty for this long is standing. It is also the period over which answers are counted. */
const standingMs = limits.admissionTargetMs
/** How long an overload is considered to last after a call has found no room. */
const overloadedMs = 1_000
/** A burst is passed only while it has this many times the time left that the queue needs. */
const slackFactor = 1.5

/** The waiting calls that the program made in one turn of the event loop. They are neighbours in the queue. */
interface Turn<R> {
  first: R
  size: number
}

/** What the queue needs of a request. The queue manages the fields that can change. */
export interface Queued<R> {
  readonly deadlineMs: number
  ahead: R | undefined
  behind: R | undefined
  /** Undefined for a retry, which passes all other calls. */
  turn: Turn<R> | undefined
}

/**
 * The calls that wait for a place in a window. They are served in order as long as all of them can be served in time, since any
 * other order would fail some that need not fail. Otherwise the newest turn goes first, so that the calls that succeed are quick.
 * The calls of one turn always keep their order.
 * @see Maurer: Fail at Scale (ACM Queue, 2015), adaptive LIFO; docs/decisions/0056-bursts.md
 */
export class WaitingCalls<R extends Queued<R>> {
  size = 0
  #first: R | undefined = undefined
  #last: R | undefined = undefined
  /** The turn that new calls join; undefined if it has none yet. */
  #turn: Turn<R> | undefined = undefined
  /** Since when the queue has not been empty. */
  #sinceMs = 0
  #noRoomMs = Number.NEGATIVE_INFINITY
  /** Answers in a millisecond. It follows a rise at once and a fall slowly, since a short stall is no overload. */
  #rate = 0
  #periodStartMs = 0
  #answers = 0
  /** Whether the last call that was chosen has passed a burst. */
  #hasPassed = false

  add(request: R, nowMs: number): void {
    const turn = (this.#turn ??= { first: request, size: 0 })
    turn.size += 1
    request.turn = turn
    this.#link(request, this.#last, undefined, nowMs)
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
    if (turn.size > 0 && turn.first === request) turn.first = behind!
    else if (turn.size === 0 && turn === this.#turn) this.#turn = undefined
  }

  endTurn(): void {
    this.#turn = undefined
  }

  /** The hosts have answered a call of the window. */
  answered(nowMs: number): void {
    if (this.size === 0) return
    this.#answers += 1
    if (nowMs - this.#periodStartMs < standingMs) return
    const rate = this.#answers / (nowMs - this.#periodStartMs)
    this.#rate = Math.max(rate, (this.#rate + rate) / 2)
    this.#periodStartMs = nowMs
    this.#answers = 0
  }

  /** A call has waited in vain. */
  foundNoRoom(nowMs: number): void {
    this.#noRoomMs = nowMs
  }

  /**
   * Chooses the call that gets the next place. The queue must not be empty.
   * @param burstMin a turn with this many waiting calls is a burst
   * @param reserveMs the time that a call needs once it has a place
   */
  choose(nowMs: number, burstMin: number, reserveMs: number): R {
    const oldest = this.#first!
    if (oldest.turn === undefined || nowMs - this.#sinceMs < standingMs) return oldest
    const newest = this.#last!.turn!.first
    if (nowMs - this.#noRoomMs < overloadedMs) return newest
    if (this.#rate === 0) return oldest
    const neededMs = this.size / this.#rate + reserveMs
    if (neededMs > newest.deadlineMs - nowMs) return newest
    // New calls get only every second place, or a pool of workers would keep its own first calls waiting.
    const hasSlack = slackFactor * neededMs < oldest.deadlineMs - nowMs
    this.#hasPassed = !this.#hasPassed && hasSlack && oldest.turn.size >= burstMin
    return this.#hasPassed ? newest : oldest
  }

  #link(request: R, ahead: R | undefined, behind: R | undefined, nowMs: number): void {
    if (this.size++ === 0) {
      this.#sinceMs = this.#periodStartMs = nowMs
      this.#answers = 0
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
