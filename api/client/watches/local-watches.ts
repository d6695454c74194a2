import type { Accepted } from '../../../actors/coordinator/coordinator-protocol.ts'
import { addressOf, type Ref, refTo, type ThreadAddress, threadAddressOf, threadOf } from '../../../bus/bus.ts'
import { queueMicrotask } from '../../../bus/real-time.ts'
import { encodeContext } from '../../../model/causal-context.ts'
import { closedDetail, fault } from '../../../model/fault.ts'
import { bucketOf, keyBytesOf, keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { ActorSpec, Behaviour } from '../../../runtime/actor.ts'
import type { Cancellable, Clock } from '../../../runtime/time/clock.ts'
import { textOfKey } from '../../key-text.ts'
import { errorOf } from '../../requests/errors.ts'
import { EventQueue } from './event-queue.ts'
import type { StoreCore } from '../../requests/store-core.ts'
import { callBack, type StoreEvent, type WatchOptions, type WatchTerms } from './watch.ts'

/** Interval at which the relays are asked while there are watches, in milliseconds. */
const tickMs = 1_000
const relayName = 'event-publisher'

/** An accepted write, with its context as text. */
type Relayed = Omit<Accepted, 'kind' | 'context'> & { readonly kind: 'relayed'; readonly context: string }

/** Identifies a subscription at a relay, and counts the events that it was sent. */
interface RelayCount {
  readonly kind: 'relay-count'
  readonly id: number
  readonly count: number
  /** Missing if the relay is of an earlier release, which would take an addition for the whole list. */
  readonly takesAdditions?: boolean
}

/** The name of a bucket, or a whole key, which is never such a name. */
type Topic = string

/** From a store: the buckets whose events it wants from now on. */
interface RelayEvents {
  readonly kind: 'relay-events'
  readonly buckets: readonly string[]
  /** Replaces `buckets`, with single keys in place of the bucket of locks. A relay of an earlier release ignores it. */
  readonly topics?: readonly Topic[] | undefined
  /** Whether it also wants those that it named before. */
  readonly isAddition: boolean
  readonly to: Ref<Relayed>
  readonly replyTo: Ref<RelayCount>
}

/** From a store that closes, or from the door that has lost its connection. */
interface EndRelay {
  readonly kind: 'end-relay'
  readonly store: ThreadAddress
}

interface Subscription {
  readonly id: number
  readonly topics: Set<Topic>
  readonly to: Ref<Relayed>
  count: number
}

/** The state has the subscription of each store, the least recently renewed one first. */
const eventRelay: Behaviour<Map<ThreadAddress, Subscription>, Accepted | RelayEvents | EndRelay> = {
  kind: relayName,
  start: () => new Map(),
  receive(subscriptions, message, context) {
    if (message.kind === 'end-relay') return void subscriptions.delete(message.store)
    if (message.kind === 'relay-events') {
      const store = threadOf(message.to.address)
      const { id, count, topics } = subscriptions.get(store) ?? { id: context.random(), count: 0, topics: new Set<Topic>() }
      if (!message.isAddition) topics.clear()
      for (const topic of message.topics ?? message.buckets) topics.add(topic)
      subscriptions.delete(store)
      if (subscriptions.size >= limits.embeddedStoresMax) subscriptions.delete(subscriptions.keys().next().value!)
      subscriptions.set(store, { id, count, topics, to: message.to })
      return context.send(message.replyTo, { kind: 'relay-count', id, count, takesAdditions: true })
    }
    if (subscriptions.size === 0) return
    for (const subscription of subscriptions.values()) {
      const { topics } = subscription
      if (topics.size === 0 || !(topics.has(bucketOf(message.key)) || topics.has(message.key))) continue
      subscription.count += 1
      context.send(subscription.to, { ...message, kind: 'relayed', context: encodeContext(message.context) })
    }
  },
  summary: subscriptions => ({
    buckets: new Set([...subscriptions.values()].flatMap(({ topics }) => [...topics])).size,
    events: [...subscriptions.values()].reduce((sum, { count }) => sum + count, 0)
  })
}

export function relayAt(thread: ThreadAddress): Ref<EndRelay> {
  return refTo(addressOf(thread, relayName))
}

/** Takes the place of the event publisher in a host without NATS: it sends accepted writes to its stores, over the bus. */
export const eventRelaySpec: ActorSpec = Object.freeze({
  type: 'actor',
  name: relayName,
  behaviour: eventRelay,
  mailboxMax: limits.coordinatorRepliesMax
})

interface Watch {
  readonly bucket: string
  readonly topic: Topic
  readonly options: WatchOptions
  readonly queue: EventQueue<StoreEvent>
  /** Wall-clock time up to which no event is missing; undefined until events are received. */
  completeMs: number | undefined
}

/** What the store knows of the relay of one data thread. */
interface Relay {
  readonly ref: Ref<never>
  readonly to: Ref<Relayed>
  id: number | undefined
  received: number
  takesAdditions: boolean
}

/** The watches of a store whose only host is embedded. Like those over NATS, they report missed events. */
export class LocalWatches {
  readonly #core: StoreCore
  readonly #clock: Clock
  readonly #host: string
  /** The watches of each topic that has any. */
  readonly #watches = new Map<Topic, Set<Watch>>()
  /** Watches that were added in this turn. They share one request to each relay. */
  #added: Watch[] = []
  readonly #relays: Relay[] = []
  #timer: Cancellable | undefined = undefined
  #hasMissed = false

  constructor(core: StoreCore, clock: Clock, host: string) {
    this.#core = core
    this.#clock = clock
    this.#host = host
  }

  /** Events of a bucket, until the queue ends. */
  add(bucket: string, eventsMax: number, options: WatchTerms): EventQueue<StoreEvent> {
    const queue = new EventQueue<StoreEvent>(eventsMax, () => this.#remove(watch))
    const topic = options.lock === undefined ? bucket : keyOfText(bucket, options.lock)
    const watch: Watch = { bucket, topic, options, queue, completeMs: undefined }
    this.#watches.set(topic, (this.#watches.get(topic) ?? new Set<Watch>()).add(watch))
    if (this.#core.isClosed) queue.end(errorOf(fault('unavailable', closedDetail)))
    else if (this.#added.push(watch) === 1) queueMicrotask(() => void this.#subscribeAdded())
    return queue
  }

  close(): void {
    this.#timer?.cancel()
    this.#added = []
    for (const { queue } of this.#all()) queue.end()
    for (const { ref, to } of this.#relays.splice(0)) {
      const end: EndRelay = { kind: 'end-relay', store: threadOf(to.address) }
      this.#core.tell(ref, end)
    }
  }

  #all(): Watch[] {
    return [...this.#watches.values()].flatMap(watches => [...watches])
  }

  #remove(watch: Watch): void {
    const watches = this.#watches.get(watch.topic)!
    watches.delete(watch)
    if (watches.size === 0) this.#watches.delete(watch.topic)
  }

  /** Names only the buckets of the new watches, so that a start costs the same however many watches there are. */
  async #subscribeAdded(): Promise<void> {
    const added = this.#added.splice(0)
    if (added.length === 0) return
    const canAdd = this.#relays.length > 0 && this.#relays.every(relay => relay.takesAdditions)
    if (this.#timer === undefined || !canAdd) return this.#subscribeAll()
    const wanted = wantedBy(added)
    const askedMs = this.#clock.wallMs()
    const areComplete = this.#relays.map(async relay => isComplete(relay, await this.#ask(relay, wanted, true)))
    // After a failure, the next tick subscribes them.
    const answers = await Promise.all(areComplete).catch(() => undefined)
    if (answers === undefined || this.#core.isClosed) return
    if (answers.includes(false)) return this.#subscribeAll()
    for (const watch of added) if (watch.completeMs === undefined) this.#confirm(watch, askedMs, false)
  }

  /** Repeats while there are watches, since a relay that restarts forgets its subscription. */
  async #subscribeAll(): Promise<void> {
    const watches = this.#all()
    const wanted = wantedBy(watches)
    const askedMs = this.#clock.wallMs()
    this.#timer?.cancel()
    this.#timer = watches.length === 0 ? undefined : this.#clock.after(tickMs, () => void this.#subscribeAll())
    const threads = this.#core.view?.hosts.find(({ name }) => name === this.#host)?.threads ?? 0
    while (this.#relays.length < threads) this.#relays.push(this.#relayOf(this.#relays.length))
    const answers = await Promise.allSettled(
      this.#relays.map(async relay => this.#counted(relay, await this.#ask(relay, wanted, false)))
    )
    if (answers.some(({ status }) => status === 'rejected')) return
    const hasMissed = this.#hasMissed
    this.#hasMissed = false
    for (const watch of watches) this.#confirm(watch, askedMs, hasMissed)
  }

  /** The relays have confirmed that the watch gets all events since `askedMs`. */
  #confirm(watch: Watch, askedMs: number, hasMissed: boolean): void {
    const { bucket, topic, completeMs, options } = watch
    if (this.#watches.get(topic)?.has(watch) !== true) return
    watch.completeMs = askedMs
    if (completeMs === undefined) callBack(() => options.onReady?.())
    else if (hasMissed) {
      const times = { from: new Date(completeMs), to: new Date(this.#clock.wallMs()) }
      callBack(() => options.onGap?.({ bucket, why: 'events-lost', hosts: [this.#host], ...times }))
    }
  }

  #ask({ ref, to }: Relay, wanted: Wanted, isAddition: boolean): Promise<RelayCount> {
    const question = { kind: 'relay-events', isAddition, to, ...wanted }
    return this.#core.ask<RelayCount>(ref, question, tickMs)
  }

  #counted(relay: Relay, reply: RelayCount): void {
    if (isComplete(relay, reply)) return
    if (relay.id !== undefined) this.#hasMissed = true
    relay.id = reply.id
    relay.received = reply.count
    relay.takesAdditions = reply.takesAdditions === true
  }

  #relayOf(thread: number): Relay {
    const ref = relayAt(threadAddressOf(this.#host, `data-${thread}`))
    const to = this.#core.listen<Relayed>(relayed => {
      // Replies are handled in a later microtask, so events are too: this keeps their order.
      void Promise.resolve().then(() => this.#take(relay, relayed))
    })
    const relay: Relay = { ref, to, id: undefined, received: 0, takesAdditions: false }
    return relay
  }

  #take(relay: Relay, { key, operation: op, contentType: type, context }: Relayed): void {
    relay.received += 1
    const bucket = bucketOf(key)
    const bytes = keyBytesOf(key)
    const contentType = op === 'put' ? type : undefined
    const fields = op === 'put' ? { op, content_type: type, context } : { op, context }
    const event = { bucket, key: textOfKey(bytes) ?? Uint8Array.from(bytes), op, contentType, context, fields }
    for (const topic of [bucket, key]) for (const { queue } of this.#watches.get(topic) ?? []) queue.push(event)
  }
}

type Wanted = Pick<RelayEvents, 'buckets' | 'topics'>

function wantedBy(watches: readonly Watch[]): Wanted {
  const buckets = [...new Set(watches.map(({ bucket }) => bucket))]
  if (watches.every(({ bucket, topic }) => topic === bucket)) return { buckets }
  return { buckets, topics: [...new Set(watches.map(({ topic }) => topic))] }
}

/** Whether the relay has kept the subscription, and all its events have arrived. A reply follows the events that it counts. */
function isComplete(relay: Relay, { id, count }: RelayCount): boolean {
  return id === relay.id && count <= relay.received
}
