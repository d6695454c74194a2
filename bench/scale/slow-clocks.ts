import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers'
import promisedTimers from 'node:timers/promises'

/*
 * Loaded with `--import` into each thread of a process, before its own code. Its clocks and timers then run slower, so that it does
 * as much in one of its seconds as it would with cores of its own. This is time dilation, after Gupta et al., DieCast (NSDI 2008).
 */

/** The value of the variable `SLOW_CLOCKS`, in JSON. */
export interface Slowdown {
  /** Seconds that one second of the process lasts. */
  readonly factor: number
  /** The wall time at which its clock was right. It is the same for all processes of a cluster. */
  readonly fromMs: number
}

const delayMsMax = 2 ** 31 - 1
const { factor, fromMs } = JSON.parse(process.env['SLOW_CLOCKS']!) as Slowdown
const { nodeTiming } = performance
const real = { now: performance.now.bind(performance), wallMs: Date.now, wait: promisedTimers.setTimeout }

const slowWallMs = (realMs: number): number => fromMs + (realMs - fromMs) / factor
const stretched = (delayMs = 0): number => Math.min(delayMs * factor, delayMsMax)

Date.now = () => Math.floor(slowWallMs(real.wallMs()))
Object.defineProperties(performance, {
  now: { value: () => real.now() / factor },
  timeOrigin: { value: slowWallMs(performance.timeOrigin) },
  nodeTiming: {
    value: {
      get idleTime(): number {
        return nodeTiming.idleTime / factor
      }
    }
  }
})
for (const name of ['setTimeout', 'setInterval'] as const) {
  const start = timers[name]
  const slow = (run: (...values: unknown[]) => void, delayMs?: number, ...values: unknown[]): NodeJS.Timeout =>
    start(run, stretched(delayMs), ...values)
  for (const holder of [globalThis, timers]) Object.assign(holder, { [name]: slow })
}
promisedTimers.setTimeout = (delayMs, value, options) => real.wait(stretched(delayMs), value, options)
syncBuiltinESMExports()
