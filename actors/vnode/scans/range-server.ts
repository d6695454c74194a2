import { addressOf, refTo } from '../../../bus/bus.ts'
import { fault } from '../../../model/fault.ts'
import { hasValue } from '../../../model/mergeable/folded.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { Behaviour, Context } from '../../../runtime/actor.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { defaultsIn, propertiesOf, versionOf } from '../../ring/bucket-table.ts'
import { ownersOf, vnodeNameOf } from '../../ring/ring-view.ts'
import type { RangeRead, ReadRange } from './range-protocol.ts'
import { firstKeys, readKeys, shortKeysMax } from './indexed-range.ts'
import { type RangePage, RangeScan } from './range-scan.ts'
import { indexPeriodMs, type UnreadKeys } from '../shared/key-indexes.ts'
import { encodeParcel } from '../moves/parcel.ts'
import type { RangeResources } from '../shared/store-resources.ts'
import type { VnodeMessage, VnodeReply } from '../vnode-protocol.ts'

type FillIndex = { readonly kind: 'fill-index'; readonly unread: UnreadKeys }
type RangeMessage =
  | ReadRange
  | FillIndex
  | { readonly kind: 'build-on'; readonly bucket: string }
  | { readonly kind: 'end-period' }
  | { readonly kind: 'scan-on'; readonly id: number }
  | VnodeReply
type RangeContext = Context<RangeMessage, RangeResources>

interface RangeState {
  /** Each waits for exactly one `scan-on`. */
  readonly jobs: Map<number, { readonly request: ReadRange; readonly scan: RangeScan; readonly deadlineMs: number }>
  /** Buckets whose indexes are built in the background. Each waits for exactly one `build-on`. */
  readonly building: Set<string>
  readonly dropped: Counter
  readonly indexed: Counter
  lastId: number
}

const jobsMax = 128
const busy = fault('overloaded', `${jobsMax} listings are in progress on this thread, which is the limit`, { limit: jobsMax })
const nothing = new Uint8Array(0)

/** Serves listings from the partitions of its thread. A short one is answered at once, and a long one is background work. */
export const rangeServer: Behaviour<RangeState, RangeMessage, undefined, RangeResources> = {
  kind: 'range-server',

  start(_, context) {
    const { metrics, log } = context
    const { indexes } = context.resources.shared
    const drops = metrics.counter('key_index_drops_total', 'Key indexes dropped for lack of memory, or after a disk error')
    indexes.open((bucket, reason, neededBytes) => {
      drops.add()
      log.info(
        { bucket, reason, neededBytes, keyIndexBytes: indexes.bytesMax },
        'the key index of a bucket was dropped, so its short listings are slower'
      )
    })
    metrics.observe('key_index_bytes', 'Memory for the keys of buckets that are listed often', () => indexes.bytes)
    context.after(indexPeriodMs, { kind: 'end-period' })
    return {
      jobs: new Map(),
      building: new Set(),
      dropped: metrics.counter(
        'listing_reads_dropped_total',
        'Reads for listings that a busy thread refused or did not complete'
      ),
      indexed: metrics.counter('key_index_reads_total', 'Reads for listings that a key index served'),
      lastId: 0
    }
  },

  receive(state, message, context) {
    if (message.kind === 'read-range') begin(state, message, context)
    else if (message.kind === 'scan-on') advance(state, message.id, context)
    else if (message.kind === 'fill-index') context.resources.shared.indexes.fill(message.unread)
    else if (message.kind === 'build-on') {
      state.building.delete(message.bucket)
      buildIndex(state, message.bucket, context)
    } else if (message.kind === 'end-period') {
      context.resources.shared.indexes.endPeriod()
      context.after(indexPeriodMs, message)
    }
  },

  summary: ({ jobs }) => ({ listings: jobs.size })
}

