import { hash32 } from '../../model/hash.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Change, ChangesPulled } from './feed-protocol.ts'

/** A member that has not pulled for this long is late. Its changes go to the other members, unless they are late, too. */
export const memberMsMax = 10_000
/** How long a late member may still confirm its changes. A group with only late members is kept for this long. */
export const lateMsMax = 600_000
/**
 * Keys are divided into this many slots. All changes of a slot go to one member at a time, so the changes to a key stay in order.
 */
const slots = 256
/** Number of changes in a member's first reply. Later ones grow by this factor at most, up to `replyChangesMax`. */
const replyGrowth = 4
const replyChangesMax = 100
/** A reply has as many changes as its member handles in this time, judging by the previous reply. */
const replyMs = memberMsMax / 4
/** Maximum number of unconfirmed changes. At this limit, the group stops reading. */
const unconfirmedMax = 10_000

/** Changes that the feed handed to the group in one reply. */
interface Part {
  readonly position: string
  /** Number of changes that no member has confirmed yet. */
  left: number
}

interface Assigned {
  readonly change: Change
  readonly slot: number
  readonly part: Part
  isRepeated: boolean
  isConfirmed: boolean
}

interface Member {
  readonly name: string
  /** Time of its last request or reply. */
  seenMs: number
  isNew: boolean
  /** Most changes in its next reply. */
  size: number
  /** Changes for the member's next reply, and (`given`) those in its last reply. */
  waiting: Assigned[]
  given: Assigned[]
  /** Number of the last reply. */
  number: number
  gap: string | undefined
  isCurrent: boolean
}

/**
 * Consumers that share the changes of a bucket under one group name. A member confirms its changes with its next request. All
 * changes before the group's position are confirmed, so any member can resume the group on another host.
 */
export class FeedGroup {
  readonly #members = new Map<string, Member>()
  /** Members whose changes have gone to others, but that may still be working on them. */
  readonly #late = new Map<string, Member>()
  readonly #parts: Part[] = []
  /**
   * For each slot, the member that holds its changes, and how many. The slot can move to another member only when none are left.
   */
  readonly #holders: ({ readonly member: Member; count: number } | undefined)[] = Array.from({ length: slots })
  #position: string
  #unconfirmed = 0

  constructor(position: string) {
    this.#position = position
  }

  /** Whether the group has its starting position. */
  get hasBegun(): boolean {
    return this.#position !== ''
  }

  get isFull(): boolean {
    return this.#unconfirmed >= unconfirmedMax
  }

  has(name: string): boolean {
    return this.#members.has(name) || this.#late.has(name)
  }

