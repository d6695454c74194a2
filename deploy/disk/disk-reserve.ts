import { randomBytes } from 'node:crypto'
import { appendFileSync, rmSync, statSync, truncateSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { replaceFile } from '../../storage/directory/durable-file.ts'
import { freeBytes } from '../../storage/table/table-room.ts'
import { HeldDirectory } from '../../storage/directory/held-directory.ts'

/**
 * Reserved disk space, freed when a host starts on a full disk. A start needs space, because it moves the log of the last run to
 * the table before anything can be read. Higher: more of a small disk is unused. Lower: a start after many writes may run out of
 * space.
 */
const reserveBytes = 8 * 1024 * 1024
/** The reserve is only filled if this much space remains free. */
const freeBesidesReserveMin = 4 * reserveBytes
/** A running host leaves this much of the reserve for its next start. */
const keptBytesMin = reserveBytes / 2
/** Borrowed in addition to the size of a file, since disks hand out whole blocks. */
const marginBytes = 16 * 1024
/** Checks that are skipped after the disk refused the reserve in spite of free space, as under a quota. */
const checksAfterFailure = 60

const reserveName = 'reserve'

/** @returns a check to call regularly. It fills the reserve if there is enough space. The host also runs without one. */
export function watchReserve(directory: string): () => void {
  const path = join(directory, reserveName)
  let skipped = 0
  return () => {
    if (skipped-- > 0) return
    try {
      const size = sizeOf(path)
      if (size >= reserveBytes || freeBytes(directory) < reserveBytes - size + freeBesidesReserveMin) return
      HeldDirectory.checkAround(path)
      if (refill(path, reserveBytes - size)) return
      truncateSync(path, size)
    } catch {
      // The directory cannot be used, which writes report.
    }
    skipped = checksAfterFailure
  }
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
    const giveBack = borrowReserve(path, content, error)
    try {
      replaceFile(path, content, mode)
    } finally {
      giveBack()
    }
  }
}

/**
 * Frees room for a file whose save has failed with `error`.
 * @returns a function that takes the space of the replaced file before records do
 * @throws `error`, unless the disk is full and the reserve can help
 */
export function borrowReserve(path: string, content: string, error: unknown): () => void {
  const { code } = error as NodeJS.ErrnoException
  const reserve = join(dirname(path), reserveName)
  const keptBytes = sizeOf(reserve) - Buffer.byteLength(content) - marginBytes
  if ((code !== 'ENOSPC' && code !== 'EDQUOT') || keptBytes < keptBytesMin) throw error
  truncateSync(reserve, keptBytes)
  return () => void refill(reserve, reserveBytes - keptBytes)
}

/** @returns whether all bytes were added; if not, the part that did fit stays */
function refill(reserve: string, bytes: number): boolean {
  try {
    // Random, since zeros take no space on a file system that compresses.
    appendFileSync(reserve, randomBytes(bytes), { mode: 0o600 })
    return true
  } catch {
    return false
  }
}

function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0
}
