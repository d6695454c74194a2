import { refTo } from '../../../bus/bus.ts'
import { limits } from '../../../model/limits.ts'
import { owedTagOf } from '../../../model/repair/owed.ts'
import type { CoordinatorMessage } from '../../coordinator/coordinator-protocol.ts'
import type { AdoptReply, OwedListed } from '../../coordinator/datacenters/adopt-protocol.ts'
import { coordinatorAddressOf, type DatacenterView, type HostView, isReachableDirectly } from '../../ring/ring-view.ts'
import type { OwedFailed, OwedPair, OwedReply } from '../../vnode/repair/owed-protocol.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'
import { attemptMs, type Delivery, type DeliveryTerms } from './deliveries.ts'
import { KeptWrites, keptWritesEvents } from './kept-writes.ts'
import type { WorkFigures } from '../work/work-protocol.ts'
import { endWork, type Outcome, selfIn, tellOwn, workerBehaviour, type WorkerContext, type WorkerState } from '../work/worker.ts'

type AgentMessage = OwedListed | AdoptReply | VnodeReply
type AgentContext = WorkerContext<AgentMessage>

interface AgentState extends WorkerState {
  readonly tag: number
  /** Set if the datacenter was removed: the writes owed to it are dropped. */
  isDropping: boolean
  readonly kept: KeptWrites<AgentMessage, Delivery>
  damaged: number
  dropped: number
  /** Counts the writes queued so far, so that the other datacenter's hosts take turns receiving them. */
  turn: number
}

const work = 'replication'
const pagePairs = 128
/** Writes younger than this are skipped: the coordinator has just sent them. */
const youngMs = 1_000
/**
 * How long to wait before dropping the writes owed to a removed datacenter. It may have been founded again, and a host that has
 * just come back may learn of the removal first.
 */
const dropAfterMs = 30_000

/**
 * Worker for `replicate/DC`: sends another datacenter the writes that this host has noted as missing there, page by page. A note
 * is erased once a quorum there has flushed the write. Idempotent: writes are only merged. If the datacenter was removed, the
 * notes are dropped.
 * @see docs/decisions/0025-datacenters.md
 */
export const replicationAgent = workerBehaviour<AgentState, AgentMessage>({
  kind: 'replication-agent',

  begin(state) {
    return {
      ...state,
      tag: owedTagOf(state.args.subject),
      isDropping: false,
      kept: new KeptWrites(toDatacenter(), state.startedMs),
      damaged: 0,
      dropped: 0,
      turn: 0
    }
  },

  figures,

  takeCluster(state, { view }, before, context) {
    const self = selfIn(state, context)
    const isDropping = view.gone?.includes(state.args.subject) === true
    if (self === undefined || (datacenterOf(state) === undefined && !isDropping)) return end(state, 'done', context)
    // The datacenter was removed or founded again in the meantime.
    if (before !== undefined && isDropping !== state.isDropping) return end(state, 'again', context)
    if (before !== undefined) return
    state.isDropping = isDropping
    state.kept.list<OwedListed>(self, replyTo => ({ kind: 'list-owed', replyTo }), context)
  },

  receive(state, message, context) {
    const { kept, tag } = state
    switch (message.kind) {
      case 'owed-listed': {
        const ofDatacenter = message.owed.filter(owed => owed.tag === tag)
        kept.listed(
          ofDatacenter.map(({ partition }) => partition),
          context
        )
        return proceed(state, context)
      }
      case 'owed':
        return takePage(state, message, context)
      case 'adopted': {
        const delivery = kept.deliveries.arrived(context)
        if (delivery === undefined) return
        const { key, digest, partition } = delivery
        tellOwn(state, partition, { kind: 'owed-delivered', tag, key, digest }, context)
        return proceed(state, context)
      }
      case 'not-adopted':
        kept.deliveries.refused(message.fault.code === 'overloaded', context)
        return proceed(state, context)
      case 'failed':
        return kept.isPage(context) ? end(state, 'again', context) : undefined
      default:
    }
  },

  ...keptWritesEvents<AgentState, AgentMessage, Delivery>(proceed),

  summary: state => ({ datacenter: state.args.subject, ...figures(state), ...state.kept.figures })
})

/** Hands records to the coordinators of another datacenter, which store them on a quorum of the owners there. */
function toDatacenter(): DeliveryTerms<Delivery> {
  return {
    inFlightMax: limits.replicationInFlightMax,
    bytesPerSecond: limits.replicationBytesPerSecond,
    bytesOf: ({ siblings }) => siblings.length,
    send({ partition, key, siblings }, host, correlation, context) {
      const replyTo = context.replyRef<AdoptReply>(correlation)
      context.send(
        refTo<CoordinatorMessage>(coordinatorAddressOf(host, partition)),
        { kind: 'adopt', key, siblings, work, replyTo },
        attemptMs
      )
    }
  }
}

function figures({ kept, damaged, dropped }: AgentState): WorkFigures {
  const { delivered, bytes, failed } = kept.deliveries.figures
  return { keys: delivered, bytes, failed, damaged, dropped }
}

function end(state: AgentState, outcome: Outcome, context: AgentContext): void {
  const { dropped: keys, args } = state
  if (keys > 0) context.log.warn({ dc: args.subject, keys }, 'dropped the writes owed to a removed datacenter')
  endWork(state, figures(state), outcome, context)
}

function datacenterOf({ cluster, args }: AgentState): DatacenterView | undefined {
  return cluster?.view.others?.find(({ dc }) => dc === args.subject)
}

/** @param outcome set if the work has to end in any case */
function proceed(state: AgentState, context: AgentContext, outcome?: Outcome): void {
  const { kept, tag, isDropping } = state
  const isEarly = context.now() - state.startedMs < dropAfterMs
  if (outcome === undefined && isDropping && isEarly && kept.figures.partitions > 0) return
  const ended =
    outcome ??
    kept.proceed<OwedReply | OwedFailed>(
      (after, replyTo) => ({ kind: 'owed-page', tag, after, pairsMax: pagePairs, keysOnly: isDropping, work, replyTo }),
      selfIn(state, context),
      context
    )
  if (ended !== undefined) end(state, ended, context)
}

function takePage(state: AgentState, page: OwedReply, context: AgentContext): void {
  const { kept } = state
  if (!kept.isPage(context)) return
  const partition = kept.took(page.next)
  state.damaged += page.damaged
  const nowMs = context.wallMs()
  for (const pair of page.pairs) {
    // If the clock was set back, the write is not skipped.
    if (pair.sinceMs > nowMs - youngMs && pair.sinceMs <= nowMs) continue
    if (state.isDropping) drop(state, partition, pair, context)
    else queueDelivery(state, partition, pair)
  }
  proceed(state, context)
}

function drop(state: AgentState, partition: number, { key, digest }: OwedPair, context: AgentContext): void {
  state.dropped++
  tellOwn(state, partition, { kind: 'owed-delivered', tag: state.tag, key, digest, isDropped: true }, context)
}

function queueDelivery(state: AgentState, partition: number, { key, digest, siblings }: OwedPair): void {
  const host = hostFor(datacenterOf(state), partition, state.turn++)
  if (host === undefined) state.kept.deliveries.skipped()
  else state.kept.deliveries.add({ partition, key, siblings, digest, left: [host] })
}

function hostFor(other: DatacenterView | undefined, partition: number, turn: number): HostView | undefined {
  const owners = (other?.owners[partition] ?? []).flatMap(index => other?.hosts[index] ?? [])
  const reachable = owners.filter(isReachableDirectly)
  return reachable[turn % Math.max(1, reachable.length)]
}
