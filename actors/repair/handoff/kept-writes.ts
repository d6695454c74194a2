import {
  addressOf,
  type Message,
  type Ref,
  refTo,
  type ThreadAddress,
  threadAddressOf,
  type UndeliveredReason
} from '../../../bus/bus.ts'
import type { Key } from '../../../model/key.ts'
import type { CoordinatorMessage } from '../../coordinator/coordinator-protocol.ts'
import { type HostView, vnodeAddressOf } from '../../ring/ring-view.ts'
import type { VnodeMessage } from '../../vnode/vnode-protocol.ts'
import { attemptMs, Deliveries, deliveriesFrom, type Delivery, type DeliveryTerms } from './deliveries.ts'
import type { Outcome, Worker, WorkerContext, WorkerState } from '../work/worker.ts'

/** Where to continue reading: a partition, and the last key that was read. */
interface Position {
  readonly partition: number
  readonly after: Key | undefined
}

/** The correlation id of a request for a list is this value plus the thread's number. */
const listsFrom = 1
/** After this many failures in a row, the receiver is considered unavailable. */
const failuresMax = 128

/**
 * Writes that this host keeps for another host, and their delivery. The data threads list the partitions that have
 * some, and the vnodes return them page by page. Only one page is requested at a time, after the previous one has been sent, so
 * that a long backlog does not pile up in memory.
 */
export class KeptWrites<M extends Message, D extends Delivery> {
  readonly deliveries: Deliveries<D>
  /** Threads that have not sent their lists yet; undefined until they are asked. */
  #silent: Set<number> | undefined
  #askedMs: number
  readonly #unread: Position[] = []
  /** The page that was requested. It has a correlation id of its own, so that a duplicate reply is not taken for the next one. */
  #page: (Position & { readonly correlation: number; readonly askedMs: number }) | undefined

  constructor(terms: DeliveryTerms<D>, startedMs: number) {
    this.deliveries = new Deliveries(terms)
    this.#askedMs = startedMs
  }

  get figures(): { readonly partitions: number; readonly waiting: number; readonly under_way: number } {
    return { partitions: this.#unread.length, waiting: this.deliveries.waiting, under_way: this.deliveries.inFlight }
  }

  /** Asks each data thread of this host for its list. */
  list<R extends Message>(self: HostView, message: (replyTo: Ref<R>) => CoordinatorMessage, context: WorkerContext<M>): void {
    this.#silent = new Set()
    this.#askedMs = context.now()
    for (let thread = 0; thread < self.threads; thread++) {
      const to: Ref<CoordinatorMessage> = refTo(addressOf(threadAddressOf(self.name, `data-${thread}`), 'coordinator'))
      this.#silent.add(thread)
      context.send(to, message(context.replyRef<R>(listsFrom + thread)), attemptMs)
    }
  }

  /** A thread has sent its list. A duplicate is ignored. */
  listed(partitions: readonly number[], context: WorkerContext<M>): void {
    if (this.#silent?.delete(context.correlation - listsFrom) !== true) return
    for (const partition of partitions) this.#unread.push({ partition, after: undefined })
  }

  /** Whether this is the reply to the latest request for a page. */
  isPage({ correlation }: WorkerContext<M>): boolean {
    return this.#page?.correlation === correlation
  }

  /** The page has arrived. @param next its last key; undefined at the end of the partition @returns its partition */
  took(next: Key | undefined): number {
    const { partition } = this.#page!
    this.#page = undefined
    if (next !== undefined) this.#unread.push({ partition, after: next })
    return partition
  }

  /**
   * Sends as much as the limits allow. If nothing is waiting, requests the next page.
   * @param pageOf the request for a page @returns undefined while there is work in progress
   */
  proceed<R extends Message>(
    pageOf: (after: Key | undefined, replyTo: Ref<R>) => VnodeMessage,
    self: HostView | undefined,
    context: WorkerContext<M>
  ): Outcome | undefined {
    const { deliveries } = this
    if (this.#silent?.size !== 0) return undefined
    if (self === undefined || deliveries.failuresInRow >= failuresMax) return 'again'
    deliveries.proceed(context)
    if (deliveries.waiting > 0 || this.#page !== undefined) return undefined
    const position = this.#unread.pop()
    if (position !== undefined) {
      const correlation = deliveries.takeCorrelation()
      this.#page = { ...position, correlation, askedMs: context.now() }
      const message = pageOf(position.after, context.replyRef<R>(correlation))
      context.send<VnodeMessage>(refTo(vnodeAddressOf(self, position.partition)), message, attemptMs)
      return undefined
    }
    if (deliveries.inFlight > 0) return undefined
    return deliveries.figures.failed > 0 ? 'again' : 'done'
  }

  /** A request was not handled. @returns `again` if the work cannot continue without its reply */
  undelivered(reason: UndeliveredReason, context: WorkerContext<M>): Outcome | undefined {
    if (this.isPage(context)) return 'again'
    if (context.correlation >= deliveriesFrom) this.deliveries.refused(reason === 'overloaded', context)
    else if (context.correlation !== 0) return 'again'
    return undefined
  }

  unreachable(thread: ThreadAddress): void {
    this.deliveries.unreachable(thread)
  }

  /** Gives up requests that have taken too long. @returns `again` if the work cannot continue without one of them */
  expire(context: WorkerContext<M>): Outcome | undefined {
    const nowMs = context.now()
    this.deliveries.expire(nowMs)
    const askedMs = this.#silent === undefined || this.#silent.size > 0 ? this.#askedMs : (this.#page?.askedMs ?? nowMs)
    return askedMs < nowMs - attemptMs ? 'again' : undefined
  }
}

/**
 * How a worker that delivers kept writes handles lost messages and the passing of time.
 * @param proceed continues the work, or ends it if an outcome is given
 */
export function keptWritesEvents<
  S extends WorkerState & { readonly kept: KeptWrites<M, D> },
  M extends Message,
  D extends Delivery
>(
  proceed: (state: S, context: WorkerContext<M>, outcome?: Outcome) => void
): Pick<Worker<S, M>, 'undelivered' | 'unreachable' | 'look'> {
  return {
    undelivered: (state, reason, context) => proceed(state, context, state.kept.undelivered(reason, context)),

    unreachable(state, thread, context) {
      state.kept.unreachable(thread)
      proceed(state, context)
    },

    look: (state, context) => proceed(state, context, state.kept.expire(context))
  }
}
