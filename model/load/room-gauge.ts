import { assert } from '../assertion.ts'
import { type DataRoom, HighWater, keptFreeBytes } from './high-water.ts'

/* What a host still stores above its high-water mark. See docs/decisions/0063-room.md. All shares are of the space above the mark. */

/** Clients leave this share free at every owner. It exceeds what moves leave, so that a join can still relieve the host. */
const keptFromPuts = 3 / 4
/** Replicas keep this share for deletes. It is less than moves leave, so that a move that has stopped holds up no repair. */
const keptFromCopies = 1 / 3
/** Other files are the cause of a full disk once they have taken this share: half of the way from the mark to `keptFromPuts`. */
const takenByOthersMax = (1 - keptFromPuts) / 2

/** What data threads need to know about this host's disk space. The main thread measures it. */
export interface HostRoom {
  /** Share of the disk in use, if that is above the high-water mark; otherwise 0, and the other members are false. */
  fullShare: number
  /** Whether the host's own data has used up the room for clients. All coordinators then refuse new values for its keys. */
  blocksPuts: boolean
  /** Whether only the room for deletes is left. Its replicas then take no further values, from any sender. */
  declinesValues: boolean
}

export const ampleRoom: Readonly<HostRoom> = Object.freeze({ fullShare: 0, blocksPuts: false, declinesValues: false })

export interface RoomSample extends DataRoom {
  /** Bytes of the disk that are neither free nor in the host's files. */
  readonly otherBytes: number
}

/** Whether both allow the same writes. The share that errors quote need not be current. */
export function allowsSame(a: Readonly<HostRoom>, b: Readonly<HostRoom>): boolean {
  return a.fullShare > 0 === b.fullShare > 0 && a.blocksPuts === b.blocksPuts && a.declinesValues === b.declinesValues
}

/** Turns the measurements of a disk into a `HostRoom`. */
export class RoomGauge {
  readonly #highWater: number
  readonly #mark: HighWater
  readonly #puts: HighWater
  readonly #copies: HighWater
  /** What other files left to the host when the disk was last below its mark. Undefined while that is not known. */
  #spaceBytes: number | undefined

  /** @param highWater see `keptFreeBytes` */
  constructor(highWater: number) {
    this.#highWater = highWater
    this.#mark = new HighWater(highWater)
    this.#puts = new HighWater(highWater, keptFromPuts)
    this.#copies = new HighWater(highWater, keptFromCopies)
  }

  measure(sample: RoomSample): Readonly<HostRoom> {
    const { bytes, freeBytes, otherBytes } = sample
    const isOver = this.#mark.measure(sample)
    const isOverForPuts = this.#puts.measure(sample)
    const declinesValues = this.#copies.measure(sample)
    assert((isOver || !isOverForPuts) && (isOverForPuts || !declinesValues), 'a disk passes its limits in order')
    const spaceBytes = bytes - otherBytes
    if (!isOver) {
      this.#spaceBytes = spaceBytes
      return ampleRoom
    }
    const keptBytes = keptFreeBytes(this.#highWater, bytes)
    // A host that starts above its mark has not seen what grew, and goes by what the disk holds.
    // Its own clients would have stopped before it declines values.
    const seemsOwn = declinesValues ? freeBytes + otherBytes < keptFromPuts * keptBytes : spaceBytes - freeBytes > otherBytes
    if (seemsOwn) this.#spaceBytes ??= spaceBytes
    const hasMuchData = spaceBytes - freeBytes > Math.min(otherBytes, keptBytes)
    const isOwnData =
      hasMuchData && this.#spaceBytes !== undefined && this.#spaceBytes - spaceBytes < takenByOthersMax * keptBytes
    return { fullShare: 1 - freeBytes / bytes, blocksPuts: isOverForPuts && isOwnData, declinesValues }
  }
}
