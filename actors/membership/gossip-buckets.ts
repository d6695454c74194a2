import { type Fault, fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { isGone, type Member } from '../../model/membership.ts'
import {
  type BucketEntry,
  bucketsMax,
  bucketsWithProperties,
  droppedOf,
  keptProperties,
  lastRemovalOf,
  mergeTables
} from '../ring/bucket-table.ts'
import type { GossipMessage } from './gossip-protocol.ts'
import { agentOf, type GossipContext, type GossipState, gistOf, isLivingOther } from './gossip-state.ts'
import { setTable } from './gossip-sync.ts'
import { publish } from './gossip-view.ts'

type SetBucket = Extract<GossipMessage, { kind: 'set-bucket' }>

/** Number of hosts that are sent a bucket's new properties at once. The other hosts learn them through gossip. */
const bucketFanOut = 32
/** After this time, every host that is up has heard of a removal and has it on disk. */
const removalKnownMs = 600_000

export function setBucket(state: GossipState, message: SetBucket, context: GossipContext): void {
  const { bucket, replyTo } = message
  const known = Object.hasOwn(state.table, bucket) ? state.table[bucket] : undefined
  const properties = { ...keptProperties(state.table, bucket, message.cleared ?? []), ...message.properties }
  const isRemoval = message.cleared !== undefined && Object.keys(properties).length === 0
  if (isRemoval && (known === undefined || known.removal !== undefined)) return context.send(replyTo, { kind: 'bucket-set' })
  const dropped = isRemoval ? removalsToDrop(state, context) : droppedOf(state.table)
  const why = typeof dropped === 'number' ? bucketLimitFault(state, known, isRemoval) : dropped
  if (why !== undefined) return context.send(replyTo, { kind: 'refused', fault: why, epoch: '' })
  const entry: BucketEntry = {
    version: (known?.version ?? 0) + 1,
    writer: context.host,
    properties,
    ...(isRemoval ? { removal: lastRemovalOf(state.table) + 1 } : {}),
    ...(dropped === 0 ? {} : { dropped: dropped as number })
  }
  setTable(state, mergeTables(state.table, { [bucket]: entry }), context)
  publish(state, context)
  tellSome(state, { [bucket]: entry }, context)
  context.send(replyTo, { kind: 'bucket-set' })
}

function bucketLimitFault(state: GossipState, known: BucketEntry | undefined, isRemoval: boolean): Fault | undefined {
  const needsNoRoom = isRemoval || (known !== undefined && known.removal === undefined)
  if (needsNoRoom || bucketsWithProperties(state.table).length < bucketsMax) return undefined
  const detail = `the limit of ${bucketsMax} buckets with their own properties is reached: use the defaults, or remove the properties of another bucket`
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
  if (away.length === 0 && state.removals.known > before) return state.removals.known
  const remedy =
    away.length === 0
      ? 'try again in ten minutes'
      : `${away.slice(0, 5).join(', ')} must be up for ten minutes first: restart hosts that are down, or remove them from the cluster`
  const detail = `the limit of ${limits.bucketRemovalsMax} removed bucket properties is reached, and some hosts may not know of them yet: ${remedy}`
  return fault('unavailable', detail, { limit: limits.bucketRemovalsMax })
}

function isAway(state: GossipState, { uid, state: said }: Member, context: GossipContext): boolean {
  if (isGone(said) || uid === context.resources.self.uid) return false
  return said === 'down' || said === 'suspect' || (state.heard.get(uid)?.backUntilMs ?? 0) > context.now()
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
    context.signal(agentOf(member.name), { kind: 'gossip-table', gist, table, wantsReply: false })
  }
}
