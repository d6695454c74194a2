import { refTo } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { backoffMs } from '../../../model/backoff.ts'
import { limits } from '../../../model/limits.ts'
import { type Departure, firstWindowBytes, LinkWindow } from '../../../model/repair/link-window.ts'
import { wireOfAll, wireOfCheckedChanges, wireOfPages } from '../../../model/wire-version.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { coordinatorAddressOf, type DatacenterView, type HostView, isReachableDirectly } from '../../ring/ring-view.ts'
import type { OwedReply } from '../../vnode/repair/owed-protocol.ts'
import { type AdoptAck, adoptBudgetMs, type AdoptMessage, adoptMs, type AdoptReply } from './adopt-protocol.ts'
import { type OwedNote, OwedNotes, type SenderContext, work } from './owed-notes.ts'
import { OwedQueue, type OwedRecord } from './owed-queue.ts'
import { PageCutter, type PagePiece } from './page-pieces.ts'
import { type KeyedRecord, PagePacker, type RecordPage, sizeOf } from './record-page.ts'

/** Follows a write at `each_quorum`, which waits for all datacenters. */
export interface WriteWatcher {
  readonly deadlineMs: number
  adopted(dc: string, acks: readonly AdoptAck[]): void
  /** The datacenter does not have the write, as far as is known. */
  withheld(dc: string, why: string): void
}

/** Where a record waits: with the writes at `each_quorum`, with the other new writes, or with those that a scan has found. */
type Lane = 'awaited' | 'fresh' | 'backlog'

export type SenderCounters = Readonly<Record<Lane, { readonly adopted: Counter; readonly missed: Counter }>>

/** Records that travel together: in one message, or one large record in pieces. */
interface Shipment {
  readonly lane: Lane
  readonly host: HostView
  readonly notes: readonly OwedNote[]
  readonly bytes: number
  readonly watcher: WriteWatcher | undefined
  /** Whether it tries a range that was refused. */
  readonly isTrial: boolean
  /** Set while pieces remain to be sent. */
  cutter: PageCutter | undefined
  /** Its messages in flight. Once there are none and no pieces remain, its records are let go. */
  flights: number
  hasFailed: boolean
}

/** A message, without what its lane adds. */
type Cargo =
  | ({ readonly kind: 'adopt' } & KeyedRecord)
  | ({ readonly kind: 'adopt-page' } & RecordPage)
  | ({ readonly kind: 'adopt-piece'; readonly isAwaited: boolean } & PagePiece)

/** A message that has no reply yet. */
interface Flight {
  readonly shipment: Shipment
  readonly departure: Departure
}

/** How often `look` is called. */
export const lookMs = 1_000
/** If its message has timed out, a write fails this long before its deadline, so that its client still gets the reason. */
const lastLookMs = 1.5 * lookMs
const noHost = 'none of its hosts can be reached'
/** How long other hosts are preferred to one that has failed. */
const avoidMs = 10_000
/** A reply that a cut has held up must not make the next timeout as long as the cut. */
const patienceMsMax = 10_000
/** A large message gets the time that it takes at this rate, before it times out. */
const slowestBytesPerMs = 64
/** Messages that have timed out, and whose reply would still count. */
const overdueMax = 256
/** Longest pause of the backlog while the other side does not answer. */
const pauseMsMax = 1_000
/** Time at the receiver beyond this shrinks the window, as a queue on the link does. */
const heldMsMax = 1_000
/** Limit on the delay that is put down to busy threads. If that is wrong, the link's queue is so much longer. */
const busyMsMax = 400
const logEveryMs = 60_000

/**
 * Sends one other datacenter the writes that this thread owes it, as fast as the link carries them. A note is erased only when a
 * quorum there has flushed its record. The sender never retries: it lets go of a record that fails or has no room, and a scan of the
 * notes finds it again. What the other side refuses is skipped until a trial succeeds. Idempotent: records are only merged.
 * @see docs/decisions/0025-datacenters.md
 */
