import { performance } from 'node:perf_hooks'
import { setTimeout as wait } from 'node:timers/promises'

/** Bytes of a long read or write that count as one request. Cloud volumes limit bytes and requests in about this ratio. */
export const requestBytes = 40 * 1024

/** Requests a second. */
const rates = Object.freeze({ least: 200, first: 1_000, most: 1_000_000 })
/** The rate is adjusted at most this often. */
const windowMs = 500
/** It changes by these factors: if requests have suffered, if they have not, and if none has needed the disk. */
const factors = Object.freeze({ slow: 0.7, quick: 1.08, unfelt: 2 })
/** Requests suffer if more than this share of their waits is slow. Garbage collections and other programs cause a few at any time. */
const slowShareMax = 1 / 3
/** A wait is slow above this time, and above a multiple of what it takes without background work. */
const slowMsMin = Object.freeze({ read: 5, flush: 10 })
const slowFactor = 3
/** Waits count as undisturbed this long after the last background read. Each moves the usual time by this share. */
const quietMs = 1_000
const usualWeight = 1 / 16
/** Unused time that can be saved up. */
const creditMs = 10
const pollMs = 50

const places = Object.freeze({
  rate: 0,
  dueMs: 1,
  spentAtMs: 2,
  windowStartMs: 3,
  windowSpent: 4,
  waits: 5,
  slowWaits: 6,
  read: 7,
  flush: 8,
  spent: 9,
  heldMs: 10,
  writerLanes: 11
})

/**
 * The requests a second that all background work of a host may send to its disk. The rate grows slowly while clients' requests do
 * not feel it, and falls quickly when they do. All threads share its memory. If two update it at once, one update is lost, which
 * changes the pace only a little.
 * @see docs/internals/storage.md#the-disks-budget
 */
export class DiskBudget {
  readonly memory: SharedArrayBuffer
  readonly #at: Float64Array
  readonly #now: () => number

  /** @param memory that of the host's budget; default: a new one @param now milliseconds, equal in all threads */
  constructor(memory?: SharedArrayBuffer, now = (): number => performance.timeOrigin + performance.now()) {
    this.memory = memory ?? new SharedArrayBuffer(Object.keys(places).length * Float64Array.BYTES_PER_ELEMENT)
    this.#at = new Float64Array(this.memory)
    this.#now = now
    if (memory === undefined) this.#at[places.rate] = rates.first
  }

  /** Threads of Node's pool in which the table writer commits at the moment. Only the writer sets it. */
  get writerLanes(): number {
    return this.#at[places.writerLanes]!
  }

  set writerLanes(lanes: number) {
    this.#at[places.writerLanes] = lanes
  }

  get figures(): { readonly rate: number; readonly spent: number; readonly heldMs: number } {
    return { rate: this.#at[places.rate]!, spent: this.#at[places.spent]!, heldMs: this.#at[places.heldMs]! }
  }

  /** A client's request has waited this long for the disk. */
  felt(kind: keyof typeof slowMsMin, tookMs: number): void {
    const at = this.#at
    const usualMs = at[places[kind]]!
    if (this.#now() - at[places.spentAtMs]! > quietMs) at[places[kind]] = usualMs + (tookMs - usualMs) * usualWeight
    else {
      at[places.waits]!++
      if (tookMs > Math.max(slowMsMin[kind], slowFactor * usualMs)) at[places.slowWaits]!++
    }
  }

  /** Background work has sent this many requests to the disk. */
  spend(requests: number): void {
    if (requests === 0) return
    const [at, nowMs] = [this.#at, this.#now()]
    if (nowMs - at[places.windowStartMs]! >= windowMs) this.#adjust(nowMs)
    at[places.spentAtMs] = nowMs
    at[places.windowSpent]! += requests
    at[places.spent]! += requests
    // Work that could not wait leaves no debt, or it would keep all other work waiting for long.
    const fromMs = Math.min(Math.max(at[places.dueMs]!, nowMs - creditMs), nowMs + windowMs)
    at[places.dueMs] = fromMs + (requests * 1_000) / at[places.rate]!
  }

  /** Time until background work may use the disk again. */
  get waitMs(): number {
    return Math.max(0, this.#at[places.dueMs]! - this.#now())
  }

  /** Resolves when background work may use the disk again, or `cannotWait` says so. */
  async turn(cannotWait: () => boolean): Promise<void> {
    for (let { waitMs } = this; waitMs >= 1 && !cannotWait(); waitMs = this.waitMs) {
      await wait(Math.min(waitMs, pollMs))
      this.#at[places.heldMs]! += Math.min(waitMs, pollMs)
    }
  }

  #adjust(nowMs: number): void {
    const at = this.#at
    const [rate, waits] = [at[places.rate]!, at[places.waits]!]
    const usedRate = (at[places.windowSpent]! * 1_000) / (nowMs - at[places.windowStartMs]!)
    const isSlow = at[places.slowWaits]! > waits * slowShareMax
    // A rate that was not used up has proved nothing.
    const factor = isSlow ? factors.slow : usedRate < 0.75 * rate ? 1 : waits > 0 ? factors.quick : factors.unfelt
    at[places.rate] = Math.max(rates.least, Math.min(rates.most, rate * factor))
    at[places.windowStartMs] = nowMs
    at.fill(0, places.windowSpent, places.slowWaits + 1)
  }
}
