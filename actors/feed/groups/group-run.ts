import type { Fault } from '../../../model/fault.ts'
import type { RingView } from '../../ring/ring-view.ts'
import type { FeedPorts } from '../feed-ports.ts'
import { leaseMs } from '../feed-protocol.ts'
import { FeedSession, type FeedStart } from '../feed-session.ts'
import type { Beginning } from './group-decision.ts'
import { GroupLoans, type GroupStart } from './group-loans.ts'
import { type Failure, type GroupPlace, keepsPendingKeys } from './group-records.ts'

/** Replies are numbered from a random start below this, so that a number from another host confirms nothing here. */
const firstNumberMax = 2 ** 30
/** A run may hear of a change this much later than the one before it has. */
const lateNoteMs = 1_000
/** The same for a run that takes over members. An expiry comes earlier at a host whose clock is ahead. */
const otherHostMs = 10_000

export interface RunPorts {
  readonly feeds: FeedPorts
  random(): number
  /** See `BacklogPorts.failed`. */
  failed(failure: Failure, isStored: boolean): void
  /** The run has taken changes from its feed, or the feed has failed. @param isFirst whether it had no position before */
  progressed(isFirst: boolean): void
}

/**
 * A group since it last began at a position. Its feed starts only when no member of an earlier run can get changes any more. So it
 * delivers no value that is older than one of theirs, and marks all that they may have had as repeated.
 */
export class GroupRun {
  readonly loans: GroupLoans
  /** The `generation` of the stored record; undefined until the group is known to have one. */
  resetId: number | undefined
  /** What the last write has stored; undefined if that write failed. */
  saved: GroupPlace | undefined
  readonly #start: FeedStart
  readonly #ports: RunPorts
  #feed: FeedSession | undefined
  #isPulling = false
  /** Until this time, the run may not have caught up with what an earlier one delivered. */
  #repeatsUntilMs: number

  constructor(start: FeedStart, beginning: Beginning & GroupStart, resetId: number | undefined, ports: RunPorts) {
    const { feeds, random, failed } = ports
    this.resetId = resetId
    const { mayRepeat, awaited = [], superseded = [] } = beginning
    const repeatsForMs = awaited.length > superseded.length ? otherHostMs : mayRepeat ? lateNoteMs : undefined
    this.#start = { repeatsForMs, ...start }
    this.#ports = ports
    this.#repeatsUntilMs = mayRepeat ? Number.POSITIVE_INFINITY : 0
    this.loans = new GroupLoans(beginning, {
      now: feeds.now,
      wallMs: feeds.wallMs,
      firstNumber: () => Math.floor(random() * firstNumberMax),
      again: keys => this.#feed?.again(keys),
      keepsPending: () => this.resetId !== undefined && keepsPendingKeys(feeds.view()),
      failed
    })
  }

  get fault(): Fault | undefined {
    return this.#feed?.fault
  }

  /** Whether members may have received changes after the position. */
  get mayRepeat(): boolean {
    return !this.loans.isSettled || this.#ports.feeds.now() < this.#repeatsUntilMs
  }

  follow(view: RingView): void {
    this.#feed?.follow(view)
  }

  /** Waits for the feed's next changes, if the group has room and members for them. */
  pull(): void {
    const { loans } = this
    if (this.#isPulling || loans.isAwaiting || loans.isFull || (loans.hasBegun && loans.size === 0)) return
    const feed = this.#feed ?? this.#startFeed()
    this.#isPulling = true
    feed.await(() => {
      this.#isPulling = false
      const { hasBegun } = loans
      this.take()
      this.#ports.progressed(!hasBegun)
    })
  }

  /** Takes what the feed has now. Without changes, that is a later position. */
  take(): void {
    const pulled = this.loans.isFull ? undefined : this.#feed?.take()
    if (pulled !== undefined) this.loans.take(pulled)
  }

  end(): void {
    this.#feed?.end()
  }

  #startFeed(): FeedSession {
    const { feeds } = this.#ports
    this.#feed = new FeedSession(this.#start, feeds)
    this.#repeatsUntilMs = Math.min(this.#repeatsUntilMs, feeds.now() + leaseMs)
    this.loans.readPending()
    return this.#feed
  }
}
