import type { GetRequest, Got } from '../../actors/coordinator/coordinator-protocol.ts'
import { mayShareReply, noOptions } from '../../actors/coordinator/option-table.ts'
import type { Key } from '../../model/key.ts'
import type { Message } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import { IdTable } from '../../runtime/id-table.ts'

/** Maximum number of concurrent reads of one key; further ones wait. With a lower limit, waiting would cost more than it saves. */
const runningMax = 3
/** Maximum number of keys whose reads are shared; reads of further keys run alone. */
const keysMax = 4_096

/** The reads of one key. */
export interface KeyReads<R> {
  readonly key: Key
  readonly id: number
  running: number
  waiting: R[]
}

/** A get, with its relation to others of the same key. */
interface SharedRead<R> {
  readonly message: Message
  readonly position: number
  readonly deadlineMs: number
  reads: KeyReads<R> | undefined
  followers: readonly R[] | undefined
}

/**
 * Lets reads of one key share the queries to its owners. A read that arrives while `runningMax` queries are in flight waits for
 * the next query, and never joins one that has started. So every write acknowledged before a read arrived is visible to the query
 * that serves it. The argument is in docs/decisions/0015-hot-keys.md.
 */
export class SharedReads<R extends SharedRead<R>> {
  /** By 30 bits of the key's position. If two keys have the same, the second is read alone. */
  readonly #keys = new IdTable<KeyReads<R>>()

  /** @returns whether the read waits. If not, it starts now, and `ended` has to be called at its end */
  waits(request: R): boolean {
    const { key, options } = request.message as GetRequest
    if (!mayShareReply(options, noOptions)) return false
    const id = request.position >>> 2
    let reads = this.#keys.get(id)
    if (reads === undefined) {
      if (this.#keys.size >= keysMax) return false
      this.#keys.set(id, (reads = { key, id, running: 0, waiting: [] }))
    } else if (reads.key !== key) return false
    if (reads.running >= runningMax && reads.waiting.length >= limits.hotReadersMax) return false
    request.reads = reads
    if (reads.running < runningMax) {
      reads.running++
      return false
    }
    reads.waiting.push(request)
    return true
  }

  /**
   * Picks the waiting read with the most time left, and makes the others its `followers`.
   * @returns that read; undefined if none is waiting
   */
  next(reads: KeyReads<R>): R | undefined {
    const { waiting } = reads
    let reader = waiting[0]
    if (reader === undefined) return undefined
    reads.waiting = []
    reads.running++
    for (const request of waiting) if (request.deadlineMs > reader.deadlineMs) reader = request
    reader.followers = waiting.filter(request => request !== reader)
    for (const follower of reader.followers) follower.reads = undefined
    return reader
  }

  /** A read has ended, whether it ran or waited. @returns the read that starts now */
  ended(request: R, hasWaited: boolean): R | undefined {
    const { reads } = request
    if (reads === undefined) return undefined
    request.reads = undefined
    if (hasWaited) {
      reads.waiting = reads.waiting.filter(each => each !== request)
      return undefined
    }
    reads.running--
    const next = this.next(reads)
    if (reads.running === 0) this.#keys.delete(reads.id)
    return next
  }

  /** All reads have ended. */
  clear(): void {
    this.#keys.clear()
  }
}

/** A copy for another reader, because values may be views of these bytes and belong to their reader. */
export function copyOf(got: Got): Got {
  return { ...got, siblings: Uint8Array.prototype.slice.call(got.siblings) }
}
