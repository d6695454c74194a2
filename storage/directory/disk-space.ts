import { spawnSync } from 'node:child_process'
import { type StatsFs, statfsSync } from 'node:fs'
import { statfs } from 'node:fs/promises'

/** Only FUSE, which includes the folders that Docker Desktop mounts, may count its blocks in another unit than `bsize`. */
const fuseType = 0x65735546
const usualBlockBytes = 4_096
const askMsMax = 2_000
/** The units of such file systems, by their `bsize`. */
const askedUnits = new Map<number, number>()

/** The figures of a file system. Only newer versions of Node report `frsize`. */
export type BlockCounts = Pick<StatsFs, 'type' | 'blocks' | 'bsize' | 'bfree' | 'bavail'> & { readonly frsize?: number }

export interface DiskSpace {
  readonly bytes: number
  /** This includes the blocks that are reserved for root. */
  readonly freeBytes: number
  /** What any user can still fill. */
  readonly availableBytes: number
}

/** Measures the file system that holds a path. */
export function diskSpace(path: string, counts: BlockCounts = statfsSync(path)): DiskSpace {
  const unit = counts.frsize || unitOf(path, counts)
  return { bytes: counts.blocks * unit, freeBytes: counts.bfree * unit, availableBytes: counts.bavail * unit }
}

/** As `diskSpace`, for a thread that must not wait for the disk. */
export async function diskSpaceLater(path: string): Promise<DiskSpace> {
  return diskSpace(path, await statfs(path))
}

/** Bytes of a disk that this process can still fill. */
export function fillableBytes(path: string): number {
  return diskSpace(path)[process.getuid?.() === 0 ? 'freeBytes' : 'availableBytes']
}

/** Counts like `df`: blocks reserved for root are neither used nor available. */
export function diskUseOf({ bytes, freeBytes, availableBytes }: DiskSpace): { bytes: number; used: number } {
  const used = bytes - freeBytes
  return { bytes: used + availableBytes, used }
}

/** Use of the file system that holds a path. Zeros if it cannot be read, so that it never counts as full. */
export function diskUseAt(path: string): { bytes: number; used: number } {
  try {
    return diskUseOf(diskSpace(path))
  } catch {
    return { bytes: 0, used: 0 }
  }
}

function unitOf(path: string, { type, bsize }: BlockCounts): number {
  if (type !== fuseType || bsize <= usualBlockBytes) return bsize
  if (!askedUnits.has(bsize)) {
    const { stdout } = spawnSync('stat', ['-f', '-c', '%S', '--', path], { encoding: 'utf8', timeout: askMsMax })
    askedUnits.set(bsize, Number(stdout) || bsize)
  }
  return askedUnits.get(bsize)!
}
