import { assert } from '../../model/assertion.ts'
import { limits } from '../../model/limits.ts'

/** Places of a window at first. Higher: fuller batches. Lower: shorter queues at the hosts, in which renewals wait too. */
const placesAtFirst = 1_024
const placesMin = 64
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
export interface Windowed<R> {
  readonly bytes: number
  place: 'none' | 'awaited' | 'held'
  ahead: R | undefined
  behind: R | undefined
}

/**
 * Limits how many of a program's requests are at the hosts; the others wait in order. A refusal for overload halves the window,
 * and answers widen it again.
 * @see docs/decisions/0056-bursts.md
 */
export class RequestWindow<R extends Windowed<R>> {
  /** Requests that have not ended, with a place or without, and the bytes of their values. */
  requests = 0
  bytes = 0
  #places = placesAtFirst
  #held = 0
  #heldBytes = 0
  #first: R | undefined = undefined
  #last: R | undefined = undefined
  #halvedMs = Number.NEGATIVE_INFINITY
  #recentMs = 0
  #quickestMs = Number.POSITIVE_INFINITY

  /** The request whose turn has come, if there is one. */
  get next(): R | undefined {
    return this.#first !== undefined && this.#hasRoom ? this.#first : undefined
  }

  get #hasRoom(): boolean {
    return this.#held < this.#places && this.#heldBytes < placedBytesMax
  }

  /** @returns whether the request has a place; if not, it waits behind all others */
  add(request: R): boolean {
    this.requests += 1
    this.bytes += request.bytes
    if (this.#first === undefined && this.#hasRoom) this.admit(request)
    else this.#link(request, this.#last, undefined)
    return request.place === 'held'
  }

  remove(request: R): void {
    this.release(request)
    this.requests -= 1
    this.bytes -= request.bytes
    assert(this.#held <= this.requests, 'only requests that have not ended hold places')
  }

  admit(request: R): void {
    this.release(request)
    request.place = 'held'
    this.#held += 1
    this.#heldBytes += request.bytes
  }

  /** The request needs a new place, and waits ahead of those that have not had one. */
  requeue(request: R): void {
    this.release(request)
    this.#link(request, undefined, this.#first)
  }

  /** The request gives up its place, or stops waiting for one. Idempotent. */
  release(request: R): void {
    if (request.place === 'held') {
      this.#held -= 1
      this.#heldBytes -= request.bytes
    } else if (request.place === 'awaited') {
      this.#join(request.ahead, request.behind)
      request.ahead = request.behind = undefined
    }
    request.place = 'none'
  }

  /** Beyond its first size, the window grows only while requests wait here and do not wait at the hosts. */
  answered(tookMs: number): void {
    this.#recentMs += (tookMs - this.#recentMs) / answersAveraged
    if (tookMs < this.#quickestMs) this.#quickestMs = tookMs
    const isTooNarrow = this.#first !== undefined && tookMs < this.#quickestMs + limits.admissionTargetMs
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

  #link(request: R, ahead: R | undefined, behind: R | undefined): void {
    request.place = 'awaited'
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
