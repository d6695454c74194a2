import { preferenceOf, type RingView } from '../actors/ring/ring-view.ts'
import { type Key, keyText, partitionOf, positionOf, systemKeysEnd } from '../model/key.ts'
import { decodeSiblings, encodeSiblings } from '../model/siblings-codec.ts'
import { plainVersions } from '../model/value-coding.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'
import { siblingsText } from './store-check.ts'

/** A key whose replicas differ. */
export interface Disagreement {
  readonly key: Key
  readonly text: string
}

/**
 * Compares the owners' records of each key, directly on their disks.
 * @param views rings that name the owners, one for each datacenter
 * @param n replicas of a key
 * @returns keys whose owners differ
 */
export function disagreements(cluster: SimulatedCluster, views: readonly RingView[], n: number): Disagreement[] {
  const keys = new Map<Key, number>()
  for (const { disk } of cluster.machines) {
    for (const partition of disk.partitions()) {
      for (const key of disk.pairs(partition)?.keys() ?? []) if (key > systemKeysEnd) keys.set(key, partition)
    }
  }
  const found: Disagreement[] = []
  for (const [key, partition] of keys) {
    if (partitionOf(positionOf(key), views[0]!.partitions) !== partition) {
      found.push({ key, text: `${keyText(key)} is stored in partition ${partition}, where it does not belong` })
      continue
    }
    const owners = views.flatMap(view => preferenceOf(view.owners, partition, n).map(index => view.hosts[index]!.name))
    const gone = owners.find(name => cluster.machines.every(machine => machine.name !== name))
    if (gone !== undefined) {
      found.push({ key, text: `${gone} is an owner of ${keyText(key)}, but that machine does not exist` })
      continue
    }
    const records = owners.map(name => {
      const { disk } = cluster.machine(name)
      const bytes = disk.pairs(partition)?.get(key)
      return { name, bytes, isCorrupt: disk.isCorrupt(partition, key) }
    })
    const [first, ...others] = records
    if (first === undefined) continue
    const differs = others.some(other => !isSame(first.bytes, other.bytes))
    if (!differs && !records.some(record => record.isCorrupt)) continue
    const held = records.map(({ name, bytes, isCorrupt }) => {
      if (isCorrupt) return `${name} a corrupt record`
      return `${name} ${bytes === undefined ? 'nothing' : siblingsText(decodeSiblings(bytes))}`
    })
    found.push({ key, text: `the owners of ${keyText(key)} hold different things: ${held.join('; ')}` })
  }
  return found
}

/**
 * Whether a host still has users' records of a partition that it does not own.
 * @param views as in `disagreements`
 */
export function keepsStrays(cluster: SimulatedCluster, views: readonly RingView[], host: string): boolean {
  const { disk } = cluster.machine(host)
  const view = views.find(({ hosts }) => hosts.some(({ name }) => name === host))
  const self = view?.hosts.findIndex(({ name }) => name === host) ?? -1
  const isOwn = (partition: number): boolean =>
    view === undefined || preferenceOf(view.owners, partition, view.replicas).includes(self)
  const keys = (partition: number): Key[] => [...(disk.pairs(partition)?.keys() ?? [])]
  return [...disk.partitions()].some(partition => !isOwn(partition) && keys(partition).some(key => key > systemKeysEnd))
}

/** Records are canonical: equal siblings have equal bytes after decompression. */
function isSame(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  if (a === b) return true
  if (a === undefined || b === undefined) return false
  return Buffer.compare(a, b) === 0 || Buffer.compare(plainRecord(a), plainRecord(b)) === 0
}

function plainRecord(bytes: Uint8Array): Uint8Array {
  const { context, versions } = decodeSiblings(bytes)
  return encodeSiblings({ context, versions: plainVersions(versions) })
}
