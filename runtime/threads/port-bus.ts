import { randomUUID } from 'node:crypto'
import { MessageChannel, type MessagePort } from 'node:worker_threads'
import type { Address, Bus, BusFigures, Envelope, Message, Receiver, ThreadAddress } from '../../bus/bus.ts'
import { threadOf } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'

/** Data is refused once this many messages to one thread are unconfirmed. Ports lose nothing, so counting is sufficient. */
export const portUnconfirmedMax = 65_536
/** The same limit for control messages. The difference equals the size of the receiver's control queue. */
const portControlMax = portUnconfirmedMax + limits.mailboxControlMax

/** The receiver confirms after this many messages, or after a larger batch. */
const confirmEvery = 4_096

/** Fields of an envelope in the flat array that is sent: address, correlation, incarnation, lane, budget, trace, message. */
const fieldsPerMessage = 7

type Introduction =
  /**
   * `seen`: number of introductions to that thread that the sender has received. One more may be in flight.
   */
  | { readonly kind: 'connect'; readonly to: ThreadAddress; readonly seen: number }
  | { readonly kind: 'peer'; readonly thread: ThreadAddress; readonly port: MessagePort }
  | { readonly kind: 'unknown'; readonly thread: ThreadAddress }

interface Attached {
  readonly port: MessagePort
  /** How often the thread was introduced to each other one. */
  readonly introduced: Map<ThreadAddress, number>
}

/**
 * Connects the threads of one process with each other. It runs on the main thread; once two threads are connected, their messages
 * bypass it.
 */
export class PortExchange {
  /** Tells this group of threads from any other, in this process or a later one. */
  readonly id: string = randomUUID()
  readonly #threads = new Map<ThreadAddress, Attached>()

  /**
   * @returns the thread's end of the connection, to be transferred to the thread for its `PortBus`. A new life of a thread
   * replaces the previous one
   */
  attach(thread: ThreadAddress): MessagePort {
    const { port1, port2 } = new MessageChannel()
    this.adopt(thread, port1)
    return port2
  }

  /** As `attach`, for a thread that has made the channel itself. @internal */
  adopt(thread: ThreadAddress, port: MessagePort): void {
    this.detach(thread)
    const attached: Attached = { port, introduced: new Map() }
    port.on('message', (message: Introduction) => {
      if (message.kind === 'connect') this.#connect(thread, attached, message.to, message.seen)
    })
    port.once('close', () => {
      if (this.#threads.get(thread) === attached) this.#threads.delete(thread)
    })
    // This port alone must not keep the process alive.
    port.unref()
    this.#threads.set(thread, attached)
  }

  detach(thread: ThreadAddress): void {
    this.#threads.get(thread)?.port.close()
    this.#threads.delete(thread)
  }

  close(): void {
    for (const thread of [...this.#threads.keys()]) this.detach(thread)
  }

  #connect(from: ThreadAddress, asking: Attached, to: ThreadAddress, seen: number): void {
    const other = this.#threads.get(to)
    if (other === undefined) {
      asking.port.postMessage({ kind: 'unknown', thread: to } satisfies Introduction)
      return
    }
    // Both threads asked at the same time. One introduction is enough, and a second one could reorder messages.
    if (seen < (asking.introduced.get(to) ?? 0)) return
    const { port1, port2 } = new MessageChannel()
    asking.introduced.set(to, (asking.introduced.get(to) ?? 0) + 1)
    other.introduced.set(from, (other.introduced.get(from) ?? 0) + 1)
    asking.port.postMessage({ kind: 'peer', thread: to, port: port1 } satisfies Introduction, [port1])
    other.port.postMessage({ kind: 'peer', thread: from, port: port2 } satisfies Introduction, [port2])
  }
}

/** Another thread, as seen from this one. */
class Peer {
  readonly thread: ThreadAddress
  port: MessagePort | undefined = undefined
  waiting: unknown[] = []
  unconfirmed = 0
  received = 0
  constructor(thread: ThreadAddress) {
    this.thread = thread
  }
}

/**
 * The bus between threads of one process. It sends structured clones over ports, one batch for each receiver and turn. A message is
 * cloned only with its batch, so it must not change after `send`. Applications get `CopyingPortBus`, which allows that.
 */
export class PortBus implements Bus {
  readonly thread: ThreadAddress
  readonly #exchange: MessagePort
  readonly #onUncopied: ((kind: string) => void) | undefined
  readonly #peers = new Map<ThreadAddress, Peer>()
  readonly #introductions = new Map<ThreadAddress, number>()
  /** Peers with queued messages. */
  #dirty: Peer[] = []
  #receiver: Receiver | undefined = undefined
  #closed = false
  readonly #figures = {
    messagesOut: 0,
    messagesIn: 0,
    batchesOut: 0,
    batchesIn: 0,
    bytesOut: 0,
    bytesIn: 0,
    refused: 0,
    malformed: 0
  }

  /**
   * @param exchange the result of `PortExchange.attach` for this thread. If it does not keep the thread alive, later ports do not
   * @param onUncopied called for each message that is dropped because it is not a plain value
   */
  constructor(thread: ThreadAddress, exchange: MessagePort, onUncopied?: (kind: string) => void) {
    this.#onUncopied = onUncopied
    this.thread = thread
    this.#exchange = exchange
  }

  get connected(): boolean {
    return !this.#closed
  }

  listen(receiver: Receiver): void {
    if (this.#receiver !== undefined) throw new Error(`the bus of ${this.thread} already has a receiver`)
    this.#receiver = receiver
    this.#exchange.on('message', (message: Introduction) => {
      if (message.kind === 'peer') this.#introduce(message.thread, message.port)
      else if (message.kind === 'unknown') this.#lost(message.thread)
    })
  }

