import { type Key, partitionOf, positionOf } from '../../model/key.ts'
import type { ChangeList, ListContext, NumberedNote } from '../vnode/changes/change-list.ts'

/** A walk through the notes of one list, from its horizon on. */
export interface Walk {
  readonly list: ChangeList
  after: number
  /** @returns false to end the walk before this note */
  visit(note: NumberedNote): boolean
  end(): void
}

/** Keys and moved notes that a pass tracks at once. */
const trackedKeysMax = 131_072
/** Keys are divided into this many slots by their hash. It is also the limit on passes. */
const slots = 256
/** Further passes have to promise to free this share of the list. */
const gainShareMin = 1 / 8

/**
 * Leaves the latest note of each key. One that has moved here replaces none, since some feeds pass over it. Of the copies of one
 * note, the first stays on each side of its partition's intake.
 *
 * Each pass through the list compacts as many slots as fit into memory. These are a sample of all keys, and show what the
 * others would gain.
 */
export class ListCompaction {
  isComplete = false
  readonly #list: ChangeList
  readonly #partitions: number
  readonly #keysMax: number
  readonly #upTo: number
  /** Size of the notes up to `#upTo`, as the list counts them. */
  #bytes: number
  /** Size of the notes that are left in each slot that is done. */
  readonly #done: number[] = []

  constructor(list: ChangeList, partitions: number, keysMax = trackedKeysMax) {
    this.#partitions = partitions
    this.#list = list
    this.#keysMax = keysMax
    this.#upTo = list.end
    this.#bytes = list.bytes
  }

  nextPass(context: ListContext): Walk {
    const list = this.#list
    const first = this.#done.length
    const kept = Array.from({ length: slots - first }, () => 0)
    const tracked = kept.map((): Map<string, number> | undefined => undefined)
    let keys = 0
    return {
      list,
      after: list.head.from,
      visit: ({ number, note: { key, origins }, bytes }) => {
        if (number > this.#upTo) return false
        const at = (positionOf(key) % slots) - first
        if (at < 0) return true
        const latest = at < tracked.length ? (tracked[at] ??= new Map<string, number>()) : undefined
        const sizeBefore = latest?.size ?? 0
        if (origins.length > 0) {
          // Its first place names a note. Unlike a key, that name has no NUL.
          const name = `${origins[0]} ${origins[1]}`
          const original = latest?.get(name)
          if (original !== undefined && !this.#hasIntakeBetween(original, number, key)) {
            list.drop(number)
            return true
          }
          latest?.set(name, number)
        }
        const earlier = latest?.get(key)
        if (earlier === undefined || origins.length > 0) kept[at]! += bytes
        else list.drop(earlier)
        if (earlier === undefined || origins.length === 0) latest?.set(key, number)
        keys += (latest?.size ?? 0) - sizeBefore
        while (keys > this.#keysMax) keys -= tracked.pop()?.size ?? 0
        // A slot that does not fit on its own starts over, and keeps more than one note of some keys.
        if (tracked.length === 0) tracked.push(undefined)
        return true
      },
      end: () => {
        this.#done.push(...kept.splice(0, tracked.length))
        const bytes = sumOf(this.#done) + sumOf(kept)
        list.bytes = Math.max(0, list.bytes - this.#bytes) + bytes
        this.#bytes = bytes
        const gain = sumOf(kept) - (kept.length * sumOf(this.#done)) / this.#done.length
        if (gain <= bytes * gainShareMin) this.complete(context)
      }
    }
  }

  /** An intake needs the notes that follow it, since a trim may take those before it. */
  #hasIntakeBetween(low: number, high: number, key: Key): boolean {
    const partition = partitionOf(positionOf(key), this.#partitions)
    return this.#list.head.intakes.some(
      ({ number, partitions }) => low < number && number < high && partitions.includes(partition)
    )
  }

  /** Does without further passes. */
  complete(context: ListContext): void {
    this.isComplete = true
    this.#list.save({ compactedBytes: this.#bytes }, undefined, context)
  }
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, each) => sum + each, 0)
}
