import type { Message, UndeliveredReason } from '../bus/bus.ts'
import type { AnyBehaviour, Context } from './actor.ts'
import { undeliveredMessage } from './signal.ts'

/** Wraps the handling of one message. It must call `handle` exactly once, and let any error propagate. */
export type Around = (message: Message, handle: () => void) => void

/** Wraps a behaviour so that every message, including an undelivered one, is handled inside `around`. */
export function wrappedBehaviour(inner: AnyBehaviour, around: Around): AnyBehaviour {
  const outer: AnyBehaviour = {
    ...inner,
    receive: (state: unknown, message: Message, context: Context) => around(message, () => inner.receive(state, message, context))
  }
  if (inner.undelivered === undefined) return outer
  return {
    ...outer,
    undelivered: (state: unknown, reason: UndeliveredReason, context: Context) =>
      around(undeliveredMessage(reason), () => inner.undelivered?.(state, reason, context))
  }
}
