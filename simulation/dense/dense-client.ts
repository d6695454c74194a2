import type { CoordinatorMessage, StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import { hopsMax } from '../../actors/coordinator/request-route.ts'
import { addressOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { Behaviour, Context, TimerId } from '../../runtime/actor.ts'
import type { DenseScenario } from './dense-scenario.ts'
import type { DenseCall } from './dense-subject.ts'

export interface DenseClientArguments extends Pick<DenseScenario, 'pauseMs' | 'requestMs' | 'patienceMs' | 'rivalShare'> {
  readonly hosts: () => readonly string[]
  /** @returns undefined if the client skips its turn */
  readonly nextCall: () => DenseCall | undefined
  readonly isOver: () => boolean
}

type ClientMessage = StoreReply | { readonly kind: 'next' } | { readonly kind: 'give-up' }
type ClientContext = Context<ClientMessage, undefined>

interface ClientState {
  readonly args: DenseClientArguments
  /** Number of the last call. */
  calls: number
  /** The calls in flight, by number. They were made together. */
  readonly open: Map<number, DenseCall>
  giveUp: TimerId
}

/** How long a client waits for a reply after its request's deadline. */
export const replyMsMax = 10

/** Makes one call after the other, each at a random host. */
export const denseClient: Behaviour<ClientState, ClientMessage, DenseClientArguments, undefined> = {
  kind: 'dense-client',

  start(args, context) {
    context.after(args.pauseMs * context.random(), { kind: 'next' })
    return { args, calls: 0, open: new Map(), giveUp: 0 }
  },

  receive(state, message, context) {
    if (message.kind === 'next') begin(state, context)
    else if (message.kind === 'give-up') for (const number of [...state.open.keys()]) end(state, number, undefined, context)
    else end(state, context.correlation, message, context)
  },

  undelivered(state, _reason, context) {
    end(state, context.correlation, undefined, context)
  }
}

function begin(state: ClientState, context: ClientContext): void {
  const { isOver, nextCall, rivalShare, requestMs, patienceMs = requestMs + replyMsMax } = state.args
  if (isOver()) return
  const call = nextCall()
  if (call === undefined) return pause(state, context)
  const hosts = state.args.hosts()
  const thread = threadAddressOf(hosts[Math.floor(context.random() * hosts.length)]!, 'data-0')
  // A request that has been forwarded this often is decided where it arrives, as when hosts disagree on who is reachable.
  const hops = context.random() < rivalShare ? hopsMax : 0
  for (const each of [call, ...(call.others ?? [])]) {
    const request = each.request(context.replyRef<StoreReply>(++state.calls))
    context.send(refTo<CoordinatorMessage>(addressOf(thread, 'coordinator')), { ...request, hops }, requestMs)
    state.open.set(state.calls, each)
  }
  state.giveUp = context.after(patienceMs, { kind: 'give-up' })
}

function end(state: ClientState, number: number, reply: StoreReply | undefined, context: ClientContext): void {
  const call = state.open.get(number)
  if (call === undefined) return
  state.open.delete(number)
  call.ended(reply)
  if (state.open.size > 0) return
  context.cancel(state.giveUp)
  pause(state, context)
}

function pause(state: ClientState, context: ClientContext): void {
  context.after(2 * state.args.pauseMs * context.random(), { kind: 'next' })
}
