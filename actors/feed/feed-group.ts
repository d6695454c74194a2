import { hash32 } from '../../model/hash.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Change, ChangesPulled } from './feed-protocol.ts'

/** A member that has not pulled for this long is considered gone. Its changes go to the other members. */
export const memberMsMax = 10_000
/**
 * Keys are divided into this many slots. All changes of a slot go to one member at a time, so the changes to a key stay in order.
 */
const slots = 256
/** Maximum number of changes in one reply. A member has to handle them in less than `memberMsMax`. */
const replyChangesMax = 100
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
}

interface Member {
  readonly name: string
  seenMs: number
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

  /**
   * Handles a member's request for changes, which also confirms the changes in its last reply.
   * @param seen number of the last reply that it received; 0 if there was none
   */
  asks(name: string, seen: number, nowMs: number): void {
    const member = this.#members.get(name) ?? this.#join(name)
    member.seenMs = nowMs
    if (seen === member.number) this.#confirm(member.given)
    // The last reply was lost, or the member has started over.
    else member.waiting = [...member.given.map(markRepeated), ...member.waiting]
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
    for (const change of changes) this.#assign({ change, slot: slotOf(change.key), part })
    this.#advance()
  }

  /** Whether there is anything to send to the member. Its first reply is always sent, since it carries the position. */
  hasNews(name: string): boolean {
    const member = this.#members.get(name)
    if (member === undefined || !this.hasBegun) return false
    return member.number === 0 || member.waiting.length > 0 || member.gap !== undefined || member.isCurrent
  }

  /** The next reply to a member. */
  give(name: string): ChangesPulled {
    const member = this.#members.get(name)!
    let bytes = 0
    let count = 0
    for (const { change } of member.waiting) {
      bytes += change.key.length + change.siblings.length
      if (count === replyChangesMax || (count > 0 && bytes > limits.feedPageBytes)) break
      count++
    }
    member.given = member.waiting.splice(0, count)
    member.number++
    const changes = member.given.map(({ change }) => change)
    const isLast = member.waiting.length === 0
    const { gap, isCurrent, number } = member
    member.gap = undefined
    if (isLast) member.isCurrent = false
    const position = this.#position
    return { kind: 'changes-pulled', gap, changes, isCurrent: isCurrent && isLast, position, positionWithin: position, number }
  }

  /**
   * Removes members that are gone, and reassigns their changes.
   * @returns whether any member is left
   */
  expire(nowMs: number): boolean {
    for (const [name, member] of this.#members) {
      if (nowMs - member.seenMs < memberMsMax) continue
      this.#members.delete(name)
      if (this.#members.size === 0) return false
      const left = [...member.given.map(markRepeated), ...member.waiting]
      for (const { slot } of left) this.#release(slot)
      for (const assigned of left) this.#assign(assigned)
    }
    return true
  }

  #join(name: string): Member {
    const member = { name, seenMs: 0, waiting: [], given: [], number: 0, gap: undefined, isCurrent: false }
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
    this.#unconfirmed -= confirmed.length
    for (const { slot, part } of confirmed) {
      part.left--
      this.#release(slot)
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

function markRepeated(assigned: Assigned): Assigned {
  return { ...assigned, change: { ...assigned.change, isRepeated: true } }
}
