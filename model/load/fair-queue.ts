import { assert } from '../assertion.ts'
import { Caller } from './callers.ts'

/**
 * Without overload, the load that may pass the oldest item, for each unit that is served in order. Higher: bursts take longer,
 * and fail sooner. Lower: other callers wait longer behind a burst.
 */
const passingLoad = 1 / 8
/** How much of that can be saved up. */
const passingLoadSavedMax = 32

interface Entry<T> {
  readonly item: T
  readonly bytes: number
  /** Number of all items that were added before it. */
  readonly number: number
  /** How many of those were still waiting then. */
  readonly ahead: number
  /** The name of its sender, if that shares its queue with others. */
  readonly stranger: string | undefined
  caller: CallerQueue<T>
  /** Its neighbours in its caller's queue. */
  previous: Entry<T> | undefined
  next: Entry<T> | undefined
  /** Its neighbours among the items of all callers. */
  older: Entry<T> | undefined
  newer: Entry<T> | undefined
}

/** A caller with its waiting items, oldest first. `FairQueue` manages the fields. */
export class CallerQueue<T> extends Caller {
  first: Entry<T> | undefined = undefined
  last: Entry<T> | undefined = undefined
  bytes = 0
  /** Whether the last item that was taken from it has passed an older one. */
  hasPassed = false
  /** The load that was served for it, on the scale of `FairQueue.#served`. */
  served = 0
  /** Its key in the heap, which is never above `served`; undefined if it is not in the heap. */
  rank: number | undefined = undefined
  /** Decides between equal ranks: the caller that has waited longer goes first. */
  number = 0
}

/**
 * A queue for each caller. In an overload, the next item is that of the caller for which the least load has been served, so callers
 * that wait get equal shares, and one that asks for less than its share goes first. Otherwise only `passingLoad` is chosen that way,
 * and the rest leaves in order of arrival. Load is charged after an item is taken, since the cost of a batch or of a large reply is
 * not known before.
 * @see Goyal, Vin, Cheng: Start-time Fair Queueing (SIGCOMM 1996); RFC 8290 (FQ-CoDel)
 */
export class FairQueue<T> {
  /** Waiting items of all callers, and their bytes. */
  size = 0
  bytes = 0
  /** A binary heap with every caller that has items. One that has none left is removed when it reaches the top. */
  readonly #heap: CallerQueue<T>[] = []
  #waitingCallers = 0
  #added = 0
  /** The rank of the caller whose turn it is. A caller that returns begins here, so it cannot save up a share. */
  #served = 0
  #servedMax = 0
  #oldest: Entry<T> | undefined = undefined
  #newest: Entry<T> | undefined = undefined
  /** The load that may still pass the oldest item. */
  #mayPass = 0
  /** The waiting items of each stranger, oldest first. */
  readonly #ofStrangers = new Map<string, Entry<T>[]>()

  get oldest(): T | undefined {
    return this.#oldest?.item
  }

  get newest(): T | undefined {
    return this.#newest?.item
  }

  /** @param stranger the name of the sender, if `caller` stands for several: see `adopt` */
  add(caller: CallerQueue<T>, item: T, bytes: number, stranger?: string): void {
    // Load that was served while no other caller waited is not held against anyone.
    if (this.size === 0) {
      this.#served = this.#servedMax
      this.#mayPass = 0
    }
    const older = this.#newest
    const entry: Entry<T> = {
      item,
      bytes,
      number: this.#added++,
      ahead: this.size,
      stranger,
      caller,
      previous: undefined,
      next: undefined,
      older,
      newer: undefined
    }
    if (older === undefined) this.#oldest = entry
    else older.newer = entry
    this.#newest = entry
    this.size++
    this.bytes += bytes
    this.#append(caller, entry)
    if (stranger === undefined) return
    const earlier = this.#ofStrangers.get(stranger)
    if (earlier === undefined) this.#ofStrangers.set(stranger, [entry])
    else earlier.push(entry)
  }

  /** A stranger has got a queue of its own. Its waiting items move there, so that its later ones cannot pass them. */
  adopt(caller: CallerQueue<T>, stranger: string): void {
    const entries = this.#ofStrangers.get(stranger)
    if (entries === undefined) return
    assert(caller.size === 0, 'a stranger has no items in a queue of its own')
    this.#ofStrangers.delete(stranger)
    for (const entry of entries) {
      this.#detach(entry)
      this.#append(caller, entry)
    }
  }

