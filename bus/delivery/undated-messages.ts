import { limits } from '../../model/limits.ts'
import type { Envelope } from '../bus.ts'
import type { PeerClock } from './peer-clock.ts'

interface Queue {
  /** The user who has sent the messages. */
  readonly caller: string | undefined
  readonly sinceMs: number
  readonly messages: { readonly envelope: Envelope; readonly theirMs: number }[]
  /** The frame of the last message. Messages keep their whole frame in memory. */
  frame: Uint8Array | undefined
  bytes: number
}

/** Where and when a frame came from. */
export interface Arrival {
  /** Undefined if too many threads are known already. */
  readonly clock: PeerClock | undefined
  readonly caller: string | undefined
  readonly theirMs: number
  readonly nowMs: number
}

type Deliver = (envelope: Envelope) => void

/** Perishable messages wait here, in their order, until their sender has answered a request for its clock. */
export class UndatedMessages {
  /** Oldest first. */
  readonly #queues = new Map<PeerClock, Queue>()
  #bytes = 0
  #count = 0

  get isEmpty(): boolean {
    return this.#count === 0
  }

  /**
   * Delivers a message with its age. If that is unknown and the message cannot wait, it counts as too old, so its sender retries.
   * @returns false if it waits: ask its sender for an answer
   */
  take(envelope: Envelope, frame: Uint8Array, { clock, caller, theirMs, nowMs }: Arrival, deliver: Deliver): boolean {
    clock?.allowForSlewing()
    let queue = this.isEmpty ? undefined : clock && this.#queues.get(clock)
    const ageMs = queue === undefined ? clock?.ageOf(theirMs, envelope.budgetMs) : undefined
    const isFull = this.#bytes >= limits.undatedBytesMax || this.#count >= limits.undatedMessagesMax
    if (ageMs !== undefined || clock === undefined || isFull || (queue !== undefined && queue.caller !== caller)) {
      deliver(dated(envelope, ageMs ?? envelope.budgetMs, nowMs))
      return true
    }
    if (queue === undefined)
      this.#queues.set(clock, (queue = { caller, sinceMs: nowMs, messages: [], frame: undefined, bytes: 0 }))
    const bytes = queue.frame === frame ? 0 : frame.length
    clock.isAwaited = true
    queue.frame = frame
    queue.bytes += bytes
    queue.messages.push({ envelope, theirMs })
    this.#bytes += bytes
    this.#count++
    return false
  }

  /** Call for each frame, before its messages. Delivers what it has dated, and drops what no sender waits for any more. */
  release({ clock, caller, nowMs }: Arrival, deliver: Deliver): void {
    const queue = clock && this.#queues.get(clock)
    // They are delivered with the rights of the present frame's sender.
    if (clock !== undefined && queue !== undefined && queue.caller === caller) {
      const ageOf = ({ envelope, theirMs }: Queue['messages'][number]) => clock.ageOf(theirMs, envelope.budgetMs)
      if (queue.messages.every(each => ageOf(each) !== undefined)) {
        this.#remove(clock, queue)
        for (const each of queue.messages) deliver(dated(each.envelope, ageOf(each)!, nowMs))
      }
    }
    for (const [silent, oldest] of this.#queues) {
      if (nowMs - oldest.sinceMs < limits.requestTimeoutMsMax) return
      this.#remove(silent, oldest)
    }
  }

  #remove(clock: PeerClock, { bytes, messages }: Queue): void {
    this.#queues.delete(clock)
    clock.isAwaited = false
    this.#bytes -= bytes
    this.#count -= messages.length
  }
}

export function dated({ to, lane, budgetMs, traceparent, message }: Envelope, ageMs: number, atMs: number | undefined): Envelope {
  return { to, lane, budgetMs, traceparent, message, atMs, ageMs }
}
