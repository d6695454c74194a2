import { randomBytes } from 'node:crypto'
import type { Msg, Subscription } from 'nats'
import { clearInterval, queueMicrotask, realWallMs, setInterval } from '../../../bus/real-time.ts'
import { eventCountsSubject, eventSubscriptions, releaseSubject } from '../../../bus/subjects/subject.ts'
import { textOfBytes } from '../../json-value.ts'
import { type Counted, EventLedger } from './event-ledger.ts'
import { EventQueue } from './event-queue.ts'
import type { ServerConnection } from '../connection/server-connection.ts'
import type { Interruption } from '../connection/standing-connection.ts'
import {
  callBack,
  eventOf,
  type GapReason,
  type NumberedEvent,
  type StoreEvent,
  type WatchOptions,
  type WatchTerms
} from './watch.ts'

/** Interval at which the server and the publishers of events are probed while there are watches, in milliseconds. */
const tickMs = 1_000
/** Most buckets in one request to the publishers. */
const bucketsAskedMax = 64
/** Most unnumbered events, published by earlier releases, that a stream remembers to detect duplicates. */
const unnumberedMax = 10_000

interface Watch {
  readonly stream: Stream
  readonly queue: EventQueue<StoreEvent>
  readonly options: WatchOptions
  /** Wall-clock time since which events have been received; undefined if none are received yet. */
  readyMs: number | undefined
}

/**
 * The events of one bucket, which are received and checked once for all its watches. Watches with `onGap` share another stream
 * than those without, since a ledger can tell gaps only if the publishers were asked from its start.
 */
