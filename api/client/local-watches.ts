import type { Accepted } from '../../actors/coordinator/coordinator-protocol.ts'
import { addressOf, type Ref, refTo, type ThreadAddress, threadAddressOf, threadOf } from '../../bus/bus.ts'
import { encodeContext } from '../../model/causal-context.ts'
import { fault } from '../../model/fault.ts'
import { bucketOf, keyBytesOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { ActorSpec, Behaviour } from '../../runtime/actor.ts'
import type { Cancellable, Clock } from '../../runtime/time/clock.ts'
import { textOfKey } from '../key-text.ts'
import { errorOf } from './errors.ts'
import { EventQueue } from './event-queue.ts'
import type { StoreCore } from './store-core.ts'
import { callBack, type StoreEvent, type WatchOptions } from './watch.ts'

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
}

/** From a store: the buckets whose events it wants from now on. */
interface RelayEvents {
  readonly kind: 'relay-events'
  readonly buckets: readonly string[]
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
  readonly buckets: ReadonlySet<string>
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
      const { id, count } = subscriptions.get(store) ?? { id: context.random(), count: 0 }
      subscriptions.delete(store)
      if (subscriptions.size >= limits.embeddedStoresMax) subscriptions.delete(subscriptions.keys().next().value!)
      subscriptions.set(store, { id, count, buckets: new Set(message.buckets), to: message.to })
      return context.send(message.replyTo, { kind: 'relay-count', id, count })
    }
    if (subscriptions.size === 0) return
    for (const subscription of subscriptions.values()) {
      if (subscription.buckets.size === 0 || !subscription.buckets.has(bucketOf(message.key))) continue
      subscription.count += 1
      context.send(subscription.to, { ...message, kind: 'relayed', context: encodeContext(message.context) })
    }
  },
  summary: subscriptions => ({
    buckets: new Set([...subscriptions.values()].flatMap(({ buckets }) => [...buckets])).size,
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
}

/** The watches of a store whose only host is embedded. Like those over NATS, they report missed events. */
export class LocalWatches {
  readonly #core: StoreCore
  readonly #clock: Clock
  readonly #host: string
  readonly #watches = new Set<Watch>()
  readonly #relays: Relay[] = []
  #timer: Cancellable | undefined = undefined
  #hasMissed = false

  constructor(core: StoreCore, clock: Clock, host: string) {
    this.#core = core
    this.#clock = clock
    this.#host = host
  }

  /** Events of a bucket, until the queue ends. */
  add(bucket: string, eventsMax: number, options: WatchOptions): EventQueue<StoreEvent> {
    const queue = new EventQueue<StoreEvent>(eventsMax, () => this.#watches.delete(watch))
    const watch: Watch = { bucket, options, queue, completeMs: undefined }
    this.#watches.add(watch)
    if (this.#core.isClosed) queue.end(errorOf(fault('unavailable', 'the client is closed')))
    else void this.#subscribe()
    return queue
  }

  close(): void {
    this.#timer?.cancel()
    for (const { queue } of [...this.#watches]) queue.end()
    for (const { ref, to } of this.#relays.splice(0)) {
      const end: EndRelay = { kind: 'end-relay', store: threadOf(to.address) }
      this.#core.tell(ref, end)
    }
  }

  /** Repeats while there are watches, since a relay that restarts forgets its subscription. */
  async #subscribe(): Promise<void> {
    const watches = [...this.#watches]
    const buckets = [...new Set(watches.map(({ bucket }) => bucket))]
    const askedMs = this.#clock.wallMs()
    this.#timer?.cancel()
    this.#timer = watches.length === 0 ? undefined : this.#clock.after(tickMs, () => void this.#subscribe())
    const threads = this.#core.view?.hosts.find(({ name }) => name === this.#host)?.threads ?? 0
    while (this.#relays.length < threads) this.#relays.push(this.#relayOf(this.#relays.length))
    const answers = await Promise.allSettled(this.#relays.map(relay => this.#ask(relay, buckets)))
    if (answers.some(({ status }) => status === 'rejected')) return
    const hasMissed = this.#hasMissed
    this.#hasMissed = false
    for (const watch of [...this.#watches]) {
      const { bucket, completeMs, options } = watch
      if (!watches.includes(watch)) continue
      watch.completeMs = askedMs
      if (completeMs === undefined) callBack(() => options.onReady?.())
      else if (hasMissed) {
        const times = { from: new Date(completeMs), to: new Date(this.#clock.wallMs()) }
        callBack(() => options.onGap?.({ bucket, why: 'events-lost', hosts: [this.#host], ...times }))
      }
    }
  }

  /** The reply follows the events that it counts. */
  async #ask(relay: Relay, buckets: readonly string[]): Promise<void> {
    const question = { kind: 'relay-events', buckets, to: relay.to }
    const { id, count } = await this.#core.ask<RelayCount>(relay.ref, question, tickMs)
    const isSame = id === relay.id
    if (isSame && count <= relay.received) return
    if (relay.id !== undefined) this.#hasMissed = true
    relay.id = id
    relay.received = count
  }

  #relayOf(thread: number): Relay {
    const ref = relayAt(threadAddressOf(this.#host, `data-${thread}`))
    const to = this.#core.listen<Relayed>(relayed => {
      // Replies are handled in a later microtask, so events are too: this keeps their order.
      void Promise.resolve().then(() => this.#take(relay, relayed))
    })
    const relay: Relay = { ref, to, id: undefined, received: 0 }
    return relay
  }

  #take(relay: Relay, { key, operation: op, contentType: type, context }: Relayed): void {
    relay.received += 1
    const bucket = bucketOf(key)
    const bytes = keyBytesOf(key)
    const contentType = op === 'put' ? type : undefined
    const fields = op === 'put' ? { op, content_type: type, context } : { op, context }
    const event = { bucket, key: textOfKey(bytes) ?? Uint8Array.from(bytes), op, contentType, context, fields }
    for (const watch of [...this.#watches]) if (watch.bucket === bucket) watch.queue.push(event)
  }
}
