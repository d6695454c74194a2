import { ownersOfAll } from '../../actors/ring/floor-owners.ts'
import { type HostView, ownersOf, type RingView } from '../../actors/ring/ring-view.ts'
import type { Floor } from '../../model/deletes/floor.ts'
import type { Key } from '../../model/key.ts'
import { descends, emptyVector, join } from '../../model/versions/version-vector.ts'
import { wireOfAll, wireOfRecovery } from '../../model/wire-version.ts'
import { isReadable, tryVnode } from './backup.ts'
import type { StepCore } from './restore-step.ts'

const askMs = 2_000

/**
 * The owners in other datacenters that have a higher floor for the key than those here, which may have lost their disks or been
 * started from snapshots. They could refuse a record that the owners here accept, and then make them drop it. Hosts that
 * cannot be reached from here are left out, so that a restore works without their datacenter.
 * @see docs/decisions/0044-restores-need-evidence.md
 */
export async function ownersAhead(
  core: StepCore,
  view: RingView,
  { partition, n, key }: { readonly partition: number; readonly n: number; readonly key: Key }
): Promise<readonly HostView[]> {
  const here = ownersOf(view, partition, n)
  const remote = ownersOfAll(view, partition, n).filter(host => !here.includes(host) && isReadable(host) && host.isDirect)
  if (remote.length === 0 || wireOfAll([...here, ...remote]) < wireOfRecovery) return []
  const floorOf = async (host: HostView): Promise<Floor | undefined> => {
    const reply = await tryVnode(core, host, partition, { kind: 'read-purges', key }, askMs)
    return reply?.kind === 'purges' ? reply.floor : undefined
  }
  const [own, theirs] = await Promise.all([Promise.all(here.map(floorOf)), Promise.all(remote.map(floorOf))])
  // If none of them has answered in time, any of them may be ahead.
  if (theirs.every(floor => floor === undefined)) return remote
  const known = own.filter(floor => floor !== undefined).reduce(join, emptyVector)
  return remote.filter((_, at) => !descends(known, theirs[at] ?? emptyVector))
}
