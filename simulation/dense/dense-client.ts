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
  /** Number of the call in flight, or of the last one. */
  calls: number
  open: { readonly call: DenseCall; readonly giveUp: TimerId } | undefined
}

/** How long a client waits for a reply after its request's deadline. */
export const replyMsMax = 10

/** Makes one call after the other, each at a random host. */
export const denseClient: Behaviour<ClientState, ClientMessage, DenseClientArguments, undefined> = {
  kind: 'dense-client',

  start(args, context) {
    context.after(args.pauseMs * context.random(), { kind: 'next' })
    return { args, calls: 0, open: undefined }
  },

  receive(state, message, context) {
    if (message.kind === 'next') begin(state, context)
    else if (message.kind === 'give-up') end(state, undefined, context)
    else if (context.correlation === state.calls) end(state, message, context)
  },

  undelivered(state, _reason, context) {
    if (context.correlation === state.calls) end(state, undefined, context)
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
  const request = call.request(context.replyRef<StoreReply>(++state.calls))
  context.send(refTo<CoordinatorMessage>(addressOf(thread, 'coordinator')), { ...request, hops }, requestMs)
  state.open = { call, giveUp: context.after(patienceMs, { kind: 'give-up' }) }
}

function end(state: ClientState, reply: StoreReply | undefined, context: ClientContext): void {
  const { open } = state
  if (open === undefined) return
  state.open = undefined
  context.cancel(open.giveUp)
  open.call.ended(reply)
  pause(state, context)
}

function pause(state: ClientState, context: ClientContext): void {
  context.after(2 * state.args.pauseMs * context.random(), { kind: 'next' })
}
