import type { ThreadAddress } from '../../../bus/bus.ts'
import { sinceFirst } from '../feed-protocol.ts'
import { type GroupCaller, type GroupOwner, mayMove } from './group-owner.ts'
import { type GroupRecord, sinceGap } from './group-records.ts'

/**
 * How far a group is in use at this host.
 * - `new`: no member was admitted yet
 * - `active`: it has members
 * - `empty`: it has no members, but one has asked within a lease
 * - `unused`: no member has asked for a whole lease
 */
export type Use = 'new' | 'active' | 'empty' | 'unused'

/** The first request that waits for the record, leaves aside. */
export interface FirstRequest {
  readonly since: string
  readonly startsFirst: boolean
  readonly caller?: GroupCaller | undefined
  /** A `continuing` member has had a reply. A `known` one has not, but this host has admitted it before. */
  readonly member: 'new' | 'known' | 'continuing'
}

export interface GroupFacts {
  /** Undefined if the group has none, or the cluster does not store groups yet. */
  readonly record: GroupRecord | undefined
  /** Whether this thread alone has written the record, another is `serving` its members, or a `former` one has had a part in it. */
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
}

export type GroupDecision =
  /** The present run goes on. That of a new group has begun with its first request. */
  | { readonly kind: 'keep' }
  | ({ readonly kind: 'begin' } & Beginning)
  /** The group begins again with a gap. */
  | { readonly kind: 'start-over' }
  /** Another thread serves the group. */
  | { readonly kind: 'move'; readonly to: ThreadAddress }
  /** Another thread has claimed the group since this run began. The requests have to begin again, with a new claim. */
  | { readonly kind: 'lost' }
  /** The run is outdated, and no member needs another. */
  | { readonly kind: 'end' }

/** Decides what a host does after it has read a group's record. The first rule that applies counts. */
export function decide(facts: GroupFacts): GroupDecision {
  const { record, writer, use, resetId, first, hasRequests, needsGap } = facts
  if (record !== undefined && writer === 'serving') return { kind: 'move', to: record.writer }
  if (writer === 'former' && use !== 'new') return { kind: 'lost' }
  if (needsGap) return { kind: 'start-over' }

  const isOvertaken = record !== undefined && record.generation !== resetId
  // A member that leaves has confirmed changes, which a record has to get.
  const isNeeded = use === 'active' || first !== undefined || (record !== undefined && hasRequests)
  if (!isNeeded && (isOvertaken || isNewGroup(facts))) return { kind: 'end' }

  if (first !== undefined && asksToMove(first, use) && !isMoveDenied(facts))
    return { kind: 'begin', since: first.since, mayRepeat: record?.mayRepeat ?? false }
  if (isOvertaken) return { kind: 'begin', since: record.position, mayRepeat: record.mayRepeat, handled: record.handled }
  return first !== undefined && isNewGroup(facts) ? startOfNewGroup(first, facts) : { kind: 'keep' }
}

/** The group's owner from now on. A group without one belongs to the user of the first request. */
export function ownerOf(facts: GroupFacts): GroupOwner | undefined {
  const { record, owner, first } = facts
  const known = record?.owner ?? (isNewGroup(facts) ? undefined : owner)
  return known ?? (first?.caller && { user: first.caller.user, isProven: first.caller.isProven })
}

/** Whether the first request would move the group, but its user may not. It then joins the group where that is. */
export function isMoveDenied(facts: GroupFacts): boolean {
  const { first, use } = facts
  return first !== undefined && asksToMove(first, use) && !mayMove(first.caller, ownerOf(facts))
}

/** Whether neither a record nor the present run says where the group is. The run of a removed group does not count. */
function isNewGroup({ record, use, resetId }: GroupFacts): boolean {
  return record === undefined && (use === 'new' || (resetId !== undefined && use !== 'active'))
}

function asksToMove({ member, since }: FirstRequest, use: Use): boolean {
  return member === 'new' && since !== '' && (use === 'new' || use === 'unused')
}

function startOfNewGroup({ since, member, startsFirst }: FirstRequest, { use }: GroupFacts): GroupDecision {
  const mayRepeat = member === 'continuing'
  if (since !== '') return { kind: 'begin', since, mayRepeat }
  if (mayRepeat) return { kind: 'begin', since: sinceGap, mayRepeat }
  if (startsFirst) return { kind: 'begin', since: sinceFirst, mayRepeat }
  return use === 'new' ? { kind: 'keep' } : { kind: 'begin', since: '', mayRepeat }
}
