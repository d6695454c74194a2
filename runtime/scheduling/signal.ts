import type { Message, ThreadAddress, UndeliveredReason } from '../../bus/bus.ts'

/** Kinds that start with `~` are reserved for the runtime. */
export const undeliveredKind = '~undelivered'

/** Sent over the bus to the `replyTo` of a message that was not handled. */
export interface UndeliveredMessage extends Message {
  readonly kind: typeof undeliveredKind
  readonly reason: UndeliveredReason
}

/** The form of an `UndeliveredMessage` in a local mailbox. */
export class Undelivered {
  readonly reason: UndeliveredReason
  readonly kind = undeliveredKind
  constructor(reason: UndeliveredReason) {
    this.reason = reason
  }
}

/** A mailbox item with a hint from the bus: a thread is unreachable. */
export class Unreachable {
  readonly thread: ThreadAddress
  readonly kind = '~unreachable'
  constructor(thread: ThreadAddress) {
    this.thread = thread
  }
}

const signals: Readonly<Record<UndeliveredReason, Undelivered>> = Object.freeze({
  'no-such-actor': new Undelivered('no-such-actor'),
  'stale-incarnation': new Undelivered('stale-incarnation'),
  overloaded: new Undelivered('overloaded'),
  expired: new Undelivered('expired')
})

const messages: Readonly<Record<UndeliveredReason, UndeliveredMessage>> = Object.freeze({
  'no-such-actor': { kind: undeliveredKind, reason: 'no-such-actor' },
  'stale-incarnation': { kind: undeliveredKind, reason: 'stale-incarnation' },
  overloaded: { kind: undeliveredKind, reason: 'overloaded' },
  expired: { kind: undeliveredKind, reason: 'expired' }
})

export function undeliveredSignal(reason: UndeliveredReason): Undelivered {
  return signals[reason]
}

export function undeliveredMessage(reason: UndeliveredReason): UndeliveredMessage {
  return messages[reason]
}

/** The reason, if `message` reports an undelivered message. Unknown reasons of later versions count as 'no-such-actor'. */
export function undeliveredReasonOf(message: Message): UndeliveredReason | undefined {
  if (message.kind !== undeliveredKind) return undefined
  const { reason } = message as UndeliveredMessage
  return Object.hasOwn(signals, reason) ? reason : 'no-such-actor'
}
