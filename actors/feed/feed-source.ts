import type { ThreadAddress } from '../../bus/bus.ts'
import { type ChangesListed, resumed } from './list-protocol.ts'
import type { Mark } from './feed-queue.ts'
import { mergedHoldMs } from './listed-changes.ts'

/** A period in which the changes of a thread are unknown, on the feed's clock. */
export interface Hole {
  readonly fromMs: number
  readonly toMs: number
}

/** A data thread of the cluster, as a feed follows it. */
export class FeedSource {
  readonly thread: ThreadAddress
  readonly host: string
  readonly uid: number
  vnode: number
  minted = 0
  merged = 0
  /** The value of `minted` at the start of each half of the feed's memory: see `DeliveredChanges`. */
  #halves: readonly [older: number, newer: number] = [0, 0]
  /** The feed has all versions that the thread minted above this counter. */
  #from = 0
  /** When the feed began to follow the thread. */
  readonly begunMs: number
  /** The changes of this thread are known up to this time. */
  coveredMs: number
  /** The latest interruption; undefined if there was none. */
  hole: Hole | undefined = undefined
  /** The interruption whose changes other threads have reported. */
  filled: Hole | undefined = undefined
  /** Whether the thread answered the last request. */
  answers = false
  /** When the last request that it answered was sent. */
  lastAskedMs = 0
  /** Whether a request has been answered or has failed. */
  isTried = false
  isBusy = false
  /** Whether the last request asked for merged versions, too. */
  isMerging = false
  /** Whether the thread had nothing more to list in its last reply. */
  isAtEnd = false

  constructor(thread: ThreadAddress, host: string, uid: number, isResumed: boolean, nowMs: number) {
    this.thread = thread
    this.host = host
    this.uid = uid
    this.vnode = isResumed ? resumed : 0
    this.begunMs = nowMs
    this.coveredMs = isResumed ? Number.NEGATIVE_INFINITY : nowMs
  }

  get isKnown(): boolean {
    return this.vnode > 0
  }

  /**
   * @param isFilled whether other threads have reported the changes of the latest interruption. If not, a feed that resumes from
   * this mark asks for them again
   */
  mark(isFilled: boolean): Mark {
    return [this.vnode, isFilled ? Math.min(this.minted, this.merged) : 0, this.minted]
  }

  /** The latest period in which the thread's changes are unknown. It is open-ended while the thread does not answer. */
  holeAt(): Hole | undefined {
    return this.answers ? this.hole : { fromMs: this.coveredMs, toMs: Number.POSITIVE_INFINITY }
  }

  /** What other replicas need not repeat: see `ListChanges.known`. */
  known(): readonly number[] {
    return this.isKnown ? [this.vnode, this.#from, Math.max(this.#from, this.#halves[0]), this.minted] : []
  }

  /** Call when the feed starts over: earlier interruptions no longer matter. */
  healed(nowMs: number): void {
    this.hole = undefined
    this.coveredMs = nowMs
  }

  /** Call when the feed forgets the older half of what it remembers. */
  aged(): void {
    this.#halves = [this.#halves[1], this.minted]
  }

  /** @param askedMs when the request was sent @returns whether changes may be missing */
  listed(reply: ChangesListed, askedMs: number, nowMs: number): boolean {
    const { vnode, minted, merged, from, brokenMs, isMore, movedFrom, carriedTo = 0 } = reply
    if (this.vnode !== vnode || movedFrom !== undefined) this.#halves = [minted, minted]
    if (this.vnode === 0) this.coveredMs = nowMs
    if (this.vnode === 0 || brokenMs !== undefined || movedFrom !== undefined) this.#from = from
    this.#from = Math.max(this.#from, carriedTo)
    this.vnode = vnode
    this.minted = minted
    this.merged = merged
    this.lastAskedMs = askedMs
    this.isAtEnd = !isMore
    if (brokenMs !== undefined) {
      this.hole = { fromMs: this.coveredMs, toMs: nowMs - brokenMs }
      this.coveredMs = Math.max(this.coveredMs, this.hole.toMs)
    }
    if (this.isMerging && !isMore) this.coveredMs = Math.max(this.coveredMs, askedMs - mergedHoldMs)
    return brokenMs !== undefined
  }
}

/** Whether the sources together have reported all changes in the period. */
export function isCovered({ fromMs, toMs }: Hole, sources: readonly FeedSource[]): boolean {
  let missing: Hole = { fromMs, toMs }
  for (const { coveredMs, hole } of sources) {
    if (coveredMs < toMs) continue
    if (hole === undefined) return true
    missing = { fromMs: Math.max(missing.fromMs, hole.fromMs), toMs: Math.min(missing.toMs, hole.toMs) }
  }
  return missing.fromMs >= missing.toMs
}

/** Whether there was a period in which the changes of every source are unknown. */
export function areAllBroken(sources: readonly FeedSource[]): boolean {
  let fromMs = Number.NEGATIVE_INFINITY
  let toMs = Number.POSITIVE_INFINITY
  for (const source of sources) {
    const hole = source.holeAt()
    if (hole === undefined) return false
    fromMs = Math.max(fromMs, hole.fromMs)
    toMs = Math.min(toMs, hole.toMs)
  }
  return fromMs < toMs
}