function begin(state: RangeState, request: ReadRange, context: RangeContext): void {
  if (state.jobs.size >= jobsMax) {
    state.dropped.add()
    return context.send(request.replyTo, { kind: 'failed', fault: busy })
  }
  const nowMs = context.wallMs()
  const keyOnly = (record: Uint8Array) => (hasValue(decodeSiblings(record), nowMs) ? nothing : undefined)
  const keep = request.keysOnly ? keyOnly : undefined
  const { store, shared } = context.resources
  const index = shared.indexes.keysOf(request.bucket, request.partitions)
  const first = index && firstKeys(index, request, request.keysOnly)
  if (first !== undefined) {
    if (shared.cold.holdsAll(first.keys, request, context)) return
    const page = readKeys(store, first, request, keep)
    if (page !== undefined) {
      state.indexed.add()
      return answer(state, request, page, context)
    }
    shared.indexes.drop(request.bucket, 'damage')
  }
  const scan = new RangeScan(request, keep)
  state.jobs.set(++state.lastId, { request, scan, deadlineMs: context.deadlineMs })
  advance(state, state.lastId, context)
}

function advance(state: RangeState, id: number, context: RangeContext): void {
  const { jobs, dropped } = state
  const { request, scan, deadlineMs } = jobs.get(id)!
  if (context.recently() > deadlineMs) {
    jobs.delete(id)
    return dropped.add()
  }
  const page = scan.advance(context.resources.store, () => context.background('listing', { kind: 'scan-on', id }))
  if (page === undefined) return
  jobs.delete(id)
  answer(state, request, page, context)
}

function answer(state: RangeState, request: ReadRange, page: RangePage, context: RangeContext): void {
  // A vnode that reads a damaged record has it repaired.
  for (const { partition, key } of page.corrupt) {
    const vnode = refTo<VnodeMessage>(addressOf(context.thread, vnodeNameOf(partition)))
    context.send(vnode, { kind: 'inspect', key, replyTo: context.replyRef<VnodeReply>(0) })
  }
  context.send(request.replyTo, {
    kind: 'range-read',
    frame: encodeParcel(page.pairs),
    next: page.next,
    damaged: page.corrupt.map(({ partition }) => partition),
    ...standingOf(request, context)
  })
  if ((page.next === undefined ? page.pairs.length : request.pairsMax) > shortKeysMax) return
  const { indexes, partitions } = context.resources.shared
  indexes.listed(request.bucket, partitions)
  // One slice is part of the listing, since background work waits behind the very scans that the index saves.
  buildIndex(state, request.bucket, context)
}

/** Reads a slice of a build. Further ones follow in the background, unless they have to wait for the disk. */
function buildIndex({ building }: RangeState, bucket: string, context: RangeContext): void {
  const { store, shared } = context.resources
  const unread = shared.indexes.nextSlice(bucket)
  if (unread === undefined) return
  if (store.prefetcher.areRangesCold()) {
    const resume = () => context.background('listing', { kind: 'fill-index', unread })
    return store.prefetcher.fetchRanges([unread.partition], { isReverse: false, ...unread }, unread.keysMax, resume)
  }
  shared.indexes.fill(unread)
  if (!building.has(bucket)) context.background('listing', { kind: 'build-on', bucket })
  building.add(bucket)
}

/** Called after the scan, since the host may have given up a partition meanwhile. */
function standingOf(
  { partitions, bucket, epoch, version }: ReadRange,
  { host, resources: { shared, settings } }: RangeContext
): Pick<RangeRead, 'unowned' | 'isSettled'> {
  if (shared.ring.news === undefined || !shared.ring.hasAllData) return { unowned: partitions, isSettled: false }
  const { view, table } = shared.ring.news
  if (view.epoch === epoch && versionOf(table, bucket) === version)
    return { unowned: [], isSettled: partitions.every(partition => shared.hints.partition(partition)?.targets.size === 0) }
  const { n } = propertiesOf(table, bucket, defaultsIn(view.replicas, settings.defaults))
  return { unowned: partitions.filter(each => ownersOf(view, each, n).every(({ name }) => name !== host)), isSettled: false }
}
