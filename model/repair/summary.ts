import { type Cursor, MalformedBytes, readVarint, varintLength, writeVarint } from '../versions/dot-codec.ts'
import { bucketOf, type Key, keyLengthOf } from '../key.ts'
import { isEntry } from '../mergeable/entry.ts'
import { expiryTimes, hasValue } from '../mergeable/folded.ts'
import { MerkleTree, treeFanOut } from './merkle-tree.ts'
import type { Siblings } from '../versions/siblings.ts'
import { decodeSiblings, digestOf } from '../versions/siblings-codec.ts'
import { MalformedValue, plainRecordLength } from '../versions/value-coding.ts'

const counts = ['records', 'bytes', 'live', 'liveBytes', 'tombstones', 'expiring'] as const
const never = Number.POSITIVE_INFINITY

/** The records of one bucket in one partition. */
export class BucketSummary {
  records = 0
  /** Size of all keys and records, as stored. */
  bytes = 0
  /** Records that hold a value. An expired value counts until it is erased. */
  live = 0
  /** Size of their keys without the bucket, and of their records without compression. */
  liveBytes = 0
  /** Records that hold nothing but tombstones. */
  tombstones = 0
  /** Records with a value that expires, or with the tombstone of one that has expired. */
  expiring = 0
  /** No value expires before this time, in ms since 1970. It rises only when no record expires any more, and at a recount. */
  expiresMs = never
  readonly tree: MerkleTree

  constructor(tree = new MerkleTree(1)) {
    this.tree = tree
  }

  /** @param sign 1 adds the record, -1 removes it @throws {MalformedBytes | MalformedValue} before anything is changed */
  count(key: Key, record: Uint8Array, sign: 1 | -1, siblings = decodeSiblings(record)): void {
    const { context, versions } = siblings
    const only = versions.length === 1 && !isEntry(versions[0]!) && !versions[0]!.tombstone ? versions[0]! : undefined
    const expiresMs = only === undefined ? expiryTimes(versions).reduce((a, b) => Math.min(a, b), never) : only.expiresMs || never
    if (only !== undefined || hasValue(siblings, 0)) {
      this.liveBytes += sign * (keyLengthOf(key) + plainRecordLength(versions, record.length))
      this.live += sign
    }
    this.records += sign
    this.bytes += sign * (key.length + record.length)
    if (only === undefined && versions.every(({ tombstone }) => tombstone)) this.tombstones += sign
    if (only === undefined ? versions.some(version => version.expiresMs !== 0) : expiresMs !== never) this.expiring += sign
    if (this.expiring === 0) this.expiresMs = never
    if (sign < 0) return this.tree.remove(key, digestOf(record))
    this.expiresMs = Math.min(this.expiresMs, expiresMs)
    this.tree.add(key, digestOf(record))
    this.tree.see(context.vector)
    this.tree.see(context.cloud)
  }

  get isNegative(): boolean {
    return Math.min(this.records, this.bytes, this.live, this.liveBytes, this.tombstones, this.expiring) < 0
  }

  /** The numbers that follow from the records alone. `expiresMs` and `seen` also depend on records that were replaced. */
  get exact(): number[] {
    return counts.map(name => this[name]).concat(this.tree.leaves)
  }

  /** Varints: the earliest expiry (0: none), the counts, the two halves of each leaf, and the pairs of `seen`. */
  encode(): Uint8Array {
    const expiresMs = this.expiresMs === never ? 0 : Math.min(Math.max(1, Math.floor(this.expiresMs)), Number.MAX_SAFE_INTEGER)
    const numbers = [expiresMs].concat(this.exact, this.tree.seen)
    let length = 0
    for (const number of numbers) length += varintLength(number)
    const bytes = Buffer.allocUnsafe(length)
    let at = 0
    for (const number of numbers) at = writeVarint(bytes, at, number)
    return bytes
  }

  /** @throws {MalformedBytes} if the bytes end too early */
  static decode(bytes: Uint8Array): BucketSummary {
    const cursor: Cursor = { bytes, at: 0 }
    const read = (length: number): number[] => {
      const numbers: number[] = []
      while (numbers.length < length) numbers.push(readVarint(cursor))
      return numbers
    }
    const expiresMs = readVarint(cursor)
    const figures = read(counts.length)
    const summary = new BucketSummary(MerkleTree.ofLeaves(read(2 * treeFanOut), figures[0]!))
    summary.expiresMs = expiresMs || never
    for (let at = 0; at < counts.length; at++) summary[counts[at]!] = figures[at]!
    while (cursor.at < bytes.length) summary.tree.see(read(2))
    return summary
  }
}

/**
 * The counts and the top of the Merkle tree of one partition's users' keys. It is kept by bucket, so that it stays valid when the
 * n of a bucket changes.
 * @see docs/internals/storage.md#summaries
 */
export class Summary {
  /** A bucket without records is absent. */
  readonly buckets = new Map<string, BucketSummary>()
  /** Records that were left out at the last count, because they could not be read. */
  damaged = 0

  total(name: (typeof counts)[number]): number {
    let total = 0
    for (const bucket of this.buckets.values()) total += bucket[name]
    return total
  }

  /**
   * Counts a write or an erasure.
   * @returns false if a record cannot be decoded, or the summary cannot have included `before`. It must then be discarded
   */
  change(
    key: Key,
    before: Uint8Array | undefined,
    after: Uint8Array | undefined,
    decoded?: readonly [before: Siblings | undefined, after: Siblings | undefined]
  ): boolean {
    const name = bucketOf(key)
    const known = this.buckets.get(name)
    const bucket = known ?? new BucketSummary()
    try {
      if (before !== undefined) bucket.count(key, before, -1, decoded?.[0])
      if (before !== undefined && bucket.isNegative) return false
      if (after !== undefined) bucket.count(key, after, 1, decoded?.[1])
    } catch (error) {
      if (error instanceof MalformedBytes || error instanceof MalformedValue) return false
      throw error
    }
    if (bucket.records <= 0) this.buckets.delete(name)
    else if (known === undefined) this.buckets.set(name, bucket)
    return true
  }

  /** Whether this summary is right, given a new count of the same records. */
  agreesWith(counted: Summary): boolean {
    if (this.buckets.size !== counted.buckets.size || this.damaged !== counted.damaged) return false
    return [...counted.buckets].every(([name, bucket]) => {
      const own = this.buckets.get(name)
      return own !== undefined && own.exact.join() === bucket.exact.join() && own.expiresMs <= bucket.expiresMs
    })
  }

  copy(): Summary {
    const copy = new Summary()
    copy.damaged = this.damaged
    for (const [name, bucket] of this.buckets) copy.buckets.set(name, BucketSummary.decode(bucket.encode()))
    return copy
  }
}
