import type { Address, Bus, Envelope, Lane, Message, Receiver, Ref, ThreadAddress, UndeliveredReason } from '../bus/bus.ts'
import { refTo, actorOf, addressOf, everyHost, hostOf, isToken, threadAddressOf, threadOf } from '../bus/bus.ts'
import { limits } from '../model/limits.ts'
import type { ActorDescription, ActorSpec, Behaviour, ChildSpec, SupervisorSpec } from './actor.ts'
import type { ActorCell } from './scheduling/actor-cell.ts'
import { type Asker, Asks, askTimeoutMsDefault, type Question, type Reply } from './ask.ts'
import { Budget, type Demand } from './scheduling/budget.ts'
import type { EndReason, Parent } from './supervision/child.ts'
import type { Clock } from './time/clock.ts'
import { type CrashReport, errorOf, errorText } from './supervision/crash.ts'
import { KindCounters, type KindFigures } from './metrics/kind-figures.ts'
import { consoleLog, type Log } from './log.ts'
import { type Counter, type Metrics, silentMetrics } from './metrics/metrics.ts'
import { type Random, systemRandom } from './random.ts'
import { RunQueue, type TurnOptions } from './scheduling/run-queue.ts'
import { undeliveredMessage, undeliveredReasonOf, undeliveredSignal, Unreachable } from './scheduling/signal.ts'
import { actor, type ActorOptions, checkSpecification, supervisor } from './supervision/supervision.ts'
import { emptyTree, Supervisor, type SupervisorHost } from './supervision/supervisor.ts'
import { systemClock } from './time/system-clock.ts'
import { type Arrived, type Tap, Taps } from './inspection/taps.ts'
import { type Timer, Timers } from './scheduling/timers.ts'

/** A route for messages that does not use the bus: to clients, a broker or a test. */
export interface Gateway {
  /** @returns false if the message was refused */
  send(envelope: Envelope): boolean
  /** Called at the end of each turn. */
  flush(): void
}

export interface ActorSystemOptions<R> extends TurnOptions {
  /** Token of the host, the first part of all addresses here. */
  readonly host: string
  /** Token of the thread, the second part. */
  readonly thread: string
  readonly clock: Clock
  readonly random: Random
  readonly bus?: Bus
  /** Gateways by the host token of the addresses that they serve, such as `client`. */
  readonly gateways?: ReadonlyMap<string, Gateway>
  /** Objects that the thread shares with its actors. */
  readonly resources: R
  readonly log: Log
  readonly metrics: Metrics
  /** First incarnation number. Two lives of a thread must not share numbers. Default: 0 with a `clock`, else the time. */
  readonly incarnationBase?: number
  /** Lets background work give way to requests that wait for the CPU or the disk. Default: only while the thread is busy. */
  readonly demand?: Demand
  /** The root supervisor gave up, and all actors have ended. The thread must be replaced. */
  onGiveUp?(error: Error): void
  onCrash?(report: CrashReport): void
}

/** Runs the actors of one thread: names, routing, turns, timers and the supervision tree. */
export class ActorSystem<R = unknown> implements Receiver, SupervisorHost, Parent {
  readonly host: string
  readonly thread: ThreadAddress
  readonly clock: Clock
  readonly random: Random
  readonly timers: Timers
  readonly resources: R
  readonly log: Log
  readonly metrics: Metrics
  readonly #options: Partial<ActorSystemOptions<R>>
  readonly #bus: Bus | undefined
  readonly #gateways: ReadonlyMap<string, Gateway>
  readonly #ownPrefix: string
  readonly #cells = new Map<Address, ActorCell>()
  readonly #supervisors = new Map<string, Supervisor>()
  readonly #kinds: KindCounters
  readonly #listeners = new Set<ActorCell>()
  readonly #undelivered: Readonly<Record<UndeliveredReason, Counter>>
  readonly #crashes: CrashReport[] = []
  readonly #taps = new Taps()
  readonly #queue: RunQueue
  readonly #budget: Budget
  readonly #asks: Asks
  #incarnation: number
  #isWaking = false
  #root: Supervisor | undefined = undefined
  #stopped: (() => void) | undefined = undefined
  #stopping: Promise<void> | undefined = undefined

