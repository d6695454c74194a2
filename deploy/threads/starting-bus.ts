import { listServerName } from '../../actors/vnode/list-protocol.ts'
import type { Bus, Envelope, Receiver } from '../../bus/bus.ts'
import { WrappedBus } from '../../bus/wrapped-bus.ts'
import type { Clock } from '../../runtime/time/clock.ts'

const pollMs = 5
/** Beyond either limit, the messages are delivered anyway, and so refused. */
export const heldMsMax = 1_500
export const heldMessagesMax = 1_024
const replicaAddress = new RegExp(`\\.(?:vnode-\\d+|${listServerName})$`)

/**
 * Holds messages for replicas back until the thread has started its vnodes, for which it needs its first ring. The members learn
 * of a newcomer a moment before that, and their requests need it at once.
 */
export class StartingBus extends WrappedBus {
  readonly #clock: Clock
  readonly #hasVnodes: () => boolean
  readonly #held: { readonly envelope: Envelope; readonly atMs: number }[] = []
  #isOpen = false
  #isPolling = false

  constructor(bus: Bus, clock: Clock, hasVnodes: () => boolean) {
    super(bus)
    this.#clock = clock
    this.#hasVnodes = hasVnodes
  }

  override listen(receiver: Receiver & Required<Pick<Receiver, 'refused'>>): void {
    super.listen({
      deliver: envelope => {
        if (this.#isOpen) return receiver.deliver(envelope)
        if (!replicaAddress.test(envelope.to.address)) receiver.deliver(envelope)
        else this.#held.push({ envelope: { ...envelope }, atMs: this.#clock.now() })
        this.#release(receiver)
      },
      delivered: () => receiver.delivered(),
      unreachable: (thread, flush) => receiver.unreachable(thread, flush),
      refused: replyTo => receiver.refused(replyTo),
      endsSoon: thread => receiver.endsSoon?.(thread)
    })
  }

  /** Delivers what need not or cannot wait any longer, in its order. */
  #release(receiver: Receiver): void {
    const [held, nowMs] = [this.#held, this.#clock.now()]
    this.#isOpen = this.#hasVnodes()
    while (held.length > 0 && (this.#isOpen || held.length > heldMessagesMax || nowMs - held[0]!.atMs >= heldMsMax)) {
      const { envelope, atMs } = held.shift()!
      const leftMs = envelope.budgetMs - (nowMs - atMs)
      if (envelope.budgetMs === 0 || envelope.ageMs !== undefined) receiver.deliver(envelope)
      else if (leftMs > 0) receiver.deliver({ ...envelope, budgetMs: leftMs })
    }
    if (held.length === 0 || this.#isPolling) return
    this.#isPolling = true
    this.#clock.after(pollMs, () => {
      this.#isPolling = false
      this.#release(receiver)
      receiver.delivered()
    })
  }
}
