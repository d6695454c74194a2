import { performance as ownPerformance } from 'node:perf_hooks'
import timers from 'node:timers'
import { setTimeout as ownWait } from 'node:timers/promises'
import { runInThisContext } from 'node:vm'

/*
 * Node's own timers and clocks, for code that runs on a program's thread. Test frameworks replace the global ones, and some also
 * the members of Node's modules, so all are taken once.
 */

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate } = timers
export const wait = ownWait
export const performance = ownPerformance

/** Jest loads modules in a context of its own, whose `Date` may already be a fake. */
const ownDate = runInThisContext('Date') as DateConstructor

/** Milliseconds since 1970. */
export function realWallMs(): number {
  return ownDate.now()
}

export const queueMicrotask = runInThisContext('queueMicrotask') as typeof globalThis.queueMicrotask

const { hrtime } = process

/** Monotonic milliseconds that all processes of the machine share. */
export function machineMs(): number {
  const [seconds, nanoseconds] = hrtime()
  return seconds * 1000 + nanoseconds / 1e6
}
