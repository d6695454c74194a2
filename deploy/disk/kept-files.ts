import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { untilNextMs } from '../../runtime/time/clock.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { replaceFile } from '../../storage/directory/durable-file.ts'
import type { HeldDirectory } from '../../storage/directory/held-directory.ts'
import { failureOf } from '../../storage/directory/pinned-files.ts'

/** How often a host checks that its files are in place. */
export const fileCheckMs = 1_000

interface OpenSaves {
  /** Meanwhile a file may differ from what the thread last wrote. */
  isBusy(): boolean
  /** Begins to save what had to wait while the directory was away. */
  catchUp(): void
}

/**
 * Writes a thread's small files again if another program removes or changes them. They are read only at a start, which would
 * otherwise lack users or the properties of buckets.
 * @param saves of a thread that writes these files without blocking
 * @returns a function that checks them a last time, and stops
 */
export function keepFiles(
  held: HeldDirectory,
  paths: readonly string[],
  log: Log,
  metrics: Metrics,
  saves?: OpenSaves
): () => void {
  const rewrites = metrics.counter('files_rewritten_total', 'Small files that were removed or changed, and written again')
  const rewrite = (): void => {
    for (const { path, content, stats } of held.changedFiles()) {
      replaceFile(path, content, stats.mode & 0o777)
      rewrites.add()
      log.warn({ path }, 'a file was removed or changed, and has been rewritten: keep other programs out of the data directory')
    }
  }
  let failure: Error | undefined
  const check = (): void => {
    // `TableWatch` reports this case.
    if (failureOf(() => held.check()) !== undefined || saves?.isBusy() === true) return
    const isKnown = failure !== undefined
    failure = failureOf(rewrite)
    if (failure !== undefined && !isKnown)
      log.error({ error: failure.message }, 'a file was removed or changed, and cannot be rewritten: retrying')
    saves?.catchUp()
  }
  const tick = (): void => {
    check()
    timer = systemClock.after(untilNextMs(systemClock.now(), fileCheckMs), tick)
  }
  held.keep(paths)
  let timer = systemClock.after(fileCheckMs, tick)
  return () => {
    timer.cancel()
    check()
  }
}
