import type { CoordinatorMessage, StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import { ringKeeperOf, ringLeaseMs } from '../../actors/membership/ring-keeper-protocol.ts'
import type { RingNews } from '../../actors/ring/ring-news.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { Routes } from '../../api/client/routes.ts'
import { addressOf, type Ref, threadAddressOf } from '../../bus/bus.ts'
import { keyOfText, positionOf } from '../../model/key.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import { plainPut } from '../../simulation/plain-put.ts'

/** Receiver of a request: an owner of the key, as chosen by clients that know the ring, or a random data thread. */
export type Routing = 'owner' | 'random'

export interface CountedWork {
  readonly kind: 'put' | 'get'
  readonly operations: number
  readonly routing: Routing
  readonly valueBytes: number
}

/** State that the client actor shares with the code that runs the simulation. */
export interface SharedState {
  view: RingView | undefined
  work: CountedWork | undefined
  answered: number
  refused: number
}

type ClientMessage = StoreReply | RingNews | { readonly kind: 'subscribe' } | { readonly kind: 'poll' }
type ClientContext = Context<ClientMessage, SharedState>

interface ClientState {
  routes: Routes | undefined
  work: CountedWork | undefined
  /** Operations of the current work that have started. */
  started: number
  /** Requests sent so far. Each needs its own number, since only the first reply to a number is delivered. */
  requests: number
}

export const pollMs = 4
export const timeoutMs = 2_000

/** Runs one operation after the other. Chooses coordinators with the code of the TypeScript client. */
export const countingClient: Behaviour<ClientState, ClientMessage, undefined, SharedState> = {
  kind: 'counting-client',
  start(_, context) {
    subscribe(context)
    context.after(pollMs, { kind: 'poll' })
    return { routes: undefined, work: undefined, started: 0, requests: 0 }
  },
  receive(state, message, context) {
    const shared = context.resources
    switch (message.kind) {
      case 'subscribe':
        return subscribe(context)
      case 'ring':
        shared.view = message.view
        state.routes = new Routes(message.view, state.routes, undefined)
        return
      case 'poll':
        context.after(pollMs, { kind: 'poll' })
        return startNext(state, context)
      case 'got':
      case 'written':
        shared.answered++
        return
      case 'refused':
        shared.refused++
        return
    }
  }
}

function subscribe(context: ClientContext): void {
  const keeper = ringKeeperOf(threadAddressOf('h1', 'system'))
  const have = context.resources.view?.revision ?? ''
  context.signal(keeper, { kind: 'subscribe', have, replyTo: context.replyRef<RingNews>(0) })
  context.after(ringLeaseMs, { kind: 'subscribe' })
}

function startNext(state: ClientState, context: ClientContext): void {
  const { work } = context.resources
  if (work !== state.work) {
    state.work = work
    state.started = 0
  }
  if (work === undefined || state.started >= work.operations || state.routes === undefined) return
  const number = state.started++
  const key = keyOfText('scaling', `key-${number}`)
  const { view } = state.routes
  const host = view.hosts[Math.floor(context.random() * view.hosts.length)]!
  const to =
    work.routing === 'owner'
      ? state.routes.pick(positionOf(key), context.now(), false, undefined)?.to
      : ({
          address: addressOf(threadAddressOf(host.name, `data-${Math.floor(context.random() * host.threads)}`), 'coordinator'),
          correlation: 0,
          incarnation: 0
        } satisfies Ref)
  if (to === undefined) throw new Error('the ring has no coordinator for the key')
  const replyTo = context.replyRef<StoreReply>(++state.requests)
  const message: CoordinatorMessage =
    work.kind === 'get'
      ? { kind: 'get', key, options: {}, hops: 0, replyTo }
      : plainPut({ key, value: Buffer.alloc(work.valueBytes, number), replyTo })
  context.send(to as Ref<CoordinatorMessage>, message, timeoutMs)
}
