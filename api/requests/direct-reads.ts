import type { GetRequest, Got, PeekAsked, PeekListRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import { mayShareRead, setsOnly } from '../../actors/coordinator/option-table.ts'
import { ReplyTimes } from '../../actors/coordinator/reply-times.ts'
import type { Peeked, PeekedList } from '../../actors/vnode/peek-protocol.ts'
import type { Bus } from '../../bus/bus.ts'
import { bucketOf } from '../../model/key.ts'
import { quorumOf } from '../../model/quorum.ts'
import { IdTable } from '../../runtime/id-table.ts'
import type { AttemptBudget } from './attempt-budget.ts'
import { DirectRead } from './direct-read.ts'
import type { Request } from './request.ts'
import { type HedgeDelay, nextLookMs } from './retry-policy.ts'
import type { CoordinatorHandle, Routes } from './routes.ts'

const isServable = setsOnly('level', 'replicas', 'sloppy', 'durability')
/**
 * Share of turns whose gets go to a coordinator anyway: it may ask every owner, and repair stale ones. A share of each turn's gets
 * would wake all owners in every turn, for a few gets each.
 */
const coordinatedShare = 1 / 16
/** Number of buckets whose R is remembered. */
const bucketsMax = 1024
/** How long to wait for owners before asking one more, until their usual times are known. */
const usualMsAtFirst = 25
const ownersMax = 8
/**
 * With this many requests in flight, gets stay with the same owners for `stayFlushes` flushes. Their lists then arrive at threads
 * that are awake. With fewer in flight, an idle owner answers sooner.
 */
const busyMin = 16
/** A prime, so that other owners follow with any N. */
const stayFlushes = 61
/** Once a list of peeks is this long, it is sent without waiting for the end of the turn, so that its owner can start. */
const earlySendSize = 64
/** Most lists of peeks that are remembered until their owner replies. */
const sentListsMax = 1024

/** What direct reads share with the client's other requests, and the three transitions that they ask `Attempts` for. */
export interface DirectReadPorts {
  readonly bus: Bus
  readonly budget: AttemptBudget
  readonly hedgeDelay: HedgeDelay
  readonly inFlight: IdTable<Request>
  readonly figures: { direct: number; hedges: number }
  random(): number
  nextCorrelation(): number
  wait(request: Request, state: 'peeking' | 'peeking-more', dueMs: number): void
  succeed(request: Request, got: Got, nowMs: number): void
  askCoordinator(request: Request): void
}

/**
 * Gets for which the client asks the owners itself. That halves the latency, and relieves coordinators. As many owners as the
 * bucket's quorum requires have to agree, for the same ring. A coordinator handles all other cases: differences, repair,
 * fallbacks, owners that were down, and receipts.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 6.4: client-driven coordination
 */
export class DirectReads {
  readonly #ports: DirectReadPorts
  readonly #times = new ReplyTimes(usualMsAtFirst)
  /** R by bucket, for gets that do not set it. */
  readonly #needed = new Map<string, number>()
  /** The next flush, and whether its gets go to a coordinator. */
  #flush = 1
  #isCoordinated = false
  /** The flush since which gets have stayed with the same owners. */
  #sinceFlush = 1
  /** Lists of peeks that are not sent yet. There are few, because the requests of a turn share owners. */
  #openLists: PeekList[] = []
  readonly #sentLists = new IdTable<readonly Request[]>()

  constructor(ports: DirectReadPorts) {
    this.#ports = ports
  }

  /** Whether the next flush should not wait for the end of the turn. */
  get hasFullList(): boolean {
    for (const { requests } of this.#openLists) if (requests.length >= earlySendSize) return true
    return false
  }

  /** @returns whether the owners are asked with the next flush. If not, the get has to go to a coordinator. */
  begin(request: Request, routes: Routes, nowMs: number): boolean {
    const read = this.#chooseOwners(request.message as GetRequest, routes, request.position, nowMs)
    if (read === undefined) return false
    request.directRead = read
    this.#ports.wait(request, 'peeking', nowMs + this.#times.hedgeMs)
    for (let slot = 0; slot < read.owners.length; slot++) if (!this.#peek(request, read, slot, slot > 0)) return false
    return true
  }

  answered(request: Request, answer: Peeked, nowMs: number): void {
    const { directRead: read } = request
    if (read === undefined) return
    const owner = read.owners[answer.slot]
    if (owner === undefined) return
    if (answer.takesLists === true) owner.takesLists = true
    this.#ports.budget.heard(owner, read.startedMs, nowMs)
    const outcome = read.answered(answer)
    if (outcome === 'waiting') return
    if (outcome === 'too-few') this.#learn(request.message as GetRequest, answer)
    if (outcome !== 'agreed') return this.#ports.askCoordinator(request)
    this.#ports.figures.direct += 1
    // A slow read was already timed when it was found slow.
    if (request.state === 'peeking') this.#times.record(nowMs - read.startedMs)
    this.#ports.succeed(request, read.got(), nowMs)
  }

  listAnswered(list: number, { answers }: PeekedList, nowMs: number): void {
    this.#sentLists.delete(list)
    for (const { number, peeked } of answers) {
      const request = this.#ports.inFlight.get(number)
      if (request !== undefined) this.answered(request, peeked, nowMs)
    }
  }

  /** An owner did not receive the list, or refused it as a whole. @param list ignored if it is not the number of a list */
  listLost(list: number): void {
    const requests = this.#sentLists.get(list) ?? []
    this.#sentLists.delete(list)
    for (const request of requests) if (request.directRead !== undefined) this.#ports.askCoordinator(request)
  }

  /**
   * The owners are slow. Asks one more, and after a while a coordinator.
   * @returns whether one more owner is asked with the next flush
   */
  hedge(request: Request, routes: Routes, nowMs: number): boolean {
    const ports = this.#ports
    const read = request.directRead!
    if (request.state === 'peeking') {
      this.#times.record(nowMs - read.startedMs)
      for (const owner of read.awaited) owner.foundLate(nowMs - read.startedMs, nowMs)
    }
    const slowMs = read.startedMs + ports.hedgeDelay.msFor(request.timeoutMs, 0)
    const another = nowMs < slowMs ? routes.anotherOwner(request.position, read.owners) : undefined
    if (nowMs < slowMs && another === undefined) ports.wait(request, 'peeking-more', slowMs)
    else if (!ports.budget.allowsHedge(read.awaited, read.startedMs, nowMs))
      ports.wait(request, 'peeking-more', nextLookMs(read.startedMs, nowMs))
    else if (another === undefined) ports.askCoordinator(request)
    else {
      ports.wait(request, 'peeking-more', slowMs)
      ports.figures.hedges += 1
      return this.#peek(request, read, read.owners.push(another) - 1, read.hasRecord)
    }
    return false
  }

  /** Hands the open lists to the bus, just before it is flushed. @param next number of the flush after that */
  sendLists(next: number): void {
    const ports = this.#ports
    const lists = this.#openLists
    if (lists.length > 0) this.#openLists = []
    for (const list of lists) {
      const number = ports.nextCorrelation()
      // Some lists are never answered. Their gets were sent elsewhere long ago.
      if (this.#sentLists.size >= sentListsMax) this.#sentLists.clear()
      this.#sentLists.set(number, list.requests)
      const message = list.message(number)
      if (!ports.bus.send({ to: list.owner.to, lane: 'data', budgetMs: list.timeoutMs, traceparent: undefined, message }))
        this.listLost(number)
    }
    this.#flush = next
    this.#isCoordinated = ports.random() < coordinatedShare
    if (ports.inFlight.size < busyMin || next - this.#sinceFlush >= stayFlushes) this.#sinceFlush = next
  }

  /** @returns undefined if the get has to go to a coordinator */
  #chooseOwners({ key, options }: GetRequest, routes: Routes, position: number, nowMs: number): DirectRead | undefined {
    if (!isServable(options)) return undefined
    const { level } = options
    if (level !== undefined && level !== 'one') return undefined
    const learnt = this.#needed.size === 0 ? undefined : this.#needed.get(bucketOf(key))
    const needed = options.replicas ?? (level === 'one' ? 1 : (learnt ?? quorumOf(routes.view.replicas)))
    if (needed < 1 || needed > ownersMax || this.#isCoordinated) return undefined
    const owners = routes.owners(position, needed, this.#flush, this.#sinceFlush, nowMs)
    return owners === undefined ? undefined : new DirectRead(owners, routes.view.epoch, nowMs)
  }

  /** Remembers that the bucket needs more owners than were asked. */
  #learn({ key, options }: GetRequest, { needed }: Peeked): void {
    if (options.replicas !== undefined || options.level !== undefined) return
    if (this.#needed.size >= bucketsMax) this.#needed.clear()
    this.#needed.set(bucketOf(key), needed)
  }

  /** @returns false if the bus refused the message */
  #peek(request: Request, { owners, epoch }: DirectRead, slot: number, isDigest: boolean): boolean {
    const get = request.message as GetRequest
    const { key, options, replyTo } = get
    const { traceparent, timeoutMs } = request
    const owner = owners[slot]!
    owner.leaves(this.#flush)
    if (!owner.takesLists || traceparent !== undefined) {
      const message = { kind: 'peek', key, options, slot, isDigest, epoch, replyTo }
      return this.#ports.bus.send({ to: owner.to, lane: 'data', budgetMs: timeoutMs, traceparent, message })
    }
    let list = this.#openLists.find(each => each.takes(owner, get, epoch))
    if (list === undefined) this.#openLists.push((list = new PeekList(owner, get, epoch)))
    list.add(request, { key, slot, isDigest, number: request.correlation }, timeoutMs)
    return true
  }
}

/** The questions that the gets of one turn have for the same owner. They travel as one message. */
class PeekList {
  readonly owner: CoordinatorHandle
  readonly requests: Request[] = []
  readonly #asked: PeekAsked[] = []
  /** The first get of the list. */
  readonly #first: GetRequest
  readonly #epoch: string
  timeoutMs = 0

  constructor(owner: CoordinatorHandle, first: GetRequest, epoch: string) {
    this.owner = owner
    this.#first = first
    this.#epoch = epoch
  }

  takes(owner: CoordinatorHandle, { options }: GetRequest, epoch: string): boolean {
    return owner === this.owner && epoch === this.#epoch && mayShareRead(options, this.#first.options)
  }

  add(request: Request, asked: PeekAsked, timeoutMs: number): void {
    this.requests.push(request)
    this.#asked.push(asked)
    if (timeoutMs > this.timeoutMs) this.timeoutMs = timeoutMs
  }

  message(correlation: number): PeekListRequest {
    const { options, replyTo } = this.#first
    return { kind: 'peek-list', options, epoch: this.#epoch, asked: this.#asked, replyTo: { ...replyTo, correlation } as never }
  }
}
