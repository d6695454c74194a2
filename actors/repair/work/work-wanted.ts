import { firstOf } from '../../../model/autoscale/host-order.ts'
import { hexWord } from '../../../model/hex-word.ts'
import { type WorkKind, workKinds, type WorkScope } from '../../../model/repair/work-kinds.ts'
import { wireOfAll, wireOfScalerByName } from '../../../model/wire-version.ts'
import { isSettled } from '../../ring/stray-partitions.ts'
import { datacenterPeersOf } from '../../ring/datacenter-peers.ts'
import { type HostView, isReachableDirectly, preferenceOf, type RingView } from '../../ring/ring-view.ts'

/** A piece of work that the current ring requires. */
export interface WorkWanted {
  readonly job: string
  readonly kind: WorkKind
  readonly subject: string
  /** Whether its host is reachable from here, or its other conditions are met. */
  readonly isReady: boolean
  /** Changes when the host has restarted. */
  readonly incarnation: number
}

/**
 * Derives a host's work from the ring: an item of each kind for each subject of its scope.
 * @param replicas the highest n of any bucket
 * @param orphans uids that have hints here but belong to no member
 */
export function workWanted(
  view: RingView,
  self: HostView,
  kinds: ReadonlySet<WorkKind>,
  replicas: number,
  orphans: Iterable<number>
): WorkWanted[] {
  const wanted: WorkWanted[] = []
  const want = (scope: WorkScope, subject: string, isReady: boolean, incarnation: number): void => {
    for (const kind of kinds)
      if (workKinds[kind].scope === scope) wanted.push({ job: `${kind}/${subject}`, kind, subject, isReady, incarnation })
  }
  const neighbours = neighboursOf(view, view.hosts.indexOf(self), replicas)
  view.hosts.forEach((host, index) => {
    if (host === self) return
    const isReady = isReachableDirectly(host)
    want('hint target', host.name, isReady, host.incarnation)
    if (self.uid < host.uid && neighbours.has(index)) want('neighbour', host.name, isReady, host.incarnation)
  })
  for (const peer of datacenterPeersOf(view, self)) want('datacenter peer', peer.name, true, peer.incarnation)
  for (const uid of orphans) want('hint target', hexWord(uid), true, 0)
  for (let thread = 0; thread < self.threads; thread++) want('thread', `data-${thread}`, true, 0)
  want('settled host', self.name, isSettled(view), 0)
  if (scalerOf(view) === self.name) want('cluster', view.cluster, true, 0)
  return wanted
}

/**
 * The host that runs the autoscaler: the one that it never lets go. If it removed its own host, a successor could start too
 * late to see that, and the machine would stay. Hosts that are cut off from each other may run two, so it waits while any is away.
 */
function scalerOf({ hosts }: RingView): string | undefined {
  const up = hosts.filter(({ state, standing }) => state === 'up' && standing === 'up')
  return wireOfAll(hosts) >= wireOfScalerByName ? firstOf(up) : up.sort((a, b) => a.uid - b.uid)[0]?.name
}

/** Hosts that own a partition together with this one, now or in the future. */
function neighboursOf(view: RingView, self: number, replicas: number): ReadonlySet<number> {
  const neighbours = new Set<number>()
  for (let partition = 0; partition < view.partitions; partition++) {
    const owners = preferenceOf(view.owners, partition, replicas)
    const future = preferenceOf(view.future, partition, replicas)
    if (!owners.includes(self) && !future.includes(self)) continue
    for (const index of owners) neighbours.add(index)
    for (const index of future) neighbours.add(index)
  }
  return neighbours
}
