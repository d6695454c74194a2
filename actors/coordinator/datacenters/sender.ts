import { refTo } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { backoffMs } from '../../../model/backoff.ts'
import { limits } from '../../../model/limits.ts'
import { type Departure, firstWindowBytes, LinkWindow } from '../../../model/repair/link-window.ts'
import { wireOfAll, wireOfPages } from '../../../model/wire-version.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { coordinatorAddressOf, type DatacenterView, type HostView, isReachableDirectly } from '../../ring/ring-view.ts'
import type { OwedReply } from '../../vnode/repair/owed-protocol.ts'
import { type AdoptAck, adoptBudgetMs, type AdoptMessage, adoptMs, type AdoptReply } from './adopt-protocol.ts'
import { type OwedNote, OwedNotes, type SenderContext, work } from './owed-notes.ts'
import { OwedQueue, type OwedRecord } from './owed-queue.ts'
import { PagePacker, sizeOf } from './record-page.ts'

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

/** A message that has no reply yet. */
interface Flight {
  readonly lane: Lane
  readonly host: string
  readonly notes: readonly OwedNote[]
  readonly departure: Departure
  readonly watcher: WriteWatcher | undefined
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
/** Longest pause of the backlog while the other side stores nothing. */
const pauseMsMax = 1_000
/** Time at the receiver beyond this shrinks the window, as a queue on the link does. */
const heldMsMax = 1_000
/** Limit on the delay that is put down to busy threads. If that is wrong, the link's queue is so much longer. */
const busyMsMax = 400
const logEveryMs = 60_000

/**
 * Sends one other datacenter the writes that this thread owes it, as fast as the link carries them. A note is erased only when a
 * quorum there has flushed its record. The sender never retries: it lets go of a record that fails or has no room, and a scan of the
 * notes finds it again. Idempotent: records are only merged.
 * @see docs/decisions/0025-datacenters.md
 */
export class Sender {
  readonly window = new LinkWindow()
  readonly #counters: SenderCounters
  readonly #nextCorrelation: () => number
  /** Holds exactly the records of the three lanes and of `#flights`. */
  readonly #notes: OwedNotes
  readonly #packer = new PagePacker()
  /** Limited by the coordinator's requests in flight. */
  readonly #awaited: { readonly record: OwedRecord; readonly watcher: WriteWatcher }[] = []
  readonly #queues = { fresh: new OwedQueue(), backlog: new OwedQueue() }
  /** By correlation id. */
  readonly #flights = new Map<number, Flight>()
  readonly #overdue = new Map<number, Flight>()
  /** Sums over `#flights`. */
  readonly #flying = { awaited: 0, fresh: 0, backlog: 0, keys: 0 }
  readonly #avoidedUntilMs = new Map<string, number>()
  #other!: DatacenterView
  /** The hosts that can take records; none until the datacenter has a ring. */
  #hosts: readonly HostView[] = []
  #takesPages = false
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

  /** Whether records get through, but more slowly than they come. */
  get isLinkFull(): boolean {
    const { fresh, backlog } = this.#queues
    return (
      this.#failuresInRow === 0 && (backlog.bytes > 0 || fresh.bytes > Math.max(this.window.bytes, limits.replicationPageBytes))
    )
  }

  get #flightBytes(): number {
    return this.#flying.awaited + this.#flying.fresh + this.#flying.backlog
  }

