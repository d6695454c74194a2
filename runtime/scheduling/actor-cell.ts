import type { Address, Lane, Message, UndeliveredReason } from '../../bus/bus.ts'
import { addressOf } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import { ActorContext, type ContextOwner } from './actor-context.ts'
import type { HostOfCells } from './cell-host.ts'
import type { ActorDescription, ActorSpec, AnyBehaviour } from '../actor.ts'
import { crashReplyTo, isAsk } from '../ask.ts'
import { type Child, type EndReason, type Parent, Shutdown } from '../supervision/child.ts'
import type { Cancellable } from '../time/clock.ts'
import { type CrashReport, errorOf, errorText } from '../supervision/crash.ts'
import type { KindFigures } from '../metrics/kind-figures.ts'
import { Mailbox } from './mailbox.ts'
import { Undelivered, Unreachable } from './signal.ts'
import { shutdownMsDefault } from '../supervision/supervision.ts'
import { Timer } from './timers.ts'

/** Wraps an actor's behaviour in another one, so that an operator can observe the actor. */
export type Wrapper = (behaviour: AnyBehaviour) => AnyBehaviour

type CellHost = HostOfCells<ActorCell>

/** The lasting part of an actor: its mailbox, its current incarnation, and what is kept across restarts. */
export class ActorCell implements Child, ContextOwner {
  readonly name: string
  readonly address: Address
  readonly spec: ActorSpec
  state: ActorDescription['state'] = 'stopped'
  incarnation = 0
  timers: Timer | undefined = undefined
  timersHeld = 0
  refused = 0
  /** Used by the run queue. */
  queued = false
  nextReady: ActorCell | undefined = undefined
  readonly mailbox: Mailbox
  readonly #host: CellHost
  readonly #parent: Parent
  #behaviour: AnyBehaviour
  /** Wrappers around the behaviour, from the inside out. */
  #wrappers: readonly Wrapper[] = []
  readonly #figures: KindFigures
  #context: ActorContext<ActorCell> | undefined = undefined
  #actorState: unknown = undefined
  #handled = 0
  #restarts = 0
  /** Number of messages that are set aside: see `Context.hold`. */
  #held = 0
  #exit: 'normal' | Error | undefined = undefined
  #crashes: CrashReport[] | undefined = undefined
  #shutdown: Cancellable | undefined = undefined
  #isSuspended = false
  /** Whether the actor was taken off the run queue while messages wait, because it is suspended or awaits a handler. */
  #isParked = false
  /** The handler whose promise has not settled. */
  #awaited: 'start' | 'receive' | 'stop' | undefined = undefined
  /** The message of that handler. */
  #awaitedItem: unknown = undefined
  /** Number of asks that wait for a restart. */
  #earlyAsks = 0

  constructor(host: CellHost, parent: Parent, spec: ActorSpec) {
    this.#host = host
    this.#parent = parent
    this.spec = spec
    this.name = spec.name
    this.address = addressOf(host.thread, spec.name)
    this.#behaviour = spec.behaviour
    this.#figures = host.figuresOf(spec.behaviour.kind)
    this.mailbox = new Mailbox(spec.mailboxMax ?? limits.mailboxDataDefault, limits.mailboxControlMax, spec.repliesMax)
    host.add(this)
  }

  get alive(): boolean {
    return this.state === 'running' || this.state === 'draining'
  }

