import type { Fault } from '../../../model/fault.ts'
import type { RingKeeperReply } from '../../membership/ring-keeper-protocol.ts'
import { hostsOfAll, isReachable } from '../../ring/ring-view.ts'
import { ExchangeMessenger, type MessengerMessage } from './exchange-messenger.ts'
import { ExchangeRun } from './exchange-run.ts'
import { partOfReturned } from './exchange-shares.ts'
import type { WorkFigures } from '../work/work-protocol.ts'
import { endWork, selfIn, workerBehaviour, type WorkerContext, type WorkerState } from '../work/worker.ts'

type AgentContext = WorkerContext<MessengerMessage>

interface AgentState extends WorkerState {
  /** Undefined until the ring is known. */
  messenger: ExchangeMessenger | undefined
  run: ExchangeRun | undefined
  /** Set if only some partitions are compared; an exchange of all of them follows soon. */
  isPart: boolean
}

/**
 * Worker for `exchange/HOST`: runs one exchange with that host, then stops. Idempotent: it only merges.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 4.7
 */
export const exchangeAgent = workerBehaviour<AgentState, MessengerMessage>({
  kind: 'exchange-agent',

  begin: state => ({ ...state, messenger: undefined, run: undefined, isPart: false }),

  figures,

  takeCluster(state, cluster, before, context) {
    if (before === undefined) begin(state, cluster, context)
  },

  receive: (state, message) => state.messenger?.receive(message),
  undelivered: state => state.messenger?.undelivered(),
  summary: state => ({ job: state.args.job, ...figures(state) })
})

function figures({ run, messenger }: AgentState): WorkFigures {
  const { trees = 0, differing = 0, pulled = 0, pushed = 0, purged = 0, failed = 0 } = run?.figures ?? {}
  return { trees, differing, repaired: pulled + pushed, pulled, pushed, purged, failed, bytes: messenger?.bytes ?? 0 }
}

/** The run uses the ring and the bucket properties known now. The peer refuses if its own differ. */
function begin(state: AgentState, { view, table }: RingKeeperReply, context: AgentContext): void {
  const self = selfIn(state, context)
  const peer = hostsOfAll(view).find(host => host.name === state.args.subject)
  if (self === undefined || peer === undefined || !isReachable(peer)) return endWork(state, figures(state), 'done', context)
  state.messenger = new ExchangeMessenger(context, peer, (again, why) => end(state, again, why, context))
  const part = state.args.afterReturn === true ? partOfReturned(view, self, peer) : undefined
  state.isPart = part !== undefined
  state.run = new ExchangeRun(state.messenger, { view, table, self, peer, part })
  state.run.begin()
}

function end(state: AgentState, again: boolean, why: Fault | undefined, context: AgentContext): void {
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
  endWork(state, ended, again ? 'again' : 'done', context, state.isPart && why === undefined)
}
