import { isDeepStrictEqual } from 'node:util'
import type { ClusterState } from '../../actors/membership/gossip-protocol.ts'
import { entryOf, replicaCountsOf } from '../../actors/ring/bucket-table.ts'
import { preferenceOf } from '../../actors/ring/ring-view.ts'
import { hostOf, threadOf } from '../../bus/bus.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../model/key.ts'
import { membersIn } from '../../model/ring/datacenter.ts'
import { changesOf, membershipEpoch } from '../../model/moves/ring-change.ts'
import { quorumOf } from '../../model/quorum.ts'
import { ringOf } from '../../model/ring/ring.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { Machine, MachineSnapshot, SimulatedCluster, StoreWrite } from '../cluster/simulated-cluster.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import { includes, recordOn } from './stored-record.ts'

/** Whether an old copy of a disk may have answered for the key at some time since `sinceMs`; default: ever. */
export type MayBeStale = (key: Key, sinceMs?: number) => boolean

/** What an old copy lacks of one key. */
interface Forgotten {
  /** Undefined if the record had been purged, and the copy brings it back. */
  readonly record: Uint8Array | undefined
  /** When the host had it again; infinite until then. */
  repairedMs: number
}

interface OldCopy {
  readonly machine: Machine
  readonly uid: number
  /** Whether it was made before or during a change of the ring. That concerns every key. */
  readonly hasOldRing: boolean
  /** Buckets of which it has other properties. That concerns all their keys. */
  readonly buckets: ReadonlySet<string>
  readonly keys: ReadonlyMap<Key, Forgotten>
  /** When its host took a new uid; infinite until then. */
  noticedMs: number
}

/**
 * Knows the keys for which a disk that was put back may give stale answers: see docs/failure-modes.md. That needs a copy which
 * serves unnoticed, and lacks something that a quorum could miss. An empty disk or a damaged record answers no read, and excuses none.
 */
export class OldCopies {
  /** Whether a host has used a ring although it had forgotten a change of it, or its promise to one. */
  hasServedOldRing = false
  readonly #cluster: SimulatedCluster
  readonly #copies: OldCopy[] = []

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
  }

  /** Call just before the snapshot replaces the machine's disk. */
  putBack(machine: Machine, snapshot: MachineSnapshot): void {
    const [now, then] = [machine.saved, snapshot.saved]
    const hasOldRing = now === undefined || then === undefined || !isSameRing(now, then)
    const buckets = new Set(hasOldRing ? [] : changedBuckets(now, then))
    const keys = hasOldRing ? new Map() : this.#forgotten(machine, now, snapshot)
    this.#copies.push({ machine, uid: snapshot.uid, hasOldRing, buckets, keys, noticedMs: Number.POSITIVE_INFINITY })
  }

  /** Call with each write to a store. */
  wrote({ machine, key, record }: StoreWrite): void {
    const nowMs = this.#cluster.clock.now()
    for (const copy of this.#copies) {
      if (copy.machine.uid !== copy.uid) copy.noticedMs = Math.min(copy.noticedMs, nowMs)
      const forgotten = copy.machine === machine ? copy.keys.get(key) : undefined
      if (forgotten === undefined || forgotten.repairedMs <= nowMs) continue
      if (forgotten.record === undefined ? record === undefined : includes(record, forgotten.record)) forgotten.repairedMs = nowMs
    }
  }

  readonly mayBeStale: MayBeStale = (key, sinceMs = 0) =>
    this.#copies.some(({ hasOldRing, buckets, keys, noticedMs }) => {
      if (noticedMs < sinceMs) return false
      return hasOldRing || buckets.has(bucketOf(key)) || (keys.get(key)?.repairedMs ?? -1) >= sinceMs
    }) && this.#cluster.hasServedOutdated

  /** Call with each message of the cluster. A host hands out its ring only once it takes its disk for current. */
  see({ to, message }: SeenMessage): void {
    if (message.kind !== 'ring' || !to.address.endsWith('.transfer-agent')) return
    const host = hostOf(threadOf(to.address))
    this.hasServedOldRing ||= this.#copies.some(
      ({ machine, uid, hasOldRing }) => hasOldRing && machine.name === host && machine.uid === uid
    )
  }

  #forgotten({ dc, disk }: Machine, saved: ClusterState, snapshot: MachineSnapshot): Map<Key, Forgotten> {
    const forgotten = new Map<Key, Forgotten>()
    const { machines } = this.#cluster
    const ring = ringOf(membersIn(saved.members, dc), saved.cluster)
    const lists = ring.owners.map(names => names.map(name => machines.findIndex(each => each.name === name)))
    for (const partition of disk.partitions()) {
      const [records, olds] = [disk.pairs(partition)!, snapshot.disk.pairs.get(partition)]
      for (const key of new Set([...records.keys(), ...(olds?.keys() ?? [])])) {
        const [record, old] = [records.get(key), olds?.get(key)]
        if (key <= systemKeysEnd || (record !== undefined && includes(old, record))) continue
        const [n = 0] = replicaCountsOf(entryOf(saved.table, bucketOf(key)), saved.cluster.replicas)
        const disks = preferenceOf(lists, partition, n).map(index => machines[index]!.disk)
        const holders = disks.filter(
          other => other !== disk && record !== undefined && outlasts(recordOn(other, key), record, old)
        )
        if (holders.length + quorumOf(disks.length) <= disks.length)
          forgotten.set(key, { record, repairedMs: Number.POSITIVE_INFINITY })
      }
    }
    return forgotten
  }
}

function isSameRing({ members: now }: ClusterState, { members: then }: ClusterState): boolean {
  return membershipEpoch(now) === membershipEpoch(then) && changesOf(now, true).length + changesOf(then, true).length === 0
}

function changedBuckets({ table: now }: ClusterState, { table: then }: ClusterState): string[] {
  return Object.keys({ ...now, ...then }).filter(
    bucket =>
      (now[bucket]?.resize ?? then[bucket]?.resize) !== undefined ||
      !isDeepStrictEqual(now[bucket]?.properties, then[bucket]?.properties)
  )
}

/** Whether a read that merges another owner's record with the old one misses nothing of `record`. A purge may take a tombstone. */
function outlasts(other: Uint8Array | undefined, record: Uint8Array, old: Uint8Array | undefined): boolean {
  if (!includes(other, record) || (old !== undefined && !includes(record, old))) return false
  return old === undefined || decodeSiblings(record).versions.every(({ tombstone }) => !tombstone)
}