  /** The caller whose turn it is; undefined if nothing waits. */
  next(isOverloaded: boolean): CallerQueue<T> | undefined {
    if (isOverloaded) this.#mayPass = 0
    for (let top = this.#heap[0]; top !== undefined; top = this.#heap[0]) {
      if (top.first === undefined) this.#removeTop(top)
      else if (top.rank !== top.served) this.#sink(ranked(top))
      else {
        this.#served = Math.max(this.#served, top.served)
        return isOverloaded || this.#mayPass > 0 ? top : this.#oldest!.caller
      }
    }
    return undefined
  }

  /** Removes a caller's oldest item, to serve or to refuse it. */
  take(caller: CallerQueue<T>): T {
    const { first } = caller
    assert(first !== undefined, 'only a caller that waits has an item taken')
    const { older, newer, stranger } = first
    this.#detach(first)
    if (older === undefined) this.#oldest = newer
    else older.newer = newer
    if (newer === undefined) this.#newest = older
    else newer.older = older
    this.size--
    this.bytes -= first.bytes
    caller.hasPassed = older !== undefined
    if (stranger !== undefined) {
      const entries = this.#ofStrangers.get(stranger)
      if (entries?.[0] === first) entries.shift()
      if (entries?.length === 0) this.#ofStrangers.delete(stranger)
    }
    return first.item
  }

  /** Load was served for a caller, so its next turn comes later. */
  charge(caller: CallerQueue<T>, load: number): void {
    caller.served += load
    this.#servedMax = Math.max(this.#servedMax, caller.served)
    this.#mayPass = Math.min(passingLoadSavedMax, this.#mayPass + (caller.hasPassed ? -load : load * passingLoad))
  }

  /** The callers that wait, in no particular order. */
  callers(): CallerQueue<T>[] {
    return this.#heap.filter(({ size }) => size > 0)
  }

  /** Whether the caller's queue is at least as long as the average. */
  isLong({ size }: CallerQueue<T>): boolean {
    return size > 0 && size * this.#waitingCallers >= this.size
  }

  /** The share of its wait that a caller's oldest item would have been spared in a single queue, from 0 to 1. */
  passedShare({ first }: CallerQueue<T>): number {
    const taken = this.#takenSince(first!)
    return taken <= first!.ahead ? 0 : 1 - first!.ahead / taken
  }

  /** How long it takes until all waiting items have left, at the pace since the oldest one came. @param waitedMs by that one */
  emptyInMs(waitedMs: number): number {
    return (waitedMs * this.size) / this.#takenSince(this.#oldest!)
  }

  #takenSince({ number, ahead }: Entry<T>): number {
    return this.#added - this.size - (number - ahead)
  }

  #append(caller: CallerQueue<T>, entry: Entry<T>): void {
    entry.caller = caller
    entry.previous = caller.last
    entry.next = undefined
    if (caller.last === undefined) {
      caller.first = entry
      caller.served = Math.max(caller.served, this.#served)
      this.#waitingCallers++
    } else caller.last.next = entry
    caller.last = entry
    caller.size++
    caller.bytes += entry.bytes
    if (caller.rank === undefined) this.#insert(caller)
  }

  #detach({ caller, previous, next, bytes }: Entry<T>): void {
    if (previous === undefined) caller.first = next
    else previous.next = next
    if (next === undefined) caller.last = previous
    else next.previous = previous
    caller.bytes -= bytes
    if (--caller.size === 0) this.#waitingCallers--
  }

  #insert(caller: CallerQueue<T>): void {
    const heap = this.#heap
    let at = heap.length
    ranked(caller)
    for (; at > 0 && isBefore(caller, heap[(at - 1) >> 1]!); at = (at - 1) >> 1) heap[at] = heap[(at - 1) >> 1]!
    heap[at] = caller
  }

  #removeTop(top: CallerQueue<T>): void {
    top.rank = undefined
    const last = this.#heap.pop()!
    if (last !== top) this.#sink(last)
  }

  /** Puts a caller in the place of the top one, and moves it down to where it belongs. */
  #sink(caller: CallerQueue<T>): void {
    const heap = this.#heap
    let at = 0
    for (let child = 1; child < heap.length; at = child, child = 2 * at + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child++
      if (!isBefore(heap[child]!, caller)) break
      heap[at] = heap[child]!
    }
    heap[at] = caller
  }
}

function ranked<T>(caller: CallerQueue<T>): CallerQueue<T> {
  caller.rank = caller.served
  caller.number = caller.first!.number
  return caller
}

function isBefore<T>(one: CallerQueue<T>, other: CallerQueue<T>): boolean {
  return one.rank === other.rank ? one.number < other.number : one.rank! < other.rank!
}
