import type { Key } from '../../../model/key.ts'
import { isProbeKey } from '../../../model/probe-key.ts'
import { arrivalOf, hasPromised } from '../../../model/moves/ring-change.ts'
import { wireOfAll, wireOfJointJoinsAndHealing } from '../../../model/wire-version.ts'
import type { RecordReader } from '../../../storage/record-store.ts'
import type { RingNews } from '../../ring/ring-news.ts'
import { type HostView, isMoving, type RingView } from '../../ring/ring-view.ts'
import type { HintCounts } from './hint-ledger.ts'

/** The ring that this thread serves. Only its coordinator changes it. */
export interface ServedRing {
  epoch: string
  /** Identifies the owners whose votes count for consistent buckets. Hosts with the same value have the same present owners. */
  voting: string
  /** The changes of n that are in progress: see `resizesOf`. */
  resizes: string
  /** Whether this host has everything that it owns. If not, a missing record does not mean that the key does not exist. */
  hasAllData: boolean
  /** The wire version that all hosts support; 0 until the ring is known. */
  wire: number
  /** The whole ring and the bucket table; undefined until they are known. */
  news?: RingNews | undefined
}

/**
 * Only one change can end in an epoch. With hosts of earlier releases, the epoch does not say which. Nor does it for an orphaned
 * change, which only the hosts that have promised it still follow.
 */
export function votingOf({ epoch, moving, hosts, isOrphaned }: RingView): string {
  return `${epoch}/${wireOfAll(hosts) >= wireOfJointJoinsAndHealing && isOrphaned !== true ? 0 : moving}`
}

/** Other hosts may hear that a group has joined before its own hosts do. So these serve reads once they have promised the join. */
export function hasAllData(view: RingView, self: HostView): boolean {
  if (self.state !== 'joining') return self.standing !== 'drained'
  return view.companions !== undefined && isMoving(view, self) && hasPromised(self, arrivalOf(view.epoch, view.moving))
}

/**
 * Reads records for the coordinator of the same data thread, without a message to the vnode: most reads need nothing else. It
 * also counts the reads of each partition. The counts outlive the vnodes.
 */
export class ReplicaReader {
  readonly #store: RecordReader
  readonly #hints: HintCounts
  readonly #ring: Readonly<ServedRing>
  readonly #reads: number[] = []
  #requests = 0

  constructor(store: RecordReader, hints: HintCounts, ring: Readonly<ServedRing>) {
    this.#store = store
    this.#hints = hints
    this.#ring = ring
  }

  /**
   * @param isLast see `RecordStore.read`
   * @returns `ask-vnode` if only the vnode can answer: it has not started or keeps hints, the host is missing data, the key is a
   * probe key, or the record is damaged
   */
  read(partition: number, key: Key, isLast = false): Uint8Array | undefined | 'ask-vnode' {
    if (!this.#ring.hasAllData || this.#hints.partition(partition)?.targets.size !== 0 || isProbeKey(key)) return 'ask-vnode'
    try {
      const record = this.#store.read(partition, key, isLast)
      this.count(partition)
      return record
    } catch {
      // The vnode will read the damaged record again, and report it.
      return 'ask-vnode'
    }
  }

  /** Reads of all partitions, and the writes that are not background work. */
  get requests(): number {
    return this.#requests
  }

  countWrite(): void {
    this.#requests++
  }

  count(partition: number): void {
    this.#requests++
    this.#reads[partition] = this.readsOf(partition) + 1
  }

  readsOf(partition: number): number {
    return this.#reads[partition] ?? 0
  }
}
