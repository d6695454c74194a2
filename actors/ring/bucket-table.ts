import { bucketDefaults, type BucketProperties } from '../../model/bucket-properties.ts'
import type { Era } from '../../model/versions/era.ts'
import { hash32 } from '../../model/hash.ts'
import { hexWord } from '../../model/hex-word.ts'
import { groupBucket, isPointerBucket, lockBucket } from '../../model/key.ts'
import { isMergeable } from '../../model/mergeable/bucket-type.ts'
import { type BucketEntry, changedAt, mergeEntries } from './bucket-entry.ts'
import { classesFrom, type KeyClasses } from './key-classes.ts'
import { type Replication, united } from './resize.ts'

/**
 * The properties by which a bucket is served. While its n changes, `n`, `r` and `w` are those of the highest n in use, so that all
 * hosts that may hold a key count as its owners.
 */
export interface ServedProperties extends BucketProperties {
  /** The other values of n in use, highest first. Requests need a quorum of that many first owners, too. */
  readonly smaller?: readonly Replication[] | undefined
  /** Set if this release has changed the bucket's `resolver` or `writes`. */
  readonly era?: Era | undefined
}

/** One entry for each bucket that has properties of its own, or whose properties were removed. */
export type BucketTable = Readonly<Record<string, BucketEntry>>

/** The entry that holds a `Handover`, which has to reach every coordinator and survive restarts. No bucket can have this name. */
export const handoverEntry = '_handover'

/** Limit on buckets with their own properties, not counting removals. */
export const bucketsMax = 1024

/** Cache for `propertiesOf`, which is called for every request. */
const served = new WeakMap<BucketEntry, { readonly defaults: ServedProperties; readonly properties: ServedProperties }>()

/**
 * The defaults of a host in a cluster that was founded with N = `replicas`. All hosts repair and purge by that N, so they have to
 * agree on its quorums. A host that is configured with a higher N keeps its extra copies.
 */
export function defaultsIn(replicas: number, configured: BucketProperties): ServedProperties {
  if (configured.n === replicas) return configured
  if (configured.n > replicas) return { ...configured, smaller: [{ n: replicas, r: 0, w: 0 }] }
  return { ...configured, n: replicas }
}

/** The one place that decides how many owners a bucket's keys have; `ownersOf` names them. */
export function propertiesOf(table: BucketTable, bucket: string, defaults: ServedProperties): ServedProperties {
  const entry = entryOf(table, bucket)
  if (entry === undefined) return defaults
  const known = served.get(entry)
  if (known?.defaults === defaults) return known.properties
  const [highest, ...smaller] = replicationsOf(entry, defaults)
  const chosen = chosenProperties(entry, defaults)
  const version = entry.changed === undefined ? 0 : Math.max(changedAt(entry, 'resolver'), changedAt(entry, 'writes'))
  const era = { version, resolver: chosen.resolver, isNamed: entry.hasEras === true }
  const properties = { ...chosen, ...highest, ...(smaller.length > 0 && { smaller }), ...(version > 0 && { era }) }
  served.set(entry, { defaults, properties })
  return properties
}

/** How many first owners get every write of the bucket, also while its n changes. A reader of one replica asks one of these. */
export function filledOwnersOf({ n, smaller }: ServedProperties): number {
  return smaller?.at(-1)?.n ?? n
}

/** The bucket of locks is consistent even before its first request adds it to the table. */
const unusedLocks: BucketEntry = Object.freeze({ version: 0, writer: '', properties: { type: 'consistent' as const } })
/**
 * The buckets of groups and of jobs' pointers are never in the table. Whatever the hosts' settings, a group's reset must survive a
 * concurrent write, and a restored pointer a concurrent delete.
 */
const unlisted: BucketEntry = Object.freeze({
  version: 0,
  writer: '',
  properties: { resolver: 'siblings', durability: 'flushed' } as const
})

export function entryOf(table: BucketTable, bucket: string): BucketEntry | undefined {
  if (Object.hasOwn(table, bucket)) return table[bucket]
  return bucket === lockBucket ? unusedLocks : bucket === groupBucket || isPointerBucket(bucket) ? unlisted : undefined
}

/** The version of a bucket's own properties; 0 if it has none. */
export function versionOf(table: BucketTable, bucket: string): number {
  const entry = entryOf(table, bucket)
  return entry === undefined || entry.removal !== undefined ? 0 : entry.version
}

/** A bucket's properties as its users have chosen them, whether or not a change of n is complete. */
export function chosenProperties(
  entry: Pick<BucketEntry, 'properties'> | undefined,
  { smaller, ...defaults }: ServedProperties
): BucketProperties {
  if (entry === undefined) return defaults
  const given = { ...defaults, ...entry.properties }
  // The number of votes must not change with a setting.
  const n = given.type === 'consistent' ? (smaller?.[0]?.n ?? defaults.n) : given.n
  // One host may have lowered n while another raised a quorum.
  const properties = { ...given, n, r: Math.min(given.r, n), w: Math.min(given.w, n) }
  if (properties.type === 'consistent') return { ...properties, resolver: 'siblings', durability: 'flushed' }
  // Replicas merge the parts of such values. If only the latest were kept, the others would be lost.
  return isMergeable(properties.type) ? { ...properties, resolver: 'siblings' } : properties
}

/** All values of n by which some host may serve the bucket, highest first. */
export function replicationsOf(
  entry: Pick<BucketEntry, 'properties' | 'resize'> | undefined,
  defaults: ServedProperties
): readonly Replication[] {
  const { n, r, w, type } = chosenProperties(entry, defaults)
  const inherited = entry?.properties.n === undefined && type !== 'consistent' ? (defaults.smaller ?? []) : []
  return united([{ n, r, w }, ...inherited, ...(entry?.resize?.former ?? [])])
}

