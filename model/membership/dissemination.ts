/** How often each member passes on an update, per factor of ten in cluster size. */
const spreadFactor = 4

/**
 * How often one member passes on an update: enough that every member receives it with probability near 1, whatever the cluster's
 * size.
 * @see Das, Gupta, Motivala: SWIM (DSN 2002), section 4.1: λ log n
 */
export function spreadLimit(members: number): number {
  return spreadFactor * Math.ceil(Math.log10(members + 1))
}

/**
 * Queue of membership updates to gossip. It holds only the uid of each changed member, and the sender looks up the current row.
 * The updates sent least often go first. Each uid is held once, so the queue is never larger than the cluster.
 */
export class Dissemination {
  /** Uids by the number of times they were sent. */
  readonly #levels: Set<number>[] = []
  readonly #levelOf = new Map<number, number>()

  get size(): number {
    return this.#levelOf.size
  }

  /** A member has changed: start spreading its row from the beginning. */
  add(uid: number): void {
    this.forget(uid)
    this.#put(uid, 0)
  }

  forget(uid: number): void {
    const level = this.#levelOf.get(uid)
    if (level === undefined) return
    this.#levels[level]?.delete(uid)
    this.#levelOf.delete(uid)
  }

  /**
   * Takes up to `count` updates for one message and counts them as sent. An update that has been sent `limit` times is dropped.
   * @returns the least often sent first; among equals, the oldest first
   */
  take(count: number, limit: number): number[] {
    const taken: number[] = []
    for (const level of this.#levels) {
      for (const uid of level) {
        if (taken.length === count) break
        taken.push(uid)
      }
    }
    for (const uid of taken) {
      const timesSent = (this.#levelOf.get(uid) ?? 0) + 1
      this.forget(uid)
      if (timesSent < limit) this.#put(uid, timesSent)
    }
    return taken
  }

  #put(uid: number, level: number): void {
    while (this.#levels.length <= level) this.#levels.push(new Set())
    this.#levels[level]?.add(uid)
    this.#levelOf.set(uid, level)
  }
}
