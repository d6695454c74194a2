import { performance } from 'node:perf_hooks'
import { limits } from '../model/limits.ts'
import { diskSpaceLater } from './directory/disk-space.ts'
import { commitRoomOf } from './table/table-room.ts'

const measureMs = 100
/** With less than this free, a log file that is kept for reuse may take the room that the table needs. */
const tightBytes = 2 * limits.logSegmentBytes

/**
 * How large a log segment should get on this disk. A segment is freed only once the table has all of it, so the disk has to hold
 * both for a while. On a nearly full disk, a segment of the usual size would take the room that the table needs for that.
 */
export class SegmentRoom {
  readonly #directory: string
  #availableBytes = Number.POSITIVE_INFINITY
  #nextMs = 0

  constructor(directory: string) {
    this.#directory = directory
    this.measure()
  }

  /** Whether the disk was nearly full at the last measurement. */
  get isTight(): boolean {
    return this.#availableBytes < tightBytes
  }

  /** The result of the last measurement. It begins another if that is old, and never waits for the disk. */
  measure(): number {
    if (performance.now() < this.#nextMs) return commitRoomOf(this.#availableBytes)
    this.#nextMs = Number.POSITIVE_INFINITY
    void diskSpaceLater(this.#directory)
      .then(({ availableBytes }) => (this.#availableBytes = availableBytes), ignoreFailure)
      .then(() => (this.#nextMs = performance.now() + measureMs))
    return commitRoomOf(this.#availableBytes)
  }
}

/** The writes report a directory that cannot be used. */
function ignoreFailure(): void {}
