import { assert } from '../../model/assertion.ts'
import { limits } from '../../model/limits.ts'
import { type Address, type Envelope, everyHost, hostOf, type Ref, type ThreadAddress } from '../bus.ts'
import { type Codec, needsAge, Writer } from '../codec.ts'
import { costOf, type CreditAccount, CreditLedger, creditMessageBytesMin, reserveNote, writeNote } from './credit.ts'
import { writeEnvelope } from '../encoding/envelope.ts'
import { flagsAt, hasNote, hasTimes, isAnswer, isAsking, isPiece, magic, senderBytes, version } from '../encoding/frame.ts'
import { pieceCountOf, writePiece } from '../encoding/pieces.ts'
import { SpareWriters } from '../encoding/spare-writers.ts'
import { isAddress } from '../subjects/subject.ts'
import { inexactShare } from './peer-clock.ts'

/** Stands for the time of a message or batch that is dated only as it leaves. */
const timeless = Number.POSITIVE_INFINITY

/** An encoded message that waits for credit. */
interface Held {
  readonly bytes: Buffer
  readonly replyTo: Ref | undefined
  readonly budgetMs: number
  /** When its budget began, or `timeless`. */
  readonly atMs: number
  /** When the message times out. */
  readonly untilMs: number
}

/** Messages to one thread that wait for credit, oldest first. */
export class HeldMessages {
  #items: Held[] = []
  #head = 0

  get length(): number {
    return this.#items.length - this.#head
  }

  /** @param budgetMs how long the sender waits for the message; 0: unspecified */
  push(bytes: Buffer, replyTo: Ref | undefined, budgetMs: number, nowMs: number, atMs = timeless): void {
    const waitMs = budgetMs > 0 ? Math.min(budgetMs, limits.creditWaitMsMax) : limits.creditWaitMsMax
    this.#items.push({ bytes, replyTo, budgetMs, atMs, untilMs: nowMs + waitMs })
  }

  /** The oldest message, which stays in the queue. */
  peek(): Held | undefined {
    return this.#items[this.#head]
  }

  /** Removes the oldest message. */
  shift(): Held | undefined {
    const item = this.#items[this.#head]
    if (item === undefined) return undefined
    this.#head++
    if (this.#head > 64 && this.#head * 2 > this.#items.length) {
      this.#items = this.#items.slice(this.#head)
      this.#head = 0
    }
    return item
  }

  /** Whether the oldest message has timed out. */
  isOver(nowMs: number): boolean {
    const item = this.#items[this.#head]
    return item !== undefined && item.untilMs <= nowMs
  }
}

/** Maximum number of cached threads and addresses. The caches are cleared above it, since clients come and go. */
const destinationsMax = 4096
const addressesMax = 65_536
/** Length prefix of each encoded message, see `envelope.ts`. */
const messageLengthBytes = 3

interface Destination {
  readonly thread: ThreadAddress
  /** Undefined for messages to every host. */
  readonly account: CreditAccount | undefined
  writer: Writer | undefined
  messages: number
  /** Credit cost of the data messages in the writer. */
  cost: number
  /** When the earliest budget of a perishable message in the writer began, or `timeless`. */
  atMs: number
  /** Data messages wait, or were refused, for lack of credit. */
  isShort: boolean
  held: HeldMessages | undefined
  /** Progress at which the receiver got stuck. Until it changes, no messages are queued for it. */
  stuckAt: number
  askedAtMs: number
  /** Requests for credit since the last acknowledgement, and the progress then: see `CreditAccount.progress`. */
  asks: number
  progress: number
}

/** Receives a full frame. Return the writer with `recycle` once its bytes are no longer needed. */
export type Emit = (to: ThreadAddress, frame: Writer, messages: number) => void

