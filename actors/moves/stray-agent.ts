import { byPart } from '../../model/table-parts.ts'
import { attemptMs } from '../repair/handoff/deliveries.ts'
import { endWork, type Outcome, workerBehaviour, type WorkerContext } from '../repair/work/worker.ts'
import { isSettled, straysIn } from '../ring/stray-partitions.ts'
import type { VnodeReply } from '../vnode/vnode-protocol.ts'
import { Eviction, type EvictionRun, evictionsMax, failuresMax } from './eviction.ts'

type StrayContext = WorkerContext<VnodeReply>

interface StrayState extends EvictionRun {
  /** Index of this host in the view. */
  self: number
  /** Partitions still to be checked, the next one last. */
  partitions: number[]
  readonly evictions: Set<Eviction>
}

/**
 * Worker for `clear/HOST`: evicts records that this host holds but does not own, because the ring or a bucket's n has changed.
 * Each record is erased here once all present owners of its key have flushed it: see `Eviction`. Earlier writes thus reach the
 * current owners, and disk space is freed. Idempotent: records are merged, and only erased if unchanged.
 *
 * It runs only while no host is joining or leaving, and all members are up and write to this ring (`isSettled`).
 * @see docs/decisions/0006-joining-by-joint-quorum.md
 */
export const strayAgent = workerBehaviour<StrayState, VnodeReply>({
  kind: 'stray-agent',

  begin: state => ({
    ...state,
    self: -1,
    partitions: [],
    evictions: new Set(),
    figures: { partitions: 0, records: 0, bytes: 0, failed: 0 }
  }),

  figures: ({ figures }) => figures,

  takeCluster(state, cluster, before, context) {
    const { view } = cluster
    state.self = view.hosts.findIndex(({ name }) => name === context.host)
    if (state.self < 0) return end(state, 'done', context)
    // If the ring changes, another run starts once it has settled.
    if (!isSettled(view) || (before !== undefined && before.view.epoch !== view.epoch)) return end(state, 'again', context)
    if (before === undefined) {
      state.partitions = [...view.owners.keys()].filter(each => straysIn(cluster, each, state.self)).sort(byPart)
      return proceed(state, context)
    }
    // A bucket's n may have been raised, so that this host owns its keys again.
    for (const { partition, buckets, task } of state.evictions)
      if (JSON.stringify(straysIn(cluster, partition, state.self)) !== JSON.stringify(buckets)) task.abandon('failed')
    state.waiter.receive(cluster)
  },

  look(state, context) {
    if (state.cluster === undefined && state.startedMs < context.now() - attemptMs) end(state, 'again', context)
  },

  summary: ({ figures, partitions, evictions }) => ({
    ...figures,
    left: partitions.length,
    partition: [...evictions][0]?.partition ?? null,
    under_way: evictions.size
  })
})

/** Starts as many evictions as the limits allow, and ends the run after the last one. */
function proceed(state: StrayState, context: StrayContext): void {
  const { evictions, figures, partitions } = state
  while (evictions.size < evictionsMax && partitions.length > 0 && figures.failed < failuresMax) {
    const partition = partitions.pop()!
    const buckets = straysIn(state.cluster!, partition, state.self)
    if (buckets === undefined) continue
    const eviction = new Eviction(partition, buckets, state, context)
    evictions.add(eviction)
    eviction.task.run(eviction.steps(), why => {
      if (why !== undefined) figures.failed++
      evictions.delete(eviction)
      proceed(state, context)
    })
  }
  if (evictions.size === 0) end(state, figures.failed > 0 ? 'again' : 'done', context)
}

function end(state: StrayState, outcome: Outcome, context: StrayContext): void {
  const { figures } = state
  if (figures.records > 0 || figures.failed > 0)
    context.log.info({ ...figures, again: outcome === 'again' }, 'sent records that this host no longer owns to their owners')
  endWork(state, figures, outcome, context)
}
