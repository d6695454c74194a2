import { type CausalContext, covers } from '../../model/causal-context.ts'
import { type Key, systemKeysEnd } from '../../model/key.ts'
import type { Member } from '../../model/membership/membership.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { uidOf } from '../../model/versions/version-vector.ts'
import type { Machine, SimulatedCluster, StoreWrite } from '../cluster/simulated-cluster.ts'
import { recordOn } from './stored-record.ts'

/**
 * Finds writes that went with their host: a removed host minted them or a lost record held them, and no present host has seen them.
 * A feed may have delivered such a write, see docs/changes.md. If it was acknowledged, the check of the history reports its loss.
 */
export class StrandedWrites {
  /** A host that has purged a record has seen its writes, although its disk no longer shows that. */
  readonly #erasures: StoreWrite[] = []
  readonly #lost = new Map<Key, Uint8Array[]>()

  wrote(write: StoreWrite): void {
    if (write.record === undefined && write.key > systemKeysEnd) this.#erasures.push(write)
  }

  /** Call before the machine loses its disk, or with `only` the record of that key. */
  lose({ disk }: Machine, only?: Key): void {
    for (const [key, record] of disk.partitions().flatMap(partition => [...disk.pairs(partition)!]))
      if (only === undefined || key === only) this.#lost.set(key, [...(this.#lost.get(key) ?? []), record])
  }

  /** Whether a record of the key has such a write. */
  areIn({ present }: SimulatedCluster, key: Key, record: Uint8Array): boolean {
    if (record.length === 0) return false
    const removed = present.flatMap(({ saved }) => saved?.members ?? []).filter(isTakenOut)
    const stored = present.flatMap(({ disk }) => recordOn(disk, key) ?? [])
    const erasures = this.#erasures.filter(erasure => erasure.key === key && present.includes(erasure.machine))
    const seen = [...stored, ...erasures.flatMap(({ before }) => before ?? [])].map(bytes => decodeSiblings(bytes).context)
    const lost = (this.#lost.get(key) ?? []).map(bytes => decodeSiblings(bytes).context)
    return decodeSiblings(record).versions.some(({ vnode, counter }) => {
      const isIn = (context: CausalContext): boolean => covers(context, vnode, counter)
      return (removed.some(({ uid }) => uid === uidOf(vnode)) || lost.some(isIn)) && !seen.some(isIn)
    })
  }
}

/** A host that healing has replaced ends as `left`, but has handed nothing over. After an orderly leave, no write may be missing. */
function isTakenOut({ state, isHealed }: Member): boolean {
  return state === 'removed' || (state === 'left' && isHealed === true)
}
