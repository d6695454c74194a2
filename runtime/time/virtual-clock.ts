import type { Cancellable, Clock } from './clock.ts'
import { systemClock } from './system-clock.ts'

/** A scheduled event. */
class Event implements Cancellable {
  readonly at: number
  readonly sequence: number
  readonly host: HostClock
  run: (() => void) | undefined
  constructor(at: number, sequence: number, host: HostClock, run: () => void) {
    this.at = at
    this.sequence = sequence
    this.host = host
    this.run = run
  }
  cancel(): void {
    this.run = undefined
  }
}

/** One host's view of virtual time. Created by `VirtualClock.host`. */
export class HostClock implements Clock {
  readonly name: string
  /** Offset of this host's wall clock, to simulate skew or a jump. */
  wallOffsetMs = 0
  readonly #clock: VirtualClock
  #held: Event[] | undefined = undefined
  #ended = false

  constructor(clock: VirtualClock, name: string) {
    this.#clock = clock
    this.name = name
  }

  now(): number {
    return this.#clock.now()
  }

  wallMs(): number {
    return this.#clock.wallMs() + this.wallOffsetMs
  }

  after(delayMs: number, run: () => void): Cancellable {
    return this.#clock.schedule(delayMs, this, run)
  }

  defer(run: () => void): void {
    const turnMs = this.#clock.turnMsOf?.(this.name) ?? 0
    this.#clock.schedule(turnMs === 0 ? 0 : turnMs - (this.now() % turnMs), this, run)
  }

  get paused(): boolean {
    return this.#held !== undefined
  }

  /** Suspends this host's events, as SIGSTOP does, while time continues. */
  pause(): void {
    this.#held ??= []
  }

  /** Runs the suspended events now, in order. */
  resume(): void {
    const held = this.#held
    this.#held = undefined
    // An event can be cancelled until it runs, for example by the one before it.
    for (const event of held ?? []) if (event.run !== undefined) this.#clock.schedule(0, this, () => event.run?.())
  }

  /** Drops this host's events permanently, as `kill -9` does. A restarted host needs a new clock. */
  end(): void {
    this.#ended = true
    this.#held = undefined
  }

