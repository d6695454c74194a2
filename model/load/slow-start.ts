import { limits } from '../limits.ts'

const { slowStartPerSecond, slowStartDoublingMs, slowStartMs } = limits

/**
 * Gives a thread that has just begun to serve its share gradually, since a request costs it several times as much until Node has
 * compiled its code. This is for requests that another thread could take. Their rate doubles at intervals, so a light load is not
 * affected.
 */
export class SlowStart {
  #sinceMs: number | undefined
  #filledMs = 0
  #left: number = slowStartPerSecond

  /** The time counts from the first request. */
  isOver(nowMs: number): boolean {
    return nowMs - (this.#sinceMs ?? nowMs) >= slowStartMs
  }

  /** Counts a request, unless the thread has had its share for now. */
  admit(nowMs: number): boolean {
    if (this.isOver(nowMs)) return true
    const perSecond = slowStartPerSecond * 2 ** ((nowMs - (this.#sinceMs ??= nowMs)) / slowStartDoublingMs)
    this.#left = Math.min(perSecond, this.#left + (perSecond * (nowMs - this.#filledMs)) / 1_000)
    this.#filledMs = nowMs
    if (this.#left < 1) return false
    this.#left--
    return true
  }
}
