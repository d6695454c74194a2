import type { ClientProcess } from '../programs/client-process.ts'
import type { ClusterActs } from './cluster-acts.ts'
import type { ConsumerWorld } from './consumer-world.ts'
import type { Follower } from './follower.ts'
import { inBatches, keysOf, type Writer } from './writer.ts'

export interface SnapshotParts {
  readonly acts: ClusterActs
  readonly operator: ClientProcess
  readonly writer: Writer
  readonly followers: readonly Follower[]
}

const undoneKeys = 30
/** Outlasts a handler that hangs. */
const catchUpMsMax = 90_000
/** Time for consumers to end, or to find their host and get its position. */
const restMs = 15_000
const awayChance = 0.25

/**
 * All hosts start from snapshots that lack changes which the consumers have. A group whose loops keep running has to get its gap
 * without help. So the operator resets the feeds only if there are others.
 */
export async function startFromSnapshots(
  world: ConsumerWorld,
  { acts, operator, writer, followers }: SnapshotParts
): Promise<void> {
  const { cluster } = world
  world.say('snapshots of all hosts')
  world.phase = 'steady'
  const snapshots = new Map(world.hosts.map(host => [host, cluster.backUp(host)]))
  const keys = keysOf('undone', undoneKeys)
  await inBatches(keys, key => writer.write(key, 'set'))
  const hasCaughtUp = ({ copy, processes }: Follower): boolean =>
    keys.every(key => copy.has(key)) && [...processes.values()].flat().every(({ end }) => end !== undefined)
  await world.until(() => followers.every(hasCaughtUp), catchUpMsMax)
  const areAway = operator.dice.next() < awayChance
  if (areAway) world.phase = 'away'
  await world.pause(restMs)
  await acts.putBack(snapshots)
  // A throw ends a loop, and the next one has no position.
  if (areAway || world.scenario.followers.some(({ isGroup, failsOnPoison }) => isGroup && failsOnPoison)) {
    world.say('all feeds are reset')
    await world.insist('reset of feeds', () => operator.store.admin('feeds-reset'))
  }
  await world.pause(restMs)
  world.phase = 'usual'
}