export interface OutboxOptions {
  /** Differs for each life of the thread, 32 bits. Default 0. */
  readonly life?: number
  /** Monotonic milliseconds, for the times of frames and the waits for credit. Default: time stands still. */
  readonly now?: () => number
  /** Default `limits.creditBytesMax`. */
  readonly creditBytesMax?: number
  /** Default `limits.creditHeldBytesMax`. */
  readonly heldBytesMax?: number
  /** A message that `add` accepted was refused later, and will not be sent. */
  readonly refused?: (replyTo: Ref | undefined) => void
  /** A message was refused because it exceeds `limits.wholeMessageBytesMax`. */
  readonly tooLarge?: (thread: ThreadAddress, bytes: number) => void
  /** A receiver is stuck: this many messages were refused, and further ones will be. Called once until it recovers. */
  readonly stalled?: (thread: ThreadAddress, messages: number) => void
}

/**
 * The outgoing batches of one thread, one for each receiving thread. Messages are encoded directly into them. Data messages are
 * sent while the bytes in flight to their receiver are below a limit, and are queued for a while above it: see
 * `limits.creditBytesMax`. Control messages are never queued.
 */
export class Outbox {
  /** Shared with the `Inbox` of the same thread: acknowledgements that arrive there release messages here. */
  readonly ledger: CreditLedger
  readonly #self: ThreadAddress
  readonly #codec: Codec
  readonly #emit: Emit
  readonly #options: OutboxOptions
  #creditBytesMax: number
  #heldBytesMax: number
  readonly #header: Buffer
  readonly #noteAt: number
  readonly #byAddress = new Map<Address, Destination>()
  readonly #byThread = new Map<ThreadAddress, Destination>()
  #waiting: Destination[] = []
  readonly #spare = new SpareWriters()
  readonly #scratch = new Writer()
  #short: Destination[] = []
  #heldBytes = 0
  #transfers: number

