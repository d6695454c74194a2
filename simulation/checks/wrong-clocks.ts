import type { PlannedFault } from '../faults/fault-plan.ts'

/** A time in which a request was in flight. */
export interface Span {
  readonly fromMs: number
  readonly untilMs: number
}

/** The times in which the wall clock of some host is wrong. Only a write that is stamped or judged then can be affected. */
export class WrongClocks {
  readonly #skews: readonly Extract<PlannedFault, { kind: 'skew' }>[]

  constructor(faults: readonly PlannedFault[]) {
    this.#skews = faults.filter(fault => fault.kind === 'skew')
  }

  wasAhead(span: Span): boolean {
    return this.#offsetsIn(span).some(offsetMs => offsetMs > 0)
  }

  wasBehind(span: Span): boolean {
    return this.#offsetsIn(span).some(offsetMs => offsetMs < 0)
  }

  #offsetsIn({ fromMs, untilMs }: Span): number[] {
    return this.#skews.filter(({ atMs, lastsMs }) => atMs <= untilMs && atMs + lastsMs >= fromMs).map(({ offsetMs }) => offsetMs)
  }
}
