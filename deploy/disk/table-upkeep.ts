import { isFault } from '../../model/fault.ts'
import { keptFreeBytes } from '../../model/load/high-water.ts'
import type { Undivided } from '../../model/machine-facts.ts'
import { compactedPartsMax, largeTableBytes, partCommitBytes } from '../../model/table-parts.ts'
import type { Log } from '../../runtime/log.ts'
import { errorOf } from '../../runtime/supervision/crash.ts'
import { type Cancellable, type Clock, untilNextMs } from '../../runtime/time/clock.ts'
import { backoffMs } from '../../model/backoff.ts'
import { hasTableFlag } from '../../storage/directory/table-flags.ts'
import { failureOf } from '../../storage/directory/pinned-files.ts'
import { roomForCopy } from '../../storage/table/compaction.ts'
import type { FileSizes } from '../../storage/table/written-table.ts'
import type { TableSpace } from './table-space.ts'

const lookMs = 2_000
/** After a failure, the pause grows from the first to the second. */
const retryMs = Object.freeze({ first: 10_000, most: 3_600_000 })
/** By default a table divides at this share of the memory, since all of it is then still cached, but not below this size. */
const dividedAt = Object.freeze({ memoryShare: 1 / 4, bytesMin: largeTableBytes })
/** A growing table looks at the other hosts whenever it has gained this much. */
const growthBytes = 16 * 1024 * 1024
/** A part is compacted once this share of it is free, or already at the lower one if the disk is short of room. */
const freeShares = Object.freeze({ usual: 1 / 3, tight: 1 / 16 })
/** Commits leave up to twice their size free in any part, so it needs this multiple. */
const freeCommitsMin = 4
/** A part that has gained more free space than this since the last look is still being emptied. */
const settledBytes = 512 * 1024
/** The disk is short of room below these multiples of what a compaction, and what clients have to leave free. */
const tightFactors = Object.freeze({ compaction: 4, clients: 1.5 })

export interface UpkeepParts {
  readonly directory: string
  readonly space: Pick<TableSpace, 'isBusy' | 'tableBytes' | 'partSizes' | 'compact' | 'compactPart' | 'outcome'>
  /** Setting `storage.divideBytes`. */
  readonly divideBytes: number
  /** Setting `storage.highWater`. */
  readonly highWater: number
  readonly memoryBytes: number
  /** What the other owners have announced of their data. */
  peerBytes(): readonly number[]
  readonly clock: Clock
  readonly log: Log
}

/** Divides a table that has grown large, and then compacts each part that has much free space. */
export class TableUpkeep {
  readonly #parts: UpkeepParts
  /** What each part had free at the last look. */
  #freeBytes: readonly number[] = []
  /** The parts that it has compacted. */
  readonly #compacted = new Set<number>()
  #hasLackedMemory = false
  #failures = 0
  /** What the table is expected to grow to, and its size when that was estimated. */
  #outlook = { bytes: 0, atBytes: 0 }
  /** Why the last division has not begun, or has failed. */
  #obstacle: string | undefined
  #timer: Cancellable | undefined
  #isClosed = false
  /** Parts that were due at the last look, but are not compacted because memory is short. */
  postponedParts = 0

  constructor(parts: UpkeepParts) {
    this.#parts = parts
    this.#lookAfter(lookMs)
  }

