import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { Sibling } from '../../../model/versions/siblings.ts'
import { type Dot, isSameDot } from '../../../model/versions/version-vector.ts'
import type { DotSource } from '../../../storage/record-store.ts'
import type { DecidedRequest } from './decided-request.ts'
import { LockLeases } from './lock-leases.ts'

/**
 * Tracks which values of consistent buckets this host has written with the votes of a majority. Until the host sees a higher
 * round, it may write the next value without an intent. Only the exceptions are stored, since most writes win their vote.
 */
export class SettledKeys {
  #ring = ''
  #vnode = 0
  /** Everything that was written up to this counter counts as unsettled. */
  #since = 0
  readonly #unsettled = new Set<Key>()

  /** @param value the newest version that this host's replica holds @param ring see `ServedRing.voting` */
  has(key: Key, value: Sibling, ring: string, dots: DotSource): boolean {
    this.#restartIfChanged(ring, dots)
    return value.vnode === this.#vnode && value.counter > this.#since && !this.#unsettled.has(key)
  }

  /** Call before a value is sent to the owners. Do not call `has` for its key until the votes are counted. */
  begin(ring: string, dots: DotSource): void {
    this.#restartIfChanged(ring, dots)
  }

  /**
   * Call once the votes are counted.
   * @param isSettled whether a majority has voted for the value, including this host's replica
   */
  counted(key: Key, isSettled: boolean, dots: DotSource): void {
    if (isSettled) {
      if (this.#unsettled.size > 0) this.#unsettled.delete(key)
      return
    }
    if (this.#unsettled.size >= limits.unsettledKeysMax) this.#restart(this.#ring, dots)
    this.#unsettled.add(key)
  }

  /** Starts over if the vnode id or the ring has changed, since a new ring means that other owners vote. */
  #restartIfChanged(ring: string, dots: DotSource): void {
    if (ring !== this.#ring || dots.vnode !== this.#vnode) this.#restart(ring, dots)
  }

  #restart(ring: string, dots: DotSource): void {
    this.#ring = ring
    this.#vnode = dots.vnode
    this.#since = dots.counter
    this.#unsettled.clear()
  }
}

/**
 * The values that this host has proposed after they had expired, and that a majority has voted for. No renewal can follow them.
 * Forgetting one only costs another vote.
 */
export class VotedExpiries {
  readonly #dots = new Map<Key, Dot>()

  has(key: Key, value: Dot): boolean {
    const dot = this.#dots.get(key)
    return dot !== undefined && isSameDot(dot, value)
  }

  /** Call for each value that is chosen. */
  chosen(key: Key, dot: Dot, isExpired: boolean): void {
    if (this.#dots.size > 0) this.#dots.delete(key)
    if (!isExpired) return
    if (this.#dots.size >= limits.votedExpiriesMax) this.#dots.delete(this.#dots.keys().next().value!)
    this.#dots.set(key, dot)
  }
}

/** Shared empty list. Never mutated. */
const none: DecidedRequest[] = []

/**
 * The keys of consistent buckets that this coordinator is deciding. Requests that arrive meanwhile wait and are then decided
 * together, so many requests for one key cost little more than a single request.
 */
export class DecisionQueue {
  readonly settled = new SettledKeys()
  readonly expiries = new VotedExpiries()
  readonly leases = new LockLeases()
  /** Waiting requests, by key. A key that maps to `none` is being decided, but has no waiting requests. */
  readonly #waiting = new Map<Key, DecidedRequest[]>()

  /** @returns true if the request can be decided at once; false if it was queued */
  begin(decided: DecidedRequest): boolean {
    const { key } = decided.request
    const waiting = this.#waiting.get(key)
    if (waiting === undefined) this.#waiting.set(key, none)
    else if (waiting === none) this.#waiting.set(key, [decided])
    else waiting.push(decided)
    return waiting === undefined
  }

  /**
   * Call when a decision has finished.
   * @returns the requests for the next decision; if there are none, the key is free
   */
  next(key: Key): readonly DecidedRequest[] {
    const waiting = this.#waiting.get(key)
    const requests = waiting === undefined || waiting === none ? none : waiting.splice(0, limits.decidedTogetherMax)
    if (requests.length === 0) this.#waiting.delete(key)
    return requests
  }
}
