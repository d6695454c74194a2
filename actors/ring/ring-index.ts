import { refTo, addressOf, type Ref, threadAddressOf } from '../../bus/bus.ts'
import { quorumOf } from '../../model/quorum.ts'
import { wireOfAll } from '../../model/wire-version.ts'
import type { ServedProperties } from './bucket-table.ts'
import type { Replication } from './resize.ts'
import { dataThreadOf, type HostView, isReachableDirectly, preferenceOf, type RingView, vnodeAddressOf } from './ring-view.ts'
import type { CoordinatorMessage } from '../coordinator/coordinator-protocol.ts'
import { type CompareList, listServerName, type ReplicateList } from '../vnode/list-protocol.ts'
import type { VnodeMessage } from '../vnode/vnode-protocol.ts'

/** A host that should hold a key. */
export interface Replica {
  readonly host: HostView
  readonly vnode: Ref<VnodeMessage>
  /** The list server of the vnode's thread. Its replicas share the object, so that addresses are quick to compare. */
  readonly lists: Ref<CompareList | ReplicateList>
  readonly isSelf: boolean
  readonly isReachable: boolean
  /** Whether it owns the partition now. Reads and W count such replicas. */
  readonly isPresent: boolean
  /** Whether it is not an owner, but a fallback for one that is down. */
  readonly isFallback: boolean
}

/**
 * The owners of a key in the future ring, or for a smaller n, or both. Another host may already, or still, use these alone. So
 * reads and writes need a quorum of them as well.
 */
export interface OwnerGroup {
  /** Indices into `ReplicaSet.replicas`. */
  readonly slots: readonly number[]
  /** Undefined if the group has the n of the set. */
  readonly smaller: Replication | undefined
}

export interface ReplicaSet {
  /** In preference order; future owners come last. */
  readonly replicas: readonly Replica[]
  /** Number of present owners: N, or the number of hosts if the cluster is smaller. */
  readonly present: number
  /** The other lists of owners that are in use while the ring or the bucket's n changes. Usually empty. */
  readonly groups: readonly OwnerGroup[]
  /** Index of this host in `replicas`; −1 if it is not among them. */
  readonly selfSlot: number
  /** Whether the cluster has hosts other than these. */
  readonly mayFallBack: boolean
  /**
   * Reachable hosts beyond the preference list, without duplicates, in ring order. Computed when first needed.
   * @see DeCandia et al., Dynamo (SOSP 2007), section 4.6
   */
  readonly fallbacks: readonly Replica[]
}

/** The ring from the point of view of one host: preference lists with vnode addresses, computed once per partition. */
export class RingIndex {
  readonly view: RingView
  readonly self: HostView | undefined
  /** The wire version that the hosts of the ring use. */
  readonly wire: number
  readonly #sets: (ReplicaSet | undefined)[] = []
  readonly #setsOfOtherN = new Map<string, ReplicaSet>()
  readonly #listServers = new Map<string, Replica['lists']>()

  constructor(view: RingView, self: string) {
    this.view = view
    this.self = view.hosts.find(host => host.name === self)
    this.wire = wireOfAll(view.hosts)
  }

  /** @param properties those of the key's bucket */
  replicasOf(partition: number, { n, smaller }: Pick<ServedProperties, 'n' | 'smaller'>): ReplicaSet {
    if (n === this.view.replicas && smaller === undefined) return (this.#sets[partition] ??= this.#setOf(partition, n, []))
    const id = `${partition}/${n}${smaller === undefined ? '' : JSON.stringify(smaller)}`
    let set = this.#setsOfOtherN.get(id)
    if (set === undefined) this.#setsOfOtherN.set(id, (set = this.#setOf(partition, n, smaller ?? [])))
    return set
  }

  coordinatorOf(host: HostView, partition: number): Ref<CoordinatorMessage> {
    return refTo(addressOf(threadAddressOf(host.name, `data-${partition % host.threads}`), 'coordinator'))
  }

  fallbacksOf(partition: number, replicas: readonly Replica[]): readonly Replica[] {
    const fallbacks: Replica[] = []
    for (const index of preferenceOf(this.view.owners, partition, this.view.hosts.length)) {
      const host = this.view.hosts[index]
      if (host === undefined || replicas.some(replica => replica.host === host)) continue
      const fallback = this.#replicaOf(host, partition, false, true)
      if (fallback.isReachable) fallbacks.push(fallback)
    }
    return fallbacks
  }

  #replicaOf(host: HostView, partition: number, isPresent: boolean, isFallback: boolean): Replica {
    const isSelf = host === this.self
    const thread = threadAddressOf(host.name, dataThreadOf(host, partition))
    const lists = this.#listServers.get(thread) ?? refTo(addressOf(thread, listServerName))
    this.#listServers.set(thread, lists)
    return {
      host,
      vnode: refTo(vnodeAddressOf(host, partition)),
      lists,
      isSelf,
      // A host that only others can reach is treated as away.
      isReachable: isSelf || isReachableDirectly(host),
      isPresent,
      isFallback
    }
  }

  #setOf(partition: number, n: number, smaller: readonly Replication[]): ReplicaSet {
    const { owners, future, hosts } = this.view
    const present = preferenceOf(owners, partition, n)
    const coming = future.length === 0 ? present : preferenceOf(future, partition, n)
    const indices = [...new Set([...present, ...coming])]
    const replicas = indices.map(index => {
      const host = hosts[index]
      if (host === undefined) throw new RangeError(`the ring refers to host ${index}, but there are only ${hosts.length}`)
      return this.#replicaOf(host, partition, present.includes(index), false)
    })
    const groups: OwnerGroup[] = []
    for (const each of [undefined, ...smaller]) {
      const [now = [], then = []] = [present, coming].map(list => list.slice(0, each?.n).map(index => indices.indexOf(index)))
      if (each !== undefined) groups.push({ slots: now, smaller: each })
      if (then.some(slot => !now.includes(slot))) groups.push({ slots: then, smaller: each })
    }
    const asked = hosts.length > replicas.length ? replicas : withSuspects(replicas, present.length)
    return new PartitionReplicas(this, partition, asked, present.length, groups)
  }
}

/**
 * If there are no fallbacks and a majority of the owners seems to be away, suspected owners are asked too. A host whose system
 * thread is restarting does not answer probes, but still serves requests.
 */
function withSuspects(replicas: readonly Replica[], present: number): readonly Replica[] {
  const reachable = replicas.filter(replica => replica.isPresent && replica.isReachable).length
  if (reachable >= quorumOf(present)) return replicas
  return replicas.map(replica => (replica.host.state === 'suspect' ? { ...replica, isReachable: true } : replica))
}

class PartitionReplicas implements ReplicaSet {
  readonly replicas: readonly Replica[]
  readonly present: number
  readonly groups: readonly OwnerGroup[]
  readonly selfSlot: number
  readonly mayFallBack: boolean
  readonly #ring: RingIndex
  readonly #partition: number
  #fallbacks: readonly Replica[] | undefined

  constructor(ring: RingIndex, partition: number, replicas: readonly Replica[], present: number, groups: readonly OwnerGroup[]) {
    this.replicas = replicas
    this.present = present
    this.groups = groups
    this.selfSlot = replicas.findIndex(replica => replica.isSelf)
    this.mayFallBack = ring.view.hosts.length > replicas.length
    this.#ring = ring
    this.#partition = partition
  }

  get fallbacks(): readonly Replica[] {
    return (this.#fallbacks ??= this.#ring.fallbacksOf(this.#partition, this.replicas))
  }
}
