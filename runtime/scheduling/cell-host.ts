import type { Address, Message, Ref, UndeliveredReason } from '../../bus/bus.ts'
import type { ContextHost, ContextOwner } from './actor-context.ts'
import type { CrashReport } from '../supervision/crash.ts'
import type { KindFigures } from '../metrics/kind-figures.ts'

/** Services that a cell uses from its thread. */
export interface HostOfCells<C extends ContextOwner> extends ContextHost<C> {
  nextIncarnation(): number
  figuresOf(kind: string): KindFigures
  /** The actor that is handling a message now. */
  readonly running: C | undefined
  add(cell: C): void
  remove(cell: C): void
  /** The actor has messages: schedule a turn for it. */
  ready(cell: C): void
  /** Runs `job` before the next actor's turn. */
  soon(job: () => void): void
  /** Starts or stops checking periodically whether the actor has drained. */
  watchDrain(cell: C, on: boolean): void
  undelivered(replyTo: Ref, reason: UndeliveredReason): void
  /** A message will never be handled. `ApplicationSystem` logs that. */
  deadLetter(to: Address, message: Message, reason: UndeliveredReason): void
  crashed(report: CrashReport): void
  /** Counts a handled message. @returns whether the thread's turn is over */
  tick(): boolean
}
