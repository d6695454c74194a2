import type { Address, Message, UndeliveredReason } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import type { AnyBehaviour, Context } from '../actor.ts'
import type { ActorCell } from '../scheduling/actor-cell.ts'
import type { Cancellable, Clock } from '../time/clock.ts'
import { undeliveredMessage } from '../scheduling/signal.ts'
import type { Arrived } from './taps.ts'

/** Wraps the handling of one message. It must call `handle` exactly once, return its result, and let any error propagate. */
export type Around = (message: Message, handle: () => unknown) => unknown

/** Wraps a behaviour so that every message, including an undelivered one, is handled inside `around`. */
function wrappedBehaviour(inner: AnyBehaviour, around: Around): AnyBehaviour {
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

/** Values nested deeper than this, such as connections that refer to themselves, are not measured. */
const depthMax = 8

/** Approximate size of a message in bytes, for display: the length of its strings and buffers, plus 8 for each other value. */
function messageSize(value: unknown, depth = 0): number {
  if (typeof value === 'string') return value.length
  if (typeof value !== 'object' || value === null) return 8
  if (ArrayBuffer.isView(value)) return value.byteLength
  if (depth === depthMax) return 0
  const prototype: unknown = Object.getPrototypeOf(value)
  if (!Array.isArray(value) && prototype !== null && prototype !== Object.prototype) return 8
  let size = 0
  for (const member of Object.values(value)) size += messageSize(member, depth + 1)
  return size
}

/** One message that a watched actor has handled, without its content. */
export interface WatchedMessage {
  /** Position in the order of handling, starting at 1. */
  readonly number: number
  /** Time since the watch began. */
  readonly at_ms: number
  readonly kind: string
  /** The actor that sent it or awaits the reply; null if unknown, as for the actor's own timers. */
  readonly from: string | null
  /** Approximate size. */
  readonly bytes: number
  /** Time in the mailbox; null if unknown. */
  readonly waited_ms: number | null
  readonly took_ms: number
  readonly crashed: boolean
}

/** All messages of one kind that a watched actor has handled. */
export interface WatchedKind {
  readonly kind: string
  readonly messages: number
  readonly bytes: number
  readonly took_ms: number
  readonly slowest_ms: number
}

export interface WatchShown {
  readonly state: 'running' | 'done'
  readonly left_ms: number
  /** Number of messages handled since the watch began. Only the first ones are listed. */
  readonly handled: number
  readonly messages: readonly WatchedMessage[]
  /** Sorted by time taken, longest first. */
  readonly kinds: readonly WatchedKind[]
}

export interface WatchTerms {
  readonly seconds: number
  /** How many messages are listed. All are counted by kind. */
  readonly messages: number
}

interface Arrival {
  readonly from: Address | undefined
  readonly atMs: number
}

type Sum = { -readonly [name in keyof WatchedKind]: WatchedKind[name] }

/** Maximum number of kinds counted separately. Any further kinds share one count. */
const kindsMax = 64

/** Observes the messages that one actor handles, for a limited time. Other actors are not affected. */
export class MessageWatch {
  readonly #clock: Clock
  readonly #startedMs: number
  readonly #options: WatchTerms
  readonly #messages: WatchedMessage[] = []
  readonly #kinds = new Map<string, Sum>()
  /** When each message arrived in the mailbox. There are several arrivals if the same object was sent more than once. */
  readonly #arrivals = new WeakMap<Message, Arrival[]>()
  readonly #unwrap: () => void
  readonly #unfollow: () => void
  readonly #timer: Cancellable
  #handled = 0
  #endedMs: number | undefined = undefined

  /** @param follow subscribes to the messages that arrive for the actor */
  constructor(cell: ActorCell, follow: (arrived: Arrived) => () => void, clock: Clock, options: WatchTerms) {
    this.#clock = clock
    this.#startedMs = clock.now()
    this.#options = options
    this.#unfollow = follow((message, from) => this.#arrived(message, from))
    this.#unwrap = cell.wrap(behaviour => wrappedBehaviour(behaviour, (message, handle) => this.#watch(message, handle)))
    this.#timer = clock.after(options.seconds * 1_000, () => this.end())
  }

  /** Undefined while the watch is running. */
  get endedMs(): number | undefined {
    return this.#endedMs
  }

  get leftMs(): number {
    return this.#endedMs !== undefined
      ? 0
      : Math.max(0, Math.ceil(this.#startedMs + this.#options.seconds * 1_000 - this.#clock.now()))
  }

  end(): void {
    if (this.#endedMs !== undefined) return
    this.#endedMs = this.#clock.now()
    this.#timer.cancel()
    this.#unwrap()
    this.#unfollow()
  }

  /** @param after number of the last message that the caller knows */
  shown(after: number): WatchShown {
    return {
      state: this.#endedMs === undefined ? 'running' : 'done',
      left_ms: this.leftMs,
      handled: this.#handled,
      messages: this.#messages.slice(after, after + limits.watchedMessagesPage),
      kinds: [...this.#kinds.values()].sort((one, other) => other.took_ms - one.took_ms).map(shownSum)
    }
  }

  #arrived(message: Message, from: Address | undefined): void {
    const arrival = { from, atMs: this.#clock.now() }
    const others = this.#arrivals.get(message)
    if (others === undefined) this.#arrivals.set(message, [arrival])
    else if (others.length < limits.watchedMessagesMax) others.push(arrival)
  }

  #watch(message: Message, handle: () => unknown): unknown {
    const startMs = this.#clock.now()
    let crashed = true
    try {
      const result = handle()
      crashed = false
      return result
    } finally {
      if (this.#endedMs === undefined) this.#record(message, startMs, this.#clock.now() - startMs, crashed)
    }
  }

  #record(message: Message, startMs: number, tookMs: number, crashed: boolean): void {
    const arrival = this.#arrivals.get(message)?.shift()
    const { kind } = message
    const bytes = messageSize(message)
    this.#handled += 1
    this.#count(this.#kinds.has(kind) || this.#kinds.size < kindsMax ? kind : 'others', bytes, tookMs)
    if (this.#messages.length >= this.#options.messages) return
    this.#messages.push({
      number: this.#handled,
      at_ms: rounded(startMs - this.#startedMs),
      kind,
      from: arrival?.from ?? message.replyTo?.address ?? null,
      bytes,
      waited_ms: arrival === undefined ? null : rounded(startMs - arrival.atMs),
      took_ms: rounded(tookMs),
      crashed
    })
  }

  #count(kind: string, bytes: number, tookMs: number): void {
    let sum = this.#kinds.get(kind)
    if (sum === undefined) this.#kinds.set(kind, (sum = { kind, messages: 0, bytes: 0, took_ms: 0, slowest_ms: 0 }))
    sum.messages += 1
    sum.bytes += bytes
    sum.took_ms += tookMs
    sum.slowest_ms = Math.max(sum.slowest_ms, tookMs)
  }
}

function shownSum(sum: WatchedKind): WatchedKind {
  return { ...sum, took_ms: rounded(sum.took_ms), slowest_ms: rounded(sum.slowest_ms) }
}

/** Rounds to the microsecond. */
function rounded(ms: number): number {
  return Math.round(ms * 1_000) / 1_000
}
