import { assert } from '../../model/assertion.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { lockBucket } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { isDoubted, isGone, type Member } from '../../model/membership/membership.ts'
import { wireOfRecovery, wireOfResizes } from '../../model/wire-version.ts'
import { isLikeUnixTime, ttlPropertyOf, unixTimeText } from '../../model/unix-time.ts'
import { type BucketEntry, changesAfter, isBlend, mergeEntries } from '../ring/bucket-entry.ts'
import {
  type BucketTable,
  bucketsMax,
  bucketsWithProperties,
  defaultsIn,
  droppedOf,
  entryOf,
  handoverEntry,
  keptProperties,
  lastRemovalOf,
  mergeTables,
  replicationsOf,
  resizesOf
} from '../ring/bucket-table.ts'
import { hostProgressOf, type Resize, united } from '../ring/resize.ts'
import { type Gossip, gossipAgentOf } from './gossip-protocol.ts'
import {
  commit,
  gistOf,
  type GossipContext,
  type GossipState,
  hasSettled,
  isFirst,
  isLivingOther,
  refuse,
  speaks
} from './gossip-state.ts'
import { setTable, tellTable } from './gossip-sync.ts'
import { publish } from './gossip-view.ts'

type SetBucket = Gossip<'set-bucket'>
type Filled = Gossip<'filled'>

/** Number of hosts that are sent a bucket's new properties at once. The other hosts learn them through gossip. */
const bucketFanOut = 32
/** After this time, every host that is up has heard of a removal and has it on disk. */
const removalKnownMs = 600_000

const notLetIn = fault('unavailable', 'this host has not joined its cluster yet: try again, or use another host', {
  outcome: 'refused'
})

export function setBucket(state: GossipState, message: SetBucket, context: GossipContext): void {
  const why = change(state, message, context)
  if (why === undefined) context.send(message.replyTo, { kind: 'bucket-set' })
  else refuse(message.replyTo, why, context)
}

/** Idempotent: coordinators repeat their request until the table reaches them. */
export function saveLockHome(state: GossipState, home: string, context: GossipContext): void {
  if (entryOf(state.table, lockBucket)?.properties.home === home) return
  change(state, { bucket: lockBucket, properties: { type: 'consistent', home } }, context)
}

/** @returns why nothing was changed */
function change(state: GossipState, message: Omit<SetBucket, 'kind' | 'replyTo'>, context: GossipContext): Fault | undefined {
  const { bucket, dropsVersion } = message
  // Without the cluster's N and its table, a change of n would go unnoticed, and reads would miss the former owners.
  const cluster = state.cluster ?? state.run.held
  if (cluster === undefined) return notLetIn
  const known = entryOf(state.table, bucket)
  if (dropsVersion !== undefined && dropsVersion !== known?.version) return undefined
  // A consistent bucket has the n of the cluster, whatever it had before.
  const cleared =
    message.properties.type === 'consistent' && message.cleared !== 'all'
      ? ['n' as const, ...(message.cleared ?? [])]
      : message.cleared
  const properties = { ...keptProperties(state.table, bucket, cleared ?? []), ...message.properties }
  const isRemoval = message.cleared !== undefined && Object.keys(properties).length === 0
  const dropped = isRemoval ? removalsToDrop(state, context) : droppedOf(state.table)
  if (isRemoval && (known === undefined || known.removal !== undefined)) {
    // There is nothing to remove here, but a host that is out of reach may have set a property that the caller names.
    const mayBeOutdated = state.run.held !== undefined || state.members.members.some(member => isAway(state, member, context))
    if (cleared === 'all' || !mayBeOutdated || typeof dropped !== 'number') return undefined
  }
  const why = typeof dropped === 'number' ? bucketLimitFault(state, known, isRemoval || bucket === handoverEntry) : dropped
  const refusal = why ?? context.resources.clusterFile.refusal?.()
  if (refusal !== undefined) return refusal
  const version = Math.max((known?.version ?? 0) + 1, Math.floor(context.wallMs()))
  // A reset removes only the properties that this host knows, and leaves those whose change it has missed.
  const removed = cleared === 'all' ? Object.keys(known?.properties ?? {}) : (cleared ?? [])
  // A drop may have completed at another host, and the name be in use again. So its removals lose to every change that this host
  // has missed. The entry's own version still follows the clock, which tells a restore when the bucket was dropped.
  const changedIn = dropsVersion === undefined ? version : dropsVersion + 1
  const entry: BucketEntry = {
    version,
    writer: context.host,
    properties,
    changed: changesAfter(known, [...removed, ...Object.keys(message.properties)], changedIn),
    ...(hasEras(state, known, properties, context) && { hasEras: true }),
    ...(properties.type === 'consistent' && (message.isUnconfirmed ?? known?.isUnconfirmed) && { isUnconfirmed: true }),
    ...(isRemoval ? { removal: lastRemovalOf(state.table) + 1 } : {}),
    ...(dropped === 0 ? {} : { dropped: dropped as number }),
    ...resizeFor(state, cluster.replicas, [known], properties, context)
  }
  assert(known === undefined || !isBlend(known, entry), 'a change of properties includes all changes that its host knew')
  announce(state, { [bucket]: entry }, context)
  const { ttl = 0 } = message.properties
  if (isLikeUnixTime(ttl) && isFirst(state, ttlPropertyOf(bucket)))
    context.log.warn({}, unixTimeText(ttlPropertyOf(bucket), ttl, 'seconds'))
  return undefined
}

