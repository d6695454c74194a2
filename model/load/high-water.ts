/** By default, this share of the disk stays free for repair, up to `defaultBytesMax`. */
const defaultShare = 0.05
const defaultBytesMax = 2 * 2 ** 30
/** Writes resume once free space exceeds the reserve by this share, so that one deleted file cannot make the state flap. */
const resumeShare = 0.1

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

/** Whether a disk is above its high-water mark, with hysteresis. */
export class HighWater {
  readonly #highWater: number
  #isOver = false

  /** @param highWater see `keptFreeBytes` */
  constructor(highWater: number) {
    this.#highWater = highWater
  }

  get isOver(): boolean {
    return this.#isOver
  }

  measure({ bytes, freeBytes }: DataRoom): boolean {
    const kept = keptFreeBytes(this.#highWater, bytes)
    this.#isOver = freeBytes < (this.#isOver ? Math.min(bytes, kept * (1 + resumeShare)) : kept)
    return this.#isOver
  }
}
