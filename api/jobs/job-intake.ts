import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { errorOf } from '../client/errors.ts'
import type { RecordPorts } from './job-records.ts'

/** Bounds on the requests that a door works on. Higher: more share a flush, but more time out if the host stalls. */
export const placesMin = 8
const placesMax = 128
/** A request that takes less than this share of its timeout adds a place, if others wait. A slower one removes a place. */
const quickShare = 1 / 8
/**
 * A request stops waiting when it has this many times as long left as recent ones took, within these shares of its timeout.
 * Lower: more of a burst is served, but a shorter stall makes begun requests time out.
 */
const reserveFactor = 2
const [reserveShareMin, reserveShareMax] = [1 / 8, 1 / 2]
/** How much of the slowest request's time is still remembered after one more has ended. */
const fading = 1 - 1 / placesMax
/** Most requests that wait, and most bytes of them. */
export const waitingMax = 8192
const waitingBytesMax = 64 * 1024 * 1024
/** A request that takes longer gives up its place, so that a frozen host or a limited bucket does not keep the others out. */
const stuckMs = 1_000
const checkMs = 50

export interface IntakePorts extends Pick<RecordPorts, 'nowMs' | 'pause' | 'timeoutMs'> {
  /** When the request arrived, by `nowMs`. */
  readonly startedMs: number
}

interface Entry {
  readonly bytes: number
  readonly timeoutMs: number
  /** Since when it waits, or has its place. */
  sinceMs: number
  decide(isAdmitted: boolean): void
}

/**
 * Admits the requests for jobs at one door. A write takes four steps, so too many at once would all run out of time half-way.
 * The others wait while they could still finish in time, and are then refused before anything is written for them.
 */
export class JobIntake {
  readonly #running = new Set<Entry>()
  /** The oldest first. It is empty unless all places are taken. */
  readonly #waiting = new Set<Entry>()
  #places = placesMin
  /** The time of the slowest recent request. */
  #slowestMs = 0
  #waitingBytes = 0
  #isChecking = false

  /** @throws {Overloaded} the work has not begun */
  async run<T>(bytes: number, ports: IntakePorts, work: () => Promise<T>): Promise<T> {
    if (this.#waiting.size >= waitingMax || this.#waitingBytes >= waitingBytesMax) throw tooManyJobRequests
    let entry!: Entry
    const admitted = new Promise<boolean>(
      decide => (entry = { bytes, timeoutMs: ports.timeoutMs, sinceMs: ports.startedMs, decide })
    )
    if (this.#running.size < this.#places) this.#begin(entry, ports.nowMs())
    else {
      this.#waiting.add(entry)
      this.#waitingBytes += bytes
      if (!this.#isChecking) void this.#keepChecking(ports)
    }
    if (!(await admitted)) throw tooManyJobRequests
    try {
      return await work()
    } finally {
      this.#running.delete(entry)
      const tookMs = ports.nowMs() - entry.sinceMs
      this.#slowestMs = Math.max(tookMs, this.#slowestMs * fading)
      this.#adapt(tookMs < ports.timeoutMs * quickShare)
      this.#fillPlaces(ports.nowMs())
    }
  }

  /** Each burst starts with few places, since its arrival alone slows the host. */
  #adapt(wasQuick: boolean): void {
    if (this.#running.size + this.#waiting.size === 0) this.#places = placesMin
    else if (!wasQuick) this.#places = Math.max(placesMin, this.#places - 1)
    else if (this.#waiting.size > 0) this.#places = Math.min(placesMax, this.#places + 1)
  }

  async #keepChecking(ports: IntakePorts): Promise<void> {
    this.#isChecking = true
    while (this.#waiting.size > 0) {
      await ports.pause(checkMs)
      const nowMs = ports.nowMs()
      for (const entry of this.#running) {
        this.#slowestMs = Math.max(this.#slowestMs, nowMs - entry.sinceMs)
        if (nowMs - entry.sinceMs >= stuckMs) this.#running.delete(entry)
      }
      for (const entry of this.#waiting) if (this.#isTooLate(entry, nowMs)) this.#endWait(entry, nowMs)
      this.#fillPlaces(nowMs)
    }
    this.#isChecking = false
  }

  #fillPlaces(nowMs: number): void {
    for (const entry of this.#waiting) {
      if (this.#running.size >= this.#places) return
      this.#endWait(entry, nowMs)
    }
  }

  #isTooLate({ sinceMs, timeoutMs }: Entry, nowMs: number): boolean {
    const reserveMs = Math.max(
      timeoutMs * reserveShareMin,
      Math.min(timeoutMs * reserveShareMax, reserveFactor * this.#slowestMs)
    )
    return nowMs + reserveMs >= sinceMs + timeoutMs
  }

  #endWait(entry: Entry, nowMs: number): void {
    this.#waiting.delete(entry)
    this.#waitingBytes -= entry.bytes
    if (this.#isTooLate(entry, nowMs)) entry.decide(false)
    else this.#begin(entry, nowMs)
  }

  #begin(entry: Entry, nowMs: number): void {
    entry.sinceMs = nowMs
    this.#running.add(entry)
    entry.decide(true)
  }
}

/** One error serves all refusals, since a stack trace would be most of their cost. */
export const tooManyJobRequests = errorOf(
  fault('overloaded', 'too many requests for jobs are waiting: retry at a lower rate, or with a longer timeout', {
    outcome: 'refused',
    retryAfterMs: limits.overloadRetryMs
  })
)
