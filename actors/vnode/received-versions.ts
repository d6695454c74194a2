import type { Siblings } from '../../model/siblings.ts'

/** For each vnode id, the lowest counter among the versions received from other replicas since a floor was prepared. */
export type ReceivedVersions = Map<number, number>

/** Records the incoming versions that this replica did not have. */
export function noteReceived(received: ReceivedVersions, local: Siblings, incoming: Siblings): void {
  for (const { vnode, counter } of incoming.versions) {
    if (local.versions.some(version => version.vnode === vnode && version.counter === counter)) continue
    received.set(vnode, Math.min(received.get(vnode) ?? Number.POSITIVE_INFINITY, counter))
  }
}
