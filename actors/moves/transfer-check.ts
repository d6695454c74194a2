import { refTo, addressOf, type Ref, threadAddressOf } from '../../bus/bus.ts'
import type { Fault } from '../../model/fault.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import { messengerCorrelations, type MessengerTimer, ExchangeMessenger } from '../repair/exchange-messenger.ts'
import { type ExchangeReply, exchangeResponderName } from '../repair/exchange-protocol.ts'
import { ExchangeRun } from '../repair/exchange-run.ts'
import type { SystemResources } from '../ring/system-resources.ts'
import type { VnodeReply } from '../vnode/vnode-protocol.ts'
import type { BucketTable } from '../ring/bucket-table.ts'
import { hostNamed, type RingView } from '../ring/ring-view.ts'

export interface TransferCheckArguments {
  /** Unique for each check. */
  readonly id: string
  /** The future ring, see `arrivalOf`. */
  readonly arrival: string
  readonly view: RingView
  readonly table: BucketTable
  /** Uid of the host from which partitions were taken over. */
  readonly source: number
}

/** Handled by the transfer agent. */
export type TransferCheckReply =
  | { readonly kind: 'checking'; readonly id: string }
  /** The check has ended. `again`: some partitions could not be compared or repaired. */
  | { readonly kind: 'checked'; readonly id: string; readonly again: boolean; readonly pulled: number }

type CheckMessage = VnodeReply | ExchangeReply | MessengerTimer | { readonly kind: 'tell' }
type CheckContext = Context<CheckMessage, SystemResources>

interface CheckState {
  readonly args: TransferCheckArguments
  readonly messenger: ExchangeMessenger
  readonly run: ExchangeRun
}

/** A running check reports to the transfer agent at least this often. */
export const checkRenewMs = 2_000

/**
 * Compares the Merkle trees of all partitions that this host has taken over from another, before clients read them here.
 * Differences are repaired. A partition is thus handed over only if its roots are equal, or every differing key has been
 * handled.
 */
export const transferCheck: Behaviour<CheckState, CheckMessage, TransferCheckArguments, SystemResources> = {
  kind: 'transfer-check',

  start(args, context) {
    const { view, table, arrival, source } = args
    const self = hostNamed(view, context.host)
    const peer = view.hosts.find(host => host.uid === source)
    if (self === undefined || peer === undefined) throw new Error(`host ${source} is not in the view of this check`)
    const address = addressOf(threadAddressOf(peer.name, 'system'), exchangeResponderName)
    const messenger = new ExchangeMessenger(context, refTo(address), (again, why) => end(state, again, why, context))
    const run = new ExchangeRun(messenger, { view, table, self, peer, arrival })
    const state: CheckState = { args, messenger, run }
    reportRunning(state, context)
    run.begin()
    return state
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'tell':
        return reportRunning(state, context)
      case 'vnode-request-timeout':
      case 'ask-again':
      case 'go-on':
        return state.messenger.timer(message)
      default:
        return state.messenger.replied(message)
    }
  },

  undelivered(state, _reason, context) {
    if (context.correlation >= messengerCorrelations) state.messenger.replied(undefined)
  },

  summary: ({ args, run, messenger }) => ({ source: args.source, arrival: args.arrival, ...run.figures, bytes: messenger.bytes })
}

function reportRunning({ args }: CheckState, context: CheckContext): void {
  context.signal(agentOf(context), { kind: 'checking', id: args.id })
  context.after(checkRenewMs, { kind: 'tell' })
}

function end({ args, run, messenger }: CheckState, again: boolean, why: Fault | undefined, context: CheckContext): void {
  const { trees, differing, pulled, pushed, purged, failed } = run.figures
  const facts = {
    source: args.source,
    arrival: args.arrival,
    trees,
    differing,
    pulled,
    pushed,
    purged,
    failed,
    bytes: messenger.bytes
  }
  context.metrics.counter('transfer_checks_total', 'Comparisons with the hosts from which partitions were taken over').add()
  if (why !== undefined) context.log.info({ ...facts, code: why.code }, `repeating the check of a transfer: ${why.detail}`)
  else context.log.info(facts, 'compared the transferred partitions with their source')
  context.signal(agentOf(context), { kind: 'checked', id: args.id, again, pulled })
  context.exit('normal')
}

function agentOf(context: CheckContext): Ref<TransferCheckReply> {
  return refTo(addressOf(context.thread, 'transfer-agent'))
}
