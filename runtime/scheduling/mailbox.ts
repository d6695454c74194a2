import { assert } from '../../model/assertion.ts'

/** Initial number of slots in a queue. It doubles on demand, so that an idle actor uses no memory. */
const firstSlots = 8

/** Shared by all queues that were never used; never written to. */
const none: never[] = []

/**
 * One queue of a mailbox. The oldest message is in `item`, `correlation`, `deadlineMs` and `traceparent`. Most queues never hold
 * a second one, and so touch no other memory. Further messages are in a ring of parallel arrays, and need no object of their own.
 */
export class MessageQueue {
  readonly limit: number
  length = 0
  item: unknown = undefined
  correlation = 0
  deadlineMs = 0.5
  traceparent: string | undefined = undefined
  #head = 0
  #mask = -1
  #items: unknown[] = none
  #correlations: number[] = none
  #deadlines: number[] = none
  /** Allocated when the first traced message arrives. */
  #traces: (string | undefined)[] | undefined = undefined

  constructor(limit: number) {
    this.limit = limit
  }

  /** @returns false if the queue is full */
  put(item: unknown, correlation: number, deadlineMs: number, traceparent: string | undefined): boolean {
    if (this.length >= this.limit) return false
    if (this.length === 0) {
      this.item = item
      this.correlation = correlation
      this.deadlineMs = deadlineMs
      this.traceparent = traceparent
    } else {
      if (this.length - 1 > this.#mask) this.#grow()
      const index = (this.#head + this.length - 1) & this.#mask
      assert(this.#items[index] === undefined, 'a new message never overwrites one that waits')
      this.#items[index] = item
      this.#correlations[index] = correlation
      this.#deadlines[index] = deadlineMs
      if (traceparent !== undefined) this.#traces ??= new Array<string | undefined>(this.#mask + 1).fill(undefined)
      if (this.#traces !== undefined) this.#traces[index] = traceparent
    }
    this.length += 1
    return true
  }

  /** Removes the oldest message, which has to exist. */
  shift(): void {
    assert(this.length > 0, 'a message is taken only from a queue that has one')
    this.length -= 1
    if (this.length === 0) {
      this.item = undefined
      return
    }
    const index = this.#head
    this.item = this.#items[index]
    this.#items[index] = undefined
    this.correlation = this.#correlations[index]!
    this.deadlineMs = this.#deadlines[index]!
    this.traceparent = this.#traces === undefined ? undefined : this.#traces[index]
    this.#head = (index + 1) & this.#mask
  }

  #grow(): void {
    const slots = this.#mask + 1
    assert(this.length - 1 === slots, 'the ring of a queue grows only when it is exactly full')
    const size = slots === 0 ? firstSlots : slots * 2
    const resized = <T>(from: readonly T[], empty: T): T[] => {
      const to = new Array<T>(size).fill(empty)
      for (let i = 0; i < slots; i += 1) to[i] = from[(this.#head + i) & this.#mask]!
      return to
    }
    this.#items = resized<unknown>(this.#items, undefined)
    this.#correlations = resized(this.#correlations, 0)
    // A fraction makes the engine store unboxed doubles.
    this.#deadlines = resized(this.#deadlines, 0.5)
    if (this.#traces !== undefined) this.#traces = resized<string | undefined>(this.#traces, undefined)
    this.#head = 0
    this.#mask = size - 1
  }
}

/**
 * The waiting messages of an actor, in two bounded queues: control messages first, then data. The data queue refuses messages
 * when it is full. Replies may have a third queue, which precedes data. So work in progress is completed before new work starts,
 * and a queue full of new work cannot displace replies.
 * @see Welsh, Culler, Brewer: SEDA (SOSP 2001), section 5: load is shed where work enters
 */
export class Mailbox {
  readonly control: MessageQueue
  readonly data: MessageQueue
  /** Same as `data` if replies have no queue of their own. */
  readonly replies: MessageQueue

  /** @param repliesMax 0: replies share the data queue */
  constructor(dataMax: number, controlMax: number, repliesMax = 0) {
    this.control = new MessageQueue(controlMax)
    this.data = new MessageQueue(dataMax)
    this.replies = repliesMax === 0 ? this.data : new MessageQueue(repliesMax)
  }

  get length(): number {
    const { control, data, replies } = this
    return control.length + data.length + (replies === data ? 0 : replies.length)
  }

  /** The queue whose oldest message is handled next; undefined if there is none. */
  get next(): MessageQueue | undefined {
    if (this.control.length > 0) return this.control
    if (this.replies.length > 0) return this.replies
    return this.data.length > 0 ? this.data : undefined
  }

  /** Empties all queues. @param each called with each dropped item */
  drop(each: (item: unknown) => void): void {
    for (let lane = this.next; lane !== undefined; lane = this.next) {
      const { item } = lane
      lane.shift()
      each(item)
    }
  }
}
