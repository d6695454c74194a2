/**
 * Counts the writes of each partition that failed after readers could see them: a Merkle tree that includes one is wrong. Such
 * a write may outlive its vnode.
 */
export class WriteFaults {
  readonly #counts = new Map<number, number>()

  add(partition: number): void {
    this.#counts.set(partition, this.countIn(partition) + 1)
  }

  countIn(partition: number): number {
    return this.#counts.get(partition) ?? 0
  }
}
