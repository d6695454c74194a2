import { randomBytes } from 'node:crypto'
import type { Msg, Subscription } from 'nats'
import { clearInterval, realWallMs, setInterval } from '../../bus/real-time.ts'
import { eventCountsSubject, eventSubscriptions } from '../../bus/subjects/subject.ts'
import { textOfBytes } from '../json-value.ts'
import { type Counted, EventLedger } from './event-ledger.ts'
import { EventQueue } from './event-queue.ts'
import type { ServerConnection } from './server-connection.ts'
import type { Interruption } from './standing-connection.ts'
import { callBack, eventOf, type GapReason, type NumberedEvent, type StoreEvent, type WatchOptions } from './watch.ts'

/** Interval at which the server and the publishers of events are probed while there are watches, in milliseconds. */
const tickMs = 1_000
/** Most buckets in one request to the publishers. */
const bucketsAskedMax = 64
/** Most unnumbered events, published by earlier releases, that a watch remembers to detect duplicates. */
const unnumberedMax = 10_000

interface Watch {
  readonly bucket: string
  readonly queue: EventQueue<StoreEvent>
  readonly options: WatchOptions
  readonly ledger: EventLedger
  readonly subscriptions: Map<ServerConnection, readonly Subscription[]>
  /** Events without numbers, identified by a value that is unique to the write. */
  readonly unnumbered: Set<string>
  /** Wall-clock time since which events have been received; undefined if none are received yet. */
  readyMs: number | undefined
}

export interface WatchesOptions {
  readonly cluster: string
  readonly inboxPrefix: string
  /** The current connection, and whether messages may be missing on it. */
  readonly place: () => { readonly current: ServerConnection | undefined; readonly isInterrupted: boolean }
  /** Error that ends a loop whose subscription failed. */
  readonly errorOf: (error: Error, subject: string) => Error
}

/** A publisher's report about its events: see `api/nats/event-publisher.ts`. */
interface EventCounts extends Omit<Counted, 'count'> {
  readonly buckets: Readonly<Record<string, number>>
}

/** The watches of one client. It keeps them subscribed on each connection, and detects missed events. */
export class Watches {
  readonly #options: WatchesOptions
  readonly #watches = new Set<Watch>()
  /** Open connections. There are two while the client moves to another server. */
  readonly #connections = new Set<ServerConnection>()
  /** Subject for the replies of publishers. An additional token distinguishes requests. */
  readonly #inbox: string
  readonly #subscribedToReplies = new WeakSet<ServerConnection>()
  #timer: NodeJS.Timeout | undefined = undefined

  constructor(options: WatchesOptions) {
    this.#options = options
    this.#inbox = `${options.inboxPrefix}.${randomBytes(16).toString('hex')}`
  }

