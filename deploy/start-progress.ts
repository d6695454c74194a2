import type { Log } from '../runtime/log.ts'
import type { Cancellable, Clock } from '../runtime/time/clock.ts'

/** A usual start ends before the first line. */
const everyMs = 10_000

/** Logs what a slow start waits for, until it is cancelled. */
export function logStartProgress(clock: Clock, log: Log, waitsFor: () => string): Cancellable {
  const beganMs = clock.now()
  const report = (): void => {
    log.info({ seconds: Math.round((clock.now() - beganMs) / 1_000) }, `startup is waiting for ${waitsFor()}`)
    timer = clock.after(everyMs, report)
  }
  let timer = clock.after(everyMs, report)
  return { cancel: () => timer.cancel() }
}
