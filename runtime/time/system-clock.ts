import { clearTimeout, performance, realWallMs, setImmediate, setTimeout } from '../../bus/real-time.ts'
import type { Cancellable, Clock } from './clock.ts'

/** Maximum delay of setTimeout, 32 bits. Longer timers fire early and are set again. */
const delayMsMax = 0x7fff_ffff

/** Node counts from the last whole millisecond, so a timer may fire early and be set again. From this delay on, that is avoided. */
const exactMsMin = 50

const settled = Promise.resolve()

class Timeout implements Cancellable {
  readonly #timeout: NodeJS.Timeout
  constructor(delayMs: number, run: () => void) {
    const ms = delayMs < exactMsMin ? delayMs : delayMs + (process.hrtime()[1] % 1e6) / 1e6
    // Node truncates fractions, which would fire the timer too early. Newer versions warn about a time that has passed.
    this.#timeout = setTimeout(run, ms > 0 ? Math.min(Math.ceil(ms), delayMsMax) : 0)
  }
  cancel(): void {
    clearTimeout(this.#timeout)
  }
  keepAlive(isKept: boolean): void {
    if (isKept) this.#timeout.ref()
    else this.#timeout.unref()
  }
}

/** The machine's time. `defer` runs after pending input, so that messages that arrive together are handled together. */
export const systemClock: Clock = Object.freeze({
  now: () => performance.now(),
  wallMs: realWallMs,
  sleptMs: () => realWallMs() - performance.now(),
  after: (delayMs: number, run: () => void) => new Timeout(delayMs, run),
  defer: (run: () => void) => {
    setImmediate(run)
  },
  hurry: (run: () => void) => void settled.then(run),
  idleMs: () => performance.nodeTiming.idleTime
})

/** The machine's time, with timers that do not keep the thread alive. */
export const backgroundClock: Clock = Object.freeze({
  ...systemClock,
  after(delayMs: number, run: () => void) {
    const timer = new Timeout(delayMs, run)
    timer.keepAlive(false)
    return timer
  }
})
