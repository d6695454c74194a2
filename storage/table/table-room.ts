import { appendFileSync, constants, statfsSync, statSync, truncateSync } from 'node:fs'
import { appendFile, stat } from 'node:fs/promises'
import { diskSpace, fillableBytes } from '../directory/disk-space.ts'
import { localFileSystems } from '../directory/kernel-lock.ts'
import { failureOf } from '../directory/pinned-files.ts'
import type { Reserve } from '../directory/reserve.ts'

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
/** Borrowed beyond what a commit lacks, since disks hand out whole blocks, and need some to list them. */
const marginBytes = 16 * 1024
/** Unlike 'a', this creates no file. Node's types allow a number only in some of its calls. */
const appending = { flag: (constants.O_WRONLY | constants.O_APPEND) as unknown as string }

/** What a commit needs of the disk. */
export interface WantedRoom {
  /** Where LMDB's last page ends. */
  readonly usedBytes: number
  readonly neededBytes: number
  /** No room is taken ahead, since that would be taken for each part. */
  readonly isPart: boolean
  /** Lends what the disk lacks. */
  readonly reserve: Reserve | undefined
}

/** Bytes that commits may take without `secureRoom`; negative if the disk is nearly full. */
export function unsecuredRoom(path: string): number {
  return diskSpace(path).availableBytes - ampleBytes
}

/** How much of the disk one commit should need at most. Each part keeps the pages that its commits have freed, so they share it. */
export function commitRoom(path: string, parts = 1): number {
  const { availableBytes } = diskSpace(path)
  return Math.min(commitRoomOf(availableBytes), Math.max(smallCommit.bytesMin, availableBytes / parts))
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
 * @returns the bytes that commits may now take, at least `neededBytes`
 * @throws {Error} with the code `ENOSPC` if there is no such room
 */
export function secureRoom(path: string, wanted: WantedRoom): Promise<number> {
  const take = (): Promise<number> => takeRoom(path, wanted)
  // Several parts are written at once.
  return wanted.reserve?.inTurn(take) ?? take()
}

async function takeRoom(path: string, { usedBytes, neededBytes, isPart, reserve }: WantedRoom): Promise<number> {
  const wantedBytes = neededBytes + (isPart ? 0 : commitsAhead * commitRoom(path))
  const isOverwritten = overwritesInPlace(path)
  const zerosUpTo = (bytes: number): Buffer => Buffer.alloc(Math.max(0, usedBytes + bytes - statSync(path).size))
  // Without zeros, half of the free space is left to the commit logs, which are written meanwhile.
  const measure = async (): Promise<number> => (isOverwritten ? await roomAfter(path, usedBytes) : fillableBytes(path) / 2)
  if (isOverwritten) await appendFile(path, zerosUpTo(wantedBytes), appending).catch(ignoreFullDisk)
  let room = await measure()
  if (room < neededBytes && reserve?.lend((isOverwritten ? 1 : 2) * (neededBytes - room) + marginBytes, 'table') === true) {
    // In the same turn, or the logs would take it.
    if (isOverwritten) failureOf(() => appendFileSync(path, zerosUpTo(neededBytes), appending))
    room = await measure()
  }
  if (room >= neededBytes) return Math.min(room, wantedBytes)
  const text = `the table needs ${neededBytes} bytes of free space, but only ${Math.max(0, room)} are available`
  throw Object.assign(new Error(text), { code: 'ENOSPC' })
}

/** Gives back the zeros that LMDB has not used, so that the next part can have their room. No commit may be in flight. */
export function returnRoom(path: string, usedBytes: number): void {
  if (bytesAfter(path, usedBytes) > 0) truncateSync(path, usedBytes)
}

/** The room that `secureRoom` has appended and LMDB has not used yet; 0 if the file cannot be examined, since gauges ask. */
export function bytesAfter(path: string, usedBytes: number): number {
  try {
    return Math.max(0, statSync(path).size - usedBytes)
  } catch {
    return 0
  }
}

/** The zeros that did fit may be enough. */
function ignoreFullDisk(error: NodeJS.ErrnoException): void {
  if (error.code !== 'ENOSPC' && error.code !== 'EDQUOT') throw error
}

export function overwritesInPlace(path: string): boolean {
  return process.platform === 'linux' && overwriting.includes(statfsSync(path).type)
}

async function roomAfter(path: string, usedBytes: number): Promise<number> {
  const { size, blocks } = await stat(path)
  // A page that a transaction took and returned is never written. Such a hole needs free space when it is reused.
  const [holeBytes, free] = [size - blocks * blockBytes, fillableBytes(path)]
  return holeBytes > free ? Math.min(free, size - usedBytes) : size - usedBytes
}
