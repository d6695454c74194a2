import type { BucketReply, GossipMessage } from '../../../actors/membership/gossip-protocol.ts'
import { wireCodecs } from '../../../actors/wire.ts'
import { refTo, addressOf, hostOf, type Ref, threadAddressOf } from '../../../bus/bus.ts'
import { codecRegistry, Writer } from '../../../bus/codec.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { keyOfText, type Key, partitionOf, positionOf, systemKeysEnd } from '../../../model/key.ts'
import { digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { Member } from '../../../model/membership/membership.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { type ObserverArguments, ringObserver, type RingViews } from '../../../simulation/cluster/ring-observer.ts'
import { type Machine, type SimulationOptions, SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { rootTree } from './root-tree.ts'

/** A record with one write by the vnode of `uid` in epoch 900. */
export function recordOf(uid: number, counter: number, bytes = 100): Uint8Array {
  const vnode = vnodeIdOf(uid, 900)
  const value = Buffer.alloc(bytes, counter % 251)
  return encodeSiblings({
    context: { vector: [vnode, counter], cloud: [] },
    versions: [{ vnode, counter, value, contentType: '', modifiedMs: counter, expiresMs: 0, tombstone: false }]
  })
}

export const keyAt = (index: number): Key => keyOfText('b', `key-${index}`)

/** Puts a record on a machine's disk without its host; undefined removes the record. */
export function place(machine: Machine, key: Key, record: Uint8Array | undefined, partitions: number): void {
  machine.disk.write([{ partition: partitionOf(positionOf(key), partitions), key, record }])
  machine.disk.flush()
}

/** A cluster whose hosts have joined and then stopped, so that a test can prepare their disks. */
export function stoppedCluster(options: SimulationOptions): SimulatedCluster {
  const cluster = new SimulatedCluster(options)
  startAll(cluster)
  const { machines } = cluster
  const areAllUp = () =>
    machines.every(
      ({ saved }) => saved?.members.length === machines.length && saved.members.every(({ standing }) => standing === 'up')
    )
  if (!cluster.simulation.runUntil(areAllUp, 120_000, 500)) throw new Error('the hosts have not found each other')
  cluster.clock.run(cluster.clock.now() + 2_000)
  for (const { name } of machines) cluster.kill(name, false)
  return cluster
}

export function startAll(cluster: SimulatedCluster): void {
  for (const { name } of cluster.machines) cluster.start(name)
}

/** The row of a machine's host, as the host saved it itself. */
export function rowOf({ saved, uid }: Machine): Member | undefined {
  return saved?.members.find(member => member.uid === uid)
}

/** User keys on a machine's disk, with the digests of their records. */
export function contentsOf(machine: Machine): Map<Key, number> {
  const contents = new Map<Key, number>()
  for (const partition of machine.disk.partitions()) {
    for (const [key, record] of machine.disk.pairs(partition) ?? []) if (key > systemKeysEnd) contents.set(key, digestOf(record))
  }
  return contents
}

export function areEqual([first, ...others]: readonly Machine[]): boolean {
  return others.every(other => hasAllOf(other, first!) && hasAllOf(first!, other))
}

function hasAllOf(machine: Machine, { disk }: Machine): boolean {
  for (const partition of disk.partitions()) {
    const found = machine.disk.pairs(partition)
    for (const [key, record] of disk.pairs(partition) ?? []) {
      if (key <= systemKeysEnd) continue
      const other = found?.get(key)
      if (other === undefined || (other !== record && digestOf(other) !== digestOf(record))) return false
    }
  }
  return true
}

/** Sum of a counter over all running threads. */
export function sumOf(cluster: SimulatedCluster, name: string): number {
  let sum = 0
  for (const machine of cluster.machines) {
    for (const { metrics } of cluster.host(machine.name).threads.values()) {
      for (const each of metrics.snapshot()) if (each.name === name) for (const { value } of each.series) sum += value
    }
  }
  return sum
}

/** Counts what exchanges send between hosts from now on: messages, and bytes as encoded, with addresses. */
export function exchangeTraffic(cluster: SimulatedCluster): { bytes: number; messages: number } {
  const traffic = { bytes: 0, messages: 0 }
  const codec = codecRegistry(wireCodecs)
  const writer = new Writer()
  cluster.simulation.watch(({ from, to, message, isArrival }) => {
    if (isArrival || from === undefined || hostOf(from) === hostOf(to.address)) return
    if (!`${from} ${to.address}`.includes('.exchange-')) return
    writer.clear()
    codec.write(message, writer)
    traffic.bytes += writer.position + to.address.length + (message.replyTo?.address.length ?? 0) + 32
    traffic.messages++
  })
  return traffic
}

/** The ring according to each host, kept up to date from now on. */
export function watchRing(cluster: SimulatedCluster): RingViews {
  const views: RingViews = new Map()
  const args: ObserverArguments = { hosts: () => cluster.machines.map(({ name }) => name), views }
  cluster.client('observer', undefined).start(rootTree({ type: 'actor', name: 'observer', behaviour: ringObserver, args }))
  return views
}

/** Sets a bucket's properties through the first host. */
export function setBucket(cluster: SimulatedCluster, bucket: string, properties: Partial<BucketProperties>): void {
  const system = cluster.client('operator', undefined)
  const to: Ref<GossipMessage> = refTo(addressOf(threadAddressOf(cluster.machines[0]!.name, 'system'), 'gossip-agent'))
  const replyTo: Ref<BucketReply> = refTo(addressOf(system.thread, 'nobody'))
  system.send(to, { kind: 'set-bucket', bucket, properties, replyTo })
}

export function crashesOf(cluster: SimulatedCluster): readonly string[] {
  return cluster.crashes.map(({ actor, error, stack }) => `${actor}: ${error} ${stack}`)
}