  start(): Error | undefined {
    if (this.incarnation !== 0) this.#restarts += 1
    this.incarnation = this.#host.nextIncarnation()
    const context = new ActorContext(this.#host, this)
    this.#context = context
    this.#exit = undefined
    this.state = 'starting'
    try {
      const started: unknown = this.#behaviour.start(this.spec.args, context)
      if (isPromise(started)) this.#await('start', started, context, undefined)
      else this.#actorState = started
    } catch (thrown) {
      const error = errorOf(thrown)
      // A child whose first start fails is not restarted.
      this.#report(error, null, this.#restarts > 0)
      this.#end(undefined)
      return error
    }
    this.state = 'running'
    return undefined
  }

  awaitRestart(): void {
    this.state = 'restarting'
  }

  stop(reason: Error): void {
    if (this.alive) this.#end(reason)
    this.state = 'stopped'
  }

  remove(): void {
    this.#host.remove(this)
  }

  /** @returns why the message was refused; undefined if it was accepted */
  accept(
    from: ActorCell | undefined,
    incarnation: number,
    item: unknown,
    lane: Lane,
    correlation: number,
    deadlineMs: number,
    traceparent: string | undefined
  ): UndeliveredReason | undefined {
    if (this.state !== 'running' && this.state !== 'starting') {
      if (this.state !== 'draining')
        return incarnation === 0 ? this.#acceptLater(item, correlation, deadlineMs, traceparent) : 'stale-incarnation'
      // While draining, the actor accepts messages that belong to work in progress, but no new work.
      if (incarnation === 0 && lane === 'data' && from !== this) return 'no-such-actor'
    }
    if (incarnation !== 0 && incarnation !== this.incarnation) return 'stale-incarnation'
    if (lane === 'control') {
      if (!this.mailbox.control.put(item, correlation, deadlineMs, traceparent)) {
        this.exit(
          new RangeError(
            `the control queue of ${this.name} has reached its limit of ${limits.mailboxControlMax} messages: the actor cannot keep up`
          )
        )
        return 'overloaded'
      }
    } else if (!(incarnation === 0 ? this.mailbox.data : this.mailbox.replies).put(item, correlation, deadlineMs, traceparent)) {
      this.refused += 1
      this.#figures.refused.add()
      return 'overloaded'
    }
    if (!this.queued) this.#host.ready(this)
    return undefined
  }

  /** An ask waits for a restart that is due before its timeout. All else is refused, so that its sender can turn to another actor. */
  #acceptLater(
    item: unknown,
    correlation: number,
    deadlineMs: number,
    traceparent: string | undefined
  ): UndeliveredReason | undefined {
    if (!isAsk(item)) return 'no-such-actor'
    const restart = this.#parent.restartOf?.(this)
    if (restart === undefined || restart.atMs >= deadlineMs) return 'no-such-actor'
    if (this.#earlyAsks >= this.mailbox.data.limit) return 'overloaded'
    this.#earlyAsks++
    restart.retries.push(() => {
      this.#earlyAsks--
      const refused = this.accept(undefined, 0, item, 'data', correlation, deadlineMs, traceparent)
      if (refused !== undefined) this.#drop(item, refused)
    })
    return undefined
  }

  due(timer: Timer): void {
    if (!this.mailbox.control.put(timer, 0, Number.POSITIVE_INFINITY, undefined)) {
      this.exit(
        new RangeError(
          `the control queue of ${this.name} has reached its limit of ${limits.mailboxControlMax} messages: the actor cannot keep up`
        )
      )
    } else if (!this.queued) this.#host.ready(this)
  }

  hold(message: Message, correlation: number, deadlineMs: number, traceparent: string | undefined): () => void {
    const { incarnation } = this
    this.#held++
    return () => {
      this.#held--
      const refused = this.accept(this, incarnation, message, 'control', correlation, deadlineMs, traceparent)
      if (refused !== undefined) this.#drop(message, refused)
    }
  }

  /** Gives up a message that had been accepted. */
  #drop(message: Message, reason: UndeliveredReason): void {
    this.#host.deadLetter(this.address, message, reason)
    if (message.replyTo !== undefined) this.#host.undelivered(message.replyTo, reason)
  }

  get listensToUnreachable(): boolean {
    return this.#behaviour.unreachable !== undefined
  }

  exit(reason: 'normal' | Error): void {
    if (this.#exit !== undefined) return
    this.#exit = reason
    // If a message is being handled, the actor ends afterwards. Otherwise its end must be scheduled here.
    const { incarnation } = this
    if (this.#host.running !== this) {
      this.#host.soon(() => {
        if (this.incarnation === incarnation && this.alive && this.#awaited === undefined) this.#exited(undefined)
      })
    }
  }

  /** Holds all messages in the mailbox until `resume` or the end of this incarnation. */
  suspend(): void {
    this.#isSuspended = this.alive
  }

