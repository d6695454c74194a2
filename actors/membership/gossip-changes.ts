import { postponementIn } from '../../model/moves/healing.ts'
import { movingAt, type Viewpoint } from '../../model/moves/readiness.ts'
import type { Change } from '../../model/moves/ring-change.ts'
import { type RingEvent, ringStep } from '../../model/moves/step/ring-step.ts'
import { hasVotes, highestN, replicaCountsIn, writeQuorumsIn } from '../ring/bucket-table.ts'
import { setRow, setSelf } from './gossip-rows.ts'
import { commit, type GossipContext, type GossipState, hasSettled, publishSoon, ringRowsOf } from './gossip-state.ts'

const counters = {
  regrouping: ['gossip_regroupings_total', 'Changes to the group of joining hosts that this host leads'],
  death: ['gossip_declared_dead_total', 'Members that an operator declared dead at this host']
} as const

/** Lets `ringStep` decide, and carries out what it returns. */
export function takeRingEvent(state: GossipState, event: RingEvent, context: GossipContext): void {
  const { clusterFile } = context.resources
  // A restart would forget the step. A later round takes it.
  if (event.kind === 'advance' && clusterFile.isDeferred === true) return
  const before = state.own
  const input = {
    own: before,
    nowMs: context.now(),
    replicaCounts: replicaCountsIn(state.table, state.cluster?.replicas ?? 0),
    writeQuorums: writeQuorumsIn(state.table),
    defaultWriteQuorum: context.resources.defaults.w,
    seating: state.cluster,
    isHealingPostponed: postponedMsOf(state) > 0,
    // A view that still waits for the file may open the reads again.
    isClosed: before.closing !== '' && state.published.closings === state.closings && hasSettled(state, before.closing, context),
    ...viewpointOf(state)
  }
  const { written, own, effects } = ringStep(input, event)
  if (own.promised !== before.promised) {
    if (event.kind === 'advance' && clusterFile.refusal?.() !== undefined) return
    state.file.changed(own.promised === undefined ? 'ring' : 'gossip')
  }
  state.own = own
  if (own.closing !== before.closing) state.closings++
  if (own.promised !== before.promised || own.closing !== before.closing) state.isViewStale = true
  if (own.copied !== before.copied || own.closing !== before.closing) publishSoon(state, context)
  for (const row of written) {
    if (row.uid === state.uid) setSelf(state, row, context)
    else setRow(state, row, undefined, context)
  }
  // That a host has left is announced first, and saved when another knows it: see `stateToSave`.
  if (written.length > 0 && event.kind !== 'handed-over') {
    // The rows and the promise go into one save, together with all that they rest on. No other host hears of them before.
    state.file.decided()
    if (state.isSettled) commit(state)
  }
  for (const effect of effects) {
    if (effect.kind === 'log') context.log[effect.level](effect.fields, effect.text)
    else context.metrics.counter(counters[effect.what][0], counters[effect.what][1]).add()
  }
}

function viewpointOf({ members, uid, dc, founds, table }: GossipState): Viewpoint {
  return { rows: members.members, uid, dc, founds, hasVotes: hasVotes(table) }
}

/** The ring change in progress, as this host sees it. */
export function movingIn(state: GossipState): Change | undefined {
  return movingAt(viewpointOf(state), state.own.promised)
}

/** The highest n of any bucket, which is the number of hosts that must remain. */
export function hostsNeeded({ cluster, table }: GossipState): number {
  return highestN(table, cluster?.replicas ?? 0)
}

/** What is left of an operator's postponement of healing. */
export function postponedMsOf(state: GossipState): number {
  const latest = postponementIn(ringRowsOf(state))
  const { id, passedMs } = state.healing.postponement
  return latest === undefined ? 0 : Math.max(0, latest.ms - (latest.id === id ? passedMs : 0))
}
