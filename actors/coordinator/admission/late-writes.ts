import { type Fault, fault } from '../../../model/fault.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { Counter, Metrics } from '../../../runtime/metrics/metrics.ts'

/** Late writes come in bursts. One that follows another within this time is not logged. */
const burstGapMs = 10_000

/** Every release retries after this code, which helps if the write was younger than it seemed. */
const tooLate = Object.freeze(
  fault('overloaded', 'the write was delayed for too long, so it was not started: try again', {
    outcome: 'refused',
    isLate: true
  })
)

/** Refuses writes whose caller has stopped waiting. They would replace what was written since. */
export class LateWrites {
  readonly #refused: Counter
  #lastMs = Number.NEGATIVE_INFINITY

  constructor(metrics: Metrics) {
    this.#refused = metrics.counter('writes_overdue_total', 'Writes that a coordinator refused, since their timeout had passed')
  }

  /** @returns undefined if the write has time left */
  refusal(deadlineMs: number, nowMs: number, { log }: Pick<Context, 'log'>): Fault | undefined {
    if (nowMs < deadlineMs) return undefined
    this.#refused.add()
    if (nowMs - this.#lastMs > burstGapMs)
      log.warn({ lateMs: Math.round(nowMs - deadlineMs) }, 'writes arrived after their timeout had passed, and were refused')
    this.#lastMs = nowMs
    return tooLate
  }
}