export class Sender {
  readonly window = new LinkWindow()
  readonly #counters: SenderCounters
  readonly #nextCorrelation: () => number
  /** Holds exactly the records of the three lanes, of `#trials`, of `#cutting` and of `#flights`. */
  readonly #notes: OwedNotes
  readonly #packer = new PagePacker()
  /** Limited by the requests that the coordinator and the clearer have in flight. */
  readonly #awaited: { readonly record: OwedRecord; readonly watcher: WriteWatcher }[] = []
  readonly #queues = { fresh: new OwedQueue(), backlog: new OwedQueue() }
  /** The records of trials, which go before both queues. */
  readonly #trials: OwedRecord[] = []
  /** The large record of each lane of which pieces remain to be sent. */
  readonly #cutting = new Map<Lane, Shipment>()
  /** By correlation id. */
  readonly #flights = new Map<number, Flight>()
  readonly #overdue = new Map<number, Flight>()
  /** Bytes of `#flights` by lane; keys and trials of the shipments that are not over. */
  readonly #flying = { awaited: 0, fresh: 0, backlog: 0, keys: 0, trials: 0 }
  readonly #avoidedUntilMs = new Map<string, number>()
  #other!: DatacenterView
  /** The hosts that can take records; none until the datacenter has a ring. */
  #hosts: readonly HostView[] = []
  /** The wire version of its hosts. */
  #wire = 0
  #turn = 0
  #lastLane: Lane = 'backlog'
  #failuresInRow = 0
  #backlogPausedUntilMs = 0
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(dc: string, counters: SenderCounters, nextCorrelation: () => number) {
    this.#counters = counters
    this.#nextCorrelation = nextCorrelation
    this.#notes = new OwedNotes(dc, nextCorrelation)
  }

  get keysInFlight(): number {
    return this.#flying.keys
  }

  get refusedRanges(): number {
    return this.#notes.refused.size
  }

  /** Whether records get through, but more slowly than they come. */
  get isLinkFull(): boolean {
    const { fresh, backlog } = this.#queues
    return (
      this.#failuresInRow === 0 &&
      (backlog.bytes > 0 ||
        this.#begun?.isTrial === false ||
        fresh.bytes > Math.max(this.window.bytes, limits.replicationPageBytes))
    )
  }

