import { randomBytes } from 'node:crypto'
import { appendFileSync, rmSync, statfsSync, statSync, truncateSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { replaceFile } from '../../storage/directory/durable-file.ts'

/**
 * Reserved disk space, freed when a host starts on a full disk. A start needs space, because it moves the log of the last run to
 * the table before anything can be read. Higher: more of a small disk is unused. Lower: a start after many writes may run out of
 * space.
 */
const reserveBytes = 8 * 1024 * 1024
/** The reserve is only created if this much space remains free. */
const freeBesidesReserveMin = 4 * reserveBytes
/** A running host leaves this much of the reserve for its next start. */
const keptBytesMin = reserveBytes / 2
/** Borrowed in addition to the size of a file, since disks hand out whole blocks. */
const marginBytes = 16 * 1024

const reserveName = 'reserve'

/** Reserves space for the next start, if there is enough. The host also runs without it. */
export async function keepReserve(directory: string): Promise<void> {
  const path = join(directory, reserveName)
  if (sizeOf(path) === reserveBytes || freeBytes(directory) < reserveBytes + freeBesidesReserveMin) return
  // Random, since zeros take no space on a file system that compresses.
  await writeFile(path, randomBytes(reserveBytes), { mode: 0o600 }).catch(() => rm(path, { force: true }))
}

/** Frees the reserve if the disk is too full for a start. @returns whether it did */
export function releaseReserve(directory: string): boolean {
  const path = join(directory, reserveName)
  const isNeeded = freeBytes(directory) < reserveBytes && sizeOf(path) > 0
  if (isNeeded) rmSync(path, { force: true })
  return isNeeded
}

/**
 * Like `replaceFile`, but on a full disk it borrows space from the reserve in the same directory. A host cannot take part in
 * gossip unless it can save what it learns. Only one thread of a host may call this.
 */
export function replaceWithReserve(path: string, content: string, mode?: number): void {
  try {
    replaceFile(path, content, mode)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    const reserve = join(dirname(path), reserveName)
    const keptBytes = sizeOf(reserve) - Buffer.byteLength(content) - marginBytes
    if ((code !== 'ENOSPC' && code !== 'EDQUOT') || keptBytes < keptBytesMin) throw error
    truncateSync(reserve, keptBytes)
    try {
      replaceFile(path, content, mode)
    } finally {
      refill(reserve, reserveBytes - keptBytes)
    }
  }
}

/** Takes the space of the replaced file before records do. */
function refill(reserve: string, bytes: number): void {
  try {
    appendFileSync(reserve, randomBytes(bytes))
  } catch {
    // The part that did fit stays.
  }
}

function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0
}

export function freeBytes(directory: string): number {
  const { bavail, bfree, bsize } = statfsSync(directory)
  // Only root can use the reserved blocks of a file system.
  return (process.getuid?.() === 0 ? bfree : bavail) * bsize
}
