import type { Message, Ref, ThreadAddress, UndeliveredReason } from '../bus/bus.ts'
import type { Question, Reply } from './ask.ts'
import type { CrashShown } from './supervision/crash.ts'
import type { Log } from './log.ts'
import type { Metrics } from './metrics/metrics.ts'

export type TimerId = number

/**
 * Everything that an actor can access. Time, randomness, timers, messages and disk are available only through the context, so
 * that the same actor can run in a simulation.
 * @typeParam M messages that the actor accepts
 * @typeParam R resources shared by the thread's actors, such as a store; created by the composition root
 */
export interface Context<M extends Message = Message, R = unknown> {
  readonly self: Ref<M>
  readonly host: string
  readonly thread: ThreadAddress
  readonly name: string
  readonly incarnation: number
  readonly resources: R
  /** Lines of an application's actor name it as `actor`. Those of a traced request name its trace as `request`. */
  readonly log: Log
  readonly metrics: Metrics

  /** Correlation number of the current message, as passed to `replyRef`; 0 if there is none. */
  readonly correlation: number
  /** Deadline of the current message on the clock of `now`; Infinity if it has none. */
  readonly deadlineMs: number
  /** W3C trace context of the current message; undefined if its request is not traced. */
  readonly traceparent: string | undefined

  /** Monotonic milliseconds, for deadlines and intervals. */
  now(): number
  /** Like `now`, but up to a few messages old. It is cheaper than reading the clock, so use it for per-message times. */
  recently(): number
  /** Milliseconds since 1970. For display, resolvers and TTLs, never for decisions about data. */
  wallMs(): number
  /** A random number, 0 ≤ x < 1. */
  random(): number

  /**
   * Sends a data message.
   * @param budgetMs how long the result is useful; 0: no deadline
   * @param traceparent default: that of the current message
   */
  send<T extends Message>(to: Ref<T>, message: T, budgetMs?: number, traceparent?: string): void
  /** Sends a control message: membership, supervision, deadlines. */
  signal<T extends Message>(to: Ref<T>, message: T): void
  /**
   * Sends a data message with a `replyTo`, and waits for the reply. If this incarnation ends first, the promise never settles.
   * @param timeoutMs default 5,000
   * @throws {AskError} if there is no reply
   */
  ask<T extends Message, K extends T['kind']>(
    to: Ref<T>,
    question: NoInfer<Question<T>> & { readonly kind: K },
    timeoutMs?: number
  ): Promise<Reply<T, K>>
  /** A reference to this incarnation of the actor. Messages sent to it arrive with `context.correlation` = correlation. */
  replyRef<T extends Message>(correlation: number): Ref<T>

  /**
   * Sets the current message aside. Once the returned function is called, the message is received again before all data
   * messages, with its correlation, deadline and trace. A drain waits for it. The caller limits how many it holds.
   */
  hold(message: Message): () => void

  /** Sends the actor itself a control message later. Cancelled when this incarnation ends. */
  after(delayMs: number, message: M): TimerId
  cancel(timer: TimerId): void
  /**
   * Like `after`, but the message also waits for the thread's budget for background work. Handle it in about a millisecond.
   * @param work kind of work, such as 'scrub'. Kinds share the budget equally, and label its metrics
   */
  background(work: string, message: M, delayMs?: number): TimerId
  /**
   * Makes the current message background work: `if (context.postpone('export', message)) return`. The message is received again
   * when the budget allows, with its correlation, deadline and trace.
   * @returns false if that time has come
   */
  postpone(work: string, message: M): boolean

  /**
   * Adds a child to a one-for-one supervisor of this thread.
   * @returns undefined if the name is taken or the supervisor does not exist
   */
  startChild(supervisor: string, spec: ChildSpec): Ref | undefined
  /** Drains and stops a child of a supervisor of this thread. */
  stopChild(supervisor: string, name: string): void
  /**
   * Ends this actor after the current message: 'normal' for completed, a `Shutdown` for an orderly end before completion, any
   * other error for a failure.
   */
  exit(reason: 'normal' | Error): void
}

/**
 * The code of an actor. `receive` makes decisions, and acts through the context. It may change the state in place, since nothing
 * else refers to it. An exception ends the incarnation, and the supervisor decides what happens next.
 *
 * Every handler that gets the context may return a promise. Messages wait until it settles, and a rejection counts as an exception.
 */
