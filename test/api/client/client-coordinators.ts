import type {
  CoordinatorMessage,
  Got,
  StoreReply,
  StoreRequest,
  Written
} from '../../../actors/coordinator/coordinator-protocol.ts'
import type { HostView, RingView } from '../../../actors/ring/ring-view.ts'
import { wireCodecs } from '../../../actors/wire.ts'
import type { StoreError } from '../../../api/requests/errors.ts'
import { StoreCore, type PutOf, type StoreCoreOptions } from '../../../api/requests/store-core.ts'
import { actorOf, threadAddressOf, type Envelope, type Message, type Ref, type ThreadAddress } from '../../../bus/bus.ts'
import { codecRegistry } from '../../../bus/codec.ts'
import { MemoryNetwork } from '../../../bus/memory/memory-bus.ts'
import type { MemoryBus } from '../../../bus/memory/memory-thread.ts'
import { emptyContext, withCounter } from '../../../model/causal-context.ts'
import type { Key } from '../../../model/key.ts'
import { undeliveredMessage } from '../../../runtime/scheduling/signal.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { hostViewOf, ringViewOf } from '../../actors/host-views.ts'

/** How a test's coordinator answers a request; undefined: it does not answer. */
export type RequestHandler = (request: StoreRequest, at: ThreadAddress, envelope: Envelope) => StoreReply | Message | undefined

export const written: Written = {
  kind: 'written',
  context: withCounter(emptyContext, 7, 1),
  strength: 'strong',
  answered: 2,
  epoch: '00000001',
  receipt: undefined
}

/** A ring of eight partitions, owned by the first three hosts. */
export function ringOf(
  hosts: readonly string[],
  change: Partial<RingView> = {},
  states: Readonly<Record<string, HostView['state']>> = {}
): RingView {
  const views = hosts.map((name, index) =>
    hostViewOf(name, index + 1, { state: states[name] ?? 'up', zone: name, seen: '00000001' })
  )
  const owners = Array.from({ length: 8 }, (_, partition) =>
    hosts.slice(0, 3).map((_, index) => (partition + index) % Math.min(3, hosts.length))
  )
  return ringViewOf(views, owners, change)
}

/** Coordinators that answer as the test decides, on an in-memory network and virtual time. */
export class Coordinators {
  readonly clock = new VirtualClock()
  readonly network: MemoryNetwork
  /** Every request that has arrived, in order, except host checks. */
  readonly requests: {
    readonly at: string
    readonly request: StoreRequest
    readonly envelope: Envelope
    readonly nowMs: number
  }[] = []
  /** Number of messages in each batch that has arrived. */
  readonly batches: number[] = []
  answer: RequestHandler
  readonly #buses = new Map<string, MemoryBus>()

  constructor(hosts: readonly string[], answer: RequestHandler, delayMs = 1) {
    this.answer = answer
    this.network = new MemoryNetwork({
      schedule: (delay, fn) => void this.clock.after(delay, fn),
      now: () => this.clock.now(),
      random: () => 0.5,
      codec: codecRegistry(wireCodecs),
      weather: { delayMinMs: delayMs, delayMaxMs: delayMs }
    })
    for (const host of hosts) this.start(host)
  }

  start(host: string): void {
    const bus = this.network.bus(threadAddressOf(host, 'data-0'))
    this.#buses.set(host, bus)
    let batch = 0
    bus.listen({
      deliver: envelope => {
        batch += 1
        const request = envelope.message as Extract<CoordinatorMessage, StoreRequest>
        if (envelope.message.kind !== 'host-check') this.requests.push({ at: host, request, envelope, nowMs: this.clock.now() })
        const reply = this.answer(request, bus.thread, envelope)
        if (reply !== undefined) this.reply(host, request.replyTo, reply)
      },
      delivered: () => {
        if (batch > 0) this.batches.push(batch)
        batch = 0
        bus.flush()
      },
      unreachable: () => {}
    })
  }

  kill(host: string): void {
    this.network.detach(threadAddressOf(host, 'data-0'))
    this.#buses.delete(host)
  }

  reply(host: string, to: Ref<never>, message: Message): void {
    this.#buses.get(host)?.send({ to, lane: 'data', budgetMs: 0, traceparent: undefined, message })
  }

  flush(): void {
    for (const bus of this.#buses.values()) bus.flush()
  }

  undelivered(reason: 'no-such-actor' | 'overloaded' | 'expired'): Message {
    return undeliveredMessage(reason)
  }

  core(options: Partial<StoreCoreOptions> = {}): StoreCore {
    return new StoreCore({
      clock: this.clock,
      random: () => 0.5,
      ...options,
      // A second bus with the same name would replace the first.
      bus: options.bus ?? this.network.bus(threadAddressOf('client', 'test'))
    })
  }

  /** Advances virtual time until the promise has settled. */
  async settle<T>(promise: Promise<T>, withinMs = 20_000): Promise<T> {
    let settled = false
    const done = promise.then(
      value => {
        settled = true
        return value
      },
      error => {
        settled = true
        throw error
      }
    )
    done.catch(() => {})
    const untilMs = this.clock.now() + withinMs
    // A listing that reads ahead waits for turns of the real event loop.
    const idleTurnsMax = 20
    for (let idleTurns = 0; ; ) {
      // Continuations run between events, as in a real event loop.
      await new Promise(resolve => setImmediate(resolve))
      if (settled) return done
      if (!this.clock.step(untilMs) && ++idleTurns > idleTurnsMax)
        throw new Error(`the promise has not settled within ${withinMs} ms of virtual time`)
    }
  }
}

export function actorNameOf(envelope: Envelope): string {
  return actorOf(envelope.to.address)
}

export function got(change: Partial<Got> = {}): Got {
  return {
    kind: 'got',
    siblings: new Uint8Array(0),
    strength: 'strong',
    answered: 2,
    epoch: written.epoch,
    receipt: undefined,
    ...change
  }
}

/** Answers every request with success. */
export function acceptAll(request: StoreRequest) {
  return request.kind === 'get' ? got() : written
}

export function putOf(key: Key, change: Partial<PutOf> = {}): PutOf {
  return {
    key,
    value: Buffer.from('"v"'),
    contentType: 'application/json',
    context: undefined,
    mode: 'put',
    ifMatch: '',
    ttlSeconds: 0,
    ...change
  }
}

/** The error with which a promise is rejected. @throws {Error} it is fulfilled */
export async function rejection(promise: Promise<unknown>): Promise<StoreError> {
  return promise.then(
    () => {
      throw new Error('the promise was not rejected')
    },
    error => error as StoreError
  )
}
