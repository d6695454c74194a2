import { type ChangesPulled, feedServerOf, type PullChanges } from '../../actors/feed/feed-protocol.ts'
import type { Refused } from '../../actors/coordinator/coordinator-protocol.ts'
import { type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import type { FeedLedger } from '../checks/feed-ledger.ts'

export interface FeedConsumerArguments {
  readonly bucket: string
  readonly hosts: () => readonly string[]
  readonly threads: number
  readonly ledger: FeedLedger
}

type ConsumerMessage =
  ChangesPulled | Refused | { readonly kind: 'pull' } | { readonly kind: 'give-up'; readonly request: number }

interface ConsumerState {
  readonly args: FeedConsumerArguments
  position: string
  host: string
  thread: number
  request: number
}

const waitMs = 1_000
const giveUpMs = 7_000
const retryMs = 200
/** Chance per reply that the consumer moves to another host, and that it crashes partway through the reply. */
const moveChance = 0.02
const crashChance = 0.02

/** Follows a bucket's feed, and switches to another host whenever the current one fails. */
export const feedConsumer: Behaviour<ConsumerState, ConsumerMessage, FeedConsumerArguments, undefined> = {
  kind: 'feed-consumer',

  start(args, context) {
    const state: ConsumerState = { args, position: 'first', host: '', thread: 0, request: 0 }
    move(state, context)
    pull(state, context)
    return state
  },

  receive(state, message, context) {
    if (message.kind === 'pull') return pull(state, context)
    if (message.kind === 'give-up') {
      if (message.request === state.request) fail(state, context)
      return
    }
    if (context.correlation !== state.request) return
    if (message.kind === 'refused') return fail(state, context)
    const { changes, position, positionWithin } = message
    const hasCrashed = changes.length > 1 && context.random() < crashChance
    const handled = hasCrashed ? Math.floor(context.random() * changes.length) : changes.length
    state.args.ledger.take(message, handled)
    if (!hasCrashed) state.position = position
    else if (handled > 0) state.position = positionWithin
    if (hasCrashed || context.random() < moveChance) move(state, context)
    pull(state, context)
  },

  undelivered(state, _reason, context) {
    if (context.correlation === state.request) fail(state, context)
  }
}

function pull(state: ConsumerState, context: Context<ConsumerMessage, undefined>): void {
  const to: Ref<PullChanges> = refTo(feedServerOf(threadAddressOf(state.host, `data-${state.thread}`)))
  const replyTo = context.replyRef<ChangesPulled | Refused>(++state.request)
  const { bucket } = state.args
  context.send<PullChanges>(to, { kind: 'pull-changes', bucket, prefix: '', since: state.position, waitMs, replyTo }, giveUpMs)
  context.after(giveUpMs, { kind: 'give-up', request: state.request })
}

function fail(state: ConsumerState, context: Context<ConsumerMessage, undefined>): void {
  state.request++
  // Try the hosts in turn, since some of them may be gone for good.
  const hosts = state.args.hosts()
  state.host = hosts[(hosts.indexOf(state.host) + 1) % hosts.length]!
  context.after(retryMs, { kind: 'pull' })
}

function move(state: ConsumerState, context: Context<ConsumerMessage, undefined>): void {
  const hosts = state.args.hosts()
  state.host = hosts[Math.floor(context.random() * hosts.length)]!
  state.thread = Math.floor(context.random() * state.args.threads)
}
