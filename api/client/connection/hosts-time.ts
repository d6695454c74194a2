import { closedDetail, fault } from '../../../model/fault.ts'
import { betterReading, type ClockReading, clockReading } from '../../../model/membership/clock-offset.ts'
import type { Clock } from '../../../runtime/time/clock.ts'
import { abortable } from '../../requests/abort.ts'
import { errorOf, type StoreError } from '../../requests/errors.ts'
import { timeoutAfter } from '../../requests/blocked-time.ts'

/** The client's wall clock has jumped if it moves this far against its monotonic clock. */
const jumpMsMin = 1_000

/**
 * The hosts' wall clock, by which values expire. Each reply with the ring sets it, and the monotonic clock advances it. That clock
 * stands still while the machine sleeps. A sleep looks just like a wall clock that was set forward, so only a host can tell
 * them apart.
 */
export class HostsTime {
  readonly #clock: Clock
  readonly #ask: () => void
  /** The hosts' wall clock against this client's monotonic one. */
  #reading: ClockReading | undefined
  #ownOffsetMs: number
  /** When a jump forward was noticed, by the monotonic clock. Set until a host has answered a later request. */
  #doubtedMs: number | undefined
  /** Empty unless `#doubtedMs` is set. Each stands for one call, and leaves at that call's timeout. */
  readonly #waiting = new Set<(error?: StoreError) => void>()

  /** @param ask has a host asked for its time, until one answers */
  constructor(clock: Clock, ask: () => void) {
    this.#clock = clock
    this.#ask = ask
    this.#ownOffsetMs = clock.wallMs() - clock.now()
  }

  /** @param wallMs the time in a reply; not a positive number if the host's release sends none */
  heard(wallMs: number, tookMs: number): void {
    const [ownMs, nowMs] = [this.#clock.wallMs(), this.#clock.now()]
    this.#noticeJump(ownMs, nowMs)
    // The host may have answered before the sleep. The next request can begin only once this one has ended.
    if (this.#doubtedMs !== undefined && nowMs - tookMs < this.#doubtedMs) return this.#clock.defer(this.#ask)
    if (Number.isFinite(wallMs) && wallMs > 0) {
      this.#reading = betterReading(this.#reading, clockReading(wallMs, nowMs, tookMs, nowMs))
      this.#ownOffsetMs = ownMs - nowMs
    } else if (this.#doubtedMs !== undefined) this.#reading = undefined
    this.#doubtedMs = undefined
    for (const end of this.#waiting) end()
  }

  /** Milliseconds since 1970; the client's own clock until a host has sent its time. It is behind while `untilKnown` waits. */
  wallMs(): number {
    const ownMs = this.#clock.wallMs()
    if (this.#reading === undefined) return ownMs
    const nowMs = this.#clock.now()
    this.#noticeJump(ownMs, nowMs)
    return Math.round(nowMs + this.#reading.offsetMs)
  }

  /** See `BucketPorts.untilTimeKnown`. */
  untilKnown(timeoutMs: number, signal?: AbortSignal): Promise<void> | undefined {
    this.#noticeJump(this.#clock.wallMs(), this.#clock.now())
    if (this.#doubtedMs === undefined || this.#reading === undefined) return undefined
    return abortable({ signal }, () => this.#wait(timeoutMs))
  }

  /** Ends all waits. */
  close(): void {
    for (const end of this.#waiting) end(errorOf(fault('unavailable', closedDetail, { outcome: 'refused' })))
  }

  #noticeJump(ownMs: number, nowMs: number): void {
    const jumpMs = ownMs - nowMs - this.#ownOffsetMs
    if (Math.abs(jumpMs) <= jumpMsMin) return
    this.#ownOffsetMs = ownMs - nowMs
    if (jumpMs > 0) this.#doubtedMs = nowMs
    this.#ask()
  }

  #wait(timeoutMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (error?: StoreError): void => {
        timer.cancel()
        this.#waiting.delete(end)
        if (error === undefined) resolve()
        else reject(error)
      }
      const timer = timeoutAfter(this.#clock, timeoutMs, () => {
        const detail = `this machine was suspended or its clock was changed, and no host reported the current time within ${timeoutMs} ms: try again`
        end(errorOf(fault('timeout', detail, { outcome: 'refused' })))
      })
      this.#waiting.add(end)
    })
  }
}