  /** Whether all members are late. They may be gone, or busy with their changes. */
  isPaused(nowMs: number): boolean {
    return [...this.#members.values()].every(member => isLate(member, nowMs))
  }

  /**
   * Handles a member's request for changes, which also confirms the changes in its last reply.
   * @param seen number of the last reply that it received; 0 if there was none
   */
  asks(name: string, seen: number, nowMs: number): void {
    const member = this.#members.get(name) ?? this.#join(name, seen, nowMs)
    const { given } = member
    if (seen === member.number) {
      this.#confirm(given)
      for (const { slot } of given) this.#release(slot)
      member.size = sizeAfter(member, nowMs)
    } else {
      // The last reply was lost, or the member has started over.
      member.waiting = [...markRepeated(given), ...member.waiting]
    }
    member.seenMs = nowMs
    member.given = []
  }

  /** Divides changes among the members. The group must have at least one member. */
  take({ gap, changes, isCurrent, position }: ChangesPulled): void {
    const part: Part = { position, left: changes.length }
    this.#parts.push(part)
    this.#unconfirmed += changes.length
    for (const member of this.#members.values()) {
      member.gap ??= gap
      member.isCurrent ||= isCurrent
    }
    for (const change of changes) this.#assign({ change, slot: slotOf(change.key), part, isRepeated: false, isConfirmed: false })
    this.#advance()
  }

  /** Whether there is anything to send to the member. Its first reply is always sent, since it carries the position. */
  hasNews(name: string): boolean {
    const member = this.#members.get(name)
    if (member === undefined || !this.hasBegun) return false
    return member.isNew || member.waiting.length > 0 || member.gap !== undefined || member.isCurrent
  }

  /** The next reply to a member. */
  give(name: string, nowMs: number): ChangesPulled {
    const member = this.#members.get(name)!
    let bytes = 0
    let count = 0
    for (const { change } of member.waiting) {
      bytes += change.key.length + change.siblings.length
      if (count === member.size || (count > 0 && bytes > limits.feedPageBytes)) break
      count++
    }
    member.given = member.waiting.splice(0, count)
    member.number++
    member.seenMs = nowMs
    member.isNew = false
    const changes = member.given.map(({ change, isRepeated }) => (isRepeated ? { ...change, isRepeated } : change))
    const isLast = member.waiting.length === 0
    const { gap, isCurrent, number } = member
    member.gap = undefined
    if (isLast) member.isCurrent = false
    const position = this.#position
    return { kind: 'changes-pulled', gap, changes, isCurrent: isCurrent && isLast, position, positionWithin: position, number }
  }

  /**
   * Removes late members, and reassigns their changes.
   * @returns whether any member is left that may come back
   */
  expire(nowMs: number): boolean {
    const mayConfirm = ({ given, seenMs }: Member): boolean =>
      nowMs - seenMs < lateMsMax && given.some(({ isConfirmed }) => !isConfirmed)
    for (const [name, member] of this.#late) if (!mayConfirm(member)) this.#late.delete(name)
    if (this.isPaused(nowMs)) return this.#late.size > 0 || [...this.#members.values()].some(mayConfirm)
    const late = [...this.#members.values()].filter(member => isLate(member, nowMs))
    for (const { name } of late) this.#members.delete(name)
    for (const member of late) {
      const left = [...markRepeated(member.given), ...member.waiting.splice(0)]
      for (const { slot } of left) this.#release(slot)
      for (const assigned of left) if (!assigned.isConfirmed) this.#assign(assigned)
      if (mayConfirm(member)) this.#late.set(member.name, member)
    }
    return true
  }

  /** Adds a member. If it was late, it confirms its changes now, so that slow members do not pass them on for ever. */
  #join(name: string, seen: number, nowMs: number): Member {
    const late = this.#late.get(name)
    this.#late.delete(name)
    if (late?.number === seen) {
      this.#confirm(late.given)
      for (const other of this.#members.values()) {
        for (const { slot, isConfirmed } of other.waiting) if (isConfirmed) this.#release(slot)
        other.waiting = other.waiting.filter(({ isConfirmed }) => !isConfirmed)
      }
    }
    const size = late === undefined ? replyGrowth : sizeAfter(late, nowMs)
    const member = {
      name,
      seenMs: nowMs,
      isNew: true,
      size,
      waiting: [],
      given: [],
      number: seen,
      gap: undefined,
      isCurrent: false
    }
    this.#members.set(name, member)
    return member
  }

  #assign(assigned: Assigned): void {
    const { slot } = assigned
    const holder = (this.#holders[slot] ??= { member: this.#memberOf(slot), count: 0 })
    holder.count++
    holder.member.waiting.push(assigned)
  }

  /** Rendezvous hashing: a new member takes a share of the slots, and nothing else changes. */
  #memberOf(slot: number): Member {
    let best: Member | undefined
    let highest = -1
    for (const member of this.#members.values()) {
      const rank = hash32(Buffer.from(member.name, 'utf8'), slot)
      if (rank > highest) [best, highest] = [member, rank]
    }
    return best!
  }

  #confirm(confirmed: readonly Assigned[]): void {
    for (const assigned of confirmed) {
      if (assigned.isConfirmed) continue
      assigned.isConfirmed = true
      assigned.part.left--
      this.#unconfirmed--
    }
    this.#advance()
  }

  #release(slot: number): void {
    const holder = this.#holders[slot]
    if (holder !== undefined && --holder.count <= 0) this.#holders[slot] = undefined
  }

  #advance(): void {
    while (this.#parts[0]?.left === 0) this.#position = this.#parts.shift()!.position
  }
}

function slotOf(key: Key): number {
  return hash32(Buffer.from(key, 'latin1'), 1) % slots
}

function isLate({ seenMs }: Member, nowMs: number): boolean {
  return nowMs - seenMs >= memberMsMax
}

/** Size of the next reply to a member that has just handled its last one. */
function sizeAfter({ size, given: { length }, seenMs }: Member, nowMs: number): number {
  if (length === 0) return size
  const handledInTime = Math.floor((length * replyMs) / Math.max(1, nowMs - seenMs))
  return Math.max(1, Math.min(handledInTime, Math.max(size, length * replyGrowth), replyChangesMax))
}

function markRepeated(given: readonly Assigned[]): readonly Assigned[] {
  for (const assigned of given) assigned.isRepeated = true
  return given
}
