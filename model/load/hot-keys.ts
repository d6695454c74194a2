const columns = 4096
const mask = columns - 1
const columnBits = 12
const golden = 0x9e3779b1 | 0
/** Halving interval. A key that is read at a steady rate then counts between half and all of its reads in a second. */
const halveMs = 500
/** After this many halvings a 32-bit counter is 0. */
const halvingsMax = 32

/**
 * Estimates how often each key was read in about the last second, in 48 KB for any number of keys. There are three rows of
 * counters. Each key has one counter in every row, chosen by parts of its hash, and the lowest of the three is the estimate. It
 * is never too low. It is too high only if other keys raised all three, which is rare because only the lowest counters are
 * raised. Twice a second all counters are halved.
 * @see Cormode, Muthukrishnan: An Improved Data Stream Summary: The Count-Min Sketch (2005); Estan, Varghese: New Directions in
 * Traffic Measurement and Accounting (SIGCOMM 2002): conservative update
 */
export class HotKeys {
  readonly #counters = new Uint32Array(3 * columns)
  #halvedAtMs: number | undefined
  /** Halvings since the last read was counted. From `halvingsMax` on, all counters are 0. */
  #halvings = halvingsMax

  /**
   * Counts one read.
   * @param hash of the key, 32 bits, well mixed
   * @returns the estimate including this read
   */
  note(hash: number): number {
    const counters = this.#counters
    this.#halvings = 0
    const first = hash & mask
    const second = columns + ((hash >>> columnBits) & mask)
    const third = 2 * columns + (Math.imul(hash, golden) >>> (32 - columnBits))
    const inFirst = counters[first]!
    const inSecond = counters[second]!
    const inThird = counters[third]!
    const next = (inFirst < inSecond ? (inFirst < inThird ? inFirst : inThird) : inSecond < inThird ? inSecond : inThird) + 1
    if (inFirst < next) counters[first] = next
    if (inSecond < next) counters[second] = next
    if (inThird < next) counters[third] = next
    return next
  }

  /** @param hash as for `note` */
  readsOf(hash: number): number {
    const counters = this.#counters
    return Math.min(
      counters[hash & mask]!,
      counters[columns + ((hash >>> columnBits) & mask)]!,
      counters[2 * columns + (Math.imul(hash, golden) >>> (32 - columnBits))]!
    )
  }

  /**
   * Applies the halvings that are due.
   * @param nowMs monotonic
   * @returns the period that they cover, in milliseconds; 0 if none was due
   */
  age(nowMs: number): number {
    const halvedAtMs = (this.#halvedAtMs ??= nowMs)
    const halvings = Math.floor((nowMs - halvedAtMs) / halveMs)
    if (halvings <= 0) return 0
    this.#halvedAtMs = halvedAtMs + halvings * halveMs
    if (this.#halvings < halvingsMax) this.#halve(halvings)
    return halvings * halveMs
  }

  #halve(times: number): void {
    const counters = this.#counters
    this.#halvings += times
    if (times >= halvingsMax) counters.fill(0)
    else for (let at = 0; at < counters.length; at++) counters[at]! >>>= times
  }
}
