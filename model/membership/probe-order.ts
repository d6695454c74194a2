/**
 * The order in which members are probed: each one once in random order, then again in a new random order. This bounds the time
 * until a dead member is probed, and no two hosts probe in step.
 * @see Das, Gupta, Motivala: SWIM (DSN 2002), section 4.3
 */
export class ProbeOrder {
  #order: number[] = []
  #at = 0

  /** Inserts a new member at a random position. @param draw 0 ≤ draw < 1 */
  add(uid: number, draw: number): void {
    this.#order.splice(Math.floor(draw * (this.#order.length + 1)), 0, uid)
  }

  /**
   * @param isWanted members that it rejects are skipped this time
   * @param isMember members that it rejects are removed
   * @param random 0 ≤ x < 1, a new value for each call
   * @returns undefined if no member qualifies
   */
  next(isWanted: (uid: number) => boolean, isMember: (uid: number) => boolean, random: () => number): number | undefined {
    const uid = this.#nextOfPass(isWanted)
    if (uid !== undefined) return uid
    this.#shuffle(isMember, random)
    return this.#nextOfPass(isWanted)
  }

  /** A random member. @param draw 0 ≤ draw < 1 @returns undefined if there is none */
  any(draw: number): number | undefined {
    return this.#order[Math.floor(draw * this.#order.length)]
  }

  #nextOfPass(isWanted: (uid: number) => boolean): number | undefined {
    while (this.#at < this.#order.length) {
      const uid = this.#order[this.#at++]!
      if (isWanted(uid)) return uid
    }
    return undefined
  }

  #shuffle(isMember: (uid: number) => boolean, random: () => number): void {
    this.#at = 0
    this.#order = this.#order.filter(isMember)
    for (let last = this.#order.length - 1; last > 0; last--) {
      const other = Math.floor(random() * (last + 1))
      const held = this.#order[last] as number
      this.#order[last] = this.#order[other] as number
      this.#order[other] = held
    }
  }
}
