import { type Fault, fault } from '../../../model/fault.ts'
import type { Comparison } from '../../../model/repair/comparison.ts'
import type { RingKeeperReply } from '../../membership/ring-keeper-protocol.ts'
import { hostsOfAll, isReachable } from '../../ring/ring-view.ts'
import { ExchangeMessenger, type MessengerReply } from './exchange-messenger.ts'
import { ExchangeRun, termsOf } from './exchange-run.ts'
import { partOfReturned } from './exchange-shares.ts'
import { type ComparisonKept, type WorkFigures, workKeeperOf } from '../work/work-protocol.ts'
import { endWork, selfIn, workerBehaviour, type WorkerContext, type WorkerState } from '../work/worker.ts'

type AgentMessage = MessengerReply | ComparisonKept
type AgentContext = WorkerContext<AgentMessage>

interface AgentState extends WorkerState {
  /** What the work keeper has kept of earlier runs; undefined until it has answered. */
  kept: ComparisonKept | undefined
  /** Undefined until that and the ring are known. */
  messenger: ExchangeMessenger | undefined
  run: ExchangeRun | undefined
  /** Set if only some partitions are compared; an exchange of all of them follows soon. */
  isPart: boolean
}

/** Pause after records have crossed to another datacenter in vain. The senders notice sooner that it has room again. */
const fullBridgeRestMs = 60_000
const otherTerms = fault('unavailable', 'the ring, the n of a bucket or the other host has changed: starting over')

/**
 * Worker for `exchange/HOST`: takes one run of the exchange with that host, then stops. Idempotent: it only merges.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 4.7
 */
export const exchangeAgent = workerBehaviour<AgentState, AgentMessage>({
  kind: 'exchange-agent',

  begin(state, context) {
    const replyTo = context.replyRef<ComparisonKept>(0)
    context.signal(workKeeperOf(context.host), { kind: 'recall-comparison', job: state.args.job, replyTo })
    return { ...state, kept: undefined, messenger: undefined, run: undefined, isPart: false }
  },

  figures,

  takeCluster: (state, cluster, _, context) => follow(state, cluster, context),

  receive(state, message, context) {
    if (message.kind !== 'comparison-kept') return state.waiter.receive(message)
    state.kept = message
    if (state.cluster !== undefined) follow(state, state.cluster, context)
  },

  summary: state => ({ job: state.args.job, ...figures(state) })
})

function figures({ run, messenger }: AgentState): WorkFigures {
  const { trees = 0, differing = 0, pulled = 0, pushed = 0, purged = 0, failed = 0, abandoned = 0 } = run?.figures ?? {}
  return { trees, differing, repaired: pulled + pushed, pulled, pushed, purged, failed, abandoned, bytes: messenger?.bytes ?? 0 }
}

/** Begins the run with the ring and the bucket properties known now, and ends it if they change. */
function follow(state: AgentState, { view, table }: RingKeeperReply, context: AgentContext): void {
  if (state.kept === undefined) return
  const self = selfIn(state, context)
  const peer = hostsOfAll(view).find(host => host.name === state.args.subject)
  if (state.run !== undefined) {
    if (peer === undefined || termsOf(view, table, peer) !== state.run.terms) state.messenger?.task.abandon(otherTerms)
    return
  }
  if (self === undefined || peer === undefined || !isReachable(peer)) return endWork(state, figures(state), 'again', context)
  const part = state.args.afterReturn === true ? partOfReturned(view, self, peer) : undefined
  state.isPart = part !== undefined
  state.messenger = new ExchangeMessenger(state.waiter, context, self, peer)
  const kept = state.kept.comparison
  const run = new ExchangeRun(state.messenger, { view, table, part, kept, keep: comparison => keep(state, comparison, context) })
  state.run = run
  state.messenger.task.run(run.steps(), why => end(state, run, why, context))
}

function keep({ args: { job, fence } }: AgentState, comparison: Comparison, context: AgentContext): void {
  context.signal(workKeeperOf(context.host), { kind: 'keep-comparison', job, fence, comparison })
}

function end(state: AgentState, run: ExchangeRun, why: Fault | undefined, context: AgentContext): void {
  const { args } = state
  const ended = figures(state)
  const { pulled = 0, pushed = 0, failed = 0 } = ended
  const { metrics } = context
  metrics.counter('exchange_rounds_total', 'Exchanges that this host led').add()
  const keys = 'Records merged by exchanges: here (in) or at the other host (out)'
  metrics.counter('exchange_keys_repaired_total', keys, { direction: 'in' }).add(pulled)
  metrics.counter('exchange_keys_repaired_total', keys, { direction: 'out' }).add(pushed)
  metrics.counter('exchange_keys_failed_total', 'Records that an exchange could not merge').add(failed)
  const facts = { job: args.job, fence: args.fence, ...ended }
  if (why !== undefined) {
    // Nothing is wrong if the peer does not know the new ring yet or is busy: a later run retries.
    const isTransient = why.code === 'unavailable' || why.code === 'overloaded'
    context.log[isTransient ? 'info' : 'warn']({ ...facts, code: why.code }, `the exchange ended early: ${why.detail}`)
  } else if (pulled + pushed + failed > 0) context.log.info(facts, 'the exchange repaired replicas')
  keep(state, run.comparison, context)
  const { self, peer } = state.messenger!.hosts
  const restMs = run.hasMetFullDisk && self.dc !== peer.dc ? fullBridgeRestMs : undefined
  endWork(state, ended, run.isIncomplete ? 'again' : 'done', context, state.isPart && !run.isPaused, restMs)
}
