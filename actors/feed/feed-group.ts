import { hash32 } from '../../model/hash.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Change, ChangesPulled } from './feed-protocol.ts'

/** A member that has not asked for this long has ended. Others get its changes. */
export const memberMsMax = 10_000
/** Keys are divided into this many slots. All changes of a slot go to one member at a time, so those of a key stay in order. */
const slots = 256
/** Changes in one reply. A member has to handle them in less than `memberMsMax`. */
const givenMax = 100
/** Changes that members have and not confirmed. The group reads no further then. */
const openMax = 10_000

/** Changes that the feed has given to the group together. */
interface Part {
  readonly position: string
  /** Changes that no member has confirmed yet. */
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
  /** Changes for its next reply, and those of the last one. */
  waiting: Assigned[]
  given: Assigned[]
  /** Number of the last reply. */
  number: number
  gap: string | undefined
  isCurrent: boolean
}

/**
 * Consumers of one name that share the changes of a bucket. A member confirms its changes with its next request. The position of
 * the group is where all changes before were confirmed, so any member can continue the group elsewhere.
 */
export class FeedGroup {
  readonly #members = new Map<string, Member>()
  readonly #parts: Part[] = []
  /** The member that has changes of a slot, and how many. Another one gets the slot only when none are left. */
  readonly #holders: ({ readonly member: Member; count: number } | undefined)[] = Array.from({ length: slots })
  #position: string
  #open = 0

  constructor(position: string) {
    this.#position = position
  }

  /** Whether the group knows where it begins. */
  get hasBegun(): boolean {
    return this.#position !== ''
  }

  get isFull(): boolean {
    return this.#open >= openMax
  }

  /**
   * A member asks for changes, and confirms those that it got before.
   * @param seen number of the last reply that it received; 0 if there was none
   */
  asks(name: string, seen: number, nowMs: number): void {
    const member = this.#members.get(name) ?? this.#join(name)
    member.seenMs = nowMs
    if (seen === member.number) this.#confirm(member.given)
    // The last reply was lost, or the member has started over.
    else member.waiting = [...member.given.map(repeated), ...member.waiting]
    member.given = []
  }

  /** Divides changes among the members. There has to be one. */
  take({ gap, changes, isCurrent, position }: ChangesPulled): void {
    const part: Part = { position, left: changes.length }
    this.#parts.push(part)
    this.#open += changes.length
    for (const member of this.#members.values()) {
      member.gap ??= gap
      member.isCurrent ||= isCurrent
    }
    for (const change of changes) this.#assign({ change, slot: slotOf(change.key), part })
    this.#advance()
  }

  /** Whether the member's next reply has something to say. The first one gives it the position. */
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
      if (count === givenMax || (count > 0 && bytes > limits.feedPageBytes)) break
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

  /** Gives the changes of members that have ended to others. @returns whether any member is left */
  expire(nowMs: number): boolean {
    for (const [name, member] of this.#members) {
      if (nowMs - member.seenMs < memberMsMax) continue
      this.#members.delete(name)
      if (this.#members.size === 0) return false
      const left = [...member.given.map(repeated), ...member.waiting]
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
    this.#open -= confirmed.length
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

function repeated(assigned: Assigned): Assigned {
  return { ...assigned, change: { ...assigned.change, isRepeated: true } }
}
