import { ClassLookup, classesFrom, classesIn, type KeyClasses } from '../../actors/ring/key-classes.ts'
import { hexWord } from '../../model/hex-word.ts'
import type { Key } from '../../model/key.ts'
import { MerkleTree } from '../../model/repair/merkle-tree.ts'
import { digestOf } from '../../model/versions/siblings-codec.ts'
import type { CutTree, Manifest } from './manifest.ts'

/** The Merkle trees that a vnode with these records would have, one for each class of keys. */
export class RecordTrees {
  readonly #lookup: ClassLookup
  readonly #trees: ReadonlyMap<number, MerkleTree>

  /** @param depth levels below the root; it does not affect the root */
  constructor(classes: KeyClasses, depth = 1) {
    this.#lookup = new ClassLookup(classes)
    this.#trees = new Map(classesIn(classes).map(n => [n, new MerkleTree(depth)]))
  }

  /** @throws {MalformedBytes} */
  add(key: Key, record: Uint8Array): void {
    this.#trees.get(this.#lookup.nOf(key))!.add(key, digestOf(record))
  }

  treeOf(n: number): MerkleTree | undefined {
    return this.#trees.get(n)
  }

  get roots(): readonly CutTree[] {
    return [...this.#trees].map(([n, tree]) => ({ n, keys: tree.keys, root: rootOf(tree) }))
  }
}

export function rootOf(tree: MerkleTree): string {
  return hexWord(tree.high(0)) + hexWord(tree.low(0))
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
