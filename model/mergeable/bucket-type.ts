/**
 * What a bucket holds.
 * - `plain`: values that clients replace as a whole
 * - `consistent`: like `plain`, but the owners of a key vote on each change, so there are no siblings
 * - any other type: values changed by mutations, which replicas merge without siblings
 */
export type BucketType = 'plain' | 'consistent' | MergeableType

export type MergeableType = 'counter' | 'set' | 'map' | 'register' | 'flag'

export const mergeableTypes: readonly MergeableType[] = Object.freeze(['counter', 'set', 'map', 'register', 'flag'])

export const bucketTypes: readonly BucketType[] = Object.freeze(['plain', 'consistent', ...mergeableTypes])

export function isMergeable(type: BucketType | undefined): type is MergeableType {
  return type !== undefined && type !== 'plain' && type !== 'consistent'
}
