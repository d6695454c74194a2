import type { Behaviour, Context, TimerId } from '../../runtime/actor.ts'
import { IdTable } from '../../runtime/id-table.ts'
import type { ListerResources } from '../vnode/shared/store-resources.ts'
import type { ListerNotice } from './change-lister-protocol.ts'
import { ExpiryWatch } from './expiry-watch.ts'
import type { CountChanges, ListChanges } from './list-protocol.ts'
import { type Asked, countedFor, listedFor } from './listed-changes.ts'

export type ChangeListerMessage =
  | ListChanges
  | CountChanges
  | ListerNotice
  /** From itself: changes have been collected for long enough. */
  | { readonly kind: 'gathered' }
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
  /** Whether a `gathered` is to come. */
  isGathering: boolean
  readonly expiries: ExpiryWatch
  isWatching: boolean
}

type ListerContext = Context<ChangeListerMessage, ListerResources>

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
export const changeLister: Behaviour<State, ChangeListerMessage, undefined, ListerResources> = {
  kind: 'change-lister',

  start(_, context) {
    const { changes } = context.resources.shared
    context.metrics.observe('changes_listed', 'Recent changes that are kept for change feeds', () => changes.length)
    confirmList(context)
    const isWatching = changes.isOpen
    if (isWatching) context.after(0, { kind: 'expiries' })
    return { waiting: new IdTable(), requests: 0, isGathering: false, expiries: new ExpiryWatch(), isWatching }
  },

  receive(state, message, context) {
    const { changes } = context.resources.shared
    switch (message.kind) {
      case 'list-changes':
        return handleRequest(state, message, context)
      case 'count-changes':
        return context.send(message.replyTo, countedFor(message, changes, context.now()))
      case 'ring-served':
        return confirmList(context)
      case 'ask-expiries-listed':
        if (!changes.lacksExpiries) context.signal(message.replyTo, { kind: 'expiries-listed' })
        return
      case 'change-settled':
        return gather(state, context)
      case 'gathered':
        state.isGathering = false
        changes.markRead()
        for (const waiting of state.waiting.values()) answer(state, waiting, false, context)
        return
      case 'due': {
        const waiting = state.waiting.get(message.id)
        if (waiting !== undefined) answer(state, waiting, true, context)
        return
      }
      case 'expiries':
        return watchExpiries(state, message, context)
    }
  },

  summary: state => ({ waiting: state.waiting.size })
}

/** Once the other hosts have confirmed this host's directory, positions from before its restart are valid again. */
function confirmList(context: ListerContext): void {
  const { changes, ring } = context.resources.shared
  if (ring.news !== undefined && ring.news.view.isUnconfirmed !== true) changes.confirm(context.now())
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
  // Other requests that wait may not have seen all that this one has.
  if (state.waiting.size === 0) changes.markRead()
  const id = ++state.requests
  state.waiting.set(id, { request, atMs, id, timer: context.after(waitMs, { kind: 'due', id }) })
}

function watchExpiries(state: State, step: { readonly kind: 'expiries' }, context: ListerContext): void {
  state.isWatching = context.resources.shared.changes.isOpen
  if (!state.isWatching) return
  const progress = state.expiries.step(step, context)
  // Besides expiries, this finds a change whose vnode crashed before it could send `change-settled`.
  gather(state, context)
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

function gather(state: State, context: ListerContext): void {
  if (state.isGathering || state.waiting.size === 0 || !context.resources.shared.changes.hasUnread) return
  state.isGathering = true
  context.after(gatherMs, { kind: 'gathered' })
}
