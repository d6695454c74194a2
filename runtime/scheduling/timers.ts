import type { Message } from '../../bus/bus.ts'
import type { Cancellable, Clock } from '../time/clock.ts'

/** An owner of timers. It heads a linked list of them, so that all can be dropped at once. */
export interface TimerOwner {
  timers: Timer | undefined
  timersHeld: number
  /** A timer is due. It can be cancelled until its message is handled. */
  due(timer: Timer): void
}

/** Makes a timer a slice of background work: once it is due, it waits for the thread's budget. */
export interface Slice {
  readonly work: string
  /** Set if the message was sent to the actor, which has postponed it. */
  readonly sent?: { readonly correlation: number; readonly deadlineMs: number; readonly traceparent: string | undefined }
}

/** One timer. It is in the heap by time, in the slots by id, and in its owner's list. */
export class Timer {
  readonly at: number
  readonly sequence: number
  readonly message: Message
  readonly slice: Slice | undefined
  owner: TimerOwner | undefined
  id = 0
  heapIndex = -1
  before: Timer | undefined = undefined
  behind: Timer | undefined = undefined
  constructor(at: number, sequence: number, owner: TimerOwner, message: Message, slice: Slice | undefined) {
    this.at = at
    this.sequence = sequence
    this.owner = owner
    this.message = message
    this.slice = slice
  }
}

/** Maximum number of timers. An id is slot + generation × `slotsMax`, so that an expired timer's id is not reused. */
const slotsMax = 2 ** 22
/** If the first timer is cancelled at least this long before its time, the clock is set for the next one. */
const armAgainMsMin = 100

/**
 * The timers of a thread's actors: a binary heap on top of a single timer of the clock. Adding a timer that is later than most
 * takes constant time. Cancelling frees it at once.
 */
export class Timers {
  readonly #clock: Clock
  readonly #heap: Timer[] = []
  readonly #slots: (Timer | undefined)[] = []
  readonly #generations: number[] = []
  readonly #free: number[] = []
  #sequence = 0
  #armed: Cancellable | undefined = undefined
  #armedAt = Number.POSITIVE_INFINITY
  readonly #fire = (): void => this.#onClock()
  readonly #fired: () => void
  readonly #sliceDue: (timer: Timer, work: string) => void

  /**
   * @param fired called after due timers were passed to their owners
   * @param sliceDue takes a slice whose delay has passed; by default its owner does
   */
  constructor(clock: Clock, fired: () => void, sliceDue = (timer: Timer, _work: string) => timer.owner?.due(timer)) {
    this.#clock = clock
    this.#fired = fired
    this.#sliceDue = sliceDue
  }

  /** Number of pending timers. */
  get waiting(): number {
    return this.#heap.length
  }

