import type { Key } from '../key.ts'
import { levelOf, MerkleTree, treeHashOf } from './merkle-tree.ts'
import { NodeSet } from './node-set.ts'
import { encodeChildren, encodeListed, type ListedKey } from './tree-codec.ts'

/** Some keys of a partition, with the digests of their records. Two hosts compare them by a Merkle descent. */
export class KeyWindow {
  readonly #entries = new Map<Key, ListedKey>()
  #bytes = 0

  get size(): number {
    return this.#entries.size
  }

  /** Size of the keys. */
  get bytes(): number {
    return this.#bytes
  }

  has(key: Key): boolean {
    return this.#entries.has(key)
  }

  /** @param digest undefined if the key has no record */
  set(key: Key, digest: number | undefined): void {
    if (this.#entries.delete(key)) this.#bytes -= key.length
    if (digest === undefined) return
    this.#entries.set(key, { hash: treeHashOf(key), digest })
    this.#bytes += key.length
  }

  dropUpTo(last: Key): void {
    for (const key of this.#entries.keys()) if (key <= last) this.set(key, undefined)
  }

  /**
   * The children of nodes, as `encodeChildren` gives them.
   * @param last later keys are left out
   * @param salt changes all hashes. Only half of each is sent, so a collision must not hide the same difference in every pass
   */
  children(nodes: readonly number[], last: Key | undefined, salt: number): Uint8Array {
    const tree = new MerkleTree(1 + nodes.reduce((most, node) => Math.max(most, levelOf(node)), 0))
    for (const [key, { digest }] of this.#entries) if (last === undefined || key <= last) tree.add(key, digest - salt)
    return encodeChildren(tree, nodes)
  }

  /** The keys below nodes, as `encodeListed` gives them. */
  list(nodes: readonly number[], last: Key | undefined): Uint8Array {
    const wanted = new NodeSet(nodes)
    const listed: ListedKey[] = []
    for (const [key, entry] of this.#entries) if ((last === undefined || key <= last) && wanted.has(key)) listed.push(entry)
    return encodeListed(listed)
  }

  /** The keys that have these hashes. */
  keysOf(hashes: readonly number[]): ReadonlyMap<number, readonly Key[]> {
    const found = new Map(hashes.map(hash => [hash, [] as Key[]]))
    for (const [key, { hash }] of this.#entries) found.get(hash)?.push(key)
    return found
  }
}
