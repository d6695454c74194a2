const initialSize = 64

/**
 * A map from numbers to requests in flight that leaves no garbage. A Map whose entries come and go regularly allocates a new
 * table, and V8's old table refers to the new one. Once one of them is in the old generation, all later ones are kept until the
 * next major collection, with everything they contained.
 *
 * Open addressing with linear probing; removal closes the gap. The table doubles when it is half full, and never shrinks.
 * @see Knuth: The Art of Computer Programming, volume 3, section 6.4, algorithms L and R
 */
export class IdTable<V> {
  #ids: Float64Array
  #values: (V | undefined)[]
  #mask: number
  #size = 0

  constructor() {
    this.#ids = new Float64Array(initialSize)
    this.#values = new Array<V | undefined>(initialSize).fill(undefined)
    this.#mask = initialSize - 1
  }

  get size(): number {
    return this.#size
  }

  get(id: number): V | undefined {
    return this.#values[this.#find(id)]
  }

  has(id: number): boolean {
    return this.#values[this.#find(id)] !== undefined
  }

  /** @param id an integer, 0 ≤ id ≤ 2^53 − 1 */
  set(id: number, value: V): void {
    let at = this.#find(id)
    if (this.#values[at] === undefined) {
      if (++this.#size * 2 > this.#mask) {
        this.#grow()
        at = this.#find(id)
      }
      this.#ids[at] = id
    }
    this.#values[at] = value
  }

  /** @returns whether the id was present */
  delete(id: number): boolean {
    const values = this.#values
    const ids = this.#ids
    const mask = this.#mask
    let gap = this.#find(id)
    if (values[gap] === undefined) return false
    this.#size--
    for (let at = (gap + 1) & mask; ; at = (at + 1) & mask) {
      const value = values[at]
      if (value === undefined) break
      const moved = ids[at] as number
      // An entry whose home position is after the gap stays where it is.
      if (((at - (hashOf(moved) & mask)) & mask) < ((at - gap) & mask)) continue
      ids[gap] = moved
      values[gap] = value
      gap = at
    }
    values[gap] = undefined
    return true
  }

  clear(): void {
    this.#values.fill(undefined)
    this.#size = 0
  }

  /** A copy of all values, in no particular order. */
  values(): V[] {
    const all: V[] = []
    for (const value of this.#values) if (value !== undefined) all.push(value)
    return all
  }

  /** The position of the id, or where it would be inserted. */
  #find(id: number): number {
    const mask = this.#mask
    let at = hashOf(id) & mask
    while (this.#values[at] !== undefined && this.#ids[at] !== id) at = (at + 1) & mask
    return at
  }

  #grow(): void {
    const ids = this.#ids
    const values = this.#values
    const length = values.length * 2
    this.#ids = new Float64Array(length)
    this.#values = new Array<V | undefined>(length).fill(undefined)
    this.#mask = length - 1
    for (let at = 0; at < values.length; at++) {
      const value = values[at]
      if (value === undefined) continue
      const to = this.#find(ids[at] as number)
      this.#ids[to] = ids[at] as number
      this.#values[to] = value
    }
  }
}

/** Spreads the ids to keep runs short, because removal examines the rest of a run. (Knuth, section 6.4: Fibonacci hashing.) */
function hashOf(id: number): number {
  const hash = Math.imul(id, 0x9e37_79b1)
  return hash ^ (hash >>> 15)
}
