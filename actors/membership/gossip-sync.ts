import { hash32 } from '../../model/hash.ts'
import { limits } from '../../model/limits.ts'
import { isGone, type Member } from '../../model/membership/membership.ts'
import type { BucketTable } from '../ring/bucket-table.ts'
import { type Gossip, gossipAgentOf, type RowDigest } from './gossip-protocol.ts'
import { takeRow } from './gossip-rows.ts'
import { gistOf, type GossipContext, type GossipState, isLivingOther, publishSoon, selfOf } from './gossip-state.ts'

/** Number of hosts that are told of news at once. */
const fanOut = 3
/**
 * Minimum time between view comparisons, per member. In large clusters they cost more, and there is nearly always some news in
 * flight.
 */
const syncMsPerMember = 15
/** The same if this host knows that it lacks a row. */
const soonMsPerMember = 0.25

/** Sends news to a few random hosts, until it has been sent often enough. */
export function spread(state: GossipState, context: GossipContext): void {
  state.isSpreading = false
  if (state.cluster === undefined) return
  const recipients = new Set<number>()
  for (let tries = 0; tries < 4 * fanOut && recipients.size < fanOut && state.news.size > 0; tries++) {
    const uid = state.order.any(context.random())
    if (uid === undefined || recipients.has(uid) || !isLivingOther(state, uid, context)) continue
    recipients.add(uid)
    const member = state.members.get(uid) as Member
    context.signal(gossipAgentOf(member.name), { kind: 'gossip-news', gist: gistOf(state, context) })
  }
  if (state.news.size === 0 || recipients.size === 0) return
  state.isSpreading = true
  context.after(context.resources.gossip.periodMs / 5, { kind: 'spread' })
}

/** Compares views with a host whose digest differs, but not more often than the size of the cluster allows. */
export function syncWith(state: GossipState, host: string, when: 'now' | 'soon' | 'routine', context: GossipContext): void {
  const { size } = state.members
  const routine = Math.max(2 * context.resources.gossip.periodMs, size * syncMsPerMember)
  if (context.now() < state.syncedMs + { now: 0, soon: size * soonMsPerMember, routine }[when]) return
  state.syncedMs = context.now()
  const digests: RowDigest[] = []
  // A new host gives a wrong digest of its own row. The reply then asks for that row, which tells it from other lists of rows.
  for (const { member, digest } of state.members.rows())
    digests.push({ uid: member.uid, digest: member.uid === state.uid && !state.isSettled ? 0 : digest })
  context.signal(gossipAgentOf(host), { kind: 'gossip-sync', gist: gistOf(state, context), digests })
}

/** Replies with all rows that differ, and asks for the other host's. A host that does not know all members yet stays silent. */
export function takeSync(state: GossipState, message: Gossip<'gossip-sync'>, context: GossipContext): void {
  if (!state.isSettled) return
  const theirs = new Map(message.digests.map(({ uid, digest }) => [uid, digest] as const))
  const differing: number[] = []
  for (const { member, digest } of state.members.rows()) {
    if (theirs.get(member.uid) !== digest) differing.push(member.uid)
    else theirs.delete(member.uid)
  }
  sendRows(state, message.gist.from, differing, [...theirs.keys()].slice(0, limits.gossipRowsMax), context)
}

/** @param asked rows to send; if they do not fit into one message, a random part is sent each time */
export function sendRows(
  state: GossipState,
  host: string,
  asked: readonly number[],
  wants: readonly number[],
  context: GossipContext
): void {
  // A row may have changed the ring since it was asked for. It then needs the rows that have changed with it.
  const uids = asked.some(uid => state.moved.includes(uid)) ? [...new Set([...asked, ...state.moved])] : asked
  const members: Member[] = []
  const start = uids.length > limits.gossipRowsMax ? Math.floor(context.random() * uids.length) : 0
  for (let step = 0; step < uids.length && members.length < limits.gossipRowsMax; step++) {
    const member = state.members.get(uids[(start + step) % uids.length] as number)
    if (member !== undefined) members.push(member)
  }
  const more = Math.max(0, uids.length - members.length)
  context.signal(gossipAgentOf(host), { kind: 'gossip-rows', gist: gistOf(state, context), members, wants, more })
}

export function takeRows(state: GossipState, message: Gossip<'gossip-rows'>, context: GossipContext): void {
  const self = selfOf(state, context)
  // Hosts that know that this one has left confirm it this way, and so do those that have removed it meanwhile.
  if (self.state === 'left' && message.members.some(row => row.uid === self.uid && isGone(row.state)))
    state.farewells.add(message.gist.uid)
  for (const member of message.members) takeRow(state, member, undefined, message.gist.uid, 'rows', context)
  if (message.wants.length > 0) sendRows(state, message.gist.from, message.wants, [], context)
  if (message.more > 0) state.syncedMs = Number.NEGATIVE_INFINITY
  else if (!state.isSettled && message.wants.includes(state.uid) && message.members.length > 0) {
    state.isSettled = true
    publishSoon(state, context)
  }
}

export function setTable(state: GossipState, table: BucketTable, context: GossipContext): void {
  state.table = table
  state.tableDigest = hash32(new TextEncoder().encode(canonical(table)), 0)
  state.isTableStale = true
  state.file.changed('ring')
  publishSoon(state, context)
}

function canonical(table: BucketTable): string {
  return JSON.stringify(
    Object.entries(table)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([bucket, { version, writer, resize }]) => [bucket, version, writer, ...(resize === undefined ? [] : [resize.marks])])
  )
}

export function tellTable(state: GossipState, host: string, wantsReply: boolean, context: GossipContext): void {
  context.signal(gossipAgentOf(host), { kind: 'gossip-table', gist: gistOf(state, context), table: state.table, wantsReply })
}
