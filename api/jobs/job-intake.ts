import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { errorOf } from '../client/errors.ts'
import type { RecordPorts } from './job-records.ts'

/** Bounds on the requests that a door works on. Higher: more share a flush, but more time out if the host stalls. */
export const placesMin = 8
const placesMax = 128
/** A request that takes less than this share of its timeout adds a place, if others wait. A slower one removes a place. */
const quickShare = 1 / 8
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
  /** When it has to stop waiting, or to give up its place. */
  untilMs: number
  decide(isAdmitted: boolean): void
}

/**
 * Admits the requests for jobs at one door. A write takes four steps, so too many at once would all run out of time half-way.
 * The others wait for up to half of their timeout, and are then refused before anything is written for them.
 */
export class JobIntake {
  readonly #running = new Set<Entry>()
  /** The oldest first. It is empty unless all places are taken. */
  readonly #waiting = new Set<Entry>()
  #places = placesMin
  #waitingBytes = 0
  #isChecking = false

  /** @throws {Overloaded} the work has not begun */
  async run<T>(bytes: number, ports: IntakePorts, work: () => Promise<T>): Promise<T> {
    if (this.#waiting.size >= waitingMax || this.#waitingBytes >= waitingBytesMax) throw tooManyJobRequests
    let entry!: Entry
    const admitted = new Promise<boolean>(decide => (entry = { bytes, untilMs: ports.startedMs + ports.timeoutMs / 2, decide }))
    if (this.#running.size < this.#places) this.#begin(entry, ports.nowMs())
    else {
      this.#waiting.add(entry)
      this.#waitingBytes += bytes
      if (!this.#isChecking) void this.#keepChecking(ports)
    }
    if (!(await admitted)) throw tooManyJobRequests
    const begunMs = ports.nowMs()
    try {
      return await work()
    } finally {
      this.#running.delete(entry)
      this.#adapt(ports.nowMs() - begunMs < ports.timeoutMs * quickShare)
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
      for (const entry of this.#running) if (entry.untilMs <= nowMs) this.#running.delete(entry)
      for (const entry of this.#waiting) if (entry.untilMs <= nowMs) this.#endWait(entry, nowMs)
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

  #endWait(entry: Entry, nowMs: number): void {
    this.#waiting.delete(entry)
    this.#waitingBytes -= entry.bytes
    if (entry.untilMs <= nowMs) entry.decide(false)
    else this.#begin(entry, nowMs)
  }

  #begin(entry: Entry, nowMs: number): void {
    entry.untilMs = nowMs + stuckMs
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
