import type { Obstacle } from '../../model/deletes/hold.ts'
import { awayOf } from './participants.ts'
import { type HostView, isReachable, ownersOf, type RingView } from './ring-view.ts'

/** The owners of a partition in all datacenters. Each must know a tombstone before it can be purged. */
export function ownersOfAll(view: RingView, partition: number, n: number): readonly HostView[] {
  return [view, ...(view.others ?? [])].flatMap(ring => ownersOf(ring, partition, n))
}

/** Identifies the membership of all datacenters. If there is only one, this is its epoch. */
export function epochOfAll({ epoch, hosts, others = [] }: RingView): string {
  if (others.length === 0) return epoch
  const own = `${hosts[0]?.dc}:${epoch}`
  return [own, ...others.map(other => `${other.dc}:${other.epoch}`)].sort().join(' ')
}

/** The host that proves floors for the partition: its first owner in the datacenter whose name comes first. */
export function leaderOf(view: RingView, partition: number): HostView | undefined {
  const first = [{ dc: view.hosts[0]?.dc ?? '', hosts: view.hosts, owners: view.owners }, ...(view.others ?? [])].reduce(
    (a, b) => (b.dc < a.dc ? b : a)
  )
  return ownersOf(first, partition, 1)[0]
}

/** Whether no partition is moving and all members are up. */
export function isStable(view: RingView): boolean {
  if ((view.others ?? []).some(({ isMoving, owners }) => isMoving || owners.some(own => own.length === 0))) return false
  return view.moving === 0 && view.future.length === 0 && awayOf(view).length === 0
}

/** Why a ring is not stable. A host that is away also holds up any change, so it comes first. */
export function instabilityOf(view: RingView): Obstacle {
  const away = awayOf(view).find(host => !isReachable(host))
  return away === undefined ? { cause: 'ring_changing' } : { cause: 'host_away', host: away.name }
}
