/**
 * Version vectors as flat arrays: [vnode0, counter0, vnode1, counter1, …], ascending by vnode, no vnode twice.
 * An entry covers every event of its vnode up to and including its counter.
 * @see Parker et al., Detection of Mutual Inconsistency in Distributed Systems (1983)
 * @see DeCandia et al., Dynamo (SOSP 2007), section 4.4
 */
export type VersionVector = readonly number[]

/** Identifies the source of dots: host uid (32 bits) × 2^20 + epoch (20 bits), below 2^52. */
export type VnodeId = number

/** One event: the `counter`-th write of `vnode`. It names one value for ever. */
export interface Dot {
  readonly vnode: VnodeId
  readonly counter: number
}

export function isSameDot(a: Dot, b: Dot): boolean {
  return a.vnode === b.vnode && a.counter === b.counter
}

export type Relation = 'equal' | 'before' | 'after' | 'concurrent'

const epochs = 0x10_0000
/**
 * Epochs below this are a host's own; from here on they belong to its fallback ids (`fallbackIdOf`). A host that counted past
 * this limit would reuse ids that have already minted dots.
 */
export const fallbackEpochs = 2 ** 19

/**
 * @param uid uid of the host, 0 ≤ uid < 2^32
 * @param epoch 0 ≤ epoch < 2^20
 * @throws {RangeError} if either is out of range
 */
export function vnodeIdOf(uid: number, epoch: number): VnodeId {
  if (uid >>> 0 !== uid) throw new RangeError(`uid is ${uid}: use an integer from 0 to 2^32 - 1`)
  if (!Number.isInteger(epoch) || epoch < 0 || epoch >= epochs)
    throw new RangeError(`epoch is ${epoch}: use an integer from 0 to 2^20 - 1`)
  return uid * epochs + epoch
}

export function uidOf(vnode: VnodeId): number {
  return Math.floor(vnode / epochs)
}

export function epochOf(vnode: VnodeId): number {
  // The low 20 bits. Also correct for values above 32 bits.
  return vnode & (epochs - 1)
}

export const emptyVector: VersionVector = Object.freeze([])

/** @returns the highest counter covered; 0 if none is */
export function counterOf(vector: VersionVector, vnode: VnodeId): number {
  for (let at = 0; at < vector.length; at += 2) {
    const id = vector[at]!
    if (id >= vnode) return id === vnode ? vector[at + 1]! : 0
  }
  return 0
}

export function covers(vector: VersionVector, vnode: VnodeId, counter: number): boolean {
  return counterOf(vector, vnode) >= counter
}

/** Compares two vectors: `before` if `b` has seen all of `a` and more. */
export function compare(a: VersionVector, b: VersionVector): Relation {
  if (a === b) return 'equal'
  let aHasMore = false
  let bHasMore = false
  let i = 0
  let j = 0
  while (i < a.length && j < b.length) {
    const difference = a[i]! - b[j]!
    if (difference < 0) {
      aHasMore = true
      i += 2
    } else if (difference > 0) {
      bHasMore = true
      j += 2
    } else {
      const ahead = a[i + 1]! - b[j + 1]!
      if (ahead > 0) aHasMore = true
      else if (ahead < 0) bHasMore = true
      i += 2
      j += 2
    }
  }
  if (i < a.length) aHasMore = true
  if (j < b.length) bHasMore = true
  if (aHasMore) return bHasMore ? 'concurrent' : 'after'
  return bHasMore ? 'before' : 'equal'
}

/** Whether `a` has seen everything that `b` has. */
export function descends(a: VersionVector, b: VersionVector): boolean {
  if (a === b) return true
  let i = 0
  for (let j = 0; j < b.length; j += 2) {
    const id = b[j]!
    while (i < a.length && a[i]! < id) i += 2
    if (i >= a.length || a[i]! !== id || a[i + 1]! < b[j + 1]!) return false
  }
  return true
}

/** The smallest vector that descends from both; one of the arguments itself if it already does. */
export function join(a: VersionVector, b: VersionVector): VersionVector {
  const relation = compare(a, b)
  if (relation === 'equal' || relation === 'after') return a
  if (relation === 'before') return b
  const joined: number[] = []
  let i = 0
  let j = 0
  while (i < a.length || j < b.length) {
    const idA = i < a.length ? a[i]! : Infinity
    const idB = j < b.length ? b[j]! : Infinity
    if (idA < idB) {
      joined.push(idA, a[i + 1]!)
      i += 2
    } else if (idB < idA) {
      joined.push(idB, b[j + 1]!)
      j += 2
    } else {
      joined.push(idA, Math.max(a[i + 1]!, b[j + 1]!))
      i += 2
      j += 2
    }
  }
  return joined
}

/** `vector` with the entry of `vnode` raised to `counter`; `vector` itself if it is already that high. */
export function raised(vector: VersionVector, vnode: VnodeId, counter: number): VersionVector {
  let at = 0
  while (at < vector.length && vector[at]! < vnode) at += 2
  if (at < vector.length && vector[at] === vnode) {
    if (vector[at + 1]! >= counter) return vector
    const copy = vector.slice()
    copy[at + 1] = counter
    return copy
  }
  const copy = vector.slice(0, at)
  copy.push(vnode, counter)
  for (; at < vector.length; at++) copy.push(vector[at]!)
  return copy
}
