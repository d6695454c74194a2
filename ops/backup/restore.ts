import { changedAt } from '../../actors/ring/bucket-entry.ts'
import { chosenProperties, entryOf, highestN, propertiesOf } from '../../actors/ring/bucket-table.ts'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { type ReplicaSet, RingIndex } from '../../actors/ring/ring-index.ts'
import { takesPart } from '../../actors/ring/participants.ts'
import { type HostView, hostsOfAll, type RingView } from '../../actors/ring/ring-view.ts'
import { encodeParcel } from '../../actors/vnode/moves/parcel.ts'
import type { OfferOutcome } from '../../actors/vnode/vnode-protocol.ts'
import { closedFault } from '../../actors/ring/handover.ts'
import { badRequest, errorOf, StoreError, isTemporaryError } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { hasKeys } from '../../api/listing/bucket-contents.ts'
import { isOfLaterEra, withoutEra } from '../../model/versions/era.ts'
import { fault } from '../../model/fault.ts'
import { bucketOf, partitionOf, positionOf } from '../../model/key.ts'
import { hasValue } from '../../model/mergeable/folded.ts'
import { emptySiblings } from '../../model/versions/siblings.ts'
import { encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { uidOf } from '../../model/versions/version-vector.ts'
import { wireOfAll, wireOfCheckedChanges, wireOfParcels, wireOfRecovery } from '../../model/wire-version.ts'
import { answered } from '../host-questions.ts'
import { askVnode, changingHosts, tryVnode } from './backup.ts'
import { askMs, isQuorum, KeyOwners, storeOwing, tooFew } from './key-owners.ts'
import { ownersAhead } from './owners-ahead.ts'
import { heldBuckets } from './receipts.ts'
import { mergeRecord } from './record-merge.ts'
import { mirrorRecord } from './record-mirror.ts'
import { fitsType, isBareEnvelope } from './restore-as-new.ts'
import {
  type CutHistory,
  done,
  formOf,
  isHeld,
  type RestoredRecord,
  type RestoreRecord,
  type RestoreTerms
} from './restore-outcome.ts'
import type { StepCore } from './restore-step.ts'

/** Two offers and two requests for a single record must fit into the time that the caller waits. */
const offerMs = 4_000
const asksAtOnce = 4_096

/**
 * Merges records of a backup into those of the owners of their keys, or mirrors them.
 * @throws {StoreError} bad_request if a record claims to come from a host of this cluster; unavailable if this host's buckets
 * differ from those of the terms
 */
export async function restoreRecords(
  core: StepCore,
  described: RingKeeperReply,
  given: readonly RestoreRecord[],
  terms: RestoreTerms
): Promise<readonly RestoredRecord[]> {
  const { view, table, defaults } = described
  checkTerms(described, terms)
  const { isDry, isForeign, isMirror } = terms
  const closed = isDry ? undefined : closedFault(table, view)
  if (closed !== undefined) throw errorOf(closed)
  const records = given.map(record => withoutUnknownEra(record, described, isForeign))
  if (isForeign && !isMirror) for (const record of records) checkForeign(view, record)
  const mayMerge = (record: RestoreRecord): boolean => {
    const { type } = propertiesOf(table, bucketOf(record.key), defaults)
    if (type === 'consistent' && (isForeign || isMirror)) return false
    return fitsType(record.siblings, type) && !(isMirror && isForeign && writerAmong(view, record) !== undefined)
  }
  const bare = new Set(
    records.filter(({ key, siblings }) =>
      isBareEnvelope(siblings, entryOf(table, bucketOf(key))?.properties ?? {}, core.wallMs())
    )
  )
  const ahead = await ownersAheadOf(core, described, records)
  const offered = records.filter(
    record =>
      mayMerge(record) && !bare.has(record) && !ahead.has(record) && (!isMirror || hasValue(record.siblings, core.wallMs()))
  )
  const restored = new Map<RestoreRecord, RestoredRecord>()
  if (wireOfAll(view.hosts) >= wireOfParcels)
    await Promise.all(parcelsOf(described, offered).map(parcel => restoreParcel(core, parcel, isDry, restored)))
  const restoreRecord = async (record: RestoreRecord): Promise<RestoredRecord> => {
    const owners = new KeyOwners(core, described, record.key, ahead.get(record) ?? [])
    if (!isMirror) return mergeRecord(core, owners, record, terms)
    // A mirror reads a consistent key as a client does, which would not notice a value that another datacenter has purged.
    if (ahead.has(record) && owners.properties.type === 'consistent') await owners.read()
    const wanted = bare.has(record) ? { ...record, siblings: emptySiblings } : record
    return mirrorRecord(core, owners, wanted, { isDry, mayMerge: mayMerge(record) })
  }
  return Promise.all(records.map(async record => restored.get(record) ?? restoreRecord(record).catch(failureOf)))
}

/** An era that this cluster has not had would keep last-write-wins from applying to the key. */
function withoutUnknownEra(record: RestoreRecord, { table, defaults }: RingKeeperReply, isForeign: boolean): RestoreRecord {
  const era = isForeign ? undefined : propertiesOf(table, bucketOf(record.key), defaults).era
  if (!isOfLaterEra(record.siblings.context, era)) return record
  const siblings = { ...record.siblings, context: withoutEra(record.siblings.context) }
  return { ...record, siblings, bytes: encodeSiblings(siblings) }
}

function checkTerms({ view, table, defaults }: RingKeeperReply, terms: RestoreTerms): void {
  if (terms.isMirror && wireOfAll(hostsOfAll(view)) < wireOfRecovery)
    throw badRequest('some hosts run a release that cannot mirror a backup: upgrade all hosts first')
  const changing = terms.isMirror ? changingHosts(view).map(({ name }) => name) : []
  if (changing.length > 0)
    throw errorOf(
      fault(
        'unavailable',
        `the ring is changing for ${changing.join(', ')}: run the restore with --mirror again once the change is complete`
      )
    )
  for (const [bucket, n] of terms.buckets) {
    const here = chosenProperties(entryOf(table, bucket), defaults).n
    if (here === n) continue
    throw errorOf(
      fault('unavailable', `bucket ${bucket} has n = ${here} on this host, but the restore expects ${n}: try again in a moment`)
    )
  }
  for (const form of terms.forms) {
    const bucket = form.split(' ', 1)[0]!
    if (formOf(bucket, entryOf(table, bucket)?.properties) === form) continue
    throw errorOf(
      fault(
        'unavailable',
        `bucket ${bucket.slice(0, 64)} has a different type or resolver on this host than the restore expects: try again in a moment`
      )
    )
  }
}

function failureOf(error: unknown): RestoredRecord {
  if (!(error instanceof StoreError)) throw error
  const { code, retryAfterMs, outcome } = error
  const refusal = { code, ...(retryAfterMs !== undefined && { retryAfterMs }), ...(outcome === 'indeterminate' && { outcome }) }
  return { outcome: 'failed', why: error.message, mayRetry: code === 'precondition_failed' || isTemporaryError(error), refusal }
}

/** @param buckets those that have properties in the cut */
export async function historyOf(
  core: StoreCore,
  described: RingKeeperReply,
  cut: string,
  beganMs: number,
  buckets: readonly string[]
): Promise<CutHistory> {
  const { table, defaults } = described
  const held = await heldBuckets(core, described, cut)
  const [removed, inUse]: [string[], string[]] = [[], []]
  for (const bucket of buckets) {
    const entry = entryOf(table, bucket)
    const isReset = entry === undefined ? isHeld(held, bucket) : entry.removal !== undefined
    if (isReset && (await hasKeys(core, { table, defaults }, bucket))) inUse.push(bucket)
    // A snapshot may bring back a drop from before the cut. Only clocks tell, so this must not affect any key.
    else if (isReset && entry?.changed !== undefined && entry.version < beganMs) continue
    const hasLostType = entry?.properties.type === undefined && changedAt(entry, 'type') > 0
    if (hasLostType || entry?.removal !== undefined) removed.push(bucket)
  }
  return { held, removed, in_use: inUse }
}

/** Records of one partition and bucket, which therefore have the same owners. */
interface Parcel {
  readonly view: RingView
  readonly partition: number
  readonly n: number
  readonly set: ReplicaSet
  readonly records: RestoreRecord[]
}

function parcelsOf({ view, table, defaults }: RingKeeperReply, records: readonly RestoreRecord[]): Parcel[] {
  const ring = new RingIndex(view, '')
  const parcels = new Map<string, Parcel>()
  for (const record of records) {
    const [partition, bucket] = [partitionOf(positionOf(record.key), view.partitions), bucketOf(record.key)]
    let parcel = parcels.get(`${partition}/${bucket}`)
    if (parcel === undefined) {
      const properties = propertiesOf(table, bucket, defaults)
      parcel = { view, partition, n: properties.n, set: ring.replicasOf(partition, properties), records: [] }
      parcels.set(`${partition}/${bucket}`, parcel)
    }
    parcel.records.push(record)
  }
  return [...parcels.values()]
}

/** The result of `ownersAhead` for each record that has such owners. */
async function ownersAheadOf(
  core: StepCore,
  described: RingKeeperReply,
  records: readonly RestoreRecord[]
): Promise<ReadonlyMap<RestoreRecord, readonly HostView[]>> {
  const ahead = new Map<RestoreRecord, readonly HostView[]>()
  if ((described.view.others ?? []).length === 0) return ahead
  await Promise.all(
    parcelsOf(described, records).map(async ({ view, partition, n, records: alike }) => {
      const hosts = await ownersAhead(core, view, { partition, n, key: alike[0]!.key })
      if (hosts.length > 0) for (const record of alike) ahead.set(record, hosts)
    })
  )
  return ahead
}

/**
 * Restores the records whose keys no owner knows, and skips those that all owners have. The owners are asked first, because one
 * that missed a delete must not receive the old value alone.
 * @param restored receives the outcomes; records without one have to be merged one by one
 */
async function restoreParcel(
  core: StepCore,
  parcel: Parcel,
  isDry: boolean,
  restored: Map<RestoreRecord, RestoredRecord>
): Promise<void> {
  const looks = await offer(core, parcel, parcel.records, true)
  const fresh = parcel.records.filter((_, at) => looks?.every(outcomes => outcomes[at] === 'new'))
  for (const [at, record] of parcel.records.entries())
    if (looks?.every(outcomes => outcomes[at] === 'same') === true) restored.set(record, done('known'))
  const taken = isDry || fresh.length === 0 ? [] : await offer(core, parcel, fresh, false)
  for (const [at, record] of fresh.entries())
    if (taken?.every(outcomes => outcomes[at] !== 'other') === true) restored.set(record, done('new'))
}

/** @returns the outcomes at each owner that answered; undefined if these are not a quorum */
async function offer(
  core: StepCore,
  { view, partition, set }: Parcel,
  records: readonly RestoreRecord[],
  isDry: boolean
): Promise<(readonly OfferOutcome[])[] | undefined> {
  const parcel = encodeParcel(records.map(({ key, bytes }) => ({ key, siblings: bytes })))
  const message = { kind: 'offer', frame: parcel, isDry, work: 'backup' } as const
  const hosts = set.replicas.map(({ host }) => host)
  const replies = await (isDry
    ? Promise.all(hosts.map(host => tryVnode(core, host, partition, message, offerMs)))
    : storeOwing(core, view, hosts, partition, message, offerMs))
  if (!isQuorum(set, index => replies[index]?.kind === 'offer-taken')) return undefined
  return replies.flatMap(reply => (reply?.kind === 'offer-taken' ? [reply.outcomes] : []))
}

/** Uids are random. If two clusters shared one, two values could have the same dot. */
function checkForeign(view: RingView, record: RestoreRecord): void {
  const host = writerAmong(view, record)?.name
  if (host === undefined) return
  throw badRequest(
    `key ${JSON.stringify(record.key.slice(0, 80))} was written in another cluster, by a host with the same uid as ${host}: make ${host} rejoin with an empty directory before you restore this backup, or use --mirror`
  )
}

/** A host whose uid the record names. */
function writerAmong({ hosts }: RingView, { siblings: { context, versions } }: RestoreRecord): HostView | undefined {
  const ids = [context.vector, context.cloud].flatMap(dots => dots.filter((_, at) => at % 2 === 0))
  const uids = new Set([...ids, ...versions.map(({ vnode }) => vnode)].map(uidOf))
  return hosts.find(({ uid }) => uids.has(uid))
}

/**
 * Announces to the owners of some partitions that records of a backup will arrive. From then on no floor is raised.
 * @throws {StoreError} unavailable if fewer than a quorum of a partition's owners confirmed
 */
export async function openRestore(
  core: StepCore,
  { view, table }: RingKeeperReply,
  restore: { readonly id: string; readonly bucket: string | undefined },
  partitions: readonly number[]
): Promise<void> {
  const ring = new RingIndex(view, '')
  const n = highestN(table, view.replicas)
  await Promise.all(
    partitions.map(async partition => {
      const set = ring.replicasOf(partition, { n })
      const owners = set.replicas.map(({ host }) => host)
      const replies = await Promise.all(
        owners.map(host => tryVnode(core, host, partition, { kind: 'open-restore', ...restore }, askMs))
      )
      if (isQuorum(set, index => replies[index]?.kind === 'stored')) return
      throw tooFew(owners, replies, `the restore is not open in partition ${partition}: `)
    })
  )
}

/**
 * Ends the restore at every host, as former owners of a partition may know of it, too.
 * @param id undefined ends all restores, in all datacenters
 * @returns hosts that could not be reached
 */
export async function closeRestore(
  core: StoreCore,
  view: RingView,
  id: string | undefined,
  partitions: readonly number[]
): Promise<readonly string[]> {
  const hosts = id === undefined ? hostsOfAll(view) : view.hosts
  if (id === undefined && wireOfAll(hosts) < wireOfCheckedChanges)
    throw badRequest(
      'some hosts run an older release, which needs the backup directory to finish a restore: specify the directory, or upgrade those hosts'
    )
  const unreached = new Set<string>()
  const close = async (partition: number, host: HostView): Promise<void> => {
    if (unreached.has(host.name)) return
    const reply = await answered(askVnode(core, host, partition, { kind: 'close-restore', id }, askMs))
    if (reply?.kind !== 'stored') unreached.add(host.name)
  }
  const atOnce = Math.max(1, Math.floor(asksAtOnce / Math.max(1, hosts.length)))
  for (let from = 0; from < partitions.length; from += atOnce) {
    const some = partitions.slice(from, from + atOnce)
    await Promise.all(some.flatMap(partition => hosts.map(host => close(partition, host))))
  }
  return hosts.flatMap(host => (takesPart(host) && unreached.has(host.name) ? host.name : [])).sort()
}
