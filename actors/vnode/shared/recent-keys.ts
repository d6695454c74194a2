import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'

/**
 * The keys that one data thread wrote last. What a replica has missed during a short absence is among them, so an exchange finds it
 * without a scan. They are only a shortcut: the trees decide whether replicas are equal.
 */
export class RecentKeys {
  readonly #keys: Key[] = []
  readonly #partitions: number[] = []
  #next = 0

  add(partition: number, key: Key): void {
    this.#keys[this.#next] = key
    this.#partitions[this.#next] = partition
    this.#next = (this.#next + 1) % limits.recentKeys
  }

  /** The keys of a partition among the thread's last writes, newest first. */
  of(partition: number, writes: number): Set<Key> {
    const keys = new Set<Key>()
    const { length } = this.#keys
    for (let back = 1; back <= Math.min(writes, length); back++) {
      const at = (this.#next - back + length) % length
      if (this.#partitions[at] === partition) keys.add(this.#keys[at]!)
    }
    return keys
  }
}
