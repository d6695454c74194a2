import {
  begin,
  type CoordinatorContext,
  type CoordinatorState,
  end,
  noteAnswer,
  type RequestInFlight
} from '../coordinator-state.ts'

/** Delays the next attempt of a decision, because another host is deciding the same key or the ring is changing. */
export class DecisionPause implements RequestInFlight {
  readonly id: number
  readonly deadlineMs: number
  readonly bytes = 0
  readonly #onElapsed: (state: CoordinatorState, context: CoordinatorContext) => void

  constructor(id: number, untilMs: number, onElapsed: (state: CoordinatorState, context: CoordinatorContext) => void) {
    this.id = id
    this.deadlineMs = untilMs
    this.#onElapsed = onElapsed
  }

  start(state: CoordinatorState, context: CoordinatorContext): void {
    begin(this, state, context)
    noteAnswer(state)
  }

  expired(state: CoordinatorState, context: CoordinatorContext): void {
    end(this, state)
    this.#onElapsed(state, context)
  }

  replied(): void {}

  missed(): void {}

  overdue(): void {}

  waitsFor(): readonly number[] {
    return []
  }
}
