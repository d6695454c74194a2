/**
 * The port between actors of different threads, on one host or several. Delivery is at most once: a message may be lost without
 * notice. A sender that needs an answer must wait with a deadline.
 */

/** `host.thread.actor`: three tokens of `A-Z a-z 0-9 _ -`, but see `prefixedThread`. Also the tail of the actor's subject. */
export type Address = string & { readonly __address: true }

/** `host.thread`, the unit of batching: one inbox, one subscription. */
export type ThreadAddress = string & { readonly __thread: true }

/** A message to an actor: a plain value with a kind. `replyTo` is the only field that the bus interprets. */
export interface Message {
  readonly kind: string
  readonly replyTo?: Ref
}

/**
 * A reference to an actor, with a correlation number that tells the receiver what a message refers to. The type
 * parameter lists the messages that the receiver accepts.
 */
export interface Ref<in M extends Message = never> {
  readonly address: Address
  /** A number chosen by the receiver, which finds it in `context.correlation`. 0 if there is none. */
  readonly correlation: number
  /**
   * The incarnation that the message is meant for; 0 for the current one. A message for an earlier incarnation comes back as
   * undelivered.
   */
  readonly incarnation: number
  /** Phantom: never set. */
  readonly __takes?: (message: M) => void
}

/** Control messages have a queue of their own, so that data can neither delay nor displace them. */
export type Lane = 'control' | 'data'

export interface Envelope {
  readonly to: Ref
  readonly lane: Lane
  /**
   * Milliseconds left for the work at the time of sending; 0: no deadline. Relative, so that the hosts' clocks need not agree.
   */
  readonly budgetMs: number
  /** W3C trace context, if the request is traced. */
  readonly traceparent: string | undefined
  readonly message: Message
  /**
   * How much of the budget has passed on the way, at most. The receiving bus sets it for a message that `Codec.isPerishable` names,
   * unless a release before 0.9.0 has sent it.
   */
  readonly ageMs?: number | undefined
  /**
   * When `budgetMs` or `ageMs` was worked out, on this thread's monotonic clock, since the thread may have frozen afterwards.
   * Default: when the message leaves, or is delivered.
   */
  readonly atMs?: number | undefined
}

export type UndeliveredReason = 'no-such-actor' | 'stale-incarnation' | 'overloaded' | 'expired'

/** Why a bus dropped messages that it had accepted. */
export type LossReason = 'overloaded' | 'unreachable'

/** A thread's end of the bus. */
export interface Receiver {
  /** Called for each message of a batch, in order. The message may alias the bytes of the batch, which the receiver may keep. */
  deliver(envelope: Envelope): void
  /** The whole batch has been delivered: a good time to run the actors and flush. */
  delivered(): void
  /**
   * A batch was not delivered because nothing listens at that thread. This is a hint from the broker, not proof that the thread
   * is dead.
   * @param flush number of the batch's flush; undefined if it had none, or its messages were sent in several batches
   */
  unreachable(thread: ThreadAddress, flush?: number): void
  /**
   * A message that `send` accepted timed out while waiting for credit, and was not sent. Only called for messages with a
   * `replyTo`. If a receiver does not implement this, `send` refuses such messages at once.
   */
  refused?(replyTo: Ref): void
  /** A message or a batch that `send` accepted is known to be lost. For the log only. */
  lost?(reason: LossReason, to?: ThreadAddress): void
  /** That thread is about to end. It still answers, but new requests should go to another one if possible. */
  endsSoon?(thread: ThreadAddress): void
}

export interface BusFigures {
  readonly messagesOut: number
  readonly messagesIn: number
  readonly batchesOut: number
  readonly batchesIn: number
  readonly bytesOut: number
  readonly bytesIn: number
  /** Messages refused because a queue was full or the bus was disconnected. */
  readonly refused: number
  /** Frames that could not be decoded. They are dropped, counted and logged. */
  readonly malformed: number
}

export interface Bus {
  readonly thread: ThreadAddress
  /** Starts receiving. Call once per bus. */
  listen(receiver: Receiver): void
  /**
   * Queues a message for its receiver's thread. It is sent at the next `flush` at the latest.
   * @returns false if it was refused: too large, a full queue, or no connection
   */
  send(envelope: Envelope): boolean
  /**
   * Sends everything that is queued, one batch for each receiving thread.
   * @param number identifies this flush, counting from 1; passed to `unreachable` if a batch does not arrive
   */
  flush(number?: number): void
  readonly connected: boolean
  /** Whether messages are waiting for credit: flush again in `limits.creditAskMs`. */
  readonly isShort?: boolean
  figures(): BusFigures
  /** Flushes, waits until everything is sent, and disconnects. */
  close(): Promise<void>
}

/** A bus to a broker. */
export interface ReadyBus extends Bus {
  /** After `listen`: waits until other threads can reach this one. */
  ready(): Promise<void>
}

/** How an application's own actors reach those of other hosts. */
export interface NatsOptions {
  /** One or more `nats://host:port`. */
  readonly servers: string | readonly string[]
  readonly user?: string | undefined
  readonly password?: string | undefined
  /** PEM texts. If given, TLS is required. */
  readonly tls?: { readonly ca?: string; readonly cert?: string; readonly key?: string }
  /** First token of all subjects, which keeps systems on the same servers apart. Default 'actors'. */
  readonly cluster?: string
}

/**
 * Wildcard for the host part of an address: it selects the named thread on every reachable host. A host that knows no others
 * uses it to find them.
 */
export const everyHost = 'all'

const token = /^[A-Za-z0-9_-]{1,64}$/

export function isToken(name: string): boolean {
  return token.test(name)
}

/** @throws {RangeError} if a part is not a valid token */
export function threadAddressOf(host: string, thread: string): ThreadAddress {
  for (const part of [host, thread]) {
    if (!isToken(part))
      throw new RangeError(`${JSON.stringify(part)} cannot be part of an address: use 1 to 64 characters from A-Z a-z 0-9 _ -`)
  }
  return `${host}.${thread}` as ThreadAddress
}

export function addressOf(thread: ThreadAddress, actor: string): Address {
  return `${thread}.${actor}` as Address
}

/** A reference to the actor that currently has this address, without a correlation number. */
export function refTo<M extends Message = never>(address: Address): Ref<M> {
  return { address, correlation: 0, incarnation: 0 }
}

/** The thread part of an address. */
export function threadOf(address: Address): ThreadAddress {
  return address.slice(0, address.lastIndexOf('.')) as ThreadAddress
}

export function hostOf(address: Address | ThreadAddress): string {
  return address.slice(0, address.indexOf('.'))
}

/** The actor part of an address. */
export function actorOf(address: Address): string {
  return address.slice(address.lastIndexOf('.') + 1)
}

/** Thread token of a client with several connections: its secret, and four characters for the connection. */
const connectionToken = /^client\.[A-Za-z0-9_-]{16,59}_[A-Za-z0-9]{4}$/
const anyConnection = 'each'

/**
 * One name for a client that is connected to several hosts under different addresses. Request ids are derived from it.
 * @param address the address of one connection, or of an actor on it
 * @returns `address` itself if the client has a single connection
 */
export function sharedAddressOf<A extends Address | ThreadAddress>(address: A): A {
  const first = address.indexOf('.')
  const last = address.indexOf('.', first + 1)
  const end = last < 0 ? address.length : last
  if (!connectionToken.test(address.slice(0, end))) return address
  return (address.slice(0, end - anyConnection.length) + anyConnection + address.slice(end)) as A
}
