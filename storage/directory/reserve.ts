import { randomBytes } from 'node:crypto'
import { appendFileSync, rmSync, statSync, truncateSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads'
import { fillableBytes } from './disk-space.ts'
import { replaceFile } from './durable-file.ts'
import { HeldDirectory } from './held-directory.ts'
import { failureOf } from './pinned-files.ts'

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
/** What each borrower has to leave in the reserve. The table leaves room for the host's small files, and those for a start. */
const keptBytes = Object.freeze({ table: 2 * 1024 * 1024, file: 1.25 * 1024 * 1024 })

/** After this time, the holder of the lock is considered terminated, and the lock is taken over. */
const lockMsMax = 3_000
const lockKey = 'carillon.reserve-lock'
/** 1 while a thread resizes a reserve. The threads of a host inherit it from the main thread. */
const lock = (getEnvironmentData(lockKey) as Int32Array | undefined) ?? new Int32Array(new SharedArrayBuffer(4))
setEnvironmentData(lockKey, lock)

/**
 * The main thread borrows for the table, and the system thread for its files. If one truncated to a size that it had read before
 * the other's loan, it would free too little, or extend the file with a hole that holds no space.
 */
function withLock<T>(resize: () => T): T {
  while (Atomics.exchange(lock, 0, 1) === 1) if (Atomics.wait(lock, 0, 1, lockMsMax) === 'timed-out') break
  try {
    return resize()
  } finally {
    Atomics.store(lock, 0, 0)
    Atomics.notify(lock, 0)
  }
}

/** A file that holds disk space back, for what must not fail on a full disk. Each borrower has an object of its own. */
export class Reserve {
  readonly path: string
  #lentBytes = 0
  #lastTurn: Promise<unknown> = Promise.resolve()

  constructor(directory: string) {
    this.path = join(directory, 'reserve')
  }

  get bytes(): number {
    return statSync(this.path, { throwIfNoEntry: false })?.size ?? 0
  }

  /** Runs `work` once all earlier work has ended, so that none of it takes the space that was lent to another. */
  inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#lastTurn.then(work)
    this.#lastTurn = done.catch(() => {})
    return done
  }

  /** Frees space, which the borrower should take at once, before the logs do. @returns false if it has too little */
  lend(bytes: number, borrower: keyof typeof keptBytes): boolean {
    return withLock(() => {
      const leftBytes = this.bytes - bytes
      if (leftBytes < keptBytes[borrower]) return false
      truncateSync(this.path, leftBytes)
      this.#lentBytes += bytes
      return true
    })
  }

  /** Takes back as much of the lent space as the disk has. Call it as soon as some is freed. */
  reclaim(): void {
    if (this.#lentBytes > 0) this.#lentBytes -= this.grow(Math.min(this.#lentBytes, fillableBytes(dirname(this.path))))
  }

  /** @returns the bytes that did fit */
  grow(bytes: number): number {
    return withLock(() => {
      const before = this.bytes
      // Random, since zeros take no space on a file system that compresses.
      failureOf(() => appendFileSync(this.path, randomBytes(bytes), { mode: 0o600 }))
      return this.bytes - before
    })
  }

  shrinkTo(bytes: number): void {
    withLock(() => {
      if (this.bytes > bytes) truncateSync(this.path, bytes)
    })
  }
}

/** @returns a check to call regularly. It fills the reserve if there is enough space. The host also runs without one. */
export function watchReserve(directory: string, countParts: () => number): () => void {
  const reserve = new Reserve(directory)
  let [skipped, parts] = [0, 0]
  return () => {
    if (skipped-- > 0) return
    try {
      parts ||= countParts()
      const [size, fullBytes] = [reserve.bytes, reserveBytes + parts * partBytes]
      // A borrower has given back what was refilled meanwhile.
      if (size > fullBytes) reserve.shrinkTo(fullBytes)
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
      reserve.shrinkTo(size)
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
