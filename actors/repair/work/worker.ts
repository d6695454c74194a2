import { type Message, refTo, addressOf, type Ref } from '../../../bus/bus.ts'
import type { WorkAgent } from '../../../model/repair/work-kinds.ts'
import type { Behaviour, Context } from '../../../runtime/actor.ts'
import { type RingKeeperReply, ringKeeperOf } from '../../membership/ring-keeper-protocol.ts'
import { hostNamed, type HostView, vnodeAddressOf } from '../../ring/ring-view.ts'
import type { SystemResources } from '../../ring/system-resources.ts'
import type { VnodeMessage } from '../../vnode/vnode-protocol.ts'
import { attemptMs } from '../handoff/deliveries.ts'
import { Waiter, type Wake } from '../waiter.ts'
import { type WorkArguments, type WorkFigures, type WorkReply, workRenewMs, type WorkMessage } from './work-protocol.ts'

/** Interval of `Worker.look`. */
export const lookMs = 100

/** Messages that the shell of every worker handles. */
export type WorkerMessage =
  | RingKeeperReply
  | WorkReply
  /** Timers. */
  | Wake
  | { readonly kind: 'renew-lease' }
  | { readonly kind: 'look' }

export type WorkerContext<M extends Message> = Context<M | WorkerMessage, SystemResources>

/** How work ended. `again`: something is left, and a later run should do it. */
export type Outcome = 'done' | 'again'

/** The part of a worker's state that the shell keeps. */
export interface WorkerState {
  readonly args: WorkArguments
  /** The ring and the bucket properties; undefined until the ring keeper has answered. */
  cluster: RingKeeperReply | undefined
  readonly startedMs: number
  /** For the worker's tasks. */
  readonly waiter: Waiter<any>
}

/** What one kind of worker does. The shell renews its lease, asks for the ring, and stops it if the lease has expired. */
export interface Worker<S extends WorkerState, M extends Message>
  extends Pick<
    Behaviour<S, M | WorkerMessage, WorkArguments, SystemResources>,
    'undelivered' | 'unreachable' | 'stop' | 'summary'
  > {
  /** Its name in the table `workKinds`. */
  readonly kind: WorkAgent
  begin(state: WorkerState, context: WorkerContext<M>): S
  figures(state: S): WorkFigures
  /** The ring keeper has answered: after the start, and every `workRenewMs`. @param before its previous answer */
  takeCluster?(state: S, cluster: RingKeeperReply, before: RingKeeperReply | undefined, context: WorkerContext<M>): void
  /** A work keeper has answered `describe-work`. */
  takeWork?(state: S, work: Extract<WorkReply, { kind: 'work' }>): void
  /** By default, the waiter gets all replies, and hears of undelivered requests. */
  receive?(state: S, message: M, context: WorkerContext<M>): void
  /** Called every `lookMs`: gives up requests that have taken too long, and sends what the pace now allows. */
  look?(state: S, context: WorkerContext<M>): void
}

/** The actor for a kind of repair work. The work keeper starts it with a lease: see `WorkArguments`. */
export function workerBehaviour<S extends WorkerState, M extends Message>(
  worker: Worker<S, M>
): Behaviour<S, M | WorkerMessage, WorkArguments, SystemResources> {
  const { begin, figures, takeCluster, takeWork, receive, look, ...rest } = worker
  const renew = (state: S, context: WorkerContext<M>): void => {
    renewLease(state.args, figures(state), 0, context)
    describeCluster(context)
    context.after(workRenewMs, { kind: 'renew-lease' })
  }
  return {
    undelivered: (state, reason) => state.waiter.undelivered(reason),
    ...rest,

    start(args, context) {
      const state = begin({ args, cluster: undefined, startedMs: context.now(), waiter: new Waiter(context) }, context)
      renew(state, context)
      if (look !== undefined) context.after(lookMs, { kind: 'look' })
      return state
    },

    receive(state, message, context) {
      // A union with a type parameter is not narrowed by its kind.
      const own = message as WorkerMessage
      switch (own.kind) {
        case 'lapsed':
          return context.exit('normal')
        case 'work':
          return takeWork?.(state, own)
        case 'renew-lease':
          return renew(state, context)
        case 'cluster': {
          const before = state.cluster
          state.cluster = own
          return takeCluster?.(state, own, before, context)
        }
        case 'look':
          context.after(lookMs, { kind: 'look' })
          return look?.(state, context)
        case 'wake':
          return state.waiter.receive(own)
        default:
          return receive === undefined ? state.waiter.receive(message) : receive(state, message as M, context)
      }
    }
  }
}

/** Asks the ring keeper for the ring and the bucket properties. */
function describeCluster<M extends Message>(context: WorkerContext<M>): void {
  const replyTo = context.replyRef<RingKeeperReply>(0)
  context.signal(ringKeeperOf(context.thread), { kind: 'describe-cluster', replyTo })
}

/** This host in the ring; undefined if it is not a member, or the ring is not known yet. */
export function selfIn<M extends Message>({ cluster }: WorkerState, context: WorkerContext<M>): HostView | undefined {
  return hostNamed(cluster?.view, context.host)
}

/** Sends a message to this host's vnode of a partition. */
export function tellOwn<M extends Message>(
  state: WorkerState,
  partition: number,
  message: VnodeMessage,
  context: WorkerContext<M>
): void {
  const self = selfIn(state, context)
  if (self !== undefined) context.send<VnodeMessage>(refTo(vnodeAddressOf(self, partition)), message, attemptMs)
}

/**
 * Reports the outcome to the work keeper, and exits.
 * @param isPart the run covered only some partitions, as it does after a host has come back
 * @param restMs time until the next run; by default the rhythm of the kind decides
 */
export function endWork<M extends Message, R>(
  { args: { job, fence } }: Pick<WorkerState, 'args'>,
  figures: WorkFigures,
  outcome: Outcome,
  context: Context<M, R>,
  isPart = false,
  restMs?: number
): void {
  const again = outcome === 'again'
  context.signal(keeperOf(context), {
    kind: 'done',
    job,
    fence,
    figures: { ...figures },
    again,
    ...(isPart && { isPart }),
    ...(restMs !== undefined && { restMs })
  })
  context.exit('normal')
}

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

function keeperOf<M extends { readonly kind: string }, R>(context: Context<M, R>): Ref<WorkMessage> {
  return refTo(addressOf(context.thread, 'work-keeper'))
}
