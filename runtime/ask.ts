import { type Address, actorOf, addressOf, type Message, type Ref, type ThreadAddress, threadOf } from '../bus/bus.ts'
import { limits } from '../model/limits.ts'
import type { Cancellable, Clock } from './time/clock.ts'
import { type ErrorCopy, copyOfError, errorFromCopy, errorText } from './supervision/crash.ts'
import { IdTable } from './id-table.ts'
import type { Metrics } from './metrics/metrics.ts'
import { undeliveredReasonOf } from './scheduling/signal.ts'

/** The messages of `M` that have a `replyTo`, without it: `ask` fills it in. */
export type Question<M> = M extends Message ? ('replyTo' extends keyof M ? Omit<M, 'replyTo'> : never) : never

/** What the `replyTo` of the message of kind `K` accepts. */
export type Reply<M, K> = M extends { readonly kind: infer Kinds; readonly replyTo?: Ref<infer R> }
  ? K extends Kinds
    ? R
    : never
  : never

const failures = {
  'no-such-actor': 'no actor of that name is running',
  'stale-incarnation': 'the actor ended before it could handle the message',
  overloaded: 'a mailbox or the bus is full, or the message is too large',
  crashed: 'the actor ended while handling the message',
  unreachable: 'its thread is not reachable',
  timeout: 'no reply in time',
  stopped: 'the actor system that sent the request has stopped'
} as const

/** Why an `ask` has no reply. After the first three reasons, the message was certainly not handled. */
export type AskFailure = keyof typeof failures

/** The rejection of an `ask`. If the reason is `crashed`, `cause` is the actor's error, or a copy if it ran on another thread. */
export class AskError extends Error {
  override readonly name = 'AskError'
  readonly reason: AskFailure

  constructor(reason: AskFailure, to: Address, kind: string, detail?: string, cause?: Error) {
    super(
      `asking ${to} for '${kind}' failed: ${failures[reason]}${detail === undefined ? '' : ` (${detail})`}`,
      cause && { cause }
    )
    this.reason = reason
  }
}

export const askTimeoutMsDefault = 5_000
/** The longest delay of a timer, about 24 days. */
const askTimeoutMsMax = 0x7fff_ffff

/** Replies go to this name on the thread that asked. It has no mailbox, so they reach an actor that is waiting for them. */
export const askerName = '__ask'

/** Whether an item of a mailbox is a message whose reply goes to an `ask`. */
export function isAsk(item: unknown): item is Required<Message> {
  const address = (item as Message | undefined)?.replyTo?.address
  return typeof address === 'string' && actorOf(address) === askerName
}

interface Crashed extends Message {
  readonly kind: '~crashed'
  readonly error: string
  /** The error itself within a thread, and otherwise a copy. Earlier releases do not send it. */
  readonly cause?: Error | ErrorCopy
}

/** The report to an `ask` whose message was being handled when its receiver ended; undefined if `item` is not such a message. */
export function crashReplyTo(
  item: unknown,
  error: Error,
  from: ThreadAddress
): { readonly to: Ref; readonly message: Crashed } | undefined {
  if (!isAsk(item)) return undefined
  const to = item.replyTo
  const cause = threadOf(to.address) === from ? error : copyOfError(error)
  return { to, message: { kind: '~crashed', error: errorText(error), cause } }
}

/** The incarnation that asks. */
export interface Asker {
  readonly alive: boolean
}

interface Waiting {
  readonly id: number
  readonly to: Address
  readonly kind: string
  readonly asker: Asker | undefined
  readonly timer: Cancellable
  resolve(reply: Message): void
  reject(error: unknown): void
}

interface AskHost {
  readonly thread: ThreadAddress
  readonly clock: Clock
  readonly metrics: Metrics
  nextIncarnation(): number
  soon(job: () => void): void
}

/** The calls of `ask` on one thread that wait for their replies. */
export class Asks {
  readonly address: Address
  readonly #host: AskHost
  readonly #waiting = new IdTable<Waiting>()
  /** Tells replies to this life of the thread from those to an earlier one. Drawn at the first call. */
  #incarnation = 0
  #lastId = 0
  #isClosed = false

  constructor(host: AskHost) {
    this.#host = host
    this.address = addressOf(host.thread, askerName)
  }

  /** @param send sends the message, which now has its `replyTo` */
  ask(asker: Asker | undefined, to: Address, question: Message, timeoutMs: number, send: (message: Message) => void) {
    return new Promise<Message>((resolve, reject) => {
      const { kind } = question
      if (typeof timeoutMs !== 'number' || !(timeoutMs > 0 && timeoutMs <= askTimeoutMsMax))
        throw new RangeError(
          `the timeout of an ask is ${timeoutMs}: use a number of milliseconds above 0 and at most ${askTimeoutMsMax}`
        )
      if (question.replyTo !== undefined) throw new TypeError(`'${kind}' has a replyTo: leave it out, since ask sets it`)
      if (this.#isClosed) throw this.#error('stopped', to, kind)
      if (this.#waiting.size >= limits.asksPerThreadMax)
        throw this.#error(
          'overloaded',
          to,
          kind,
          `this thread has reached its limit of ${limits.asksPerThreadMax} pending ask() calls`
        )
      this.#incarnation ||= this.#host.nextIncarnation()
      const id = ++this.#lastId
      const timer = this.#host.clock.after(timeoutMs, () => this.#fail(id, 'timeout', `${timeoutMs} ms`))
      this.#waiting.set(id, { id, to, kind, asker, timer, resolve, reject })
      try {
        send({ ...question, replyTo: { address: this.address, correlation: id, incarnation: this.#incarnation } })
      } catch (error) {
        this.#take(id)?.reject(error)
      }
    })
  }

  /** Takes a reply, or a report that there will be none. Late and repeated ones are dropped. */
  receive({ correlation: id, incarnation }: Ref, message: Message): void {
    if (incarnation !== this.#incarnation) return
    const reason = undeliveredReasonOf(message)
    // A restart without backoff is queued at the same time, so a caller that retries finds the new incarnation.
    if (reason !== undefined) this.#host.soon(() => this.#fail(id, reason === 'expired' ? 'timeout' : reason))
    else if (message.kind === '~crashed') {
      const { error, cause } = message as Crashed
      this.#fail(id, 'crashed', error, cause instanceof Error ? cause : cause && errorFromCopy(cause))
    } else this.#take(id)?.resolve(message)
  }

  unreachable(thread: ThreadAddress): void {
    if (this.#waiting.size === 0) return
    for (const { id, to } of this.#waiting.values()) if (threadOf(to) === thread) this.#fail(id, 'unreachable')
  }

  close(): void {
    this.#isClosed = true
    for (const { id } of this.#waiting.values()) this.#fail(id, 'stopped')
  }

  #fail(id: number, reason: AskFailure, detail?: string, cause?: Error): void {
    const waiting = this.#take(id)
    waiting?.reject(this.#error(reason, waiting.to, waiting.kind, detail, cause))
  }

  #error(reason: AskFailure, to: Address, kind: string, detail?: string, cause?: Error): AskError {
    this.#host.metrics.counter('asks_failed_total', 'Calls of ask that got no reply, by reason', { reason }).add()
    return new AskError(reason, to, kind, detail, cause)
  }

  /** Ends the wait. @returns undefined if it had ended, or the incarnation that asked has: its code must not continue */
  #take(id: number): Waiting | undefined {
    const waiting = this.#waiting.get(id)
    if (waiting === undefined) return undefined
    this.#waiting.delete(id)
    waiting.timer.cancel()
    return waiting.asker?.alive === false ? undefined : waiting
  }
}
