import { bucketOf, type Key } from '../../../model/key.ts'
import { quorumOf } from '../../../model/quorum.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import type { HintsListed } from '../../coordinator/coordinator-protocol.ts'
import type { RingKeeperReply } from '../../membership/ring-keeper-protocol.ts'
import { propertiesOf } from '../../ring/bucket-table.ts'
import { type HostView, isReachableDirectly, preferenceOf } from '../../ring/ring-view.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'
import { isDeclined } from '../../vnode/writes/declined-values.ts'
import { toVnodes, type VnodeDelivery } from './deliveries.ts'
import { KeptWrites, keptWritesEvents } from './kept-writes.ts'
import type { WorkFigures } from '../work/work-protocol.ts'
import { endWork, type Outcome, selfIn, tellOwn, workerBehaviour, type WorkerContext, type WorkerState } from '../work/worker.ts'

type HandoffMessage = HintsListed | VnodeReply
type HandoffContext = WorkerContext<HandoffMessage>

interface HandoffState extends WorkerState {
  /** Uid of the host that the hints are for; −1 until the cluster is known. */
  target: number
  readonly kept: KeptWrites<HandoffMessage, VnodeDelivery>
}

const pagePairs = 256

/**
 * Worker for `handoff/HOST`: delivers the hints that this host keeps for another. It reads them page by page from its own
 * vnodes, sends them to the target's, and erases those that were stored. If the target is gone or no longer owns a key, the hint
 * goes to the key's present owners. Idempotent: hints are only merged.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 4.6
 */
export const handoffAgent = workerBehaviour<HandoffState, HandoffMessage>({
  kind: 'handoff-agent',

  begin: state => ({ ...state, target: -1, kept: new KeptWrites(toVnodes('handoff'), state.startedMs) }),

  figures,

  takeCluster(state, { view }, before, context) {
    const host = view.hosts.find(({ name }) => name === state.args.subject)
    if (host !== undefined && (!isReachableDirectly(host) || (before !== undefined && host.uid !== state.target)))
      return end(state, 'again', context)
    if (before !== undefined) return
    state.target = host?.uid ?? Number.parseInt(state.args.subject, 16)
    const self = selfIn(state, context)
    if (self === undefined || !Number.isInteger(state.target)) return end(state, 'done', context)
    state.kept.list<HintsListed>(self, replyTo => ({ kind: 'list-hints', replyTo }), context)
  },

  receive(state, message, context) {
    const { kept, target } = state
    switch (message.kind) {
      case 'hints-listed': {
        const ofTarget = message.hints.filter(hint => hint.target === target)
        kept.listed(
          ofTarget.map(({ partition }) => partition),
          context
        )
        return proceed(state, context)
      }
      case 'hints':
        return takePage(state, message, context)
      // `obsolete`: the hint arrived there earlier, and has been deleted and purged since.
      case 'stored':
      case 'obsolete': {
        const delivery = kept.deliveries.arrived(context)
        if (delivery === undefined) return
        const { key, digest, partition } = delivery
        tellOwn(state, partition, { kind: 'hint-delivered', target, key, digest }, context)
        return proceed(state, context)
      }
      case 'failed':
        if (kept.isPage(context)) return end(state, 'again', context)
        if (isDeclined(message.fault)) kept.deliveries.declined((hint, host) => toOtherOwners(state, hint, host), context)
        else kept.deliveries.refused(message.fault.code === 'overloaded', context)
        return proceed(state, context)
      default:
    }
  },

  ...keptWritesEvents<HandoffState, HandoffMessage, VnodeDelivery>(proceed),

  summary: state => ({ subject: state.args.subject, ...figures(state), ...state.kept.figures })
})

function figures({ kept }: HandoffState): WorkFigures {
  const { delivered, bytes, failed } = kept.deliveries.figures
  return { hints: delivered, bytes, failed }
}

function end(state: HandoffState, outcome: Outcome, context: HandoffContext): void {
  endWork(state, figures(state), outcome, context)
}

/** @param outcome set if the work has to end in any case */
function proceed(state: HandoffState, context: HandoffContext, outcome?: Outcome): void {
  const { kept, target } = state
  const ended =
    outcome ??
    kept.proceed<VnodeReply>(
      (after, replyTo) => ({ kind: 'hints-page', target, after, pairsMax: pagePairs, work: 'handoff', replyTo }),
      selfIn(state, context),
      context
    )
  if (ended !== undefined) end(state, ended, context)
}

function takePage(state: HandoffState, page: Extract<VnodeReply, { kind: 'hints' }>, context: HandoffContext): void {
  const { cluster, kept } = state
  if (cluster === undefined || !kept.isPage(context)) return
  const partition = kept.took(page.next)
  for (const { key, siblings } of page.pairs) {
    const left = recipientsOf(cluster, state.target, partition, key)
    const { resolver } = propertiesOf(cluster.table, bucketOf(key), cluster.defaults)
    if (left.length === 0) kept.deliveries.skipped()
    else kept.deliveries.add({ partition, key, siblings, digest: digestOf(siblings), resolver, left })
  }
  proceed(state, context)
}

/**
 * The hosts that must get a hint. That is the target, if it owns the key or will own it. If it is about to leave, the hosts that
 * gain the key are included, because they may already have read the partition from it. If it does not own the key, the present
 * owners get the hint. Empty if one of these hosts cannot be reached.
 */
function recipientsOf({ view, table, defaults }: RingKeeperReply, target: number, partition: number, key: Key): HostView[] {
  const { n } = propertiesOf(table, bucketOf(key), defaults)
  const owners = preferenceOf(view.owners, partition, n)
  const future = view.future.length === 0 ? owners : preferenceOf(view.future, partition, n)
  const index = view.hosts.findIndex(({ uid }) => uid === target)
  const gainers = future.filter(each => !owners.includes(each))
  const isOwner = owners.includes(index)
  const indices = future.includes(index) ? [index] : isOwner ? [index, ...gainers] : owners
  const hosts = indices.flatMap(each => view.hosts[each] ?? [])
  return hosts.every(isReachableDirectly) ? hosts : []
}

/**
 * A hint holds up the erasure of expired values, which may be just what its target needs to get room. So the other owners take it
 * instead, if they are a quorum. An exchange brings it to the target later.
 * @param full the host that has declined the hint
 */
function toOtherOwners({ cluster, target }: HandoffState, hint: VnodeDelivery, full: HostView): VnodeDelivery | undefined {
  if (cluster === undefined || full.uid !== target) return undefined
  const { view, table, defaults } = cluster
  const { n, smaller } = propertiesOf(table, bucketOf(hint.key), defaults)
  const owners = preferenceOf(view.owners, hint.partition, n)
  const future = view.future.length === 0 ? [] : preferenceOf(view.future, hint.partition, n)
  const left = [...new Set([...owners, ...future])].map(index => view.hosts[index]!).filter(({ uid }) => uid !== target)
  const isQuorum = smaller === undefined && owners.length - 1 >= quorumOf(owners.length)
  return isQuorum && left.every(isReachableDirectly) ? { ...hint, left } : undefined
}
