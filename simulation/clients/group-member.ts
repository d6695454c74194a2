import type { Refused } from '../../actors/coordinator/coordinator-protocol.ts'
import { type ChangesPulled, feedServerOf, type PullChanges } from '../../actors/feed/feed-protocol.ts'
import { refTo, threadAddressOf } from '../../bus/bus.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import type { GroupLedger } from '../checks/feed-ledger.ts'

export interface GroupMemberArguments {
  readonly bucket: string
  readonly hosts: () => readonly string[]
  /** After this time, the member stays. */
  readonly untilMs: number
  readonly ledger: GroupLedger
}

type MemberMessage = ChangesPulled | Refused | { readonly kind: 'pull' } | { readonly kind: 'give-up'; readonly request: number }
type MemberContext = Context<MemberMessage, undefined>

interface MemberState {
  readonly args: GroupMemberArguments
  /** Counts the consumers that this actor has played. */
  life: number
  since: string
  seen: number
  /** Failed requests of this consumer. Each moves it to the next host, so members often disagree on their host. */
  failures: number
  request: number
}

const waitMs = 1_000
const giveUpMs = 4_000
const retryMs = 200
/** Chance per reply that the consumer ends partway through it, and the longest time until the next one starts. */
const endChance = 0.1
const awayMsMax = 25_000

/** Consumers of a group, one after another. Each crashes or leaves in order, and the next one knows no position. */
export const groupMember: Behaviour<MemberState, MemberMessage, GroupMemberArguments, undefined> = {
  kind: 'group-member',

  start(args, context) {
    context.after(0, { kind: 'pull' })
    return { args, life: 0, since: '', seen: 0, failures: 0, request: 0 }
  },

  receive(state, message, context) {
    if (message.kind === 'pull') return pull(state, context)
    if ((message.kind === 'give-up' ? message.request : context.correlation) !== state.request) return
    if (message.kind !== 'changes-pulled') return fail(state, context)
    const { ledger, untilMs } = state.args
    const ends = context.now() < untilMs && context.random() < endChance
    const handled = ends ? Math.floor(context.random() * message.changes.length) : message.changes.length
    if (!ends || handled > 0) ledger.take(message, handled)
    state.since = message.position
    state.seen = message.number ?? 0
    if (!ends) return pull(state, context)
    if (context.random() < 0.5) pull(state, context, handled)
    Object.assign(state, { life: state.life + 1, since: '', seen: 0, failures: 0, request: state.request + 1 })
    context.after(Math.min(context.random() ** 2 * awayMsMax, untilMs - context.now()), { kind: 'pull' })
  },

  undelivered(state, _reason, context) {
    if (context.correlation === state.request) fail(state, context)
  }
}

function pull(state: MemberState, context: MemberContext, leavesAfter?: number): void {
  const { args, since, seen } = state
  const hosts = args.hosts()
  // Every other consumer begins at the next host, as if the group's host had been replaced.
  const host = hosts[((state.life >> 1) + state.failures) % hosts.length]!
  const replyTo = context.replyRef<ChangesPulled | Refused>(++state.request)
  const share = { group: 'g', member: `${context.host}-${state.life}`, seen, leavesAfter, startsFirst: true }
  const request: PullChanges = { kind: 'pull-changes', bucket: args.bucket, prefix: '', since, waitMs, share, replyTo }
  context.send(refTo<PullChanges>(feedServerOf(threadAddressOf(host, 'data-0'))), request, giveUpMs)
  context.after(giveUpMs, { kind: 'give-up', request: state.request })
}

function fail(state: MemberState, context: MemberContext): void {
  state.request++
  state.failures++
  context.after(retryMs, { kind: 'pull' })
}
