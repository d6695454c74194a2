import { constants, statfsSync, statSync } from 'node:fs'
import { appendFile, stat } from 'node:fs/promises'
import { localFileSystems } from '../directory/kernel-lock.ts'

/** Other writers are not expected to take this much of the disk during one commit. Higher: commits become small earlier. */
const ampleBytes = 256 * 1024 * 1024
/** With less than `ampleBytes` free, one commit may need this share of what is free, within these bounds. */
const smallCommit = Object.freeze({ share: 1 / 16, bytesMin: 128 * 1024, bytesMax: 2 * 1024 * 1024 })
/** The file is extended for this many further commits, so that they can be combined, and continue once the disk is full. */
const commitsAhead = 2
/** The file systems that overwrite a block without needing a new one. */
const overwriting: readonly number[] = [localFileSystems.ext4, localFileSystems.xfs, localFileSystems.tmpfs]
/** The unit of `Stats.blocks`. */
const blockBytes = 512

/** Bytes of a disk that this process can still fill. */
export function freeBytes(path: string): number {
  const { bavail, bfree, bsize } = statfsSync(path)
  // Only root can use the reserved blocks of a file system.
  return (process.getuid?.() === 0 ? bfree : bavail) * bsize
}

/** Bytes that commits may take without `secureRoom`; negative if the disk is nearly full. */
export function ampleRoom(path: string): number {
  const { bavail, bsize } = statfsSync(path)
  return bavail * bsize - ampleBytes
}

/** How much of the disk one commit should need at most. */
export function commitRoom(path: string, isPart = false): number {
  const ample = ampleRoom(path)
  return isPart && ample < smallCommit.bytesMax ? smallCommit.bytesMin : commitRoomOf(ample + ampleBytes)
}

/** As `commitRoom`, for a disk with this many bytes available. */
export function commitRoomOf(availableBytes: number): number {
  const share = Math.min(availableBytes * smallCommit.share, smallCommit.bytesMax)
  return Math.ceil(Math.max((availableBytes - ampleBytes) / 2, share, smallCommit.bytesMin))
}

/**
 * Makes sure that LMDB can write `neededBytes` to its file on a nearly full disk. If the file system allows it, the room is taken
 * by appending zeros, so the commit logs cannot take it first. LMDB prefers its reusable pages, and while those suffice, the same
 * zeros serve each commit. No commit may be in flight.
 * @param usedBytes where LMDB's last page ends
 * @param isPart no room is taken ahead, since that would be taken for each part
 * @returns the bytes that commits may now take, at least `neededBytes`
 * @throws {Error} with the code `ENOSPC` if there is no such room
 */
export async function secureRoom(path: string, usedBytes: number, neededBytes: number, isPart: boolean): Promise<number> {
  const wantedBytes = neededBytes + (isPart ? 0 : commitsAhead * commitRoom(path))
  const isOverwritten = process.platform === 'linux' && overwriting.includes(statfsSync(path).type)
  // Half of the free space is left to the commit logs, which are written meanwhile.
  const room = isOverwritten ? await extend(path, usedBytes, wantedBytes) : freeBytes(path) / 2
  if (room >= neededBytes) return Math.min(room, wantedBytes)
  const text = `the table needs room for ${neededBytes} bytes, and has ${Math.max(0, room)}`
  throw Object.assign(new Error(text), { code: 'ENOSPC' })
}

/** The room that `secureRoom` has appended and LMDB has not used yet; 0 if the file cannot be examined, since gauges ask. */
export function bytesAfter(path: string, usedBytes: number): number {
  try {
    return Math.max(0, statSync(path).size - usedBytes)
  } catch {
    return 0
  }
}

/** @returns the room that the file has afterwards */
async function extend(path: string, usedBytes: number, wantedBytes: number): Promise<number> {
  const zeros = Buffer.alloc(Math.max(0, usedBytes + wantedBytes - (await stat(path)).size))
  await appendFile(path, zeros, { flag: constants.O_WRONLY | constants.O_APPEND }).catch((error: NodeJS.ErrnoException) => {
    // The part that did fit may be enough.
    if (error.code !== 'ENOSPC' && error.code !== 'EDQUOT') throw error
  })
  const { size, blocks } = await stat(path)
  // A page that a transaction took and returned is never written. Such a hole needs free space when it is reused.
  const [holeBytes, free] = [size - blocks * blockBytes, freeBytes(path)]
  return holeBytes > free ? Math.min(free, size - usedBytes) : size - usedBytes
}
