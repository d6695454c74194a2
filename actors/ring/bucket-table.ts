import { fault, type Fault, isFault } from '../../model/fault.ts'
import { hash32 } from '../../model/hash.ts'
import { hexWord } from '../../model/hex-word.ts'
import { limits } from '../../model/limits.ts'
import { type BucketType, bucketTypes, isMergeable } from '../../model/mergeable/bucket-type.ts'
import { resolverNameFault } from '../../model/resolver-name.ts'
import { isWhole } from '../../model/value-checks.ts'
import { type Compression, compressions } from '../../model/value-coding.ts'
import type { Durability } from '../../storage/record-store.ts'
import type { Resolver } from '../vnode/vnode-protocol.ts'
import { classesFrom, type KeyClasses } from './key-classes.ts'
import { joinResizes, type Replication, type Resize, united } from './resize.ts'

/** Properties of a bucket. They apply unless the request sets its own. */
export interface BucketProperties {
  readonly n: number
  /** R; 0 means a quorum: n / 2 rounded down, plus 1. */
  readonly r: number
  readonly w: number
  readonly resolver: Resolver
  /** Time to live, in seconds; 0: values do not expire. */
  readonly ttl: number
  readonly durability: Durability
  /** Requests per second that each host coordinates for the bucket. Any more are refused as `rate_limited`. 0: no limit. */
  readonly rate: number
  /** Bytes of keys and values per second, in both directions, at each host. 0 or undefined: no limit. */
  readonly bandwidth?: number
  /** Requests for the bucket that each host has in flight. 0 or undefined: no limit. */
  readonly concurrency?: number
  /** Change feeds of the bucket that each host serves. 0 or undefined: no limit. */
  readonly watchers?: number
  /** How values are compressed before they are stored; undefined: they are not. */
  readonly compression?: Compression
  /** What the bucket's values are; undefined: `plain`. It can be changed only while the bucket is empty. */
  readonly type?: BucketType
  /** Set with the type `consistent`: the datacenter whose hosts vote. */
  readonly home?: string
  /** Name of the merge function that clients apply to siblings, if they have it; undefined or '': none. Hosts do not use it. */
  readonly merge?: string
}

/**
 * The properties by which a bucket is served. While its n changes, `n`, `r` and `w` are those of the highest n in use, so that all
 * hosts that may hold a key count as its owners.
 */
export interface ServedProperties extends BucketProperties {
  /** The other values of n in use, highest first. Requests need a quorum of that many first owners, too. */
  readonly smaller?: readonly Replication[] | undefined
}

/**
 * One entry for each bucket that has properties of its own, or whose properties were removed. The higher version wins; if the
 * versions are equal, the writer's name decides.
 */
export type BucketTable = Readonly<Record<string, BucketEntry>>

export interface BucketEntry {
  readonly version: number
  readonly writer: string
  /** Empty in a removal, so that releases that do not know removals see a bucket with the cluster's defaults. */
  readonly properties: Partial<BucketProperties>
  /**
   * Set if the bucket's properties were removed. The entry is kept, or a host that was away would bring them back. Each removal
   * has a higher number than any removal known to its writer.
   */
  readonly removal?: number
  /** Removals up to this number are known to every host, and are dropped. */
  readonly dropped?: number
  /** Set until the owners for the bucket's new n are filled. It changes without a new version: see `joinResizes`. */
  readonly resize?: Resize
}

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
  const properties = { ...chosenProperties(entry, defaults), ...highest, ...(smaller.length > 0 && { smaller }) }
  served.set(entry, { defaults, properties })
  return properties
}

/** How many first owners get every write of the bucket, also while its n changes. A reader of one replica asks one of these. */
export function filledOwnersOf({ n, smaller }: ServedProperties): number {
  return smaller?.at(-1)?.n ?? n
}

export function entryOf(table: BucketTable, bucket: string): BucketEntry | undefined {
  return Object.hasOwn(table, bucket) ? table[bucket] : undefined
}

/** A bucket's properties as its users have chosen them, whether or not a change of n is complete. */
export function chosenProperties(
  entry: Pick<BucketEntry, 'properties'> | undefined,
  { smaller, ...defaults }: ServedProperties
): BucketProperties {
  const properties = { ...defaults, ...entry?.properties }
  // The number of votes must not change with a setting.
  if (properties.type === 'consistent')
    return { ...properties, n: smaller?.[0]?.n ?? defaults.n, resolver: 'siblings', durability: 'flushed' }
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
  const defaults = { n: replicas, r: 0, w: 0, resolver: 'siblings', ttl: 0, durability: 'flushed', rate: 0 } as const
  return replicationsOf(entry, defaults).map(({ n }) => n)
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
  return [...new Set([replicas, ...Object.values(table).flatMap(entry => replicaCountsOf(entry, replicas))])]
}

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

/** The bucket's own properties, without those being cleared. */
export function keptProperties(
  table: BucketTable,
  bucket: string,
  cleared: readonly (keyof BucketProperties)[] | 'all'
): Partial<BucketProperties> {
  const properties = entryOf(table, bucket)?.properties
  if (properties === undefined || cleared === 'all') return {}
  return Object.fromEntries(Object.entries(properties).filter(([name]) => !cleared.some(each => each === name)))
}