  resume(): void {
    this.#isSuspended = false
    this.#unpark()
  }

  #unpark(): void {
    if (!this.#isParked) return
    this.#isParked = false
    this.queued = false
    if (this.mailbox.length > 0) this.#host.ready(this)
  }

  get isSuspended(): boolean {
    return this.#isSuspended
  }

  /** Runs one turn of at most `limits.actorTurnMessagesMax` messages. */
  run(): void {
    const { mailbox } = this
    const host = this.#host
    const behaviour = this.#behaviour
    const context = this.#context
    const state = this.#actorState
    if (context === undefined) return
    if (this.#isSuspended || this.#awaited !== undefined) {
      // Marking the actor as queued keeps it from being scheduled again.
      this.queued = true
      this.#isParked = true
      return
    }
    let handled = 0
    let item: unknown
    try {
      while (handled < limits.actorTurnMessagesMax) {
        const lane = mailbox.next
        if (lane === undefined) break
        item = lane.item
        context.correlation = lane.correlation
        context.deadlineMs = lane.deadlineMs
        context.traceparent = lane.traceparent
        lane.shift()
        if (context.deadlineMs < host.recently() && behaviour.takesExpired?.(item) !== true) {
          this.#figures.expired.add()
          continue
        }
        handled += 1
        const result =
          lane === mailbox.control ? this.#control(item, behaviour, state, context) : behaviour.receive(state, item, context)
        if (result !== undefined && isPromise(result)) {
          this.#await('receive', result, context, item)
          host.tick()
          break
        }
        if (this.#exit !== undefined) break
        if (host.tick()) break
      }
    } catch (thrown) {
      this.#handled += handled
      this.#figures.handled.add(handled)
      this.#crash(errorOf(thrown), item)
      return
    }
    this.#handled += handled
    this.#figures.handled.add(handled)
    if (this.#awaited !== undefined) return
    context.clear()
    if (this.#exit !== undefined) this.#exited(item)
  }

  /** Holds back all messages until a handler's promise settles. The outcome takes effect in a turn, like that of any handler. */
  #await(handler: 'start' | 'receive', promise: PromiseLike<unknown>, context: ActorContext<ActorCell>, item: unknown): void {
    this.#awaited = handler
    this.#awaitedItem = item
    const resolved = (value: unknown): void => {
      if (!context.alive) {
        // The state came too late, but may hold something that has to be closed.
        if (handler === 'start') void this.#callStop(value, new Shutdown(`${this.name} ended while starting`), context)
        return
      }
      if (handler === 'start') this.#actorState = value
      this.#awaited = undefined
      this.#awaitedItem = undefined
      context.clear()
      if (this.#exit !== undefined) this.#exited(item)
      else this.#unpark()
    }
    const rejected = (error: Error): void => {
      if (context.alive) this.#crash(error, item)
      else this.#host.log.warn({ actor: this.name, error: errorText(error) }, 'a handler failed after its actor had ended')
    }
    Promise.resolve(promise).then(
      value => this.#host.soon(() => resolved(value)),
      (thrown: unknown) => this.#host.soon(() => rejected(errorOf(thrown)))
    )
  }

  drain(): boolean {
    this.resume()
    if (this.state === 'draining') return false
    if (this.state !== 'running') {
      this.state = 'stopped'
      return true
    }
    this.state = 'draining'
    if (this.#host.running !== this && this.#drained()) return true
    const { incarnation } = this
    const shutdownMs = this.spec.shutdownMs ?? shutdownMsDefault
    this.#host.watchDrain(this, true)
    if (shutdownMs === Number.POSITIVE_INFINITY) return false
    this.#shutdown = this.#host.clock.after(shutdownMs, () => {
      if (this.incarnation !== incarnation || this.state !== 'draining') return
      const reason = new Shutdown(`${this.name} had not drained after ${shutdownMs} ms`)
      this.#host.log.warn(
        { actor: this.name, shutdown_ms: shutdownMs, waiting: this.mailbox.length },
        'an actor did not drain in time and was stopped'
      )
      this.#end(reason)
      this.#parent.childEnded(this, 'drained')
    })
    return false
  }

  /** Checks whether the actor has drained, and if so tells the parent. */
  checkDrained(): void {
    if (this.state === 'draining' && this.#drained()) this.#parent.childEnded(this, 'drained')
  }

  /** Wraps the behaviour from the next turn on, also in later incarnations. @returns a function that takes the wrapper off */
  wrap(wrapper: Wrapper): () => void {
    const use = (wrappers: readonly Wrapper[]): void => {
      this.#wrappers = wrappers
      this.#behaviour = wrappers.reduce((behaviour, wrapped) => wrapped(behaviour), this.spec.behaviour)
    }
    use([...this.#wrappers, wrapper])
    return () => use(this.#wrappers.filter(other => other !== wrapper))
  }

  /** The state of the running incarnation, for display only. */
  get actorState(): unknown {
    return this.#actorState
  }

  /** The latest crashes, newest last. */
  crashes(): readonly CrashReport[] {
    return this.#crashes ?? []
  }

  describe(): ActorDescription {
    const last = this.#crashes?.at(-1)
    const summary = this.alive ? this.#summary() : null
    const isStarting = this.state === 'running' && this.#awaited === 'start'
    const description: ActorDescription = {
      name: this.name,
      kind: this.#behaviour.kind,
      thread: this.#host.thread,
      state: this.#isSuspended ? 'suspended' : isStarting ? 'starting' : this.state,
      incarnation: this.incarnation,
      restarts: this.#restarts,
      mailbox: { length: this.mailbox.length, limit: this.mailbox.data.limit, handled: this.#handled, refused: this.refused },
      last_crash: last === undefined ? null : { at: last.at, error: last.error, message_kind: last.message_kind },
      children: []
    }
    return summary === null ? description : { ...description, summary }
  }

  #control(item: unknown, behaviour: AnyBehaviour, state: unknown, context: ActorContext<ActorCell>): unknown {
    if (item instanceof Timer) {
      // The timer was cancelled after it fell due.
      if (item.owner !== this) return undefined
      this.#host.timers.release(item)
      return item.slice === undefined ? behaviour.receive(state, item.message, context) : this.#slice(item, behaviour, context)
    }
    if (item instanceof Undelivered) return behaviour.undelivered?.(state, item.reason, context)
    if (item instanceof Unreachable) return behaviour.unreachable?.(state, item.thread, context)
    return behaviour.receive(state, item, context)
  }

  #slice({ message, slice }: Timer, behaviour: AnyBehaviour, context: ActorContext<ActorCell>): unknown {
    Object.assign(context, slice?.sent)
    if (context.deadlineMs < this.#host.recently()) return this.#figures.expired.add()
    context.granted = message
    const result = behaviour.receive(this.#actorState, message, context)
    const end = (): void => {
      context.granted = undefined
    }
    return isPromise(result) ? Promise.resolve(result).then(end) : end()
  }

  /** @param item the message that was handled last, if the exit follows one */
  #exited(item: unknown): void {
    const reason = this.#exit!
    if (reason !== 'normal' && !(reason instanceof Shutdown)) {
      this.#crash(reason, item)
      return
    }
    const draining = this.state === 'draining'
    this.#end(reason)
    this.#parent.childEnded(this, draining ? 'drained' : reason)
  }

  #crash(error: Error, item: unknown): void {
    const draining = this.state === 'draining'
    this.#report(error, kindOf(item))
    this.#end(error, item)
    this.#parent.childEnded(this, draining ? 'drained' : error)
  }

  /** @returns true if the actor has drained and has now ended */
  #drained(): boolean {
    if (this.mailbox.length + this.#held > 0 || this.#awaited !== undefined) return false
    try {
      if (notPromise('idle', this.#behaviour.idle?.(this.#actorState)) === false) return false
    } catch (thrown) {
      const error = errorOf(thrown)
      this.#report(error, null)
      this.#end(error)
      return true
    }
    const context = this.#context!
    const stopping = this.#callStop(this.#actorState, 'drained', context)
    if (stopping === undefined) {
      this.#end(undefined)
      return true
    }
    this.#awaited = 'stop'
    const stopped = (): void => {
      if (!context.alive) return
      this.#end(undefined)
      this.#parent.childEnded(this, 'drained')
    }
    void stopping.then(() => this.#host.soon(stopped))
    return false
  }

  /** A failure is only logged, since the actor ends anyway. @returns a promise that never rejects, if `stop` is asynchronous */
  #callStop(state: unknown, reason: EndReason, context: ActorContext<ActorCell>): Promise<unknown> | undefined {
    const failed = (thrown: unknown): void =>
      this.#host.log.error({ actor: this.name, error: errorText(errorOf(thrown)) }, 'the stop handler of an actor failed')
    context.clear()
    try {
      const result = this.#behaviour.stop?.(state, reason, context)
      if (isPromise(result)) return Promise.resolve(result).catch(failed)
    } catch (thrown) {
      failed(thrown)
    }
    return undefined
  }

  /**
   * Ends an incarnation.
   * @param reason passed to `stop`; undefined if `start` failed, or `stop` was already called
   * @param item the message whose handling is cut short
   */
  #end(reason: EndReason | undefined, item = this.#awaitedItem): void {
    const context = this.#context
    if (context !== undefined) {
      const hasState = this.#awaited === undefined || this.#awaited === 'receive'
      if (reason !== undefined && hasState) void this.#callStop(this.#actorState, reason, context)
      context.alive = false
    }
    const reply = reason instanceof Error ? crashReplyTo(postponedIn(item) ?? item, reason, this.#host.thread) : undefined
    // Sent together with a restart, and as data, so that it does not overtake a reply.
    if (reply !== undefined) this.#host.soon(() => this.#host.tell(undefined, reply.to, reply.message, 'data', 0, undefined))
    this.#awaited = undefined
    this.#awaitedItem = undefined
    this.state = 'stopped'
    this.#context = undefined
    this.#actorState = undefined
    this.#exit = undefined
    this.#shutdown?.cancel()
    this.#shutdown = undefined
    this.#host.watchDrain(this, false)
    for (let timer = this.timers; timer !== undefined; timer = timer.behind)
      if (postponedIn(timer) !== undefined) this.#host.refuse(this.address, timer.message, 'stale-incarnation')
    this.#host.timers.dropAll(this)
    this.mailbox.drop(waiting => {
      if (!(waiting instanceof Timer)) this.#drop(waiting as Message, 'stale-incarnation')
    })
    this.resume()
  }

  #report(error: Error, messageKind: string | null, mayRestart = true): void {
    const report: CrashReport = {
      at: new Date(this.#host.clock.wallMs()).toISOString(),
      actor: this.name,
      kind: this.#behaviour.kind,
      thread: this.#host.thread,
      incarnation: this.incarnation,
      error: errorText(error),
      stack: error.stack ?? '',
      message_kind: messageKind,
      restarted_by: mayRestart ? (this.#parent.restarterOf?.(this) ?? null) : null,
      summary: this.#summary()
    }
    this.#crashes ??= []
    this.#crashes.push(report)
    if (this.#crashes.length > limits.crashHistoryMax) this.#crashes.shift()
    this.#figures.crashes.add()
    this.#host.crashed(report)
  }

  #summary(): Readonly<Record<string, unknown>> | null {
    if (this.#behaviour.summary === undefined || this.#actorState === undefined) return null
    try {
      return notPromise('summary', this.#behaviour.summary(this.#actorState))
    } catch (thrown) {
      return { summary_failed: errorText(errorOf(thrown)) }
    }
  }
}

function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | undefined)?.then === 'function'
}

/** @throws {TypeError} if a handler that has to answer at once returned a promise */
function notPromise<T>(handler: string, result: T): T {
  if (!isPromise(result)) return result
  result.then(undefined, () => {})
  throw new TypeError(`${handler} returned a promise: make it synchronous`)
}

function postponedIn(item: unknown): Message | undefined {
  return item instanceof Timer && item.slice?.sent !== undefined ? item.message : undefined
}

function kindOf(item: unknown): string | null {
  if (item instanceof Timer) return item.message.kind
  return typeof item === 'object' && item !== null && 'kind' in item && typeof item.kind === 'string' ? item.kind : null
}
