import { addressOf, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { workKinds } from '../../../model/repair/work-kinds.ts'
import { byPart } from '../../../model/table-parts.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { vnodeNameOf } from '../../ring/ring-view.ts'
import { scrubDefaults, type ScrubSettings } from '../../ring/system-resources.ts'
import type { ScrubCheckpoint } from '../../vnode/repair/damage-protocol.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import { type Steps, Task } from '../waiter.ts'
import { drawn } from '../work/work-item.ts'
import { endWork, selfIn, workerBehaviour, type WorkerContext, type WorkerState } from '../work/worker.ts'

type ScrubContext = WorkerContext<VnodeReply>

interface ScrubState extends WorkerState {
  readonly task: Task<VnodeReply>
  /** Partitions still to be read, in reverse order; undefined until the ring is known. */
  partitions: number[] | undefined
  /** When the checkpoint was last stored, on the monotonic clock. */
  checkpointedMs: number
  readonly figures: { partitions: number; keys: number; bytes: number; corrupt: number; skipped: number }
  readonly read: Counter
}

const pageMs = 5_000
const attemptsMax = 3
/** For a partition that has answered before. A short stall must not cost the rest of it. */
const laterAttemptsMax = 60
/** How often a pass stores its place. */
const checkpointIntervalMs = 5_000
/** Added to the size of each record, because many small records take time too. */
const keyBytes = 64

/**
 * Worker for `scrub/THREAD`: reads every record of a data thread at a limited pace. Disk errors are thus found while other
 * replicas still have the data. The thread's vnodes verify the checksums and have damaged records repaired. After a start,
 * the stored checkpoint says whether a pass was interrupted, or when the next one is due.
 * @see Schroeder, Damouras, Gill: Understanding latent sector errors and how to protect against them (FAST 2010)
 */
export const scrubAgent = workerBehaviour<ScrubState, VnodeReply>({
  kind: 'scrub-agent',

  begin: (state, { metrics }) => ({
    ...state,
    task: new Task(state.waiter),
    partitions: undefined,
    checkpointedMs: Number.NEGATIVE_INFINITY,
    figures: { partitions: 0, keys: 0, bytes: 0, corrupt: 0, skipped: 0 },
    read: metrics.counter('scrub_bytes_total', 'Bytes of records that were read to verify their checksums')
  }),

  figures: ({ figures }) => figures,

  takeCluster(state, { view }, _before, context) {
    const self = selfIn(state, context)
    if (state.partitions !== undefined || self === undefined) return
    state.partitions = []
    // Read every partition, owned or not: hints and strays are in the others.
    for (let partition = 0; partition < view.partitions; partition++) {
      if (partition % self.threads === indexOf(state)) state.partitions.push(partition)
    }
    state.partitions.sort(byPart).reverse()
    state.task.run(steps(state, state.partitions, context))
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

function* steps(state: ScrubState, partitions: number[], context: ScrubContext): Steps {
  const { periodMs } = settingsIn(context)
  const first = partitions.indexOf(indexOf(state))
  const stored = first < 0 ? undefined : yield* ask(state, indexOf(state), 'scrub-mark', undefined, context)
  let after: Key | undefined
  if (stored === undefined) partitions.splice(first, 1)
  else if (followsCheckpoint(state, stored.mark, context)) {
    const { mark: checkpoint } = stored
    // Hosts that started together do not scrub together.
    const dueInMs = checkpoint === undefined ? periodMs * context.random() : checkpoint.dueMs - context.wallMs()
    if (checkpoint === undefined || dueInMs > 0) {
      // A checkpoint from a clock that was ahead must not stop the scrub for long.
      rest(state, Math.min(dueInMs, drawn(periodMs, 1)), true, context)
      return
    }
    while (partitions.length > 0 && byPart(partitions.at(-1)!, checkpoint.partition) < 0) partitions.pop()
    if (partitions.at(-1) === checkpoint.partition) after = checkpoint.after
  }
  while (partitions.length > 0) {
    const page = yield* ask(state, partitions.at(-1)!, 'scrubbed', after, context)
    after = page?.next
    if (after === undefined) partitions.pop()
    if (page !== undefined) yield* takePage(state, page, context)
  }
  // If there are more damaged records than vnodes can track, another pass finds the rest.
  const meanMs = state.figures.corrupt > limits.quarantineMax ? workKinds.scrub.rhythm.againMs : periodMs
  rest(state, drawn(meanMs, context.random()), false, context)
}

/** A pass that is due or requested reads everything, unless it only replaces a worker that was lost. */
function followsCheckpoint(state: ScrubState, checkpoint: ScrubCheckpoint | undefined, context: ScrubContext): boolean {
  return (
    state.args.afterReturn === true || (checkpoint?.dueMs === 0 && checkpoint.incarnation === selfIn(state, context)?.incarnation)
  )
}

/** Asks for the stored checkpoint, or for a page. @returns undefined if the partition is skipped, since it does not answer */
function* ask<K extends 'scrub-mark' | 'scrubbed'>(
  state: ScrubState,
  partition: number,
  kind: K,
  after: Key | undefined,
  context: ScrubContext
): Steps<Extract<VnodeReply, { kind: K }> | undefined> {
  const to = vnodeOf(state, partition, context)
  const message = (replyTo: Ref<VnodeReply>): VnodeMessage =>
    kind === 'scrubbed' ? { kind: 'scrub', after, replyTo } : { kind: 'read-scrub-mark', replyTo }
  for (let attempt = 0; attempt < (after === undefined ? attemptsMax : laterAttemptsMax); attempt++) {
    const askedMs = context.now()
    if (kind === 'scrubbed' && askedMs >= state.checkpointedMs + checkpointIntervalMs)
      store(state, { dueMs: 0, partition, after, incarnation: selfIn(state, context)?.incarnation }, context)
    const [reply] = yield* state.task.askEach([{ to, message }], { budgetMs: pageMs, withinMs: pageMs })
    if (reply?.kind === kind) return reply as Extract<VnodeReply, { kind: K }>
    yield* state.task.pause(Math.max(0, askedMs + pageMs - context.now()))
  }
  state.figures.skipped++
  context.log.warn({ job: state.args.job, partition }, 'a partition is not responding: skipping it until the next pass')
  return undefined
}

/** Counts the page, and keeps to the pace. */
function* takePage(state: ScrubState, page: Extract<VnodeReply, { kind: 'scrubbed' }>, context: ScrubContext): Steps {
  state.figures.keys += page.keys
  state.figures.bytes += page.bytes
  state.figures.corrupt += page.corrupt
  if (page.next === undefined) state.figures.partitions++
  state.read.add(page.bytes)
  yield* state.task.pause(((page.bytes + page.keys * keyBytes) * 1_000) / settingsIn(context).bytesPerSecond)
}

function store(state: ScrubState, checkpoint: ScrubCheckpoint, context: ScrubContext): void {
  state.checkpointedMs = context.now()
  context.signal(vnodeOf(state, indexOf(state), context), { kind: 'mark-scrub', mark: checkpoint })
}

/** Ends this run. @param isPart it has read nothing */
function rest(state: ScrubState, restMs: number, isPart: boolean, context: ScrubContext): void {
  store(state, { dueMs: context.wallMs() + restMs, partition: 0 }, context)
  endWork(state, state.figures, 'done', context, isPart, restMs)
}
