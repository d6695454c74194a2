import { hostOf, type Message, type Ref, type UndeliveredReason } from '../../bus/bus.ts'
import { assert } from '../../model/assertion.ts'
import type { Context } from '../../runtime/actor.ts'

/** Work that waits for replies and timers. Call it with `yield*`. It runs only within `receive`, so its actor stays synchronous. */
export type Steps<T = void> = Generator<undefined, T, undefined>

/** The timer of a task. The actor passes it on to `Waiter.receive`, like a reply. */
export interface Wake {
  readonly kind: 'wake'
  readonly id: number
}

export type WaiterContext = Pick<Context<Wake>, 'correlation' | 'send' | 'replyRef' | 'after' | 'background' | 'cancel'>

/** A request `M` with replies `R`. */
export interface Request<M extends Message, R extends Message> {
  readonly to: Ref<M>
  /** Called each time that the request is sent. */
  readonly message: (replyTo: Ref<R>) => M
  /** Called with the reply. A write has two: `minted`, and then the outcome of its disk. */
  readonly onReply?: (reply: R) => void
  /** Called instead if the request was not delivered, or if its reply is overdue. */
  readonly onSilence?: (reason: Silence) => void
}

export type Silence = UndeliveredReason | 'overdue'

export interface SendTerms {
  /** How long the receiver may keep a request waiting. */
  readonly budgetMs: number
  /** Only for idempotent requests. The reply to any attempt counts. */
  readonly repeats?: {
    readonly attemptsMax: number
    /** How long to wait for a reply. @param attempt 0 for the first */
    readonly replyMs: (attempt: number) => number
    /** The pause after an attempt that was not delivered. */
    readonly undeliveredMs: number
  }
}

export interface AskTerms extends SendTerms {
  /** How long to wait for all replies. Only requests that are repeated end without it. */
  readonly withinMs?: number
  /** Bounds the memory for replies, and the load on the receivers. */
  readonly inFlightMax?: number
  /** Once it returns true, no further requests are sent. */
  readonly isEnough?: () => boolean
}

interface Listener<R> {
  receive(message: R | Wake): void
  undelivered?(reason: UndeliveredReason): void
}

/**
 * The one way in which background work waits. An actor has one waiter, and passes its replies, its timers `wake` and its
 * undelivered messages on to it. Each request and timer gets an id of its own, so a late duplicate is never taken for another.
 */
export class Waiter<R extends Message> {
  readonly context: WaiterContext
  readonly #listeners = new Map<number, Listener<R>>()
  #lastId = 0

  constructor(context: WaiterContext) {
    this.context = context
  }

  /** @param message a reply or a timer. It is ignored if no task waits for it any more */
  receive(message: R | Wake): void {
    this.#listeners.get(isWake(message) ? message.id : this.context.correlation)?.receive(message)
  }

  undelivered(reason: UndeliveredReason): void {
    this.#listeners.get(this.context.correlation)?.undelivered?.(reason)
  }

  /** For `Task`. @param id one that was in use before; by default a new one */
  listen(listener: Listener<R>, id = ++this.#lastId): number {
    this.#listeners.set(id, listener)
    return id
  }

  /** For `Task`. */
  forget(id: number): void {
    this.#listeners.delete(id)
  }
}

function isWake(message: Message): message is Wake {
  return message.kind === 'wake'
}

/** A request that has no final reply yet. */
interface Open {
  readonly host: string
  readonly onSilence: ((reason: Silence) => void) | undefined
  /** Cancels its next attempt. */
  cancel: (() => void) | undefined
}

/** Unwinds the steps of a task: see `Task.stop`. */
class Stopped extends Error {
  readonly why: unknown

  constructor(why: unknown) {
    super('the steps have stopped')
    this.why = why
  }
}

/**
 * Runs some steps to their end, unless they are abandoned. After either, nothing of the task is called again.
 * @template R the replies that it gets
 * @template Why the reason for which it is abandoned
 */
export class Task<R extends Message, Why = never> {
  readonly #waiter: Waiter<R>
  /** Set while it runs. `#open` and `#cancel` are empty otherwise. */
  #work: { readonly steps: Steps; readonly ended: (why: Why | undefined) => void } | undefined
  readonly #open = new Map<number, Open>()
  /** Cancels the timer of the current wait. */
  #cancel: (() => void) | undefined
  /** The timer that ended the last pause. */
  #wake: Wake | undefined

  constructor(waiter: Waiter<R>) {
    this.#waiter = waiter
  }

  get isRunning(): boolean {
    return this.#work !== undefined
  }

