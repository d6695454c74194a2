import { addressOf, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { vnodeNameOf } from '../../ring/ring-view.ts'
import { scrubDefaults, type ScrubSettings } from '../../ring/system-resources.ts'
import type { ScrubMark } from '../../vnode/repair/damage-protocol.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import { drawn, rhythms } from '../work/work-item.ts'
import { endWork, selfIn, workerBehaviour, type WorkerContext, type WorkerState } from '../work/worker.ts'

type ScrubMessage = VnodeReply | { readonly kind: 'next' } | { readonly kind: 'late'; readonly page: number }
type ScrubContext = WorkerContext<ScrubMessage>

interface ScrubState extends WorkerState {
  /** Partitions still to be read, in reverse order; undefined until the ring is known. */
  partitions: number[] | undefined
  after: Key | undefined
  /** Set until the stored mark has been read. */
  isResuming: boolean
  /** When the mark was last stored, on the monotonic clock. */
  markedMs: number
  /** Number of the page that was requested. */
  page: number
  attempts: number
  readonly figures: { partitions: number; keys: number; bytes: number; corrupt: number; skipped: number }
  readonly read: Counter
}

const firstPage = 1
const pageMs = 5_000
const attemptsMax = 3
/** For a partition that has answered before. A short stall must not cost the rest of it. */
const laterAttemptsMax = 60
/** How often a pass stores its place. */
const markMs = 5_000
/** Added to the size of each record, because many small records take time too. */
const keyBytes = 64

/**
 * Worker for `scrub/THREAD`: reads every record of a data thread at a limited pace. Disk errors are thus found while other
 * replicas still have the data. The thread's vnodes verify the checksums and have damaged records repaired. After a start,
 * the stored mark says whether a pass was interrupted, or when the next one is due.
 * @see Schroeder, Damouras, Gill: Understanding latent sector errors and how to protect against them (FAST 2010)
 */
export const scrubAgent = workerBehaviour<ScrubState, ScrubMessage>({
  kind: 'scrub-agent',

  begin: (state, { metrics }) => ({
    ...state,
    partitions: undefined,
    after: undefined,
    isResuming: true,
    markedMs: Number.NEGATIVE_INFINITY,
    page: firstPage,
    attempts: 0,
    figures: { partitions: 0, keys: 0, bytes: 0, corrupt: 0, skipped: 0 },
    read: metrics.counter('scrub_bytes_total', 'Bytes of records that were read to verify their checksums')
  }),

  figures: ({ figures }) => figures,

  takeCluster(state, { view }, _before, context) {
    const self = selfIn(state, context)
    if (state.partitions !== undefined || self === undefined) return
    state.partitions = []
    // Read every partition, owned or not: hints and strays are in the others.
    for (let partition = view.partitions - 1; partition >= 0; partition--) {
      if (partition % self.threads === indexOf(state)) state.partitions.push(partition)
    }
    ask(state, context)
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'next':
        return ask(state, context)
      case 'late':
        return message.page === state.page ? retryOrSkip(state, context) : undefined
      case 'scrubbed':
        return context.correlation === state.page ? takePage(state, message, context) : undefined
      case 'scrub-mark':
        return context.correlation === state.page ? resume(state, message.mark, context) : undefined
      default:
    }
  },

  undelivered(state, _reason, context) {
    if (context.correlation === state.page) state.page++
    if (state.partitions !== undefined) context.after(pageMs, { kind: 'late', page: state.page })
  },

  summary: state => ({ job: state.args.job, left: state.partitions?.length ?? null, ...state.figures })
})

function settingsIn({ resources }: ScrubContext): ScrubSettings {
  return resources.scrub ?? scrubDefaults
}

/** The number of the thread, which is also that of its first partition. */
function indexOf({ args }: ScrubState): number {
  return Number(args.subject.slice('data-'.length))
}

function vnodeOf({ args }: ScrubState, partition: number, { host }: ScrubContext): Ref<VnodeMessage> {
  return refTo(addressOf(threadAddressOf(host, args.subject), vnodeNameOf(partition)))
}

function ask(state: ScrubState, context: ScrubContext): void {
  const partition = state.partitions?.at(-1)
  if (partition === undefined) {
    // If there are more damaged records than vnodes can track, another pass finds the rest.
    const [{ againMs }, { periodMs }] = [rhythms.scrub, settingsIn(context)]
    const restMs = drawn(state.figures.corrupt > limits.quarantineMax ? againMs : periodMs, context.random())
    return rest(state, restMs, false, context)
  }
  const page = ++state.page
  const { after } = state
  const replyTo = context.replyRef<VnodeReply>(page)
  if (!state.isResuming && context.now() >= state.markedMs + markMs)
    store(state, { dueMs: 0, partition, after, incarnation: selfIn(state, context)?.incarnation }, context)
  const message: VnodeMessage = state.isResuming ? { kind: 'read-scrub-mark', replyTo } : { kind: 'scrub', after, replyTo }
  context.send(vnodeOf(state, partition, context), message, pageMs)
  context.after(pageMs, { kind: 'late', page })
}

function store(state: ScrubState, mark: ScrubMark, context: ScrubContext): void {
  state.markedMs = context.now()
  context.signal(vnodeOf(state, indexOf(state), context), { kind: 'mark-scrub', mark })
}

/** Ends this run. @param isPart it has read nothing */
function rest(state: ScrubState, restMs: number, isPart: boolean, context: ScrubContext): void {
  store(state, { dueMs: context.wallMs() + restMs, partition: 0 }, context)
  endWork(state, state.figures, 'done', context, isPart, restMs)
}

function resume(state: ScrubState, mark: ScrubMark | undefined, context: ScrubContext): void {
  const { periodMs } = settingsIn(context)
  state.isResuming = false
  state.attempts = 0
  // A pass that is due or requested reads everything, unless it only replaces a worker that was lost.
  const wasLost = mark?.dueMs === 0 && mark.incarnation === selfIn(state, context)?.incarnation
  if (state.args.afterReturn !== true && !wasLost) return ask(state, context)
  // Hosts that started together do not scrub together.
  if (mark === undefined) return rest(state, periodMs * context.random(), true, context)
  // A mark from a clock that was ahead must not stop the scrub for long.
  const restMs = Math.min(mark.dueMs - context.wallMs(), drawn(periodMs, 1))
  if (restMs > 0) return rest(state, restMs, true, context)
  state.partitions = state.partitions!.filter(partition => partition >= mark.partition)
  if (state.partitions.at(-1) === mark.partition) state.after = mark.after
  ask(state, context)
}

function retryOrSkip(state: ScrubState, context: ScrubContext): void {
  if (++state.attempts < (state.after === undefined ? attemptsMax : laterAttemptsMax)) return ask(state, context)
  const partition = state.partitions?.pop()
  state.after = undefined
  state.isResuming = false
  state.attempts = 0
  state.figures.skipped++
  context.log.warn({ job: state.args.job, partition }, 'skipping a partition that does not answer until the next pass')
  ask(state, context)
}

function takePage(state: ScrubState, page: Extract<VnodeReply, { kind: 'scrubbed' }>, context: ScrubContext): void {
  state.page++
  state.attempts = 0
  state.figures.keys += page.keys
  state.figures.bytes += page.bytes
  state.figures.corrupt += page.corrupt
  state.read.add(page.bytes)
  state.after = page.next
  if (page.next === undefined) {
    state.partitions?.pop()
    state.figures.partitions++
  }
  const { bytesPerSecond } = settingsIn(context)
  context.after(((page.bytes + page.keys * keyBytes) * 1_000) / bytesPerSecond, { kind: 'next' })
}
