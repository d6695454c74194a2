import { Quorum, quorumOf, type Verdict } from '../../model/quorum.ts'
import type { Replica, ReplicaSet } from '../ring/ring-index.ts'
import type { RequestTrace } from './tracing/request-trace.ts'

const slotStates = ['idle', 'asked', 'answered', 'failed'] as const
type SlotState = (typeof slotStates)[number]
const idle = 0
const asked = 1
const answered = 2
const failed = 3

/** What a request needs from another list of owners: see `OwnerGroup`. */
export interface GroupNeeds {
  readonly slots: readonly number[]
  readonly needed: number
  /** Whether the request may do without this quorum if it is out of reach or late. Its reply then says `sloppy`. */
  readonly isOptional: boolean
}

/** A majority of each other list of owners. */
export function majoritiesOf({ groups }: ReplicaSet): readonly GroupNeeds[] {
  return groups.map(({ slots }) => ({ slots, needed: quorumOf(slots.length), isOptional: false }))
}

interface CountedGroup {
  readonly needs: GroupNeeds
  readonly quorum: Quorum
}

export interface SlotTerms {
  /** Id of the operation. */
  readonly id: number
  /** Answers needed from the present owners: R or W. */
  readonly needed: number
  readonly groups: readonly GroupNeeds[]
  readonly primariesNeeded: number
  readonly durableNeeded: number
  /** Whether answers of fallbacks count. */
  readonly isSloppy: boolean
  /** Whether fallbacks keep hints. A hint is erased once its owner has it, so an owner and its fallbacks count as one copy. */
  readonly leavesHints?: boolean
  readonly startedMs: number
  readonly trace?: RequestTrace | undefined
}

/** A host beyond the preference list that answers for an owner. */
interface Fallback {
  readonly replica: Replica
  /** Slot of the owner. */
  readonly target: number
}

/** Maximum number of slots in a request. The request's id and the slot share one correlation id. */
export const slotsMax = 64

const none: readonly never[] = Object.freeze([])
/** Times are stored as whole ticks, up to a little over half an hour. */
const ticksPerMs = 256
const ticksMax = 2 ** 29 - 1

/**
 * The replicas of one request: which were asked, what became of each, and whether that is enough. Pure.
 * Slots of the owners come first, in preference order; each fallback adds one.
 */
export class ReplicaSlots {
  readonly set: ReplicaSet
  /** Counts the answers of the present owners. */
  readonly present: Quorum
  readonly #groups: readonly CountedGroup[]
  #awaitsOptional = true
  readonly startedMs: number
  readonly operation: number
  readonly trace: RequestTrace | undefined
  readonly #isSloppy: boolean
  readonly #leavesHints: boolean
  /**
   * Two small integers for each slot, so that noting the times allocates nothing. The first is its state and when that began:
   * ticks × 4 + state. The second is when its replica was asked: ticks × 2, plus 1 for a hedge.
   */
  readonly #marks: number[]
  #fallbacks: readonly Fallback[] = none
  #mintedTicks = -1
  /** Why replicas failed, by slot. */
  #troubles: Map<number, string> | undefined

  /** Owners that cannot be reached start as failed. */
  constructor(set: ReplicaSet, terms: SlotTerms) {
    const { needed, groups, primariesNeeded, durableNeeded, isSloppy } = terms
    this.set = set
    this.startedMs = terms.startedMs
    this.operation = terms.id
    this.trace = terms.trace
    this.#isSloppy = isSloppy
    this.#leavesHints = terms.leavesHints === true
    this.present = new Quorum({ n: set.present, needed, primariesNeeded, durableNeeded, asked: set.present })
    this.#groups = groups.length === 0 ? none : groups.map(countedGroupOf)
    this.#marks = new Array<number>(2 * set.replicas.length).fill(idle)
    for (let slot = 0; slot < set.replicas.length; slot++) if (set.replicas[slot]?.isReachable === false) this.failed(slot)
  }

  get groups(): readonly GroupNeeds[] {
    return this.#groups.map(({ needs }) => needs)
  }

  get count(): number {
    return this.#marks.length / 2
  }

