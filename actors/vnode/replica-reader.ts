import type { Key } from '../../model/key.ts'
import { isProbeKey } from '../../model/probe-key.ts'
import type { RecordStore } from '../../storage/record-store.ts'
import type { RingNews } from '../ring/ring-news.ts'
import type { HintLedger } from './hint-ledger.ts'

/** The ring that this thread serves. Its coordinator updates it; vnodes read it. */
export interface ServedRing {
  epoch: string
  /**
   * Identifies the owners whose votes count for consistent buckets: the epoch, and the host that is joining or leaving, if any.
   * Hosts with the same value have the same owners.
   */
  voting: string
  /** The changes of n that are in progress: see `resizesOf`. */
  resizes: string
  /** Whether this host has everything that it owns. If not, a missing record does not mean that the key does not exist. */
  hasAllData: boolean
  /** The whole ring and the bucket table; undefined until they are known. */
  news?: RingNews | undefined
}

/**
 * Reads records for the coordinator of the same data thread, without a message to the vnode: most reads need nothing else. It
 * also counts the reads of each partition. The counts outlive the vnodes.
 */
export class ReplicaReader {
  readonly #store: RecordStore
  readonly #hints: HintLedger
  readonly #ring: ServedRing
  readonly #reads: number[] = []
  /** Reads of all partitions. Vnodes add the writes that are not marked as background work. */
  requests = 0

  constructor(store: RecordStore, hints: HintLedger, ring: ServedRing) {
    this.#store = store
    this.#hints = hints
    this.#ring = ring
  }

  /**
   * @returns `ask-vnode` if only the vnode can answer: it has not started or keeps hints, the host is missing data, the key is a
   * probe key, or the record is damaged
   */
  read(partition: number, key: Key): Uint8Array | undefined | 'ask-vnode' {
    if (!this.#ring.hasAllData || this.#hints.partition(partition)?.targets.size !== 0 || isProbeKey(key)) return 'ask-vnode'
    try {
      const record = this.#store.read(partition, key)
      this.count(partition)
      return record
    } catch {
      // The vnode will read the damaged record again, and report it.
      return 'ask-vnode'
    }
  }

  count(partition: number): void {
    this.requests++
    this.#reads[partition] = this.readsOf(partition) + 1
  }

  readsOf(partition: number): number {
    return this.#reads[partition] ?? 0
  }
}
