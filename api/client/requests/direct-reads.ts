import type { GetRequest, Got, PeekAsked, PeekListRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import { mayShareRead, setsOnly } from '../../../actors/coordinator/option-table.ts'
import { ReplyTimes } from '../../../actors/coordinator/reply-times.ts'
import type { Peeked } from '../../../actors/vnode/peek-protocol.ts'
import { bucketOf } from '../../../model/key.ts'
import { quorumOf } from '../../../model/quorum.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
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

/**
 * Result so far: more answers are needed; all agree; they differ, so a coordinator must merge and repair; or too few owners were
 * asked.
 */
type Outcome = 'waiting' | 'agreed' | 'differ' | 'too-few'

/** One get that the client sends to the owners itself. It asks the first owner for the record, and the others for its digest. */
export class DirectRead {
  readonly owners: CoordinatorHandle[]
  readonly epoch: string
  readonly startedMs: number
  /** Slots that have answered, one bit each. */
  #answered = 0
  #answers = 0
  #record: Peeked | undefined
  /** Digest on which all answers agree; undefined: none has arrived. */
  #digest: number | undefined

  constructor(owners: CoordinatorHandle[], epoch: string, startedMs: number) {
    this.owners = owners
    this.epoch = epoch
    this.startedMs = startedMs
  }

  answered(answer: Peeked): Outcome {
    const bit = 1 << answer.slot
    if (answer.slot >= this.owners.length || (this.#answered & bit) !== 0) return 'waiting'
    if (answer.needed > this.owners.length) return 'too-few'
    const { siblings } = answer
    const digest = siblings.length === 0 ? answer.digest : digestOf(siblings)
    this.#digest ??= digest
    if (digest !== this.#digest) return 'differ'
    this.#answered |= bit
    this.#answers++
    // An owner without the key has nothing more to send.
    if (siblings.length > 0 || digest === 0) this.#record ??= answer
    return this.#answers >= answer.needed && this.#record !== undefined ? 'agreed' : 'waiting'
  }

  /** The owners that have not answered. */
  get awaited(): CoordinatorHandle[] {
    return this.owners.filter((_, slot) => (this.#answered & (1 << slot)) === 0)
  }

  /** The answer, once owners have agreed. */
  got(): Got {
    const { siblings, strength } = this.#record!
    return { kind: 'got', siblings, strength, answered: this.#answers, epoch: this.epoch, receipt: undefined }
  }
}

/**
 * Gets for which the client asks the owners itself. That halves the latency, and relieves coordinators. As many owners as the
 * bucket's quorum requires have to agree, for the same ring. A coordinator handles all other cases: differences, repair,
 * fallbacks, owners that were down, and receipts.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 6.4: client-driven coordination
 */
export class DirectReads {
  readonly #random: () => number
  readonly #times = new ReplyTimes(usualMsAtFirst)
  /** R by bucket, for gets that do not set it. */
  readonly #needed = new Map<string, number>()
  /** The next flush, and whether its gets go to a coordinator. */
  #flush = 1
  #isCoordinated = false
  /** The flush since which gets have stayed with the same owners. */
  #sinceFlush = 1

  constructor(random: () => number) {
    this.#random = random
  }

  /** How long to wait before asking one more owner. */
  get hedgeMs(): number {
    return this.#times.hedgeMs
  }

  /** A flush has left. @param next number of the next one @param inFlight number of the client's requests */
  flushed(next: number, inFlight: number): void {
    this.#flush = next
    this.#isCoordinated = this.#random() < coordinatedShare
    if (inFlight < busyMin || next - this.#sinceFlush >= stayFlushes) this.#sinceFlush = next
  }

  /** @returns undefined if the get has to go to a coordinator */
  begin({ key, options }: GetRequest, routes: Routes, position: number, nowMs: number): DirectRead | undefined {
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
  learn({ key, options }: GetRequest, { needed }: Peeked): void {
    if (options.replicas !== undefined || options.level !== undefined) return
    if (this.#needed.size >= bucketsMax) this.#needed.clear()
    this.#needed.set(bucketOf(key), needed)
  }

  ended(read: DirectRead, nowMs: number): void {
    this.#times.record(nowMs - read.startedMs)
  }
}

/** The questions that the gets of one turn have for the same owner. They travel as one message. */
export class PeekList<R> {
  readonly owner: CoordinatorHandle
  readonly requests: R[] = []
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

  add(request: R, asked: PeekAsked, timeoutMs: number): void {
    this.requests.push(request)
    this.#asked.push(asked)
    if (timeoutMs > this.timeoutMs) this.timeoutMs = timeoutMs
  }

  message(correlation: number): PeekListRequest {
    const { options, replyTo } = this.#first
    return { kind: 'peek-list', options, epoch: this.#epoch, asked: this.#asked, replyTo: { ...replyTo, correlation } as never }
  }
}
