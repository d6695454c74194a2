import { mix32 } from '../hash.ts'
import type { Key } from '../key.ts'
import type { VersionVector } from '../versions/version-vector.ts'

/** Number of children of an inner node. */
export const treeFanOut = 16
/** Levels below the root. The deepest tree has 65,536 leaves. */
export const treeDepthMax = 4
/** Average number of keys in a leaf above which another level is cheaper to send than the list of keys. */
const leafKeysMax = 8

/** Number of the first node of each level. Nodes are numbered from the root (0) down, level by level. */
const levelStarts: readonly number[] = [0, 1, 17, 273, 4369, 69_905]

/** Output of the functions below, two words each. Returning a pair would allocate an object for each write. */
const hash = new Int32Array(2)
const entry = new Int32Array(2)

/**
 * Lets replicas compare hashes instead of keys. Each node is the XOR of 64 bits for every key below it, hashed from the key and
 * the digest of its record. So the order of writes does not matter, and a write costs one XOR per level. A node stands for a
 * prefix of the key's hash, and its value does not depend on the depth of the tree. So trees of different depths can be compared
 * down to the leaves of the shallower one.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 4.7; Merkle, A Digital Signature Based on a Conventional Encryption Function
 * (1988)
 */
export class MerkleTree {
  /** Levels below the root, 1 ≤ depth ≤ `treeDepthMax`. */
  readonly depth: number
  /** Two words for each node, side by side. */
  readonly #words: Uint32Array
  #keys = 0
  /** Ascending, like a vector. There are few ids, so a search is quicker than a map with such large keys. */
  #seen: number[] = []

  constructor(depth: number) {
    if (!Number.isInteger(depth) || depth < 1 || depth > treeDepthMax)
      throw new RangeError(`depth is ${depth}: use a whole number from 1 to ${treeDepthMax}`)
    this.depth = depth
    this.#words = new Uint32Array(2 * levelStarts[depth + 1]!)
  }

  /** A tree of depth 1. @param leaves as `leaves` returns them */
  static ofLeaves(leaves: readonly number[], keys: number): MerkleTree {
    const tree = new MerkleTree(1)
    tree.#keys = keys
    const words = tree.#words
    for (let at = 0; at < leaves.length; at++) {
      words[2 + at] = leaves[at]!
      words[at % 2]! ^= leaves[at]!
    }
    return tree
  }

  /** The two halves of each leaf. */
  get leaves(): number[] {
    const leaves: number[] = []
    for (let at = 2 * levelStarts[this.depth]!; at < this.#words.length; at++) leaves.push(this.#words[at]!)
    return leaves
  }

  /** Adds the keys of a tree that is at least as deep, and has none of this tree's keys. */
  join(other: Pick<MerkleTree, 'high' | 'low' | 'keys' | 'seen'>): void {
    for (let node = 0; 2 * node < this.#words.length; node++) {
      this.#words[2 * node]! ^= other.high(node)
      this.#words[2 * node + 1]! ^= other.low(node)
    }
    this.#keys += other.keys
    this.see(other.seen)
  }

  get keys(): number {
    return this.#keys
  }

  /** The highest counter of each vnode id that was passed to `see`. Counters never fall. */
  get seen(): VersionVector {
    return [...this.#seen]
  }

  high(node: number): number {
    return this.#words[2 * node]!
  }

  low(node: number): number {
    return this.#words[2 * node + 1]!
  }

  add(key: Key, digest: number): void {
    this.#keys++
    hashKey(key)
    hashEntry(digest)
    this.#toggle(entry[0]!, entry[1]!)
  }

  remove(key: Key, digest: number): void {
    this.#keys--
    hashKey(key)
    hashEntry(digest)
    this.#toggle(entry[0]!, entry[1]!)
  }

  /**
   * @param before digest of the old record
   * @param after digest of the new record
   */
  replace(key: Key, before: number, after: number): void {
    if (before === after) return
    hashKey(key)
    hashEntry(before)
    const high = entry[0]!
    const low = entry[1]!
    hashEntry(after)
    this.#toggle(high ^ entry[0]!, low ^ entry[1]!)
  }

  /** @param dots flat: the entries of a vector or a cloud */
  see(dots: readonly number[]): void {
    const seen = this.#seen
    for (let at = 0; at < dots.length; at += 2) {
      const vnode = dots[at]!
      let place = 0
      while (place < seen.length && seen[place]! < vnode) place += 2
      if (place < seen.length && seen[place] === vnode) seen[place + 1] = Math.max(seen[place + 1]!, dots[at + 1]!)
      else seen.splice(place, 0, vnode, dots[at + 1]!)
    }
  }

  /** A copy with fewer levels. */
  cut(depth: number): MerkleTree {
    const tree = new MerkleTree(Math.min(depth, this.depth))
    tree.#words.set(this.#words.subarray(0, tree.#words.length))
    tree.#keys = this.#keys
    tree.#seen = [...this.#seen]
    return tree
  }

  /** Updates all nodes above the key whose hash is in `hash`. */
  #toggle(high: number, low: number): void {
    const prefix = hash[0]!
    const words = this.#words
    for (let level = 0; level <= this.depth; level++) {
      const at = 2 * nodeAt(level, prefix)
      words[at] = words[at]! ^ high
      words[at + 1] = words[at + 1]! ^ low
    }
  }
}

/** The suitable depth for a tree with this many keys. */
export function depthFor(keys: number): number {
  let depth = 1
  for (let leaves = treeFanOut; depth < treeDepthMax && keys > leaves * leafKeysMax; leaves *= treeFanOut) depth++
  return depth
}

/** The fewest keys for which `depthFor` gives this depth. */
export function keysMinAt(depth: number): number {
  return depth === 1 ? 0 : treeFanOut ** (depth - 1) * leafKeysMax + 1
}

/** The 32-bit hash of the key alone, unsigned. Its leading bits select the leaf. */
export function treeHashOf(key: Key): number {
  hashKey(key)
  return hash[0]! >>> 0
}

/** @returns 0 for the root */
export function levelOf(node: number): number {
  let level = 0
  while (node >= levelStarts[level + 1]!) level++
  return level
}

/** The node of `level` that contains a key with this hash. */
export function nodeAt(level: number, keyHash: number): number {
  return level === 0 ? 0 : levelStarts[level]! + (keyHash >>> (32 - 4 * level))
}

/** The first of the `treeFanOut` children, which are numbered consecutively. */
export function firstChildOf(node: number): number {
  const level = levelOf(node)
  return levelStarts[level + 1]! + (node - levelStarts[level]!) * treeFanOut
}

/**
 * Computes two independent 32-bit hashes of the key into `hash`. It reads the string itself, because the bytes are often not at
 * hand.
 */
function hashKey(key: Key): void {
  let first = 0xdeadbeef | 0
  let second = 0x41c6ce57 | 0
  for (let at = 0; at < key.length; at++) {
    const code = key.charCodeAt(at)
    first = Math.imul(first ^ code, 0x9e3779b1)
    second = Math.imul(second ^ code, 0x5f356495)
  }
  hash[0] = mix32(first, second)
  hash[1] = mix32(second, first)
}

/** Computes what a record with this digest adds to the nodes above the key in `hash`, into `entry`. */
function hashEntry(digest: number): void {
  const digestLow = digest | 0
  const digestHigh = Math.floor(digest / 0x1_0000_0000)
  entry[0] = mix32(hash[0]! ^ digestLow, (hash[1]! + digestHigh) | 0)
  entry[1] = mix32(hash[1]! ^ digestLow, hash[0]! ^ Math.imul(digestHigh, 0x9e3779b1))
}
