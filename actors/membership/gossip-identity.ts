import { isGone } from '../../model/membership/membership.ts'
import { deadHeirsIn } from '../../model/moves/lost-hosts.ts'
import type { RunPort } from '../ring/system-resources.ts'
import { commit, type GossipContext, type GossipState, type Outdated, selfOf } from './gossip-state.ts'

/* A host that lacks data which the others expect it to have gives up its uid, and joins again in its own place. */

/**
 * A host that was only frozen or cut off is not held, so it has to check the rows itself. Call this before its threads get a ring:
 * they would vote on keys that they have never fetched.
 */
export function renewIfDeadHeir(state: GossipState, context: GossipContext): void {
  const { run: port } = context.resources
  if (port === undefined || state.cluster === undefined || isGone(selfOf(state, context).state)) return
  if (deadHeirsIn(state.members.members).has(state.uid))
    giveUpIdentity(state, port, { witness: undefined, isDeadHeir: true }, context)
}

export function giveUpIdentity(
  state: GossipState,
  port: RunPort,
  { witness, isDeadHeir }: Outdated,
  context: GossipContext
): void {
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
