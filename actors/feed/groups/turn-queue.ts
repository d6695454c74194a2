import { assert } from '../../../model/assertion.ts'

/** A set whose items leave in the order of their turns, lowest first. No two items have the same turn. */
export class TurnQueue<T> {
  readonly #turns = new Map<T, number>()
  readonly #items: T[] = []

  get size(): number {
    return this.#items.length
  }

  get first(): T | undefined {
    return this.#items[0]
  }

  /** An item that is in the queue keeps its turn. */
  add(item: T, turn: number): void {
    if (this.#turns.has(item)) return
    this.#items.splice(this.#indexOf(turn), 0, item)
    this.#turns.set(item, turn)
  }

  delete(item: T): void {
    const turn = this.#turns.get(item)
    if (turn === undefined) return
    const removed = item === this.first ? this.#items.shift() : this.#items.splice(this.#indexOf(turn), 1)[0]
    assert(removed === item, 'no two items have the same turn')
    this.#turns.delete(item)
  }

  #indexOf(turn: number): number {
    let low = 0
    for (let high = this.#items.length; low < high; ) {
      const middle = (low + high) >>> 1
      if (this.#turns.get(this.#items[middle]!)! < turn) low = middle + 1
      else high = middle
    }
    return low
  }
}