/** Whether a host that misses this change, or has missed an earlier one, would discard values that the bucket keeps. */
function hasEras(
  state: GossipState,
  known: BucketEntry | undefined,
  properties: BucketEntry['properties'],
  { resources: { defaults } }: GossipContext
): boolean {
  const before = { ...defaults, ...known?.properties }
  const after = { ...defaults, ...properties }
  const keepsMore =
    (before.resolver !== 'siblings' && after.resolver === 'siblings') ||
    (before.writes === 'replace' && after.writes !== 'replace')
  return known?.hasEras ?? (keepsMore && speaks(state, wireOfRecovery))
}

/**
 * Merges another host's table into this one's. If both have changed a bucket without knowing of each other, the result is
 * announced as a new version. Hosts of earlier releases then take it, too, and the owners for each n that was in use are asked.
 */
export function learnTable(state: GossipState, theirs: BucketTable, context: GossipContext): void {
  const cluster = state.cluster ?? state.run.held
  const merged = mergeTables(state.table, theirs)
  if (cluster === undefined || merged === state.table) return
  const blends = Object.entries(theirs).flatMap(([bucket, other]): [string, BucketEntry][] => {
    const own = entryOf(state.table, bucket)
    if (own === undefined || !isBlend(own, other)) return []
    const { removal: _removal, resize: _resize, ...blend } = mergeEntries(own, other)
    const { properties, version } = blend
    context.log.info({ bucket, properties }, "merged concurrent changes to a bucket's properties from different hosts")
    const removal = Object.keys(properties).length === 0 && { removal: lastRemovalOf(merged) + 1 }
    const resize = resizeFor(state, cluster.replicas, [own, other], properties, context)
    return [[bucket, { ...blend, version: version + 1, writer: context.host, ...removal, ...resize }]]
  })
  setTable(state, merged, context)
  if (blends.length > 0) announce(state, Object.fromEntries(blends), context)
}

export function takeTable(state: GossipState, message: Gossip<'gossip-table'>, context: GossipContext): void {
  learnTable(state, message.table, context)
  if (message.wantsReply && state.tableDigest !== message.gist.table) tellTable(state, message.gist.from, false, context)
}

function announce(state: GossipState, entries: BucketTable, context: GossipContext): void {
  setTable(state, mergeTables(state.table, entries), context)
  state.file.decided()
  publish(state, context)
  // A host that is held publishes nothing yet.
  if (state.isSettled) commit(state)
  tellSome(state, entries, context)
}

/**
 * The change of n that these properties begin or continue. There is none for a bucket that becomes consistent, or while some hosts
 * cannot take part: `BucketAdmin` then insists on an empty bucket.
 */
function resizeFor(
  state: GossipState,
  replicas: number,
  before: readonly (BucketEntry | undefined)[],
  properties: BucketEntry['properties'],
  context: GossipContext
): Pick<BucketEntry, 'resize'> {
  if (properties.type === 'consistent' || !speaks(state, wireOfResizes)) return {}
  const defaults = defaultsIn(replicas, context.resources.defaults)
  const after = replicationsOf({ properties }, defaults)
  const inUse = united(before.flatMap(entry => replicationsOf(entry, defaults)))
  const former = inUse.filter(({ n }) => after.every(each => each.n !== n))
  return former.length === 0 ? {} : { resize: { former, marks: [] } }
}

