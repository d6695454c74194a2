import type { Address, Ref } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import type { StoredList } from './ack-protocol.ts'

/** The parts of an actor's context that the ledger uses. */
interface Sender {
  now(): number
  send(to: Ref<StoredList>, message: StoredList): void
}

/** Pending acknowledgements for one coordinator. */
interface Batch {
  readonly to: Ref<StoredList>
  /** Flat pairs: correlation id, and the time of the acknowledgement. */
  readonly acks: number[]
}

/**
 * Batches acknowledgements that clients have already received, to report them to their coordinators in fewer messages.
 * Coordinators use them only for counting and for hints, so they may arrive late. There is one ledger per data thread, shared by
 * its vnodes.
 */
export class AckLedger {
  readonly #batches = new Map<Address, Batch>()
  /** When the next timer is due. If the actor that set it has ended, the next actor to call `add` sets a new one. */
  #dueMs = Number.NEGATIVE_INFINITY

  /** @returns whether the caller must call `tell` after `limits.lateAcksMs` */
  add(to: Ref<never>, sender: Sender): boolean {
    const nowMs = sender.now()
    let batch = this.#batches.get(to.address)
    if (batch !== undefined && batch.to.incarnation !== to.incarnation) {
      this.#send(batch, nowMs, sender)
      batch = undefined
    }
    if (batch === undefined) {
      batch = { to: { address: to.address, correlation: 0, incarnation: to.incarnation }, acks: [] }
      this.#batches.set(to.address, batch)
    }
    batch.acks.push(to.correlation, nowMs)
    if (batch.acks.length >= 2 * limits.lateAcksMax) this.#send(batch, nowMs, sender)
    if (nowMs < this.#dueMs + limits.lateAcksMs || this.#batches.size === 0) return false
    this.#dueMs = nowMs + limits.lateAcksMs
    return true
  }

  /** Sends all batches. Called by the timer, and when an actor stops, because its timer stops with it. */
  tell(sender: Sender): void {
    const nowMs = sender.now()
    for (const batch of this.#batches.values()) this.#send(batch, nowMs, sender)
    this.#dueMs = Number.NEGATIVE_INFINITY
  }

  #send({ to, acks }: Batch, nowMs: number, sender: Sender): void {
    this.#batches.delete(to.address)
    for (let at = 1; at < acks.length; at += 2) acks[at] = Math.max(0, Math.round((nowMs - acks[at]!) * 1000))
    sender.send(to, { kind: 'stored-list', acks })
  }
}