  /** The names of the hosts that have yet to reply. */
  get missing(): string[] {
    return [...this.#open.values()].map(({ host }) => host)
  }

  /** Takes the first step now. @param ended called once: with the reason if the steps were abandoned */
  run(steps: Steps, ended: (why: Why | undefined) => void = () => {}): void {
    assert(!this.isRunning, 'a task runs one series of steps at a time')
    this.#work = { steps, ended }
    this.#proceed()
  }

  /** Ends the task from outside of its steps, such as from `onReply`. */
  abandon(why: Why): void {
    this.#end(why)
  }

  /** Abandons the task from within its steps. */
  stop(why: Why): never {
    throw new Stopped(why)
  }

  /** Sends the requests, and waits. @returns the replies in the same order; undefined where there is none */
  *askEach<M extends Message>(requests: readonly Request<M, R>[], terms: AskTerms): Steps<(R | undefined)[]> {
    const { inFlightMax = Number.POSITIVE_INFINITY } = terms
    const replies = requests.map((): R | undefined => undefined)
    let next = 0
    yield* this.replies(terms.withinMs, () => {
      while (next < requests.length && this.#open.size < inFlightMax && terms.isEnough?.() !== true) {
        const [at, request] = [next, requests[next++]!]
        this.#send(request, terms, reply => (replies[at] = reply))
      }
    })
    return replies
  }

  /** Sends a request for which `replies` waits. So a reply can lead to the next request, without a step between them. */
  ask<M extends Message>(request: Request<M, R>, terms: SendTerms): void {
    this.#send(request, terms, () => {})
  }

  /** Waits until all requests have their replies, or are overdue. @param sendMore called at first, and after each reply */
  *replies(withinMs: number | undefined, sendMore?: () => void): Steps {
    sendMore?.()
    if (this.#open.size === 0) return
    let isOverdue = false
    const overdue = (): void => {
      isOverdue = true
      for (const id of this.#open.keys()) this.#silence(id, 'overdue')
    }
    if (withinMs !== undefined) this.#cancel = this.#after(withinMs, overdue)
    while (this.#open.size > 0) {
      yield
      if (!isOverdue) sendMore?.()
    }
    this.#cancelWait()
  }

  *pause(delayMs: number): Steps {
    yield* this.#sleep(wake => this.#waiter.context.after(delayMs, wake))
  }

  /** Waits for the thread's budget of background work. The next step should take about a millisecond. */
  *awaitBudget(work: string): Steps {
    yield* this.#sleep(wake => this.#waiter.context.background(work, wake))
  }

  /**
   * For a call such as `scanSlice`, which may have the current message come again later. It has to follow `awaitBudget`.
   * @returns the result; undefined after it has waited for that message, and the caller then tries again
   */
  *attempt<T>(call: (message: Wake) => T | undefined): Steps<T | undefined> {
    const wake = this.#wake
    assert(wake !== undefined, 'an attempt follows a pause')
    const result = call(wake)
    if (result === undefined) yield* this.#sleep(() => {}, wake.id)
    return result
  }

  *#sleep(plan: (wake: Wake) => void, usedId?: number): Steps {
    this.#wake = undefined
    const receive = (wake: R | Wake): void => {
      this.#wake = wake as Wake
      this.#proceed()
    }
    const id = this.#waiter.listen({ receive }, usedId)
    this.#cancel = () => this.#waiter.forget(id)
    plan({ kind: 'wake', id })
    while (this.#wake === undefined) yield
    this.#cancelWait()
  }

  /** @param keep called with the final reply */
  #send<M extends Message>(request: Request<M, R>, { budgetMs, repeats }: SendTerms, keep: (reply: R) => void): void {
    const { context } = this.#waiter
    const open: Open = { host: hostOf(request.to.address), onSilence: request.onSilence, cancel: undefined }
    let attempts = 0
    const send = (): void => {
      if (attempts === repeats?.attemptsMax) return this.#silence(id, 'overdue')
      context.send(request.to, request.message(context.replyRef<R>(id)), budgetMs)
      if (repeats !== undefined) open.cancel = this.#after(repeats.replyMs(attempts++), send)
    }
    const id = this.#waiter.listen({
      receive: reply => {
        if (reply.kind !== 'minted') {
          this.#close(id)
          keep(reply as R)
        }
        request.onReply?.(reply as R)
        this.#proceed()
      },
      undelivered: reason => {
        open.cancel?.()
        if (repeats === undefined) this.#silence(id, reason)
        else open.cancel = this.#after(repeats.undeliveredMs, send)
        this.#proceed()
      }
    })
    this.#open.set(id, open)
    send()
  }

  /** The request still counts as `missing` during its `onSilence`. */
  #silence(id: number, reason: Silence): void {
    this.#open.get(id)?.onSilence?.(reason)
    this.#close(id)
  }

  #close(id: number): void {
    this.#open.get(id)?.cancel?.()
    this.#open.delete(id)
    this.#waiter.forget(id)
  }

  /** @returns a function that cancels the timer */
  #after(delayMs: number, act: () => void): () => void {
    const waiter = this.#waiter
    const id = waiter.listen({
      receive: () => {
        waiter.forget(id)
        act()
        this.#proceed()
      }
    })
    const timer = waiter.context.after(delayMs, { kind: 'wake', id })
    return () => {
      waiter.forget(id)
      waiter.context.cancel(timer)
    }
  }

  #cancelWait(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }

  #proceed(): void {
    let why: Why | undefined
    try {
      if (this.#work?.steps.next().done !== true) return
    } catch (error) {
      if (!(error instanceof Stopped)) throw error
      why = error.why as Why
    }
    this.#end(why)
  }

  #end(why: Why | undefined): void {
    const work = this.#work
    this.#work = undefined
    for (const id of this.#open.keys()) this.#close(id)
    this.#cancelWait()
    work?.ended(why)
  }
}
