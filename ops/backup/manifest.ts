import type { GroupName } from '../../actors/feed/groups/group-protocol.ts'
import type { UserTable } from '../../model/access/user-table.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { bucketFault } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { digestOfText } from '../../model/text-digest.ts'
import { isObject, isWholeNumber } from '../../model/value-checks.ts'
import { isTooDeep, jsonDepthMax } from '../../model/json-text.ts'
import { WorkFailure } from '../work-failure.ts'
import type { WrittenSegment } from './segment-format.ts'

/** One partition of a cut. */
export interface PartCut {
  readonly partition: number
  readonly records: number
  /** Number of records that consist only of a delete. */
  readonly tombstones: number
  /** Size of keys and records together. */
  readonly bytes: number
  /** Merkle roots over all its records, one for each existing class of keys. */
  readonly trees: readonly CutTree[]
  /** Oldest first; a later segment overrides earlier ones. */
  readonly segments: readonly WrittenSegment[]
  /** Whether all owners agreed on the roots. If false, there were writes meanwhile, or the owners differed. */
  readonly isProven: boolean
  /** Whether the partition is unchanged since the parent cut. */
  readonly isUnchanged: boolean
  /** Hosts that were not read, or only in part. */
  readonly unread: readonly string[]
  /** Other datacenters whose undelivered writes could not all be read; missing if there are none. */
  readonly away?: readonly string[]
  /** Whether the only copies of some writes may be missing, or records were too large to transfer. */
  readonly isPartial: boolean
}

export interface CutTree {
  readonly n: number
  readonly keys: number
  /** 16 hex digits. */
  readonly root: string
}

/** A cut: the data that a cluster held at one time. */
export interface Manifest {
  readonly version: 1
  readonly id: string
  /** The cut that this one extends; null if there is none. */
  readonly parent: string | null
  readonly cluster: string
  readonly cluster_id: string
  readonly partitions: number
  readonly replicas: number
  readonly hosts: readonly { readonly name: string; readonly uid: number }[]
  /** Properties of the buckets that have any of their own. */
  readonly buckets: Readonly<Record<string, Partial<BucketProperties>>>
  /** With the hashes of their tokens. Missing if they were left out, as by earlier releases, which ignore this member. */
  readonly users?: UserTable
  /** Consumer groups; missing if there are none. Earlier releases ignore this member. */
  readonly groups?: readonly GroupName[]
  /** The only bucket that was read; null for all. */
  readonly bucket: string | null
  /** ISO 8601. The cut contains every write acknowledged before this time. */
  readonly began: string
  readonly ended: string
  /** Whether hosts were omitted that may have held the only copy of a write. */
  readonly isPartial: boolean
  readonly parts: readonly PartCut[]
}

/** The datacenters whose latest writes the cut may lack. */
export function awayDuring({ parts }: Manifest): string[] {
  return [...new Set(parts.flatMap(({ away = [] }) => away))].sort()
}

/** A manifest is missing, damaged, or not a manifest at all. */
export class BadManifest extends WorkFailure {
  constructor(what: string) {
    super(what)
    this.name = 'BadManifest'
  }
}

export function encodeManifest(cut: Manifest): string {
  const text = JSON.stringify(cut)
  return `{"format":"carillon-backup","sha256":"${digestOfText(text)}",\n"cut":${text}}\n`
}

/** @throws {BadManifest} names the file and what is wrong with it */
export function decodeManifest(text: string, path: string): Manifest {
  const bad = (why: string) => new BadManifest(`${path} ${why}`)
  let file: unknown
  try {
    file = JSON.parse(text)
  } catch {
    throw bad('is damaged: it is not JSON')
  }
  if (isTooDeep(text)) throw bad(`is not the manifest of a backup: it is nested deeper than ${jsonDepthMax} levels`)
  const { format, sha256, cut } = membersOf(file)
  if (format !== 'carillon-backup') throw bad('is not the manifest of a backup')
  const { version } = membersOf(cut)
  if (version !== 1)
    throw bad(`has version ${String(version)}, but this command supports 1: use the release of Carillon that wrote it`)
  if (sha256 !== digestOfText(JSON.stringify(cut))) throw bad('is damaged: its checksum does not match')
  if (!isManifest(cut)) throw bad('is not the manifest of a backup: members are missing or invalid')
  return cut
}

