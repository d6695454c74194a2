import { hash32 } from '../../model/hash.ts'
import { bucketOf, type Key } from '../../model/key.ts'

/**
 * The class of a key is the n of its bucket. Keys of one partition with different n have different owners, so each class has its
 * own Merkle tree. This is a plain value, because it is sent to vnodes.
 */
export interface KeyClasses {
  /** The default n, for buckets that do not set it. */
  readonly replicas: number
  /** Buckets with another n: [bucket, n], sorted by bucket. */
  readonly others: readonly (readonly [string, number])[]
}

/** @param counts the n of some buckets, in any order */
export function classesFrom(counts: readonly (readonly [string, number])[], replicas: number): KeyClasses {
  return { replicas, others: counts.filter(([, n]) => n !== replicas).sort(([a], [b]) => (a < b ? -1 : 1)) }
}

/** All values of n, in ascending order. */
export function classesIn(classes: KeyClasses): readonly number[] {
  return [...new Set([classes.replicas, ...classes.others.map(([, n]) => n)])].sort((a, b) => a - b)
}

/** A 32-bit hash that identifies these classes. */
export function classesHash(classes: KeyClasses): number {
  return hash32(Buffer.from(JSON.stringify(classes)), 0)
}

export class ClassLookup {
  readonly #replicas: number
  readonly #others: ReadonlyMap<string, number> | undefined

  constructor(classes: KeyClasses) {
    this.#replicas = classes.replicas
    this.#others = classes.others.length === 0 ? undefined : new Map(classes.others)
  }

  nOf(key: Key): number {
    return this.#others?.get(bucketOf(key)) ?? this.#replicas
  }
}

/** Some buckets: those that are listed, or all others. The names are sorted. */
export interface BucketChoice {
  readonly names: readonly string[]
  readonly isListed: boolean
}

export const allBuckets: BucketChoice = Object.freeze({ names: [], isListed: false })

/** The buckets whose n is wanted; undefined if there are none. */
export function bucketsOfClasses({ replicas, others }: KeyClasses, isWanted: (n: number) => boolean): BucketChoice | undefined {
  const isListed = !isWanted(replicas)
  const names = others.flatMap(([bucket, n]) => (isWanted(n) === isListed ? bucket : []))
  return names.length > 0 ? { names, isListed } : isListed ? undefined : allBuckets
}

export function bucketsOfClass(classes: KeyClasses, n: number): BucketChoice {
  return bucketsOfClasses(classes, each => each === n) ?? { names: [], isListed: true }
}

export function isChosen({ names, isListed }: BucketChoice, bucket: string): boolean {
  return names.includes(bucket) === isListed
}

/** Whether some bucket is in both choices. */
export function overlap(one: BucketChoice, other: BucketChoice): boolean {
  const [listed, rest] = one.isListed ? [one, other] : [other, one]
  return !listed.isListed || listed.names.some(bucket => isChosen(rest, bucket))
}

/** The classes with the chosen buckets in class 0, which no floor covers. */
export function classesWithout({ replicas, others }: KeyClasses, choice: BucketChoice): KeyClasses {
  const counts = new Map(others)
  const names = new Set([...counts.keys(), ...choice.names])
  return classesFrom(
    [...names].map(bucket => [bucket, isChosen(choice, bucket) ? 0 : (counts.get(bucket) ?? replicas)]),
    choice.isListed ? replicas : 0
  )
}
