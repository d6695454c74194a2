/** By default, this share of the disk stays free for repair, up to `defaultBytesMax`. */
const defaultShare = 0.05
const defaultBytesMax = 2 * 2 ** 30
/** Writes resume once free space exceeds the reserve by this share, so that one deleted file cannot make the state flap. */
export const resumeShare = 0.1
/** Moves leave this share of the space above the mark free, for deletes and repair. */
const shareForDeletes = 0.5

/** Disk space for a host's data. */
export interface DataRoom {
  /** Size of the file system. */
  readonly bytes: number
  /** Free bytes, including free space inside the table's file. */
  readonly freeBytes: number
}

/** Bytes that clients may not fill. @param highWater share of the disk that clients may fill; 0 for the default */
export function keptFreeBytes(highWater: number, bytes: number): number {
  return highWater === 0 ? Math.min(defaultShare * bytes, defaultBytesMax) : (1 - highWater) * bytes
}

/** A disk, and its high-water mark. */
export interface DiskSize extends DataRoom {
  /** See `keptFreeBytes`. */
  readonly keptBytes: number
}

/** The members of `DiskFacts` that say how much room there is. */
interface MeasuredDisk {
  readonly bytes: number
  readonly used_bytes: number
  readonly free_bytes?: number
}

/** @param highWater see `keptFreeBytes` */
export function diskSizeOf(
  { bytes, used_bytes: used, free_bytes: free = bytes - used }: MeasuredDisk,
  highWater: number
): DiskSize {
  return { bytes, freeBytes: Math.max(0, free), keptBytes: Math.ceil(keptFreeBytes(highWater, bytes)) }
}

/** What clients may still write; negative above the mark. */
export function writableBytesOf({ freeBytes, keptBytes }: DiskSize): number {
  return freeBytes - keptBytes
}

/** What a change of the ring may still bring; negative if deletes need all that is left. */
export function movableBytesOf({ freeBytes, keptBytes }: DiskSize): number {
  return freeBytes - shareForDeletes * keptBytes
}

/** `above-mark`: the disk has no room for clients' values. `exhausted`: it has none for moves either. */
export function levelOf(disk: DiskSize): 'roomy' | 'above-mark' | 'exhausted' {
  return movableBytesOf(disk) <= 0 ? 'exhausted' : writableBytesOf(disk) < 0 ? 'above-mark' : 'roomy'
}

/** The share of a disk that is in use, or would be with more bytes. It exceeds 1 if those do not fit. */
export function usedShareOf({ bytes, freeBytes }: DataRoom, moreBytes = 0): number {
  return Math.max(0, bytes - freeBytes + moreBytes) / bytes
}

/** Whether a disk is above its high-water mark, with hysteresis. */
export class HighWater {
  readonly #highWater: number
  readonly #keptShare: number
  #isOver = false

  /**
   * @param highWater see `keptFreeBytes`
   * @param keptShare for a limit beyond the mark: the share of the space above the mark that it leaves free
   */
  constructor(highWater: number, keptShare = 1) {
    this.#keptShare = keptShare
    this.#highWater = highWater
  }

  get isOver(): boolean {
    return this.#isOver
  }

  measure({ bytes, freeBytes }: DataRoom): boolean {
    const kept = keptFreeBytes(this.#highWater, bytes)
    this.#isOver = freeBytes < (this.#isOver ? Math.min(bytes, kept * (this.#keptShare + resumeShare)) : kept * this.#keptShare)
    return this.#isOver
  }
}
