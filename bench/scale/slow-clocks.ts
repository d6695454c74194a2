import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers'
import promisedTimers from 'node:timers/promises'
import { getEnvironmentData, isMainThread, setEnvironmentData } from 'node:worker_threads'

/*
 * Loaded with `--import` into each thread of a host, before its own code. Once the benchmark sends a `Slowdown`, the host's clocks
 * and timeouts run slower, so that it does as much in one of its seconds as it would with cores of its own. This is time dilation,
 * after Gupta et al., DieCast (NSDI 2008). There is no way back, since pending timeouts would then look like a long pause.
 * Intervals keep their pace: they only watch connections and the directory's lock.
 */

/** A message to the host's process. */
export interface Slowdown {
  readonly kind: 'slow-clocks'
  /** Seconds that one second of the host lasts. */
  readonly factor: number
  /** Wall time of the change. It is the same for all hosts and lies ahead, so that no clock jumps. */
  readonly fromMs: number
}

const delayMsMax = 2 ** 31 - 1
const [factorAt, fromAt] = [0, 1]
const memoryName = 'slow-clocks'

if (isMainThread) setEnvironmentData(memoryName, new SharedArrayBuffer(2 * Float64Array.BYTES_PER_ELEMENT))
const shared = new Float64Array(getEnvironmentData(memoryName) as SharedArrayBuffer)
if (isMainThread) {
  shared.set([1, Infinity])
  process.on('message', ({ kind, factor, fromMs }: Slowdown) => kind === 'slow-clocks' && shared.set([factor, fromMs]))
}

const { timeOrigin, nodeTiming } = performance
const real = {
  now: performance.now.bind(performance),
  setTimeout: timers.setTimeout,
  wait: promisedTimers.setTimeout
}

/** How far the host's clocks are behind at a real time. */
function lagMs(nowMs: number): number {
  return Math.max(0, timeOrigin + nowMs - shared[fromAt]!) * (1 - 1 / shared[factorAt]!)
}

function stretched(delayMs = 0): number {
  return Math.min(delayMs * shared[factorAt]!, delayMsMax)
}

function now(): number {
  const nowMs = real.now()
  return nowMs - lagMs(nowMs)
}

const idle = { realMs: 0, slowMs: 0 }
const slowTiming = {
  get idleTime(): number {
    const realMs = nodeTiming.idleTime
    idle.slowMs += (realMs - idle.realMs) / shared[factorAt]!
    idle.realMs = realMs
    return idle.slowMs
  }
}

const setTimeout = (run: (...values: unknown[]) => void, delayMs?: number, ...values: unknown[]): NodeJS.Timeout =>
  real.setTimeout(run, stretched(delayMs), ...values)

Date.now = () => Math.floor(timeOrigin + now())
Object.defineProperties(performance, { now: { value: now }, nodeTiming: { value: slowTiming } })
for (const holder of [globalThis, timers]) Object.assign(holder, { setTimeout })
promisedTimers.setTimeout = (delayMs, value, options) => real.wait(stretched(delayMs), value, options)
syncBuiltinESMExports()