interface Stream {
  readonly bucket: string
  /** If set, the stream has only the events of this lock, and its ledger stays empty. */
  readonly lock: string | undefined
  readonly tellsGaps: boolean
  /** Never empty. */
  readonly watches: Set<Watch>
  readonly ledger: EventLedger
  readonly subscriptions: Map<ServerConnection, readonly Subscription[]>
  /** Events without numbers, identified by a value that is unique to the write. */
  readonly unnumbered: Set<string>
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
  /** By `streamIdOf`. */
  readonly #streams = new Map<string, Stream>()
  /** Watches that were added in this turn. They share one round trip to the server. */
  readonly #added: Watch[] = []
  /** The streams in the last request with each reply subject. */
  readonly #asked = new Map<string, readonly Stream[]>()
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
  add(bucket: string, eventsMax: number, options: WatchTerms): EventQueue<StoreEvent> {
    const { lock } = options
    const tellsGaps = options.onGap !== undefined && lock === undefined
    const stream = this.#streams.get(streamIdOf(bucket, tellsGaps, lock)) ?? this.#open(bucket, tellsGaps, lock)
    const watch: Watch = { stream, options, readyMs: undefined, queue: new EventQueue(eventsMax, () => this.#remove(watch)) }
    stream.watches.add(watch)
    if (this.#added.push(watch) === 1) queueMicrotask(() => this.#beginAdded())
    return watch.queue
  }

  /** There is a new connection, possibly in addition to another one. */
  opened(connection: ServerConnection): void {
    this.#connections.add(connection)
    void connection.ended.then(() => {
      this.#connections.delete(connection)
      for (const { subscriptions } of this.#streams.values()) subscriptions.delete(connection)
    })
    if (this.#streams.size === 0) return
    for (const stream of this.#streams.values()) this.#subscribe(stream, connection)
    const watches = this.#watches()
    afterFlush(connection, () => {
      for (const watch of watches) begin(watch)
      this.#askCounts(this.#streams.values(), 'all')
    })
  }

  /** Events are received again. */
  resumed({ fromMs, why }: Interruption): void {
    const nowMs = realWallMs()
    for (const stream of [...this.#streams.values()]) {
      stream.ledger.restart(nowMs)
      reportGap(stream, fromMs, nowMs, why, [])
    }
    this.#askCounts(this.#streams.values(), 'all')
  }

  /** @param error thrown by each loop */
  end(error?: Error): void {
    for (const { queue } of this.#watches()) queue.end(error)
  }

  #watches(): Watch[] {
    return [...this.#streams.values()].flatMap(({ watches }) => [...watches])
  }

  #open(bucket: string, tellsGaps: boolean, lock: string | undefined): Stream {
    const ledger = new EventLedger(realWallMs())
    const stream: Stream = {
      bucket,
      lock,
      tellsGaps,
      ledger,
      watches: new Set(),
      subscriptions: new Map(),
      unnumbered: new Set()
    }
    this.#streams.set(streamIdOf(bucket, tellsGaps, lock), stream)
    this.#timer ??= setInterval(() => this.#tick(), tickMs).unref()
    for (const connection of this.#connections) if (connection.isOpen) this.#subscribe(stream, connection)
    return stream
  }

  #remove(watch: Watch): void {
    const { bucket, lock, tellsGaps, watches, subscriptions } = watch.stream
    watches.delete(watch)
    if (watches.size > 0) return
    this.#streams.delete(streamIdOf(bucket, tellsGaps, lock))
    for (const ofConnection of subscriptions.values()) for (const each of ofConnection) each.unsubscribe()
    if (this.#streams.size > 0) return
    this.#asked.clear()
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  #subscribe(stream: Stream, connection: ServerConnection): void {
    // A publisher announces its end only once, possibly before this connection has asked it.
    this.#subscribeToReplies(connection)
    const { cluster } = this.#options
    const subjects =
      stream.lock === undefined ? eventSubscriptions(cluster, stream.bucket) : [releaseSubject(cluster, stream.lock)]
    const subscriptions = subjects.map(subject =>
      connection.subscribe(subject, (error, message) => {
        if (error !== null) {
          for (const { queue } of stream.watches) queue.end(this.#options.errorOf(error, subject))
          return
        }
        const numbered = eventOf(message.data)
        if (numbered !== undefined && isNew(stream, numbered)) for (const { queue } of stream.watches) queue.push(numbered.event)
      })
    )
    stream.subscriptions.set(connection, subscriptions)
  }

  /** Touches only the new watches, so that a start costs the same however many watches there are. */
  #beginAdded(): void {
    const added = this.#added.splice(0)
    const streams = new Set(added.map(({ stream }) => stream))
    for (const connection of this.#connections) {
      if (!connection.isOpen) continue
      afterFlush(connection, () => {
        for (const watch of added) begin(watch)
        this.#askCounts(streams, 'new')
      })
    }
  }

  #tick(): void {
    const { current, isInterrupted } = this.#options.place()
    // A silent server says nothing about the publishers.
    const answers = current?.look() === true
    if (!answers || isInterrupted) return
    const nowMs = realWallMs()
    for (const stream of [...this.#streams.values()]) {
      const missing = stream.ledger.tick(nowMs)
      if (missing !== undefined) reportGap(stream, missing.fromMs, nowMs, missing.why, missing.hosts)
    }
    this.#askCounts(this.#streams.values(), 'all')
  }

  /**
   * Asks only if a program wants to know about gaps, because replies cost each data thread some time.
   * @param round part of the reply subjects, for each of which a publisher remembers only the last request
   */
  #askCounts(streams: Iterable<Stream>, round: 'all' | 'new'): void {
    const { current } = this.#options.place()
    const wanted = [...streams].filter(({ tellsGaps, watches }) => tellsGaps && watches.size > 0)
    if (current === undefined || !current.isOpen || wanted.length === 0) return
    this.#subscribeToReplies(current)
    for (let at = 0; at < wanted.length; at += bucketsAskedMax) {
      const some = wanted.slice(at, at + bucketsAskedMax)
      const reply = `${this.#inbox}.${round}-${at}`
      this.#asked.set(reply, some)
      current.publish(eventCountsSubject, Buffer.from(JSON.stringify({ buckets: some.map(({ bucket }) => bucket) })), reply)
    }
  }

  #subscribeToReplies(connection: ServerConnection): void {
    if (this.#subscribedToReplies.has(connection)) return
    this.#subscribedToReplies.add(connection)
    connection.subscribe(`${this.#inbox}.*`, (error, message) => {
      if (error === null) this.#counted(message)
    })
  }

  #counted({ subject, data }: Msg): void {
    const counts = countsOf(data)
    if (counts === undefined) return
    for (const { bucket, ledger } of this.#concernedBy(counts, subject))
      ledger.counted({ ...counts, count: counts.buckets[bucket] })
  }

  /** A report omits buckets whose count is unknown, and it may answer an earlier request with the same reply subject. */
  #concernedBy({ buckets, hasEnded }: EventCounts, subject: string): Iterable<Stream> {
    if (hasEnded) return [...this.#streams.values()].filter(({ lock }) => lock === undefined)
    const named = Object.keys(buckets).flatMap(bucket => this.#streams.get(streamIdOf(bucket, true)) ?? [])
    return new Set([...named, ...(this.#asked.get(subject) ?? [])])
  }
}

function streamIdOf(bucket: string, tellsGaps: boolean, lock = ''): string {
  return `${bucket} ${tellsGaps} ${lock}`
}

/** Runs once the server has the subscriptions. If the connection ends first, the next one subscribes again. */
function afterFlush(connection: ServerConnection, run: () => void): void {
  connection.flush().then(run, () => {})
}

function begin(watch: Watch): void {
  if (watch.readyMs !== undefined || !watch.stream.watches.has(watch)) return
  watch.readyMs = realWallMs()
  const { onReady } = watch.options
  if (onReady !== undefined) callBack(onReady)
}

function isNew({ lock, ledger, unnumbered }: Stream, { event, publisher, number }: NumberedEvent): boolean {
  if (lock !== undefined) return true
  if (publisher !== '') return ledger.take(publisher, number)
  // A context includes the dot of the write, so it is unique.
  const write = `${event.context} ${String(event.key)}`
  if (unnumbered.has(write)) return false
  const [first] = unnumbered
  if (unnumbered.size >= unnumberedMax && first !== undefined) unnumbered.delete(first)
  unnumbered.add(write)
  return true
}

function reportGap({ bucket, watches }: Stream, fromMs: number, toMs: number, why: GapReason, hosts: readonly string[]): void {
  // A copy, since a callback may start a watch.
  for (const { options, readyMs } of [...watches]) {
    const { onGap } = options
    if (readyMs === undefined || onGap === undefined) continue
    const from = new Date(Math.min(Math.max(fromMs, readyMs), toMs))
    callBack(() => onGap({ bucket, from, to: new Date(toMs), why, hosts }))
  }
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