  /** @returns the timer's id, never 0 */
  add(owner: TimerOwner, delayMs: number, message: Message, slice?: Slice): number {
    if (!(delayMs >= 0)) throw new RangeError(`the delay is ${delayMs}: use 0 or more milliseconds`)
    const timer = new Timer(this.#clock.now() + delayMs, this.#sequence, owner, message, slice)
    this.#sequence += 1
    let slot = this.#free.pop()
    if (slot === undefined) {
      slot = this.#slots.length
      if (slot >= slotsMax) throw new RangeError(`this thread has reached its limit of ${slotsMax} timers`)
      this.#slots.push(timer)
      this.#generations.push(1)
    } else {
      this.#slots[slot] = timer
    }
    timer.id = slot + this.#generations[slot]! * slotsMax
    timer.behind = owner.timers
    if (owner.timers !== undefined) owner.timers.before = timer
    owner.timers = timer
    owner.timersHeld += 1
    if (slice !== undefined && delayMs === 0) this.#sliceDue(timer, slice.work)
    else {
      this.#up(timer, this.#heap.length)
      if (timer.at < this.#armedAt) this.#arm(timer.at)
    }
    return timer.id
  }

  /** Has no effect if the timer was already handled or cancelled, or belongs to another owner. */
  cancel(owner: TimerOwner, id: number): void {
    const timer = this.#slots[id % slotsMax]
    if (timer === undefined || timer.id !== id || timer.owner !== owner) return
    this.release(timer)
    // Spares an idle thread a wake-up. A busy one rarely has this much time until its clock's timer.
    const nextAt = this.#heap[0]?.at
    if (timer.at === this.#armedAt && nextAt !== undefined && timer.at - this.#clock.now() > armAgainMsMin) this.#arm(nextAt)
  }

  /** Removes a timer that was cancelled, or whose message is about to be handled. */
  release(timer: Timer): void {
    const owner = timer.owner
    if (owner === undefined) return
    timer.owner = undefined
    owner.timersHeld -= 1
    if (timer.before === undefined) owner.timers = timer.behind
    else timer.before.behind = timer.behind
    if (timer.behind !== undefined) timer.behind.before = timer.before
    timer.before = undefined
    timer.behind = undefined
    const slot = timer.id % slotsMax
    this.#slots[slot] = undefined
    this.#generations[slot] = (this.#generations[slot]! + 1) % (2 ** 31 - 1)
    this.#free.push(slot)
    if (timer.heapIndex >= 0) this.#remove(timer)
  }

  /** Removes all timers of `owner`. */
  dropAll(owner: TimerOwner): void {
    while (owner.timers !== undefined) this.release(owner.timers)
  }

  /** Stops using the clock. */
  close(): void {
    this.#armed?.cancel()
    this.#armed = undefined
    this.#armedAt = Number.POSITIVE_INFINITY
  }

  #onClock(): void {
    this.#armed = undefined
    this.#armedAt = Number.POSITIVE_INFINITY
    const now = this.#clock.now()
    let any = false
    for (let top = this.#heap[0]; top !== undefined && top.at <= now; top = this.#heap[0]) {
      this.#remove(top)
      if (top.slice === undefined) top.owner?.due(top)
      else this.#sliceDue(top, top.slice.work)
      any = true
    }
    const next = this.#heap[0]
    if (next !== undefined && next.at < this.#armedAt) this.#arm(next.at)
    if (any) this.#fired()
  }

  #arm(at: number): void {
    this.#armed?.cancel()
    this.#armedAt = at
    this.#armed = this.#clock.after(Math.max(0, at - this.#clock.now()), this.#fire)
  }

  #remove(timer: Timer): void {
    const index = timer.heapIndex
    timer.heapIndex = -1
    const last = this.#heap.pop()!
    if (last === timer) return
    // Reading at index -1 >>> 1 would return undefined and slow down the optimized code.
    if (index > 0 && earlier(last, this.#heap[(index - 1) >>> 1]!)) this.#up(last, index)
    else this.#down(last, index)
  }

  #up(timer: Timer, from: number): void {
    const heap = this.#heap
    let index = from
    while (index > 0) {
      const above = (index - 1) >>> 1
      const parent = heap[above]!
      if (earlier(parent, timer)) break
      heap[index] = parent
      parent.heapIndex = index
      index = above
    }
    heap[index] = timer
    timer.heapIndex = index
  }

  #down(timer: Timer, from: number): void {
    const heap = this.#heap
    const size = heap.length
    let index = from
    for (;;) {
      let child = 2 * index + 1
      if (child >= size) break
      const right = child + 1
      if (right < size && earlier(heap[right]!, heap[child]!)) child = right
      const below = heap[child]!
      if (earlier(timer, below)) break
      heap[index] = below
      below.heapIndex = index
      index = child
    }
    heap[index] = timer
    timer.heapIndex = index
  }
}

function earlier(a: Timer, b: Timer): boolean {
  return a.at < b.at || (a.at === b.at && a.sequence < b.sequence)
}
