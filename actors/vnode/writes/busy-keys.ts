import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { fineStepMs, stampAfter } from '../../../model/versions/siblings.ts'

/**
 * A key is busy once it has had this many more writes than milliseconds. Higher: its stamps run further ahead first. Lower: shorter
 * bursts get small steps, which fewer missed touches can undo.
 */
export const busyExcess = 50
/** The count stops here, so a key is quiet again 10 ms after its last write. */
const excessMax = busyExcess + 10
/**
 * A vnode forgets its keys once none has been written for this long. Each owner of a key can then take `busyExcess` whole steps
 * again. The pause has to be longer than all of those steps together, or short bursts could outrun the clock.
 */
const followedMs = limits.replicasMax * excessMax
/** The step of a busy key halves each time that its stamps are this much further ahead of the clock. */
const halvingMs = 16
/** Keys that a vnode follows at once. It takes 1,000 writes a second to keep a key's place, so no thread can fill them all. */
export const followedKeysMax = 256

/** Two leaky buckets, which lose one write in each millisecond of monotonic time. */
interface Pace {
  writes: number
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
  /** When all keys are forgotten, unless one of them is written before then. */
  #forgetAtMs = 0

  /** @param nowMs monotonic time */
  follows(key: Key, nowMs: number): boolean {
    return this.#pacesAt(nowMs)?.has(key) === true
  }

  /** The stamp of a write, which counts towards the pace of its key. @param nowMs monotonic time */
  takeStamp(key: Key, { pastMs, wallMs, isDelete }: StampRequest, nowMs: number): number {
    const wholeMs = stampAfter(pastMs, 1)
    if (wholeMs > wallMs) this.#follow(key, nowMs)
    const isBusy = this.count(key, isDelete, nowMs)
    const stepMs = Math.max(fineStepMs, 2 ** -Math.max(0, Math.ceil((pastMs - wallMs) / halvingMs)))
    return Math.max(wallMs, isBusy ? stampAfter(pastMs, stepMs) : wholeMs)
  }

  /**
   * Counts a write of a key that is followed. Those of other owners count too, since they raise the same stamp.
   * @returns whether the key is busy. For a delete only deletes count, so that touches cannot undo one that ends a burst.
   */
  count(key: Key, isDelete: boolean, nowMs: number): boolean {
    const pace = this.#pacesAt(nowMs)?.get(key)
    if (pace === undefined) return false
    const after = (excess: number, added: number): number =>
      Math.min(excessMax, Math.max(0, excess - (nowMs - pace.atMs)) + added)
    pace.writes = after(pace.writes, 1)
    pace.deletes = after(pace.deletes, Number(isDelete))
    pace.atMs = nowMs
    this.#forgetAtMs = nowMs + followedMs
    return (isDelete ? pace.deletes : pace.writes) > busyExcess
  }

  #pacesAt(nowMs: number): Map<Key, Pace> | undefined {
    if (this.#paces !== undefined && nowMs >= this.#forgetAtMs) this.#paces = undefined
    return this.#paces
  }

  #follow(key: Key, nowMs: number): void {
    const paces = this.#pacesAt(nowMs) ?? new Map<Key, Pace>()
    this.#paces = paces
    this.#forgetAtMs = nowMs + followedMs
    if (paces.has(key)) return
    if (paces.size >= followedKeysMax)
      for (const [each, { atMs, writes }] of paces) if (atMs + writes <= nowMs) paces.delete(each)
    if (paces.size < followedKeysMax) paces.set(key, { writes: 0, deletes: 0, atMs: nowMs })
  }
}
