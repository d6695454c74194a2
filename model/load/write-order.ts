/** Higher: more memory. Lower: more writes count as followed because of another key. */
const slots = 2 ** 16

/**
 * Tells whether a later write of the same key has begun, without allocating for each write. Keys share slots, so a write may
 * count as followed although it is not, but never the other way round.
 */
export class WriteOrder {
  readonly #latest = new Uint32Array(slots)

  /** @param position of the key on the ring @returns the number of this write */
  begin(position: number): number {
    this.#latest[position % slots]!++
    return this.#latest[position % slots]!
  }

  isFollowed(position: number, write: number): boolean {
    return this.#latest[position % slots] !== write
  }
}
