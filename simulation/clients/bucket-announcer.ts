import type { CoordinatorMessage, PeekRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import type { BucketReply, GossipMessage } from '../../actors/membership/gossip-protocol.ts'
import type { PeekReply } from '../../actors/vnode/peek-protocol.ts'
import { addressOf, type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'
import { keyOfText } from '../../model/key.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'

export interface AnnouncerArguments {
  readonly bucket: string
  readonly hosts: readonly string[]
  readonly threads: number
  /** Called once every data thread knows that the bucket is consistent. */
  readonly onKnown: () => void
}

type AnnouncerMessage = PeekReply | BucketReply | { readonly kind: 'ask' }

interface AnnouncerState {
  readonly args: AnnouncerArguments
  /** Indexes of the data threads that have not yet confirmed that the bucket is consistent. */
  readonly untold: Set<number>
  rounds: number
}

const roundMs = 250

/** Makes a bucket consistent, and polls all data threads until they know about it, as `BucketAdmin` does. */
export const bucketAnnouncer: Behaviour<AnnouncerState, AnnouncerMessage, AnnouncerArguments, undefined> = {
  kind: 'bucket-announcer',

  start(args, context) {
    const state = {
      args,
      untold: new Set(Array.from({ length: args.hosts.length * args.threads }, (_, index) => index)),
      rounds: 0
    }
    ask(state, context)
    return state
  },

  receive(state, message, context) {
    if (message.kind === 'ask') return ask(state, context)
    if (message.kind !== 'refused' || message.fault.takesVotes !== true || !state.untold.delete(context.correlation)) return
    if (state.untold.size === 0) state.args.onKnown()
  }
}

function ask(state: AnnouncerState, context: Context<AnnouncerMessage, undefined>): void {
  const { bucket, hosts, threads } = state.args
  if (state.untold.size === 0) return
  context.after(roundMs, { kind: 'ask' })
  const host = hosts[state.rounds++ % hosts.length]!
  const agent: Ref<GossipMessage> = refTo(addressOf(threadAddressOf(host, 'system'), 'gossip-agent'))
  const ignoredReply = context.replyRef<BucketReply>(hosts.length * threads)
  if (state.rounds < 2 || state.rounds % 8 === 0)
    context.signal(agent, { kind: 'set-bucket', bucket, properties: { type: 'consistent' }, replyTo: ignoredReply })
  for (const index of state.untold) {
    const thread = threadAddressOf(hosts[Math.floor(index / threads)]!, `data-${index % threads}`)
    const to: Ref<CoordinatorMessage> = refTo(addressOf(thread, 'coordinator'))
    const replyTo = context.replyRef<PeekReply>(index)
    const peek: PeekRequest = {
      kind: 'peek',
      key: keyOfText(bucket, 'k'),
      options: {},
      slot: 0,
      isDigest: false,
      epoch: '',
      replyTo
    }
    context.send(to, peek, roundMs)
  }
}
