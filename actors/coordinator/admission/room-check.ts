import type { Ref } from '../../../bus/bus.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { isInternalKey } from '../../../model/probe-key.ts'
import { quorumOf } from '../../../model/quorum.ts'
import { highestN } from '../../ring/bucket-table.ts'
import { isDataThreadOf } from '../../ring/ring-view.ts'
import type { CoordinatorMessage, StoreRequest } from '../coordinator-protocol.ts'
import type { CoordinatorContext, CoordinatorState, Route } from '../coordinator-state.ts'
import { needsNoRoom } from './job-exemptions.ts'

/**
 * Checks the disks of the key's owners. A new value needs a quorum of owners below the high-water mark. The other owners store it
 * as well, or get it through repair. So a single full host neither blocks writes nor is filled up by all of them.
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
  const full = set.replicas.flatMap(({ host, isSelf, isPresent }) => {
    const share = isSelf ? room.fullShare : fullHosts.shareOf(host.name, nowMs)
    return isPresent && share > 0 ? [`${host.name} (${Math.floor(share * 100)} % full)`] : []
  })
  const needed = quorumOf(set.present)
  const answered = set.present - full.length
  if (answered >= needed) return undefined
  const detail =
    `too few owners of the key have room for new values: ${answered} of ${set.present}, with ${needed} needed. Above the ` +
    `high-water mark of their disks (storage.highWater): ${full.join(', ')}. Free space there, delete keys, or add hosts`
  return fault('storage_full', detail, { needed, answered, outcome: 'refused' })
}

/** Called at each renewal. If this host's disk is above its mark, notifies the other owners of this thread's partitions. */
export function tellOfFullDisk({ ring, buckets }: CoordinatorState, context: CoordinatorContext): void {
  const share = context.resources.shared.room.fullShare
  if (share === 0 || ring?.self === undefined) return
  const { view, self } = ring
  const n = highestN(buckets, view.replicas)
  const recipients = new Map<string, Ref<CoordinatorMessage>>()
  for (let partition = 0; partition < view.partitions; partition++) {
    if (!isDataThreadOf(self, partition, context.thread)) continue
    const { replicas, selfSlot } = ring.replicasOf(partition, { n })
    if (selfSlot < 0) continue
    for (const { host, isSelf } of replicas) {
      const to = ring.coordinatorOf(host, partition)
      if (!isSelf) recipients.set(to.address, to)
    }
  }
  for (const to of recipients.values()) context.signal(to, { kind: 'disk-full', host: context.host, share })
}