  send(envelope: Envelope): boolean {
    const { to, lane, budgetMs, traceparent, message } = envelope
    const thread = threadOf(to.address)
    let peer = this.#peers.get(thread)
    if (peer === undefined) {
      if (this.#closed) return this.#refuse()
      peer = new Peer(thread)
      this.#peers.set(thread, peer)
      this.#exchange.postMessage({
        kind: 'connect',
        to: thread,
        seen: this.#introductions.get(thread) ?? 0
      } satisfies Introduction)
    }
    const isControl = lane === 'control'
    if (this.#closed || peer.unconfirmed >= (isControl ? portControlMax : portUnconfirmedMax)) return this.#refuse()
    if (peer.waiting.length === 0) this.#dirty.push(peer)
    peer.waiting.push(to.address, to.correlation, to.incarnation, isControl, budgetMs, traceparent, message)
    peer.unconfirmed += 1
    this.#figures.messagesOut += 1
    return true
  }

  flush(): void {
    const dirty = this.#dirty
    if (dirty.length === 0) return
    this.#dirty = []
    for (const peer of dirty) {
      if (peer.port === undefined || peer.waiting.length === 0) continue
      const batch = peer.waiting
      peer.waiting = []
      this.#post(peer, batch)
    }
  }

  figures(): BusFigures {
    return { ...this.#figures }
  }

  close(): Promise<void> {
    this.flush()
    this.#closed = true
    for (const peer of this.#peers.values()) peer.port?.close()
    this.#peers.clear()
    this.#exchange.close()
    return Promise.resolve()
  }

  /** Reports a message that is dropped because it cannot be cloned. */
  protected uncopied({ kind }: Message): void {
    this.#figures.malformed += 1
    this.#onUncopied?.(kind)
  }

  #refuse(): false {
    this.#figures.refused += 1
    return false
  }

  #introduce(thread: ThreadAddress, port: MessagePort): void {
    if (this.#closed) {
      port.close()
      return
    }
    this.#introductions.set(thread, (this.#introductions.get(thread) ?? 0) + 1)
    let peer = this.#peers.get(thread)
    if (peer === undefined || peer.port !== undefined) {
      // The thread has restarted. Messages still queued for its previous life go to the new one.
      const before = peer
      peer = new Peer(thread)
      if (before !== undefined) {
        peer.waiting = before.waiting
        peer.unconfirmed = before.waiting.length / fieldsPerMessage
        before.waiting = []
      }
      this.#peers.set(thread, peer)
    }
    const known = peer
    known.port = port
    port.on('message', (batch: readonly unknown[] | number) => this.#onMessage(known, port, batch))
    // The types of Node 20 lack this method.
    if (!(this.#exchange as MessagePort & { hasRef(): boolean }).hasRef()) port.unref()
    port.once('close', () => {
      if (this.#peers.get(thread)?.port === port) this.#lost(thread)
    })
    if (known.waiting.length > 0) {
      const batch = known.waiting
      known.waiting = []
      this.#post(known, batch)
    }
  }

  #lost(thread: ThreadAddress): void {
    const peer = this.#peers.get(thread)
    if (peer === undefined || this.#closed) return
    this.#peers.delete(thread)
    if (peer.waiting.length > 0) this.#receiver?.lost?.('unreachable', thread)
    peer.waiting = []
    this.#receiver?.unreachable(thread)
    this.#receiver?.delivered()
  }

  #post(peer: Peer, batch: unknown[]): void {
    this.#figures.batchesOut += 1
    try {
      peer.port?.postMessage(batch)
    } catch {
      // One of the messages cannot be cloned. Sends them one by one, so that the others arrive.
      for (let i = 0; i < batch.length; i += fieldsPerMessage) {
        try {
          peer.port?.postMessage(batch.slice(i, i + fieldsPerMessage))
        } catch {
          peer.unconfirmed -= 1
          this.uncopied(batch[i + fieldsPerMessage - 1] as Message)
        }
      }
    }
  }

  #onMessage(peer: Peer, port: MessagePort, batch: readonly unknown[] | number): void {
    if (typeof batch === 'number') {
      peer.unconfirmed -= batch
      return
    }
    const receiver = this.#receiver!
    this.#figures.batchesIn += 1
    this.#figures.messagesIn += batch.length / fieldsPerMessage
    for (let i = 0; i < batch.length; i += fieldsPerMessage) {
      receiver.deliver({
        to: { address: batch[i] as Address, correlation: batch[i + 1] as number, incarnation: batch[i + 2] as number },
        lane: batch[i + 3] === true ? 'control' : 'data',
        budgetMs: batch[i + 4] as number,
        traceparent: batch[i + 5] as string | undefined,
        message: batch[i + 6] as Message
      })
    }
    peer.received += batch.length / fieldsPerMessage
    if (peer.received >= confirmEvery) {
      port.postMessage(peer.received)
      peer.received = 0
    }
    receiver.delivered()
  }
}
