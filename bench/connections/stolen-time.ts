import { readFileSync } from 'node:fs'
import { microsecondsPerTick } from '../peers/process-cpu.ts'

/**
 * Time for which the cores of this virtual machine had work, but the hypervisor ran something else. It is the sum over all cores.
 * @param text content of /proc/stat
 * @returns undefined if the text does not have it
 * @see proc_stat(5)
 */
export function stolenMsOf(text: string): number | undefined {
  const ticks = /^cpu(?: +\d+){7} +(\d+)/.exec(text)?.[1]
  return ticks === undefined ? undefined : (Number(ticks) * microsecondsPerTick) / 1_000
}

/** @returns undefined if the system has no /proc */
function readStolenMs(): number | undefined {
  try {
    return stolenMsOf(readFileSync('/proc/stat', 'latin1'))
  } catch {
    return undefined
  }
}

/** @returns a function that gives the time stolen since this call, in percent of the time elapsed; undefined if it is unknown */
export function watchStolenTime(): () => number | undefined {
  const [startMs, before] = [performance.now(), readStolenMs()]
  return () => {
    const after = readStolenMs()
    return before === undefined || after === undefined ? undefined : (100 * (after - before)) / (performance.now() - startMs)
  }
}
