import { type Ref, refTo, type ThreadAddress, threadOf } from '../../../bus/bus.ts'
import { backoffMs } from '../../../model/backoff.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { Context } from '../../../runtime/actor.ts'
import { type HostView, vnodeAddressOf } from '../../ring/ring-view.ts'
import type { Resolver, VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'

export type DeliveryContext = Pick<Context, 'now' | 'random' | 'send' | 'replyRef' | 'correlation'>

/** A record that one or more hosts must store. */
export interface Delivery {
  readonly partition: number
  /** Hosts that must acknowledge it. An entry becomes undefined once that host has done so. */
  readonly left: (HostView | undefined)[]
  readonly key: Key
  readonly siblings: Uint8Array
  /** Identifies the record to the vnode that keeps it. */
  readonly digest: number
}

/** A delivery to vnodes, which merge the record. */
export interface VnodeDelivery extends Delivery {
  readonly resolver: Resolver
}

export interface DeliveryTerms<D> {
  readonly inFlightMax: number
  /** An upper limit. Below it, the receiver's budget sets the pace. */
  readonly bytesPerSecond: number
  /** Sends a record to one of its hosts. The reply must have this correlation id. */
  send(delivery: D, host: HostView, correlation: number, context: DeliveryContext): void
}

/** A delivery that is waiting or in flight. */
interface Attempt<D> {
  readonly delivery: D
  count: number
  sentMs: number
}

/** A delivery that is not acknowledged within this time is left to a later run. */
export const attemptMs = 5_000
/** How far sending may run ahead of the pace. */
const burstMs = 100
const attemptsMax = 6
const pauseMsMax = 2_000
/** Greater than the number of hosts that one record may go to, because each has its own correlation id. */
const hostsMax = 64
/** Lower correlation ids belong to the worker's own requests, including those to threads. */
export const deliveriesFrom = 16 * hostsMax

/** Terms for handing records to the vnodes of other hosts. */
export function toVnodes(work: string): DeliveryTerms<VnodeDelivery> {
  return {
    inFlightMax: limits.handoffInFlightMax,
    bytesPerSecond: limits.handoffBytesPerSecond,
    send({ partition, key, siblings, resolver }, host, correlation, context) {
      const replyTo = context.replyRef<VnodeReply>(correlation)
      const to: Ref<VnodeMessage> = refTo(vnodeAddressOf(host, partition))
      context.send(to, { kind: 'replicate', key, siblings, resolver, durability: 'flushed', work, replyTo }, attemptMs)
    }
  }
}

/**
 * The records that a worker hands to other hosts, waiting and in flight. Limits their number and pace, and pauses when a
 * receiver is overloaded. A delivery is complete only when all of its hosts have flushed the record.
 */
export class Deliveries<D extends Delivery> {
  readonly figures = { delivered: 0, bytes: 0, failed: 0 }
  readonly #terms: DeliveryTerms<D>
  readonly #waiting: Attempt<D>[] = []
  readonly #inFlight = new Map<number, Attempt<D>>()
  #nextId = deliveriesFrom / hostsMax + 1
  #failuresInRow = 0
  /** Nothing is sent before this time, because of the pace or an overloaded receiver. */
  #pausedUntilMs = 0
  #pauses = 0

  constructor(terms: DeliveryTerms<D>) {
    this.#terms = terms
  }

  get waiting(): number {
    return this.#waiting.length
  }

  get inFlight(): number {
    return this.#inFlight.size
  }

  get failuresInRow(): number {
    return this.#failuresInRow
  }

  /** A correlation id for a request of the worker itself; no delivery uses it. */
  takeCorrelation(): number {
    return this.#nextId++ * hostsMax
  }

  add(delivery: D): void {
    this.#waiting.push({ delivery, count: 0, sentMs: 0 })
  }

  /** A record that cannot be sent now. It stays here, and a later run delivers it. */
  skipped(): void {
    this.figures.failed++
    this.#failuresInRow++
  }

  /** Sends as many waiting records as the limits allow. */
  proceed(context: DeliveryContext): void {
    const nowMs = context.now()
    while (this.#waiting.length > 0 && this.#inFlight.size < this.#terms.inFlightMax && this.#pausedUntilMs <= nowMs) {
      this.#send(this.#waiting.shift() as Attempt<D>, nowMs, context)
    }
  }

  /** @returns the delivery that this acknowledgement completes; undefined if there is none */
  arrived(context: DeliveryContext): D | undefined {
    const id = idOf(context)
    const attempt = this.#inFlight.get(id)
    if (attempt === undefined) return undefined
    const { delivery } = attempt
    this.#pauses = 0
    this.#failuresInRow = 0
    delivery.left[context.correlation % hostsMax] = undefined
    if (delivery.left.some(host => host !== undefined)) return undefined
    this.#inFlight.delete(id)
    this.figures.delivered++
    return delivery
  }

  /**
   * A delivery was refused. If the receiver is overloaded, the delivery is retried after a growing pause. Otherwise the record
   * stays here, and a later run delivers it.
   */
  refused(isOverloaded: boolean, context: DeliveryContext): void {
    const id = idOf(context)
    const attempt = this.#inFlight.get(id)
    if (attempt === undefined) return
    if (!isOverloaded || attempt.count >= attemptsMax) return this.#fail(id)
    this.#inFlight.delete(id)
    this.#waiting.unshift(attempt)
    const restMs = backoffMs(this.#pauses++, 50, pauseMsMax, context.random()) / 2
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, context.now() + restMs)
  }

  /**
   * A receiver has no room for a record, but may take the next ones, such as the deletes that make room.
   * @param redirect gives the delivery that replaces this one; undefined leaves the record to a later run
   */
  declined(redirect: (delivery: D, host: HostView) => D | undefined, context: DeliveryContext): void {
    const id = idOf(context)
    const delivery = this.#inFlight.get(id)?.delivery
    const host = delivery?.left[context.correlation % hostsMax]
    if (delivery === undefined || host === undefined) return
    this.#inFlight.delete(id)
    const next = redirect(delivery, host)
    if (next === undefined) this.figures.failed++
    else this.add(next)
  }

  /** Gives up the deliveries that were sent to a thread that is not listening. */
  unreachable(thread: ThreadAddress): void {
    this.#failWhere(({ delivery: { left, partition } }) =>
      left.some(host => host !== undefined && threadOf(vnodeAddressOf(host, partition)) === thread)
    )
  }

  /** Gives up deliveries that were not acknowledged in time. */
  expire(nowMs: number): void {
    this.#failWhere(({ sentMs }) => sentMs < nowMs - attemptMs)
  }

  #failWhere(isHopeless: (attempt: Attempt<D>) => boolean): void {
    for (const [id, attempt] of this.#inFlight) if (isHopeless(attempt)) this.#fail(id)
  }

  #fail(id: number): void {
    this.#inFlight.delete(id)
    this.skipped()
  }

  #send(attempt: Attempt<D>, nowMs: number, context: DeliveryContext): void {
    const id = this.#nextId++
    const { delivery } = attempt
    attempt.count++
    attempt.sentMs = nowMs
    this.#inFlight.set(id, attempt)
    for (const [slot, host] of delivery.left.entries()) {
      if (host === undefined) continue
      this.#terms.send(delivery, host, id * hostsMax + slot, context)
      const bytes = delivery.siblings.length
      this.figures.bytes += bytes
      const restMs = (bytes * 1_000) / this.#terms.bytesPerSecond
      this.#pausedUntilMs = Math.max(this.#pausedUntilMs, nowMs - burstMs) + restMs
    }
  }
}

function idOf({ correlation }: DeliveryContext): number {
  return Math.floor(correlation / hostsMax)
}
