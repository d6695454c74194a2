import type {
  DeleteRequest,
  GetRequest,
  Got,
  PutRequest,
  QuorumOptions,
  StoreRequest,
  Written
} from '../../actors/coordinator/coordinator-protocol.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import {
  addressOf,
  type Address,
  type Bus,
  type Envelope,
  type Message,
  type Receiver,
  type Ref,
  hostOf,
  type ThreadAddress
} from '../../bus/bus.ts'
import { closedDetail, type Fault, fault } from '../../model/fault.ts'
import { lockBucket, positionOf, type Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { type Clock, pause } from '../../runtime/time/clock.ts'
import { bytesType } from '../json-value.ts'
import { abortError, onAbort } from './abort.ts'
import { type AttemptFigures, Attempts, type AttemptsOptions } from './attempts.ts'
import type { ClientSpan } from './client-spans.ts'
import { errorOf, type StoreError } from './errors.ts'
import { type Answer, Request } from './request.ts'
import type { Routes } from './routes.ts'
import { TurnedAwayCalls } from './turned-away-calls.ts'

/** Most subscriptions of `listen`. */
const listenersMax = 1024
const incarnations = 0x7fff_ffff
const lockPrefix = `${lockBucket}\0`

export interface StoreCoreOptions extends AttemptsOptions {
  readonly view?: RingView | undefined
  /** Most requests that are in flight or wait for room. Default: `limits.clientRequestsMax`. */
  readonly requestsMax?: number | undefined
  /** Begins the client's own span for each request. */
  readonly beginSpan?: ((request: StoreRequest, above: string | undefined) => ClientSpan) | undefined
}

/** A call with a signal. If that aborts while the call's request waits in the client, the request is never sent. */
export interface AbortableCall {
  readonly signal: AbortSignal
  /** Its latest request, which the core sets. */
  request: Pick<Request, 'isWrite' | 'isUnsent' | 'isResent'> | undefined
}

export type PutOf = Omit<PutRequest, 'kind' | 'options' | 'hops' | 'replyTo'>
export type DeleteOf = Omit<DeleteRequest, 'kind' | 'options' | 'hops' | 'replyTo'>

/** The request that gives a key another expiry. */
export function touchOf(key: Key, ttlSeconds: number, ifMatch: string): PutOf {
  return { key, value: noBytes, contentType: bytesType, context: undefined, mode: 'touch', ifMatch, ttlSeconds }
}

const noBytes = new Uint8Array(0)

function marked(request: StoreRequest, isBookkeeping: boolean | undefined): StoreRequest {
  return isBookkeeping ? { isBookkeeping, ...request } : request
}

/** Operations on keys, sent by the core directly or through a session. */
export type KeyStore = Pick<StoreCore, 'get' | 'put' | 'delete' | 'view'>
/** Each member of a union without its `replyTo`. */
export type WithoutReplyTo<M> = M extends unknown ? Omit<M, 'replyTo'> : never

export interface StoreCoreFigures extends Readonly<AttemptFigures> {
  readonly waiting: number
  readonly requests: number
  /** @deprecated Always 0. */
  readonly counted: number
  /** @deprecated Always 0. */
  readonly recalls: number
  /** @deprecated Always 0. */
  readonly shared: number
}

/**
 * Sends requests to the store, based on the ring. Each goes to the coordinator of a replica with a deadline, and all requests of
 * one turn leave as one batch. Only attempts that certainly had no effect are repeated. A write with an unknown outcome ends as
 * `Timeout` with outcome `indeterminate`.
 */
export class StoreCore implements Receiver {
  readonly #bus: Bus
  readonly clock: Clock
  readonly requestsMax: number
  readonly #waitsForRoom: boolean
  readonly #beginSpan: StoreCoreOptions['beginSpan']
  readonly #self: Address
  readonly #incarnation: number
  readonly #attempts: Attempts
  readonly #turnedAway: TurnedAwayCalls
  readonly #listeners = new Map<number, (message: Message) => void>()
  #awaitingView: (() => void)[] = []
  #isClosed = false
  /** Set while the cluster refuses the credentials. */
  #unauthorized: Fault | undefined = undefined

  constructor(options: StoreCoreOptions) {
    const { bus, clock } = options
    this.#bus = bus
    this.clock = clock
    this.requestsMax = options.requestsMax ?? limits.clientRequestsMax
    this.#waitsForRoom = options.waitsForRoom === true
    this.#beginSpan = options.beginSpan
    this.#self = addressOf(bus.thread, 'store')
    // After a restart, a host's door has the same address. This number tells replies to the old door from new ones.
    this.#incarnation = 1 + Math.floor(options.random() * (incarnations - 1))
    this.#attempts = new Attempts(options)
    this.#turnedAway = new TurnedAwayCalls(clock)
    if (options.view !== undefined) this.setView(options.view)
    bus.listen(this)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** When requests last got more time, because the program had been blocked. */
  get resumedMs(): number {
    return this.#attempts.resumedMs
  }

  get view(): RingView | undefined {
    return this.#attempts.routes?.view
  }

  /** What this core knows of its peers; undefined until the ring is known. */
  get routes(): Pick<Routes, 'slowHosts' | 'foundLate'> | undefined {
    return this.#attempts.routes
  }

  /** See `Attempts.spendHedge`. */
  spendHedge(): boolean {
    return this.#attempts.spendHedge()
  }

  /** Milliseconds since 1970, by this machine's clock. */
  wallMs(): number {
    return this.clock.wallMs()
  }

  /** Monotonic milliseconds. Operations take their time from here, so that they also run in a simulation. */
  now(): number {
    return this.clock.now()
  }

  pause(ms: number): Promise<void> {
    return pause(this.clock, ms)
  }

  /** Uses this ring for routing from now on. */
  setView(view: RingView): void {
    this.#attempts.setView(view)
    const awaiting = this.#awaitingView
    this.#awaitingView = []
    for (const resolve of awaiting) resolve()
  }

  /** Resolves once the ring is known. Combine it with a timeout of your own. */
  ready(): Promise<void> {
    return this.view !== undefined ? Promise.resolve() : new Promise(resolve => this.#awaitingView.push(resolve))
  }

  /**
   * @param timeoutMs at most `limits.requestTimeoutMsMax`
   * @param traceparent W3C trace context, if the request is traced
   * @throws {StoreError}
   */
  get(
    key: Key,
    options: QuorumOptions,
    timeoutMs: number,
    traceparent?: string,
    call?: AbortableCall,
    isBookkeeping = false
  ): Promise<Got> {
    const correlation = this.#attempts.nextCorrelation()
    const message: GetRequest = { kind: 'get', key, options, hops: 0, timeoutMs, replyTo: this.#ref(correlation) }
    return this.#submit(correlation, marked(message, isBookkeeping), timeoutMs, traceparent, call) as Promise<Got>
  }

  /** The same store for a host's own purposes: see `GetRequest.isForHost`. */
  forHost(): KeyStore {
    const view = (): RingView | undefined => this.view
    return {
      get: (key, options, timeoutMs, traceparent, call) => {
        const correlation = this.#attempts.nextCorrelation()
        const message: GetRequest = {
          kind: 'get',
          key,
          options,
          hops: 0,
          timeoutMs,
          isForHost: true,
          replyTo: this.#ref(correlation)
        }
        return this.#submit(correlation, message, timeoutMs, traceparent, call) as Promise<Got>
      },
      put: this.put.bind(this),
      delete: this.delete.bind(this),
      get view() {
        return view()
      }
    }
  }

  /**
   * @param put do not change its `value` until the reply, even though a bus may encode it before this returns
   * @param isInSeries whether more writes of the key may leave with it, which then all take one path
   * @throws {StoreError} its `outcome` says whether the write may have been stored
   */
  put(
    put: PutOf,
    options: QuorumOptions,
    timeoutMs: number,
    traceparent?: string,
    isInSeries = false,
    call?: AbortableCall
  ): Promise<Written> {
    const tooNew = this.#attempts.routes?.tooNewFault(put)
    if (tooNew !== undefined) return Promise.reject(errorOf(tooNew))
    const correlation = this.#attempts.nextCorrelation()
    const message: PutRequest = {
      kind: 'put',
      key: put.key,
      value: put.value,
      contentType: put.contentType,
      context: put.context,
      isContextImplied: put.isContextImplied,
      mode: put.mode,
      ifMatch: put.ifMatch,
      ttlSeconds: put.ttlSeconds,
      options,
      hops: 0,
      timeoutMs,
      replyTo: this.#ref(correlation)
    }
    return this.#submit(
      correlation,
      put.isRestore ? { isRestore: true, ...message } : marked(message, put.isBookkeeping),
      timeoutMs,
      traceparent,
      call,
      isInSeries
    ) as Promise<Written>
  }

  /** @throws {StoreError} its `outcome` says whether the delete may have been stored */
  delete(del: DeleteOf, options: QuorumOptions, timeoutMs: number, traceparent?: string, call?: AbortableCall): Promise<Written> {
    const correlation = this.#attempts.nextCorrelation()
    const message: DeleteRequest = {
      kind: 'delete',
      key: del.key,
      context: del.context,
      ifMatch: del.ifMatch,
      options,
      hops: 0,
      timeoutMs,
      replyTo: this.#ref(correlation)
    }
    return this.#submit(correlation, marked(message, del.isBookkeeping), timeoutMs, traceparent, call) as Promise<Written>
  }

  /**
   * Asks any actor, once. `replyTo` is added here.
   * @returns its single reply; rejects if that is `refused`
   * @throws {StoreError} for example `Unavailable` if nothing listens at that thread
   */
  ask<R extends Message = Message>(to: Ref<never>, message: { readonly kind: string }, timeoutMs: number): Promise<R> {
    const refusal = this.#refusal(undefined)
    if (refusal !== undefined) return Promise.reject(refusal)
    const correlation = this.#attempts.nextCorrelation()
    const nowMs = this.clock.now()
    const request = new Request(correlation, { ...message, replyTo: this.#ref(correlation) }, 0, nowMs + timeoutMs, timeoutMs)
    request.to = to
    this.#attempts.begin(request, nowMs)
    return request.promise as Promise<R>
  }

  /** The host in the address of this core. For a door, that is its own host. */
  get host(): string {
    return hostOf(this.#bus.thread)
  }

  /** Sends a message to any actor, without a reply. @returns false if the bus refused it */
  tell(to: Ref<never>, message: Message): boolean {
    const sent = this.#bus.send({ to, lane: 'control', budgetMs: 0, traceparent: undefined, message })
    this.#attempts.flushSoon()
    return sent
  }

  /** Creates a reference for a standing subscription. `handler` gets every message sent to it, until `unlisten`. */
  listen<M extends Message>(handler: (message: M) => void): Ref<M> {
    if (this.#listeners.size >= listenersMax) {
      throw new RangeError(`there are already ${listenersMax} listeners: remove one before adding another`)
    }
    const correlation = this.#attempts.nextCorrelation()
    this.#listeners.set(correlation, handler as (message: Message) => void)
    return this.#ref(correlation)
  }

  unlisten(ref: Ref<never>): void {
    this.#listeners.delete(ref.correlation)
  }

  /** See `Attempts.turns`. */
  get turns(): number {
    return this.#attempts.turns
  }

  figures(): StoreCoreFigures {
    const { inFlight, figures, correlation } = this.#attempts
    return { waiting: inFlight.size, requests: correlation, counted: 0, recalls: 0, shared: 0, ...figures }
  }

  /** Ends requests in flight with `Unavailable`, and closes the bus. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#attempts.close()
    this.#listeners.clear()
    await this.#bus.close()
  }

  /** The bus has lost its connection. */
  disconnected(): void {
    this.#attempts.disconnected()
  }

  /** @returns undefined unless there has been no connection for that long, and requests would wait for one */
  outageError(forMs: number): StoreError | undefined {
    const { outageMs } = this.#attempts
    if (outageMs < forMs || this.#isClosed || this.#unauthorized !== undefined) return undefined
    const why = this.#attempts.withFailure(`there has been no connection to the store for ${Math.round(outageMs)} ms: try again`)
    return errorOf(fault('unavailable', why, { outcome: 'refused' }))
  }

  /** See `Attempts.suspend`. */
  suspend(lastFlush: number, why: string): void {
    this.#attempts.suspend(lastFlush, why)
  }

  resume(): void {
    this.#attempts.resume()
  }

  /** Fails all requests, also those in flight, because the cluster refuses the credentials. @param why undefined ends that */
  refuse(why: Fault | undefined): void {
    this.#unauthorized = why
    if (why !== undefined) this.#attempts.failAll('unauthorized', why.detail)
  }

  deliver({ to, message }: Envelope): void {
    if (to.incarnation !== this.#incarnation && to.incarnation !== 0) return
    if (!this.#attempts.receive(to.correlation, message)) this.#listeners.get(to.correlation)?.(message)
  }

  delivered(): void {}

  unreachable(thread: ThreadAddress, flush?: number): void {
    this.#attempts.unreachable(thread, flush)
  }

  endsSoon(thread: ThreadAddress): void {
    this.#attempts.endsSoon(thread)
  }

  #ref<M extends Message>(correlation: number): Ref<M> {
    return { address: this.#self, correlation, incarnation: this.#incarnation }
  }

  #submit(
    correlation: number,
    message: GetRequest | PutRequest | DeleteRequest,
    timeoutMs: number,
    traceparent: string | undefined,
    call: AbortableCall | undefined,
    isInSeries = false
  ): Promise<Answer> {
    const { reads, writes } = this.#attempts
    const goesAtOnce = !this.#waitsForRoom || message.isBookkeeping === true || message.key.startsWith(lockPrefix)
    const window = goesAtOnce ? undefined : message.kind === 'get' ? reads : writes
    const refusal = call?.signal.aborted === true ? abortError(call.signal, 'refused') : this.#refusal(window)
    if (refusal !== undefined) return Promise.reject(refusal)
    if (this.view === undefined) {
      return Promise.reject(errorOf(fault('unavailable', 'the ring is not known yet: wait for ready()', { outcome: 'refused' })))
    }
    // An abort finds out from the call's request whether anything was sent.
    if (call === undefined && !this.#turnedAway.areFailing && window?.waiting.turnAway(timeoutMs) === true) {
      this.#attempts.figures.refused += 1
      return this.#turnedAway.add()
    }
    const nowMs = this.clock.now()
    const request = new Request(correlation, message, positionOf(message.key), nowMs + timeoutMs, timeoutMs)
    request.isInSeries = isInSeries
    request.window = window
    if (call !== undefined) this.#obey(call, request)
    const span = this.#beginSpan?.(message, traceparent)
    request.traceparent = span === undefined ? traceparent : span.traceparent
    if (span !== undefined)
      request.promise.then(
        () => span.end(),
        error => span.end(error)
      )
    this.#attempts.begin(request, nowMs)
    return request.promise
  }

  /** @see WaitingCalls.countArrivals */
  defer(isWrite: boolean, calls: number): void {
    const { reads, writes } = this.#attempts
    const { waiting } = isWrite ? writes : reads
    waiting.countArrivals(calls)
  }

  #obey(call: AbortableCall, request: Request): void {
    call.request = request
    request.signal = call.signal
    const stopListening: () => void = onAbort(call.signal, () => (stopListening(), this.#attempts.aborted(request)))
    request.promise.then(stopListening, stopListening)
  }

  #refusal(window: Request['window']): StoreError | undefined {
    if (this.#isClosed) return errorOf(fault('unavailable', closedDetail, { outcome: 'refused' }))
    if (this.#unauthorized !== undefined) return errorOf({ ...this.#unauthorized, outcome: 'refused' })
    const { inFlight, reads, writes } = this.#attempts
    const calls = reads.requests + writes.requests
    if (window !== undefined) {
      const refusal =
        this.#refuseAtLimit(calls, this.requestsMax, 'requests') ??
        this.#refuseAtLimit(window.bytes, limits.clientCallBytesMax, 'bytes')
      if (refusal !== undefined) window.waiting.countArrivals(1)
      return refusal
    }
    // A program's locks, leases and feeds are counted apart from its calls, so that no burst keeps them from being renewed.
    return this.#refuseAtLimit(
      inFlight.size - calls,
      this.#waitsForRoom ? limits.clientRequestsMax : this.requestsMax,
      'requests'
    )
  }

  #refuseAtLimit(size: number, limit: number, unit: string): StoreError | undefined {
    if (size < limit) return undefined
    this.#attempts.figures.refused += 1
    const detail = `${size} ${unit} are in flight, over the limit of ${limit}: wait for some to complete`
    return errorOf(fault('overloaded', detail, { limit, size, outcome: 'refused' }))
  }
}
