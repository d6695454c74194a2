import { backoffMs } from '../../../model/backoff.ts'
import {
  begin,
  type CoordinatorContext,
  type CoordinatorState,
  end,
  noteAnswer,
  type RequestInFlight
} from '../coordinator-state.ts'

/** Maximum pause before the second attempt. It doubles with each further attempt, up to `pauseMsMax`. */
const pauseMsFirst = 4
const pauseMsMax = 250

/** When the next attempt is due. The pause is random, so that competing hosts do not keep outvoting each other. */
export function pauseEndMs(earlierAttempts: number, context: CoordinatorContext): number {
  return context.now() + context.random() * backoffMs(earlierAttempts, pauseMsFirst, pauseMsMax)
}

interface Paused {
  start(state: CoordinatorState, context: CoordinatorContext): void
}

/** Delays the next attempt of a decision, because another host is deciding the same key or the ring is changing. */
export class DecisionPause implements RequestInFlight {
  readonly id: number
  readonly deadlineMs: number
  readonly bytes = 0
  readonly #decision: Paused

  constructor(id: number, untilMs: number, decision: Paused) {
    this.id = id
    this.deadlineMs = untilMs
    this.#decision = decision
  }

  start(state: CoordinatorState, context: CoordinatorContext): void {
    begin(this, state, context)
    noteAnswer(state)
  }

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    end(this, state)
    this.#decision.start(state, context)
  }

  replied(): void {}

  missed(): void {}

  overdue(): void {}

  waitsFor(): readonly number[] {
    return []
  }
}