  /** Defaults: the address of the bus or `local.main`, the machine's time and chance, a log on standard error, no metrics. */
  constructor(options: Partial<ActorSystemOptions<R>> = {}) {
    const [host = 'local', thread = 'main'] = options.bus?.thread.split('.') ?? []
    this.#options = options
    this.host = options.host ?? host
    this.thread = threadAddressOf(this.host, options.thread ?? thread)
    this.clock = options.clock ?? systemClock
    this.random = options.random ?? systemRandom()
    this.resources = options.resources as R
    this.log = options.log ?? consoleLog
    this.metrics = options.metrics ?? silentMetrics
    this.#kinds = new KindCounters(this.metrics)
    this.#asks = new Asks(this)
    this.#ownPrefix = `${this.thread}.`
    this.#incarnation = options.incarnationBase ?? (options.clock === undefined ? this.clock.wallMs() * 1_000 : 0)
    this.#gateways = options.gateways ?? new Map()
    this.#bus = options.bus
    this.#queue = new RunQueue(this.clock, () => this.#flush(), options)
    this.#budget = new Budget(this.clock, this.#queue, this.metrics, options.demand)
    this.timers = new Timers(
      this.clock,
      () => this.#queue.wake(),
      (timer, work) => this.#budget.add(timer, work)
    )
    const counted = (reason: UndeliveredReason): Counter =>
      this.metrics.counter('messages_undelivered_total', 'Messages that no actor handled, by reason', { reason })
    this.#undelivered = {
      'no-such-actor': counted('no-such-actor'),
      'stale-incarnation': counted('stale-incarnation'),
      overloaded: counted('overloaded'),
      expired: counted('expired')
    }
    this.metrics.observe('actors', 'Actors on this thread', () => this.#cells.size)
    this.metrics.observe('timers', 'Pending timers', () => this.timers.waiting)
    this.#bus?.listen(this)
  }

