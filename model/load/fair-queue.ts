import { assert } from '../assertion.ts'
import { Caller } from './callers.ts'

interface Entry<T> {
  readonly item: T
  readonly bytes: number
  /** Number of all items that were added before it. */
  readonly number: number
  /** How many of those were still waiting then. */
  readonly ahead: number
  next: Entry<T> | undefined
}

/** A caller with its waiting items, oldest first. `FairQueue` manages the fields. */
export class CallerQueue<T> extends Caller {
  first: Entry<T> | undefined = undefined
  last: Entry<T> | undefined = undefined
  size = 0
  bytes = 0
  /** The load that was served for it, on the scale of `FairQueue.#served`. */
  served = 0
  /** Its key in the heap, which is never above `served`; undefined if it is not in the heap. */
  rank: number | undefined = undefined
  /** Decides between equal ranks: the caller that has waited longer goes first. */
  number = 0
}

/**
 * A queue for each caller. The next item is that of the caller for which the least load has been served, so callers that wait get
 * equal shares, and one that asks for less than its share goes first. Load is charged after an item is taken, since the cost of a
 * batch or of a large reply is not known before.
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

  add(caller: CallerQueue<T>, item: T, bytes: number): void {
    // Load that was served while no other caller waited is not held against anyone.
    if (this.size === 0) this.#served = this.#servedMax
    const entry: Entry<T> = { item, bytes, number: this.#added++, ahead: this.size, next: undefined }
    if (caller.last === undefined) {
      caller.first = entry
      caller.served = Math.max(caller.served, this.#served)
      this.#waitingCallers++
    } else caller.last.next = entry
    caller.last = entry
    caller.size++
    caller.bytes += bytes
    this.size++
    this.bytes += bytes
    if (caller.rank === undefined) this.#insert(caller)
  }

  /** The caller whose turn it is; undefined if nothing waits. */
  next(): CallerQueue<T> | undefined {
    for (let top = this.#heap[0]; top !== undefined; top = this.#heap[0]) {
      if (top.first === undefined) this.#removeTop(top)
      else if (top.rank !== top.served) this.#sink(ranked(top))
      else {
        this.#served = Math.max(this.#served, top.served)
        return top
      }
    }
    return undefined
  }

  /** Removes a caller's oldest item, to serve or to refuse it. */
  take(caller: CallerQueue<T>): T {
    const { first } = caller
    assert(first !== undefined, 'only a caller that waits has an item taken')
    caller.first = first.next
    if (caller.first === undefined) {
      caller.last = undefined
      this.#waitingCallers--
    }
    caller.size--
    caller.bytes -= first.bytes
    this.size--
    this.bytes -= first.bytes
    return first.item
  }

  /** Load was served for a caller, so its next turn comes later. */
  charge(caller: CallerQueue<T>, load: number): void {
    caller.served += load
    this.#servedMax = Math.max(this.#servedMax, caller.served)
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
    const { number, ahead } = first!
    const taken = this.#added - this.size - (number - ahead)
    return taken <= ahead ? 0 : 1 - ahead / taken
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