  constructor(self: ThreadAddress, codec: Codec, emit: Emit, options: OutboxOptions = {}) {
    this.#self = self
    this.#codec = codec
    this.#emit = emit
    this.#options = options
    this.#creditBytesMax = options.creditBytesMax ?? limits.creditBytesMax
    this.#heldBytesMax = options.heldBytesMax ?? limits.creditHeldBytesMax
    this.#transfers = options.life ?? 0
    this.ledger = new CreditLedger(options.life ?? 0, destinationsMax, this.#creditBytesMax / 4, options.now ?? (() => 0))
    const header = new Writer(256)
    header.u8(magic)
    header.u8(version)
    header.u8(hasNote | hasTimes)
    header.raw(senderBytes(self))
    this.#noteAt = reserveNote(header)
    this.#header = Buffer.from(header.view())
  }

  /** For senders that cannot handle a late refusal: adds the queue's size to the credit limit, and refuses any excess at once. */
  refuseAtOnce(): void {
    this.#creditBytesMax += this.#heldBytesMax
    this.#heldBytesMax = 0
  }

  /**
   * Encodes a message into its batch, and emits the batch once it is full. A message too large for a batch is sent at once, in
   * pieces.
   * @returns false if it exceeds `limits.wholeMessageBytesMax`, or has neither credit nor room in the queue
   * @throws if the message cannot be encoded or the address is invalid, which leaves the batch unchanged
   */
  add(envelope: Envelope): boolean {
    const destination = this.#byAddress.get(envelope.to.address) ?? this.#addAddress(envelope.to.address)
    const isData = envelope.lane === 'data'
    const atMs = envelope.atMs !== undefined && needsAge(envelope, this.#codec) ? envelope.atMs : timeless
    if (isData && (destination.held !== undefined || !this.#hasCredit(destination)))
      return this.#hold(destination, envelope, atMs)
    this.#date(destination, atMs, envelope.budgetMs)
    const writer = destination.writer ?? this.#begin(destination)
    const start = writer.position
    writeEnvelope(envelope, destination.thread.length, this.#self, this.#codec, writer)
    const size = writer.position - start
    if (size > limits.busMessageBytesMax) {
      const message = Buffer.from(writer.buffer.subarray(start, writer.position))
      writer.position = start
      if (!this.#isSendable(destination, size)) return false
      this.#sendInPieces(destination, message, atMs)
      return true
    }
    const cost = isData ? costOf(size) : 0
    if (writer.position < limits.batchBytesMax && destination.messages + 1 < limits.batchMessagesMax) {
      destination.messages++
      destination.cost += cost
      return true
    }
    if (destination.messages > 0 && writer.position > limits.busMessageBytesMax)
      this.#splitBefore(destination, writer, start, atMs)
    destination.messages++
    destination.cost += cost
    this.#sendBatch(destination)
    return true
  }

  /** Emits every batch that contains messages, in the order in which they were started. */
  flush(): void {
    if (this.#short.length > 0) this.#relieve()
    const waiting = this.#waiting
    for (let index = 0; index < waiting.length; index++) {
      const destination = waiting[index] as Destination
      if (destination.messages > 0) this.#sendBatch(destination)
      else this.#abandon(destination)
    }
    if (waiting.length > 0) this.#waiting = []
  }

  /** Call after a frame has arrived: sends due acknowledgements, and messages that have credit now. */
  settle(): void {
    for (const account of this.ledger.owing()) {
      // The acknowledgement may have been sent with a batch in the meantime.
      if (this.ledger.isOwed(account)) this.#sendNow(this.#byThread.get(account.thread) ?? this.#addThread(account.thread), false)
    }
    if (this.#short.length > 0) this.flush()
  }

  /** Asks a thread for its clock. @returns a function that tells whether it has answered */
  greet(thread: ThreadAddress): () => boolean {
    const destination = this.#byThread.get(thread) ?? this.#addThread(thread)
    if (destination.account !== undefined) destination.account.isGreeted = true
    this.#sendNow(destination, true)
    return () => destination.account?.isGreeted !== true
  }

  /** Whether `flush` has nothing to emit. */
  get empty(): boolean {
    for (const destination of this.#waiting) if (destination.messages > 0) return false
    return true
  }

  /** Whether messages wait, or were refused, for lack of credit: flush again in `limits.creditAskMs`. */
  get isShort(): boolean {
    return this.#short.length > 0
  }

  /** Credit cost of the messages that wait for credit. Small messages count for more than their size. */
  get heldBytes(): number {
    return this.#heldBytes
  }

  /** Drops all batches, and refuses messages that wait for credit. @returns the number of messages dropped from batches */
  drop(): number {
    let dropped = 0
    for (const destination of this.#waiting) {
      dropped += destination.messages
      destination.messages = 0
      destination.cost = 0
      this.#abandon(destination)
    }
    this.#waiting.length = 0
    for (const destination of this.#short) this.#refuseHeld(destination)
    return dropped
  }

  /** Takes back a writer that was emitted. */
  recycle(writer: Writer): void {
    this.#spare.give(writer)
  }

  /** A frame has one time for all its messages. One that would lose much of its budget by that begins a new batch. */
  #date(destination: Destination, atMs: number, budgetMs: number): void {
    if (atMs === timeless) return
    if (destination.messages > 0 && atMs - destination.atMs > budgetMs * inexactShare) this.#sendBatch(destination)
    destination.atMs = destination.messages > 0 ? Math.min(destination.atMs, atMs) : atMs
  }

  #begin(destination: Destination): Writer {
    const writer = this.#spare.take()
    writer.raw(this.#header)
    destination.writer = writer
    this.#waiting.push(destination)
    return writer
  }

  /** Discards a batch without messages. It would never be flushed once it is off `#waiting`. */
  #abandon(destination: Destination): void {
    assert(destination.cost === 0, 'a batch without messages uses no credit')
    if (destination.writer !== undefined) this.recycle(destination.writer)
    destination.writer = undefined
    destination.atMs = timeless
  }

  #isSendable({ thread }: Destination, bytes: number): boolean {
    if (bytes <= limits.wholeMessageBytesMax) return true
    this.#options.tooLarge?.(thread, bytes)
    return false
  }

  /** @param message includes its length prefix, which pieces do not need */
  #sendInPieces(destination: Destination, message: Buffer, atMs: number): void {
    if (destination.messages > 0) this.#sendBatch(destination)
    const body = message.subarray(messageLengthBytes)
    this.#transfers = (this.#transfers + 1) >>> 0
    const count = pieceCountOf(body.length)
    for (let index = 0; index < count; index++) {
      const writer = destination.writer ?? this.#begin(destination)
      writer.buffer[flagsAt]! |= isPiece
      destination.atMs = atMs
      writePiece(writer, body, this.#transfers, index)
      destination.cost = costOf(writer.position)
      destination.messages = index === count - 1 ? 1 : 0
      this.#sendBatch(destination)
    }
  }

  #sendBatch(destination: Destination): void {
    const { writer, messages, account, cost, atMs } = destination
    destination.writer = undefined
    destination.atMs = timeless
    destination.messages = 0
    destination.cost = 0
    assert(writer !== undefined, 'credit is charged only for a batch that was begun')
    if (account !== undefined) {
      account.sent = (account.sent + cost) >>> 0
      account.acknowledged = account.seen
      writer.buffer[flagsAt]! |= (account.isAsked ? isAnswer : 0) | (account.asks ? isAsking : 0)
      account.isAsked = account.asks = false
    }
    writeNote(writer.buffer, this.#noteAt, account, atMs === timeless ? this.#now() : atMs)
    this.#emit(destination.thread, writer, messages)
  }

  /** Sends the current batch, or a frame without messages if there is none. */
  #sendNow(destination: Destination, asks: boolean): void {
    const isBegun = destination.writer !== undefined
    const writer = destination.writer ?? this.#begin(destination)
    if (!isBegun) this.#waiting.pop()
    if (asks) writer.buffer[flagsAt]! |= isAsking
    this.#sendBatch(destination)
  }

  #hasCredit({ account, cost }: Destination): boolean {
    return account === undefined || !account.isMutual || account.inFlight + cost < this.#creditBytesMax
  }

  /** Handles a message without credit: it is queued or refused. */
  #hold(destination: Destination, envelope: Envelope, atMs: number): boolean {
    const { account } = destination
    this.#markShort(destination)
    if (account === undefined || destination.stuckAt === account.progress || this.#heldBytes >= this.#heldBytesMax) return false
    const scratch = this.#scratch
    scratch.clear()
    writeEnvelope(envelope, destination.thread.length, this.#self, this.#codec, scratch)
    if (!this.#isSendable(destination, scratch.position)) return false
    const nowMs = this.#now()
    destination.held ??= new HeldMessages()
    destination.held.push(Buffer.from(scratch.view()), envelope.message.replyTo, envelope.budgetMs, nowMs, atMs)
    this.#heldBytes += costOf(scratch.position)
    return true
  }

  #markShort(destination: Destination): void {
    if (destination.isShort) return
    destination.isShort = true
    this.#short.push(destination)
  }

  /** Sends the messages that have credit now, and asks for more credit if there is not enough. */
  #relieve(): void {
    const nowMs = this.#now()
    const short = this.#short
    this.#short = []
    for (const destination of short) {
      destination.isShort = false
      const progress = destination.account?.progress ?? 0
      if (progress !== destination.progress) destination.asks = 0
      destination.progress = progress
      this.#release(destination, nowMs)
      if (destination.held !== undefined) this.#markShort(destination)
      if (this.#hasCredit(destination) || nowMs < destination.askedAtMs + limits.creditAskMs) continue
      destination.askedAtMs = nowMs
      destination.asks++
      this.#sendNow(destination, true)
    }
  }

  #release(destination: Destination, nowMs: number): void {
    const { held, account } = destination
    if (held === undefined) return
    assert(account !== undefined, 'messages to every host never wait for credit')
    for (let next = held.peek(); next !== undefined; next = held.peek()) {
      if (held.isOver(nowMs)) {
        this.#options.refused?.(this.#unhold(held))
        continue
      }
      if (!this.#hasCredit(destination)) break
      this.#unhold(held)
      this.#append(destination, next)
    }
    if (held.length === 0) {
      destination.held = undefined
    } else if (destination.asks > limits.creditAsksMax) {
      // Counts requests instead of time: if this thread was blocked, it has not read the answers yet.
      destination.stuckAt = account.progress
      const messages = this.#refuseHeld(destination)
      this.#options.stalled?.(destination.thread, messages)
    }
  }

  #refuseHeld(destination: Destination): number {
    const { held } = destination
    if (held === undefined) return 0
    const { length } = held
    // The callback may send again.
    destination.held = undefined
    while (held.length > 0) this.#options.refused?.(this.#unhold(held))
    return length
  }

  #unhold(held: HeldMessages): Ref | undefined {
    const item = held.shift()
    assert(item !== undefined, 'only a message that waits for credit is released')
    this.#heldBytes -= costOf(item.bytes.length)
    assert(this.#heldBytes >= held.length * creditMessageBytesMin, 'the held bytes include every message that waits for credit')
    return item.replyTo
  }

  #append(destination: Destination, { bytes: message, atMs, budgetMs }: Held): void {
    if (message.length > limits.busMessageBytesMax) return this.#sendInPieces(destination, message, atMs)
    if (destination.messages > 0 && (destination.writer?.position ?? 0) + message.length > limits.batchBytesMax) {
      this.#sendBatch(destination)
    }
    this.#date(destination, atMs, budgetMs)
    const writer = destination.writer ?? this.#begin(destination)
    writer.raw(message)
    destination.messages++
    destination.cost += costOf(message.length)
    if (writer.position >= limits.batchBytesMax || destination.messages >= limits.batchMessagesMax) this.#sendBatch(destination)
  }

  /** The last message does not fit in the frame: sends those before it, and starts a new batch with it. */
  #splitBefore(destination: Destination, writer: Writer, start: number, atMs: number): void {
    const last = Buffer.from(writer.buffer.subarray(start, writer.position))
    writer.position = start
    this.#sendBatch(destination)
    this.#begin(destination).raw(last)
    destination.atMs = atMs
  }

  #addAddress(address: Address): Destination {
    if (!isAddress(address)) throw new RangeError(`${JSON.stringify(address)} is not an address: use host.thread.actor`)
    if (this.#byAddress.size >= addressesMax || this.#byThread.size >= destinationsMax) this.#clearCaches()
    const thread = address.slice(0, address.lastIndexOf('.')) as ThreadAddress
    const destination = this.#byThread.get(thread) ?? this.#addThread(thread)
    this.#byAddress.set(address, destination)
    return destination
  }

  #addThread(thread: ThreadAddress): Destination {
    const destination: Destination = {
      thread,
      account: hostOf(thread) === everyHost ? undefined : this.ledger.open(thread),
      writer: undefined,
      messages: 0,
      cost: 0,
      atMs: timeless,
      isShort: false,
      held: undefined,
      stuckAt: -1,
      askedAtMs: Number.NEGATIVE_INFINITY,
      asks: 0,
      progress: 0
    }
    this.#byThread.set(thread, destination)
    return destination
  }

  #clearCaches(): void {
    this.flush()
    for (const destination of this.#short) this.#refuseHeld(destination)
    this.#short = []
    this.#byAddress.clear()
    this.#byThread.clear()
    this.ledger.clear()
  }

  #now(): number {
    return this.ledger.now()
  }
}
