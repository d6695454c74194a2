import type { Message, Ref, ThreadAddress } from '../../bus/bus.ts'
import type { ActorSpec, ChildSpec, Context, TimerId } from '../../runtime/actor.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { digestOfValues } from './digest.ts'
import { type RecordedResources, standsFor } from './recorded-resources.ts'
import type { Recorder } from './recorder.ts'

/** Maximum number of receivers whose names are cached. */
const receiversMax = 4_096

/** Caches the strings `VERB KIND RECEIVER`, since busy actors send the same kinds of message to the same receivers. */
export class MessageNames {
  readonly #verb: string
  readonly #receivers = new Map<string, Map<string, string>>()

  constructor(verb: string) {
    this.#verb = verb
  }

  of(kind: string, receiver: string): string {
    let kinds = this.#receivers.get(receiver)
    if (kinds === undefined) {
      if (this.#receivers.size >= receiversMax) this.#receivers.clear()
      this.#receivers.set(receiver, (kinds = new Map()))
    }
    let name = kinds.get(kind)
    if (name === undefined) kinds.set(kind, (name = `${this.#verb} ${kind} ${receiver}`))
    return name
  }
}

const sends = new MessageNames('send')
const signals = new MessageNames('signal')

/** The context of one incarnation. It records everything that the actor learns or does through it. */
export class RecordedContext implements Context {
  readonly #recorder: Recorder
  readonly #inner: Context
  readonly #adapt: (spec: ActorSpec) => ActorSpec
  readonly resources: unknown

  /** @param adapt changes the specification of a child before it starts, so that it is recorded as well */
  constructor(recorder: Recorder, inner: Context, resources: RecordedResources, adapt: (spec: ActorSpec) => ActorSpec) {
    this.#recorder = recorder
    this.#inner = inner
    this.#adapt = adapt
    this.resources = resources.show(inner.resources)
    standsFor(this, inner)
  }

  get self(): Ref<Message> {
    return this.#inner.self
  }

  get host(): string {
    return this.#inner.host
  }

  get thread(): ThreadAddress {
    return this.#inner.thread
  }

  get name(): string {
    return this.#inner.name
  }

  get incarnation(): number {
    return this.#inner.incarnation
  }

  get log(): Log {
    return this.#inner.log
  }

  get metrics(): Metrics {
    return this.#inner.metrics
  }

  get correlation(): number {
    return this.#inner.correlation
  }

  get deadlineMs(): number {
    return this.#inner.deadlineMs
  }

  get traceparent(): string | undefined {
    return this.#inner.traceparent
  }

  now(): number {
    return this.#recorder.time('now', this.#inner.now())
  }

  recently(): number {
    return this.#recorder.time('recently', this.#inner.recently())
  }

  wallMs(): number {
    return this.#record('wallMs', [], this.#inner.wallMs())
  }

  random(): number {
    return this.#record('random', [], this.#inner.random())
  }

  send<T extends Message>(to: Ref<T>, message: T, budgetMs = 0, traceparent?: string): void {
    this.#record(sends.of(message.kind, to.address), [to, message, budgetMs], undefined)
    this.#inner.send(to, message, budgetMs, traceparent)
  }

  signal<T extends Message>(to: Ref<T>, message: T): void {
    this.#record(signals.of(message.kind, to.address), [to, message], undefined)
    this.#inner.signal(to, message)
  }

  /** Not recorded: a replay is synchronous. */
  readonly ask: Context['ask'] = (to, question, timeoutMs) => this.#inner.ask(to, question, timeoutMs)

  hold(message: Message): () => void {
    return this.#inner.hold(message)
  }

  replyRef<T extends Message>(correlation: number): Ref<T> {
    return this.#inner.replyRef(correlation)
  }

  after(delayMs: number, message: Message): TimerId {
    return this.#record(`after ${message.kind}`, [delayMs, message], this.#inner.after(delayMs, message))
  }

  background(work: string, message: Message, delayMs = 0): TimerId {
    return this.#record(`background ${message.kind}`, [work, delayMs, message], this.#inner.background(work, message, delayMs))
  }

  postpone(work: string, message: Message): boolean {
    return this.#record(`postpone ${message.kind}`, [work], this.#inner.postpone(work, message))
  }

  cancel(timer: TimerId): void {
    this.#inner.cancel(timer)
  }

  startChild(supervisor: string, spec: ChildSpec): Ref | undefined {
    const child = this.#inner.startChild(supervisor, spec.type === 'actor' ? this.#adapt(spec) : spec)
    return this.#record(`start ${spec.name}`, [supervisor], child)
  }

  stopChild(supervisor: string, name: string): void {
    this.#record(`stop ${name}`, [supervisor], undefined)
    this.#inner.stopChild(supervisor, name)
  }

  exit(reason: 'normal' | Error): void {
    this.#record('exit', [reason === 'normal' ? reason : reason.message], undefined)
    this.#inner.exit(reason)
  }

  /** Records what the actor asked or did, and the result. */
  #record<T>(name: string, args: readonly unknown[], value: T): T {
    if (this.#recorder.isRecording)
      this.#recorder.input({ name, digest: args.length === 0 ? 0 : digestOfValues(args), callBacks: [] }, { value })
    return value
  }
}
