import type { ActorDescription, ChildSpec } from '../actor.ts'
import type { Cancellable } from '../time/clock.ts'

/** Why a child has ended, as needed by its supervisor. */
export type EndReason = 'normal' | 'drained' | Error

/** A child of a supervisor: an actor or another supervisor. */
export interface Child {
  readonly name: string
  readonly spec: ChildSpec
  /** Whether the child is running or draining. */
  readonly alive: boolean
  /** 'restarting': the child has ended, and its supervisor will restart it. */
  readonly state: ActorDescription['state']
  /** Starts or restarts the child. @returns the error if it failed to start */
  start(): Error | undefined
  /** Marks the child as waiting for its restart. */
  awaitRestart(): void
  /** Ends the child at once, and passes `reason` to its stop handler. Does not notify the parent. */
  stop(reason: Error): void
  /**
   * Ends the child once its work in progress is completed.
   * @returns true if it has already ended; otherwise the parent is notified later
   */
  drain(): boolean
  /** Removes the child permanently, and frees its name. */
  remove(): void
  describe(): ActorDescription
}

export interface Parent {
  /** A child has ended by itself, or has drained. */
  childEnded(child: Child, reason: EndReason): void
  /** Name of the supervisor that would restart the child if it failed now; null if none on this thread would. */
  restarterOf?(child: Child): string | null
  /** The pending restart of the child, or of a supervisor above it. */
  restartOf?(child: Child): PendingRestart | undefined
}

export interface PendingRestart {
  readonly atMs: number
  /** Undefined if there is no backoff. */
  readonly timer: Cancellable | undefined
  /** Each is called once, after the restart has succeeded, failed or been cancelled. */
  readonly retries: (() => void)[]
}

/**
 * The reason given to an actor that was stopped without a fault of its own: its group restarts, or its supervisor has given up.
 * An actor may also exit with it, to end in an orderly way before its work is completed. That is not a crash, and only a
 * permanent actor is restarted.
 * @see OTP supervisor(3): the exit reasons shutdown and {shutdown,_}
 */
export class Shutdown extends Error {
  override readonly name = 'Shutdown'
}