/** As `replicationsOf`, for callers that need only the values of n. */
export function replicaCountsOf(entry: BucketEntry | undefined, replicas: number): readonly number[] {
  return replicationsOf(entry, { ...bucketDefaults, n: replicas }).map(({ n }) => n)
}

/** Cache for `keyClassesOf`, which is called for each partition. */
const classesOfTables = new WeakMap<BucketTable, KeyClasses>()

export function keyClassesOf(table: BucketTable, replicas: number): KeyClasses {
  const known = classesOfTables.get(table)
  if (known?.replicas === replicas) return known
  const classes = classesFrom(
    Object.entries(table).map(([bucket, entry]) => [bucket, replicaCountsOf(entry, replicas)[0]!]),
    replicas
  )
  classesOfTables.set(table, classes)
  return classes
}

/** All values of n that any bucket uses. */
export function replicaCountsIn(table: BucketTable, replicas: number): readonly number[] {
  const known = replicaCounts.get(table)
  if (known?.[0] === replicas) return known
  const counts = [...new Set([replicas, ...Object.values(table).flatMap(entry => replicaCountsOf(entry, replicas))])]
  replicaCounts.set(table, counts)
  return counts
}

/** The gossip agent asks in each round, and a table may have thousands of buckets. */
const replicaCounts = new WeakMap<BucketTable, readonly number[]>()

/** For each w that a bucket sets by itself, or still uses while its n changes, the name of one such bucket. */
export function writeQuorumsIn(table: BucketTable): ReadonlyMap<number, string> {
  const known = writeQuorums.get(table)
  if (known !== undefined) return known
  const buckets = new Map<number, string>()
  for (const [bucket, { properties, resize }] of Object.entries(table)) {
    const used = [Math.min(properties.w ?? 0, properties.n ?? Infinity), ...(resize?.former.map(({ w }) => w) ?? [])]
    for (const w of used) if (w !== 0) buckets.set(w, bucket)
  }
  writeQuorums.set(table, buckets)
  return buckets
}

const writeQuorums = new WeakMap<BucketTable, ReadonlyMap<number, string>>()

/** The highest n of any bucket. A longer list of owners starts with the shorter one, so it includes the owners of all buckets. */
export function highestN(table: BucketTable, replicas: number): number {
  return Math.max(...replicaCountsIn(table, replicas))
}

/** Identifies the changes of n that are in progress; '' if there are none. */
export function resizesOf(table: BucketTable): string {
  const names = Object.entries(table).flatMap(([bucket, { version, writer, resize }]) =>
    resize === undefined ? [] : `${bucket} ${version} ${writer}`
  )
  return names.length === 0 ? '' : hexWord(hash32(Buffer.from(names.sort().join()), 0))
}

/** Whether any bucket is consistent, so that the owners vote on its keys. */
export function hasVotes(table: BucketTable): boolean {
  for (const bucket in table) if (table[bucket]!.properties.type === 'consistent') return true
  return false
}

/** Whether the bucket was dropped, or is otherwise known not to be consistent. A host that asks for votes may have missed that. */
export function takesNoVotes(table: BucketTable, bucket: string): boolean {
  const entry = entryOf(table, bucket)
  return entry !== undefined && entry.properties.type !== 'consistent'
}

/** The bucket's own properties, without those being unset. */
export function keptProperties(
  table: BucketTable,
  bucket: string,
  unset: readonly (keyof BucketProperties)[] | 'all'
): Partial<BucketProperties> {
  const properties = entryOf(table, bucket)?.properties
  if (properties === undefined || unset === 'all') return {}
  return Object.fromEntries(Object.entries(properties).filter(([name]) => !unset.some(each => each === name)))
}

/** Buckets that users have given properties of their own. */
export function bucketsWithProperties(table: BucketTable): string[] {
  return Object.keys(table).filter(
    bucket => table[bucket]?.removal === undefined && bucket !== lockBucket && bucket !== handoverEntry
  )
}

export function bucketsWithJobs(table: BucketTable): string[] {
  return bucketsWithProperties(table).filter(bucket => table[bucket]!.properties.jobs === 'on')
}

/** Number of the latest removal; 0 if there was none. */
export function lastRemovalOf(table: BucketTable): number {
  return Math.max(droppedOf(table), ...Object.values(table).map(({ removal }) => removal ?? 0))
}

/** Removals up to this number are dropped; 0: none. */
export function droppedOf(table: BucketTable): number {
  let dropped = 0
  for (const entry of Object.values(table)) dropped = Math.max(dropped, entry.dropped ?? 0)
  return dropped
}

/**
 * Merges two tables. Commutative, associative and idempotent, provided that removals are dropped only once every host knows
 * them.
 * @returns `a` itself if `b` adds nothing
 */
export function mergeTables(a: BucketTable, b: BucketTable): BucketTable {
  const dropped = Math.max(droppedOf(a), droppedOf(b))
  let merged: Map<string, BucketEntry> | undefined
  for (const [bucket, entry] of Object.entries(b)) {
    const known = entryOf(a, bucket)
    const later = known === undefined ? entry : mergeEntries(known, entry)
    if (later === known || (known === undefined && isDropped(entry, dropped))) continue
    merged ??= new Map(Object.entries(a))
    merged.set(bucket, later)
  }
  // A bucket may be named __proto__, which cannot be set by an assignment.
  return merged === undefined ? a : Object.fromEntries([...merged].filter(([, entry]) => !isDropped(entry, dropped)))
}

function isDropped({ removal }: BucketEntry, dropped: number): boolean {
  return removal !== undefined && removal <= dropped
}
