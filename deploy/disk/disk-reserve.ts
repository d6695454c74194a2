import { rmSync, truncateSync } from 'node:fs'
import { dirname } from 'node:path'
import { fillableBytes } from '../../storage/directory/disk-space.ts'
import { replaceFile } from '../../storage/directory/durable-file.ts'
import { Reserve } from '../../storage/directory/reserve.ts'
import { HeldDirectory } from '../../storage/directory/held-directory.ts'
import { partPathsIn } from '../../storage/table/table.ts'

/**
 * Reserved disk space, freed when a host starts on a full disk. A start needs space, because it moves the log of the last run to
 * the table before anything can be read. Higher: more of a small disk is unused. Lower: a start after many writes may run out of
 * space.
 */
const reserveBytes = 8 * 1024 * 1024
/** Added for each part of the table, since even the smallest commits make its file grow by about this much. */
const partBytes = 128 * 1024
/** The reserve is only filled if this much space remains free. */
const freeBesidesReserveMin = 4 * reserveBytes
/** Otherwise it is filled to this share, as after a start on a full disk, if that leaves the logs some room for deletes. */
const tight = Object.freeze({ share: 1 / 2, freeBytesMin: 1024 * 1024 })
/** Borrowed in addition to the size of a file, since disks hand out whole blocks. */
const marginBytes = 16 * 1024
/** Checks that are skipped after the disk refused the reserve in spite of free space, as under a quota. */
const checksAfterFailure = 60

/** @returns a check to call regularly. It fills the reserve if there is enough space. The host also runs without one. */
export function watchReserve(directory: string): () => void {
  const reserve = new Reserve(directory)
  let [skipped, parts] = [0, 0]
  return () => {
    if (skipped-- > 0) return
    try {
      parts ||= partPathsIn(directory).length
      const [size, fullBytes] = [reserve.bytes, reserveBytes + parts * partBytes]
      // A borrower has given back what was refilled meanwhile.
      if (size > fullBytes) truncateSync(reserve.path, fullBytes)
      if (size >= fullBytes) return
      const room = size + fillableBytes(directory)
      const wanted = Math.max(
        Math.min(fullBytes, room - freeBesidesReserveMin),
        Math.min(fullBytes * tight.share, room - tight.freeBytesMin)
      )
      if (wanted <= size) return
      HeldDirectory.checkAround(reserve.path)
      if (reserve.grow(wanted - size) === wanted - size) return
      const wasFilledMeanwhile = fillableBytes(directory) < tight.freeBytesMin
      truncateSync(reserve.path, size)
      if (wasFilledMeanwhile) return
    } catch {
      // The directory cannot be used, which writes report.
    }
    skipped = checksAfterFailure
  }
}

/** Frees the reserve if the disk is too full for a start. @returns whether it did */
export function releaseReserve(directory: string): boolean {
  const reserve = new Reserve(directory)
  const isNeeded = fillableBytes(directory) < reserveBytes && reserve.bytes > 0
  if (isNeeded) rmSync(reserve.path, { force: true })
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
  const reserve = new Reserve(dirname(path))
  if ((code !== 'ENOSPC' && code !== 'EDQUOT') || !reserve.lend(Buffer.byteLength(content) + marginBytes, 'file')) throw error
  return () => reserve.reclaim()
}
