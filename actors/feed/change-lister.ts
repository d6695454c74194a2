import type { Behaviour, Context, TimerId } from '../../runtime/actor.ts'
import { IdTable } from '../../runtime/id-table.ts'
import type { StoreResources } from '../vnode/store-resources.ts'
import { ExpiryWatch } from './expiry-watch.ts'
import type { ListChanges } from './feed-protocol.ts'
import type { CountChanges } from './group-protocol.ts'
import { type Asked, countedFor, listedFor } from './listed-changes.ts'

export type ChangeListerMessage =
  | ListChanges
  | CountChanges
  /** From itself: more changes have settled. */
  | { readonly kind: 'settled' }
  /** From itself: a request has waited long enough. */
  | { readonly kind: 'due'; readonly id: number }
  /** From itself: look for values that have expired. */
  | { readonly kind: 'expiries' }

interface WaitingRequest extends Asked {
  readonly id: number
  readonly timer: TimerId
}

interface State {
  readonly waiting: IdTable<WaitingRequest>
  requests: number
  isListening: boolean
  readonly expiries: ExpiryWatch
  isWatching: boolean
}

type ListerContext = Context<ChangeListerMessage, StoreResources>

/** How long to collect changes before replying, since a message costs more than a change. */
const gatherMs = 5
/** Maximum number of waiting requests. Further requests are answered at once. */
const waitingMax = 4_096
const waitMsMax = 30_000
/** How long a restarted thread waits for the other hosts to confirm its directory, before it reports its list as broken. */
const confirmMsMax = 2_000
/** How often to look for values that have expired. */
const expiriesMs = 500

/** Reports the changes on its data thread to the feed servers of all hosts. */
export const changeLister: Behaviour<State, ChangeListerMessage, undefined, StoreResources> = {
  kind: 'change-lister',

  start(_, context) {
    const { changes } = context.resources.shared
    context.metrics.observe('changes_listed', 'Recent changes that are kept for change feeds', () => changes.length)
    const isWatching = changes.isOpen
    if (isWatching) context.after(0, { kind: 'expiries' })
    return { waiting: new IdTable(), requests: 0, isListening: false, expiries: new ExpiryWatch(), isWatching }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'list-changes':
        return handleRequest(state, message, context)
      case 'count-changes':
        return context.send(message.replyTo, countedFor(message, context.resources.shared.changes, context.now()))
      case 'settled':
        state.isListening = false
        for (const waiting of state.waiting.values()) answer(state, waiting, false, context)
        return listen(state, context)
      case 'due': {
        const waiting = state.waiting.get(message.id)
        if (waiting !== undefined) answer(state, waiting, true, context)
        return
      }
      case 'expiries':
        return watchExpiries(state, message, context)
    }
  },

  stop(_state, _reason, context) {
    context.resources.shared.changes.onSettled = undefined
  },

  summary: state => ({ waiting: state.waiting.size })
}

function handleRequest(state: State, request: ListChanges, context: ListerContext): void {
  const { changes, ring } = context.resources.shared
  const atMs = context.now()
  changes.ask(atMs)
  if (!state.isWatching) watchExpiries(state, { kind: 'expiries' }, context)
  // The feed asks again. An answer now would report a break that the confirmation will soon rule out.
  const isEarly = ring.epoch === '' || atMs - changes.carriedMs < confirmMsMax
  if (request.vnode !== 0 && changes.carriedTo > 0 && !changes.isConfirmed && isEarly) return
  const waitMs = Math.min(request.waitMs, waitMsMax)
  const listed = listedFor({ request, atMs }, changes, atMs, waitMs === 0 || state.waiting.size >= waitingMax)
  if (listed !== undefined) return context.send(request.replyTo, { ...listed, wallMs: context.wallMs() })
  const id = ++state.requests
  state.waiting.set(id, { request, atMs, id, timer: context.after(waitMs, { kind: 'due', id }) })
  listen(state, context)
}

function watchExpiries(state: State, step: { readonly kind: 'expiries' }, context: ListerContext): void {
  state.isWatching = context.resources.shared.changes.isOpen
  if (!state.isWatching) return
  const progress = state.expiries.step(step, context)
  if (progress === 'more') context.background('expiry', { kind: 'expiries' })
  else if (progress === 'done') context.after(expiriesMs, { kind: 'expiries' })
}

function answer(state: State, waiting: WaitingRequest, isDue: boolean, context: ListerContext): void {
  const { changes } = context.resources.shared
  const listed = listedFor(waiting, changes, context.now(), isDue)
  if (listed === undefined) return
  state.waiting.delete(waiting.id)
  if (!isDue) context.cancel(waiting.timer)
  context.send(waiting.request.replyTo, { ...listed, wallMs: context.wallMs() })
}

function listen(state: State, context: ListerContext): void {
  if (state.isListening || state.waiting.size === 0) return
  state.isListening = true
  context.resources.shared.changes.onSettled = () => void context.after(gatherMs, { kind: 'settled' })
}
