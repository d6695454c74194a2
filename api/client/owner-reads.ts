import type { GetRequest, Got } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Peeked } from '../../actors/vnode/peek-protocol.ts'
import type { Bus } from '../../bus/bus.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { AttemptFigures } from './attempt-figures.ts'
import { type DirectRead, DirectReads } from './direct-reads.ts'
import { PeekLists } from './peek-lists.ts'
import type { HedgeDelay } from './hedge-delay.ts'
import type { Answer, Request } from './request.ts'
import type { Routes } from './routes.ts'
import { copyOf, SharedReads } from './shared-reads.ts'
import type { TurnFlush } from './turn-flush.ts'

/** Parts of the client that gets use. */
export interface OwnerReadsOptions {
  readonly bus: Bus
  readonly clock: Clock
  random(): number
  readonly flush: TurnFlush
  readonly figures: AttemptFigures
  readonly hedgeDelay: HedgeDelay
  routes(): Routes | undefined
  /** Whether the bucket is known to be consistent, so that only its coordinators may answer. */
  isVoted(request: Request): boolean
  isInFlight(request: Request): boolean
  /** Returns a number for a new message. */
  nextCorrelation(): number
  /** Calls `due` for the request at that time. */
  wait(request: Request, dueMs: number): void
  /** Gives the request a new id, so that late answers to the old one are dropped. */
  renumber(request: Request): void
  askCoordinator(request: Request, nowMs: number): void
  answer(request: Request, answer: Answer): void
}

/**
 * Runs gets. Gets of the same key share a read, which asks the key's owners. If the owners differ, are slow or are down, the read
 * goes to a coordinator.
 */
export class OwnerReads {
  readonly #options: OwnerReadsOptions
  readonly #direct: DirectReads | undefined
  readonly #shared = new SharedReads<Request>()
  readonly #lists: PeekLists

  /** @param asksOwners false: every get goes to a coordinator */
  constructor(options: OwnerReadsOptions, asksOwners: boolean) {
    this.#options = options
    this.#lists = new PeekLists(options, request => this.askCoordinator(request))
    this.#direct = asksOwners ? new DirectReads(() => options.random()) : undefined
  }

  begin(request: Request, nowMs: number): void {
    // A traced get never shares a read, because its messages have to carry its trace.
    const isAlone = this.#direct === undefined || request.traceparent !== undefined
    if (isAlone || !this.#shared.waits(request)) this.#read(request, nowMs)
    else this.#options.wait(request, Math.min(request.deadlineMs, nowMs + this.#direct.hedgeMs))
  }

  listAnswered(number: number): void {
    this.#lists.answered(number)
  }

  /** An owner did not receive a list of questions, or refused it. @param number ignored if it belongs to no list */
  listLost(number: number): void {
    this.#lists.lost(number)
  }

  /** An owner reported what it holds. */
  peeked(request: Request, answer: Peeked): void {
    const { direct } = request
    if (direct === undefined) return
    const owner = direct.owners[answer.slot]
    if (owner !== undefined && answer.takesLists === true) owner.takesLists = true
    const outcome = direct.answered(answer)
    if (outcome === 'waiting') return
    if (outcome === 'too-few') this.#direct?.learn(request.message as GetRequest, answer)
    if (outcome !== 'agreed') return this.askCoordinator(request)
    this.#options.figures.direct += 1
    // A slow read was already counted when it was found slow.
    if (request.slowness === 0) this.#direct?.ended(direct, this.#options.clock.now())
    request.slowness = 0
    this.#options.answer(request, direct.got())
  }

  /** The request's wait has expired. @returns false if the request neither waits for another read nor asks owners */
  due(request: Request, nowMs: number): boolean {
    const { direct } = request
    if (request.isWaiting) {
      // The reads in flight are slow: start another one for all that wait.
      this.#read(this.#shared.next(request.reads!)!, nowMs)
    } else if (direct !== undefined) {
      if (request.slowness === 0) this.#direct?.ended(direct, nowMs)
      this.#ownersAreSlow(request, direct, nowMs)
    } else return false
    return true
  }

  /** Answers the gets that share the read, or lets them read for themselves; then starts the next read. */
  ended(request: Request, answer: Answer | undefined): void {
    if (request.reads === undefined) return
    const { clock, figures, isInFlight } = this.#options
    const nowMs = clock.now()
    for (const follower of request.followers ?? []) {
      if (!isInFlight(follower)) continue
      if (answer === undefined) this.#read(follower, nowMs)
      else {
        figures.shared += 1
        this.#options.answer(follower, copyOf(answer as Got))
      }
    }
    const next = this.#shared.ended(request)
    if (next !== undefined) this.#read(next, nowMs)
  }

  /** Stops asking owners; late answers are dropped. */
  giveUp(request: Request): void {
    if (request.direct === undefined) return
    request.direct = undefined
    request.slowness = 0
    this.#options.renumber(request)
  }

  askCoordinator(request: Request): void {
    this.giveUp(request)
    this.#options.askCoordinator(request, this.#options.clock.now())
  }

  #read(request: Request, nowMs: number): void {
    for (const follower of request.followers ?? []) this.#options.wait(follower, follower.deadlineMs)
    if (!this.#askOwners(request, nowMs)) this.#options.askCoordinator(request, nowMs)
  }

  /** @returns false if a coordinator has to be asked */
  #askOwners(request: Request, nowMs: number): boolean {
    const routes = this.#options.routes()
    if (this.#direct === undefined || routes === undefined || this.#options.isVoted(request)) return false
    const read = this.#direct.begin(request.message as GetRequest, routes, request.partition, nowMs, this.#options.flush.number)
    if (read === undefined) return false
    request.direct = read
    for (let slot = 0; slot < read.owners.length; slot++) {
      if (this.#peek(request, read, slot, slot > 0)) continue
      this.giveUp(request)
      return false
    }
    this.#lists.sendMany()
    this.#options.wait(request, Math.min(request.deadlineMs, nowMs + this.#direct.hedgeMs))
    return true
  }

  #peek(request: Request, read: DirectRead, slot: number, isDigest: boolean): boolean {
    const { bus, flush } = this.#options
    const owner = read.owners[slot]!
    owner.leaves(flush.number)
    if (owner.takesLists && request.traceparent === undefined) {
      this.#lists.add(owner, request, slot, isDigest)
      return true
    }
    const message = this.#direct!.peekOf(read, slot, isDigest, request.message as GetRequest)
    flush.soon()
    return bus.send({ to: owner.to, lane: 'data', budgetMs: request.timeoutMs, traceparent: request.traceparent, message })
  }

  /** Asks one more owner, and after a while a coordinator. */
  #ownersAreSlow(request: Request, read: DirectRead, nowMs: number): void {
    const { figures, hedgeDelay, routes, wait } = this.#options
    const slowMs = read.startedMs + hedgeDelay.msFor(request.timeoutMs, 0)
    if (nowMs >= slowMs) return this.askCoordinator(request)
    request.slowness = 1
    const another = routes()?.anotherOwner(request.partition, read.owners)
    if (another !== undefined) {
      figures.hedges += 1
      read.owners.push(another)
      this.#peek(request, read, read.owners.length - 1, false)
    }
    wait(request, Math.min(request.deadlineMs, slowMs))
  }
}
