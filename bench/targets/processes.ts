import { execFile } from 'node:child_process'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { readStat } from '../peers/process-cpu.ts'

const bytesPerBlock = 512

/** CPU that the processes have used so far, in µs. */
export function cpuUs(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + (readStat(pid)?.cpuMicroseconds ?? 0), 0)
}

/**
 * Memory of processes in MB; undefined on systems that do not report it.
 * @param field `Rss` counts all resident pages. `Pss` counts private ones, and a proportional part of shared ones. `Pss_Anon`
 * leaves out pages backed by files, so mostly heaps remain.
 * @see proc(5), smaps_rollup
 */
export function memoryMb(pids: readonly number[], field: 'Rss' | 'Pss' | 'Pss_Anon'): number | undefined {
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
  return filesIn(folder).reduce((sum, file) => sum + (statSync(file, { throwIfNoEntry: false })?.blocks ?? 0) * bytesPerBlock, 0)
}

/** What the processes have read from disks so far, in MB. Reads from the page cache do not count. Needs Linux. */
export function diskReadMb(pids: readonly number[]): number {
  const bytesOf = (pid: number): number => Number(/^read_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])
  return pids.reduce((sum, pid) => sum + bytesOf(pid), 0) / 2 ** 20
}

/** Drops the files of a folder from the page cache, and no others. They must be flushed and closed. Needs GNU dd. */
export async function evictFiles(folder: string): Promise<void> {
  const script = 'for file; do dd if="$file" iflag=nocache count=0 status=none || [ ! -e "$file" ] || exit; done'
  await promisify(execFile)('sh', ['-c', script, 'sh', ...filesIn(folder)])
}

function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(entry => join(entry.parentPath, entry.name))
}

/** The environment of this process without its settings for Carillon, which are not meant for the hosts that it starts. */
export function inheritedEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^CARILLON_(?!NATS_SERVER|TEST_MARK)/.test(name)))
}