/** Buckets that have properties of their own. */
export function bucketsWithProperties(table: BucketTable): string[] {
  return Object.keys(table).filter(bucket => table[bucket]?.removal === undefined)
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
    const later = known === undefined ? entry : laterOf(known, entry)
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

/** @returns `a` itself if `b` adds nothing */
function laterOf(a: BucketEntry, b: BucketEntry): BucketEntry {
  if (a.version !== b.version) return a.version > b.version ? a : b
  if (a.writer !== b.writer) return a.writer > b.writer ? a : b
  const resize = joinResizes(a.resize, b.resize)
  return resize === a.resize ? a : resize === undefined ? b : { ...a, resize }
}

const propertyNames: readonly (keyof BucketProperties)[] = [
  'n',
  'r',
  'w',
  'resolver',
  'ttl',
  'durability',
  'rate',
  'bandwidth',
  'concurrency',
  'watchers',
  'compression',
  'type',
  'merge'
]

const presets: Readonly<Record<string, (n: number) => { r: number; w: number }>> = Object.freeze({
  'read-fast': n => ({ r: 1, w: n }),
  'write-fast': n => ({ r: n, w: 1 }),
  balanced: () => ({ r: 0, w: 0 })
})

/** A user's changes to a bucket's properties. */
export interface BucketChange {
  readonly properties: Partial<BucketProperties>
  /** Properties that return to the cluster's defaults. */
  readonly cleared: readonly (keyof BucketProperties)[]
}

/**
 * Validates properties sent by a user; null clears one.
 * @param before the bucket's current properties, or the cluster's defaults
 * @returns a fault that names the first invalid one
 */
export function bucketChangeOf(input: unknown, before: BucketProperties, defaults: BucketProperties): BucketChange | Fault {
  if (typeof input !== 'object' || input === null || Array.isArray(input))
    return fault('bad_request', 'bucket properties must be a JSON object')
  const given = Object.entries(input)
  const cleared: (keyof BucketProperties)[] = []
  for (const [name] of given.filter(([, value]) => value === null)) {
    if (name === 'preset') cleared.push('r', 'w')
    else if (isPropertyName(name)) cleared.push(name)
    else return unknownProperty(name)
  }
  const n = cleared.includes('n') ? defaults.n : before.n
  const properties = givenProperties(Object.fromEntries(given.filter(([, value]) => value !== null)), n)
  return isFault(properties) ? properties : { properties, cleared }
}

const bucketLimits = Object.freeze({
  rate: { max: limits.requestsPerSecondMax, of: 'requests per second' },
  bandwidth: { max: limits.bytesPerSecondMax, of: 'bytes per second' },
  concurrency: { max: limits.requestsInFlightMax, of: 'requests in flight' },
  watchers: { max: limits.watchersMax, of: 'open change feeds' }
})

function givenProperties(given: Readonly<Record<string, unknown>>, defaultN: number): Partial<BucketProperties> | Fault {
  const properties: { -readonly [P in keyof BucketProperties]?: BucketProperties[P] } = {}
  const n = given['n'] ?? defaultN
  if (!isWhole(n, 1, limits.replicasMax)) return bad('n', n, `a whole number from 1 to ${limits.replicasMax}`)
  for (const [name, value] of Object.entries(given)) {
    switch (name) {
      case 'n':
        properties.n = n
        break
      case 'r':
      case 'w':
        if (!isWhole(value, 0, n)) return bad(name, value, `a whole number from 1 to n (${n}), or 0 for a quorum`)
        properties[name] = value
        break
      case 'preset': {
        const preset = typeof value === 'string' && Object.hasOwn(presets, value) ? presets[value] : undefined
        if (preset === undefined) return bad(name, value, Object.keys(presets).join(' or '))
        Object.assign(properties, preset(n))
        break
      }
      case 'resolver':
        if (value !== 'siblings' && value !== 'last-write-wins') return bad(name, value, 'siblings or last-write-wins')
        properties.resolver = value
        break
      case 'ttl':
        if (!isWhole(value, 0, 2 ** 31)) return bad(name, value, 'a whole number of seconds, or 0 for none')
        properties.ttl = value
        break
      case 'durability':
        if (value !== 'flushed' && value !== 'committed') return bad(name, value, 'flushed or committed')
        properties.durability = value
        break
      case 'rate':
      case 'bandwidth':
      case 'concurrency':
      case 'watchers': {
        const { max, of } = bucketLimits[name]
        if (!isWhole(value, 0, max))
          return bad(name, value, `a whole number of ${of} for each host, from 1 to ${max}, or 0 for no limit`)
        properties[name] = value
        break
      }
      case 'compression': {
        const compression = compressions.find(each => each === value)
        if (compression === undefined) return bad(name, value, compressions.join(' or '))
        properties.compression = compression
        break
      }
      case 'type': {
        const type = bucketTypes.find(each => each === value)
        if (type === undefined) return bad(name, value, bucketTypes.join(' or '))
        properties.type = type
        break
      }
      case 'merge': {
        const wrong = resolverNameFault(value)
        if (wrong !== undefined) return { ...wrong, detail: `bucket property merge: ${wrong.detail}` }
        properties.merge = value as string
        break
      }
      default:
        return unknownProperty(name)
    }
  }
  return properties
}

function isPropertyName(name: string): name is keyof BucketProperties {
  return propertyNames.some(each => each === name)
}

function unknownProperty(name: string): Fault {
  const known = 'n, r, w, preset, resolver, ttl, durability, rate, bandwidth, concurrency, watchers, compression, type, merge'
  return fault('bad_request', `bucket property ${JSON.stringify(name.slice(0, 64))} is unknown: use one of ${known}`)
}

function bad(name: string, value: unknown, allowed: string): Fault {
  return fault('bad_request', `bucket property ${name} is ${JSON.stringify(value)?.slice(0, 80)}: expected ${allowed}`)
}
