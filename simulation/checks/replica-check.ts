import { type BucketTable, entryOf, replicaCountsOf } from '../../actors/ring/bucket-table.ts'
import { ownersOf, type RingView } from '../../actors/ring/ring-view.ts'
import { bucketOf, type Key, keyText, partitionOf, positionOf, systemKeysEnd } from '../../model/key.ts'
import { decodeSiblings, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { plainVersions } from '../../model/versions/value-coding.ts'
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts'
import { siblingsText } from './store-check.ts'

/** A key whose replicas differ. */
export interface Disagreement {
  readonly key: Key
  readonly text: string
}

/**
 * Compares the owners' records of each key, directly on their disks.
 * @param views rings that name the owners, one for each datacenter
 * @param replicas the n of buckets that do not set it
 * @returns keys whose owners differ
 */
export function disagreements(cluster: SimulatedCluster, views: readonly RingView[], replicas: number): Disagreement[] {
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
    const n = nOf(cluster, key, replicas)
    const owners = views.flatMap(view => ownersOf(view, partition, n).map(({ name }) => name))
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
    found.push({ key, text: `the owners of ${keyText(key)} hold different records: ${held.join('; ')}` })
  }
  return found
}

/**
 * The users' keys that a host still has, but does not own.
 * @param views as in `disagreements`
 */
export function straysAt(cluster: SimulatedCluster, views: readonly RingView[], host: string): Key[] {
  const { disk } = cluster.machine(host)
  const view = views.find(({ hosts }) => hosts.some(({ name }) => name === host))
  if (view === undefined) return []
  const isOwn = (partition: number, key: Key): boolean =>
    ownersOf(view, partition, nOf(cluster, key, view.replicas)).some(({ name }) => name === host)
  return [...disk.partitions()].flatMap(partition =>
    [...(disk.pairs(partition)?.keys() ?? [])].filter(key => key > systemKeysEnd && !isOwn(partition, key))
  )
}

/** Buckets whose n is still changing, according to some host. */
export function resizingBuckets({ present }: SimulatedCluster): string[] {
  const entries = present.flatMap(({ saved }) => Object.entries(saved?.table ?? {}))
  return [...new Set(entries.flatMap(([bucket, { resize }]) => (resize === undefined ? [] : bucket)))]
}

function nOf({ present }: SimulatedCluster, key: Key, replicas: number): number {
  const table: BucketTable = present[0]?.saved?.table ?? {}
  return replicaCountsOf(entryOf(table, bucketOf(key)), replicas)[0]!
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

/** Compares each stored summary with the records on its disk. Partitions with damaged records are left out. */
export function wrongSummaries({ machines }: SimulatedCluster): string[] {
  return machines.flatMap(({ name, disk }) =>
    disk.partitions().flatMap(partition => {
      const counted = disk.counted(partition)
      const isWrong = counted.damaged === 0 && disk.summary(partition)?.agreesWith(counted) === false
      return isWrong ? `the summary of partition ${partition} at ${name} does not match its records` : []
    })
  )
}
