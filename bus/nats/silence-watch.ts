import type { NatsConnection } from 'nats'
import { socketOf } from './nats-wire.ts'
import { clearTimeout, setTimeout } from '../real-time.ts'

/**
 * Detects whether the other end of a connection is alive. There are two signs of life: bytes arrive from it, or it accepts more
 * bytes after output had queued up.
 */
export class LifeSigns {
  readonly #nc: NatsConnection
  #arrived = 0
  #taken = 0
  #hasQueue = false

  constructor(nc: NatsConnection) {
    this.#nc = nc
    this.look()
  }

  /** @returns whether there was a sign since the last call */
  look(): boolean {
    const socket = socketOf(this.#nc)
    // Counts bytes, since a large message that is still arriving is no silence.
    const arrived = socket?.bytesRead ?? this.#arrived
    const queued = socket?.writableLength ?? 0
    const taken = (socket?.bytesWritten ?? 0) - queued
    // If nothing is queued, the operating system accepts bytes even for a frozen server.
    const isAlive = arrived !== this.#arrived || (this.#hasQueue && taken !== this.#taken)
    this.#arrived = arrived
    this.#taken = taken
    this.#hasQueue = queued > 0
    return isAlive
  }
}

const tickMs = 200
/** Ticks without a sign of life after which the server is pinged. */
const quietTicks = 2
/**
 * Ticks without a sign of life after which the server counts as silent. Lower: a frozen server is abandoned sooner, but so is
 * one that is only short of CPU time.
 */
const silentTicks = 6

/**
 * Detects within about a second that a server accepts data but does not answer, as if frozen. It checks only while data is being
 * sent, so an idle connection costs nothing. Time is counted in ticks, so that a process that was suspended itself does not blame
 * the server.
 */
export class SilenceWatch {
  readonly #nc: NatsConnection
  readonly #silent: () => void
  #signs: LifeSigns | undefined
  #timer: NodeJS.Timeout | undefined
  #hasSent = false
  #quiet = 0

  /** @param silent called when the server falls silent, and about every second while it stays so */
  constructor(nc: NatsConnection, silent: () => void) {
    this.#nc = nc
    this.#silent = silent
  }

  get isSilent(): boolean {
    return this.#quiet >= silentTicks
  }

  /** Data was sent to the server. */
  sent(): void {
    this.#hasSent = this.#timer !== undefined
    if (this.#hasSent) return
    this.#signs = new LifeSigns(this.#nc)
    // Nothing would happen at the first ticks, so they are skipped.
    this.#quiet = quietTicks - 1
    this.#tickAfter(quietTicks)
  }

  /** The connection has ended or was replaced. */
  stop(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#quiet = 0
  }

  #tickAfter(ticks: number): void {
    this.#timer = setTimeout(() => this.#tick(), ticks * tickMs).unref()
  }

  #tick(): void {
    if (this.#signs?.look() === true) {
      this.#quiet = 0
      if (this.#hasSent) this.#tickAfter(1)
      else this.stop()
      this.#hasSent = false
      return
    }
    this.#tickAfter(1)
    this.#quiet += 1
    if (this.#quiet === quietTicks) {
      this.#nc.flush().catch(() => {
        // The connection has ended, which is reported elsewhere.
      })
    }
    if (this.#quiet % silentTicks === 0) this.#silent()
  }
}
