import { addressOf, type Ref, refTo, type UndeliveredReason } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import { digestOf } from '../../model/versions/siblings-codec.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import { IdTable } from '../../runtime/id-table.ts'
import { vnodeNameOf } from '../ring/ring-view.ts'
import { isBarred } from './barred-hosts.ts'
import { type CompareList, type ListReply, placesMax, type ReplicateList } from './list-protocol.ts'
import type { StoreResources } from './shared/store-resources.ts'
import type { VnodeMessage, VnodeReply } from './vnode-protocol.ts'

type ListServerMessage = CompareList | ReplicateList | VnodeReply | { readonly kind: 'tick' }
type ListServerContext = Context<ListServerMessage, StoreResources>

/** A list whose writes are with the vnodes. */
interface OpenList {
  readonly id: number
  readonly replyTo: Ref<ListReply>
  readonly cameMs: number
  readonly deadlineMs: number
  /** Mask of the places whose vnodes have not answered. A place leaves it for `done`, or with a `list-trouble`. */
  waiting: number
  /** Mask of the places that are stored, but not yet reported to the coordinator. */
  done: number
}

interface State {
  readonly lists: IdTable<OpenList>
  /** By partition. */
  readonly vnodes: Ref<VnodeMessage>[]
  nextList: number
  isTicking: boolean
}

const tick = Object.freeze({ kind: 'tick' })
/** A crashed vnode never answers. Ticks find its lists, and are rare so that they seldom wake the thread. */
const tickMs = 5 * limits.listWaitMs

/**
 * Serves the lists of other hosts' coordinators, one per data thread. It compares records itself, hands each write to its vnode,
 * and answers a list with one message.
 */
export const listServer: Behaviour<State, ListServerMessage, undefined, StoreResources> = {
  kind: 'list-server',

  start: () => ({ lists: new IdTable(), vnodes: [], nextList: 1, isTicking: false }),

  receive(state, message, context) {
    if (isBarred(message, context)) return
    switch (message.kind) {
      case 'compare-list':
        return compare(message, context)
      case 'replicate-list':
        if (message.work !== undefined && context.postpone(message.work, message)) return
        return replicate(state, message, context)
      case 'tick':
        return flushLate(state, context)
      default:
        return settle(state, message, context)
    }
  },

  undelivered: settle,

  idle: ({ lists }) => lists.size === 0,

  summary: ({ lists }) => ({ lists: lists.size })
}

/** A record that only its vnode can judge counts as different. The coordinator then asks that vnode. */
function compare(message: CompareList, context: ListServerContext): void {
  const { items, replyTo } = message
  const { reader, cold } = context.resources.shared
  if (cold.holdsAll(items, message, context)) return
  let done = 0
  for (const { place, partition, key, digest } of items) {
    const record = reader.read(partition, key)
    if (record !== 'ask-vnode' && digest === (record === undefined ? 0 : digestOf(record))) done |= 1 << place
  }
  context.send(replyTo, { kind: 'list-done', done })
}

function replicate(state: State, { items, resolver, durability, replyTo }: ReplicateList, context: ListServerContext): void {
  const id = state.nextList++
  const cameMs = context.recently()
  const budgetMs = Math.max(1, Math.min(context.deadlineMs - cameMs, limits.requestTimeoutMsMax))
  let waiting = 0
  for (const { place, partition, key, siblings } of items) {
    const vnode = (state.vnodes[partition] ??= refTo(addressOf(context.thread, vnodeNameOf(partition))))
    // The list's id and the place of the write share one correlation id.
    const here = context.replyRef<VnodeReply>(id * placesMax + place)
    context.send(vnode, { kind: 'replicate', key, siblings, resolver, durability, replyTo: here }, budgetMs)
    waiting |= 1 << place
  }
  state.lists.set(id, { id, replyTo, cameMs, deadlineMs: cameMs + budgetMs, waiting, done: 0 })
  if (!state.isTicking) context.after(tickMs, tick)
  state.isTicking = true
}

function settle(state: State, outcome: VnodeReply | UndeliveredReason, context: ListServerContext): void {
  const id = Math.floor(context.correlation / placesMax)
  const place = context.correlation - id * placesMax
  const list = state.lists.get(id)
  if (list === undefined) return
  list.waiting &= ~(1 << place)
  if (typeof outcome === 'object' && outcome.kind === 'stored' && outcome.newerMs === undefined) list.done |= 1 << place
  else context.send(list.replyTo, { kind: 'list-trouble', place, outcome })
  if (list.waiting !== 0) return
  state.lists.delete(id)
  tell(list, context)
}

/** A slow vnode does not hold up the other writes of its list for long. */
function flushLate(state: State, context: ListServerContext): void {
  const nowMs = context.now()
  for (const list of state.lists.values()) {
    if (nowMs - list.cameMs >= limits.listWaitMs) tell(list, context)
    if (nowMs >= list.deadlineMs) state.lists.delete(list.id)
  }
  state.isTicking = state.lists.size > 0
  if (state.isTicking) context.after(tickMs, tick)
}

function tell(list: OpenList, context: ListServerContext): void {
  if (list.done !== 0) context.send(list.replyTo, { kind: 'list-done', done: list.done })
  list.done = 0
}
