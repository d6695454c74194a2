import type { BucketTable } from './bucket-table.ts'
import type { RingView } from './ring-view.ts'

/**
 * Handled by every subscriber: the current ring, and the properties of buckets. They come together, so that no thread serves
 * requests without knowing the types of buckets. Subscribers on other threads have to check `isOutdated`.
 */
export interface RingNews {
  readonly kind: 'ring'
  readonly view: RingView
  readonly table: BucketTable
}

/**
 * Whether the ring keeper sent this view before the known one. Messages to another thread may arrive out of order. A thread that
 * accepted the older view would miss hosts that have joined, and treat consistent buckets as plain ones.
 */
export function isOutdated({ revision }: RingView, known: RingView | undefined): boolean {
  if (known === undefined) return false
  const [[life = 0, number = 0], [knownLife = 0, knownNumber = 0]] = [partsOf(revision), partsOf(known.revision)]
  return life === knownLife ? number < knownNumber : life < knownLife
}

/** @param revision the incarnation of the ring keeper, and an increasing number: see `revisionOf` */
function partsOf(revision: string): number[] {
  return revision.split('-').map(Number)
}

export function revisionOf(incarnation: number, number: number): string {
  return `${incarnation}-${number}`
}
