import type { CausalContext } from '../../../model/causal-context.ts'
import { type Key, systemKeysEnd } from '../../../model/key.ts'
import { MerkleTree } from '../../../model/repair/merkle-tree.ts'
import type { Summary } from '../../../model/repair/summary.ts'
import { contextOfBytes, digestOf } from '../../../model/versions/siblings-codec.ts'
import type { StorePage } from '../../../storage/record-store.ts'
import { ClassLookup, classesIn, type KeyClasses } from '../../ring/key-classes.ts'

/** Pairs that a scan for trees or windows reads in one slice. */
export const slicePairs = 256

/** The Merkle trees of one partition, one for each class. They come from its summary, or from a scan. */
export class ClassTrees {
  readonly classes: KeyClasses
  readonly lookup: ClassLookup
  readonly byClass: ReadonlyMap<number, MerkleTree>
  /** Set if all buckets have the same n, which is usual. Writes then need no lookup. */
  readonly #onlyTree: MerkleTree | undefined
  /** The trees have all keys up to this one; undefined once they are complete. */
  position: Key | undefined = systemKeysEnd
  /** Keys that are left out because their record is damaged. */
  corrupt = 0

  constructor(classes: KeyClasses, depthOf: (n: number) => number = () => 1) {
    this.classes = classes
    this.lookup = new ClassLookup(classes)
    this.byClass = new Map(classesIn(classes).map(n => [n, new MerkleTree(depthOf(n))]))
    this.#onlyTree = this.byClass.size === 1 ? this.byClass.get(classes.replicas) : undefined
  }

  static ofSummary(classes: KeyClasses, { buckets, damaged }: Summary): ClassTrees {
    const trees = new ClassTrees(classes)
    for (const [bucket, { tree }] of buckets) trees.#treeOf(`${bucket}\0` as Key).join(tree)
    trees.position = undefined
    trees.corrupt = damaged
    return trees
  }

  covers(key: Key): boolean {
    return this.position === undefined || key <= this.position
  }

  /** @param page the one after `position` */
  extend({ pairs, corrupt, next }: StorePage): void {
    this.position = next
    this.corrupt += corrupt.length
    for (const { key, record } of pairs) this.changed(key, undefined, record)
  }

  /** @param seen the context of `after`, if the caller has it */
  changed(key: Key, before: Uint8Array | undefined, after: Uint8Array | undefined, seen?: CausalContext): void {
    if (!this.covers(key)) return
    const tree = this.#treeOf(key)
    if (after === undefined) {
      if (before !== undefined) tree.remove(key, digestOf(before))
      return
    }
    if (before === undefined) tree.add(key, digestOf(after))
    else tree.replace(key, digestOf(before), digestOf(after))
    const { vector, cloud } = seen ?? contextOfBytes(after)
    tree.see(vector)
    if (cloud.length > 0) tree.see(cloud)
  }

  /** Whether the first levels are equal. */
  agreesWith({ byClass }: ClassTrees): boolean {
    return [...this.byClass].every(([n, tree]) => tree.cut(1).leaves.join() === byClass.get(n)?.cut(1).leaves.join())
  }

  #treeOf(key: Key): MerkleTree {
    return this.#onlyTree ?? this.byClass.get(this.lookup.nOf(key))!
  }
}
