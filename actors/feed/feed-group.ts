import { assert } from '../../model/assertion.ts'
import { hash32 } from '../../model/hash.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Change, ChangesPulled } from './feed-protocol.ts'
import { HandledChanges } from './handled-changes.ts'

/** A member that has not pulled for this long is late. Its changes go to the other members, unless they are late, too. */
export const memberMsMax = 10_000
/** How long a late member may still confirm its changes. A group without members stays in memory for this long. */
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
  /** The start and the end of a snapshot. */
  readonly gap: Notice | undefined
  readonly current: Notice | undefined
}

/** Every member gets a notice, and the group waits until one has confirmed it. */
interface Notice {
  readonly text: string
  state: 'new' | 'announced' | 'confirmed'
}

type Notices = { -readonly [K in 'gap' | 'current']?: Notice | undefined }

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
  /** Notices for the member's next reply, and (`told`) those in its last reply. */
  due: Notices
  told: Notices
}

/**
 * Consumers that share the changes of a bucket under one group name. A member confirms its changes with its next request. All
 * changes before the group's position are confirmed, so any host can resume the group there.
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
  /** Changes that wait for a member. Empty while there is one. */
  readonly #unassigned: Assigned[] = []
  /** A gap waits until all before it is confirmed. Otherwise an earlier put could be taken for a key that still exists. */
  #afterGap: ChangesPulled | undefined = undefined
  readonly #firstNumber: (seen: number) => number
  readonly #handled: HandledChanges
  #position: string
  #unconfirmed = 0

  /**
   * @param position '' if the group begins where its feed does
   * @param firstNumber gives the number after which the replies to a new member are counted
   * @param handled what `handled` returned at that position
   */
  constructor(position: string, firstNumber = (seen: number) => seen, handled: readonly string[] = []) {
    this.#handled = new HandledChanges(handled)
    this.#position = position
    this.#firstNumber = firstNumber
  }

  get position(): string {
    return this.#position
  }

  /** Fingerprints of the confirmed changes after the position; undefined if there are none, or while the group has members. */
  handled(): readonly string[] | undefined {
    if (this.#members.size > 0) return undefined
    const fingerprints = this.#handled.fingerprints(new Set(this.#unassigned.map(({ change }) => change.key)))
    return fingerprints.length === 0 ? undefined : fingerprints
  }

  /** Whether all that the group has taken is confirmed. */
  get isConfirmed(): boolean {
    return this.#parts.length === 0
  }

  /** Whether all members have left, and none has received anything after the position. */
  get isSettled(): boolean {
    return this.isConfirmed && this.#members.size === 0
  }

  /** Whether the group has its starting position. */
  get hasBegun(): boolean {
    return this.#position !== ''
  }

  get isFull(): boolean {
    return this.#unconfirmed >= unconfirmedMax || this.#afterGap !== undefined
  }

  has(name: string): boolean {
    return this.#members.has(name) || this.#late.has(name)
  }

  isMember(name: string): boolean {
    return this.#members.has(name)
  }

  /** Number of members that are not late. */
  activeMembers(nowMs: number): number {
    return [...this.#members.values()].filter(member => !isLate(member, nowMs)).length
  }

  /** Whether all members are late. They may be gone, or busy with their changes. */
  isPaused(nowMs: number): boolean {
    return this.activeMembers(nowMs) === 0
  }

  /**
   * Handles a member's request for changes, which also confirms the changes in its last reply.
   * @param seen number of the last reply that it received; 0 if there was none
   */
  asks(name: string, seen: number, nowMs: number): void {
    const member = this.#members.get(name) ?? this.#join(name, seen, nowMs)
    const { given } = member
    if (seen === member.number) {
      this.#confirm(given, member.told)
      for (const { slot } of given) this.#release(slot)
      member.size = sizeAfter(member, nowMs)
    } else {
      // The last reply was lost, or the member has started over.
      member.waiting = [...markRepeated(given), ...member.waiting]
      if (member.due.gap === undefined) member.due = { gap: member.told.gap, current: member.due.current ?? member.told.current }
    }
    member.seenMs = nowMs
    member.given = []
    member.told = {}
  }

  /** Removes a member, and passes its changes on. @param handled see `FeedShare.leavesAfter` */
  leaves(name: string, seen: number, handled: number): void {
    const last = this.#members.get(name) ?? this.#late.get(name)
    if (last === undefined) return
    const { given, told } = last
    if (seen === last.number && handled > 0)
      this.#confirm(given.slice(0, handled), handled > given.length ? told : { gap: told.gap })
    this.#late.delete(name)
    if (this.#members.delete(name)) this.#passOn(last)
    else this.#dropConfirmed()
  }

  /** Divides changes among the members. */
  take(pulled: ChangesPulled): void {
    const { gap, changes, isCurrent, position } = pulled
    assert(this.#afterGap === undefined, 'a group takes no changes while a gap waits')
    if (gap !== undefined && !this.isConfirmed) {
      this.#afterGap = pulled
      return
    }
    // Changes that come with the first position were written before the group began.
    this.#position ||= position
    const part: Part = {
      position,
      left: changes.length,
      gap: gap === undefined ? undefined : { text: gap, state: 'announced' },
      current: isCurrent ? { text: '', state: 'new' } : undefined
    }
    this.#parts.push(part)
    this.#unconfirmed += changes.length
    if (gap !== undefined) {
      this.#handled.forgetStored()
      for (const member of this.#members.values()) member.due = { gap: part.gap }
    }
    const handled: Assigned[] = []
    for (const change of changes) {
      const assigned = { change, slot: slotOf(change.key), part, isRepeated: false, isConfirmed: false }
      if (this.#handled.recognize(change)) handled.push(assigned)
      else this.#assign(assigned)
    }
    this.#confirm(handled, {})
  }

  /** Whether there is anything to send to the member. Its first reply is always sent, since it carries the position. */
  hasNews(name: string): boolean {
    const member = this.#members.get(name)
    if (member === undefined || !this.hasBegun) return false
    return member.isNew || member.waiting.length > 0 || (member.due.gap ?? member.due.current) !== undefined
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
    const { due, number } = member
    member.told = due
    member.due = {}
    const isCurrent = due.current !== undefined
    const position = this.#position
    return { kind: 'changes-pulled', gap: due.gap?.text, changes, isCurrent, position, positionWithin: position, number }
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
      this.#passOn(member)
      if (mayConfirm(member)) this.#late.set(member.name, member)
    }
    return true
  }

  /** Reassigns the changes of a member that was removed. */
  #passOn(member: Member): void {
    const left = [...markRepeated(member.given), ...member.waiting.splice(0)]
    for (const { slot } of left) this.#release(slot)
    for (const assigned of left) if (!assigned.isConfirmed) this.#assign(assigned)
  }

  /** Adds a member. If it was late, it confirms its changes now, so that slow members do not pass them on for ever. */
  #join(name: string, seen: number, nowMs: number): Member {
    const late = this.#late.get(name)
    this.#late.delete(name)
    if (late?.number === seen) {
      this.#confirm(late.given, late.told)
      this.#dropConfirmed()
    }
    const size = late === undefined ? replyGrowth : sizeAfter(late, nowMs)
    const member = {
      name,
      seenMs: nowMs,
      isNew: true,
      size,
      waiting: [],
      given: [],
      number: this.#firstNumber(seen),
      due: { gap: ifAnnounced(this.#parts[0]?.gap), current: ifAnnounced(this.#parts[0]?.current) },
      told: {}
    }
    this.#members.set(name, member)
    for (const assigned of this.#unassigned.splice(0)) if (!assigned.isConfirmed) this.#assign(assigned)
    return member
  }

  /** Takes back from the other members what a late one has confirmed after all. */
  #dropConfirmed(): void {
    for (const member of this.#members.values()) {
      for (const { slot, isConfirmed } of member.waiting) if (isConfirmed) this.#release(slot)
      member.waiting = member.waiting.filter(({ isConfirmed }) => !isConfirmed)
    }
  }

  #assign(assigned: Assigned): void {
    if (this.#members.size === 0) return void this.#unassigned.push(assigned)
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

  #confirm(confirmed: readonly Assigned[], { gap, current }: Notices): void {
    for (const notice of [gap, current]) if (notice !== undefined) notice.state = 'confirmed'
    for (const assigned of confirmed) {
      if (assigned.isConfirmed) continue
      assigned.isConfirmed = true
      assigned.part.left--
      this.#unconfirmed--
      this.#handled.add(assigned.change, assigned.part)
    }
    this.#advance()
  }

  #release(slot: number): void {
    const holder = this.#holders[slot]
    if (holder !== undefined && --holder.count <= 0) this.#holders[slot] = undefined
  }

  #advance(): void {
    while (this.#parts[0]?.left === 0) {
      const { gap, current } = this.#parts[0]
      // A snapshot ends only when all its keys are handled, since those of one member may still go to another.
      if (current?.state === 'new') {
        current.state = 'announced'
        for (const member of this.#members.values()) member.due.current = current
      }
      if ((ifAnnounced(gap) ?? ifAnnounced(current)) !== undefined) return
      this.#handled.passed(this.#parts[0])
      this.#position = this.#parts.shift()!.position
    }
    const pulled = this.#afterGap
    this.#afterGap = undefined
    if (pulled !== undefined) this.take(pulled)
  }
}

function ifAnnounced(notice: Notice | undefined): Notice | undefined {
  return notice?.state === 'announced' ? notice : undefined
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