  /** Becomes `unmet` as soon as a failure puts the quorum out of reach. */
  get verdict(): Verdict {
    let verdict = this.present.verdict
    for (const { needs, quorum } of this.#groups) {
      const own = quorum.verdict
      if (own === 'unmet' && !needs.isOptional) return own
      if (own === 'waiting' && verdict === 'met' && (this.#awaitsOptional || !needs.isOptional)) verdict = own
    }
    return verdict
  }

  /** Whether owners alone have met every quorum, so that strict reads and writes are sure to meet. */
  get isStrict(): boolean {
    for (const { quorum } of this.#groups) if (quorum.primaries < quorum.needed) return false
    return this.present.primaries >= this.present.needed
  }

  /** Stops waiting for optional quorums. */
  waive(): void {
    this.#awaitsOptional = false
  }

  /** Whether an answer is still to come. */
  get isWaiting(): boolean {
    for (let slot = 0; slot < this.count; slot++) if (this.#stateOf(slot) === asked) return true
    return false
  }

  is(slot: number, state: SlotState): boolean {
    return slot < this.count && slotStates[this.#stateOf(slot)] === state
  }

  /** Whether the slot is an owner's, now or after the move. */
  isOwner(slot: number): boolean {
    return slot < this.set.replicas.length
  }

  replicaAt(slot: number): Replica | undefined {
    const { replicas } = this.set
    return slot < replicas.length ? replicas[slot] : this.#fallbacks[slot - replicas.length]?.replica
  }

  /** Slot of the owner that the replica in `slot` is, or is a fallback for. */
  ownerSlotOf(slot: number): number {
    return this.#fallbacks[slot - this.set.replicas.length]?.target ?? slot
  }

  /** The owner that the replica in `slot` is, or is a fallback for. */
  ownerOf(slot: number): Replica {
    return this.set.replicas[this.ownerSlotOf(slot)]!
  }

  /** @param isHedge whether the replica is asked because others are slow */
  asked(slot: number, nowMs = this.startedMs, isHedge = false): void {
    this.#enter(slot, asked, nowMs)
    this.#marks[2 * slot + 1] = 2 * this.#ticksAt(nowMs) + (isHedge ? 1 : 0)
  }

  /** This host's replica has made the new version, which may not be durable yet. */
  minted(nowMs: number): void {
    this.#mintedTicks = this.#ticksAt(nowMs)
  }

  answered(slot: number, isDurable: boolean, nowMs = this.startedMs): void {
    const step = this.#isCopyCounted(slot, this.count) ? 'repeated' : 'acknowledged'
    this.#enter(slot, answered, nowMs)
    if (!this.#counts(slot)) return
    const owner = this.ownerOf(slot)
    if (owner.isPresent) this.present[step](this.isOwner(slot), isDurable)
    for (const { quorum } of this.#groupsOf(slot)) quorum[step](this.isOwner(slot), isDurable)
  }

  /** @param why the reason, for operators who investigate a slow request */
  failed(slot: number, nowMs = this.startedMs, why = ''): void {
    this.#enter(slot, failed, nowMs)
    if (why !== '') (this.#troubles ??= new Map()).set(slot, why)
    if (!this.#counts(slot)) return
    const owner = this.ownerOf(slot)
    if (owner.isPresent) this.present.failed(this.isOwner(slot))
    for (const { quorum } of this.#groupsOf(slot)) quorum.failed(this.isOwner(slot))
  }

  /**
   * Adds a fallback for the owner in `target`: the next reachable host beyond the preference list.
   * @param preferred use this host instead
   * @returns its slot, which is idle; −1 if there is no host left
   */
  addFallback(target: number, preferred?: Replica): number {
    if (!this.set.mayFallBack || this.count >= slotsMax) return -1
    const replica = preferred ?? this.set.fallbacks.find(each => !this.#fallbacks.some(fallback => fallback.replica === each))
    if (replica === undefined) return -1
    this.#fallbacks = [...this.#fallbacks, { replica, target }]
    this.#marks.push(idle, 0)
    if (this.#isSloppy) {
      const owner = this.set.replicas[target]!
      if (owner.isPresent) this.present.askedAnother(false)
      for (const { quorum } of this.#groupsOf(target)) quorum.askedAnother(false)
    }
    return this.count - 1
  }

  hasFallback(target: number): boolean {
    return this.#fallbacks.some(fallback => fallback.target === target)
  }

  /** Slot of this host as a present owner, else as a fallback; −1: neither. */
  get ownSlot(): number {
    const { replicas, selfSlot } = this.set
    if (replicas[selfSlot]?.isPresent === true) return selfSlot
    const at = this.#fallbacks.findIndex(fallback => fallback.replica.isSelf)
    return at < 0 ? -1 : replicas.length + at
  }

  /** Replicas whose answers count, in the order of their slots. */
  counted(): Replica[] {
    const replicas: Replica[] = []
    for (let slot = 0; slot < this.count; slot++)
      if (this.#isCounted(slot) && !this.#isCopyCounted(slot, slot)) replicas.push(this.replicaAt(slot)!)
    return replicas
  }

  /** Slots that have not answered yet. @param place a host, or one of its threads */
  waitingOn(place: string): number[] {
    const slots: number[] = []
    for (let slot = 0; slot < this.count; slot++)
      if (this.#stateOf(slot) === asked && this.replicaAt(slot)!.vnode.address.startsWith(`${place}.`)) slots.push(slot)
    return slots
  }

  /** When the replica in `slot` was asked, in milliseconds since the start. */
  askedMsOf(slot: number): number {
    return (this.#marks[2 * slot + 1]! >> 1) / ticksPerMs
  }

  /** When the replica answered or failed; undefined if it has done neither. */
  endedMsOf(slot: number): number | undefined {
    return this.#stateOf(slot) < answered ? undefined : (this.#marks[2 * slot]! >> 2) / ticksPerMs
  }

  /** Whether the replica was asked because others were slow. */
  isHedge(slot: number): boolean {
    return slot >= 0 && (this.#marks[2 * slot + 1]! & 1) === 1
  }

  /** Why the replica failed; '' if it did not. */
  troubleOf(slot: number): string {
    return this.#troubles?.get(slot) ?? ''
  }

  /** When this host's replica made the new version, in milliseconds since the start; undefined if it has not. */
  get mintedMs(): number | undefined {
    return this.#mintedTicks < 0 ? undefined : this.#mintedTicks / ticksPerMs
  }

  /** Trace context of the message to the replica in `slot`. */
  traceparentOf(slot: number): string | undefined {
    return this.trace?.traceparentFor(this.operation, slot)
  }

  #groupsOf(slot: number): readonly CountedGroup[] {
    return this.#groups === none ? none : this.#groups.filter(({ needs }) => needs.slots.includes(this.ownerSlotOf(slot)))
  }

  #stateOf(slot: number): number {
    return this.#marks[2 * slot]! & 3
  }

  #enter(slot: number, state: number, nowMs: number): void {
    this.#marks[2 * slot] = 4 * this.#ticksAt(nowMs) + state
  }

  #ticksAt(nowMs: number): number {
    return Math.min(ticksMax, Math.max(0, (nowMs - this.startedMs) * ticksPerMs)) | 0
  }

  #counts(slot: number): boolean {
    return this.#isSloppy || this.isOwner(slot)
  }

  #isCounted(slot: number): boolean {
    return this.#stateOf(slot) === answered && this.#counts(slot)
  }

  /** Whether a slot before `end` counts already for the copy that the owner of `slot` will hold. */
  #isCopyCounted(slot: number, end: number): boolean {
    if (this.#fallbacks === none || !this.#leavesHints) return false
    for (let other = 0; other < end; other++)
      if (this.#isCounted(other) && this.ownerSlotOf(other) === this.ownerSlotOf(slot)) return true
    return false
  }
}

function countedGroupOf(needs: GroupNeeds): CountedGroup {
  const n = needs.slots.length
  return { needs, quorum: new Quorum({ n, needed: needs.needed, primariesNeeded: 0, durableNeeded: 0, asked: n }) }
}
