import { addressOf, hostOf, type Message, type Ref, refTo, type ThreadAddress } from '../../bus/bus.ts'
import type { ChildSpec, Context, TimerId } from '../../runtime/actor.ts'
import { type Log, silentLog } from '../../runtime/log.ts'
import { type Metrics, silentMetrics } from '../../runtime/metrics/metrics.ts'
import { digestOfValues } from './digest.ts'
import type { ReplayedAnswers } from './replayed-answers.ts'
import { registerDouble } from './replayed-resources.ts'

/** A message that an actor sends in a replay. */
export interface ReplayedMessage {
  readonly to: Ref
  readonly message: Message
}

/** The context of one incarnation in a replay. It returns the recorded answers, and only takes note of the actor's actions. */
export class ReplayedContext implements Context {
  readonly name: string
  readonly thread: ThreadAddress
  readonly host: string
  readonly incarnation: number
  readonly self: Ref<Message>
  readonly log: Log = silentLog
  readonly metrics: Metrics = silentMetrics
  resources: unknown = undefined
  correlation = 0
  deadlineMs = Number.POSITIVE_INFINITY
  traceparent: string | undefined = undefined
  readonly #answers: () => ReplayedAnswers
  readonly #sent: (message: ReplayedMessage) => void
  /** The latest answers, in case the actor asks more often than it did in the recording. */
  readonly #last = new Map<string, unknown>()

  constructor(
    place: { readonly name: string; readonly thread: string; readonly incarnation: number },
    answers: () => ReplayedAnswers,
    sent: (message: ReplayedMessage) => void
  ) {
    this.name = place.name
    this.thread = place.thread as ThreadAddress
    this.host = hostOf(this.thread)
    this.incarnation = place.incarnation
    this.self = refTo(addressOf(this.thread, place.name))
    this.#answers = answers
    this.#sent = sent
    registerDouble(this)
  }

  now(): number {
    return this.#answer('now', [], this.#answers().step.atMs)
  }

  recently(): number {
    return this.#answer('recently', [], this.#answers().step.atMs)
  }

  wallMs(): number {
    return this.#answer('wallMs', [], 0)
  }

  random(): number {
    return this.#answer('random', [], 0.5)
  }

  send<T extends Message>(to: Ref<T>, message: T, budgetMs = 0): void {
    this.#answer(`send ${message.kind} ${to.address}`, [to, message, budgetMs], undefined)
    this.#sent({ to, message })
  }

  signal<T extends Message>(to: Ref<T>, message: T): void {
    this.#answer(`signal ${message.kind} ${to.address}`, [to, message], undefined)
    this.#sent({ to, message })
  }

  ask(): never {
    throw new Error(`${this.name} uses ask, which cannot be replayed`)
  }

  /** The recording has the message a second time. */
  hold(): () => void {
    return () => {}
  }

  replyRef<T extends Message>(correlation: number): Ref<T> {
    return { address: this.self.address, correlation, incarnation: this.incarnation }
  }

  after(delayMs: number, message: Message): TimerId {
    return this.#answer(`after ${message.kind}`, [delayMs, message], 0)
  }

  background(work: string, message: Message, delayMs = 0): TimerId {
    return this.#answer(`background ${message.kind}`, [work, delayMs, message], 0)
  }

  postpone(work: string, message: Message): boolean {
    return this.#answer(`postpone ${message.kind}`, [work], false)
  }

  cancel(): void {}

  startChild(supervisor: string, { name }: ChildSpec): Ref | undefined {
    return this.#answer<Ref | undefined>(`start ${name}`, [supervisor], undefined)
  }

  stopChild(supervisor: string, name: string): void {
    this.#answer(`stop ${name}`, [supervisor], undefined)
  }

  exit(reason: 'normal' | Error): void {
    this.#answer('exit', [reason === 'normal' ? reason : reason.message], undefined)
  }

  #answer<T>(name: string, args: readonly unknown[], fallback: T): T {
    const input = this.#answers().take(name, args.length === 0 ? 0 : digestOfValues(args))
    if (input === undefined || !('value' in input.result)) return (this.#last.get(name) as T | undefined) ?? fallback
    this.#last.set(name, input.result.value)
    return input.result.value as T
  }
}
