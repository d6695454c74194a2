import { assert } from '../../../model/assertion.ts'
import type { FeedPorts } from '../feed-ports.ts'

/** A host serves a group for at most this long after it began a read that named it as the only writer. */
export const hostLeaseMs = 2_000
/** The holder gives up a little earlier, since the clocks of hosts differ in speed. */
const trustedMs = 0.9 * hostLeaseMs

type Clocks = Pick<FeedPorts, 'now' | 'wallMs'>

/** A moment on both clocks. The monotonic one stands still while a machine is suspended. */
interface Moment {
  readonly nowMs: number
  readonly wallMs: number
}

/** How far a host has come in serving a group. docs/decisions/0050-groups.md describes the states. */
export type GroupState = 'starting' | 'claiming' | 'confirming' | 'serving' | 'paused' | 'unrecorded' | 'ended'

interface StateRule {
  /** Whether members get changes and renewals. Otherwise their requests wait. */
  readonly replies: boolean
  /** What the host does if it cannot read the record. */
  readonly withoutRecord: 'continue' | 'refuse' | 'end'
  readonly next: readonly GroupState[]
}

const states: Readonly<Record<GroupState, StateRule>> = {
  starting: { replies: false, withoutRecord: 'end', next: ['claiming', 'ended'] },
  claiming: { replies: false, withoutRecord: 'end', next: ['claiming', 'confirming', 'unrecorded', 'ended'] },
  confirming: { replies: false, withoutRecord: 'end', next: ['claiming', 'serving', 'unrecorded', 'ended'] },
  serving: { replies: true, withoutRecord: 'continue', next: ['claiming', 'serving', 'paused', 'unrecorded', 'ended'] },
  paused: { replies: false, withoutRecord: 'refuse', next: ['claiming', 'serving', 'unrecorded', 'ended'] },
  unrecorded: { replies: true, withoutRecord: 'continue', next: ['claiming', 'confirming', 'unrecorded', 'ended'] },
  ended: { replies: false, withoutRecord: 'end', next: ['ended'] }
}

/**
 * What a member waits for before the lease covers it, in this order: for a write of the record, for the write in flight, for a
 * read, and for the read in flight.
 */
type MemberStep = 'write' | 'writing' | 'read' | 'reading'

/**
 * A host's right to serve a group. The host writes itself and its members into the group's record, and then reads the record again.
 * Of two hosts that do this, at least one sees the other's write, since both use quorums.
 */
export class GroupLease {
  readonly #clocks: Clocks
  #state: GroupState = 'starting'
  /** When the last read began, and when the last one began that has confirmed the lease. */
  #asked: Moment | undefined
  #confirmed: Moment | undefined
  readonly #uncovered = new Map<string, MemberStep>()

  constructor(clocks: Clocks) {
    this.#clocks = clocks
  }

  /** The time is checked at each use, since after a freeze a request may come before any timer. */
  get state(): GroupState {
    if (this.#state === 'serving' && this.#msSince(this.#confirmed!) >= trustedMs) this.#enter('paused')
    return this.#state
  }

  get rule(): StateRule {
    return states[this.state]
  }

  /** Whether a read has to follow at once. */
  get needsRead(): boolean {
    return this.#state === 'confirming' || this.#membersAt('read').length > 0
  }

  /** Whether this member may get changes or a renewal now. */
  covers(member: string): boolean {
    return this.rule.replies && (this.#state === 'unrecorded' || !this.#uncovered.has(member))
  }

  /** Whether the member depends on the write in flight. */
  awaitsWrite(member: string): boolean {
    return this.#state !== 'unrecorded' && this.#uncovered.get(member) === 'writing'
  }

  /** Suspends the lease for one member, until the record has been written and read again, or only read. */
  suspend(member: string, until: 'write' | 'read'): void {
    const step = this.#uncovered.get(member)
    if (until === 'write' || step === undefined || step === 'reading') this.#uncovered.set(member, until)
  }

  retain(isMember: (name: string) => boolean): void {
    for (const member of this.#uncovered.keys()) if (!isMember(member)) this.#uncovered.delete(member)
  }

  /** A run of the group begins, which needs a write of its own. */
  claim(): void {
    this.#enter('claiming')
  }

  beginRead(): void {
    this.#asked = { nowMs: this.#clocks.now(), wallMs: this.#clocks.wallMs() }
    this.#advance('read', 'reading')
  }

  /** The read has named this thread as the only writer. Before the claim is stored, that may stem from an earlier process. */
  confirm(): void {
    assert(this.#asked !== undefined, 'a lease counts from the start of a read')
    if (!states[this.#state].next.includes('serving')) return
    this.#confirmed = this.#asked
    this.#enter('serving')
    for (const member of this.#membersAt('reading')) this.#uncovered.delete(member)
  }

  beginWrite(): void {
    this.#advance('write', 'writing')
  }

  /** A quorum has stored the record. */
  endWrite(): void {
    if (states[this.#state].next.includes('confirming')) this.#enter('confirming')
    this.#advance('writing', 'read')
  }

  /** The group can have no record, so it is served without a lease. */
  waive(): void {
    this.#enter('unrecorded')
  }

  end(): void {
    this.#enter('ended')
  }

  #enter(state: GroupState): void {
    assert(states[this.#state].next.includes(state), 'a group changes its state only as the table allows')
    this.#state = state
  }

  #msSince({ nowMs, wallMs }: Moment): number {
    return Math.max(this.#clocks.now() - nowMs, this.#clocks.wallMs() - wallMs)
  }

  #membersAt(step: MemberStep): string[] {
    return [...this.#uncovered].flatMap(([member, at]) => (at === step ? member : []))
  }

  #advance(from: MemberStep, to: MemberStep): void {
    for (const member of this.#membersAt(from)) this.#uncovered.set(member, to)
  }
}
