import { limits } from '../../model/limits.ts'
import { type Cancellable, type Clock, untilNextMs } from '../../runtime/time/clock.ts'

/** A silence counts from when a ping was due, so it is underrated by at most these intervals. Lower: more wake-ups. */
const idleIntervalMs = 500
const busyIntervalMs = 100
/** How long the short interval lasts after a request. */
const busyMs = 2_000
/**
 * A silence applies until this many more pings have returned, since one ping does not order other sockets. They are counted, not
 * timed, so a thread that reads a long backlog stays careful for longer.
 */
const pingsAfter = 3
/** Most silences that are remembered. */
const endedMax = 32

/** Something that requests pass through, and that may stand still. */
export interface Pinged {
  /** Rejects if there is no connection. */
  ping(): Promise<void>
  /** Changes if another process takes its place, which holds none of the old requests. */
  identity?(): string | undefined
}

/** Measures the silences of a thread or a server: the times in which a ping was overdue, and no request came through. */
export class Pulse {
  readonly #clock: Clock
  readonly #pinged: Pinged
  /** The longest silence during each of the latest pings, newest first. */
  readonly #silencesMs = Array.from({ length: pingsAfter + 1 }, () => 0)
  /** The greatest of `#silencesMs`. */
  #heldMs = 0
  /** From this time on, a sign of life is overdue. Infinite unless the pulse runs. */
  #dueMs = Number.POSITIVE_INFINITY
  #requestMs = Number.NEGATIVE_INFINITY
  #identity: string | undefined
  #timer: Cancellable | undefined
  #onCalm: (() => void) | undefined
  /** Silences that have ended, oldest first. Each is longer than all later ones. */
  #ended: { readonly ms: number; readonly endMs: number }[] = []

  constructor(clock: Clock, pinged: Pinged) {
    this.#clock = clock
    this.#pinged = pinged
  }

  /** @param onCalm called after each ping that leaves no silence to be careful of */
  start(onCalm?: () => void): void {
    this.#onCalm = onCalm
    this.#dueMs = this.#clock.now()
    this.#identity = this.#pinged.identity?.()
    this.#ping()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#dueMs = Number.POSITIVE_INFINITY
    this.#heldMs = 0
  }

  get isRunning(): boolean {
    return this.#dueMs !== Number.POSITIVE_INFINITY
  }

  /** The longest silence that has only just ended; 0 if there is none. */
  get heldMs(): number {
    return this.#heldMs
  }

  /** The length of a silence that has not ended; 0 if there is none. */
  silentMs(nowMs: number): number {
    const ms = nowMs - this.#dueMs
    return ms >= limits.lateMarginMs && this.#identity === this.#pinged.identity?.() ? ms : 0
  }

  /** The silence that work may have waited out, if it began at that time. */
  longestSince(begunMs: number): number {
    return Math.max(this.silentMs(this.#clock.now()), this.#ended.find(({ endMs }) => endMs > begunMs)?.ms ?? 0)
  }

  /** A request has come through. @returns how long it may have been held up */
  passed(nowMs: number): number {
    this.#requestMs = nowMs
    if (nowMs > this.#dueMs) this.#heard(nowMs)
    return this.#heldMs
  }

  #heard(nowMs: number): void {
    const ms = this.silentMs(nowMs)
    this.#dueMs = nowMs
    if (ms === 0) return
    this.#silencesMs[0] = Math.max(this.#silencesMs[0]!, ms)
    this.#heldMs = Math.max(this.#heldMs, ms)
    this.#ended = [...this.#ended.filter(each => each.ms > ms), { ms, endMs: nowMs }].slice(-endedMax)
  }

  /** While all is calm, a recent request is as good a sign of life as a ping, and costs nothing. */
  readonly #ping = (): void => {
    const delayMs = this.#requestMs + busyIntervalMs - this.#clock.now()
    const isCalm = this.#heldMs === 0 && this.#onCalm === undefined && this.#identity === this.#pinged.identity?.()
    if (!isCalm || delayMs < busyIntervalMs / 2) return void this.#pinged.ping().then(this.#answered, this.#failed)
    this.#dueMs = this.#requestMs + busyIntervalMs
    this.#timer = this.#clock.after(delayMs, this.#ping)
  }

  readonly #answered = (): void => {
    if (!this.isRunning) return
    const nowMs = this.#clock.now()
    this.#heard(nowMs)
    this.#identity = this.#pinged.identity?.()
    this.#silencesMs.copyWithin(1, 0)[0] = 0
    this.#heldMs = Math.max(...this.#silencesMs)
    const intervalMs = nowMs - this.#requestMs < busyMs ? busyIntervalMs : idleIntervalMs
    const delayMs = this.#heldMs > 0 ? busyIntervalMs : untilNextMs(nowMs, intervalMs)
    this.#dueMs = nowMs + delayMs
    this.#timer = this.#clock.after(delayMs, this.#ping)
    if (this.#heldMs === 0) this.#onCalm?.()
  }

  /** The silence goes on: a frozen server loses its connections, but keeps the requests. */
  readonly #failed = (): void => {
    if (this.isRunning) this.#timer = this.#clock.after(idleIntervalMs, this.#ping)
  }
}
