import type { Message, Ref } from '../../../bus/bus.ts'
import type { Context, TimerId } from '../../../runtime/actor.ts'
import type { StorePage } from '../../../storage/record-store.ts'
import type { PutReply } from '../../coordinator/coordinator-protocol.ts'
import type { ExpiriesBegun } from '../../vnode/deletes/expiry-protocol.ts'
import { scanSlice, type Slice } from '../../vnode/scans/sliced-scan.ts'
import type { EraserResources } from '../../vnode/shared/store-resources.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'
import type { ListHolds } from '../hold-protocol.ts'
import type { Steps } from '../steps.ts'

export type EraserReply = VnodeReply | PutReply | ExpiriesBegun
/** The replies, a question, and two timers: look for expired values; stop waiting for replies, and take the next step. */
export type EraserMessage = EraserReply | ListHolds | { readonly kind: 'look' } | { readonly kind: 'step' }
export type EraserContext = Context<EraserMessage, EraserResources>

const askMs = 10_000

/** Carries out the steps of the eraser, within the budget of background work. */
export class EraserMessenger {
  readonly context: EraserContext
  #steps: Steps | undefined
  /** The message of the current step. */
  #step: EraserMessage = { kind: 'step' }
  /** The timer of the next step. */
  #timer: TimerId | undefined
  /** What to do with each reply that is awaited, by correlation id. */
  readonly #asked = new Map<number, (reply: EraserReply) => void>()
  #correlation = 0

  constructor(context: EraserContext) {
    this.context = context
  }

  get isBusy(): boolean {
    return this.#steps !== undefined
  }

  carryOut(steps: Steps): void {
    this.#steps = steps
    this.#planStep()
  }

  /** @param onReply called with the reply, if it comes before the next step. A write has two */
  ask<M extends Message>(to: Ref<M>, message: (replyTo: Ref<EraserReply>) => M, onReply: (reply: EraserReply) => void): void {
    this.#asked.set(++this.#correlation, onReply)
    this.context.send(to, message(this.context.replyRef<EraserReply>(this.#correlation)), askMs)
  }

  /** Waits until all replies have come or are overdue, and then for the budget. */
  *endStep(): Steps {
    this.#planStep()
    yield
  }

  /** @returns undefined if the slice had to wait for the disk. The caller then asks for it again */
  *scan(slice: Slice): Steps<StorePage | undefined> {
    const page = scanSlice(slice, 'expiry', this.#step, this.context)
    if (page === undefined) yield
    return page
  }

  step(message: EraserMessage): void {
    this.#asked.clear()
    if (this.context.postpone('expiry', message)) return
    this.#step = message
    this.#timer = undefined
    if (this.#steps?.next().done === true) this.#steps = undefined
  }

  /** @param reply undefined if the request was not delivered */
  replied(reply: EraserReply | undefined): void {
    const { correlation } = this.context
    const onReply = this.#asked.get(correlation)
    if (onReply === undefined) return
    // The disk may still refuse what was minted. The key then has to be listed again.
    if (reply?.kind !== 'minted') this.#asked.delete(correlation)
    if (reply !== undefined) onReply(reply)
    if (this.#asked.size === 0) this.#planStep()
  }

  #planStep(): void {
    const { context } = this
    if (this.#timer !== undefined) context.cancel(this.#timer)
    this.#timer = this.#asked.size > 0 ? context.after(askMs, { kind: 'step' }) : context.background('expiry', { kind: 'step' })
  }
}
