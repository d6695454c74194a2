import { operationOf } from '../../model/count.ts'
import type { Key } from '../../model/key.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import type { Random } from '../../runtime/random.ts'
import type { KeyOperation } from '../checks/linearizability.ts'

/** So many powers of two add up to a safe integer, even if one is added twice. */
const amountsMax = 52

/**
 * Gives each count and each written value of a key its own power of two. So a number shows exactly which calls it includes, and no
 * number is correct twice. In some runs all are negative, so that a later number is a lower one.
 */
export class CountAmounts {
  readonly #dice: Random
  readonly #sign: number
  readonly #burstShare: number
  readonly #used = new Map<Key, number>()

  constructor(dice: Random) {
    this.#dice = dice
    this.#sign = [1, -1][dice.below(2)]!
    this.#burstShare = [0, 0.1, 0.4][dice.below(3)]!
  }

  hasMore(key: Key): boolean {
    return (this.#used.get(key) ?? 0) < amountsMax
  }

  next(key: Key): number {
    const used = this.#used.get(key) ?? 0
    this.#used.set(key, used + 1)
    return this.#sign * 2 ** used
  }

  /** Sometimes sends further counts with the first, so that they share a write. */
  burst<Call>(key: Key, count: () => Call): Call & { readonly others: readonly Call[] } {
    const first = count()
    const others: Call[] = []
    const wanted = this.#dice.next() < this.#burstShare ? 1 + this.#dice.below(3) : 0
    while (others.length < wanted && this.hasMore(key)) others.push(count())
    return { others, ...first }
  }
}

/** A count with its result, which also shows the number before it. */
export function withResult<Count extends Pick<KeyOperation, 'by'>>(
  count: Count,
  result: Uint8Array
): Count & Pick<KeyOperation, 'kind' | 'expected' | 'value'> {
  const value = Buffer.from(result).toString()
  const before = Number(value) - count.by!
  return { ...count, kind: 'swap', expected: before === 0 ? null : `${before}`, value }
}

/** The fields in which a count differs from a put. */
export function countFields(by: number): { readonly value: Uint8Array; readonly contentType: string } {
  return { value: operationOf(by), contentType: mutationType }
}
