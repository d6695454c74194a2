import type { Key } from '../../../model/key.ts'
import { fineStepMs, stampAfter } from '../../../model/versions/siblings.ts'

/**
 * A key is busy once it has had this many more writes than milliseconds. Higher: its stamps run further ahead first. Lower: shorter
 * bursts get small steps, which fewer missed touches can undo.
 */
export const busyExcess = 50
/** The count stops here, so a key is quiet again 10 ms after its last write. */
const excessMax = busyExcess + 10
/**
 * A busy key can afford a delete with a whole step once in this time. Such a step takes up to 2 ms, and all of them have to fit into
 * the 10 ms by which the pause between two bursts exceeds the whole steps of other writes.
 */
const msPerDelete = 16
/** The step of a busy key halves each time that its stamps are this much further ahead of the clock. */
const halvingMs = 16
/** Keys that a vnode follows at once. It takes 1,000 writes a second to keep a key's place, so no thread can fill them all. */
export const followedKeysMax = 256

/** Two leaky buckets, which lose 1 in each millisecond of monotonic time. */
interface Pace {
  writes: number
  /** `msPerDelete` for each delete while the key is busy. */
  deletes: number
  atMs: number
}

export interface StampRequest {
  /** The latest stamp that the write has to exceed. */
  readonly pastMs: number
  readonly wallMs: number
  readonly isDelete: boolean
}

/**
 * Chooses the stamps of a vnode's last-write-wins writes. A write exceeds the stamp before it by a millisecond, which leaves room for
 * touches. At over 1,000 writes a second that would outrun the clock, so such a key gets the largest step that keeps up with it.
 *
 * A stamp that is ahead of the clock does not show that its key is busy, since clocks differ. So this counts the key's writes.
 * @see docs/decisions/0042-set-and-touch.md#busy-keys
 */
export class BusyKeys {
  /** Undefined while all keys are quiet, so that their writes need no lookup. */
  #paces: Map<Key, Pace> | undefined
  /** When the counts of all keys will have fallen to 0. */
  #quietAtMs = 0

  /** The stamp of a write, which counts towards the pace of its key. @param nowMs monotonic time */
  takeStamp(key: Key, { pastMs, wallMs, isDelete }: StampRequest, nowMs: number): number {
    const wholeMs = stampAfter(pastMs, 1)
    if (!this.#count(key, wholeMs > wallMs, isDelete, nowMs)) return Math.max(wallMs, wholeMs)
    const stepMs = Math.max(fineStepMs, 2 ** -Math.max(0, Math.ceil((pastMs - wallMs) / halvingMs)))
    return Math.max(wallMs, stampAfter(pastMs, stepMs))
  }

  /**
   * Counts the write of another owner, since it raises the same stamp.
   * @param stepMs by how much a merge has raised the stamp; NaN if that is unknown
   */
  countMerged(key: Key, stepMs: number, isDelete: boolean, nowMs: number): void {
    // A touch raises the stamp by less than a fine step. A whole step after a fine one is less than 2 ms.
    if (stepMs >= fineStepMs) this.#count(key, stepMs < 2, isDelete, nowMs)
  }

  /**
   * @param isClose whether the write comes right after the one before. A key is followed from then on
   * @returns whether the write has to take a fine step. An occasional delete does not, so that touches cannot undo it
   */
  #count(key: Key, isClose: boolean, isDelete: boolean, nowMs: number): boolean {
    if (this.#paces !== undefined && nowMs >= this.#quietAtMs) this.#paces = undefined
    const pace = this.#paces?.get(key) ?? (isClose ? this.#follow(key, nowMs) : undefined)
    if (pace === undefined) return false
    const after = (excess: number, added: number): number =>
      Math.min(excessMax, Math.max(0, excess - (nowMs - pace.atMs)) + added)
    pace.writes = after(pace.writes, 1)
    const isBusy = pace.writes > busyExcess
    pace.deletes = after(pace.deletes, isBusy && isDelete ? msPerDelete : 0)
    pace.atMs = nowMs
    this.#quietAtMs = nowMs + excessMax
    return isBusy && (!isDelete || pace.deletes > busyExcess)
  }

  /** @returns undefined if too many keys are followed */
  #follow(key: Key, nowMs: number): Pace | undefined {
    const paces = (this.#paces ??= new Map<Key, Pace>())
    if (paces.size >= followedKeysMax)
      for (const [each, { atMs, writes }] of paces) if (atMs + writes <= nowMs) paces.delete(each)
    if (paces.size < followedKeysMax) paces.set(key, { writes: 0, deletes: 0, atMs: nowMs })
    return paces.get(key)
  }
}
