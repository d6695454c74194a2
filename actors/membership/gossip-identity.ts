import { isOfRemovedDatacenter } from '../../model/membership/removal-barrier.ts'
import { isGone, withState } from '../../model/membership/membership.ts'
import { deadHeirsIn } from '../../model/moves/lost-hosts.ts'
import { isDismissed } from '../../model/moves/step/transitions.ts'
import type { RunPort } from '../ring/system-resources.ts'
import { commit, type GossipContext, type GossipState, type Outdated, selfOf } from './gossip-state.ts'
import { sendRows } from './gossip-sync.ts'

/*
 * How a host's identity ends. If the host lacks data that the others expect it to have, it takes a new uid and joins again in its
 * own place. If it is no longer a member, it shuts down.
 */

/**
 * A host that was only frozen or cut off is not held, so it has to check the rows itself. Call this before its threads get a ring:
 * they would vote on keys that they have never fetched.
 */
export function renewIfDeadHeir(state: GossipState, context: GossipContext): void {
  const { run: port } = context.resources
  if (port === undefined || state.cluster === undefined) return
  if (deadHeirsIn(state.members.members).has(state.uid))
    giveUpIdentity(state, port, { witness: undefined, isDeadHeir: true }, context)
}

export function giveUpIdentity(
  state: GossipState,
  port: RunPort,
  { witness, isDeadHeir }: Outdated,
  context: GossipContext
): void {
  // A new uid must not get a removed host back into the cluster.
  if (isGone(selfOf(state, context).state)) return
  context.log.warn(
    { uid: state.uid, witness: witness?.name },
    isDeadHeir
      ? 'this host was assigned new partitions while it was declared dead: it keeps its records, and rejoins under a new identity to copy the missing data'
      : 'the data directory is an old copy, since other hosts have seen this host start more recently: this host keeps its records, and rejoins under a new identity'
  )
  // The copy may date from a time when this host was alone. It must not take itself for the whole cluster.
  if (witness !== undefined && state.members.get(witness.uid) === undefined) state.members.set(witness)
  state.file.changed('nothing')
  commit(state)
  endRun(state)
  state.file.after('all', () => port.outdated(), 'outdated')
}

/** The host is about to stop or to start over, and takes no further part. */
export function endRun(state: GossipState): void {
  state.run.isOver = true
  state.run.held ??= state.cluster
  state.cluster = undefined
}

/** The members may remove a host while it rejoins under a new identity, and need not even know of that identity. */
export function stopIfFormerRemoved(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  const isRejoining = state.formerly !== 0 && state.isSettled && self.standing === 'joining' && !isGone(self.state)
  if (!isRejoining) return
  const { members } = state.members
  const former = state.members.get(state.formerly) ?? state.remembered?.members.find(({ uid }) => uid === state.formerly)
  if (isDismissed(self, state.formerly, members) || (former !== undefined && isOfRemovedDatacenter(former, members)))
    shareRemoval(state, context)
}

/**
 * The former identity of this host was removed before the new one had joined. Deletes may be purged without this host from then
 * on, so its records must never get back into the cluster.
 */
export function shareRemoval(state: GossipState, context: GossipContext): void {
  if (state.run.isOver) return
  const fields = { uid: state.uid, formerly: state.formerly }
  context.log.error(fields, 'this host was removed from the cluster: empty its data directory to let it join again')
  state.members.set(withState(selfOf(state, context), 'removed'))
  // Members that know of the new identity would wait for its join.
  if (state.cluster !== undefined)
    for (const other of state.members.members) if (!isGone(other.state)) sendRows(state, other.name, [state.uid], [], context)
  state.cluster ??= state.remembered?.cluster
  endRun(state)
  shutDown(state, context)
}

/** Saves that this host is gone, so that it cannot start again, and then ends it. */
export function shutDown(state: GossipState, context: GossipContext): void {
  if (!state.isEndCommitted) state.file.changed('nothing')
  state.isEndCommitted = true
  commit(state)
  const isHealed = selfOf(state, context).isHealed === true
  state.file.after('all', () => context.resources.left?.(isHealed), 'left')
}
