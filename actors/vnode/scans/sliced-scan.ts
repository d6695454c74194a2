import type { Message } from '../../../bus/bus.ts'
import { type Key, systemKeysEnd } from '../../../model/key.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { BulkScan, StorePage } from '../../../storage/record-store.ts'
import type { BucketChoice } from '../../ring/key-classes.ts'
import { scanChosen } from './chosen-keys.ts'
import type { StoreResources } from '../shared/store-resources.ts'

/** For a slice whose `end` is not that of its scan. */
type WholeScan = Pick<BulkScan, 'end'>

/** The part of a partition that a scan reads in one turn. The members are those of `RecordStore.scan`. */
export type Slice = { readonly partition: number; readonly after: Key | undefined; readonly pairsMax: number } & (
  | { readonly end?: Key | undefined; readonly bytesMax?: number; readonly buckets?: undefined; readonly whole?: WholeScan }
  | { readonly buckets: BucketChoice; readonly bytesMax?: number; readonly patienceMs?: number }
)

export type ScanContext<M extends Message> = Pick<Context<M, StoreResources>, 'resources' | 'hold' | 'postpone' | 'background'>

/**
 * Reads the next slice of a scan without holding up the thread's requests. It first waits until pages that may be on the disk are
 * prefetched, and then for the budget of background work. Call it before the handler changes anything.
 * @param work the kind of background work; undefined if a client waits for the page
 * @param message the one being handled: a request, or a step that the actor has sent to itself. Each slice needs a new object
 * @returns undefined if the slice has to wait. The handler then returns, and the message comes again
 */
export function scanSlice<M extends Message>(
  slice: Slice,
  work: string | undefined,
  message: M,
  context: ScanContext<M>
): StorePage | undefined {
  const { store, shared } = context.resources
  const { partition, after, pairsMax } = slice
  if (shared.cold.wantsPrefetch(message)) {
    // An actor that has postponed too many messages refuses the next. That must not happen to a step, which nothing would repeat.
    const isStep = work !== undefined && message.replyTo === undefined
    const resume = isStep ? () => void context.background(work, message) : context.hold(message)
    store.prefetcher.fetchScan(partition, after, pairsMax, resume, work === undefined ? undefined : bulkOf(slice))
    return undefined
  }
  if (work !== undefined && context.postpone(work, message)) return undefined
  return slice.buckets === undefined
    ? store.scan(partition, after, pairsMax, slice.end, slice.bytesMax)
    : scanChosen(store, partition, after ?? systemKeysEnd, pairsMax, slice.buckets, slice.bytesMax)
}

function bulkOf(slice: Slice): BulkScan {
  if (slice.buckets === undefined) return { end: (slice.whole ?? slice).end, bytesMax: slice.bytesMax }
  const { isListed, names } = slice.buckets
  return {
    end: isListed ? (`${names.at(-1) ?? ''}\x01` as Key) : undefined,
    bytesMax: slice.bytesMax,
    patienceMs: slice.patienceMs
  }
}
