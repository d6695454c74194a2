import { limits } from '../../model/limits.ts'
import { Outbox, type OutboxOptions } from '../delivery/outbox.ts'
import type { Bus, BusFigures, Envelope, Receiver, ThreadAddress } from '../bus.ts'
import { type Codec, needsAge } from '../codec.ts'
import { Inbox } from '../delivery/inbox.ts'
import { dated } from '../delivery/undated-messages.ts'

/** A batch in flight: encoded bytes, or the envelopes themselves. */
export type Cargo = Buffer | readonly Envelope[]

/** What a network provides to its threads. */
export interface MemoryEnd {
  readonly codec: Codec
  readonly encode: boolean
  /** Milliseconds. */
  readonly now: () => number
  readonly outbox: Pick<OutboxOptions, 'creditBytesMax' | 'heldBytesMax'>
  /** Returns a new number on each call. */
  readonly nextLife: () => number
  readonly onMalformed: ((error: Error) => void) | undefined
  /** Whether the network has taken the message out of its batch: see `MemoryNetwork.intercept`. */
  readonly intercepts: (from: ThreadAddress, envelope: Envelope) => boolean
  /** Sends a batch. */
  readonly dispatch: (from: ThreadAddress, to: ThreadAddress, cargo: Cargo, flush: number | undefined) => void
  /** The thread has closed its bus. */
  readonly release: (bus: MemoryBus) => void
}

/** A thread's connection to a `MemoryNetwork`, which creates it. */
export class MemoryBus implements Bus {
  readonly thread: ThreadAddress
  readonly #outbox: Outbox | undefined
  readonly #inbox: Inbox
  readonly #queued = new Map<ThreadAddress, Envelope[]>()
  readonly #end: MemoryEnd
  readonly #deliver: (envelope: Envelope) => void
  #receiver: Receiver | undefined
  #open = true
  /** Number of the current flush. */
  #flush: number | undefined = undefined
  /** Threads to which a full batch was sent before the flush. */
  readonly #split = new Set<ThreadAddress>()
  #messagesOut = 0
  #messagesIn = 0
  #batchesOut = 0
  #batchesIn = 0
  #bytesOut = 0
  #bytesIn = 0
  #refused = 0

  constructor(thread: ThreadAddress, end: MemoryEnd) {
    this.thread = thread
    this.#end = end
    // The actors' clock need not be the network's, so no `atMs` passes between them.
    this.#deliver = envelope =>
      this.#receiver?.deliver(envelope.ageMs === undefined ? envelope : dated(envelope, envelope.ageMs, undefined))
    if (end.encode) {
      const life = end.nextLife()
      const outbox: Outbox = new Outbox(
        thread,
        end.codec,
        (to, frame, messages) => {
          const bytes = Buffer.from(frame.view())
          outbox.recycle(frame)
          this.#bytesOut += bytes.length
          this.#leave(to, bytes, messages)
        },
        {
          ...end.outbox,
          life,
          // Each life has a clock of its own. As in a new process, that of a later one shows less.
          now: () => end.now() - life,
          refused: replyTo => {
            this.#refused++
            if (replyTo !== undefined) this.#receiver?.refused?.(replyTo)
          }
        }
      )
      this.#outbox = outbox
    }
    this.#inbox = new Inbox(thread, end.codec, end.onMalformed, false, this.#outbox?.ledger)
  }

  get connected(): boolean {
    return this.#open
  }

  get isShort(): boolean {
    return this.#outbox?.isShort === true
  }

  get listening(): boolean {
    return this.#open && this.#receiver !== undefined
  }

  listen(receiver: Receiver): void {
    if (this.#receiver !== undefined) throw new Error(`${this.thread} is already listening: a bus has one receiver`)
    this.#receiver = receiver
    if (receiver.refused === undefined) this.#outbox?.refuseAtOnce()
  }

  send(given: Envelope): boolean {
    const isPerishable = needsAge(given, this.#end.codec)
    const envelope = isPerishable ? { ...given, atMs: this.#end.now() } : given
    if (this.#open && this.#end.intercepts(this.thread, envelope)) return true
    const outbox = this.#outbox
    const taken =
      this.#open && (outbox?.add(isPerishable ? { ...given, atMs: outbox.ledger.now() } : given) ?? this.#queue(envelope))
    if (!taken) this.#refused++
    return taken
  }

  #queue(envelope: Envelope): boolean {
    const { address } = envelope.to
    const thread = address.slice(0, address.lastIndexOf('.')) as ThreadAddress
    let queue = this.#queued.get(thread)
    if (queue === undefined) {
      queue = []
      this.#queued.set(thread, queue)
    }
    if (queue.push(envelope) >= limits.batchMessagesMax) {
      this.#queued.delete(thread)
      this.#leave(thread, queue, queue.length)
    }
    return true
  }

  flush(number?: number): void {
    if (!this.#open) return
    this.#flush = number
    this.#outbox?.flush()
    const queued = [...this.#queued]
    this.#queued.clear()
    for (const [thread, envelopes] of queued) this.#leave(thread, envelopes, envelopes.length)
    this.#flush = undefined
  }

  #leave(to: ThreadAddress, cargo: Cargo, messages: number): void {
    this.#messagesOut += messages
    this.#batchesOut++
    const isSplit = messages > 0 && this.#split.delete(to)
    if (messages > 0 && this.#flush === undefined) this.#split.add(to)
    this.#end.dispatch(this.thread, to, cargo, isSplit ? undefined : this.#flush)
  }

  /** @internal Delivers a batch that has arrived. */
  take(cargo: Cargo): void {
    const receiver = this.#receiver
    if (receiver === undefined) return
    this.#batchesIn++
    if (Buffer.isBuffer(cargo)) {
      this.#bytesIn += cargo.length
      this.#inbox.open(cargo, this.#deliver)
      if (this.#open) this.#outbox?.settle()
    } else {
      this.#messagesIn += cargo.length
      const { codec, now } = this.#end
      for (const each of cargo) receiver.deliver(needsAge(each, codec) ? dated(each, now() - each.atMs!, undefined) : each)
    }
    receiver.delivered()
  }

  /** @internal Reports that nothing listens at that thread. */
  hint(thread: ThreadAddress, flush: number | undefined): void {
    if (this.#open) this.#receiver?.unreachable(thread, flush)
  }

  /** @internal Simulates the death of the thread: nothing goes in or out any more. */
  abandon(): void {
    this.#open = false
    this.#outbox?.drop()
    this.#queued.clear()
  }

  figures(): BusFigures {
    return {
      messagesOut: this.#messagesOut,
      messagesIn: this.#messagesIn + this.#inbox.messages,
      batchesOut: this.#batchesOut,
      batchesIn: this.#batchesIn,
      bytesOut: this.#bytesOut,
      bytesIn: this.#bytesIn,
      refused: this.#refused,
      malformed: this.#inbox.malformed
    }
  }

  async close(): Promise<void> {
    this.flush()
    this.#open = false
    this.#end.release(this)
  }
}
