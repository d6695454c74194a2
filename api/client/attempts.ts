import type { GetRequest, PutRequest, Refused, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Peeked, PeekedList } from '../../actors/vnode/peek-protocol.ts'
import type { Bus, Envelope, Ref, ThreadAddress, UndeliveredReason } from '../../bus/bus.ts'
import type { Fault } from '../../model/fault.ts'
import type { Clock } from '../../runtime/clock.ts'
import { IdTable } from '../../runtime/id-table.ts'
import { AttemptFigures } from './attempt-figures.ts'
import type { AttemptsOptions } from './attempts-options.ts'
import { TimeoutWheel } from './timeout-wheel.ts'
import { errorOf } from './errors.ts'
import { OwnerReads } from './owner-reads.ts'
import { HedgeDelay } from './hedge-delay.ts'
import { identifyFailure, notTaken, ownDoubt, unanswered, whereOf, withoutEffect } from './request-fault.ts'
import type { Answer, Request } from './request.ts'
import { delayMsOf, goneMs, hedgesMax, isLost, refusalsMax, setbacksMax, toldBy, troublesOfOneHost } from './retry-terms.ts'
import type { Coordinator, Routes } from './routes.ts'
import { TurnFlush } from './turn-flush.ts'
import { VotedBuckets } from './voted-buckets.ts'
import { lostBatchOf } from './lost-batch.ts'

/**
 * The requests in flight: sends each to a coordinator until it is answered or times out. An attempt is repeated only if it
 * certainly had no effect. A write whose outcome is unknown is never sent twice.
 */
export class Attempts {
  /** By correlation. */
  readonly inFlight = new IdTable<Request>()
  routes: Routes | undefined = undefined
  readonly figures = new AttemptFigures()
  readonly #hedgeDelay = new HedgeDelay()
  /** When the connection was last lost, along with the answers on their way. */
  #cutMs = Number.NEGATIVE_INFINITY
  readonly #bus: Bus
  readonly #clock: Clock
  readonly #options: AttemptsOptions
  readonly #wheel: TimeoutWheel<Request>
  readonly flush: TurnFlush
  readonly #reads: OwnerReads
  readonly #voted = new VotedBuckets()

