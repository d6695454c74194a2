import type { Key } from '../../../model/key.ts'
import { fineStepMs, stampAfter } from '../../../model/versions/siblings.ts'

/**
 * How much a key's stamps may gain on the passing time before they rise in fine steps. Higher: a failed write can outrank a delete
 * that came so much later. Lower: shorter bursts get fine steps, which few missed touches can undo.
 */
export const gainMsMax = 50
/**
 * The most that one write adds to the gain. Other owners raise a busy key's stamps too, so their steps count. But a long jump comes
 * from a clock that is ahead, and must not make a quiet key seem busy.
 */
const gainPerWriteMsMax = 8
/** Keys that a vnode follows at once. It takes 1,000 writes a second to keep a key's place, so no thread can fill them all. */
export const followedKeysMax = 256

interface Pace {
  stampMs: number
  /** Monotonic time of that stamp. */
  atMs: number
  gainMs: number
}

/**
 * Chooses the stamps of a vnode's last-write-wins writes. A write exceeds the stamp before it by a millisecond, which leaves room for
 * touches. At over 1,000 writes a second that would outrun the clock, so such a key gets fine steps.
 *
 * A stamp that is ahead of the clock does not show that its key is busy, since clocks differ. So this compares how far the stamps
 * have risen with how much monotonic time has passed, as a leaky bucket does.
 * @see docs/decisions/0042-set-and-touch.md#busy-keys
 */
export class BusyKeys {
  readonly #paces = new Map<Key, Pace>()

  /**
   * The stamp of a write, which counts towards the pace of its key.
   * @param pastMs the latest stamp that it has to exceed
   * @param nowMs monotonic time
   */
  takeStamp(key: Key, pastMs: number, wallMs: number, nowMs: number): number {
    const wholeMs = stampAfter(pastMs, 1)
    if (wholeMs <= wallMs) return wallMs
    const pace = this.#paces.get(key) ?? this.#follow(key, pastMs, nowMs)
    if (pace === undefined) return wholeMs
    const gainMs = pace.gainMs - (nowMs - pace.atMs)
    const stampMs = gainMs > gainMsMax ? Math.max(wallMs, stampAfter(pastMs, fineStepMs)) : wholeMs
    pace.gainMs = Math.max(0, gainMs + Math.min(stampMs - pace.stampMs, gainPerWriteMsMax))
    pace.stampMs = stampMs
    pace.atMs = nowMs
    return stampMs
  }

  /** @returns undefined if there is no room */
  #follow(key: Key, stampMs: number, nowMs: number): Pace | undefined {
    const paces = this.#paces
    if (paces.size >= followedKeysMax)
      for (const [each, { atMs, gainMs }] of paces) if (atMs + gainMs <= nowMs) paces.delete(each)
    if (paces.size >= followedKeysMax) return undefined
    const pace = { stampMs, atMs: nowMs, gainMs: 0 }
    paces.set(key, pace)
    return pace
  }
}