  /** Set if the table should be divided, and is not. */
  get undivided(): Undivided | undefined {
    const { space, directory, memoryBytes, divideBytes } = this.#parts
    if (space.partSizes.length > 0 || space.isBusy) return undefined
    if (this.#obstacle !== undefined) return { why: this.#obstacle }
    return space.tableBytes > Math.max(memoryBytes, divideBytes) && !hasTableFlag(directory, 'divides') ? {} : undefined
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #lookAfter(ms: number): void {
    const look = async (): Promise<void> => {
      const { space, clock } = this.#parts
      const hasFailed = !space.isBusy && !(await this.#work().catch((error: unknown) => this.#cannotLook(errorOf(error))))
      this.#failures = hasFailed ? this.#failures + 1 : 0
      this.#lookAfter(hasFailed ? backoffMs(this.#failures - 1, retryMs.first, retryMs.most) : untilNextMs(clock.now(), lookMs))
    }
    if (!this.#isClosed) this.#timer = this.#parts.clock.after(ms, () => void look())
  }

  /** @returns false after a failure */
  async #work(): Promise<boolean> {
    return await (this.#parts.space.partSizes.length > 0 ? this.#compactParts() : this.#divide())
  }

  #cannotLook({ message }: Error): false {
    if (this.#failures === 0) this.#parts.log.warn({ error: message }, 'table maintenance failed: retrying later')
    this.#obstacle = message
    return false
  }

  /** @returns false after a failure */
  async #divide(): Promise<boolean> {
    const { space, directory, divideBytes, memoryBytes, log } = this.#parts
    const bytesMax = divideBytes || Math.max(dividedAt.bytesMin, memoryBytes * dividedAt.memoryShare)
    if (this.#expectedBytes() < bytesMax || !hasTableFlag(directory, 'divides')) {
      this.#obstacle = undefined
      return true
    }
    const begun = space.compact({ divide: true })
    if (isFault(begun) && this.#obstacle === undefined) log.warn({}, `the table cannot be divided yet: ${begun.detail}`)
    this.#obstacle = isFault(begun) ? begun.detail : (await space.outcome()).error || undefined
    return this.#obstacle === undefined
  }

  /** A newcomer will hold about as much as the others. Dividing first spares it a copy of what it has just fetched. */
  #expectedBytes(): number {
    const { tableBytes } = this.#parts.space
    if (tableBytes >= this.#outlook.atBytes + growthBytes)
      failureOf(() => {
        const sizes = this.#parts.peerBytes().toSorted((a, b) => a - b)
        this.#outlook = { bytes: sizes[sizes.length >> 1] ?? 0, atBytes: tableBytes }
      })
    return Math.max(tableBytes, this.#outlook.bytes)
  }

  /** A part whose free space still grows is being emptied, and waits for the end of that. @returns false after a failure */
  async #compactParts(): Promise<boolean> {
    const { space, directory, highWater } = this.#parts
    let share: number = freeShares.usual
    failureOf(() => {
      const { freeBytes, keptBytes, diskBytes } = roomForCopy(directory)
      const markBytes = keptFreeBytes(highWater, diskBytes)
      if (freeBytes < Math.max(tightFactors.compaction * keptBytes, tightFactors.clients * markBytes)) share = freeShares.tight
    })
    const sizes = space.partSizes
    const isDue = ({ usedBytes, reusableBytes: free }: FileSizes, part: number): boolean => {
      const freeBytesMin = freeCommitsMin * partCommitBytes(sizes.length, usedBytes)
      return free >= Math.max(freeBytesMin, share * (usedBytes + free)) && free <= (this.#freeBytes[part] ?? 0) + settledBytes
    }
    // The smallest copies come first, and make room for the others.
    const due = [...sizes.keys()]
      .filter(part => isDue(sizes[part]!, part))
      .sort((a, b) => sizes[a]!.usedBytes - sizes[b]!.usedBytes)
    this.#freeBytes = sizes.map(({ reusableBytes }) => reusableBytes)
    let [hasFailed, postponed] = [false, 0]
    for (const part of due) {
      if (this.#isClosed || space.isBusy) break
      if (share === freeShares.usual && !this.#hasMemoryFor(part)) postponed++
      else if (await space.compactPart(part)) this.#compacted.add(part)
      else hasFailed = true
    }
    this.postponedParts = postponed
    return !hasFailed
  }

  #hasMemoryFor(part: number): boolean {
    const { memoryBytes, log } = this.#parts
    const partsMax = compactedPartsMax(memoryBytes)
    if (this.#compacted.has(part) || this.#compacted.size < partsMax) return true
    if (!this.#hasLackedMemory)
      log.warn(
        { parts: partsMax },
        'memory is low, so no more parts of the table will be compacted automatically: restart the host'
      )
    this.#hasLackedMemory = true
    return false
  }
}