/** Marks the changes of n as known here, once all data threads serve by them. */
export function markKnown(state: GossipState, context: GossipContext): void {
  const resizes = resizesOf(state.table)
  if (resizes === '' || !hasSettled(state, resizes, context, 'resizes')) return
  const { uid } = context.resources.self
  advance(state, resize => (hostProgressOf(resize, uid) === undefined ? { ...resize, marks: [[uid, 1, '']] } : resize), context)
}

export function markFilled(state: GossipState, { resizes, ring, isComplete }: Filled, context: GossipContext): void {
  if (resizes !== resizesOf(state.table)) return
  const { uid } = context.resources.self
  const filled = (resize: Resize): Resize => {
    const [, count = 0, filledFor = ''] = hostProgressOf(resize, uid) ?? []
    return filledFor === ring ? resize : { ...resize, marks: [[uid, count + 1, ring]] }
  }
  advance(state, isComplete ? () => undefined : filled, context)
}

/** @param next returns what to merge with a change of n; undefined completes it */
function advance(state: GossipState, next: (resize: Resize) => Resize | undefined, context: GossipContext): void {
  const entries = Object.entries(state.table).flatMap(([bucket, { resize: before, ...entry }]): [string, BucketEntry][] => {
    const resize = before === undefined ? undefined : next(before)
    if (resize === before) return []
    if (resize === undefined) context.log.info({ bucket }, "the change of a bucket's n is complete")
    return [[bucket, resize === undefined ? entry : { ...entry, resize }]]
  })
  if (entries.length > 0) announce(state, Object.fromEntries(entries), context)
}

function bucketLimitFault(state: GossipState, known: BucketEntry | undefined, isUncounted: boolean): Fault | undefined {
  const needsNoRoom = isUncounted || (known !== undefined && known.removal === undefined)
  if (needsNoRoom || bucketsWithProperties(state.table).length < bucketsMax) return undefined
  const detail = `the limit of ${bucketsMax} buckets with their own properties has been reached: use the defaults, or remove the properties of another bucket`
  return fault('bad_request', detail, { limit: bucketsMax })
}

/**
 * Number of the latest removal that can be dropped to make room for another. A host that is away may still have properties from
 * before any of them.
 * @returns the fault if there is no room
 */
function removalsToDrop(state: GossipState, context: GossipContext): number | Fault {
  const before = droppedOf(state.table)
  const kept = Object.values(state.table).filter(({ removal }) => removal !== undefined).length
  if (kept < limits.bucketRemovalsMax) return before
  const away = state.members.members.filter(member => isAway(state, member, context)).map(({ name }) => name)
  if (away.length === 0 && state.removals.known > before && resizesOf(state.table) === '') return state.removals.known
  const remedy =
    away.length === 0
      ? 'try again in ten minutes'
      : `${away.slice(0, 5).join(', ')} must be up for ten minutes before you retry. Restart hosts that are down, or remove them from the cluster`
  const detail = `the cluster can track at most ${limits.bucketRemovalsMax} removals of bucket properties, and some hosts may not have received the earlier ones yet: ${remedy}`
  return fault('unavailable', detail, { limit: limits.bucketRemovalsMax })
}

function isAway(state: GossipState, member: Member, context: GossipContext): boolean {
  if (isGone(member.state) || member.uid === context.resources.self.uid) return false
  return isDoubted(member.state) || (state.heard.get(member.uid)?.backUntilMs ?? 0) > context.now()
}

/** Called in each round. */
export function ageRemovals(state: GossipState, context: GossipContext): void {
  const now = context.now()
  if (now < state.removals.untilMs) return
  state.removals = { known: state.removals.young, young: lastRemovalOf(state.table), untilMs: now + removalKnownMs }
}

function tellSome(state: GossipState, table: GossipState['table'], context: GossipContext): void {
  const gist = gistOf(state, context)
  let sent = 0
  for (const member of state.members.members) {
    if (sent === bucketFanOut) break
    if (!isLivingOther(state, member.uid, context)) continue
    sent++
    context.signal(gossipAgentOf(member.name), { kind: 'gossip-table', gist, table, wantsReply: false })
  }
}
