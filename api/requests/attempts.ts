import type { Got, Refused, StoreRequest, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import type { Peeked, PeekedList } from '../../actors/vnode/peek-protocol.ts'
import type { Bus, Message, Ref, ThreadAddress, UndeliveredReason } from '../../bus/bus.ts'
import { assert } from '../../model/assertion.ts'
import { serialsId } from '../../model/consistent/shown-value.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { bucketOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import { IdTable } from '../../runtime/id-table.ts'
import { undeliveredKind, undeliveredReasonOf } from '../../runtime/scheduling/signal.ts'
import { abortError } from './abort.ts'
import { AttemptBudget } from './attempt-budget.ts'
import type { PauseWatch } from './blocked-time.ts'
import { DirectReads } from './direct-reads.ts'
import { errorOf } from './errors.ts'
import {
  type Answer,
  identifyFailure,
  noRoom,
  notTaken,
  overtakenFault,
  ownDoubt,
  type Request,
  unanswered,
  whereOf,
  withoutEffect
} from './request.ts'
import { RequestWindow } from './request-window.ts'
import {
  overloadPauseMs,
  goneMs,
  HedgeDelay,
  hedgesMax,
  heldUp,
  hostFailed,
  isLost,
  nextLookMs,
  noRoute,
  pauseMsAfter,
  type RetryCause,
  causeOfRefusal,
  causeOfUndelivered
} from './retry-policy.ts'
import { type CoordinatorHandle, isConditional, Routes } from './routes.ts'
import { TimeoutWheel } from './timeout-wheel.ts'

/** Most buckets that are remembered as consistent. */
const votedBucketsMax = 1024
/** Interval between two requests for the ring. It doubles for as long as the ring does not change. */
const staleMsMin = 200
const staleMsMax = 5_000
/** A timer that is this late shows that the program was blocked. A request gets that time back, a limited number of times. */
const blockedMsMin = 100
const extensionsMax = 3
/** While the bus is reconnecting, a request is retried until its deadline. */
const reconnecting: RetryCause = { ...noRoute, retriesMax: Number.POSITIVE_INFINITY }

export interface AttemptsOptions {
  /** A bus that is not listening yet. The core owns it from now on, and closes it. */
  readonly bus: Bus
  readonly clock: Clock
  /** 0 ≤ x < 1. */
  random(): number
  /** The ring may be outdated: fetch it and call `setView`. Called at most every 200 ms. */
  onStale?(): void
  /** Why the client could not reconnect, to be appended to an error's text. */
  failureText?(): string
  /** Set if the other end drops the connection of a program that is blocked for long. */
  readonly pauses?: PauseWatch | undefined
  /** Host whose coordinators are asked first for the keys that it owns: the one on which this door runs. */
  readonly preferredHost?: string | undefined
  /** The client's zone, whose owners are preferred. */
  readonly zone?: string | undefined
  /**
   * Set for a program's store: its calls on keys wait for room, except those on locks and the bookkeeping of jobs. Default false,
   * since a door has to pass overload on to its clients.
   */
  readonly waitsForRoom?: boolean | undefined
  /** Whether gets go directly to the owners of a key when that is sufficient; default false. */
  readonly asksOwners?: boolean | undefined
  /** Whether requests wait for `resume` while the bus has no connection, instead of trying at intervals; default false. */
  readonly awaitsResume?: boolean | undefined
}

/** Counts since the client was created. */
export interface AttemptFigures {
  retries: number
  /** Gets that owners answered without a coordinator. */
  direct: number
  /** Times that a get was sent to another host because one was slow. */
  hedges: number
  timeouts: number
  refused: number
  /** Writes given up because their host or the connection was lost before the reply. */
  lost: number
}

/**
 * The state machine of requests in flight. `RequestState` names the states; `routes.ts` and `retry-policy.ts` make the choices.
 *
 * ```text
 * get, write:  queued ← backing-off      only a program's calls: if its window is full, or after a refusal for overload
 *                 ↓
 * get:         peeking → peeking-more    the owners (`direct-reads.ts`); on any doubt, a coordinator
 *                 ↓
 * get, write:  sent ⇄ paused             a slow get is sent again, and the first answer wins
 *                 ↓
 * write:       checked → overdue         a slow write only waits
 * ```
 */
export class Attempts {
  /** By correlation. */
  readonly inFlight = new IdTable<Request>()
  readonly figures: AttemptFigures = { retries: 0, direct: 0, hedges: 0, timeouts: 0, refused: 0, lost: 0 }
  /** Reads have a window of their own, so that they go on while hosts are slow to write. */
  readonly reads = new RequestWindow<Request>()
  readonly writes = new RequestWindow<Request>()
  routes: Routes | undefined = undefined
  /** The latest number that was given to a message. */
  correlation = 0
  resumedMs = Number.NEGATIVE_INFINITY
  readonly #bus: Bus
  readonly #clock: Clock
  readonly #options: AttemptsOptions
  readonly #wheel: TimeoutWheel<Request>
  readonly #hedgeDelay = new HedgeDelay()
  readonly #budget = new AttemptBudget()
  /** Undefined if all gets go to a coordinator. */
  readonly #directReads: DirectReads | undefined
  /** Buckets that replies have shown to be consistent. There the first owner of a key decides, so requests go directly to it. */
  readonly #voted = new Set<string>()
  /** Turns of the event loop in which something was sent. */
  turns = 0
  /** Number of the next flush. */
  #flush = 1
  #isFlushDue = false
  /** The program's writes that leave with it. */
  readonly #unflushed: Request[] = []
  /** When the connection was last lost, along with the answers on their way. */
  #cutMs = Number.NEGATIVE_INFINITY
  /** When the latest outage began, also if requests wait for `resume`. */
  #lostMs: number | undefined
  /** When the ring was last asked for, and how long to wait before asking again. */
  #staleAtMs = Number.NEGATIVE_INFINITY
  #staleMs = 0

  constructor(options: AttemptsOptions) {
    this.#bus = options.bus
    this.#clock = options.clock
    this.#options = options
    if (options.asksOwners === true)
      this.#directReads = new DirectReads({
        bus: this.#bus,
        budget: this.#budget,
        hedgeDelay: this.#hedgeDelay,
        inFlight: this.inFlight,
        figures: this.figures,
        random: () => options.random(),
        nextCorrelation: () => this.nextCorrelation(),
        wait: (request, state, dueMs) => this.#enter(request, state, dueMs),
        succeed: (request, got, nowMs) => this.#succeed(request, got, nowMs),
        askCoordinator: request => this.#askCoordinator(request, this.#clock.now())
      })
    this.#wheel = new TimeoutWheel<Request>(
      options.clock,
      request => this.#due(request),
      lateMs => this.#resumed(lateMs)
    )
  }

  nextCorrelation(): number {
    return ++this.correlation
  }

  setView(view: RingView): void {
    const { preferredHost: host, zone, clock } = this.#options
    this.routes = new Routes(view, this.routes, host === undefined ? undefined : { host, wallMs: () => clock.wallMs() }, zone)
    this.#staleMs = Math.min(this.#staleMs, staleMsMin)
  }

  /** Counts a hedge that the caller sends itself. @returns false if the budget for extra attempts is used up */
  spendHedge(): boolean {
    if (!this.#budget.spend(this.#clock.now())) return false
    this.figures.hedges += 1
    return true
  }

  // ---- events

  /** @param request a request to the store, or to the actor in its `to` */
  begin(request: Request, nowMs: number): void {
    this.inFlight.set(request.correlation, request)
    if (request.window === undefined || request.window.add(request, nowMs)) return this.#start(request, nowMs)
    this.#enter(request, 'queued', request.deadlineMs)
    // The window has to learn when this turn ends.
    this.flushSoon()
  }

  /** The request's signal has aborted. If it is at a host, it is left to complete. */
  aborted(request: Request): void {
    if (request.isUnsent) this.#giveUp(request, abortError(request.signal!, 'refused'))
  }

  #start(request: Request, nowMs: number): void {
    request.begunMs = nowMs
    const holdMs = this.#options.pauses?.holdMs(nowMs) ?? 0
    request.deadlineMs += holdMs
    if (request.to !== undefined) this.#send(request, request.to, nowMs)
    else if (holdMs > 0) this.#enter(request, 'paused', nowMs + holdMs)
    else if (request.isWrite || request.backOffs > 0 || this.#isVoted(request)) this.#askCoordinator(request, nowMs)
    else if (this.#directReads?.begin(request, this.routes!, nowMs) === true) this.#flushPeeks()
    else this.#askCoordinator(request, nowMs)
  }

  /** @returns false if no request has this correlation */
  receive(correlation: number, message: Message): boolean {
    const request = this.inFlight.get(correlation)
    if (request === undefined) {
      if (message.kind === 'peeked-list') this.#directReads?.listAnswered(correlation, message as PeekedList, this.#clock.now())
      else if (message.kind === 'refused' || message.kind === undeliveredKind) this.#directReads?.listLost(correlation)
      return false
    }
    // Another coordinator of a hedged get has failed too. The next attempt is already planned.
    if (request.isUnsent && (message.kind === 'refused' || message.kind === undeliveredKind)) return true
    const nowMs = this.#clock.now()
    request.coordinator?.answered()
    if (message.kind === 'refused') this.#refused(request, message as Refused, nowMs)
    else if (message.kind === undeliveredKind) this.#undelivered(request, undeliveredReasonOf(message) ?? 'no-such-actor', nowMs)
    else if (request.to !== undefined) this.#answer(request, message)
    else if (message.kind === 'peeked') this.#directReads?.answered(request, message as Peeked, nowMs)
    else if (message.kind === 'got' || message.kind === 'written') this.#replied(request, message as Got | Written, nowMs)
    else {
      const kind = JSON.stringify(message.kind.slice(0, 40))
      this.#fail(request, errorOf(fault('internal', `a coordinator answered with an unexpected message of kind ${kind}`)))
    }
    return true
  }

  /** The thread will soon stop accepting requests. */
  endsSoon(thread: ThreadAddress): void {
    const nowMs = this.#clock.now()
    this.routes?.coordinator(thread)?.endsSoon(nowMs)
    this.#doubtRing(nowMs)
  }

  /** The broker reported that nothing listens at `thread`, for the batch of that flush. */
  unreachable(thread: ThreadAddress, flush: number | undefined): void {
    const nowMs = this.#clock.now()
    const why = `nothing is listening at ${thread}, whose host may be down`
    for (const request of this.inFlight.values())
      if (request.to?.address.startsWith(`${thread}.`) === true) this.#fail(request, unanswered(request, 'unavailable', why))
    const gone = this.routes?.coordinator(thread)
    if (gone === undefined) return
    gone.penalise(nowMs)
    gone.goneMs = nowMs
    this.#doubtRing(nowMs)
    const affected = this.inFlight.values().filter(each => each.coordinator === gone || each.directRead?.owners.includes(gone))
    for (const request of affected) {
      if (request.directRead !== undefined) this.#askCoordinator(request, nowMs)
      // A write that left in another batch may have arrived.
      else if (request.isWrite && request.flush !== flush) this.#wait(request, nowMs + goneMs)
      else {
        request.isResent = request.isWrite
        this.#retry(request, hostFailed, why, nowMs)
      }
    }
  }

  /** The connection is lost: answers on their way will not arrive. */
  disconnected(): void {
    this.#lostMs = this.#cutMs = this.#clock.now()
  }

  /** How long the bus has been without a connection; 0 if it has one. */
  get outageMs(): number {
    return this.#bus.connected || this.#lostMs === undefined ? 0 : this.#clock.now() - this.#lostMs
  }

  /**
   * The only connection has ended, so no further reply will arrive. Requests that are safe to repeat wait for `resume`.
   * @param lastFlush number of the last flush that the host may have received
   */
  suspend(lastFlush: number, why: string): void {
    this.#lostMs = this.#clock.now()
    for (const request of this.inFlight.values()) {
      if (request.isUnsent) continue
      if (request.flush > lastFlush || request.message.kind === 'get') this.#awaitResume(request)
      else {
        if (request.isWrite) this.figures.lost += 1
        this.#fail(request, unanswered(request, 'unavailable', why))
      }
    }
  }

  /** The bus has a connection again. Sends the waiting requests, oldest first. */
  resume(): void {
    const nowMs = this.#clock.now()
    const waiting = this.inFlight.values().filter(({ state, deadlineMs }) => state === 'paused' && deadlineMs > nowMs)
    for (const request of waiting.sort((one, other) => one.correlation - other.correlation)) {
      if (request.to === undefined) this.#askCoordinator(request, nowMs)
      else this.#send(request, request.to, nowMs)
    }
  }

  #awaitResume(request: Request): void {
    request.coordinator = undefined
    this.#enter(request, 'paused', request.deadlineMs)
  }

  failAll(code: 'unauthorized' | 'unavailable', why: string): void {
    for (const request of this.inFlight.values()) this.#fail(request, unanswered(request, code, why))
  }

  close(): void {
    this.#wheel.close()
    this.failAll('unavailable', 'the client was closed before the reply arrived')
  }

  /** While the program was blocked, its requests could neither leave nor take their next step. */
  #resumed(lateMs: number): void {
    this.#admitSoon()
    if (lateMs < blockedMsMin) return
    this.resumedMs = this.#clock.now()
    for (const request of this.inFlight.values()) {
      if (request.extensions++ >= extensionsMax) continue
      const awaitsDeadline = request.dueMs >= request.deadlineMs
      const extraMs = Math.min(lateMs, this.resumedMs + request.timeoutMs - request.deadlineMs)
      request.deadlineMs += extraMs
      if (request.isWrite && this.#options.waitsForRoom !== true) request.graceMs += extraMs
      this.#wait(request, awaitsDeadline ? request.deadlineMs : Math.max(request.dueMs, this.resumedMs + blockedMsMin))
    }
  }

  /** The time of the request's state is up. */
  #due(request: Request): void {
    if (request.state === 'ended') return
    const nowMs = this.#clock.now()
    if (request.state === 'queued') return this.#foundNoRoom(request)
    if (request.state === 'backing-off') return this.#requeue(request, nowMs)
    if (request.deadlineMs <= nowMs) {
      request.coordinator?.penalise(nowMs)
      this.figures.timeouts += 1
      return this.#fail(request, unanswered(request, 'timeout', `no answer within ${request.timeoutMs} ms${whereOf(request)}`))
    }
    assert(request.state !== 'new', 'a request has begun before its time is up')
    switch (request.state) {
      case 'peeking':
      case 'peeking-more':
        if (this.#directReads!.hedge(request, this.routes!, nowMs)) this.#flushPeeks()
        return
      case 'paused':
        return this.#askCoordinator(request, nowMs)
      case 'sent':
        return request.isWrite ? this.#checkHost(request, request.coordinator!, nowMs) : this.#hedge(request, nowMs)
      case 'checked':
        this.#foundSlow(request, nowMs)
        return this.#awaitOverdue(request, request.coordinator!, nowMs)
      case 'overdue':
        return this.#awaitOverdue(request, request.coordinator!, nowMs)
    }
  }

  // ---- waiting for room

  /** Places are handed on at the end of the turn, so that no request starts in the middle of another's transition. */
  #admitSoon(): void {
    if (this.reads.canAdmit || this.writes.canAdmit) this.flushSoon()
  }

  /** @returns false if that has to wait: the program was blocked, and `#resumed` is about to give the time back */
  #admit(window: RequestWindow<Request>): boolean {
    const { waiting } = window
    for (let old = waiting.overtaken; old !== undefined; old = waiting.overtaken) this.#foundNoRoom(old)
    if (!window.canAdmit) return true
    const nowMs = this.#clock.now()
    if (nowMs - this.#wheel.wakeMs >= blockedMsMin) return false
    while (window.canAdmit) {
      const request = window.admitNext(nowMs)
      if (request.deadlineMs - nowMs < window.reserveMs(request.timeoutMs)) this.#foundNoRoom(request)
      else this.#start(request, nowMs)
    }
    return true
  }

  #backOff(request: Request, window: RequestWindow<Request>, why: Fault, nowMs: number): void {
    const retryAfterMs = why.retryAfterMs || limits.overloadRetryMs
    window.refused(request.begunMs, nowMs)
    // A refusal comes quickly, but must not make its host look quicker than the other owners.
    request.coordinator?.took(nowMs - request.begunMs + retryAfterMs, nowMs)
    request.coordinator = undefined
    const dueMs = nowMs + overloadPauseMs(retryAfterMs, request.backOffs, this.#options.random())
    const isLate = request.deadlineMs - dueMs < window.reserveMs(request.timeoutMs)
    if (isLate || request.signal?.aborted === true) return this.#fail(request, errorOf(why))
    request.backOffs += 1
    this.figures.retries += 1
    if (request.isWrite) this.#renumber(request)
    this.#enter(request, 'backing-off', dueMs)
  }

  #requeue(request: Request, nowMs: number): void {
    request.window!.requeue(request, nowMs)
    this.#enter(request, 'queued', request.deadlineMs)
    this.#admitSoon()
  }

  /** The request goes on without its place, since what it waits for must not hold up the program's other calls. */
  #stepAside(request: Request): void {
    request.window?.release(request)
    this.#admitSoon()
  }

  #foundNoRoom(request: Request): void {
    this.figures.refused += 1
    const { waiting } = request.window!
    const isOvertaken = waiting.isLateInOrder(request)
    const nowMs = this.#clock.now()
    waiting.missed(request, nowMs)
    // Reads and writes compete for the same hosts, so an overload of one window is evidence for the other.
    if (waiting.isLateInOrder(request)) (request.isWrite ? this.reads : this.writes).waiting.missed(request, nowMs)
    if (this.#bus.connected) return this.#giveUp(request, isOvertaken ? errorOf(overtakenFault) : noRoom(request))
    // It fails like the requests ahead of it, which wait for the connection.
    const code = this.#options.awaitsResume === true ? 'timeout' : 'unavailable'
    this.#giveUp(request, withoutEffect(request, code, this.withFailure('there is no connection to the cluster')))
  }

  withFailure(why: string): string {
    return why + (this.#options.failureText?.() ?? '')
  }

  // ---- requests to a coordinator

  /** Late answers of the owners are dropped. */
  #stopPeeking(request: Request): void {
    if (request.directRead === undefined) return
    request.directRead = undefined
    this.#renumber(request)
  }

  /** @param failed a coordinator that is asked only if there is no other */
  #askCoordinator(request: Request, nowMs: number, failed?: CoordinatorHandle): void {
    assert(!request.isWrite || request.coordinator === undefined, 'a write is sent again only after an attempt without effect')
    this.#stopPeeking(request)
    const isForFirst = request.isInSeries || isConditional(request.message as StoreRequest) || this.#isVoted(request)
    const coordinator = this.routes?.pick(request.position, nowMs, isForFirst, failed, this.#flush)
    if (coordinator === undefined) {
      this.#doubtRing(nowMs)
      return this.#retry(request, noRoute, 'no host of the ring can be reached', nowMs)
    }
    request.coordinator = coordinator
    this.#send(request, coordinator.to, nowMs)
  }

  #send(request: Request, to: Ref, nowMs: number): void {
    const { deadlineMs, traceparent, message, timeoutMs, hedges } = request
    const budgetMs = deadlineMs - request.graceMs - nowMs
    // On the wire, a budget of 0 would mean that there is no deadline.
    if (budgetMs <= 0 && request.isWrite) {
      this.figures.timeouts += 1
      return this.#fail(request, withoutEffect(request, 'timeout', `it could not be sent within ${timeoutMs} ms`))
    }
    // A program may work for long before its turn ends, so the budgets of its writes count from the flush.
    const isOfProgram = this.#options.waitsForRoom === true
    if (!this.#bus.send({ to, lane: 'data', budgetMs, traceparent, message, atMs: isOfProgram ? undefined : nowMs })) {
      if (!this.#bus.connected && this.#options.awaitsResume === true) return this.#awaitResume(request)
      if (!this.#bus.connected) return this.#retry(request, noRoute, 'there is no connection to the cluster', nowMs)
      const error = notTaken(request)
      request.coordinator = undefined
      if (request.window !== undefined && error.code === 'overloaded')
        return this.#backOff(request, request.window, error.fault, nowMs)
      this.figures.refused += 1
      return this.#fail(request, error)
    }
    // It may have to wait for credit, and leave with a later flush.
    request.flush = this.#bus.isShort === true ? 0 : this.#flush
    request.sentMs = nowMs
    request.budgetMs = budgetMs
    if (isOfProgram && request.isWrite) this.#unflushed.push(request)
    request.coordinator?.leaves(this.#flush)
    request.coordinator?.asked(nowMs)
    this.flushSoon()
    const delay = this.#hedgeDelay
    let dueMs = deadlineMs
    // A request to a particular actor cannot go elsewhere.
    if (request.to === undefined && request.isWrite) dueMs = nowMs + Math.min(delay.msFor(timeoutMs, 0), delay.lookMs)
    else if (request.to === undefined && hedges < hedgesMax) dueMs = nowMs + delay.msFor(timeoutMs, hedges)
    this.#enter(request, 'sent', dueMs)
  }

  #replied(request: Request, reply: Got | Written, nowMs: number): void {
    if (reply.epoch !== this.routes?.view.epoch) this.#doubtRing(nowMs)
    // Only the contexts of consistent buckets have this vnode id.
    if (reply.kind === 'written' && reply.context.vector[0] === serialsId) this.#learnVoted(request)
    const { coordinator, sentMs } = request
    if (coordinator !== undefined) {
      coordinator.took(nowMs - sentMs, nowMs)
      this.#hedgeDelay.answered(request.tookMs(nowMs))
      // The reply to a hedged get may come from any coordinator that was asked.
      this.#budget.heard(request.hedges === 0 ? coordinator : undefined, sentMs, nowMs)
    }
    this.#succeed(request, reply, nowMs)
  }

  #refused(request: Request, refusal: Refused, nowMs: number): void {
    const why = refusal.fault
    if (request.to !== undefined) return this.#fail(request, errorOf(why))
    if (refusal.epoch !== this.routes?.view.epoch) this.#doubtRing(nowMs)
    if (why.takesVotes === true) this.#learnVoted(request)
    if (request.directRead !== undefined && why.code === 'unavailable') return this.#askCoordinator(request, nowMs)
    this.#stopPeeking(request)
    const cause = causeOfRefusal(refusal)
    if (cause === undefined) this.#fail(request, errorOf(ownDoubt(request, why)))
    else this.#retry(request, cause, why, nowMs)
  }

  #undelivered(request: Request, reason: UndeliveredReason, nowMs: number): void {
    if (request.directRead !== undefined) return this.#askCoordinator(request, nowMs)
    const cause = causeOfUndelivered(reason)
    const where = whereOf(request, 'at')
    if (cause === undefined) {
      this.figures.timeouts += 1
      this.#fail(request, withoutEffect(request, 'timeout', `it arrived${where} after its timeout of ${request.timeoutMs} ms`))
    } else if (reason === 'overloaded') this.#retry(request, cause, `too many requests are waiting${where}`, nowMs)
    else this.#retry(request, cause, `the actor that handles this request is not running${where} (${reason})`, nowMs)
  }

  /** An attempt had no effect. @param why the refusal or a description, for the error if there is no further attempt */
  #retry(request: Request, cause: RetryCause, why: Fault | string, nowMs: number): void {
    const { coordinator: failed, retries, window } = request
    const error = () =>
      typeof why === 'string'
        ? withoutEffect(request, cause.code, this.withFailure(`${why}: tried ${retries + request.backOffs + 1} times`))
        : errorOf(why)
    const code = typeof why === 'string' || cause === heldUp ? cause.code : why.code
    if (code === 'overloaded' && window !== undefined)
      return this.#backOff(request, window, typeof why === 'string' ? error().fault : why, nowMs)
    if (code === 'rate_limited') this.#stepAside(request)
    if (cause.isOfHost === true) failed?.penalise(nowMs)
    request.coordinator = undefined
    const terms = this.#bus.connected ? cause : reconnecting
    const pauseMs = pauseMsAfter(terms, retries, request.deadlineMs - nowMs, this.#options.random())
    const isFinal = pauseMs === undefined || request.to !== undefined || request.signal?.aborted === true
    if (isFinal || (code === 'overloaded' && !this.#budget.spend(nowMs))) return this.#fail(request, error())
    request.retries += 1
    this.figures.retries += 1
    if (request.isWrite) this.#renumber(request)
    // The hosts asked for less load, so no further ones are asked if one is slow.
    if (cause.retryAfterMs !== undefined) request.hedges = hedgesMax
    if (pauseMs === 0) this.#askCoordinator(request, nowMs, failed)
    else this.#enter(request, 'paused', nowMs + pauseMs)
  }

  /** Sends a slow get to another coordinator as well. */
  #hedge(request: Request, nowMs: number): void {
    this.#foundSlow(request, nowMs)
    if (!this.#budget.allowsHedge([request.coordinator!], request.sentMs, nowMs))
      return this.#enter(request, 'sent', nextLookMs(request.sentMs, nowMs))
    request.hedges += 1
    this.figures.hedges += 1
    this.#askCoordinator(request, nowMs, request.coordinator)
  }

  #foundSlow(request: Request, nowMs: number): void {
    const { coordinator, hedges, sentMs } = request
    if (this.#budget.isBusy(coordinator!, sentMs, nowMs)) return
    this.#stepAside(request)
    if (hedges >= hedgesMax) return
    coordinator!.penalise(nowMs)
    this.#doubtRing(nowMs)
  }

  /**
   * Checks whether the host of a slow write is still up. The broker reports a missing host only in reply to a message sent to it,
   * and none is sent while all writes wait for that host. So the write sends a `host-check`, which a coordinator ignores.
   */
  #checkHost(request: Request, coordinator: CoordinatorHandle, nowMs: number): void {
    const { sentMs, deadlineMs, timeoutMs } = request
    this.#enter(request, 'checked', Math.max(nowMs + 1, sentMs + this.#hedgeDelay.msFor(timeoutMs, 0)))
    // Another write has checked since then, or the broker has already reported it.
    if (Math.max(coordinator.lookedMs, coordinator.goneMs) >= sentMs) return
    coordinator.lookedMs = nowMs
    // It has a number of its own, so that its refusal is not taken for that of the write.
    const replyTo = { ...(request.message as StoreRequest).replyTo, correlation: this.nextCorrelation() }
    const message = { kind: 'host-check', put: request.correlation, replyTo }
    // Keep new requests away from a host that may be down.
    coordinator.leaves(this.#flush, Number.POSITIVE_INFINITY)
    this.flushSoon()
    this.#bus.send({ to: coordinator.to, lane: 'data', budgetMs: deadlineMs - nowMs, traceparent: undefined, message })
  }

  /** A write is not sent to another coordinator, since the first may have stored it. Once that host is gone, it fails. */
  #awaitOverdue(request: Request, coordinator: CoordinatorHandle, nowMs: number): void {
    const { sentMs } = request
    if (coordinator.hasLost(sentMs, nowMs) || isLost(this.#cutMs, sentMs, nowMs)) {
      this.figures.lost += 1
      return this.#fail(
        request,
        unanswered(request, 'unavailable', `the connection was lost while waiting for a reply${whereOf(request)}`)
      )
    }
    if (!this.#budget.isBusy(coordinator, sentMs, nowMs)) this.#stepAside(request)
    const goneAtMs = Math.max(coordinator.goneMs, this.#cutMs)
    const isGone = goneAtMs >= sentMs && goneAtMs + goneMs > nowMs
    this.#enter(request, 'overdue', (isGone ? goneAtMs : nowMs) + goneMs)
  }

  // ---- transitions

  /** @param dueMs when the state's time is up, unless the deadline comes first */
  #enter(request: Request, state: Request['state'], dueMs: number): void {
    request.enter(state)
    this.#wait(request, dueMs)
  }

  #wait(request: Request, dueMs: number): void {
    this.#wheel.remove(request)
    this.#wheel.add(request, Math.min(dueMs, request.deadlineMs))
  }

  #succeed(request: Request, reply: Got | Written, nowMs: number): void {
    this.#budget.succeeded()
    // A wait for the connection says nothing about the hosts.
    request.window?.answered(Math.min(request.tookMs(nowMs), nowMs - request.sentMs), nowMs)
    this.#answer(request, reply)
  }

  #answer(request: Request, answer: Answer): void {
    this.#end(request)
    request.resolve(answer)
  }

  #fail(request: Request, error: Error): void {
    this.#giveUp(request, identifyFailure(request, error))
  }

  /** Fails a request that no host knows, and that therefore has no id to look up. */
  #giveUp(request: Request, error: Error): void {
    this.#end(request)
    request.reject(error)
  }

  #end(request: Request): void {
    request.enter('ended')
    request.directRead = undefined
    this.inFlight.delete(request.correlation)
    this.#wheel.remove(request)
    request.window?.remove(request)
    request.window = undefined
    this.#admitSoon()
  }

  #renumber(request: Request): void {
    this.inFlight.delete(request.correlation)
    request.renumber(this.nextCorrelation())
    this.inFlight.set(request.correlation, request)
  }

  // ---- what replies teach

  #isVoted({ message }: Request): boolean {
    return this.#voted.size > 0 && this.#voted.has(bucketOf((message as StoreRequest).key))
  }

  #learnVoted(request: Request): void {
    if (this.#isVoted(request)) return
    if (this.#voted.size >= votedBucketsMax) this.#voted.clear()
    this.#voted.add(bucketOf((request.message as StoreRequest).key))
  }

  #doubtRing(nowMs: number): void {
    if (nowMs - this.#staleAtMs < this.#staleMs) return
    this.#staleAtMs = nowMs
    this.#staleMs = Math.min(Math.max(this.#staleMs * 2, staleMsMin), staleMsMax)
    this.#options.onStale?.()
  }

  // ---- batches

  /** Everything that is queued in one turn of the event loop leaves together at its end. */
  flushSoon(): void {
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    this.#clock.defer(this.#endTurn)
  }

  readonly #endTurn = (): void => {
    this.turns++
    this.reads.waiting.endTurn()
    this.writes.waiting.endTurn()
    const isAdmitted = this.#admit(this.reads) && this.#admit(this.writes)
    this.#flushNow()
    this.#isFlushDue = false
    if (isAdmitted) this.#admitSoon()
  }

  #flushPeeks(): void {
    this.flushSoon()
    if (this.#directReads!.hasFullList) this.#flushNow()
  }

  #flushNow(): void {
    this.#directReads?.sendLists(this.#flush + 1)
    this.#bus.flush(this.#flush++)
    if (this.#unflushed.length === 0) return
    // A call must not time out while a host may still begin it.
    const nowMs = this.#clock.now()
    for (const request of this.#unflushed) request.deadlineMs = Math.max(request.deadlineMs, nowMs + request.budgetMs)
    this.#unflushed.length = 0
  }
}
