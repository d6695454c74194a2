import type { Message } from '../../../bus/bus.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { Prefetcher } from '../../../storage/record-store.ts'

type Holder = Pick<Context, 'hold'>

/**
 * Holds back messages whose records may have to come from the disk, until the store has prefetched them. The actors of a data
 * thread share it, and handle other messages meanwhile. An actor's messages for one key keep their order.
 *
 * Each method is called before the handler changes anything. If it returns true, the handler returns: the message comes again.
 */
export class ColdReads {
  readonly #prefetcher: Prefetcher
  /** What happens when a key has been fetched, oldest first. */
  readonly #waiting = new Map<Key, (() => void)[]>()
  /** A write passes the coordinator and then its vnode, and only the first has to wait. */
  readonly #fetched = new Set<Key>()
  /** A message is held only once. Otherwise it could fall behind one that was released with it. */
  readonly #released = new WeakSet<Message>()
  #held = 0

  constructor(prefetcher: Prefetcher) {
    this.#prefetcher = prefetcher
  }

  /** If false, no message for a key is held. */
  get isOn(): boolean {
    return this.#held > 0 || this.#prefetcher.isOn
  }

  /** Above the limit, the thread reads the disk itself. Its mailboxes then grow, and the coordinator sheds load. */
  isCold(partition: number, key: Key): boolean {
    if (this.#waiting.has(key)) return true
    return this.#held < limits.coldReadsMax && this.#prefetcher.isCold(partition, key) && !this.#fetched.has(key)
  }

  holds(partition: number, key: Key, message: Message, context: Holder): boolean {
    if (!this.isOn || !this.isCold(partition, key) || this.#released.has(message)) return false
    this.#await(partition, key, this.#hold(message, context))
    return true
  }

  /** For a message that reads several keys. */
  holdsAll(items: readonly { readonly partition: number; readonly key: Key }[], message: Message, context: Holder): boolean {
    if (!this.isOn || this.#released.has(message)) return false
    const cold = items.filter(({ partition, key }) => this.isCold(partition, key))
    let left = cold.length
    if (left === 0) return false
    const release = this.#hold(message, context)
    for (const { partition, key } of cold) this.#await(partition, key, () => (--left === 0 ? release() : undefined))
    return true
  }

  /** Whether the page that a message scans may be on the disk. It says so once for each message: see `scanSlice`. */
  wantsPrefetch(message: Message): boolean {
    if (this.#released.has(message) || !this.#prefetcher.areScansCold()) return false
    this.#released.add(message)
    return true
  }

  #hold(message: Message, context: Holder): () => void {
    this.#released.add(message)
    return context.hold(message)
  }

  #await(partition: number, key: Key, then: () => void): void {
    const waiting = this.#waiting.get(key) ?? []
    this.#held++
    if (waiting.push(then) === 1) {
      this.#waiting.set(key, waiting)
      this.#prefetcher.fetch(partition, key, () => this.#release(key))
    } else if (this.#held > limits.coldReadsMax) this.#release(key)
  }

  #release(key: Key): void {
    const waiting = this.#waiting.get(key) ?? []
    this.#waiting.delete(key)
    this.#held -= waiting.length
    if (this.#fetched.size >= limits.coldReadsMax) this.#fetched.clear()
    this.#fetched.add(key)
    for (const then of waiting) then()
  }
}
