import type { Address, Envelope, Lane, Message, Ref } from '../../bus/bus.ts'
import type { ActorCell } from '../../runtime/scheduling/actor-cell.ts'
import { ActorSystem, type ActorSystemOptions } from '../../runtime/actor-system.ts'
import type { TraceHash } from '../trace-hash.ts'

/** A message with its content, either as it was sent or as it arrived from another thread. */
export interface SeenMessage {
  readonly atMs: number
  /** The sender. Undefined if it is not an actor, and for an arrival, whose sender was reported when the message was sent. */
  readonly from: Address | undefined
  readonly to: Ref
  readonly message: Message
  /** The time that its sender has given it; 0 or absent: no deadline. */
  readonly budgetMs?: number
  /** Whether it arrived over a link. */
  readonly isArrival: boolean
}

/** Observers of all messages. */
export interface Watcher {
  readonly trace: TraceHash
  /** Set while there is an observer. */
  onMessage: ((seen: SeenMessage) => void) | undefined
}

/** The actors of one simulated thread. All messages that they send and receive become part of the history. */
export class WatchedSystem<R> extends ActorSystem<R> {
  readonly #watcher: Watcher

  constructor(options: ActorSystemOptions<R>, watcher: Watcher) {
    super(options)
    this.#watcher = watcher
  }

  override deliver(envelope: Envelope): void {
    this.#note(undefined, envelope.to, envelope.message, envelope.budgetMs, true)
    super.deliver(envelope)
  }

  override tell(
    from: ActorCell | undefined,
    to: Ref,
    message: Message,
    lane: Lane,
    budgetMs: number,
    traceparent: string | undefined
  ): void {
    this.#note(from?.address, to, message, budgetMs, false)
    super.tell(from, to, message, lane, budgetMs, traceparent)
  }

  #note(from: Address | undefined, to: Ref, message: Message, budgetMs: number, isArrival: boolean): void {
    const { trace, onMessage } = this.#watcher
    const atMs = this.clock.now()
    trace.event()
    trace.number(atMs)
    trace.text(message.kind)
    if (from !== undefined) trace.text(from)
    trace.text(to.address)
    trace.number(to.correlation)
    onMessage?.({ atMs, from, to, message, budgetMs, isArrival })
  }
}
