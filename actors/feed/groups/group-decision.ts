import type { ThreadAddress } from '../../../bus/bus.ts'
import { sinceFirst } from '../feed-protocol.ts'
import { type GroupCaller, type GroupOwner, mayMove } from './group-owner.ts'
import { type GroupRecord, sinceGap } from './group-records.ts'

/** What a sync has read. It is `unknown` if the record is out of reach, or the cluster does not store groups yet. */
export type Stored = GroupRecord | 'none' | 'unknown'

/**
 * How far a group is in use at this host.
 * - `new`: no member was admitted yet
 * - `active`: members ask
 * - `quiet`: it has members, but they have been silent for so long that another host may have served them
 * - `empty`: it has no members, but one has asked within a lease
 * - `unused`: no member has asked for a whole lease
 */
export type Use = 'new' | 'active' | 'quiet' | 'empty' | 'unused'

/** The first request that waits for the record, leaves aside. */
export interface FirstRequest {
  readonly since: string
  readonly startsFirst: boolean
  readonly caller?: GroupCaller | undefined
  /** A `continuing` member has had a reply. A `known` one has not, but this host has admitted it before. */
  readonly member: 'new' | 'known' | 'continuing'
}

export interface GroupFacts {
  readonly stored: Stored
  /** The thread that the record names: this one, another that is `serving` members, or a `former` one. */
  readonly writer: 'this' | 'serving' | 'former'
  readonly use: Use
  /** The `generation` of the record which the present run follows; undefined if it follows none. */
  readonly resetId: number | undefined
  /** The owner that this host has known so far. */
  readonly owner?: GroupOwner | undefined
  readonly first: FirstRequest | undefined
  /** Whether any request waits for the record. */
  readonly hasRequests: boolean
  /** Whether a member has changes that the store has lost: see `RollbackCheck`. */
  readonly needsGap: boolean
}

export interface Beginning {
  readonly since: string
  readonly mayRepeat: boolean
  readonly handled?: GroupRecord['handled']
  /** Set if a member has brought the position, and can so go on while the record is out of reach. */
  readonly anchor?: 'member'
}

export type GroupDecision =
  /** The present run goes on. That of a new group has begun with its first request. */
  | { readonly kind: 'keep' }
  | ({ readonly kind: 'begin' } & Beginning)
  /** The group begins again with a gap. */
  | { readonly kind: 'start-over' }
  /** Another thread serves the group. */
  | { readonly kind: 'move'; readonly to: ThreadAddress }
  /** The run is outdated, and no member needs another. */
  | { readonly kind: 'end' }

/** Decides what a host does after it has read a group's record. The first rule that applies counts. */
export function decide(facts: GroupFacts): GroupDecision {
  const { stored, writer, use, resetId, first, hasRequests, needsGap } = facts
  const record = recordIn(stored)
  if (record !== undefined && writer === 'serving') return { kind: 'move', to: record.writer }
  // A gap that began without the record would be forgotten once that is read.
  if (needsGap && stored !== 'unknown') return { kind: 'start-over' }

  const isIdle = use !== 'active'
  const isOvertaken = record !== undefined && (record.generation !== resetId || (writer === 'former' && isIdle))
  // A member that leaves has confirmed changes, which a record has to get.
  const isNeeded = !isIdle || first !== undefined || (record !== undefined && hasRequests)
  if (!isNeeded && (isOvertaken || isNewGroup(facts))) return { kind: 'end' }

  if (first !== undefined && asksToMove(first, use) && !isMoveDenied(facts))
    return { kind: 'begin', since: first.since, mayRepeat: record?.mayRepeat ?? false }
  if (isOvertaken) return { kind: 'begin', since: record.position, mayRepeat: record.mayRepeat, handled: record.handled }
  return first !== undefined && isNewGroup(facts) ? startOfNewGroup(first, facts) : { kind: 'keep' }
}

/** The group's owner from now on. A group without one belongs to the user of the first request. */
export function ownerOf(facts: GroupFacts): GroupOwner | undefined {
  const { stored, owner, first } = facts
  const known = recordIn(stored)?.owner ?? (isNewGroup(facts) ? undefined : owner)
  return known ?? (first?.caller && { user: first.caller.user, isProven: first.caller.isProven })
}

/** Whether the first request would move the group, but its user may not. It then joins the group where that is. */
export function isMoveDenied(facts: GroupFacts): boolean {
  const { first, use } = facts
  return first !== undefined && asksToMove(first, use) && !mayMove(first.caller, ownerOf(facts))
}

export function recordIn(stored: Stored): GroupRecord | undefined {
  return typeof stored === 'string' ? undefined : stored
}

/** Whether neither a record nor the present run says where the group is. The run of a removed group does not count. */
function isNewGroup({ stored, use, resetId }: GroupFacts): boolean {
  if (use === 'new') return recordIn(stored) === undefined
  return stored === 'none' && resetId !== undefined && (use === 'empty' || use === 'unused')
}

function asksToMove({ member, since }: FirstRequest, use: Use): boolean {
  return member === 'new' && since !== '' && (use === 'new' || use === 'unused')
}

function startOfNewGroup({ since, member, startsFirst }: FirstRequest, { stored, use }: GroupFacts): GroupDecision {
  const mayRepeat = member === 'continuing'
  if (since !== '') return { kind: 'begin', since, mayRepeat, ...(stored === 'unknown' && { anchor: 'member' }) }
  if (mayRepeat) return { kind: 'begin', since: sinceGap, mayRepeat }
  if (startsFirst) return { kind: 'begin', since: sinceFirst, mayRepeat }
  return use === 'new' ? { kind: 'keep' } : { kind: 'begin', since: '', mayRepeat }
}
