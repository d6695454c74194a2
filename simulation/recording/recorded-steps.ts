import type { UndeliveredReason } from '../../bus/bus.ts'

/** One call from outside into an actor's code. Its input is stored separately, as the content of the step. */
export type StepHead =
  /** Content: the actor's arguments. */
  | { readonly what: 'start'; readonly kind: string; readonly thread: string; readonly incarnation: number }
  /** Content: the message. */
  | {
      readonly what: 'receive'
      readonly correlation: number
      readonly deadlineMs: number
      readonly traceparent: string | undefined
    }
  | { readonly what: 'undelivered'; readonly reason: UndeliveredReason; readonly correlation: number }
  | { readonly what: 'unreachable'; readonly thread: string }
  | { readonly what: 'stop'; readonly reason: string; readonly isError: boolean }
  /**
   * The host calls back an object or function that the actor passed to its resources. For a function, `method` is ''.
   * Content: the arguments.
   */
  | { readonly what: 'call-back'; readonly object: number; readonly method: string }

/** Tags of a recording's entries. */
export const entryTags = Object.freeze({
  /** A step begins: name of the actor, time, head, content. */
  step: 1,
  /** The innermost step has ended. */
  end: 2,
  /** The innermost step has ended with an error: the error's text. */
  threw: 3,
  /** The actor has read the time: name, time. */
  time: 4,
  /** The actor has asked or done something else: name, digest of the arguments, numbers of the callbacks, result. */
  input: 5
})

/** Forms of a result. */
export const resultTags = Object.freeze({
  value: 1,
  /** An object that stays at the host. Its number follows. */
  object: 2,
  threw: 3
})

/** Rounds a time so that it can be recorded as whole microseconds. */
export function toMicroseconds(ms: number): number {
  return Math.round(ms * 1_000)
}
