import type { RingNews } from '../ring/ring-news.ts'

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
