import { assert } from '../../../model/assertion.ts'
import type { Fault } from '../../../model/fault.ts'

/** How often a group with members reads its record, and stores its position if that has moved. */
export const syncMs = 1_000

type SyncPhase = 'resting' | 'reading' | 'deciding' | 'counting' | 'storing' | 'answering'

/** The phases that may follow each phase. docs/decisions/0050-groups.md says what happens in them. */
const phasesAfter: Readonly<Record<SyncPhase, readonly SyncPhase[]>> = {
  resting: ['reading'],
  reading: ['deciding'],
  deciding: ['counting', 'storing', 'answering'],
  counting: ['storing', 'answering'],
  storing: ['answering'],
  answering: ['resting']
}

type Reply = (why: Fault | undefined) => void

/** The phase of a group's sync with its record, when the next one is due, and what waits for it. One runs at a time. */
export class GroupSync {
  #phase: SyncPhase = 'resting'
  #due: 'now' | { readonly atMs: number } = 'now'
  #isFailing = false
  /** Replies that wait for a sync. The one in flight covers the first `#covered` of them. */
  readonly #replies: Reply[] = []
  #covered = 0

  /** Whether the last sync has failed. */
  get isFailing(): boolean {
    return this.#isFailing
  }

  /** Whether a sync has to begin as soon as none is in flight. */
  get isWanted(): boolean {
    return this.#due === 'now'
  }

  get hasReplies(): boolean {
    return this.#replies.length > 0
  }

  isDue(nowMs: number): boolean {
    return this.#due === 'now' || this.#due.atMs <= nowMs
  }

  /** Asks for a sync that begins after this moment. */
  want(): void {
    this.#due = 'now'
  }

  /** Calls `reply` after a sync that covers the group's present state. */
  replyAfter(reply: Reply): void {
    this.#replies.push(reply)
    this.#due = 'now'
  }

  /** Delays the next periodic sync. */
  postpone(atMs: number): void {
    if (this.#due !== 'now') this.#due = { atMs }
  }

  /** @returns false if a sync is in flight. Another is then wanted. */
  begin(nowMs: number): boolean {
    const isResting = this.#phase === 'resting'
    this.#due = isResting ? { atMs: nowMs + syncMs } : 'now'
    if (isResting) this.enter('reading')
    return isResting
  }

  enter(phase: SyncPhase): void {
    assert(phasesAfter[this.#phase].includes(phase), 'the sync of a group takes its phases in order')
    this.#phase = phase
  }

  /** The record that this sync stores covers all that was admitted so far. */
  cover(): void {
    assert(this.#phase === 'deciding', 'a sync covers only what was admitted before it stores')
    this.#covered = this.#replies.length
  }

  /** Releases what this sync has covered. */
  answer(why: Fault | undefined): void {
    this.enter('answering')
    this.#isFailing = why !== undefined
    for (const reply of this.#replies.splice(0, this.#covered)) reply(why)
  }

  refuseAll(why: Fault): void {
    for (const reply of this.#replies.splice(0)) reply(why)
  }
}
