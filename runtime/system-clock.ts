import type { Cancellable, Clock } from './clock.ts'

/** Maximum delay of setTimeout, 32 bits. Longer timers fire early and are set again. */
const delayMsMax = 0x7fff_ffff

const settled = Promise.resolve()

class Timeout implements Cancellable {
  readonly #timeout: NodeJS.Timeout
  constructor(delayMs: number, run: () => void) {
    // Node truncates fractions, which would fire the timer too early. Newer versions warn about a time that has passed.
    this.#timeout = setTimeout(run, delayMs > 0 ? Math.min(Math.ceil(delayMs), delayMsMax) : 0)
  }
  cancel(): void {
    clearTimeout(this.#timeout)
  }
}

/** The machine's time. `defer` runs after pending input, so that messages that arrive together are handled together. */
export const systemClock: Clock = Object.freeze({
  now: () => performance.now(),
  wallMs: () => Date.now(),
  after: (delayMs: number, run: () => void) => new Timeout(delayMs, run),
  defer: (run: () => void) => {
    setImmediate(run)
  },
  hurry: (run: () => void) => void settled.then(run),
  idleMs: () => performance.nodeTiming.idleTime
})
