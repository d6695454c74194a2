import type { Floor } from '../../model/deletes/floor.ts'
import type { Key } from '../../model/key.ts'
import type { Purges } from '../../model/deletes/purges.ts'
import type { KeyClasses } from './key-classes.ts'

/** A floor, as a replica stores it. */
export interface KeptFloor {
  /** The class of keys that the floor covers. */
  readonly n: number
  readonly vector: Floor
  /** The buckets' n when the floor was proved. The floor does not cover keys that have joined the class since. */
  readonly classes: KeyClasses
  /** What was purged in the partition, in all classes. Earlier releases drop this: see `purgesUnder`. */
  readonly purges?: Purges | undefined
}

const formatVersion = 1
export const floorsStart = '\0f' as Key
export const floorsEnd = '\0g' as Key

/** Each floor is stored twice, because it cannot be restored from other hosts. */
export function floorKeysOf(n: number): readonly [Key, Key] {
  const name = `${floorsStart}${n.toString(16).padStart(2, '0')}`
  return [`${name}a` as Key, `${name}b` as Key]
}

export function encodeFloor({ n, vector, classes, purges }: KeptFloor): Uint8Array {
  return Buffer.from(JSON.stringify({ version: formatVersion, n, vector, classes, purges }))
}

/** @returns undefined if the format is unknown */
export function decodeFloor(bytes: Uint8Array): KeptFloor | undefined {
  const { version, n, vector, classes, purges } = JSON.parse(Buffer.from(bytes).toString()) as KeptFloor & {
    readonly version: number
  }
  return version === formatVersion ? { n, vector, classes, ...(purges && { purges }) } : undefined
}