  constructor(options: AttemptsOptions) {
    this.#bus = options.bus
    this.#clock = options.clock
    this.flush = new TurnFlush(options.bus, options.clock)
    this.#options = options
    this.#reads = new OwnerReads(
      {
        bus: options.bus,
        clock: options.clock,
        random: () => options.random(),
        flush: this.flush,
        figures: this.figures,
        hedgeDelay: this.#hedgeDelay,
        routes: () => this.routes,
        isVoted: request => this.#voted.has(request),
        isInFlight: request => this.inFlight.get(request.correlation) === request,
        wait: (request, dueMs) => this.#wait(request, dueMs),
        nextCorrelation: () => options.nextCorrelation(),
        renumber: request => this.#renumber(request),
        askCoordinator: (request, nowMs) => this.#attempt(request, nowMs, undefined),
        answer: (request, answer) => this.answer(request, answer)
      },
      options.asksOwners
    )
    this.#wheel = new TimeoutWheel<Request>(options.clock, request => this.#due(request))
  }

  /** @param request a request to the store, or to the actor in its `to` */
  begin(request: Request, nowMs: number): void {
    this.inFlight.set(request.correlation, request)
    if (request.to !== undefined) this.#send(request, request.to, request.timeoutMs)
    else if (request.message.kind !== 'get') this.#attempt(request, nowMs, undefined)
    else this.#reads.begin(request, nowMs)
  }

  answer(request: Request, answer: Answer): void {
    if (answer.kind === 'written') this.#voted.written(request, answer as Written)
    if (request.coordinator !== undefined) this.#hedgeDelay.answered(this.#clock.now() - request.deadlineMs + request.timeoutMs)
    this.#end(request)
    request.resolve(answer)
    this.#reads.ended(request, answer)
  }

  fail(request: Request, error: Error): void {
    identifyFailure(request, error)
    this.#end(request)
    request.reject(error)
    this.#reads.ended(request, undefined)
  }

  /** An owner reported what it holds. */
  peeked(request: Request, answer: Peeked): void {
    this.#reads.peeked(request, answer)
  }

  /** An owner answered several gets in one message. @param list correlation id of the list of peeks */
  peekedList(list: number, { answers }: PeekedList): void {
    this.#reads.listAnswered(list)
    for (const { number, peeked } of answers) {
      const request = this.inFlight.get(number)
      if (request !== undefined) this.#reads.peeked(request, peeked)
    }
  }

  /** Handles a correlation id that matches no request. It may belong to a list of peeks that an owner did not accept. */
  listLost(number: number): void {
    this.#reads.listLost(number)
  }

  refusedBy(request: Request, { fault: why, epoch }: Refused): void {
    if (why.takesVotes === true && request.to === undefined) this.#voted.add((request.message as GetRequest).key)
    if (request.direct !== undefined && why.code === 'unavailable') return this.#reads.askCoordinator(request)
    if (request.direct !== undefined) this.#reads.giveUp(request)
    const overloaded = why.code === 'overloaded' && why.outcome !== 'indeterminate'
    // The coordinator does not know the ring yet, or disagrees with the owner about it.
    const unavailable = why.code === 'unavailable' && why.outcome === 'refused'
    // The host has only just started, or its disk is full, failing or damaged: another owner may serve the request.
    const isOfThatHost = why.outcome === 'refused' && (troublesOfOneHost.includes(why.code) || (unavailable && epoch === ''))
    if (isOfThatHost) request.coordinator?.penalise(this.#clock.now())
    const mayFail = isOfThatHost ? setbacksMax : refusalsMax
    const retryAfterMs = toldBy(why)
    const hasToWait = retryAfterMs > 0 && (overloaded || why.code === 'rate_limited')
    if (request.to === undefined && request.setbacks < refusalsMax && hasToWait) {
      this.#retryAfter(request, why, retryAfterMs)
    } else if (request.to === undefined && request.setbacks < mayFail && (overloaded || unavailable || isOfThatHost)) {
      this.#retry(request, overloaded ? 'overloaded' : 'unavailable', why.detail)
    } else {
      this.fail(request, errorOf(ownDoubt(request, why)))
    }
  }

  undelivered(request: Request, reason: UndeliveredReason): void {
    if (request.direct !== undefined) return this.#reads.askCoordinator(request)
    if (reason === 'expired') {
      this.figures.timeouts += 1
      const why = `it arrived after its timeout of ${request.timeoutMs} ms${whereOf(request)}`
      this.fail(request, withoutEffect(request, 'timeout', why))
    } else if (reason === 'overloaded') {
      this.#retry(request, 'overloaded', `too many requests are waiting there${whereOf(request)}`)
    } else {
      request.coordinator?.penalise(this.#clock.now())
      this.#retry(request, 'unavailable', `there is no such actor${whereOf(request)} (${reason})`)
    }
  }

  /** The thread will soon stop accepting requests. */
  endsSoon(thread: ThreadAddress): void {
    const nowMs = this.#clock.now()
    this.routes?.coordinator(thread)?.endsSoon(nowMs)
    this.#options.stale.doubted(nowMs)
  }

  /** The broker reported that nothing listens at `thread`, for the batch of that flush. */
  unreachable(thread: ThreadAddress, flush: number | undefined): void {
    const nowMs = this.#clock.now()
    const coordinator = this.routes?.coordinator(thread)
    if (coordinator !== undefined) {
      coordinator.penalise(nowMs)
      coordinator.goneMs = nowMs
      this.#options.stale.doubted(nowMs)
    }
    const why = `nothing listens at ${thread}, whose host may be down`
    const { asks, direct, lost, doubtful } = lostBatchOf(this.inFlight.values(), thread, coordinator, flush)
    for (const request of asks) this.fail(request, unanswered(request, 'unavailable', why))
    for (const request of direct) this.#reads.askCoordinator(request)
    for (const request of doubtful) this.#wait(request, Math.min(request.deadlineMs, nowMs + goneMs))
    for (const request of lost) {
      request.isResent = request.isWrite
      this.#retry(request, 'unavailable', why)
    }
  }

  /** The connection is lost: answers on their way will not arrive. */
  disconnected(): void {
    this.#cutMs = this.#clock.now()
  }

  close(): void {
    this.#wheel.close()
    for (const request of this.inFlight.values()) {
      request.reject(unanswered(request, 'unavailable', 'the client was closed before the answer came'))
    }
    this.inFlight.clear()
  }

  #renumber(request: Request): void {
    this.inFlight.delete(request.correlation)
    request.renumber(this.#options.nextCorrelation())
    this.inFlight.set(request.correlation, request)
  }

  #attempt(request: Request, nowMs: number, failed: Coordinator | undefined): void {
    const isForFirst = request.isConditional || this.#voted.has(request)
    const coordinator = this.routes?.pick(request.partition, nowMs, isForFirst, failed, this.flush.number)
    if (coordinator === undefined) {
      this.#options.stale.doubted(nowMs)
      this.#retry(request, 'unavailable', 'no host of the ring can be reached')
      return
    }
    request.coordinator = coordinator
    this.#send(request, coordinator.to, request.deadlineMs - nowMs)
  }

  #send(request: Request, to: Ref, leftMs: number): void {
    const envelope: Envelope = { to, lane: 'data', budgetMs: leftMs, traceparent: request.traceparent, message: request.message }
    if (!this.#bus.send(envelope)) {
      this.#unsent(request)
      return
    }
    // It may have to wait for credit, and leave with a later flush.
    request.flush = this.#bus.isShort === true ? 0 : this.flush.number
    request.sentMs = request.deadlineMs - leftMs
    request.coordinator?.leaves(this.flush.number)
    this.flush.soon()
    // A request to a particular actor cannot go elsewhere.
    const isWatched = request.to === undefined && (request.isWrite || request.slowness < hedgesMax)
    const waits = request.isWrite ? 0 : request.slowness
    let waitMs = isWatched ? Math.min(leftMs, this.#hedgeDelay.msFor(request.timeoutMs, waits)) : leftMs
    request.hasLooked = false
    if (isWatched && request.isWrite) waitMs = Math.min(waitMs, this.#hedgeDelay.lookMs)
    this.#wait(request, request.deadlineMs - leftMs + waitMs)
  }

  #unsent(request: Request): void {
    if (!this.#bus.connected) return this.#retry(request, 'unavailable', 'there is no connection to the cluster')
    this.figures.refused += 1
    this.fail(request, notTaken(request))
  }

  /** The refusal said when to retry: wait that long, and longer each time. Fail at once if that would be after the deadline. */
  #retryAfter(request: Request, why: Fault, retryAfterMs: number): void {
    const nowMs = this.#clock.now()
    const delayMs = retryAfterMs * 2 ** request.setbacks * (1 + this.#options.random())
    if (nowMs + delayMs >= request.deadlineMs) {
      this.fail(request, errorOf(why))
      return
    }
    request.setbacks += 1
    request.coordinator = undefined
    // Don't add load by asking other hosts as well.
    request.slowness = hedgesMax
    this.#countRetry(request)
    this.#wait(request, nowMs + delayMs)
  }

  /** Counts another attempt. A write also gets a new correlation id. */
  #countRetry(request: Request): void {
    this.figures.retries += 1
    if (request.isWrite) this.#renumber(request)
  }

  /** An attempt had no effect: retry a little later, within the deadline and the limit of attempts. */
  #retry(request: Request, code: 'overloaded' | 'unavailable', why: string): void {
    request.setbacks += 1
    const failed = request.coordinator
    request.coordinator = undefined
    const nowMs = this.#clock.now()
    // If a coordinator is gone, ask another one without delay.
    const delayMs =
      code === 'unavailable' && failed !== undefined && request.setbacks === 1
        ? 0
        : delayMsOf(request.setbacks, this.#options.random())
    // While the bus is reconnecting, retry until the deadline.
    const isEnough = this.#bus.connected && request.setbacks > (code === 'overloaded' ? refusalsMax : setbacksMax)
    if (request.to !== undefined || isEnough || nowMs + delayMs >= request.deadlineMs) {
      this.fail(request, withoutEffect(request, code, `${why}: tried ${request.setbacks} times`))
      return
    }
    this.#countRetry(request)
    if (delayMs > 0) this.#wait(request, nowMs + delayMs)
    else this.#attempt(request, nowMs, failed)
  }

  /** Called by the wheel at the deadline, at the time of the next attempt, or when a coordinator counts as slow. */
  #due(request: Request): void {
    // It may have ended together with another request that was due.
    if (this.inFlight.get(request.correlation) !== request) return
    const nowMs = this.#clock.now()
    const { coordinator } = request
    if (request.deadlineMs <= nowMs) {
      coordinator?.penalise(nowMs)
      this.figures.timeouts += 1
      this.fail(request, unanswered(request, 'timeout', `no answer within ${request.timeoutMs} ms${whereOf(request)}`))
    } else if (this.#reads.due(request, nowMs)) {
      return
    } else if (coordinator === undefined && request.to === undefined) {
      this.#attempt(request, nowMs, undefined)
    } else if (request.isWrite && !request.hasLooked && coordinator !== undefined) {
      this.#checkHost(request, coordinator, nowMs)
    } else {
      if (request.slowness === 0 || !request.isWrite) {
        coordinator?.penalise(nowMs)
        this.#options.stale.doubted(nowMs)
      }
      request.slowness += 1
      if (request.isWrite) return this.#waitOrGiveUp(request, nowMs)
      // The first of the two answers wins.
      this.figures.hedges += 1
      this.#attempt(request, nowMs, coordinator)
    }
  }

  /** A write is not sent to another coordinator, since the first may have stored it. Once that host is gone, give up. */
  #waitOrGiveUp(request: Request, nowMs: number): void {
    const { coordinator, sentMs, deadlineMs } = request
    if (coordinator?.hasLost(sentMs, nowMs) !== true && !isLost(this.#cutMs, sentMs, nowMs)) {
      const goneAtMs = Math.max(coordinator?.goneMs ?? this.#cutMs, this.#cutMs)
      const isGone = goneAtMs >= sentMs && goneAtMs + goneMs > nowMs
      return this.#wait(request, Math.min(deadlineMs, (isGone ? goneAtMs : nowMs) + goneMs))
    }
    this.figures.lost += 1
    this.fail(request, unanswered(request, 'unavailable', `the path of its reply was lost${whereOf(request)}`))
  }

  /**
   * Checks whether the host of a slow write is still up. The broker reports a missing host only in reply to a message sent to it,
   * and none is sent while all writes wait for that host. A coordinator that is merely slow does not reply to this question.
   */
  #checkHost(request: Request, coordinator: Coordinator, nowMs: number): void {
    request.hasLooked = true
    // Another write has asked since then, or the broker has already reported it.
    if (Math.max(coordinator.lookedMs, coordinator.goneMs) >= request.sentMs) return this.#waitUntilSlow(request, nowMs)
    coordinator.lookedMs = nowMs
    const { to } = coordinator
    const { message, deadlineMs } = request
    const replyTo = { ...(message as PutRequest).replyTo, correlation: this.#options.nextCorrelation() }
    const recall = { kind: 'recall', put: request.correlation, replyTo }
    // Keep new requests away from a host that may be down.
    coordinator.leaves(this.flush.number, Number.POSITIVE_INFINITY)
    this.flush.soon()
    this.#bus.send({ to, lane: 'data', budgetMs: deadlineMs - nowMs, traceparent: undefined, message: recall })
    this.#waitUntilSlow(request, nowMs)
  }

  /** Waits until the request's coordinator counts as slow. */
  #waitUntilSlow(request: Request, nowMs: number): void {
    const { deadlineMs, timeoutMs, sentMs } = request
    this.#wait(request, Math.min(deadlineMs, Math.max(nowMs + 1, sentMs + this.#hedgeDelay.msFor(timeoutMs, 0))))
  }

  #wait(request: Request, dueMs: number): void {
    this.#wheel.remove(request)
    this.#wheel.add(request, dueMs)
  }

  #end(request: Request): void {
    this.inFlight.delete(request.correlation)
    this.#wheel.remove(request)
  }
}