  takeView(other: DatacenterView, context: SenderContext): void {
    const wasAway = this.#hosts.length === 0
    this.#other = other
    this.#hosts = other.owners.some(owners => owners.length > 0) ? other.hosts.filter(isReachableDirectly) : []
    this.#takesPages = wireOfAll(other.hosts) >= wireOfPages
    this.giveUpOn(host => !other.hosts.some(({ name, state }) => name === host && state !== 'down'), context)
    if (this.#hosts.length === 0) this.#emptyLanes()
    else if (wasAway) this.#notes.look(context)
  }

  /** The datacenter was removed. */
  close(context: SenderContext): void {
    this.takeView({ ...this.#other, hosts: [] }, context)
  }

  /** Queues a new write. If the datacenter is away or the queue is full, the write costs only its note. */
  offer(record: OwedRecord, watcher: WriteWatcher | undefined): void {
    const { fresh } = this.#queues
    if (this.#hosts.length === 0) watcher?.withheld(this.#other.dc, noHost)
    else if (watcher !== undefined) {
      this.#notes.hold(record)
      this.#awaited.push({ record, watcher })
    } else if (fresh.bytes < limits.replicationQueueBytesMax) this.#enqueue(fresh, record)
  }

  /** @returns whether the current message is about this sender's scan */
  scanned(page: OwedReply | undefined, context: SenderContext): boolean {
    const records = this.#notes.take(page, context)
    if (this.#hosts.length > 0) for (const record of records ?? []) this.#enqueue(this.#queues.backlog, record)
    return records !== undefined
  }

  /** Sends what the window allows. @returns when to call again, even if no reply arrives */
  proceed(context: SenderContext): number {
    if (this.#hosts.length === 0) return Number.POSITIVE_INFINITY
    const { fresh, backlog } = this.#queues
    const flying = this.#flying
    const nowMs = context.now()
    this.#sendAwaited(nowMs, context)
    const allowed = this.window.allowedAt(context.wallMs())
    const pageKeys = this.#takesPages ? limits.replicationPageKeysMax : 1
    const pageBytes = Math.min(limits.replicationPageBytes, Math.max(allowed, firstWindowBytes) / 4)
    let againMs = Number.POSITIVE_INFINITY
    // Writes at `each_quorum` leave the others at least one page.
    while (
      fresh.bytes + backlog.bytes > 0 &&
      (flying.fresh + flying.backlog === 0 || (this.#flightBytes < allowed && flying.keys < limits.replicationInFlightMax))
    ) {
      const dueMs = Math.max(this.window.restsUntilMs, fresh.bytes > 0 ? 0 : this.#backlogPausedUntilMs)
      if (dueMs > nowMs) {
        againMs = dueMs
        break
      }
      const hasBacklog = backlog.bytes > 0 && this.#backlogPausedUntilMs <= nowMs
      const lane = (this.#lastLane = hasBacklog && (fresh.bytes === 0 || this.#lastLane === 'fresh') ? 'backlog' : 'fresh')
      this.#send(lane, this.#queues[lane].take(pageKeys, pageBytes), undefined, context)
    }
    if (backlog.bytes < limits.replicationPageBytes) this.#notes.read(false, context)
    return againMs
  }

  /** Times messages out, and looks for notes whose records are not held. */
  look(context: SenderContext): void {
    const nowMs = context.now()
    const patienceMs = Math.min(patienceMsMax, adoptMs + 3 * this.window.tripMs)
    for (const [correlation, flight] of this.#flights) {
      const { departure, host } = flight
      if (nowMs - departure.sentMs <= patienceMs + departure.bytes / slowestBytesPerMs) continue
      this.window.missed(departure)
      this.#giveUp(correlation, flight, `${host} did not answer in time`, context)
    }
    for (const { watcher, host } of this.#overdue.values())
      if (watcher !== undefined && nowMs < watcher.deadlineMs && watcher.deadlineMs < nowMs + lastLookMs)
        watcher.withheld(this.#other.dc, `${host} did not answer in time`)
    for (const [host, untilMs] of this.#avoidedUntilMs) if (untilMs <= nowMs) this.#avoidedUntilMs.delete(host)
    if (this.#hosts.length > 0) this.#notes.look(context)
  }

  /** Ignores the replies to other senders. @param lagMs how late this thread has recently been */
  replied(reply: AdoptReply, lagMs: number, context: SenderContext): void {
    const { correlation } = context
    const flight = this.#flights.get(correlation) ?? this.#overdue.get(correlation)
    if (flight === undefined) return
    const isLate = this.#overdue.delete(correlation)
    if (!isLate) this.#land(correlation, flight)
    const { lane, notes, departure, watcher } = flight
    const why = reply.kind === 'adopted' ? undefined : reply.fault
    const adopted = notes.filter((_, at) => (reply.kind === 'page-adopted' ? !reply.refused.includes(at) : why === undefined))
    for (const note of adopted) this.#notes.settle(note, context)
    this.#counters[lane].adopted.add(adopted.length)
    if (!isLate) this.#counters[lane].missed.add(notes.length - adopted.length)
    if (why?.code === 'overloaded') this.window.missed(departure)
    else if (reply.kind !== 'not-adopted') {
      const heldMs = Math.min(reply.heldMs ?? 0, heldMsMax)
      // A receiver that is slow to answer has probably been slow to read its socket, too.
      const busyMs = Math.min(heldMs / 2 + 2 * lagMs, busyMsMax)
      this.window.acknowledged(departure, context.now() - departure.sentMs - heldMs, context.wallMs(), busyMs)
    }
    if (adopted.length > 0) this.#failuresInRow = 0
    else this.#noteFailure(flight, why?.detail ?? '', context)
    if (reply.kind === 'adopted') watcher?.adopted(this.#other.dc, reply.acks)
    else watcher?.withheld(this.#other.dc, why?.detail ?? '')
  }

  /** @returns whether the message that was not handled is this sender's */
  undelivered(reason: string, context: SenderContext): boolean {
    const flight = this.#flights.get(context.correlation)
    if (flight === undefined) return false
    const why = `it was not reached (${reason})`
    this.window.missed(flight.departure)
    this.#giveUp(context.correlation, flight, why, context)
    flight.watcher?.withheld(this.#other.dc, why)
    return true
  }

  /** Stops waiting for hosts that cannot be reached. */
  giveUpOn(isAway: (host: string) => boolean, context: SenderContext): void {
    for (const [correlation, flight] of this.#flights) {
      if (!isAway(flight.host)) continue
      const why = `${flight.host} cannot be reached`
      this.#giveUp(correlation, flight, why, context)
      flight.watcher?.withheld(this.#other.dc, why)
    }
  }

  #enqueue(queue: OwedQueue, record: OwedRecord): void {
    if (!queue.has(record.key)) this.#notes.hold(record)
    queue.add(record)
  }

  #emptyLanes(): void {
    for (const queue of Object.values(this.#queues)) for (const record of queue.take()) this.#notes.release(record)
    for (const { record, watcher } of this.#awaited.splice(0)) {
      this.#notes.release(record)
      watcher.withheld(this.#other.dc, noHost)
    }
  }

  /** These writes wait only for each other. Each travels alone, since its receipt names the replicas. */
  #sendAwaited(nowMs: number, context: SenderContext): void {
    let taken = 0
    for (const { record, watcher } of this.#awaited) {
      if (watcher.deadlineMs <= nowMs) this.#notes.release(record)
      else if (this.#flying.awaited >= this.window.urgentBytes) break
      else this.#send('awaited', [record], watcher, context)
      taken++
    }
    this.#awaited.splice(0, taken)
  }

  #send(lane: Lane, records: readonly OwedRecord[], watcher: WriteWatcher | undefined, context: SenderContext): void {
    const { key, siblings, partition } = records[0]!
    const host = this.#hostFor(partition)
    const correlation = this.#nextCorrelation()
    const terms = { replyTo: context.replyRef<AdoptReply>(correlation), ...(lane === 'backlog' && { work }) }
    const message: AdoptMessage =
      this.#takesPages && lane !== 'awaited'
        ? { kind: 'adopt-page', ...this.#packer.pack(records), ...terms }
        : { kind: 'adopt', key, siblings, ...terms }
    const bytes = records.reduce((sum, record) => sum + sizeOf(record), 0)
    this.#flying[lane] += bytes
    this.#flying.keys += records.length
    const departure = this.window.sent(bytes, this.#flightBytes, context.now(), context.wallMs())
    const notes = records.map(({ key, partition, digest }) => ({ key, partition, digest }))
    this.#flights.set(correlation, { lane, host: host.name, notes, departure, watcher })
    context.send(refTo<AdoptMessage>(coordinatorAddressOf(host, partition)), message, adoptBudgetMs)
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

  #land(correlation: number, { lane, notes, departure }: Flight): void {
    this.#flights.delete(correlation)
    this.#flying[lane] -= departure.bytes
    this.#flying.keys -= notes.length
    assert(this.#flights.size > 0 || this.#flightBytes === 0, 'only messages in flight take up the window')
    for (const note of notes) this.#notes.release(note)
  }

  /** The message no longer takes up the window, and its records may be sent again. A late reply still counts. */
  #giveUp(correlation: number, flight: Flight, why: string, context: SenderContext): void {
    this.#land(correlation, flight)
    this.#overdue.set(correlation, flight)
    if (this.#overdue.size > overdueMax) this.#overdue.delete(this.#overdue.keys().next().value!)
    this.#counters[flight.lane].missed.add(flight.notes.length)
    this.#noteFailure(flight, why, context)
  }

  #noteFailure({ host }: Flight, why: string, context: SenderContext): void {
    const nowMs = context.now()
    this.#avoidedUntilMs.set(host, nowMs + avoidMs)
    this.#backlogPausedUntilMs = nowMs + backoffMs(this.#failuresInRow++, 10, pauseMsMax)
    if (nowMs - this.#loggedMs < logEveryMs) return
    this.#loggedMs = nowMs
    context.log.info({ dc: this.#other.dc, why }, 'writes for another datacenter were not confirmed: they will be sent again')
  }
}