export interface Behaviour<S, M extends Message, A = undefined, R = unknown> {
  /** Kind of actor, for metrics and the supervision tree: 'vnode', 'coordinator'. */
  readonly kind: string
  start(args: A, context: Context<M, R>): S | Promise<S>
  receive(state: S, message: M, context: Context<M, R>): unknown
  /** Whether `receive` gets this message although its deadline has passed, in order to refuse it. Default: it is dropped. */
  takesExpired?(message: M): boolean
  /** A message with this actor as `replyTo` was not handled. `context.correlation` identifies it. */
  undelivered?(state: S, reason: UndeliveredReason, context: Context<M, R>): unknown
  /** A hint from the bus: nothing listens at that thread. */
  unreachable?(state: S, thread: ThreadAddress, context: Context<M, R>): unknown
  /** While draining: whether the work in progress is completed. Default: always true. */
  idle?(state: S): boolean
  /** Called when the incarnation ends, also after a crash. It can still send messages. Only a drain waits for its promise. */
  stop?(state: S, reason: 'drained' | 'normal' | Error, context: Context<M, R>): unknown
  /** A few plain values about the state, shown in the tree and in crash reports. Never secrets or whole values. */
  summary?(state: S): Readonly<Record<string, unknown>>
}

// biome-ignore lint/suspicious/noExplicitAny: a tree holds behaviours of every state, message and argument
export type AnyBehaviour = Behaviour<any, any, any, any>

/** When to restart an actor that has ended. @see OTP supervisor(3), restart types */
export type RestartType = 'permanent' | 'transient' | 'temporary'

export interface ActorSpec {
  readonly type: 'actor'
  readonly name: string
  readonly behaviour: AnyBehaviour
  readonly args?: unknown
  /** Default 'permanent'. */
  readonly restart?: RestartType
  /** How long the actor may drain before it is stopped; 0: no draining, Infinity: no limit. Default 5,000. */
  readonly shutdownMs?: number
  /** Maximum number of waiting data messages; default `limits.mailboxDataDefault`. */
  readonly mailboxMax?: number
  /**
   * Size of a separate queue for replies, which are addressed to this incarnation and handled before other data. For actors that
   * send requests on behalf of others: refusing or delaying a reply is worse than refusing new work. Default: replies share the
   * queue of data messages.
   */
  readonly repliesMax?: number
  /** For actors that others depend on. */
  readonly suspension?: Suspension
}

/** What happens while an operator suspends an actor. */
export interface Suspension {
  /** The effect, as a clause without a full stop: `its host counts as down`. */
  readonly effect: string
  /** Whether suspending the actor is always refused. By default, the operator can force it. */
  readonly isRefused?: boolean
}

/** @see OTP supervisor(3): strategies, intensity and period */
export interface SupervisorSpec {
  readonly type: 'supervisor'
  readonly name: string
  readonly strategy: 'one-for-one' | 'one-for-all' | 'rest-for-one'
  /** After more than `intensity` restarts within `periodMs`, the supervisor gives up, and its own supervisor decides. */
  readonly intensity: number
  readonly periodMs: number
  /** Whether the restarts of all children count together, as in OTP and by default, or those of each child by themselves. */
  readonly intensityPer?: 'supervisor' | 'child'
  /** Delay before a restart: base × 2^(restarts in the period − 1), at most max. Default: none, as in OTP. */
  readonly backoff?: { readonly baseMs: number; readonly maxMs: number }
  readonly restart?: RestartType
  readonly children: readonly ChildSpec[]
}

export type ChildSpec = ActorSpec | SupervisorSpec

/** An actor, supervisor or thread as shown to people and tools: the format of `/api/v1/actors`. */
export interface ActorDescription {
  readonly name: string
  readonly kind: string
  readonly thread: string
  readonly state: 'starting' | 'running' | 'suspended' | 'restarting' | 'draining' | 'stopped'
  readonly incarnation: number
  readonly restarts: number
  readonly mailbox: { readonly length: number; readonly limit: number; readonly handled: number; readonly refused: number }
  readonly last_crash: null | { readonly at: string; readonly error: string; readonly message_kind: string | null }
  /** For a thread: the latest crashes of its actors, newest last. They outlast the actors, and restarts of the thread. */
  readonly actor_crashes?: readonly CrashShown[]
  readonly summary?: Readonly<Record<string, unknown>>
  readonly children: readonly ActorDescription[]
}
