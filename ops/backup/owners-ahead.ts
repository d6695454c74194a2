import { ownersOfAll } from '../../actors/ring/floor-owners.ts'
import { type HostView, ownersOf, type RingView } from '../../actors/ring/ring-view.ts'
import type { Key } from '../../model/key.ts'
import { descends, emptyVector, join } from '../../model/versions/version-vector.ts'
import { wireOfAll, wireOfRecovery } from '../../model/wire-version.ts'
import { isReadable, tryVnode } from './backup.ts'
import type { StepCore } from './restore-step.ts'

const askMs = 2_000

/**
 * The owners in other datacenters that have a higher floor for the key than those here, which may have lost their disks or been
 * started from snapshots. They could refuse a record that the owners here accept, and then make them drop it. Hosts that are
 * down are left out, so that a restore works without their datacenter.
 * @see docs/decisions/0044-restores-need-evidence.md
 */
export async function ownersAhead(
  core: StepCore,
  view: RingView,
  { partition, n, key }: { readonly partition: number; readonly n: number; readonly key: Key }
): Promise<readonly HostView[]> {
  const [here, all] = [ownersOf(view, partition, n), ownersOfAll(view, partition, n)]
  if (all.length === here.length || wireOfAll(all) < wireOfRecovery) return []
  const replies = await Promise.all(all.map(host => tryVnode(core, host, partition, { kind: 'read-purges', key }, askMs)))
  const remote = all.filter(host => !here.includes(host))
  // If none of them has answered in time, any of them may be ahead.
  if (!remote.some(host => replies[all.indexOf(host)]?.kind === 'purges')) return remote.filter(isReadable)
  const floors = replies.map(reply => (reply?.kind === 'purges' ? reply.floor : emptyVector))
  const known = floors.filter((_, at) => here.includes(all[at]!)).reduce(join, emptyVector)
  return all.filter((_, at) => !descends(known, floors[at]!))
}
