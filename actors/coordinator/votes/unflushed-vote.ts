import type { Key } from '../../../model/key.ts'
import { reached } from '../../../model/rare-branches.ts'
import {
  begin,
  type CoordinatorContext,
  type CoordinatorState,
  end,
  noteAnswer,
  type RequestInFlight
} from '../coordinator-state.ts'

/** How often the store is asked, in case the vnode's reply is lost in a crash. */
const checkMs = 250

/**
 * Keeps a sole owner's vote in flight after its deadline, until the disk has answered. Transfers wait for requests in flight, and
 * a new owner must not copy a value whose round this host may still forget.
 */
export class UnflushedVote implements RequestInFlight {
  readonly id: number
  readonly bytes = 0
  deadlineMs = 0
  readonly #partition: number
  readonly #key: Key

  /** @param id that of the round of votes, so that the vnode's reply arrives here */
  constructor(id: number, partition: number, key: Key) {
    this.id = id
    this.#partition = partition
    this.#key = key
  }

  start(state: CoordinatorState, context: CoordinatorContext): void {
    if (context.resources.store.isSettled(this.#partition, this.#key)) return
    reached('a vote outlasts its deadline unflushed')
    this.deadlineMs = context.now() + checkMs
    begin(this, state, context)
    noteAnswer(state)
  }

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    end(this, state)
    this.start(state, context)
  }

  replied(_slot: number, _reply: unknown, state: CoordinatorState): void {
    end(this, state)
  }

  missed(): void {}

  overdue(): void {}

  waitsFor(): readonly number[] {
    return []
  }
}
