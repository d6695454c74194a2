import { limits } from '../model/limits.ts'
import type { WorkKind } from '../model/repair/work-kinds.ts'
import type { ActorSpec, AnyBehaviour, ChildSpec, SupervisorSpec } from '../runtime/actor.ts'
import { coordinator, type CoordinatorArguments } from './coordinator/coordinator.ts'
import { clearer } from './repair/erasure/clearer.ts'
import { clearerName } from './repair/erasure/clearer-protocol.ts'
import { eraser } from './repair/erasure/eraser.ts'
import { exchangeAgent } from './repair/exchange/exchange-agent.ts'
import { exchangeResponderName } from './repair/exchange/exchange-protocol.ts'
import { exchangeResponder } from './repair/exchange/exchange-responder.ts'
import { floorAgent } from './repair/floors/floor-agent.ts'
import { floorAgentName } from './repair/floors/floor-agent-protocol.ts'
import { changeLister } from './feed/change-lister.ts'
import { changeListerName, feedServerName } from './feed/feed-protocol.ts'
import { feedServer } from './feed/feed-server.ts'
import { diskWatcher } from './membership/disk-watcher.ts'
import { gossipAgent } from './membership/gossip-agent.ts'
import { handoffAgent } from './repair/handoff/handoff-agent.ts'
import { pieceKeeper } from './moves/piece-keeper.ts'
import { pieceKeeperName } from './moves/piece-keeper-protocol.ts'
import { strayAgent } from './moves/stray-agent.ts'
import { recordRepairer } from './repair/scrub/record-repairer.ts'
import { ringKeeper } from './membership/ring-keeper.ts'
import { scrubAgent } from './repair/scrub/scrub-agent.ts'
import { userKeeper } from './membership/user-keeper.ts'
import { userKeeperName } from './membership/user-keeper-protocol.ts'
import { transferAgent } from './moves/transfer-agent.ts'
import { listServerName } from './vnode/list-protocol.ts'
import { listServer } from './vnode/list-server.ts'
import { rangeServerName } from './vnode/scans/range-protocol.ts'
import { rangeServer } from './vnode/scans/range-server.ts'
import { recounter, recounterName } from './vnode/scans/recounter.ts'
import { vnode } from './vnode/vnode.ts'
import { type WorkBehaviours, workKeeper, type WorkKeeperArguments } from './repair/work/work-keeper.ts'

/**
 * The supervision tree of a data thread; docs/architecture.md has a picture. Each child may depend on those before it.
 *
 * A vnode that fails is restarted alone, up to ten times in ten seconds. After that, all vnodes restart together with the
 * coordinator, which starts them.
 */
export function dataTree(door: ActorSpec | undefined, publisher?: ActorSpec): SupervisorSpec {
  const args: CoordinatorArguments = { vnodeSpec, door: publisher?.name }
  return {
    type: 'supervisor',
    name: 'data',
    strategy: 'rest-for-one',
    intensity: 5,
    periodMs: 30_000,
    children: [
      {
        type: 'supervisor',
        name: 'vnodes',
        strategy: 'one-for-one',
        intensity: 10,
        periodMs: 10_000,
        backoff: { baseMs: 1, maxMs: 1_000 },
        children: []
      },
      {
        type: 'actor',
        name: listServerName,
        behaviour: listServer,
        mailboxMax: limits.coordinatorMailboxMax,
        repliesMax: limits.coordinatorRepliesMax,
        shutdownMs: 1_000,
        suspension: { effect: 'other hosts wait for the replicas of its thread until fallbacks take over' }
      },
      // The coordinator must not run without it: watchers would not notice that they miss those writes.
      ...(publisher === undefined ? [] : [publisher]),
      {
        type: 'actor',
        name: 'coordinator',
        behaviour: coordinator,
        args,
        mailboxMax: limits.coordinatorMailboxMax,
        repliesMax: limits.coordinatorRepliesMax,
        suspension: { effect: 'requests for the keys of its thread wait or fail, and the host counts as not ready' }
      },
      ...(door === undefined ? [] : [door]),
      patientSupervisor('services', 'one-for-one', [
        { type: 'actor', name: 'record-repairer', behaviour: recordRepairer },
        { type: 'actor', name: changeListerName, behaviour: changeLister, mailboxMax: 16_384 },
        { type: 'actor', name: feedServerName, behaviour: feedServer, mailboxMax: 32_768 },
        { type: 'actor', name: 'eraser', behaviour: eraser },
        { type: 'actor', name: clearerName, behaviour: clearer, args: { publisher: publisher?.name }, mailboxMax: 32_768 },
        { type: 'actor', name: recounterName, behaviour: recounter },
        { type: 'actor', name: rangeServerName, behaviour: rangeServer },
        { type: 'actor', name: 'disk-watcher', behaviour: diskWatcher }
      ])
    ]
  }
}

