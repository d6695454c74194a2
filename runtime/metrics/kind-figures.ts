import type { Counter, Metrics } from './metrics.ts'

/** Counters shared by all actors of one kind. */
export interface KindFigures {
  readonly handled: Counter
  readonly refused: Counter
  readonly expired: Counter
  readonly crashes: Counter
}

/** The counters of a thread's actors. */
export class KindCounters {
  readonly #metrics: Metrics
  readonly #kinds = new Map<string, KindFigures>()

  constructor(metrics: Metrics) {
    this.#metrics = metrics
  }

  of(kind: string): KindFigures {
    let figures = this.#kinds.get(kind)
    if (figures === undefined) {
      const counter = (name: string, help: string): Counter => this.#metrics.counter(name, help, { kind })
      figures = {
        handled: counter('actor_messages_handled_total', 'Messages handled, by kind of actor'),
        refused: counter('actor_messages_refused_total', 'Messages refused because the mailbox was full'),
        expired: counter('actor_messages_expired_total', 'Messages dropped because their deadline had passed'),
        crashes: counter('actor_crashes_total', 'Times that an actor ended with an error')
      }
      this.#kinds.set(kind, figures)
    }
    return figures
  }
}
