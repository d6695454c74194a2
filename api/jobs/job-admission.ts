import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { errorOf } from '../requests/errors.ts'
import type { RecordPorts } from './job-records.ts'

/**
 * Bounds on the requests that a door works on. Higher: more of them share each message, flush and turn on a processor, but more
 * time out if the host stalls. The upper one leaves other requests places within a NATS door's in-flight limit.
 */
export const placesMin = 32
const placesMax = limits.inFlightRequestsMin - 32
/** A request that takes less than this share of its timeout adds a place, if others wait. A slower one removes a place. */
const quickShare = 1 / 4
/** A waiting request is refused when it has only this share of its timeout left. */
const leftShareMin = 1 / 16
/** A request with more than this share left takes a free place however slow others were, which may have needed other hosts. */
const leftShareAmple = 3 / 4
/** This many requests run even if they seem too late. They show when a stall has passed. */
export const probes = 2
/** A request needs the usual time, and this many times the usual excess. Lower: more begin, but more time out half-way. */
const excessFactor = 4
/** The averages cover as many requests as are in flight, up to this. */
const averagedMax = 32
/** Steps of a write after its read: the reservation, the pointers and the commit. */
const stepsAfterRead = 3
/** Most requests that wait, and most bytes of them. */
export const waitingMax = 8192
const waitingBytesMax = 64 * 1024 * 1024
/** A request that takes longer gives up its place, so that a frozen host or a limited bucket does not keep the others out. */
const stuckMs = 1_000
const checkMs = 50

export interface AdmissionPorts extends Pick<RecordPorts, 'nowMs' | 'pause' | 'timeoutMs'> {
  /** When the request arrived, by `nowMs`. */
  readonly startedMs: number
}

interface Entry {
  readonly bytes: number
  readonly timeoutMs: number
  readonly deadlineMs: number
  /** Since when it has its place. */
  sinceMs: number
  /** If it was refused after its read: how long the other steps would have taken. */
  skippedMs: number
  decide(isAdmitted: boolean): void
}

/**
 * Admits the requests for jobs at one door. A write takes four steps, so too many at once would all run out of time half-way.
 * The others wait while they could still finish in time, and are then refused before anything is written for them.
 */
export class JobAdmission {
  readonly #running = new Set<Entry>()
  /** The oldest first. */
  readonly #waiting = new Set<Entry>()
  #places = placesMin
  /** Averages of recent requests: their time, how far it exceeded the average, and the number in flight at their end. */
  #usualMs = 0
  #excessMs = 0
  #usualRunning = 1
  #waitingBytes = 0
  #isChecking = false

  /**
   * @param work calls `checkPace` between its read and its first write
   * @throws {Overloaded} nothing was written
   */
  async run<T>(bytes: number, ports: AdmissionPorts, work: (checkPace: () => void) => Promise<T>): Promise<T> {
    if (this.#waiting.size >= waitingMax || this.#waitingBytes >= waitingBytesMax) throw tooManyJobRequests
    // Each burst starts with few places, since its arrival alone slows the host.
    if (this.#running.size + this.#waiting.size === 0) this.#places = placesMin
    const { startedMs, timeoutMs } = ports
    let entry!: Entry
    const admitted = new Promise<boolean>(
      decide => (entry = { bytes, timeoutMs, deadlineMs: startedMs + timeoutMs, sinceMs: startedMs, skippedMs: 0, decide })
    )
    if (this.#hasPlaceFor(entry, ports.nowMs())) this.#begin(entry, ports.nowMs())
    else {
      this.#waiting.add(entry)
      this.#waitingBytes += bytes
      if (!this.#isChecking) void this.#keepChecking(ports)
    }
    if (!(await admitted)) throw tooManyJobRequests
    try {
      return await work(() => this.#checkPace(entry, ports.nowMs()))
    } finally {
      this.#running.delete(entry)
      const tookMs = ports.nowMs() - entry.sinceMs + entry.skippedMs
      this.#noteTime(tookMs)
      this.#adapt(tookMs < Math.min(stuckMs, timeoutMs * quickShare))
      this.#fillPlaces(ports.nowMs())
    }
  }

  /** At worst, the time of a request grows in proportion to the number in flight. It need not shrink with that number. */
  #hasPlaceFor({ deadlineMs, timeoutMs }: Entry, nowMs: number): boolean {
    const running = this.#running.size
    if (running >= this.#places) return false
    const neededMs = (this.#usualMs + excessFactor * this.#excessMs) * Math.max(1, (running + 1) / this.#usualRunning)
    return running < probes || deadlineMs - nowMs > Math.min(neededMs, timeoutMs * leftShareAmple)
  }

  /** The averages come too late for the first requests of a burst or a stall. Their own read shows how slow the hosts are. */
  #checkPace(entry: Entry, nowMs: number): void {
    const restMs = stepsAfterRead * (nowMs - entry.sinceMs)
    if (this.#waiting.size === 0 || nowMs + restMs <= entry.deadlineMs) return
    entry.skippedMs = restMs
    throw tooManyJobRequests
  }

  #adapt(wasQuick: boolean): void {
    if (!wasQuick) this.#places = Math.max(placesMin, this.#places - 1)
    else if (this.#waiting.size > 0) this.#places = Math.min(placesMax, this.#places + 1)
  }

  async #keepChecking(ports: AdmissionPorts): Promise<void> {
    this.#isChecking = true
    while (this.#waiting.size > 0) {
      await ports.pause(checkMs)
      const nowMs = ports.nowMs()
      for (const entry of this.#running)
        if (nowMs - entry.sinceMs >= stuckMs) {
          this.#running.delete(entry)
          this.#noteTime(nowMs - entry.sinceMs)
        }
      for (const entry of this.#waiting) this.#endsWait(entry, nowMs)
    }
    this.#isChecking = false
  }

  #noteTime(tookMs: number): void {
    const running = this.#running.size + 1
    const weight = 1 / Math.min(running, averagedMax)
    this.#usualRunning += (running - this.#usualRunning) * weight
    this.#excessMs += (Math.max(0, tookMs - this.#usualMs) - this.#excessMs) * weight
    this.#usualMs += (tookMs - this.#usualMs) * weight
  }

  /** Stops at the first request that has to go on waiting. The next check looks at those behind it. */
  #fillPlaces(nowMs: number): void {
    for (const entry of this.#waiting) if (!this.#endsWait(entry, nowMs)) return
  }

  /** Begins or refuses a request, if it is time to. One that could not finish now goes on waiting, since a stall may pass. */
  #endsWait(entry: Entry, nowMs: number): boolean {
    if (entry.deadlineMs - nowMs <= entry.timeoutMs * leftShareMin) entry.decide(false)
    else if (this.#hasPlaceFor(entry, nowMs)) this.#begin(entry, nowMs)
    else return false
    this.#waiting.delete(entry)
    this.#waitingBytes -= entry.bytes
    return true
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
