import { fault, type Fault } from './fault.ts'
import { hashOfLatin1 } from './hash.ts'
import { limits } from './limits.ts'

/**
 * A bucket and a key as one binary string, one character per byte: `bucket NUL key`. Bucket names contain no NUL, so the first
 * one separates the two. It is a string because it is looked up in maps at every step.
 */
export type Key = string & { readonly __key: true }

/**
 * Keys below this one belong to the system: hints and floors. They are stored in the same partition as the users' keys and begin
 * with NUL, like the keys of a bucket with an empty name. Scans of users' keys start after it.
 */
export const systemKeysEnd = '\0\xff' as Key

const bucketPattern = /^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$/

/** The consistent bucket that holds the locks. Its name is not valid for any other bucket, so it never held a user's data. */
export const lockBucket = '_locks'

/** The bucket that holds the positions of consumer groups. Only hosts use it: `bucketFault` refuses its name. */
export const groupBucket = '_groups'

const pointerBucketPrefix = '_jobs-'

/** The plain bucket whose keys say when the jobs of `bucket` are due. Its name is not valid for any other bucket. */
export function pointerBucketOf(bucket: string): string {
  return pointerBucketPrefix + bucket
}

export function isPointerBucket(bucket: string): boolean {
  return bucket.startsWith(pointerBucketPrefix) && bucketPattern.test(bucket.slice(pointerBucketPrefix.length))
}

export function isGroupKey(key: Key): boolean {
  return key.charCodeAt(0) === 0x5f && bucketOf(key) === groupBucket
}

/** Whether the bucket is Carillon's own. Such buckets are in no backup and in no list of buckets. */
export function isReservedBucket(bucket: string): boolean {
  return bucket === lockBucket || bucket === groupBucket || isPointerBucket(bucket)
}

/** As `bucketFault`, for operations that would change locks or pointers behind their users' backs. */
export function ordinaryBucketFault(bucket: string): Fault | undefined {
  if (isPointerBucket(bucket))
    return fault(
      'bad_request',
      `the bucket ${bucket} is reserved for the schedule of jobs: specify the bucket that holds the jobs`
    )
  if (bucket !== lockBucket) return bucketFault(bucket)
  return fault(
    'bad_request',
    `the bucket ${lockBucket} is reserved for locks, which expire automatically: specify another bucket`
  )
}

export function bucketFault(bucket: string): Fault | undefined {
  return bucketPattern.test(bucket) || bucket === lockBucket || isPointerBucket(bucket)
    ? undefined
    : fault(
        'bad_request',
        `bucket ${JSON.stringify(bucket.slice(0, 80))} is not a valid bucket name: use 1 to 64 characters from A-Z a-z 0-9 _ -, beginning with a letter or digit`
      )
}

/** @returns the reason why a key of this size is invalid; undefined if it is valid */
export function keyFault(bytes: number): Fault | undefined {
  if (bytes === 0) return fault('bad_request', 'the key is empty: give it at least one byte')
  if (bytes <= limits.keyBytesMax) return undefined
  return fault(
    'too_large',
    `the key has ${bytes} bytes, over the limit of ${limits.keyBytesMax}: use a shorter key, or a hash of it`,
    {
      limit: limits.keyBytesMax,
      size: bytes
    }
  )
}

/** @param key the key's bytes, already checked by `keyFault` and `bucketFault` */
export function keyOf(bucket: string, key: Uint8Array): Key {
  return `${bucket}\0${Buffer.from(key.buffer, key.byteOffset, key.byteLength).latin1Slice()}` as Key
}

/** @param key any text; its UTF-8 bytes are the key */
export function keyOfText(bucket: string, key: string): Key {
  return `${bucket}\0${Buffer.from(key, 'utf8').latin1Slice()}` as Key
}

export function bucketOf(key: Key): string {
  return key.slice(0, key.indexOf('\0'))
}

/** The key's bytes as the user gave them. */
export function keyBytesOf(key: Key): Buffer {
  return Buffer.from(key.slice(key.indexOf('\0') + 1), 'latin1')
}

/** The position directly before all keys that begin with `first`. */
export function keyBefore(first: Key): Key {
  const last = first.charCodeAt(first.length - 1)
  const shorter = first.slice(0, -1)
  // Without a prefix, `first` ends with the bucket's NUL. No key is empty, so none is skipped.
  if (last === 0) return (first.endsWith('\0') && first.indexOf('\0') === first.length - 1 ? first : shorter) as Key
  return `${shorter}${String.fromCharCode(last - 1)}${'\xff'.repeat(limits.keyBytesMax)}` as Key
}

/** A key as people read it: `bucket/key`. */
export function keyText(key: Key): string {
  return Buffer.from(key, 'latin1').toString('utf8').replace('\0', '/')
}

/** Size of the user's key, in bytes. */
export function keyLengthOf(key: Key): number {
  return key.length - key.indexOf('\0') - 1
}

/** Where the key lies on the ring, 0 ≤ position < 2^32: XXH32 of `bucket NUL key`, seed 0. */
export function positionOf(key: Key): number {
  return hashOfLatin1(key)
}

/** @param partitions a power of two; the ring is divided into that many equal arcs */
export function partitionOf(position: number, partitions: number): number {
  return Math.floor(position / (0x1_0000_0000 / partitions))
}

/** Appends the lowest number that puts the key into `partition`. That takes about as many attempts as there are partitions. */
export function keyInPartition(start: string, partition: number, partitions: number): Key {
  for (let number = 0; ; number++) {
    const key = `${start}${number}` as Key
    if (partitionOf(positionOf(key), partitions) === partition) return key
  }
}

/** Bucket and key together in base64, as the requests of a backup name them. */
export function keyBase64Of(key: Key): string {
  return Buffer.from(key, 'latin1').toString('base64')
}

/**
 * What to do about a size that exceeds `pairBytesMax`. It always names the setting, because a program that stores through a
 * framework cannot change the value.
 * @param size NaN if it is unknown
 */
export function pairAdvice(size: number, otherwise = 'split the value'): string {
  return size > limits.pairBytesCeiling
    ? `${otherwise}, since pairBytesMax cannot exceed ${limits.pairBytesCeiling}`
    : `raise pairBytesMax, or ${otherwise}`
}

/** The refusal of a write that exceeds `pairBytesMax`. @param what precedes the size @param otherwise as for `pairAdvice` */
export function pairTooLarge(size: number, limit: number, what = 'key and value are', otherwise?: string): Fault {
  const detail = `${what} ${size} bytes, over the limit of ${limit}: ${pairAdvice(size, otherwise)}`
  return fault('too_large', detail, { limit, size, outcome: 'refused' })
}