type Members = Readonly<Record<string, unknown>>

function membersOf(value: unknown): Members {
  return isObject(value) ? value : {}
}

/**
 * A valid checksum does not make a manifest trustworthy. This check keeps sizes within limits, and paths within the directory.
 */
function isManifest(cut: unknown): cut is Manifest {
  const { id, parent, cluster, cluster_id, partitions, replicas, hosts, buckets, bucket, began, ended, isPartial, parts } =
    membersOf(cut)
  return (
    [id, cluster, cluster_id, began, ended].every(each => typeof each === 'string') &&
    /^[A-Za-z0-9_-]{1,64}$/.test(cluster_id as string) &&
    (parent === null || typeof parent === 'string') &&
    (bucket === null || (typeof bucket === 'string' && bucketFault(bucket) === undefined)) &&
    isWholeNumber(partitions, 1, limits.partitionsMax) &&
    isWholeNumber(replicas, 1, limits.replicasMax) &&
    typeof isPartial === 'boolean' &&
    Array.isArray(hosts) &&
    hosts.every(host => typeof membersOf(host)['name'] === 'string' && isWholeNumber(membersOf(host)['uid'], 0, 0xffff_ffff)) &&
    Object.entries(membersOf(buckets)).every(
      ([name, properties]) => bucketFault(name) === undefined && areProperties(properties)
    ) &&
    areRows(membersOf(cut)['users']) &&
    areGroups(membersOf(cut)['groups']) &&
    Array.isArray(parts) &&
    parts.length === partitions &&
    parts.every((part, partition) => isPart(part) && part.partition === partition)
  )
}

/** The cluster checks the rest, so that an invalid user does not keep the records from being restored. */
function areRows(users: unknown): boolean {
  return users === undefined || (isObject(users) && Object.values(users).every(isObject))
}

function areGroups(groups: unknown = []): boolean {
  const isName = (each: unknown) => ['bucket', 'prefix', 'group'].every(member => typeof membersOf(each)[member] === 'string')
  return Array.isArray(groups) && groups.every(isName)
}

function areProperties(value: unknown): boolean {
  const { n } = membersOf(value)
  return typeof value === 'object' && value !== null && (n === undefined || isWholeNumber(n, 1, limits.replicasMax))
}

/** Also used for a line of a journal. */
export function isPart(value: unknown): value is PartCut {
  const {
    partition,
    records,
    tombstones,
    bytes,
    trees,
    segments,
    isProven,
    isUnchanged,
    unread,
    away = [],
    isPartial
  } = membersOf(value)
  return (
    [partition, records, tombstones, bytes].every(each => isWholeNumber(each, 0, Number.MAX_SAFE_INTEGER)) &&
    typeof isProven === 'boolean' &&
    typeof isUnchanged === 'boolean' &&
    typeof isPartial === 'boolean' &&
    [unread, away].every(names => Array.isArray(names) && names.every(name => typeof name === 'string')) &&
    Array.isArray(trees) &&
    trees.every(isTree) &&
    Array.isArray(segments) &&
    segments.every(isSegment)
  )
}

function isTree(value: unknown): boolean {
  const { n, keys, root } = membersOf(value)
  return isWholeNumber(n, 1, limits.replicasMax) && isWholeNumber(keys, 0, Number.MAX_SAFE_INTEGER) && isHex(root, 16)
}

function isSegment(value: unknown): boolean {
  const { hash, bytes, entries } = membersOf(value)
  return isHex(hash, 64) && isWholeNumber(bytes, 0, Number.MAX_SAFE_INTEGER) && isWholeNumber(entries, 0, Number.MAX_SAFE_INTEGER)
}

function isHex(value: unknown, digits: number): boolean {
  return typeof value === 'string' && value.length === digits && /^[0-9a-f]*$/.test(value)
}
