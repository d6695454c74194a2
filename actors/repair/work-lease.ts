import { refTo, addressOf, type Ref } from '../../bus/bus.ts'
import type { Context } from '../../runtime/actor.ts'
import type { WorkArguments, WorkFigures, WorkMessage, WorkReply } from './work-protocol.ts'

/**
 * Renews a worker's lease. Must be called in `start` and every `workRenewMs`. There is only a reply if the lease has expired:
 * `lapsed`, under `correlation`.
 */
export function renewLease<M extends { readonly kind: string }, R>(
  { job, fence }: WorkArguments,
  figures: WorkFigures,
  correlation: number,
  context: Context<M, R>
): void {
  context.signal(keeperOf(context), {
    kind: 'renew',
    job,
    fence,
    figures: { ...figures },
    replyTo: context.replyRef<WorkReply>(correlation)
  })
}

/**
 * Reports that the work is done, and exits.
 * @param again there is more to do soon
 * @param isPart the run covered only some partitions, as it does after a host has come back
 */
export function endLease<M extends { readonly kind: string }, R>(
  { job, fence }: WorkArguments,
  figures: WorkFigures,
  again: boolean,
  context: Context<M, R>,
  isPart = false
): void {
  context.signal(keeperOf(context), { kind: 'done', job, fence, figures: { ...figures }, again, ...(isPart && { isPart }) })
  context.exit('normal')
}

function keeperOf<M extends { readonly kind: string }, R>(context: Context<M, R>): Ref<WorkMessage> {
  return refTo(addressOf(context.thread, 'work-keeper'))
}