/**
 * Supervises actors that gets and puts do not need. Giving up would stop those requests too, so it never does: with its backoff, a
 * child restarts at most 23 times in a period. The cluster's health names an actor that keeps crashing.
 */
function patientSupervisor(name: string, strategy: SupervisorSpec['strategy'], children: readonly ChildSpec[]): SupervisorSpec {
  const backoff = { baseMs: 10, maxMs: limits.serviceRestartMsMax }
  return { type: 'supervisor', name, strategy, intensity: 100, intensityPer: 'child', periodMs: 30_000, backoff, children }
}

/** The agent of each kind of work. A host adds the autoscaler if it is set up for one. */
export const workBehaviours: Readonly<Record<Exclude<WorkKind, 'scale'>, AnyBehaviour>> = {
  handoff: handoffAgent,
  exchange: exchangeAgent,
  scrub: scrubAgent,
  clear: strayAgent,
  bridge: exchangeAgent
}

/**
 * The supervision tree of the system thread.
 *
 * A worker that crashes is restarted under `work`. The work keeper revokes a worker's lease before `work` reaches its restart
 * limit. The keeper comes before `work` in the tree, so failing workers do not affect it.
 * @param more started after the others
 */
export function systemTree(behaviours: WorkBehaviours = workBehaviours, more: readonly ActorSpec[] = []): SupervisorSpec {
  const work: WorkKeeperArguments = { behaviours, supervisor: 'work' }
  return {
    type: 'supervisor',
    name: 'system',
    strategy: 'rest-for-one',
    intensity: 5,
    periodMs: 30_000,
    backoff: { baseMs: 10, maxMs: 2_000 },
    children: [
      {
        type: 'actor',
        name: 'ring-keeper',
        behaviour: ringKeeper,
        suspension: { effect: 'the threads of this host do not learn of changes of the ring' }
      },
      {
        type: 'actor',
        name: 'gossip-agent',
        behaviour: gossipAgent,
        suspension: { effect: 'the other hosts would consider this host down', isRefused: true }
      },
      patientSupervisor('services', 'one-for-one', [
        { type: 'actor', name: 'transfer-agent', behaviour: transferAgent },
        { type: 'actor', name: exchangeResponderName, behaviour: exchangeResponder },
        { type: 'actor', name: floorAgentName, behaviour: floorAgent },
        { type: 'actor', name: pieceKeeperName, behaviour: pieceKeeper },
        patientSupervisor('repair', 'rest-for-one', [
          { type: 'actor', name: 'work-keeper', behaviour: workKeeper, args: work },
          {
            type: 'supervisor',
            name: 'work',
            strategy: 'one-for-one',
            intensity: 100,
            periodMs: 10_000,
            backoff: { baseMs: 100, maxMs: 1_000 },
            children: []
          }
        ])
      ]),
      ...more
    ]
  }
}

/** Keeps the users of the cluster. Its crashes escalate, since a host without it would go on accepting revoked tokens. */
export const userKeeperSpec: ActorSpec = Object.freeze({
  type: 'actor',
  name: userKeeperName,
  behaviour: userKeeper,
  suspension: { effect: 'this host does not learn of changes of users, such as a revoked token', isRefused: true }
})

function vnodeSpec(partition: number): ActorSpec {
  return {
    type: 'actor',
    name: `vnode-${partition}`,
    behaviour: vnode,
    args: { partition },
    mailboxMax: 16_384,
    // A disk that hangs must not hold up the shutdown of hundreds of vnodes.
    shutdownMs: 1_000,
    suspension: { effect: `writes to partition ${partition} wait for this host until fallbacks take over` }
  }
}
