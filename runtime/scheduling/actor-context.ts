import type { Address, Lane, Message, Ref, ThreadAddress, UndeliveredReason } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import type { ActorSpec, ChildSpec, Context, TimerId } from '../actor.ts'
import { type Asker, askTimeoutMsDefault } from '../ask.ts'
import type { Clock } from '../time/clock.ts'
import { type Log, withFields } from '../log.ts'
import type { Metrics } from '../metrics/metrics.ts'
import type { Random } from '../random.ts'
import type { Slice, TimerOwner, Timers } from './timers.ts'
import { traceIdOf } from '../tracing/trace-context.ts'

/** Services that a context uses from its thread. */
export interface ContextHost<O extends ContextOwner> {
  readonly host: string
  readonly thread: ThreadAddress
  readonly clock: Clock
  readonly random: Random
  readonly timers: Timers
  readonly resources: unknown
  readonly log: Log
  readonly metrics: Metrics
  /** The log of one actor. */
  logOf(spec: ActorSpec): Log
  /** The time of the current turn. */
  recently(): number
  tell(from: O | undefined, to: Ref, message: Message, lane: Lane, budgetMs: number, traceparent: string | undefined): void
  askFor(from: O, asker: Asker, to: Ref, question: Message, timeoutMs: number, traceparent: string | undefined): Promise<Message>
  /** Counts a message that is not handled, and tells its `replyTo`. */
  refuse(to: Address, message: Message, reason: UndeliveredReason): void
  startChild(supervisor: string, spec: ChildSpec): Ref | undefined
  stopChild(supervisor: string, name: string): void
}

export interface ContextOwner extends TimerOwner {
  readonly name: string
  readonly spec: ActorSpec
  readonly address: Address
  /** The current incarnation. */
  readonly incarnation: number
  hold(message: Message, correlation: number, deadlineMs: number, traceparent: string | undefined): () => void
  exit(reason: 'normal' | Error): void
}

/**
 * The context of one incarnation, reused for all its messages. Once the incarnation has ended, its methods do nothing, so that a
 * late completion cannot act in the name of its successor.
 */
export class ActorContext<O extends ContextOwner> implements Context<Message, unknown> {
  readonly self: Ref<Message>
  readonly incarnation: number
  correlation = 0
  deadlineMs = Number.POSITIVE_INFINITY
  /** Added to all messages that are sent while the current one is handled. */
  traceparent: string | undefined = undefined
  alive = true
  /** The current message, if the budget has allowed it. */
  granted: Message | undefined = undefined
  readonly #host: ContextHost<O>
  readonly #owner: O

  constructor(host: ContextHost<O>, owner: O) {
    this.#host = host
    this.#owner = owner
    this.incarnation = owner.incarnation
    this.self = { address: owner.address, correlation: 0, incarnation: 0 }
  }

  get host(): string {
    return this.#host.host
  }

  get thread(): ThreadAddress {
    return this.#host.thread
  }

  get name(): string {
    return this.#owner.name
  }

  get resources(): unknown {
    return this.#host.resources
  }

  get log(): Log {
    const own = this.#host.logOf(this.#owner.spec)
    return this.traceparent === undefined ? own : withFields(own, { request: traceIdOf(this.traceparent) })
  }

  get metrics(): Metrics {
    return this.#host.metrics
  }

  now(): number {
    return this.#host.clock.now()
  }

  recently(): number {
    return this.#host.recently()
  }

  wallMs(): number {
    return this.#host.clock.wallMs()
  }

  random(): number {
    return this.#host.random.next()
  }

  send<T extends Message>(to: Ref<T>, message: T, budgetMs = 0, traceparent = this.traceparent): void {
    if (this.alive) this.#host.tell(this.#owner, to, message, 'data', budgetMs, traceparent)
  }

  signal<T extends Message>(to: Ref<T>, message: T): void {
    if (this.alive) this.#host.tell(this.#owner, to, message, 'control', 0, this.traceparent)
  }

  ask<R>(to: Ref, question: Message, timeoutMs = askTimeoutMsDefault): Promise<R> {
    // A rejection would let a handler that retries loop for ever.
    if (!this.alive) return new Promise(() => {})
    return this.#host.askFor(this.#owner, this, to, question, timeoutMs, this.traceparent) as Promise<R>
  }

  hold(message: Message): () => void {
    return this.alive ? this.#owner.hold(message, this.correlation, this.deadlineMs, this.traceparent) : () => {}
  }

  /** The current message has been handled. */
  clear(): void {
    this.correlation = 0
    this.deadlineMs = Number.POSITIVE_INFINITY
    this.traceparent = undefined
  }

  replyRef<T extends Message>(correlation: number): Ref<T> {
    return { address: this.self.address, correlation, incarnation: this.incarnation }
  }

  after(delayMs: number, message: Message): TimerId {
    return this.#addTimer(delayMs, message, undefined)
  }

  background(work: string, message: Message, delayMs = 0): TimerId {
    return this.#addTimer(delayMs, message, { work })
  }

  postpone(work: string, message: Message): boolean {
    if (message === this.granted) return false
    const { correlation, deadlineMs, traceparent } = this
    if (this.alive && this.#owner.timersHeld >= limits.postponedPerActorMax)
      this.#host.refuse(this.self.address, message, 'overloaded')
    else this.#addTimer(0, message, { work, sent: { correlation, deadlineMs, traceparent } })
    return true
  }

  #addTimer(delayMs: number, message: Message, slice: Slice | undefined): TimerId {
    if (!this.alive) return 0
    if (this.#owner.timersHeld >= limits.timersPerActorMax) {
      throw new RangeError(`${this.name} has reached its limit of ${limits.timersPerActorMax} timers`)
    }
    return this.#host.timers.add(this.#owner, delayMs, message, slice)
  }

  cancel(timer: TimerId): void {
    if (this.alive) this.#host.timers.cancel(this.#owner, timer)
  }

  startChild(supervisor: string, spec: ChildSpec): Ref | undefined {
    return this.alive ? this.#host.startChild(supervisor, spec) : undefined
  }

  stopChild(supervisor: string, name: string): void {
    if (this.alive) this.#host.stopChild(supervisor, name)
  }

  exit(reason: 'normal' | Error): void {
    if (this.alive) this.#owner.exit(reason)
  }
}
