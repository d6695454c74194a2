import { ownersOf, type RingView } from '../../actors/ring/ring-view.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../model/key.ts'
import { encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../model/versions/version-vector.ts'
import type { Random } from '../../runtime/random.ts'
import type { StoredPair } from '../../storage/record-store.ts'
import type { Machine, SimulatedCluster } from '../cluster/simulated-cluster.ts'

/** Filler records make one partition large, and scans take time. */
export interface SlowScans {
  readonly partition: number
  /** How long a scan of the filler takes. */
  readonly scanMs: number
  /** Each owner lacks one of this many filler records, counted from the end. */
  readonly lacksOneOf: number
  /** When the workers of all exchanges are killed. */
  readonly killsMs: readonly number[]
}

/** Enough for an exchange to treat the partition as large. */
export const fillerPairs = 1_200
const scanMsMin = 22_000
const scanMsMax = 180_000
const killsMax = 4
/** No simulated host has this uid. */
const fillerVnode = vnodeIdOf(7, 1)

export function drawSlowScans(partitions: number, fromMs: number, untilMs: number, dice: Random): SlowScans {
  // Mostly short, since a run costs as much as its virtual time.
  const scanMs = Math.round(scanMsMin * (scanMsMax / scanMsMin) ** (dice.next() ** 3))
  return {
    partition: dice.below(partitions),
    scanMs,
    lacksOneOf: [10, 100, fillerPairs][dice.below(3)]!,
    killsMs: Array.from({ length: 1 + dice.below(killsMax) }, () => fromMs + dice.below(Math.ceil(untilMs - fromMs) + scanMs))
  }
}

/** Records that all lie in one partition, in the order of their keys. */
export function fillerOf(partition: number, partitions: number): readonly StoredPair[] {
  const pairs: StoredPair[] = []
  for (let counter = 1; pairs.length < fillerPairs; counter++) {
    const key = keyOfText('filler', `${counter}`.padStart(7, '0'))
    if (partitionOf(positionOf(key), partitions) !== partition) continue
    const value = Buffer.from(`filler-${counter}`)
    const version = { vnode: fillerVnode, counter, value, contentType: '', modifiedMs: 1, expiresMs: 0, tombstone: false }
    pairs.push({ key, record: encodeSiblings({ context: { vector: [fillerVnode, counter], cloud: [] }, versions: [version] }) })
  }
  return pairs
}

/**
 * Puts the filler on its owners' disks while their hosts are stopped. No host remembers those writes, so only a pass can find what an
 * owner lacks. Each record keeps two copies in a datacenter, since a run may destroy one.
 * @param views one for each datacenter
 */
export function placeFiller(cluster: SimulatedCluster, views: readonly RingView[], { partition, lacksOneOf }: SlowScans): void {
  for (const view of views) {
    const changes = fillerOf(partition, view.partitions).map(pair => ({ partition, ...pair }))
    const owners = machinesOf(cluster, view, partition)
    for (const [rank, { name, disk }] of owners.entries()) {
      cluster.stop(name)
      disk.write(changes.filter((_, at) => owners.length < 3 || (fillerPairs - 1 - at) % lacksOneOf !== rank))
      disk.flush()
      cluster.start(name)
    }
  }
}

/** The filler's keys that one of its owners lacks. */
export function missingFiller(cluster: SimulatedCluster, view: RingView, { partition }: SlowScans): readonly Key[] {
  const owners = machinesOf(cluster, view, partition)
  const keys = fillerOf(partition, view.partitions).map(({ key }) => key)
  return keys.filter(key => owners.some(({ disk }) => disk.pairs(partition)?.has(key) !== true))
}

/** Ends the workers of exchanges and the checks of transfers, without a word to those that wait for them. @returns their number */
export function killExchanges(cluster: SimulatedCluster): number {
  let killed = 0
  for (const host of cluster.machines.map(({ name }) => cluster.host(name))) {
    const system = host.threads.get('system')?.system
    if (system === undefined || host.isPaused) continue
    const workers = system.cells().filter(({ name }) => /^(exchange-h|bridge-|transfer-check-)/.test(name))
    for (const { name } of workers) system.stopChild('work', name)
    killed += workers.length
  }
  return killed
}

function machinesOf(cluster: SimulatedCluster, view: RingView, partition: number): readonly Machine[] {
  return ownersOf(view, partition, view.replicas).map(({ name }) => cluster.machine(name))
}
