import { chosenProperties, entryOf, highestN, propertiesOf } from '../../actors/ring/bucket-table.ts'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { type Replica, type ReplicaSet, RingIndex } from '../../actors/ring/ring-index.ts'
import type { HostView, RingView } from '../../actors/ring/ring-view.ts'
import { encodeFrame } from '../../actors/vnode/record-frame.ts'
import type { OfferOutcome, VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { fault } from '../../model/fault.ts'
import { admitted } from '../../model/floor.ts'
import { bucketOf, type Key, partitionOf, positionOf } from '../../model/key.ts'
import { quorumOf } from '../../model/quorum.ts'
import { emptySiblings, isDeleted, merge, relation, type Siblings } from '../../model/siblings.ts'
import { decodeSiblingsOrEmpty, digestOf, encodeSiblings } from '../../model/siblings-codec.ts'
import { uidOf } from '../../model/version-vector.ts'
import { wireOfAll, wireOfCalm } from '../../model/wire-version.ts'
import { askVnode, tryVnode } from './backup.ts'
import { answered } from '../host-questions.ts'
import { fitsType, restoreAsNew, restoreByValue } from './restore-as-new.ts'
import type { RestoredRecord, RestoreOutcome } from './restore-outcome.ts'
import { badRequest, errorOf } from '../../api/client/errors.ts'
import type { StoreCore } from '../../api/client/store-core.ts'

export interface RestoreRecord {
  readonly key: Key
  /** The record as stored in the backup, already decoded once to make sure that it is valid. */
  readonly bytes: Uint8Array
  readonly siblings: Siblings
}

export interface RestoreTerms {
  /** Only report the outcome, and write nothing. */
  readonly isDry: boolean
  /** Write keys that were deleted since the backup as new values, with dots of this cluster. */
  readonly asNew: boolean
  /** Whether the backup comes from another cluster. */
  readonly isForeign: boolean
  /** [bucket, n] as the caller knows them. This host must have the same n for each. */
  readonly buckets: readonly (readonly [string, number])[]
}

const askMs = 10_000
/** Two offers and two requests for a single record must fit into the time that the caller waits. */
const offerMs = 4_000
const asksAtOnce = 4_096

/**
 * Merges records of a backup into those of the owners of their keys, as an exchange between replicas would. No dots are minted,
 * unless `asNew` is set.
 * @throws {StoreError} bad_request if a record claims to come from a host of this cluster; unavailable if this host's buckets
 * differ from those of the terms
 */
export async function restoreRecords(
  core: StoreCore,
  described: RingKeeperReply,
  records: readonly RestoreRecord[],
  terms: RestoreTerms
): Promise<readonly RestoredRecord[]> {
  const { view, table, defaults } = described
  for (const [bucket, n] of terms.buckets) {
    const here = chosenProperties(entryOf(table, bucket), defaults).n
    if (here === n) continue
    throw errorOf(fault('unavailable', `bucket ${bucket} has n = ${here} here, not ${n}: try again in a moment`))
  }
  if (terms.isForeign) for (const record of records) checkForeign(view, record)
  const framed = new Map<RestoreRecord, RestoredRecord>()
  if (wireOfAll(view.hosts) >= wireOfCalm)
    await Promise.all(framesOf(described, records, terms).map(frame => restoreFrame(core, frame, terms.isDry, framed)))
  return Promise.all(records.map(async record => framed.get(record) ?? restoreRecord(core, described, record, terms)))
}

/** Records of one partition and bucket, which therefore have the same owners. */
interface Frame extends Pick<Storing, 'partition' | 'properties' | 'set'> {
  readonly records: RestoreRecord[]
}

/** Leaves out records that are restored by their values. */
function framesOf({ view, table, defaults }: RingKeeperReply, records: readonly RestoreRecord[], terms: RestoreTerms): Frame[] {
  const ring = new RingIndex(view, '')
  const frames = new Map<string, Frame>()
  for (const record of records) {
    const [partition, bucket] = [partitionOf(positionOf(record.key), view.partitions), bucketOf(record.key)]
    let frame = frames.get(`${partition}/${bucket}`)
    if (frame === undefined) {
      const properties = propertiesOf(table, bucket, defaults)
      frame = { partition, properties, set: ring.replicasOf(partition, properties), records: [] }
      frames.set(`${partition}/${bucket}`, frame)
    }
    const { type } = frame.properties
    if (!(terms.isForeign && type === 'consistent') && fitsType(record.siblings, type)) frame.records.push(record)
  }
  return [...frames.values()].filter(frame => frame.records.length > 0)
}

/**
 * Restores the records whose keys no owner knows, and skips those that all owners have. The owners are asked first, because one
 * that missed a delete must not receive the old value alone.
 * @param restored receives the outcomes; records without one have to be merged one by one
 */
async function restoreFrame(
  core: StoreCore,
  frame: Frame,
  isDry: boolean,
  restored: Map<RestoreRecord, RestoredRecord>
): Promise<void> {
  const looks = await offer(core, frame, frame.records, true)
  const fresh = frame.records.filter((_, at) => looks?.every(outcomes => outcomes[at] === 'new'))
  for (const [at, record] of frame.records.entries())
    if (looks?.every(outcomes => outcomes[at] === 'same') === true) restored.set(record, done('known'))
  const taken = isDry || fresh.length === 0 ? [] : await offer(core, frame, fresh, false)
  await Promise.all(
    fresh.map(async (record, at) => {
      if (taken?.every(outcomes => outcomes[at] !== 'other') === true) restored.set(record, done('new'))
      else restored.set(record, await store(core, { ...frame, looks: [], compared: record.siblings, record, outcome: 'new' }))
    })
  )
}

/** @returns the outcomes at each owner that answered; undefined if these are not a quorum */
async function offer(
  core: StoreCore,
  { partition, set }: Frame,
  records: readonly RestoreRecord[],
  isDry: boolean
): Promise<(readonly OfferOutcome[])[] | undefined> {
  const frame = encodeFrame(records.map(({ key, bytes }) => ({ key, siblings: bytes })))
  const message = { kind: 'offer', frame, isDry, work: 'backup' } as const
  const replies = await Promise.all(set.replicas.map(({ host }) => tryVnode(core, host, partition, message, offerMs)))
  if (!isQuorum(set, index => replies[index]?.kind === 'offer-taken')) return undefined
  return replies.flatMap(reply => (reply?.kind === 'offer-taken' ? [reply.outcomes] : []))
}

/** Uids are random. If two clusters shared one, two values could have the same dot. */
function checkForeign({ hosts }: RingView, { key, siblings: { context, versions } }: RestoreRecord): void {
  const uids = new Set(hosts.map(({ uid }) => uid))
  const ids = [context.vector, context.cloud].flatMap(dots => dots.filter((_, at) => at % 2 === 0))
  for (const id of [...ids, ...versions.map(({ vnode }) => vnode)]) {
    if (!uids.has(uidOf(id))) continue
    const host = hosts.find(({ uid }) => uid === uidOf(id))?.name
    throw badRequest(
      `key ${JSON.stringify(key.slice(0, 80))} was written by a host with the uid of ${host}, in another cluster: make ${host} join again with an empty directory before you restore this backup`
    )
  }
}

async function restoreRecord(
  core: StoreCore,
  described: RingKeeperReply,
  record: RestoreRecord,
  terms: RestoreTerms
): Promise<RestoredRecord> {
  const { view, table, defaults } = described
  const { key, bytes, siblings } = record
  const partition = partitionOf(positionOf(key), view.partitions)
  const properties = propertiesOf(table, bucketOf(key), defaults)
  // The rounds of two clusters are unrelated: a higher one would replace what the owners here have voted for.
  if (terms.isForeign && properties.type === 'consistent') return restoreByValue(core, key, siblings, terms.isDry)
  const set = new RingIndex(view, '').replicasOf(partition, properties)
  const owners = set.replicas
  const digest = digestOf(bytes)
  const looks = await Promise.all(
    owners.map(({ host }) => tryVnode(core, host, partition, { kind: 'compare', key, digest }, askMs))
  )
  if (!isQuorum(set, index => isCompareReply(looks[index])))
    return quorumFailure(owners, looks.filter(isCompareReply).length, looks)
  const before = stateOf(siblings, looks)
  const outcome = outcomeOf(siblings, looks, before)
  if ((outcome === 'deleted' || outcome === 'obsolete') && terms.asNew) {
    if (terms.isDry) return wouldMint(siblings, outcome)
    return restoreAsNew(core, key, siblings)
  }
  if (!fitsType(siblings, properties.type))
    return outcome === 'new' || outcome === 'merged' ? restoreByValue(core, key, siblings, terms.isDry) : done(outcome)
  if (terms.isDry || outcome === 'obsolete' || (outcome === 'known' && isDeleted(siblings))) return done(outcome)
  // Include what the owners know: one that missed the delete of an old value must not receive that value alone.
  const siblingsNow = merge(before, siblings)
  const now = siblingsNow === siblings ? record : { key, bytes: encodeSiblings(siblingsNow), siblings: siblingsNow }
  return store(core, { partition, properties, set, looks, compared: siblings, record: now, outcome })
}

function wouldMint(siblings: Siblings, outcome: RestoreOutcome): RestoredRecord {
  return done(isDeleted(siblings) ? outcome : 'minted')
}

interface Storing {
  readonly partition: number
  readonly properties: BucketProperties
  readonly set: ReplicaSet
  /** Each owner's reply to `compare`. */
  readonly looks: readonly (VnodeReply | undefined)[]
  /** The record to which `same` refers in the owners' replies. */
  readonly compared: Siblings
  /** The record that the owners should have. */
  readonly record: RestoreRecord
  readonly outcome: RestoreOutcome
}

async function store(core: StoreCore, storing: Storing): Promise<RestoredRecord> {
  const { partition, properties, set, looks, compared, record, outcome } = storing
  const { key, bytes, siblings } = record
  const { resolver } = properties
  const owners = set.replicas
  const replies = await Promise.all(
    owners.map(async ({ host }, index) => {
      const look = looks[index]
      if (look !== undefined && adds(siblings, look, compared) === false) return look
      const message = { kind: 'replicate', key, siblings: bytes, resolver, durability: 'flushed' } as const
      return tryVnode(core, host, partition, message, askMs)
    })
  )
  // An owner with a newer floor than the ones that were asked will make the others purge the record.
  if (replies.some(reply => reply?.kind === 'obsolete' || (reply?.kind === 'stored' && reply.purged !== undefined)))
    return done('obsolete')
  const isStored = (reply: VnodeReply | undefined): boolean =>
    reply?.kind === 'stored' || reply?.kind === 'same' || reply?.kind === 'record'
  if (isQuorum(set, index => isStored(replies[index]))) return done(outcome)
  return quorumFailure(owners, replies.filter(isStored).length, replies)
}

function isCompareReply(reply: VnodeReply | undefined): boolean {
  return reply?.kind === 'same' || reply?.kind === 'record'
}

/** Whether the record would change anything at the owner; undefined if that is unknown. */
function adds(siblings: Siblings, look: VnodeReply, compared: Siblings): boolean | undefined {
  if (look.kind !== 'same' && look.kind !== 'record') return undefined
  const theirs = look.kind === 'same' ? compared : decodeSiblingsOrEmpty(look.siblings)
  return merge(theirs, siblings) !== theirs
}

/** The merged knowledge of all owners that answered. */
function stateOf(siblings: Siblings, looks: readonly (VnodeReply | undefined)[]): Siblings {
  let known = emptySiblings
  for (const look of looks) {
    if (look?.kind === 'same') known = merge(known, siblings)
    else if (look?.kind === 'record') known = merge(known, decodeSiblingsOrEmpty(look.siblings))
  }
  return known
}

function outcomeOf(siblings: Siblings, looks: readonly (VnodeReply | undefined)[], before: Siblings): RestoreOutcome {
  for (const look of looks) {
    if (look?.kind !== 'record' || look.floor === undefined) continue
    const taken = admitted(look.floor, decodeSiblingsOrEmpty(look.siblings), siblings, undefined)
    // A delete that the floor covers is already known, so nothing is lost.
    if (taken !== siblings) return isDeleted(siblings) ? 'known' : 'obsolete'
  }
  if (before === emptySiblings) return 'new'
  const how = relation(siblings, before)
  if (how === 'equal') return 'known'
  if (how !== 'before') return 'merged'
  return isDeleted(before) && !isDeleted(siblings) ? 'deleted' : 'known'
}

function done(outcome: RestoreOutcome): RestoredRecord {
  return { outcome, why: '', mayRetry: false }
}

function quorumFailure(owners: readonly Replica[], count: number, replies: readonly (VnodeReply | undefined)[]): RestoredRecord {
  const silent = owners.filter((_, index) => {
    const reply = replies[index]
    return reply === undefined || reply.kind === 'failed'
  })
  const failure = replies.find(reply => reply?.kind === 'failed')
  const reason = failure?.kind === 'failed' ? `: ${failure.fault.detail}` : ''
  const names = silent.map(({ host }) => host.name).join(', ')
  return { outcome: 'failed', why: `${count} of ${owners.length} owners accepted it, but not ${names}${reason}`, mayRetry: true }
}

/** Whether there is a majority of each list of owners that is in use. */
function isQuorum({ replicas, present, groups }: ReplicaSet, has: (slot: number) => boolean): boolean {
  const lists = [[...replicas.keys()].slice(0, present), ...groups.map(({ slots }) => slots)]
  return lists.every(slots => slots.filter(has).length >= quorumOf(slots.length))
}

/**
 * Announces to the owners of some partitions that records of a backup will arrive. From then on no floor is raised.
 * @throws {StoreError} unavailable if fewer than a quorum of a partition's owners confirmed
 */
export async function openRestore(
  core: StoreCore,
  { view, table }: RingKeeperReply,
  id: string,
  partitions: readonly number[]
): Promise<void> {
  const ring = new RingIndex(view, '')
  const n = highestN(table, view.replicas)
  await Promise.all(
    partitions.map(async partition => {
      const set = ring.replicasOf(partition, { n })
      const owners = set.replicas
      const replies = await Promise.all(
        owners.map(({ host }) => tryVnode(core, host, partition, { kind: 'open-restore', id }, askMs))
      )
      if (isQuorum(set, index => replies[index]?.kind === 'stored')) return
      const { why } = quorumFailure(owners, replies.filter(reply => reply?.kind === 'stored').length, replies)
      throw errorOf(fault('unavailable', `the restore is not open in partition ${partition}: ${why}`))
    })
  )
}

/**
 * Ends the restore at every host, as former owners of a partition may know of it, too.
 * @returns hosts that could not be reached
 */
export async function closeRestore(
  core: StoreCore,
  { hosts }: RingView,
  id: string,
  partitions: readonly number[]
): Promise<readonly string[]> {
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
  return [...unreached].sort()
}