  /** Events of a bucket, until the queue ends. */
  add(bucket: string, eventsMax: number, options: WatchOptions): EventQueue<StoreEvent> {
    const watch: Watch = {
      bucket,
      options,
      ledger: new EventLedger(realWallMs()),
      subscriptions: new Map(),
      unnumbered: new Set(),
      readyMs: undefined,
      queue: new EventQueue(eventsMax, () => this.#remove(watch))
    }
    this.#watches.add(watch)
    this.#timer ??= setInterval(() => this.#tick(), tickMs).unref()
    for (const connection of this.#connections) if (connection.isOpen) this.#listen([watch], connection)
    return watch.queue
  }

  /** There is a new connection, possibly in addition to another one. */
  opened(connection: ServerConnection): void {
    this.#connections.add(connection)
    void connection.ended.then(() => {
      this.#connections.delete(connection)
      for (const { subscriptions } of this.#watches) subscriptions.delete(connection)
    })
    this.#listen([...this.#watches], connection)
  }

  /** Events are received again. */
  resumed({ fromMs, why }: Interruption): void {
    const nowMs = realWallMs()
    for (const watch of [...this.#watches]) {
      watch.ledger.restart(nowMs)
      reportGap(watch, fromMs, nowMs, why, [])
    }
    this.#askCounts()
  }

  /** @param error thrown by each loop */
  end(error?: Error): void {
    for (const { queue } of [...this.#watches]) queue.end(error)
  }

  #remove(watch: Watch): void {
    this.#watches.delete(watch)
    for (const subscriptions of watch.subscriptions.values()) for (const each of subscriptions) each.unsubscribe()
    if (this.#watches.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  #listen(watches: readonly Watch[], connection: ServerConnection): void {
    if (watches.length === 0) return
    // A publisher announces its end only once, possibly before this connection has asked it.
    this.#subscribeToReplies(connection)
    for (const watch of watches) {
      const subjects = eventSubscriptions(this.#options.cluster, watch.bucket)
      watch.subscriptions.set(
        connection,
        subjects.map(subject =>
          connection.subscribe(subject, (error, message) => {
            if (error !== null) return watch.queue.end(this.#options.errorOf(error, subject))
            const numbered = eventOf(message.data)
            if (numbered !== undefined && isNew(watch, numbered)) watch.queue.push(numbered.event)
          })
        )
      )
    }
    connection.flush().then(
      () => {
        for (const watch of watches) if (watch.readyMs === undefined && this.#watches.has(watch)) begin(watch)
        this.#askCounts()
      },
      () => {
        // The next connection subscribes again.
      }
    )
  }

  #tick(): void {
    const { current, isInterrupted } = this.#options.place()
    // A silent server says nothing about the publishers.
    const answers = current?.look() === true
    if (!answers || isInterrupted) return
    const nowMs = realWallMs()
    for (const watch of [...this.#watches]) {
      const missing = watch.ledger.tick(nowMs)
      if (missing !== undefined) reportGap(watch, missing.fromMs, nowMs, missing.why, missing.hosts)
    }
    this.#askCounts()
  }

  /** Asks only if a program wants to know about gaps, because replies cost each data thread some time. */
  #askCounts(): void {
    const { current } = this.#options.place()
    const buckets = new Set([...this.#watches].flatMap(({ bucket, options }) => (options.onGap === undefined ? [] : [bucket])))
    if (current === undefined || !current.isOpen || buckets.size === 0) return
    this.#subscribeToReplies(current)
    const names = [...buckets]
    for (let at = 0; at < names.length; at += bucketsAskedMax) {
      const question = Buffer.from(JSON.stringify({ buckets: names.slice(at, at + bucketsAskedMax) }))
      current.publish(eventCountsSubject, question, `${this.#inbox}.${at}`)
    }
  }

  #subscribeToReplies(connection: ServerConnection): void {
    if (this.#subscribedToReplies.has(connection)) return
    this.#subscribedToReplies.add(connection)
    connection.subscribe(`${this.#inbox}.*`, (error, message) => {
      if (error === null) this.#counted(message)
    })
  }

  #counted({ data }: Msg): void {
    const counts = countsOf(data)
    if (counts === undefined) return
    for (const { bucket, ledger } of this.#watches) ledger.counted({ ...counts, count: counts.buckets[bucket] })
  }
}

function begin(watch: Watch): void {
  watch.readyMs = realWallMs()
  const { onReady } = watch.options
  if (onReady !== undefined) callBack(onReady)
}

function isNew({ ledger, unnumbered }: Watch, { event, publisher, number }: NumberedEvent): boolean {
  if (publisher !== '') return ledger.take(publisher, number)
  // A context includes the dot of the write, so it is unique.
  const write = `${event.context} ${String(event.key)}`
  if (unnumbered.has(write)) return false
  const [first] = unnumbered
  if (unnumbered.size >= unnumberedMax && first !== undefined) unnumbered.delete(first)
  unnumbered.add(write)
  return true
}

function reportGap(
  { bucket, options, readyMs }: Watch,
  fromMs: number,
  toMs: number,
  why: GapReason,
  hosts: readonly string[]
): void {
  const { onGap } = options
  if (readyMs === undefined || onGap === undefined) return
  const from = new Date(Math.min(Math.max(fromMs, readyMs), toMs))
  callBack(() => onGap({ bucket, from, to: new Date(toMs), why, hosts }))
}

/** @returns undefined for anything else, such as an error or a notice that nothing listens */
function countsOf(data: Uint8Array): EventCounts | undefined {
  if (data.length === 0) return undefined
  try {
    const parsed = JSON.parse(textOfBytes(data)) as Readonly<Record<string, unknown>>
    const { publisher, host, interruptions, interrupted_ms_ago: interruptedMsAgo, buckets, ended } = parsed
    if (typeof publisher !== 'string' || typeof host !== 'string' || typeof buckets !== 'object' || buckets === null)
      return undefined
    return {
      publisher,
      host,
      interruptions: Number(interruptions ?? 0),
      interruptedMs: typeof interruptedMsAgo === 'number' ? realWallMs() - interruptedMsAgo : undefined,
      // Without a prototype, since `constructor` is a valid name for a bucket.
      buckets: Object.setPrototypeOf(buckets, null) as Readonly<Record<string, number>>,
      hasEnded: ended === true
    }
  } catch {
    return undefined
  }
}