  /**
   * Starts the tree, in order. Call it once.
   * @throws {RangeError} if the specification is invalid
   * @throws {Error} if an actor failed to start; those before it were stopped again
   */
  start(spec: SupervisorSpec): void {
    if (this.#root !== undefined) throw new Error(`the supervision tree of ${this.thread} was already started`)
    if (spec.type !== 'supervisor') throw new RangeError('supervision: the root must be a supervisor, not an actor')
    checkSpecification(spec)
    this.#root = new Supervisor(this, this, spec)
    const error = this.#root.start()
    if (error !== undefined) throw error
  }

  /**
   * Starts an actor below the root supervisor. If there is no tree yet, the root counts each actor's restarts by themselves.
   * @throws {Error} if the name is invalid or taken, the root takes no children, or the actor failed to start
   */
  spawn<S, M extends Message, A = undefined>(
    name: string,
    behaviour: Behaviour<S, M, A, R>,
    ...options: ActorOptions<NoInfer<A>>
  ): Ref<M> {
    const spec = actor<S, M, A, R>(name, behaviour, ...options)
    checkSpecification(spec, each => this.#isTaken(each) || (each === 'root' && this.#root === undefined))
    if (this.#root === undefined && this.#stopping === undefined) this.start(supervisor('root', [], { intensityPer: 'child' }))
    const root = this.#root
    if (root?.state !== 'running') throw new Error(`${name} did not start: the root supervisor of ${this.thread} is not running`)
    if (root.spec.strategy !== 'one-for-one')
      throw new Error(
        `${name} did not start: the root supervisor has the strategy ${root.spec.strategy}: declare the actor in the supervision tree instead`
      )
    if (this.startChild(root.name, spec) !== undefined) return this.ref(name)
    const isFull = this.#cells.size >= limits.actorsPerThreadMax
    const why = isFull ? 'actor limit reached on this thread' : this.#crashes.findLast(crash => crash.actor === name)?.error
    throw new Error(`${name} did not start: ${why}`)
  }

  /** Drains and stops all actors in reverse order of start, then releases the clock. The bus stays open. */
  stop(): Promise<void> {
    this.#stopping ??= new Promise(resolve => {
      this.#stopped = resolve
      if (this.#root === undefined || !this.#root.alive || this.#root.drain()) this.#finishStop()
    })
    return this.#stopping
  }

  describe(): ActorDescription {
    return this.#root?.describe() ?? emptyTree(this.thread)
  }

  /** @returns a reference to the current incarnation of the actor with that name on this thread */
  lookup<T extends Message = Message>(name: string): Ref<T> | undefined {
    const cell = this.#cells.get(addressOf(this.thread, name))
    return cell === undefined ? undefined : refTo(cell.address)
  }

  /**
   * A reference to an actor anywhere, whether it runs or not.
   * @param path `actor` on this thread, `thread.actor` on this host, or `host.thread.actor`
   */
  ref<T extends Message = Message>(path: string): Ref<T> {
    const parts = path.split('.')
    if (parts.length > 3 || !parts.every(isToken))
      throw new RangeError(`${JSON.stringify(path)} is not the path of an actor: use actor, thread.actor or host.thread.actor`)
    return refTo([...this.thread.split('.').slice(0, 3 - parts.length), path].join('.') as Address)
  }

  /**
   * Sends a data message with a `replyTo` from outside the actors, and waits for the reply.
   * @param timeoutMs default 5,000
   * @throws {AskError} if there is no reply
   */
  ask<T extends Message, K extends T['kind']>(
    to: Ref<T>,
    question: NoInfer<Question<T>> & { readonly kind: K },
    timeoutMs = askTimeoutMsDefault
  ): Promise<Reply<T, K>> {
    return this.askFor(undefined, undefined, to, question, timeoutMs, undefined) as Promise<Reply<T, K>>
  }

  /** Sends a data message from outside the actors. */
  send<T extends Message>(to: Ref<T>, message: T, budgetMs = 0, traceparent?: string): void {
    this.tell(undefined, to, message, 'data', budgetMs, traceparent)
  }

  /** Sends a control message from outside the actors. */
  signal<T extends Message>(to: Ref<T>, message: T): void {
    this.tell(undefined, to, message, 'control', 0, undefined)
  }

  /** The time spent on each kind of background work so far, and the number of all other turns and of their messages. */
  activity(): { turns: number; messages: number; backgroundMs: ReadonlyMap<string, number> } {
    return { backgroundMs: this.#budget.spentMs(), ...this.#queue.foreground }
  }

  /** Runs a slice of background work from outside the actors, when the budget allows. Never settles if the system stops first. */
  background<T>(work: string, slice: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const due = (timer: Timer): void => {
        this.timers.release(timer)
        try {
          resolve(slice())
        } catch (thrown) {
          reject(errorOf(thrown))
        }
      }
      this.timers.add({ timers: undefined, timersHeld: 0, due }, 0, { kind: work }, { work })
    })
  }

  /** Observes the messages of one actor, or of all. @returns a function that stops it */
  watch(name: string | undefined, tap: Tap): () => void {
    return this.#taps.add(name === undefined ? undefined : addressOf(this.thread, name), tap)
  }

  /** Observes what arrives for one actor. @returns a function that stops it */
  follow(name: string, arrived: Arrived): () => void {
    return this.#taps.follow(addressOf(this.thread, name), arrived)
  }

  /** The actor of that name, for an operator. */
  cell(name: string): ActorCell | undefined {
    return this.#cells.get(addressOf(this.thread, name))
  }

  /** All actors, in order of start. */
  cells(): readonly ActorCell[] {
    return [...this.#cells.values()]
  }

  /** The supervisor of the actor of that name. */
  supervisorOf(name: string): Supervisor | undefined {
    return [...this.#supervisors.values()].find(supervisor => supervisor.groupOf(name) !== undefined)
  }

  /** The latest crashes on this thread, newest last. */
  crashes(): readonly CrashReport[] {
    return this.#crashes
  }

  startChild(supervisor: string, spec: ChildSpec): Ref | undefined {
    const parent = this.#supervisors.get(supervisor)
    if (parent === undefined || this.#isTaken(spec.name)) return undefined
    if (this.#cells.size >= limits.actorsPerThreadMax) {
      this.log.error({ supervisor, limit: limits.actorsPerThreadMax }, 'actor limit reached on this thread')
      return undefined
    }
    checkSpecification(spec, name => this.#isTaken(name))
    const child = parent.startChild(spec)
    return child === undefined ? undefined : refTo(addressOf(this.thread, child.name))
  }

  stopChild(supervisor: string, name: string): void {
    this.#supervisors.get(supervisor)?.stopChild(name)
  }

  /** Receives messages from the bus and gateways. */
  deliver(envelope: Envelope): void {
    const { to, lane, message } = envelope
    const cell = this.#cells.get(to.address) ?? this.#broadcastReceiver(to.address)
    if (this.#taps.any) this.#taps.see(this.clock.now(), undefined, envelope)
    if (cell === undefined && to.address === this.#asks.address) return this.#asks.receive(to, message)
    if (lane === 'control') {
      const reason = undeliveredReasonOf(message)
      if (reason !== undefined) {
        cell?.accept(
          undefined,
          to.incarnation,
          undeliveredSignal(reason),
          lane,
          to.correlation,
          Number.POSITIVE_INFINITY,
          undefined
        )
        return
      }
    }
    const deadlineMs = this.#deadlineOf(envelope)
    const refused =
      cell === undefined
        ? 'no-such-actor'
        : cell.accept(undefined, to.incarnation, message, lane, to.correlation, deadlineMs, envelope.traceparent)
    if (refused !== undefined) this.refuse(to.address, message, refused)
  }

  #deadlineOf({ budgetMs, ageMs, atMs }: Envelope): number {
    if (ageMs !== undefined) return (atMs ?? this.recently()) + (budgetMs - ageMs)
    return budgetMs > 0 ? this.recently() + budgetMs : Number.POSITIVE_INFINITY
  }

  delivered(): void {
    this.#queue.wake()
  }

  unreachable(thread: ThreadAddress): void {
    this.#asks.unreachable(thread)
    if (this.#listeners.size === 0) return
    const signal = new Unreachable(thread)
    for (const cell of this.#listeners) cell.accept(undefined, 0, signal, 'control', 0, Number.POSITIVE_INFINITY, undefined)
  }

  refused(replyTo: Ref): void {
    this.undelivered(replyTo, 'overloaded')
  }

  // Services for cells and supervisors.

  tell(
    from: ActorCell | undefined,
    to: Ref,
    message: Message,
    lane: Lane,
    budgetMs: number,
    traceparent: string | undefined
  ): void {
    const cell = this.#cells.get(to.address)
    if (this.#taps.any) this.#taps.see(this.clock.now(), from?.address, { to, lane, budgetMs, traceparent, message })
    if (cell !== undefined) {
      const deadlineMs = budgetMs > 0 ? this.recently() + budgetMs : Number.POSITIVE_INFINITY
      const refused = cell.accept(from, to.incarnation, message, lane, to.correlation, deadlineMs, traceparent)
      if (refused !== undefined) this.refuse(to.address, message, refused)
      return
    }
    if (!to.address.startsWith(this.#ownPrefix)) {
      const atMs = budgetMs > 0 ? this.recently() : undefined
      if (!this.#sendOut({ to, lane, budgetMs, traceparent, message, atMs })) this.refuse(to.address, message, 'overloaded')
    } else if (to.address === this.#asks.address) this.#asks.receive(to, message)
    else this.refuse(to.address, message, 'no-such-actor')
  }

  askFor(
    from: ActorCell | undefined,
    asker: Asker | undefined,
    to: Ref,
    question: Message,
    timeoutMs: number,
    traceparent: string | undefined
  ): Promise<Message> {
    return this.#asks.ask(asker, to.address, question, timeoutMs, message => {
      const hasRoute =
        to.address.startsWith(this.#ownPrefix) || this.#bus?.connected === true || this.#gateways.has(hostOf(to.address))
      if (hasRoute) this.tell(from, to, message, 'data', timeoutMs, traceparent)
      else this.#asks.unreachable(threadOf(to.address))
    })
  }

  undelivered(to: Ref, reason: UndeliveredReason): void {
    this.#undelivered[reason].add()
    const cell = this.#cells.get(to.address)
    if (cell !== undefined) {
      cell.accept(
        undefined,
        to.incarnation,
        undeliveredSignal(reason),
        'control',
        to.correlation,
        Number.POSITIVE_INFINITY,
        undefined
      )
    } else if (to.address === this.#asks.address) this.#asks.receive(to, undeliveredMessage(reason))
    else if (!to.address.startsWith(this.#ownPrefix)) {
      this.#sendOut({ to, lane: 'control', budgetMs: 0, traceparent: undefined, message: undeliveredMessage(reason) })
    }
  }

  nextIncarnation(): number {
    this.#incarnation += 1
    return this.#incarnation
  }

  figuresOf(kind: string): KindFigures {
    return this.#kinds.of(kind)
  }

  get running(): ActorCell | undefined {
    return this.#queue.running
  }

  /** The scheduler's latest reading of the clock. Between turns it is as old as the last turn. */
  get turnNow(): number {
    return this.#queue.turnNow
  }

  recently(): number {
    return this.#queue.now()
  }

  add(cell: ActorCell): void {
    this.#cells.set(cell.address, cell)
    if (cell.listensToUnreachable) this.#listeners.add(cell)
  }

  remove(cell: ActorCell): void {
    if (this.#cells.get(cell.address) === cell) this.#cells.delete(cell.address)
    this.#listeners.delete(cell)
  }

  addSupervisor(supervisor: Supervisor): void {
    this.#supervisors.set(supervisor.name, supervisor)
  }

  removeSupervisor(supervisor: Supervisor): void {
    if (this.#supervisors.get(supervisor.name) === supervisor) this.#supervisors.delete(supervisor.name)
  }

  ready(cell: ActorCell): void {
    this.#queue.push(cell)
  }

  soon(job: () => void): void {
    this.#queue.soon(job)
  }

  watchDrain(cell: ActorCell, on: boolean): void {
    this.#queue.watchDrain(cell, on)
  }

  tick(): boolean {
    return this.#queue.tick()
  }

  crashed(report: CrashReport): void {
    this.#crashes.push(report)
    if (this.#crashes.length > limits.crashHistoryMax) this.#crashes.shift()
    ;(this.log.forActors?.(report.kind) ?? this.log).error({ ...report }, 'an actor crashed')
    this.#options.onCrash?.(report)
  }

  /** The root supervisor has ended. */
  childEnded(_root: unknown, reason: EndReason): void {
    if (reason === 'drained' || this.#stopped !== undefined) {
      this.#finishStop()
      return
    }
    const error = errorOf(reason)
    this.log.error({ thread: this.thread, error: errorText(error) }, 'the root supervisor gave up')
    this.timers.close()
    this.#budget.close()
    this.#options.onGiveUp?.(error)
  }

  #finishStop(): void {
    this.timers.close()
    this.#budget.close()
    this.#asks.close()
    this.#flush()
    this.#stopped?.()
  }

  #isTaken(name: string): boolean {
    return this.#supervisors.has(name) || (isToken(name) && this.#cells.has(addressOf(this.thread, name)))
  }

  /** The local receiver of a message to every host. Such a message has no host name in its address. */
  #broadcastReceiver(address: Address): ActorCell | undefined {
    return hostOf(address) === everyHost ? this.#cells.get(addressOf(this.thread, actorOf(address))) : undefined
  }

  logOf({ behaviour }: ActorSpec): Log {
    return this.log.forActors?.(behaviour.kind) ?? this.log
  }

  deadLetter(_to: Address, _message: Message, _reason: UndeliveredReason): void {}

  refuse(to: Address, message: Message, reason: UndeliveredReason): void {
    this.deadLetter(to, message, reason)
    if (message.replyTo === undefined) this.#undelivered[reason].add()
    else this.undelivered(message.replyTo, reason)
  }

  #sendOut(envelope: Envelope): boolean {
    this.#queue.wake()
    if (this.#gateways.size > 0) {
      const gateway = this.#gateways.get(hostOf(envelope.to.address))
      if (gateway !== undefined) return gateway.send(envelope)
    }
    return this.#bus !== undefined && this.#bus.send(envelope)
  }

  #flush(): void {
    if (this.#bus !== undefined) {
      this.#bus.flush()
      if (this.#bus.isShort === true && !this.#isWaking) this.#wakeSoon()
    }
    for (const gateway of this.#gateways.values()) gateway.flush()
  }

  /** Messages that wait for credit are checked periodically, even if the thread is idle. */
  #wakeSoon(): void {
    this.#isWaking = true
    this.clock.after(limits.creditAskMs, () => {
      this.#isWaking = false
      if (this.#stopped === undefined) this.#queue.wake()
    })
  }
}
