import { addressOf, refTo } from '../../../bus/bus.ts'
import type { Summary } from '../../../model/repair/summary.ts'
import type { Behaviour, Context } from '../../../runtime/actor.ts'
import type { RecordStore, Recount } from '../../../storage/record-store.ts'
import { vnodeNameOf } from '../../ring/ring-view.ts'
import type { TreeMessage } from '../repair/merkle-protocol.ts'
import type { StoreResources } from '../shared/store-resources.ts'

type RecounterMessage =
  /** Asks for a new count of a partition. Sent by actors of this thread; there is no reply. */
  | { readonly kind: 'recount'; readonly partition: number }
  /** The recounter's own: the budget allows a step; the store has completed one. */
  | { readonly kind: 'step' }
  | { readonly kind: 'stepped'; readonly outcome: Recount }

type RecounterResources = StoreResources & { readonly store: Pick<RecordStore, 'recount'> }
type Asker = Pick<Context<never, StoreResources>, 'resources' | 'signal' | 'thread'>

export const recounterName = 'recounter'
const retryMs = 10_000

/** The summary of a partition of this thread. @returns undefined if it has none; it is then counted in the background */
export function summaryOf(partition: number, context: Asker): Summary | undefined {
  const summary = context.resources.store.summary(partition)
  if (summary === undefined) recount(partition, context)
  return summary
}

export function recount(partition: number, context: Asker): void {
  context.signal(refTo<RecounterMessage>(addressOf(context.thread, recounterName)), { kind: 'recount', partition })
}

/**
 * Has the store count partitions whose summary is missing or wrong, within the thread's budget. It completes one before it begins
 * the next, so a restart repeats at most one. Its state is the partitions that wait, in order.
 */
export const recounter: Behaviour<Set<number>, RecounterMessage, undefined, RecounterResources> = {
  kind: 'recounter',

  start(_, { metrics }) {
    const waiting = new Set<number>()
    metrics.observe('recounts_waiting', 'Partitions whose stored summary is still to be counted', () => waiting.size)
    return waiting
  },

  receive(waiting, message, context) {
    const [partition] = waiting
    if (message.kind === 'recount') {
      waiting.add(message.partition)
      if (partition === undefined) context.background('counts', { kind: 'step' })
    } else if (partition !== undefined && message.kind === 'step') {
      const self = context.replyRef<RecounterMessage>(0)
      context.resources.store.recount(partition, outcome => context.signal(self, { kind: 'stepped', outcome }))
    } else if (partition !== undefined && message.kind === 'stepped') {
      const { outcome } = message
      if (outcome !== 'more') {
        const help = 'Partitions that were counted, by the state of their stored summary'
        context.metrics.counter('recounts_total', help, { outcome }).add()
        if (outcome === 'wrong')
          context.log.warn({ partition }, 'the summary of a partition did not match its records: replaced it')
        if (outcome !== 'failed') {
          waiting.delete(partition)
          context.signal(refTo<TreeMessage>(addressOf(context.thread, vnodeNameOf(partition))), { kind: 'recounted' })
        }
      }
      if (waiting.size > 0) context.background('counts', { kind: 'step' }, outcome === 'failed' ? retryMs : 0)
    }
  },

  summary: waiting => ({ waiting: waiting.size })
}
