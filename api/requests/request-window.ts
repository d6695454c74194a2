import { assert } from '../../model/assertion.ts'
import { limits } from '../../model/limits.ts'
import { type Queued, WaitingCalls } from './waiting-calls.ts'

/** Places of a window at first. Higher: fuller batches. Lower: shorter queues at the hosts, in which renewals wait too. */
const placesAtFirst = 1_024
const placesMin = 64
/** Higher: successful calls take longer in an overload. Lower: less throughput then, if answers are slow for another reason. */
const neededShareMin = 1 / 4
/** Places that one answer adds or takes away. */
const placesPerAnswer = 1 / 8
/** Bytes of values that have a place. More would only wait for the credit of the bus. */
const placedBytesMax = limits.creditBytesMax
/** A request that has waited is sent only if it has this many times the recent response time left, and at least `reserveMsMin`. */
const reserveFactor = 2
const reserveMsMin = 100
/** Number of answers over which the response time is averaged. */
const answersAveraged = 32

/** What a window needs of a request. The window manages the fields that can change. */
export interface Windowed<R> extends Queued<R> {
  readonly bytes: number
  place: 'none' | 'awaited' | 'held'
}

/**
 * Limits how many of a program's requests are at the hosts; the others wait. A refusal for overload halves the window,
 * and answers widen it again.
 * @see docs/decisions/0056-bursts.md
 */
export class RequestWindow<R extends Windowed<R>> {
  /** Requests that have not ended, with a place or without, and the bytes of their values. */
  requests = 0
  bytes = 0
  readonly waiting = new WaitingCalls<R>()
  #places = placesAtFirst
  #held = 0
  #heldBytes = 0
  #halvedMs = Number.NEGATIVE_INFINITY
  #recentMs = 0
  #quickestMs = Number.POSITIVE_INFINITY
  /**
   * The share of the places that would carry the same throughput without a queue at the hosts, by Little's law. Only that share is
   * used in a lasting overload, since new calls cannot pass those that wait there. It is measured while all places are used.
   */
  #neededShare = 1

  /** Whether a request waits, and a place is free. */
  get canAdmit(): boolean {
    return this.waiting.size > 0 && this.#hasRoom
  }

  get #hasRoom(): boolean {
    const places = this.waiting.isShedding ? this.#places * this.#neededShare : this.#places
    return this.#held < places && this.#heldBytes < placedBytesMax
  }

  /** @returns whether the request has a place; if not, it waits */
  add(request: R, nowMs: number): boolean {
    this.requests += 1
    this.bytes += request.bytes
    const hasPlace = this.waiting.size === 0 && this.#hasRoom
    if (hasPlace) {
      this.#hold(request)
      this.waiting.countArrivals(1)
    } else {
      request.place = 'awaited'
      this.waiting.add(request, nowMs)
    }
    return hasPlace
  }

  remove(request: R): void {
    this.release(request)
    this.requests -= 1
    this.bytes -= request.bytes
    if (this.requests === 0) this.waiting.becameIdle()
    assert(this.#held <= this.requests, 'only requests that have not ended hold places')
  }

  /** Gives a free place to the request whose turn has come: see `canAdmit`. */
  admitNext(nowMs: number): R {
    const request = this.waiting.choose(nowMs, this.#places, this.#held)
    this.release(request)
    this.#hold(request)
    return request
  }

  #hold(request: R): void {
    request.place = 'held'
    this.#held += 1
    this.#heldBytes += request.bytes
  }

  /** The request needs a new place, and waits ahead of those that have not had one. */
  requeue(request: R, nowMs: number): void {
    this.release(request)
    request.place = 'awaited'
    this.waiting.addRetry(request, nowMs)
  }

  /** The request gives up its place, or stops waiting for one. Idempotent. */
  release(request: R): void {
    if (request.place === 'held') {
      this.#held -= 1
      this.#heldBytes -= request.bytes
    } else if (request.place === 'awaited') this.waiting.remove(request)
    request.place = 'none'
  }

  /** Beyond its first size, the window grows only while requests wait here and do not wait at the hosts. */
  answered(tookMs: number, nowMs: number): void {
    this.waiting.answered(nowMs)
    this.#recentMs += (tookMs - this.#recentMs) / answersAveraged
    if (tookMs < this.#quickestMs) this.#quickestMs = tookMs
    const quickMs = this.#quickestMs + limits.admissionTargetMs
    if (!this.waiting.isShedding) this.#neededShare = Math.min(1, Math.max(neededShareMin, quickMs / this.#recentMs))
    const isTooNarrow = this.waiting.size > 0 && tookMs < quickMs
    if (this.#places < (isTooNarrow ? limits.clientRequestsMax : placesAtFirst)) this.#places += placesPerAnswer
    else if (this.#places > placesAtFirst) this.#places -= placesPerAnswer
  }

  /** A request that got its place at `begunMs` was refused for overload. Requests that were in flight together count once. */
  refused(begunMs: number, nowMs: number): void {
    if (begunMs <= this.#halvedMs) return
    this.#halvedMs = nowMs
    this.#places = Math.max(placesMin, Math.floor(Math.min(this.#places, this.#held) / 2))
  }

  /** The time that a request needs. With less, the hosts would work in vain, and a write would end with an unknown outcome. */
  reserveMs(timeoutMs: number): number {
    return Math.min(timeoutMs / 2, Math.max(reserveMsMin, reserveFactor * this.#recentMs))
  }
}
