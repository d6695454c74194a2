import { join, type CausalContext } from '../../../model/causal-context.ts'
import { serialIn } from '../../../model/consistent/shown-value.ts'
import type { Key } from '../../../model/key.ts'

/**
 * Default and highest number of keys that a session remembers. Beyond it, keys that were not used recently are forgotten.
 */
export const sessionKeysDefault = 10_000
export const sessionKeysMax = 10_000_000

interface Seen {
  context: CausalContext
  /** Whether it was used since the last search for an entry to forget. */
  isUsed: boolean
}

/** What a session has seen of the keys that it wrote, so that its next write follows the last. */
export class SessionMemory {
  readonly #keysMax: number
  /**
   * Entries that were not checked for longest come first. A use only sets a flag: moving an entry in a large map costs more than
   * the rest of a read.
   */
  readonly #keys = new Map<Key, Seen>()

  constructor(keysMax = sessionKeysDefault) {
    this.#keysMax = keysMax
  }

  get size(): number {
    return this.#keys.size
  }

  recall(key: Key): CausalContext | undefined {
    const seen = this.#keys.get(key)
    if (seen === undefined) return undefined
    seen.isUsed = true
    return seen.context
  }

  /** Records the context that a write returned. */
  remember(key: Key, context: CausalContext): void {
    // A consistent bucket orders all writes by itself, and would take the context for a condition.
    if (serialIn(context) !== 0) return void this.#keys.delete(key)
    const seen = this.#keys.get(key)
    if (seen !== undefined) {
      seen.context = join(seen.context, context)
      seen.isUsed = true
      return
    }
    if (this.#keys.size >= this.#keysMax) this.#forgetOne()
    this.#keys.set(key, { context, isUsed: false })
  }

  /** Forgets the first entry that was not used since the last search. Used ones move to the end. */
  #forgetOne(): void {
    for (const [key, seen] of this.#keys) {
      this.#keys.delete(key)
      if (!seen.isUsed) return
      seen.isUsed = false
      this.#keys.set(key, seen)
    }
  }
}
