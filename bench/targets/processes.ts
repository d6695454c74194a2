import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { readStat } from '../peers/process-cpu.ts'

const bytesPerBlock = 512

/** CPU that the processes have used so far, in µs. */
export function cpuUs(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + (readStat(pid)?.cpuMicroseconds ?? 0), 0)
}

/**
 * Memory of processes in MB; undefined on systems that do not report it.
 * @param field `Pss` counts private pages, and a proportional part of shared ones. `Pss_Anon` leaves out pages backed by files,
 * so mostly heaps remain.
 * @see proc(5), smaps_rollup
 */
export function memoryMb(pids: readonly number[], field: 'Pss' | 'Pss_Anon'): number | undefined {
  try {
    const pattern = new RegExp(`^${field}:\\s+(\\d+) kB`, 'm')
    return pids.reduce(
      (sum, pid) => sum + Number(pattern.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]) / 1_024,
      0
    )
  } catch {
    return undefined
  }
}

/** Disk space that the files of a folder take, in bytes. Holes in sparse files do not count. */
export function diskBytes(folder: string): number {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .reduce((sum, entry) => sum + statSync(join(entry.parentPath, entry.name)).blocks * bytesPerBlock, 0)
}

/** The environment of this process without its settings for Carillon, which are not meant for the hosts that it starts. */
export function inheritedEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^CARILLON_(?!NATS_SERVER|TEST_MARK)/.test(name)))
}
