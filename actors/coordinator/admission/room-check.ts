import type { Ref } from '../../../bus/bus.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { allowsSame } from '../../../model/load/room-gauge.ts'
import { isInternalKey } from '../../../model/probe-key.ts'
import { quorumOf } from '../../../model/quorum.ts'
import { highestN } from '../../ring/bucket-table.ts'
import { downNamesOf } from '../../ring/participants.ts'
import { type HostView, isDataThreadOf, isReachable, ownersOf, type RingView } from '../../ring/ring-view.ts'
import type { CoordinatorMessage, StoreRequest } from '../coordinator-protocol.ts'
import type { CoordinatorContext, CoordinatorState, Route } from '../coordinator-state.ts'
import type { FullDisk } from './full-hosts.ts'
import { needsNoRoom } from './job-exemptions.ts'

/**
 * Checks the disks of the key's reachable owners. A new value needs a quorum of them below the high-water mark. The others store it
 * as well, so it is also refused if one of them `blocksPuts`, in any datacenter.
 * @returns why a put is refused; undefined if it is allowed. Deletes are always allowed, since they free space
 */
export function roomFault(
  request: StoreRequest,
  route: Route,
  state: CoordinatorState,
  context: CoordinatorContext
): Fault | undefined {
  const { set } = route
  const { fullHosts } = state
  const { room } = context.resources.shared
  if ((room.fullShare === 0 && !fullHosts.isAny) || request.kind !== 'put' || isInternalKey(request.key)) return undefined
  if (needsNoRoom(request, route, state)) return undefined
  const nowMs = context.now()
  const diskOf = ({ name }: HostView): FullDisk => (name === context.host ? room : fullHosts.diskOf(name, nowMs))
  const named = (hosts: readonly HostView[]): string =>
    hosts.map(host => `${host.name} (${Math.floor(diskOf(host).fullShare * 100)} % full)`).join(', ')
  const owners = set.replicas.flatMap(replica => (replica.isPresent && replica.isReachable ? replica.host : []))
  const full = owners.filter(host => diskOf(host).fullShare > 0)
  const needed = quorumOf(owners.length)
  const answered = owners.length - full.length
  if (full.length > 0 && answered < needed) {
    const detail =
      `too few owners of the key have free space for new values: ${answered} of ${owners.length}, but the write needs ${needed}. These hosts are above the ` +
      `high-water mark of their disks (storage.highWater): ${named(full)}. ` +
      (outageAdvice(state.ring!.view) ?? 'Free up space there, delete keys, or add hosts')
    return fault('storage_full', detail, { needed, answered, outcome: 'refused' })
  }
  const all = [...owners, ...ownersAbroad(state.ring!.view, route.partition, route.properties.n)]
  const blocking = all.filter(host => diskOf(host).blocksPuts)
  if (blocking.length > 0) {
    const detail =
      `a new value must be stored on every owner of the key, but there is not enough free space on ${named(blocking)}. ` +
      (outageAdvice(state.ring!.view) ??
        'Delete keys, enlarge that disk, add hosts, or move data off it with carillon weight or carillon replace')
    return fault('storage_full', detail, { needed: all.length, answered: all.length - blocking.length, outcome: 'refused' })
  }
  if (!room.declinesValues) return undefined
  // This host would have to store the value first. Doors and clients retry at another owner.
  const detail = `the disk of ${context.host} is too full for new values. ${outageAdvice(state.ring!.view) ?? 'Free up space on it, or use another host'}`
  return fault('storage_full', detail, { outcome: 'refused' })
}

/** While a host is down, no host can join, and deletes leave their tombstones. @returns undefined if none is down */
function outageAdvice(view: RingView): string | undefined {
  const down = downNamesOf(view)
  if (down.length === 0) return undefined
  const [is, it] = down.length === 1 ? ['is', 'it'] : ['are', 'them']
  return `Expired and deleted data is not erased while ${down.join(', ')} ${is} down: start ${it}, or run carillon doctor for other options`
}

/** The reachable owners in the other datacenters. */
function ownersAbroad({ others = [] }: RingView, partition: number, n: number): HostView[] {
  return others.flatMap(other => ownersOf(other, partition, n)).filter(isReachable)
}

/** Notes another host's full disk, or announces a change of this one: by the next renewal, the other owners could have filled it. */
export function takeRoomNews(
  state: CoordinatorState,
  news: Extract<CoordinatorMessage, { kind: 'disk-full' | 'room-changed' }>,
  context: CoordinatorContext
): void {
  if (news.kind === 'disk-full')
    state.fullHosts.heard(news.host, { fullShare: news.share, blocksPuts: news.blocksPuts === true }, context.now())
  else if (!allowsSame(state.fullHosts.announced, context.resources.shared.room)) tellOfFullDisk(state, context)
}

/** Called at each renewal. If this host's disk is above its mark, notifies the other owners of this thread's partitions. */
export function tellOfFullDisk({ ring, buckets, fullHosts }: CoordinatorState, context: CoordinatorContext): void {
  fullHosts.announced = { ...context.resources.shared.room }
  const { fullShare: share, blocksPuts } = fullHosts.announced
  if (share === 0 || ring?.self === undefined) return
  const { view, self } = ring
  const n = highestN(buckets, view.replicas)
  const recipients = new Map<string, Ref<CoordinatorMessage>>()
  for (let partition = 0; partition < view.partitions; partition++) {
    if (!isDataThreadOf(self, partition, context.thread)) continue
    const { replicas, selfSlot } = ring.replicasOf(partition, { n })
    if (selfSlot < 0) continue
    for (const host of [...replicas.map(replica => replica.host), ...(blocksPuts ? ownersAbroad(view, partition, n) : [])]) {
      const to = ring.coordinatorOf(host, partition)
      if (host.name !== context.host) recipients.set(to.address, to)
    }
  }
  for (const to of recipients.values()) context.signal(to, { kind: 'disk-full', host: context.host, share, blocksPuts })
}
