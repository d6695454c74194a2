import { addressOf, refTo } from '../../../bus/bus.ts'
import { fault } from '../../../model/fault.ts'
import { hasValue } from '../../../model/mergeable/folded.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { Behaviour, Context } from '../../../runtime/actor.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { defaultsIn, propertiesOf, versionOf } from '../../ring/bucket-table.ts'
import { ownersOf, vnodeNameOf } from '../../ring/ring-view.ts'
import type { RangeRead, ReadRange } from './range-protocol.ts'
import { RangeScan } from './range-scan.ts'
import { encodeParcel } from '../moves/parcel.ts'
import type { StoreResources } from '../shared/store-resources.ts'
import type { VnodeMessage, VnodeReply } from '../vnode-protocol.ts'

type RangeMessage = ReadRange | { readonly kind: 'scan-on'; readonly id: number } | VnodeReply
type RangeContext = Context<RangeMessage, StoreResources>

interface RangeState {
  /** Each waits for exactly one `scan-on`. */
  readonly jobs: Map<number, { readonly request: ReadRange; readonly scan: RangeScan; readonly deadlineMs: number }>
  readonly dropped: Counter
  lastId: number
}

const jobsMax = 128
const busy = fault('overloaded', `${jobsMax} listings are in progress on this thread, which is the limit`, { limit: jobsMax })
const nothing = new Uint8Array(0)

/** Serves listings from the partitions of its thread. A short one is answered at once, and a long one is background work. */
export const rangeServer: Behaviour<RangeState, RangeMessage, undefined, StoreResources> = {
  kind: 'range-server',

  start: (_, { metrics }) => ({
    jobs: new Map(),
    dropped: metrics.counter('listing_reads_dropped_total', 'Reads for listings that a busy thread refused or did not complete'),
    lastId: 0
  }),

  receive(state, message, context) {
    if (message.kind === 'read-range') begin(state, message, context)
    else if (message.kind === 'scan-on') advance(state, message.id, context)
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
  const scan = new RangeScan(request, request.keysOnly ? keyOnly : undefined)
  state.jobs.set(++state.lastId, { request, scan, deadlineMs: context.deadlineMs })
  advance(state, state.lastId, context)
}

function advance({ jobs, dropped }: RangeState, id: number, context: RangeContext): void {
  const { request, scan, deadlineMs } = jobs.get(id)!
  if (context.recently() > deadlineMs) {
    jobs.delete(id)
    return dropped.add()
  }
  const page = scan.advance(context.resources.store, () => context.background('listing', { kind: 'scan-on', id }))
  if (page === undefined) return
  jobs.delete(id)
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