  /** A large record is completed before the next page is begun. */
  get #begun(): Shipment | undefined {
    return this.#cutting.get('fresh') ?? this.#cutting.get('backlog')
  }

  get #flightBytes(): number {
    return this.#flying.awaited + this.#flying.fresh + this.#flying.backlog
  }

  takeView(other: DatacenterView, context: SenderContext): void {
    const [before, epoch] = [this.#hosts, this.#other?.epoch]
    this.#other = other
    this.#hosts = other.owners.some(owners => owners.length > 0) ? other.hosts.filter(isReachableDirectly) : []
    this.#wire = wireOfAll(other.hosts)
    this.giveUpOn(host => !other.hosts.some(({ name, state }) => name === host && state !== 'down'), context)
    if (this.#hosts.length === 0) this.#emptyLanes()
    else if (epoch !== other.epoch || this.#hosts.some(({ name }) => !before.some(host => host.name === name))) {
      this.#notes.refused.clear()
      this.#notes.look(context)
    }
  }

  /** The datacenter was removed. */
  close(context: SenderContext): void {
    this.takeView({ ...this.#other, hosts: [] }, context)
  }

  /** Queues a new write. If the datacenter is away, refuses its range, or the queue is full, the write costs only its note. */
  offer(record: OwedRecord, watcher: WriteWatcher | undefined): void {
    const { fresh } = this.#queues
    if (this.#hosts.length === 0) watcher?.withheld(this.#other.dc, noHost)
    else if (watcher !== undefined) {
      this.#notes.hold(record)
      this.#awaited.push({ record, watcher })
    } else if (fresh.bytes < limits.replicationQueueBytesMax && !this.#notes.refused.has(record)) this.#enqueue(fresh, record)
  }

  /** @returns whether the current message is about this sender's scan */
  scanned(page: OwedReply | undefined, context: SenderContext): boolean {
    const found = this.#notes.take(page, context)
    if (found === undefined) return false
    for (const record of this.#hosts.length > 0 ? found.records : []) {
      if (found.isTrial) {
        this.#notes.hold(record)
        this.#trials.push(record)
      } else this.#enqueue(this.#queues.backlog, record)
    }
    return true
  }

  /** Sends what the window allows. @returns when to call again, even if no reply arrives */
  proceed(context: SenderContext): number {
    if (this.#hosts.length === 0) return Number.POSITIVE_INFINITY
    const { fresh, backlog } = this.#queues
    const flying = this.#flying
    const nowMs = context.now()
    this.#sendAwaited(nowMs, context)
    const allowed = this.window.allowedAt(context.wallMs())
    const pageKeys = this.#wire >= wireOfPages ? limits.replicationPageKeysMax : 1
    let againMs = Number.POSITIVE_INFINITY
    // Writes at `each_quorum` leave the others at least one page.
    while (
      (fresh.bytes + backlog.bytes + this.#trials.length > 0 || this.#begun !== undefined) &&
      (flying.fresh + flying.backlog === 0 || (this.#flightBytes < allowed && flying.keys < limits.replicationInFlightMax))
    ) {
      const begun = this.#begun
      const dueMs = Math.max(this.window.restsUntilMs, fresh.bytes > 0 || begun !== undefined ? 0 : this.#backlogPausedUntilMs)
      if (dueMs > nowMs) {
        againMs = dueMs
        break
      }
      if (begun !== undefined) this.#sendPiece(begun, allowed, context)
      else if (this.#trials.length > 0) this.#send('backlog', this.#trials.splice(0, 1), undefined, allowed, context)
      else {
        const hasBacklog = backlog.bytes > 0 && this.#backlogPausedUntilMs <= nowMs
        const lane = (this.#lastLane = hasBacklog && (fresh.bytes === 0 || this.#lastLane === 'fresh') ? 'backlog' : 'fresh')
        const records = this.#withoutRefused(this.#queues[lane].take(pageKeys, pageBytesOf(allowed)))
        if (records.length > 0) this.#send(lane, records, undefined, allowed, context)
      }
    }
    return Math.min(againMs, this.#read(context))
  }

  /** Times messages out, and looks for notes whose records are not held. */
  look(context: SenderContext): void {
    const nowMs = context.now()
    const patienceMs = Math.min(patienceMsMax, adoptMs + 3 * this.window.tripMs)
    for (const [correlation, flight] of this.#flights) {
      const { departure, shipment } = flight
      if (nowMs - departure.sentMs <= patienceMs + departure.bytes / slowestBytesPerMs) continue
      this.window.missed(departure)
      this.#giveUp(correlation, flight, `${shipment.host.name} did not answer in time`, context)
    }
    for (const { shipment } of this.#overdue.values()) {
      const { watcher, host } = shipment
      if (watcher !== undefined && nowMs < watcher.deadlineMs && watcher.deadlineMs < nowMs + lastLookMs)
        watcher.withheld(this.#other.dc, `${host.name} did not answer in time`)
    }
    for (const [host, untilMs] of this.#avoidedUntilMs) if (untilMs <= nowMs) this.#avoidedUntilMs.delete(host)
    if (this.#hosts.length > 0) this.#notes.look(context)
  }

  /** Ignores the replies to other senders. @param lagMs how late this thread has recently been */
  replied(reply: AdoptReply, lagMs: number, context: SenderContext): void {
    const { correlation } = context
    const flight = this.#flights.get(correlation) ?? this.#overdue.get(correlation)
    if (flight === undefined) return
    if (!this.#overdue.delete(correlation)) this.#land(correlation, flight)
    const { shipment, departure } = flight
    this.#failuresInRow = 0
    // A refusal says nothing about the link, and must not grow the window.
    if (reply.kind === 'not-adopted' || (reply.kind === 'page-adopted' && reply.refused.length > 0)) {
      if (reply.fault?.code === 'overloaded' && !shipment.isTrial) this.window.missed(departure)
    } else {
      const heldMs = Math.min(reply.heldMs ?? 0, heldMsMax)
      // A receiver that is slow to answer has probably been slow to read its socket, too.
      const busyMs = Math.min(heldMs / 2 + 2 * lagMs, busyMsMax)
      const mayGrow = !shipment.isTrial || reply.kind !== 'piece-taken'
      this.window.acknowledged(departure, context.now() - departure.sentMs - heldMs, context.wallMs(), busyMs, mayGrow)
    }
    if (reply.kind !== 'piece-taken') this.#settle(shipment, reply, context)
  }

  /** @returns whether the message that was not handled is this sender's */
  undelivered(reason: string, context: SenderContext): boolean {
    const flight = this.#flights.get(context.correlation)
    if (flight === undefined) return false
    const why = `it could not be reached (${reason})`
    this.window.missed(flight.departure)
    this.#giveUp(context.correlation, flight, why, context)
    flight.shipment.watcher?.withheld(this.#other.dc, why)
    return true
  }

  /** Stops waiting for hosts that cannot be reached. */
  giveUpOn(isAway: (host: string) => boolean, context: SenderContext): void {
    const lost = new Set([...this.#cutting.values()].filter(({ host }) => isAway(host.name)))
    const why = ({ host }: Shipment): string => `${host.name} cannot be reached`
    for (const [correlation, flight] of this.#flights) {
      if (!isAway(flight.shipment.host.name)) continue
      this.#giveUp(correlation, flight, why(flight.shipment), context)
      lost.add(flight.shipment)
    }
    for (const shipment of lost) {
      this.#fail(shipment, shipment.notes.length, why(shipment), context)
      shipment.watcher?.withheld(this.#other.dc, why(shipment))
    }
  }

  /** Erases the notes of the records that were stored, and skips the ranges of the others. */
  #settle(shipment: Shipment, reply: Exclude<AdoptReply, { kind: 'piece-taken' }>, context: SenderContext): void {
    const { lane, notes, watcher } = shipment
    const why = reply.kind === 'adopted' ? '' : (reply.fault?.detail ?? '')
    const isRefused = (at: number): boolean =>
      reply.kind === 'page-adopted' ? reply.refused.includes(at) : reply.kind !== 'adopted'
    const [adopted, refused] = [notes.filter((_, at) => !isRefused(at)), notes.filter((_, at) => isRefused(at))]
    for (const note of adopted) {
      this.#notes.settle(note, context)
      this.#notes.refused.stored(note)
    }
    for (const note of refused) this.#notes.refused.refused(note, context.now())
    this.#counters[lane].adopted.add(adopted.length)
    if (refused.length > 0) this.#fail(shipment, refused.length, why, context)
    if (reply.kind === 'adopted') watcher?.adopted(this.#other.dc, reply.acks)
    else watcher?.withheld(this.#other.dc, why)
  }

  #enqueue(queue: OwedQueue, record: OwedRecord): void {
    if (!queue.has(record.key)) this.#notes.hold(record)
    queue.add(record)
  }

  /** Asks for the next page of notes, for a trial or for the backlog. @returns when the next trial is due */
  #read(context: SenderContext): number {
    const notes = this.#notes
    const dueMs = notes.refused.trialDueMs(this.#trials.length + this.#flying.trials)
    if (dueMs <= context.now() && !notes.isReading) notes.readTrial(context)
    else if (this.#queues.backlog.bytes < limits.replicationPageBytes) notes.read(false, context)
    return notes.isReading ? Number.POSITIVE_INFINITY : dueMs
  }

  /** Lets go of the records whose range was refused while they were queued. */
  #withoutRefused(records: readonly OwedRecord[]): OwedRecord[] {
    return records.filter(record => {
      const isRefused = this.#notes.refused.has(record)
      if (isRefused) this.#notes.release(record)
      return !isRefused
    })
  }

  #emptyLanes(): void {
    for (const shipment of this.#cutting.values()) {
      this.#stopCutting(shipment)
      shipment.watcher?.withheld(this.#other.dc, noHost)
    }
    for (const record of this.#trials.splice(0)) this.#notes.release(record)
    for (const queue of Object.values(this.#queues)) for (const record of queue.take()) this.#notes.release(record)
    for (const { record, watcher } of this.#awaited.splice(0)) {
      this.#notes.release(record)
      watcher.withheld(this.#other.dc, noHost)
    }
  }

  /** These writes wait only for each other. Each travels alone, since its receipt names the replicas. */
  #sendAwaited(nowMs: number, context: SenderContext): void {
    const { urgentBytes } = this.window
    let taken = 0
    for (;;) {
      const [begun, next] = [this.#cutting.get('awaited'), this.#awaited[taken]]
      const isExpired = next !== undefined && next.watcher.deadlineMs <= nowMs
      if (isExpired) {
        this.#notes.release(next.record)
        taken++
      } else if (this.#flying.awaited >= urgentBytes) break
      else if (begun !== undefined) this.#sendPiece(begun, urgentBytes, context)
      else if (next === undefined) break
      else {
        this.#send('awaited', [next.record], next.watcher, urgentBytes, context)
        taken++
      }
    }
    this.#awaited.splice(0, taken)
  }

  /** @param allowed bytes that the lane may have in flight. A larger record goes in pieces, or gossip would wait behind it */
  #send(
    lane: Lane,
    records: readonly OwedRecord[],
    watcher: WriteWatcher | undefined,
    allowed: number,
    context: SenderContext
  ): void {
    const first = records[0]!
    const bytes = records.reduce((sum, record) => sum + sizeOf(record), 0)
    const notes = records.map(({ key, partition, digest }) => ({ key, partition, digest }))
    const isTrial = lane !== 'awaited' && this.#notes.refused.has(first)
    const host = this.#hostFor(first.partition)
    const shipment: Shipment = { lane, host, notes, bytes, watcher, isTrial, cutter: undefined, flights: 0, hasFailed: false }
    this.#flying.keys += notes.length
    if (isTrial) this.#flying.trials++
    if (this.#wire >= wireOfCheckedChanges && bytes > Math.max(allowed, firstWindowBytes)) {
      shipment.cutter = new PageCutter(this.#nextCorrelation(), this.#packer.pack(records))
      this.#cutting.set(lane, shipment)
    } else if (this.#wire >= wireOfPages && lane !== 'awaited')
      this.#depart(shipment, { kind: 'adopt-page', ...this.#packer.pack(records) }, bytes, context)
    else this.#depart(shipment, { kind: 'adopt', key: first.key, siblings: first.siblings }, bytes, context)
  }

  #sendPiece(shipment: Shipment, allowed: number, context: SenderContext): void {
    const cutter = shipment.cutter!
    const piece = cutter.next(pageBytesOf(allowed))
    this.#depart(shipment, { kind: 'adopt-piece', isAwaited: shipment.lane === 'awaited', ...piece }, piece.bytes.length, context)
    if (cutter.isDone) this.#stopCutting(shipment)
  }

  #depart(shipment: Shipment, cargo: Cargo, bytes: number, context: SenderContext): void {
    const { lane, host, notes } = shipment
    const correlation = this.#nextCorrelation()
    const message = { replyTo: context.replyRef<AdoptReply>(correlation), ...(lane === 'backlog' && { work }), ...cargo }
    shipment.flights++
    this.#flying[lane] += bytes
    const departure = this.window.sent(bytes, this.#flightBytes, context.now(), context.wallMs())
    this.#flights.set(correlation, { shipment, departure })
    context.send(refTo<AdoptMessage>(coordinatorAddressOf(host, notes[0]!.partition)), message, adoptBudgetMs)
  }

  /** Any host passes records on to their owners. Those in good health take turns, and owners go first, which saves a hop. */
  #hostFor(partition: number): HostView {
    const { hosts, owners } = this.#other
    const isWell = (host: HostView): boolean => host.isAside !== true && !this.#avoidedUntilMs.has(host.name)
    const own = (owners[partition] ?? []).flatMap(index => hosts[index] ?? []).filter(isReachableDirectly)
    let choice: readonly HostView[] = own.filter(isWell)
    if (choice.length === 0) choice = this.#hosts.filter(host => host.state === 'up' && isWell(host))
    if (choice.length === 0) choice = own.length > 0 ? own : this.#hosts
    return choice[this.#turn++ % choice.length]!
  }

  #land(correlation: number, { shipment, departure }: Flight): void {
    this.#flights.delete(correlation)
    this.#flying[shipment.lane] -= departure.bytes
    assert(this.#flights.size > 0 || this.#flightBytes === 0, 'only messages in flight take up the window')
    shipment.flights--
    this.#letGoIfOver(shipment)
  }

  #stopCutting(shipment: Shipment): void {
    if (shipment.cutter === undefined) return
    shipment.cutter = undefined
    this.#cutting.delete(shipment.lane)
    this.#letGoIfOver(shipment)
  }

  #letGoIfOver({ flights, cutter, notes, isTrial }: Shipment): void {
    if (flights > 0 || cutter !== undefined) return
    this.#flying.keys -= notes.length
    if (isTrial) this.#flying.trials--
    for (const note of notes) this.#notes.release(note)
  }

  /** The message no longer takes up the window, and its records may be sent again. A late reply still counts. */
  #giveUp(correlation: number, flight: Flight, why: string, context: SenderContext): void {
    this.#land(correlation, flight)
    this.#overdue.set(correlation, flight)
    if (this.#overdue.size > overdueMax) this.#overdue.delete(this.#overdue.keys().next().value!)
    this.#backlogPausedUntilMs = context.now() + backoffMs(this.#failuresInRow++, 10, pauseMsMax)
    this.#fail(flight.shipment, flight.shipment.notes.length, why, context)
  }

  /** Only the first failure of a shipment counts. Its remaining pieces are not sent. */
  #fail(shipment: Shipment, missed: number, why: string, context: SenderContext): void {
    if (shipment.hasFailed) return
    shipment.hasFailed = true
    this.#stopCutting(shipment)
    const nowMs = context.now()
    this.#counters[shipment.lane].missed.add(missed)
    this.#avoidedUntilMs.set(shipment.host.name, nowMs + avoidMs)
    if (shipment.isTrial) this.#notes.refused.trialFailed(shipment.bytes, nowMs)
    if (nowMs - this.#loggedMs < logEveryMs) return
    this.#loggedMs = nowMs
    context.log.info({ dc: this.#other.dc, why }, 'writes for another datacenter were not confirmed: they will be sent again')
  }
}

/** The size of a page or piece, so that a window holds several. */
function pageBytesOf(allowed: number): number {
  return Math.min(limits.replicationPageBytes, Math.max(allowed, firstWindowBytes) / 4)
}
