import { type DotClock, type GapCause, type RetiredId, retiredMs } from './record-store.ts'

/**
 * The id and counter with which a data thread mints dots, from `HostIdentity.takeEpoch`. Plain data, so that it can be sent to
 * the thread.
 */
export interface Epoch {
  /** uid × 2^20 + epoch */
  readonly vnode: number
  /** The last counter that was used. */
  readonly counter: number
  /** An earlier epoch, all of whose versions the store has; possibly this one. See `DotClock.resume`. */
  readonly resumable?: Epoch
}

export interface DotClockOptions {
  /** `Store.failures` of the thread's store. */
  readonly failures: () => number
  /** Monotonic milliseconds. */
  readonly now: () => number
  /**
   * Requests a new epoch. The request is retried until it succeeds. The epoch is durable before `take` gets it, in a later turn.
   * `take` returns why the old epoch has ended.
   */
  readonly renew: (take: (epoch: Epoch) => GapCause) => void
  /** Has this counter saved in the background, so that a run after a crash starts above it even if the clock went back. */
  readonly reserve?: (reached: Epoch) => void
}

/** Counters that a thread may use beyond the one that was saved last. */
export const reservedCounters = 2 ** 25
/** No run continues an epoch that has reached this counter. */
export const resumedCounterMax = 2 ** 52
/** The counter is saved many times within its reserve, since a save may be late or fail. */
const countersPerSave = reservedCounters / 32

/** Maximum number of recently retired ids. At the limit, the current id is kept until the oldest expires. */
const retiredMax = 64

/** An id with gaps is replaced after it has minted nothing for this long, even if no write has succeeded since. */
export const idleRenewalMs = 30_000

const nothingFails: DotClockOptions = { failures: () => 0, now: () => 0, renew: () => {} }

/** Counts in memory, and never waits for the disk. */
export class CountingDotClock implements DotClock {
  readonly #options: DotClockOptions
  #vnode: number
  #counter: number
  /** Value of `failures` when the current epoch began. */
  #failures: number
  #countersUntilSave = countersPerSave
  /** Why the current epoch was abandoned, if it was. A loss outranks a move. */
  #abandoned: GapCause | undefined
  /** The last id that was discarded. Its counter has been saved for the last time. */
  #discarded: number | undefined
  #isRenewing = false
  /** When `renewIfIdle` first saw an id with gaps at this counter. */
  #idle: (Epoch & { readonly sinceMs: number }) | undefined
  #resumable: Epoch | undefined
  readonly #firstCounter: number
  readonly #retired: RetiredId[] = []
  readonly isFresh: boolean

  /** @param options default: for a store that never fails */
  constructor(epoch: Epoch, options: DotClockOptions = nothingFails) {
    this.#options = options
    this.#vnode = epoch.vnode
    this.#counter = epoch.counter
    this.#firstCounter = epoch.counter
    this.#resumable = epoch.resumable
    this.isFresh = epoch.resumable === undefined
    this.#failures = options.failures()
  }

  get vnode(): number {
    return this.#vnode
  }

  next(): number {
    if (--this.#countersUntilSave === 0) {
      this.#countersUntilSave = countersPerSave
      if (this.#discarded !== this.#vnode) this.#options.reserve?.({ vnode: this.#vnode, counter: this.#counter })
    }
    return ++this.#counter
  }

  get counter(): number {
    return this.#counter
  }

  get hasNoGaps(): boolean {
    return this.#abandoned === undefined && this.#options.failures() === this.#failures
  }

  get retired(): readonly RetiredId[] {
    return this.#retired
  }

  /** For `HostIdentity.close`, after the last call of `next`. An epoch that has lost a write of its own is not continued. */
  get last(): Epoch | undefined {
    return this.hasNoGaps ? { vnode: this.#vnode, counter: this.#counter } : undefined
  }

  resume(): void {
    const epoch = this.#resumable
    this.#resumable = undefined
    if (epoch === undefined || epoch.vnode === this.#vnode || !this.hasNoGaps) return
    if (this.#counter > this.#firstCounter) this.#retired.push({ vnode: this.#vnode, atMs: this.#options.now() })
    this.#vnode = epoch.vnode
    this.#counter = epoch.counter
  }

  abandon(cause: GapCause): void {
    if (this.#abandoned !== 'lost') this.#abandoned = cause
    this.#renew()
  }

  discard(): void {
    if (this.#discarded !== this.#vnode) this.#options.reserve?.({ vnode: this.#vnode, counter: resumedCounterMax })
    this.#discarded = this.#vnode
    this.abandon('lost')
  }

  recovered(): void {
    if (!this.hasNoGaps) this.#renew()
  }

  renewIfIdle(): void {
    if (this.hasNoGaps) return
    const nowMs = this.#options.now()
    if (this.#idle?.vnode !== this.#vnode || this.#idle.counter !== this.#counter)
      this.#idle = { vnode: this.#vnode, counter: this.#counter, sinceMs: nowMs }
    else if (nowMs - this.#idle.sinceMs >= idleRenewalMs) this.#renew()
  }

  #renew(): void {
    // The lost write may be one of the earlier epoch.
    this.#resumable = undefined
    if (this.#isRenewing) return
    const nowMs = this.#options.now()
    while (this.#retired.length > 0 && nowMs - this.#retired[0]!.atMs > retiredMs) this.#retired.shift()
    if (this.#retired.length >= retiredMax) return
    this.#isRenewing = true
    this.#options.renew(epoch => {
      const hasOnlyMoved = this.#abandoned === 'moved' && this.#options.failures() === this.#failures
      this.#isRenewing = false
      this.#retired.push({ vnode: this.#vnode, atMs: this.#options.now() })
      this.#vnode = epoch.vnode
      this.#counter = epoch.counter
      this.#failures = this.#options.failures()
      this.#abandoned = undefined
      return hasOnlyMoved ? 'moved' : 'lost'
    })
  }
}
