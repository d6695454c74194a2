import type { NatsConnection } from 'nats'
import { LifeSigns } from './life-signs.ts'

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
    this.#hasSent = true
    if (this.#timer !== undefined) return
    this.#signs = new LifeSigns(this.#nc)
    this.#quiet = 0
    this.#timer = setInterval(() => this.#tick(), tickMs).unref()
  }

  /** The connection has ended or was replaced. */
  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
    this.#quiet = 0
  }

  #tick(): void {
    if (this.#signs?.look() === true) {
      this.#quiet = 0
      if (!this.#hasSent) this.stop()
      this.#hasSent = false
      return
    }
    this.#quiet += 1
    if (this.#quiet === quietTicks) {
      this.#nc.flush().catch(() => {
        // The connection has ended, which is reported elsewhere.
      })
    }
    if (this.#quiet % silentTicks === 0) this.#silent()
  }
}