  /** Used by the clock: whether an event may run now. */
  admit(event: Event): boolean {
    if (this.#ended) return false
    if (this.#held === undefined) return true
    this.#held.push(event)
    return false
  }
}

/**
 * Simulated time that advances only from event to event. Events at the same time run in the order in which they were scheduled,
 * so the same program always has the same history.
 */
export class VirtualClock implements Clock {
  readonly #heap: Event[] = []
  /** Events at the current time, in order; a queue with a moving head. */
  #soon: Event[] = []
  #soonHead = 0
  #now = 0
  #sequence = 0
  #events = 0
  readonly #wallStartMs: number
  readonly #own: HostClock
  /** Makes hosts busy: their turns begin only at multiples of this time, so that messages gather. */
  turnMsOf: ((host: string) => number) | undefined = undefined
  /** Makes the wall clock count whole milliseconds, as a real one does, so that writes can have equal stamps. */
  hasWholeWallMs = false

  /** @param wallStartMs the wall-clock time at `now() = 0`; default 2025-01-01 */
  constructor(wallStartMs = 1_735_689_600_000) {
    this.#wallStartMs = wallStartMs
    this.#own = new HostClock(this, '')
  }

  /** Creates a clock for one host, which can be skewed, paused and ended separately. */
  host(name: string, wallOffsetMs = 0): HostClock {
    const host = new HostClock(this, name)
    host.wallOffsetMs = wallOffsetMs
    return host
  }

  now(): number {
    return this.#now
  }

  wallMs(): number {
    return this.#wallStartMs + (this.hasWholeWallMs ? Math.floor(this.#now) : this.#now)
  }

  after(delayMs: number, run: () => void): Cancellable {
    return this.schedule(delayMs, this.#own, run)
  }

  defer(run: () => void): void {
    this.schedule(0, this.#own, run)
  }

  schedule(delayMs: number, host: HostClock, run: () => void): Cancellable {
    if (Number.isNaN(delayMs)) throw new RangeError('the delay is not a number: pass a number of milliseconds')
    const at = this.#now + Math.max(0, delayMs)
    const event = new Event(at, this.#sequence, host, run)
    this.#sequence += 1
    if (at <= this.#now) this.#soon.push(event)
    else this.#push(event)
    return event
  }

  /** Number of events that have run. */
  get events(): number {
    return this.#events
  }

  /** Number of scheduled events, including cancelled ones. */
  get waiting(): number {
    return this.#heap.length + this.#soon.length - this.#soonHead
  }

  /**
   * Runs the next event if it is due by `untilMs`.
   * @returns false if there was none
   */
  step(untilMs = Number.POSITIVE_INFINITY): boolean {
    const heap = this.#heap
    for (;;) {
      // Events in the heap for the current time were scheduled before those in `soon`.
      const top = heap.length === 0 ? undefined : heap[0]
      let event: Event
      if (top !== undefined && top.at <= this.#now) event = this.#pop()
      else if (this.#soonHead < this.#soon.length) event = this.#shift()
      else if (top !== undefined && top.at <= untilMs) event = this.#pop()
      else return false
      const run = event.run
      if (run === undefined) continue
      if (event.at > this.#now) this.#now = event.at
      if (!event.host.admit(event)) continue
      event.run = undefined
      this.#events += 1
      run()
      return true
    }
  }

  /**
   * Runs all events that are due by `untilMs`, then sets the time to `untilMs`.
   * @param eventsMax limit for programs that never become idle
   * @returns number of events that ran
   */
  run(untilMs: number, eventsMax = Number.POSITIVE_INFINITY): number {
    const before = this.#events
    while (this.step(untilMs)) {
      if (this.#events - before >= eventsMax) return eventsMax
    }
    this.#now = Math.max(this.#now, untilMs)
    return this.#events - before
  }

  /** Runs all events that are due within the next `ms`. */
  advance(ms: number): number {
    return this.run(this.#now + ms)
  }

  /**
   * Runs events until `work` settles. Unlike `run`, it lets promises continue after each event, as actors that await need.
   * @param eventsMax limit for programs that never become idle
   * @throws {Error} if the events run out or reach the limit first
   */
  async until<T>(work: Promise<T>, eventsMax = 1_000_000): Promise<T> {
    let isSettled = false
    const settled = (): boolean => (isSettled = true)
    work.then(settled, settled)
    for (let events = 0; ; events++) {
      await promisesContinued()
      if (isSettled) return work
      if (events === eventsMax || !this.step())
        throw new Error(
          `the promise has not settled after ${events} events, at ${this.#now} ms: await only promises that depend on this virtual clock`
        )
    }
  }

  /** Like `advance`, for actors that await. */
  async advanceAsync(ms: number): Promise<void> {
    const untilMs = this.#now + ms
    do await promisesContinued()
    while (this.step(untilMs))
    this.#now = Math.max(this.#now, untilMs)
  }

  #shift(): Event {
    const event = this.#soon[this.#soonHead]!
    this.#soonHead += 1
    if (this.#soonHead === this.#soon.length) {
      this.#soon = []
      this.#soonHead = 0
    } else if (this.#soonHead >= 4096) {
      this.#soon = this.#soon.slice(this.#soonHead)
      this.#soonHead = 0
    }
    return event
  }

  #push(event: Event): void {
    const heap = this.#heap
    let index = heap.length
    heap.push(event)
    while (index > 0) {
      const parent = (index - 1) >>> 1
      const above = heap[parent]!
      if (above.at < event.at || (above.at === event.at && above.sequence < event.sequence)) break
      heap[index] = above
      index = parent
    }
    heap[index] = event
  }

  #pop(): Event {
    const heap = this.#heap
    const top = heap[0]!
    const last = heap.pop()!
    const size = heap.length
    if (size > 0) {
      let index = 0
      for (;;) {
        let child = 2 * index + 1
        if (child >= size) break
        let below = heap[child]!
        const right = heap[child + 1]
        if (right !== undefined && (right.at < below.at || (right.at === below.at && right.sequence < below.sequence))) {
          child += 1
          below = right
        }
        if (last.at < below.at || (last.at === below.at && last.sequence < below.sequence)) break
        heap[index] = below
        index = child
      }
      heap[index] = last
    }
    return top
  }
}

/** Resolves once every chain of promises that can continue has done so, which takes a pass of the real event loop. */
function promisesContinued(): Promise<void> {
  return new Promise(resolve => systemClock.defer(resolve))
}
