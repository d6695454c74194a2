import { addressOf, type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Counter } from '../../runtime/metrics.ts'
import { vnodeNameOf } from '../ring/ring-view.ts'
import { scrubDefaults } from '../ring/system-resources.ts'
import type { VnodeMessage, VnodeReply } from '../vnode/vnode-protocol.ts'
import { endWork, selfIn, workerBehaviour, type WorkerContext, type WorkerState } from './worker.ts'

type ScrubMessage = VnodeReply | { readonly kind: 'next' } | { readonly kind: 'late'; readonly page: number }
type ScrubContext = WorkerContext<ScrubMessage>

interface ScrubState extends WorkerState {
  /** Partitions still to be read, in reverse order; undefined until the ring is known. */
  partitions: number[] | undefined
  after: Key | undefined
  /** Number of the page that was requested. */
  page: number
  attempts: number
  readonly figures: { partitions: number; keys: number; bytes: number; corrupt: number; skipped: number }
  readonly read: Counter
}

const firstPage = 1
const pageMs = 5_000
const attemptsMax = 3
/** Added to the size of each record, because many small records take time too. */
const keyBytes = 64

/**
 * Worker for `scrub/THREAD`: reads every record of a data thread at a limited pace. Disk errors are thus found while other
 * replicas still have the data. The thread's vnodes verify the checksums and have damaged records repaired.
 * @see Schroeder, Damouras, Gill: Understanding latent sector errors and how to protect against them (FAST 2010)
 */
export const scrubAgent = workerBehaviour<ScrubState, ScrubMessage>({
  kind: 'scrub-agent',

  begin: (state, { metrics }) => ({
    ...state,
    partitions: undefined,
    after: undefined,
    page: firstPage,
    attempts: 0,
    figures: { partitions: 0, keys: 0, bytes: 0, corrupt: 0, skipped: 0 },
    read: metrics.counter('scrub_bytes_total', 'Bytes of records that were read to verify their checksums')
  }),

  figures: ({ figures }) => figures,

  takeCluster(state, { view }, _before, context) {
    const self = selfIn(state, context)
    if (state.partitions !== undefined || self === undefined) return
    const index = Number(state.args.subject.slice('data-'.length))
    state.partitions = []
    // Read every partition, owned or not: hints and strays are in the others.
    for (let partition = view.partitions - 1; partition >= 0; partition--) {
      if (partition % self.threads === index) state.partitions.push(partition)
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
      default:
    }
  },

  undelivered(state, _reason, context) {
    if (context.correlation === state.page) state.page++
    if (state.partitions !== undefined) context.after(pageMs, { kind: 'late', page: state.page })
  },

  summary: state => ({ job: state.args.job, left: state.partitions?.length ?? null, ...state.figures })
})

function ask(state: ScrubState, context: ScrubContext): void {
  const partition = state.partitions?.at(-1)
  if (partition === undefined) {
    // If there are more damaged records than vnodes can track, another pass finds the rest.
    return endWork(state, state.figures, state.figures.corrupt > limits.quarantineMax ? 'again' : 'done', context)
  }
  const page = ++state.page
  const address = addressOf(threadAddressOf(context.host, state.args.subject), vnodeNameOf(partition))
  const to: Ref<VnodeMessage> = refTo(address)
  context.send(to, { kind: 'scrub', after: state.after, replyTo: context.replyRef<VnodeReply>(page) }, pageMs)
  context.after(pageMs, { kind: 'late', page })
}

function retryOrSkip(state: ScrubState, context: ScrubContext): void {
  if (++state.attempts < attemptsMax) return ask(state, context)
  const partition = state.partitions?.pop()
  state.after = undefined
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
  const { bytesPerSecond } = context.resources.scrub ?? scrubDefaults
  context.after(((page.bytes + page.keys * keyBytes) * 1_000) / bytesPerSecond, { kind: 'next' })
}
