import { encodeWords } from '../../../model/repair/tree-codec.ts'
import type { NodesAsk } from './exchange-protocol.ts'
import type { Share } from './exchange-shares.ts'

/** A queue of numbers for each tree: nodes to read or list, or hashes of keys to move. Trees are served in order of arrival. */
export class ExchangeQueue {
  readonly #waiting = new Map<number, { readonly share: Share; numbers: number[] }>()
  #size = 0

  get size(): number {
    return this.#size
  }

  add(share: Share, numbers: readonly number[]): void {
    if (numbers.length === 0) return
    this.#size += numbers.length
    const id = share.partition * 256 + share.n
    const waiting = this.#waiting.get(id)
    if (waiting === undefined) this.#waiting.set(id, { share, numbers: [...numbers] })
    else for (const number of numbers) waiting.numbers.push(number)
  }

  /** Takes up to `max` numbers, grouped by tree. @param maxOf a lower limit for each tree */
  take(max: number, maxOf: (share: Share) => number = () => max): readonly Portion[] {
    const portions: Portion[] = []
    let left = max
    for (const [id, waiting] of this.#waiting) {
      if (left === 0) break
      const numbers = waiting.numbers.slice(0, Math.min(left, maxOf(waiting.share)))
      left -= numbers.length
      if (numbers.length === waiting.numbers.length) this.#waiting.delete(id)
      else waiting.numbers = waiting.numbers.slice(numbers.length)
      portions.push({ share: waiting.share, numbers })
    }
    this.#size -= max - left
    return portions
  }
}

export interface Portion {
  readonly share: Share
  readonly numbers: readonly number[]
}

export function askOf({ share, numbers }: Portion): NodesAsk {
  return [share.partition, share.n, encodeWords(numbers)]
}

/** The part of the portions that was not taken, and whether anything was. */
export function leftOf(
  portions: readonly Portion[],
  taken: readonly (number | undefined)[]
): { readonly left: readonly Portion[]; readonly hasMoved: boolean } {
  const left = portions
    .map(({ share, numbers }, index) => ({ share, numbers: numbers.slice(taken[index] ?? 0) }))
    .filter(({ numbers }) => numbers.length > 0)
  return { left, hasMoved: taken.some(count => count !== undefined && count > 0) }
}
