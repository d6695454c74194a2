import { statfs } from 'node:fs/promises'
import { performance } from 'node:perf_hooks'
import { commitRoomOf } from './table/table-room.ts'

const measureMs = 100

/**
 * How large a log segment should get on this disk. A segment is freed only once the table has all of it, so the disk has to hold
 * both for a while. On a nearly full disk, a segment of the usual size would take the room that the table needs for that.
 */
export class SegmentRoom {
  readonly #directory: string
  #bytes = Number.POSITIVE_INFINITY
  #nextMs = 0

  constructor(directory: string) {
    this.#directory = directory
    this.measure()
  }

  /** The result of the last measurement. It begins another if that is old, and never waits for the disk. */
  measure(): number {
    if (performance.now() < this.#nextMs) return this.#bytes
    this.#nextMs = Number.POSITIVE_INFINITY
    void statfs(this.#directory)
      .then(({ bavail, bsize }) => (this.#bytes = commitRoomOf(bavail * bsize)), ignoreFailure)
      .then(() => (this.#nextMs = performance.now() + measureMs))
    return this.#bytes
  }
}

/** The writes report a directory that cannot be used. */
function ignoreFailure(): void {}
