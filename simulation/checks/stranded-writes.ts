import { covers } from '../../model/causal-context.ts'
import type { Key } from '../../model/key.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { uidOf } from '../../model/versions/version-vector.ts'
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts'

/**
 * Whether a record has a write that went with its host: a removed host minted it, and no present host has seen it. A feed may have
 * delivered such a write, see docs/changes.md. If it was acknowledged, the check of the history reports its loss.
 */
export function hasStrandedWrite({ present }: SimulatedCluster, key: Key, record: Uint8Array): boolean {
  if (record.length === 0) return false
  const removed = present.flatMap(({ saved }) => saved?.members ?? []).filter(({ state }) => state === 'removed')
  const stored = present.flatMap(({ disk }) => disk.partitions().flatMap(partition => disk.pairs(partition)?.get(key) ?? []))
  return decodeSiblings(record).versions.some(
    ({ vnode, counter }) =>
      removed.some(({ uid }) => uid === uidOf(vnode)) &&
      !stored.some(bytes => covers(decodeSiblings(bytes).context, vnode, counter))
  )
}
