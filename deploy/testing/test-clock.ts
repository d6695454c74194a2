import { clearTimeout, performance, setImmediate, setTimeout } from '../../bus/real-time.ts'
import type { Cancellable, Clock } from '../../runtime/time/clock.ts'

const realNow = performance.now.bind(performance)

/** How much of an advance the host lives through, timer by timer. This covers its longest wait that a program can notice. */
const livedMsMax = 15_000
/** Most timers of the program that one advance stops at. Only the wall clock skips the rest, so a lock stays held for a month. */
const stopsMax = 500
/** Most events in one turn of the event loop, so that a busy store does not keep the program from its input. */
const turnEventsMax = 1_000
/** Most turns that an advance waits at one point in time. A program that keeps the store busy cannot stop it. */
const turnsMax = 1_000
const realDelayMsMax = 60_000

interface Timer {
  /** On the host's monotonic clock. */
  atMs: number
  readonly isProgram: boolean
  readonly run: () => void
}

/**
 * What the program needs of the store's timers.
 * - `awaited`: it waits for the store, so they keep the process alive.
 * - `followed`: a feed waits, perhaps for an expiry, so they keep the store in memory.
 * - `none`: they run only for as long as the program refers to the store.
 */
export type Demand = 'awaited' | 'followed' | 'none'

/** A function of its own, because a closure in a method would keep `this`. */
function callWeakly(run: WeakRef<() => void>): void {
  run.deref()?.()
}

/**
 * The time of a test store: the machine's, plus all advances. A long advance skips most of its time. The wall clock and the
 * program's clock include what was skipped. The host's monotonic clock does not, so its periodic work is not repeated for a
 * month, and no deadline of a request passes.
 */
export class TestClock {
  /** For actors and requests. */
  readonly host: Clock = this.#clock(false)
  /** For the rest of the store, such as the renewal of a lock. */
  readonly program: Clock = this.#clock(true)
  readonly #demand: () => Demand
  readonly #onTime = (): void => this.#turn()
  readonly #weakOnTime = new WeakRef(this.#onTime)
  readonly #wallStartMs = Date.now() - realNow()
  /** There are only a few: the actors of a thread share one, and so do requests. */
  readonly #timers = new Set<Timer>()
  #livedMs = 0
  #skippedMs = 0
  #programSkippedMs = 0
  #events = 0
  #real: NodeJS.Timeout | undefined = undefined
  #isTurnDue = false
  #isClosed = false

  constructor(demand: () => Demand) {
    this.#demand = demand
  }

  /**
   * Moves the time forward. Timers fire in order, and the work that each one causes is done before the next.
   * @param slow calls that wait in real time; no time is added while there are any
   */
  async advance(ms: number, slow: ReadonlySet<Promise<unknown>>): Promise<void> {
    let skipMs = Math.max(0, ms - livedMsMax)
    let liveMs = ms - skipMs
    await this.#settle(slow)
    for (let stops = 0; skipMs > 0; stops++) {
      const stepMs = stops < stopsMax ? Math.min(skipMs, this.#untilNextMs(true)) : skipMs
      this.#skippedMs += stepMs
      if (stops < stopsMax) {
        this.#programSkippedMs += stepMs
        for (const timer of this.#timers) if (timer.isProgram) timer.atMs -= stepMs
      }
      skipMs -= stepMs
      await this.#settle(slow)
    }
    while (liveMs > 0) {
      const stepMs = Math.min(liveMs, this.#untilNextMs(false))
      this.#livedMs += stepMs
      liveMs -= stepMs
      await this.#settle(slow)
    }
  }

  /** Runs what is due in the next turn of the event loop, and then decides again whether to keep the process alive. */
  wake(): void {
    if (this.#isTurnDue || this.#isClosed) return
    this.#isTurnDue = true
    setImmediate(() => {
      this.#isTurnDue = false
      this.#turn()
    })
  }

  /** The host's timers do not fire any more. The program's fire at once, so that no call stays in a pause. */
  close(): void {
    this.#isClosed = true
    clearTimeout(this.#real)
    for (const { isProgram, run } of this.#timers) if (isProgram) setImmediate(run)
    this.#timers.clear()
  }

  #clock(isProgram: boolean): Clock {
    return {
      now: () => this.#now() + (isProgram ? this.#programSkippedMs : 0),
      wallMs: () => Math.floor(this.#wallStartMs + this.#now() + this.#skippedMs),
      after: (delayMs, run) => this.#after(delayMs, isProgram, run),
      defer: run => void this.#after(0, false, run)
    }
  }

  #now(): number {
    return realNow() + this.#livedMs
  }

  #after(delayMs: number, isProgram: boolean, run: () => void): Cancellable {
    if (this.#isClosed) {
      if (isProgram) setImmediate(run)
      return { cancel() {} }
    }
    const timer: Timer = { atMs: this.#now() + Math.max(0, delayMs), isProgram, run }
    this.#timers.add(timer)
    this.wake()
    return { cancel: () => void this.#timers.delete(timer) }
  }

  #next(isProgramOnly: boolean): Timer | undefined {
    let next: Timer | undefined
    for (const timer of this.#timers)
      if ((timer.isProgram || !isProgramOnly) && (next === undefined || timer.atMs < next.atMs)) next = timer
    return next
  }

  #untilNextMs(isProgramOnly: boolean): number {
    return Math.max(0, (this.#next(isProgramOnly)?.atMs ?? Number.POSITIVE_INFINITY) - this.#now())
  }

  #turn(): void {
    if (this.#isClosed) return
    for (let events = 0; events < turnEventsMax; events++) {
      const next = this.#next(false)
      if (next === undefined || next.atMs > this.#now()) break
      this.#timers.delete(next)
      this.#events++
      next.run()
    }
    clearTimeout(this.#real)
    const delayMs = Math.min(this.#untilNextMs(false), realDelayMsMax)
    if (delayMs === 0) return this.wake()
    const demand = this.#demand()
    const wholeMs = Math.ceil(delayMs)
    this.#real = demand === 'none' ? setTimeout(callWeakly, wholeMs, this.#weakOnTime) : setTimeout(this.#onTime, wholeMs)
    if (demand !== 'awaited') this.#real.unref()
  }

  /** Runs everything that is due, and whatever the program does in response. */
  async #settle(slow: ReadonlySet<Promise<unknown>>): Promise<void> {
    for (let turns = 0; turns < turnsMax; turns++) {
      const before = this.#events
      this.#turn()
      if (slow.size > 0) await Promise.allSettled(slow)
      await new Promise(resolve => setImmediate(resolve))
      if (this.#events === before && slow.size === 0 && this.#untilNextMs(false) > 0) return
    }
  }
}
