import type { RingView } from '../../actors/ring/ring-view.ts'

/** Number of partition replicas that each host owns in its datacenter, by uid. */
export function ownedBy(view: RingView): ReadonlyMap<number, number> {
  const owned = new Map<number, number>()
  for (const { hosts, owners } of [view, ...(view.others ?? [])]) {
    for (const list of owners) {
      for (const index of list) {
        const uid = hosts[index]?.uid ?? 0
        owned.set(uid, (owned.get(uid) ?? 0) + 1)
      }
    }
  }
  return owned
}
