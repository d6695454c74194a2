import { ClassLookup, classesFrom, classesIn, type KeyClasses } from '../../actors/ring/key-classes.ts'
import type { Key } from '../../model/key.ts'
import { rootOf } from '../../model/repair/known-ranges.ts'
import { MerkleTree } from '../../model/repair/merkle-tree.ts'
import { digestOf } from '../../model/versions/siblings-codec.ts'
import type { CutTree, Manifest } from './manifest.ts'

/** The Merkle trees that a vnode with these records would have, one for each class of keys. */
export class RecordTrees {
  readonly #lookup: ClassLookup
  readonly #trees: ReadonlyMap<number, MerkleTree>

  constructor(classes: KeyClasses) {
    this.#lookup = new ClassLookup(classes)
    this.#trees = new Map(classesIn(classes).map(n => [n, new MerkleTree(1)]))
  }

  /** @throws {MalformedBytes} */
  add(key: Key, record: Uint8Array): void {
    this.#trees.get(this.#lookup.nOf(key))!.add(key, digestOf(record))
  }

  get roots(): readonly CutTree[] {
    return [...this.#trees].map(([n, tree]) => ({ n, keys: tree.keys, root: rootOf(tree) }))
  }
}

/** Whether two sets of roots are equal, regardless of their order and of classes without keys. */
export function areRootsEqual(a: readonly CutTree[], b: readonly CutTree[]): boolean {
  return textOf(a) === textOf(b)
}

export function classesOfCut({ buckets, replicas }: Pick<Manifest, 'buckets' | 'replicas'>): KeyClasses {
  return classesFrom(
    Object.entries(buckets).map(([name, { n = replicas }]) => [name, n]),
    replicas
  )
}

function textOf(trees: readonly CutTree[]): string {
  return trees
    .filter(({ keys }) => keys > 0)
    .map(({ n, keys, root }) => `${n} ${keys} ${root}`)
    .sort()
    .join()
}
