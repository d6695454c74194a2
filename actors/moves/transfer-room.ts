import { limits } from '../../model/limits.ts'
import { diskSizeOf, movableBytesOf } from '../../model/load/high-water.ts'
import type { DiskFacts } from '../../model/machine-facts.ts'

/** Time between two measurements of the disk. By then the table has most of what was fetched after the one before. */
export const roomPeriodMs = 1_000
/** The share of its room that a host fills between two measurements. A record takes space in the log, and more in the table. */
const shareAtOnce = 0.25
/** A smaller table is divided within seconds if the transfer waits. Otherwise the copy would chase it for minutes. */
const awaitedDivisionBytesMax = 256 * 1024 * 1024
/** A division that takes longer is slow or stuck, and the transfer goes on beside it. */
export const divisionWaitMsMax = 60_000

/**
 * Keeps a transfer from filling the disk. Each measurement allows a part of what is left, so the transfer slows down and stops.
 *
 * In some changes, a host already owns the partitions that it fetches, and receives only the records that differ. Its disk may be
 * full, because nothing is erased until the change has finished. Such a host may exceed the limit one page at a time, as long as
 * the new records take up only a small part of its free space.
 */
export class TransferRoom {
  readonly #highWater: number | undefined
  #allowedBytes: number
  #isExhausted = false
  /** What a change that only compares has added to the records here; undefined in any other change. */
  #grownBytes: number | undefined
  /** The limit on `#grownBytes` by the last measurement; negative if it allows nothing. */
  #grownBytesMax = -1
  #division: 'none' | 'awaited' | 'overdue' = 'none'
  /** When the transfer began to wait; meaningless while `#division` is `none`. */
  #awaitedSinceMs = 0

  /** @param highWater the setting `storage.highWater`; undefined if there is no disk to measure */
  constructor(highWater: number | undefined) {
    this.#highWater = highWater
    this.#allowedBytes = highWater === undefined ? Number.POSITIVE_INFINITY : 0
  }

  get isMeasured(): boolean {
    return this.#highWater !== undefined
  }

  /** Whether the transfer waits, because the last measurement found only the room that deletes need. */
  get isExhausted(): boolean {
    return this.#isExhausted && !this.addsLittle
  }

  /** Whether a single page may be fetched even if `allows` says no. */
  get addsLittle(): boolean {
    return this.#grownBytes !== undefined && this.#grownBytes <= this.#grownBytesMax
  }

  /** Whether the transfer waits for a division of the table, or has given that up. */
  get division(): 'none' | 'awaited' | 'overdue' {
    return this.#division
  }

  /** @param onlyCompares whether this host owns all that it is going to fetch */
  begin(onlyCompares: boolean): void {
    this.#grownBytes = onlyCompares ? 0 : undefined
  }

  measured(facts: DiskFacts, nowMs: number): void {
    const size = diskSizeOf(facts, this.#highWater ?? 0)
    const movableBytes = facts.bytes === 0 ? Number.POSITIVE_INFINITY : movableBytesOf(size)
    const isDividing = facts.dividing_share !== undefined && (facts.table_bytes ?? 0) < awaitedDivisionBytesMax
    if (this.#division === 'none') this.#awaitedSinceMs = nowMs
    this.#division = !isDividing ? 'none' : nowMs - this.#awaitedSinceMs < divisionWaitMsMax ? 'awaited' : 'overdue'
    this.#allowedBytes = this.#division === 'awaited' ? 0 : shareAtOnce * movableBytes
    this.#grownBytesMax = this.#division === 'awaited' ? -1 : shareAtOnce * size.freeBytes
    this.#isExhausted = movableBytes <= 0
  }

  /** No page is allowed until the next measurement. */
  expire(): void {
    if (this.isMeasured) this.#allowedBytes = 0
    this.#grownBytesMax = -1
    this.#isExhausted = false
  }

  /** Whether a further page may be requested. @param inFlight pages that have not arrived yet */
  allows(inFlight: number): boolean {
    return this.#allowedBytes > inFlight * limits.parcelBytes
  }

  /** Counts a page that has arrived. */
  moved(bytes: number): void {
    this.#allowedBytes -= bytes
  }

  /** Counts what a page has added to the records here. */
  grew(bytes: number): void {
    if (this.#grownBytes !== undefined) this.#grownBytes += bytes
  }
}
