import { addressOf, type Message, type Ref, refTo } from '../../../bus/bus.ts'
import { hasBallot } from '../../../model/consistent/ballot.ts'
import { heldIn } from '../../../model/consistent/held.ts'
import { shownContext } from '../../../model/consistent/shown-value.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { hintsStartOf, keyOfHint } from '../../../model/repair/hint.ts'
import { owedStartOf, owedTagOf } from '../../../model/repair/owed.ts'
import { recordInVersion } from '../../../model/jobs/envelope.ts'
import { lacksValue } from '../../../model/jobs/job-record.ts'
import { type KeyRange, rangeBeyond, rangeOfPrefix } from '../../../model/key-range.ts'
import { bucketOf, type Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { holdsLog } from '../../../model/mergeable/entry.ts'
import { hasValue } from '../../../model/mergeable/folded.ts'
import { quorumOf } from '../../../model/quorum.ts'
import { newest, type Sibling } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { Behaviour, Context, TimerId } from '../../../runtime/actor.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import type { RecordStore } from '../../../storage/record-store.ts'
import type { Accepted, ClearRequest, PutReply } from '../../coordinator/coordinator-protocol.ts'
import { type Expedite, type Expedited, unconfirmedDeletes } from '../../coordinator/datacenters/adopt-protocol.ts'
import { defaultsIn, propertiesOf, type ServedProperties, versionOf } from '../../ring/bucket-table.ts'
import { epochOfAll } from '../../ring/floor-owners.ts'
import {
  hostNamed,
  hostsOfAll,
  type HostView,
  storesPromptly,
  ownersOf,
  type RingView,
  vnodeAddressOf
} from '../../ring/ring-view.ts'
import type { ListReply } from '../../vnode/list-protocol.ts'
import { type RangePage, RangeScan } from '../../vnode/scans/range-scan.ts'
import type { StoreResources } from '../../vnode/shared/store-resources.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import { isDeclined } from '../../vnode/writes/declined-values.ts'
import { awaitedKeysIn, notesMax, requestRepair } from './awaited-keys.ts'
import type { ClearOrder, ClearReply } from './clearer-protocol.ts'
import { ExpediteWindow } from './expedite-window.ts'
import { type DeleteOutcome, type Deletion, listCorrelations, TombstoneList } from './tombstone-list.ts'

type Reply = PutReply | VnodeReply | ListReply | Expedited
/** From the clearer to itself, about one job: continue its deletes or its scan; stop waiting for its replies; forget it. */
type JobTimer = { readonly kind: 'delete-on' | 'scan-on' | 'late' | 'forget'; readonly id: number }
type ClearerMessage = ClearOrder | Reply | JobTimer
type ClearerResources = StoreResources & { readonly store: Pick<RecordStore, 'makeRoom' | 'isSettled'> }
type ClearerContext = Context<ClearerMessage, ClearerResources>

/** A record that a scan has found, and what to do with it. */
type Found = { readonly key: Key; readonly partition: number } & (
  | (Deletion & { readonly action: 'delete'; readonly hadValue: boolean })
  /**
   * A hint, or a tombstone that this owner may have missed or has not stored yet.
   * All deliveries of a record share its `takers`: the owners that have not declined it.
   */
  | { readonly action: 'deliver'; readonly siblings: Uint8Array; readonly owner: HostView; readonly takers: Set<HostView> }
  /** A key whose record has not reached another datacenter yet. */
  | { readonly action: 'expedite'; readonly dc: string }
)

/** One record in flight, or a list of them. */
interface Asked {
  readonly job: Job
  readonly found: readonly Found[]
  readonly list?: TombstoneList
}

/** Keys that are still to be scanned: the users' keys, the hints for one host, or the notes for one datacenter. */
interface Range {
  readonly partitions: readonly number[]
  readonly range: KeyRange
  /** Set for notes. */
  readonly dc?: string | undefined
}

/** One pass of one clear on this thread. */
interface Job {
  readonly id: number
  readonly ranges: Range[]
  /** Reads the next page of the last range. */
  scan?: RangeScan | undefined
  found: Found[]
  /** Wall-clock time of its last delete, or of its start: see `awaitedKeysIn`. */
  deletedMs: number
  readonly window: ExpediteWindow
  /** The latest order, and the view and properties when it arrived. */
  order: ClearOrder
  view: RingView
  properties: ServedProperties
  /** The reply to `order`; undefined while that is carried out. */
  reply: ClearReply | undefined
  /** When the step in progress began. The following members also belong to that step. */
  startedMs: number
  /** Number of its entries in `#asked`. */
  inFlight: number
  /** Whether a `delete-on` waits for the budget. */
  waitsForBudget: boolean
  deleted: number
  /** Size of the records that this step has found. */
  foundBytes: number
  fault: Fault | undefined
  timer: TimerId | undefined
}

const jobsMax = 256
/** A job that gets no order for this long is forgotten. A later order begins the pass again. */
const idleMs = 30_000
/** Limit on keys for all jobs together, so that their replies come in small batches. Each job may always have one list. */
const inFlightMax = 256
const foundMax = 4_096
const foundBytesMax = 8 * 1024 * 1024
/** Records that are read, and keys that are deleted, in one slice. */
const scannedMax = 256
const deletedMax = 16
/** After this time a step begins no further deletes or scans. */
const stepMs = 500
const askMs = 2_000
const roomWaitMs = 20

const outOfStep = fault('unavailable', 'it does not know the current ring or properties of the bucket yet')
const busy = fault('overloaded', `it has ${jobsMax} clears in progress, which is the limit`, { limit: jobsMax })
const noRoom = fault(
  'storage_full',
  'its disk is nearly full, and its table cannot keep up with the writes: free some space there'
)
const damaged = fault(
  'corrupt_record',
  'it has a damaged record, and a host that is unavailable may have the only intact copy: try again, with all hosts up if possible'
)
const unanswered = fault('timeout', 'an owner did not answer in time')

/**
 * Deletes the keys with a prefix from the partitions of its thread, as ordinary deletes. There is one per data thread.
 * @see docs/decisions/0041-clear.md
 */
export const clearer: Behaviour<Clearer, ClearerMessage, { readonly publisher: string | undefined }, ClearerResources> = {
  kind: 'clearer',

  start: ({ publisher }, context) => new Clearer(publisher, context),

  receive: (state, message, context) => state.receive(message, context),

  undelivered: (state, _reason, context) => state.replied(undefined, context),

  summary: state => state.summary()
}

class Clearer {
  readonly #cleared: Counter
  readonly #failed: Counter
  readonly #coordinator: Ref<ClearRequest | Expedite>
  readonly #jobs = new Map<number, Job>()
  readonly #publisher: Ref<Accepted> | undefined
  /** By correlation id, divided by `listCorrelations`. */
  readonly #asked = new Map<number, Asked>()
  #inFlight = 0
  #lastId = 0

  /** @param publisher name of the actor on this thread that hears of accepted writes */
  constructor(publisher: string | undefined, { metrics, thread, resources }: ClearerContext) {
    this.#publisher = publisher === undefined || !resources.settings.events ? undefined : refTo(addressOf(thread, publisher))
    this.#cleared = metrics.counter('keys_cleared_total', 'Keys that were deleted by a clear or with their bucket')
    this.#failed = metrics.counter('clear_steps_failed_total', 'Steps of a clear in which some keys could not be deleted')
    this.#coordinator = refTo(addressOf(thread, 'coordinator'))
  }

  summary(): Record<string, number> {
    return { clears: this.#jobs.size, in_flight: this.#inFlight }
  }

  receive(message: ClearerMessage, context: ClearerContext): void {
    switch (message.kind) {
      case 'clear-step':
        return this.#take(message, context)
      case 'delete-on':
      case 'scan-on':
      case 'late':
      case 'forget':
        return this.#timerFired(message, context)
      default:
        return this.replied(message, context)
    }
  }

  #timerFired({ kind, id: jobId }: JobTimer, context: ClearerContext): void {
    const job = this.#jobs.get(jobId)
    if (job === undefined) return
    if (kind === 'delete-on') this.#delete(job, context)
    else if (kind === 'scan-on') this.#scan(job, context)
    else if (kind === 'forget') this.#jobs.delete(job.id)
    else for (const [id, asked] of [...this.#asked]) if (asked.job === job) this.#settle(id, asked, silenceOf(asked), context)
  }

  /** @param reply undefined if the request was not delivered */
  replied(reply: Reply | undefined, context: ClearerContext): void {
    const id = Math.floor(context.correlation / listCorrelations)
    const asked = this.#asked.get(id)
    if (asked === undefined) return
    if (reply?.kind === 'expedited' && reply.tookMs !== undefined) asked.job.window.answered(reply.tookMs)
    const outcome = outcomeOf(asked, reply, context)
    if (outcome !== 'awaited') this.#settle(id, asked, outcome, context)
  }

  #settle(id: number, { job, found }: Asked, outcome: 'stored' | Fault, context: ClearerContext): void {
    this.#asked.delete(id)
    this.#inFlight -= found.length
    job.inFlight--
    if (found[0]!.action === 'delete') job.deletedMs = context.wallMs()
    if (outcome === 'stored') job.deleted += found.filter(each => each.action === 'delete' && each.hadValue).length
    // In a consistent bucket, the key has changed since the scan.
    else if (outcome.code !== 'precondition_failed') {
      if (found[0]!.action === 'expedite') job.window.answered(Number.POSITIVE_INFINITY)
      job.fault ??= outcome
      job.found.push(...found)
    }
    if (job.found.length > 0 || job.ranges.length > 0 || job.waitsForBudget) this.#deleteSoon(job, context)
    else if (job.inFlight === 0) this.#reply(job, context)
  }

  #take(order: ClearOrder, context: ClearerContext): void {
    const { keys, pass, ticket, replyTo } = order
    const refuse = (why: Fault): void => context.send(replyTo, { kind: 'clear-stepped', ticket, deleted: 0, fault: why })
    const { shared, settings } = context.resources
    if (shared.ring.news === undefined) return refuse(outOfStep)
    const { view, table } = shared.ring.news
    const properties = propertiesOf(table, bucketOf(keys), defaultsIn(view.replicas, settings.defaults))
    const isSame = (properties.type ?? 'plain') === order.type && versionOf(table, bucketOf(keys)) === order.version
    if (!isSame || epochOfAll(view) !== order.epoch) return refuse(outOfStep)
    const known = [...this.#jobs.values()].find(
      job =>
        ticket !== 0 &&
        job.order.keys === keys &&
        job.order.pass === pass &&
        [job.order.ticket, job.reply?.ticket].includes(ticket)
    )
    if (known?.order.ticket === ticket) {
      known.order = order
      return known.reply === undefined ? undefined : context.send(replyTo, known.reply)
    }
    if (known === undefined && this.#jobs.size >= jobsMax) return refuse(busy)
    const step = {
      order,
      view,
      properties,
      reply: undefined,
      startedMs: context.now(),
      inFlight: 0,
      waitsForBudget: false,
      deleted: 0,
      foundBytes: 0,
      fault: undefined
    }
    const job: Job = Object.assign(
      known ?? {
        id: ++this.#lastId,
        ranges: rangesOf(step, context),
        found: [],
        deletedMs: context.wallMs(),
        window: new ExpediteWindow(),
        timer: undefined
      },
      step
    )
    this.#jobs.set(job.id, job)
    this.#after(stepMs + askMs + 100, 'late', job, context)
    this.#delete(job, context)
  }

  /** Sends more of what earlier steps have found. When all of it is answered, the scan continues. */
  #delete(job: Job, context: ClearerContext): void {
    job.waitsForBudget = false
    const inFlightBefore = this.#inFlight
    const { store, shared } = context.resources
    // Tombstones take room in the log before they free any in the table. On a nearly full disk, the table sets the pace.
    const isNearlyFull = shared.room.fullShare > 0 || store.figures().isDiskTight === true
    const hasRoom = !isNearlyFull || store.makeRoom()
    while (job.found.length > 0 && (this.#inFlight < inFlightMax || job.inFlight === 0)) {
      if (job.fault !== undefined || context.recently() >= job.startedMs + stepMs) break
      if (job.found[0]!.action === 'expedite' && job.inFlight >= job.window.keys) break
      if (!hasRoom) return this.#deleteSoon(job, context, roomWaitMs)
      if (this.#inFlight - inFlightBefore >= deletedMax) return this.#deleteSoon(job, context)
      const id = ++this.#lastId
      const asked = this.#send(job, id * listCorrelations, context)
      this.#asked.set(id, asked)
      this.#inFlight += asked.found.length
      job.inFlight++
    }
    if (job.inFlight > 0) return
    if (job.found.length > 0 && !hasRoom && job.deleted === 0) job.fault ??= noRoom
    if (job.found.length > 0) this.#reply(job, context)
    else this.#scan(job, context)
  }

  #deleteSoon(job: Job, context: ClearerContext, afterMs = 0): void {
    if (!job.waitsForBudget) context.background('clear', { kind: 'delete-on', id: job.id }, afterMs)
    job.waitsForBudget = true
  }

  #send(job: Job, correlation: number, context: ClearerContext): Asked {
    const found = job.found.pop()!
    const { key, partition } = found
    const { resolver, durability } = job.properties
    const replyTo = context.replyRef<Message>(correlation)
    if (found.action === 'deliver') {
      const to = refTo<VnodeMessage>(vnodeAddressOf(found.owner, partition))
      context.send(to, { kind: 'replicate', key, siblings: found.siblings, resolver, durability, work: 'clear', replyTo }, askMs)
      return { job, found: [found] }
    }
    if (found.action === 'expedite') {
      const isShortOfHosts = hostsOfAll(job.view).some(host => host.dc === found.dc && !takesPart(host, job.order))
      context.send(this.#coordinator, { kind: 'expedite', dc: found.dc, partition, key, isShortOfHosts, replyTo }, askMs)
      return { job, found: [found] }
    }
    const others = listedOwners(job, partition, context.host)
    if (others === undefined) {
      context.send(this.#coordinator, { kind: 'clear-key', key, clears: found.clears, replyTo }, askMs)
      return { job, found: [found] }
    }
    const listed = [found]
    for (let next = job.found.at(-1); listed.length < limits.listRequestsMax; next = job.found.at(-1)) {
      if (next?.partition !== partition || next.action !== 'delete') break
      listed.push(next)
      job.found.pop()
    }
    const terms = { partition, others, resolver, durability, publisher: this.#publisher, correlation, budgetMs: askMs }
    return { job, found: listed, list: new TombstoneList(listed, terms, context) }
  }

  /** Reads for one slice, and replies if the step is over. */
  #scan(job: Job, context: ClearerContext): void {
    const isOver = (): boolean => !wantsMore(job) || context.now() >= job.startedMs + stepMs
    const resume = (): void => void context.background('clear', { kind: 'scan-on', id: job.id })
    if (isOver()) return this.#reply(job, context)
    const range = job.ranges.at(-1)!
    job.scan ??= new RangeScan({ pairsMax: range.dc === undefined ? scannedMax : notesMax, bytesMax: foundBytesMax, ...range })
    const page = job.scan.advance(context.resources.store, resume)
    if (page === undefined) return
    takePage(job, page, context)
    if (isOver()) this.#reply(job, context)
    else resume()
  }

  #reply(job: Job, context: ClearerContext): void {
    const { deleted, fault: why } = job
    const isComplete = job.ranges.length === 0 && job.found.length === 0
    // A ticket must not come up again, not even after a restart.
    const ticket = isComplete ? undefined : 1 + Math.floor(context.random() * 2 ** 52)
    job.reply = { kind: 'clear-stepped', ticket, deleted, fault: why }
    context.send(job.order.replyTo, job.reply)
    this.#cleared.add(deleted)
    if (why !== undefined) {
      this.#failed.add()
      context.log.info({ bucket: bucketOf(job.order.keys), code: why.code }, `a step of a clear failed: ${why.detail}`)
    }
    if (!isComplete) return this.#after(idleMs, 'forget', job, context)
    context.cancel(job.timer!)
    this.#jobs.delete(job.id)
  }

  #after(ms: number, kind: 'late' | 'forget', job: Job, context: ClearerContext): void {
    if (job.timer !== undefined) context.cancel(job.timer)
    job.timer = context.after(ms, { kind, id: job.id })
  }
}

function silenceOf({ found: [found] }: Asked): Fault {
  return found?.action === 'expedite' ? unconfirmedDeletes(found.dc, 'it did not answer in time') : unanswered
}

function outcomeOf({ list, found: [found] }: Asked, reply: Reply | undefined, context: ClearerContext): DeleteOutcome {
  if (reply === undefined) return unanswered
  if (list !== undefined) return list.replied(context.correlation % listCorrelations, reply as VnodeReply | ListReply, context)
  if (!('fault' in reply)) return 'stored'
  if (found?.action !== 'deliver' || !isDeclined(reply.fault)) return reply.fault
  // A later pass finds the value at any owner that has it, and gives all owners the tombstone.
  found.takers.delete(found.owner)
  return found.takers.size > 0 ? 'stored' : reply.fault
}

type Terms = Pick<Job, 'order' | 'view' | 'properties'>

function reachableOwners({ order, view, properties }: Terms, partition: number, self: string): readonly HostView[] {
  return ownersOf(view, partition, properties.n).filter(
    host => host.name === self || storesPromptly(host) || order.slowHosts?.includes(host.uid) === true
  )
}

function takesPart({ uid }: HostView, { away = [] }: ClearOrder): boolean {
  return !away.includes(uid)
}

/**
 * The owners to which a record is delivered. Only those that take part will delete it, and the order says which do. If this host
 * takes them for unreachable, it has to try all the same, so that the step fails unless they have the record.
 */
function takersOf(terms: Terms, partition: number, self: string): readonly HostView[] {
  const { order, view, properties } = terms
  const owners = ownersOf(view, partition, properties.n).filter(owner => takesPart(owner, order))
  // Any of them may answer a read together with a host that is away, so each needs the tombstone. One is enough for a hint.
  if (order.pass !== 'hints' && order.away !== undefined) return owners
  const reachable = reachableOwners(terms, partition, self).filter(owner => owners.includes(owner))
  return reachable.length > 0 ? reachable : owners
}

/** The other owners, if a `TombstoneList` can do all that a coordinator would. */
function listedOwners(terms: Terms, partition: number, self: string): readonly HostView[] | undefined {
  const { order, view, properties } = terms
  const isSettled = view.future.length === 0 && properties.smaller === undefined && (view.others ?? []).length === 0
  const owners = reachableOwners(terms, partition, self)
  // A host beyond the owners would keep hints for one that is away.
  const needed = view.hosts.length > properties.n ? properties.n : properties.w || quorumOf(view.hosts.length)
  if (order.type !== 'plain' || !isSettled || owners.length < needed) return undefined
  // A bypassed owner still serves reads. A coordinator sends it the deletes without waiting for it.
  if (ownersOf(view, partition, properties.n).some(({ isBypassed }) => isBypassed === true)) return undefined
  return owners.filter(({ name }) => name !== self)
}

function rangesOf(terms: Terms, { resources: { shared }, host }: ClearerContext): Range[] {
  const { keys, pass } = terms.order
  const all = [...shared.partitions]
  const range = rangeOfPrefix(keys)
  if (pass !== 'hints') {
    const isOwn = (partition: number): boolean => {
      const rank = reachableOwners(terms, partition, host)
        .filter(owner => takesPart(owner, terms.order))
        .findIndex(({ name }) => name === host)
      return pass === 'first' ? rank === 0 : rank >= 0
    }
    const awaited = pass === 'rest' && terms.properties.home === undefined ? (terms.view.others ?? []) : []
    const notes = awaited
      .filter(({ owners }) => owners.some(({ length }) => length > 0))
      .map(({ dc }) => ({ partitions: all, range: rangeBehind(owedStartOf(owedTagOf(dc)), range), dc }))
    return [...notes, { partitions: all.filter(isOwn), range }]
  }
  return all.flatMap(partition =>
    [...(shared.hints.partition(partition)?.targets ?? [])].map(hintsStartOf).map(head => ({
      partitions: [partition],
      range: rangeBehind(head, range)
    }))
  )
}

/** The storage keys that consist of `head` and a key of the range. */
function rangeBehind(head: Key, range: KeyRange): KeyRange {
  return { ...range, after: (head + range.after) as Key, end: (head + range.end) as Key }
}

function wantsMore({ ranges, found, foundBytes, fault: why }: Job): boolean {
  // Deletes leave notes, so all of them come first.
  if (ranges.at(-1)?.dc !== undefined && found.length > 0 && found[0]!.action !== 'expedite') return false
  return ranges.length > 0 && found.length < foundMax && foundBytes < foundBytesMax && why === undefined
}

/** Takes a page of the last range. The keys of a partition stay together, so that they are deleted in lists. */
function takePage(job: Job, page: RangePage, context: ClearerContext): void {
  const { pairs, next } = page
  job.scan = undefined
  if (mayHideValue(job, page)) {
    for (const record of page.corrupt) requestRepair(record, context)
    job.fault ??= damaged
    return
  }
  const { partitions, range, dc } = job.ranges.pop()!
  if (dc === undefined)
    for (const { partition, key, siblings } of pairs.toSorted((a, b) => a.partition - b.partition))
      note(job, partition, key, siblings, context)
  else for (const each of awaitedKeysIn(page, job.deletedMs, context)) job.found.push({ action: 'expedite', dc, ...each })
  // A clear needs no order, so a long range continues partition by partition, with fewer seeks and longer lists.
  if (next !== undefined)
    for (const partition of partitions) job.ranges.push({ partitions: [partition], range: rangeBeyond(range, next), dc })
}

/**
 * A damaged record or hint may have held a write that otherwise only an absent host has, so it must not be skipped. The records
 * that the first pass skips are read again by the last. Spares hold no writes.
 */
function mayHideValue({ order, view, ranges }: Job, { corrupt }: RangePage): boolean {
  const isLastScan = order.pass !== 'first' && ranges.at(-1)!.dc === undefined
  return isLastScan && corrupt.length > 0 && view.hosts.some(host => host.isWaiting !== true && !takesPart(host, order))
}

function note(job: Job, partition: number, key: Key, record: Uint8Array, context: ClearerContext): void {
  const { order, properties, found } = job
  const siblings = decodeSiblings(record)
  const { versions } = siblings
  const decided = order.type === 'consistent' ? heldIn(siblings).value : undefined
  const isLeft = order.type === 'consistent' ? decided?.tombstone === false : versions.some(version => isLeftIn(order, version))
  const isSentAgain = order.isShortOfHosts && order.pass === 'rest'
  // A power cut could undo a delete that is not on the disk yet. The vnode confirms its own record only once it is.
  if (!isLeft && order.pass !== 'hints' && !context.resources.store.isSettled(partition, key)) {
    const owner = hostNamed(job.view, context.host)!
    job.foundBytes += record.length
    found.push({ action: 'deliver', key, partition, siblings: record, owner, takers: new Set([owner]) })
  }
  if (!isLeft && !isSentAgain) return
  job.foundBytes += record.length
  if (order.pass === 'hints' || (!isLeft && order.type !== 'consistent')) {
    const isHint = order.pass === 'hints'
    const takers = new Set(takersOf(job, partition, context.host))
    for (const owner of takers)
      if (isHint || owner.name !== context.host)
        found.push({ action: 'deliver', key: isHint ? keyOfHint(key) : key, partition, siblings: record, owner, takers })
    return
  }
  const seen = order.type === 'consistent' ? shownContext(decided) : siblings.context
  const winner = decided ?? (properties.resolver === 'last-write-wins' ? newest(siblings) : undefined)
  // A lease outlasts the delete of its key, so later passes find it again.
  const isBare = properties.jobs === 'on' && decided !== undefined && lacksValue(recordInVersion(decided))
  const hadValue = !isBare && hasValue(siblings, context.wallMs())
  found.push({ action: 'delete', key, partition, clears: { seen, winner }, hadValue })
}

/** In a plain bucket, the tombstones of its earlier types go as well: a vote would hide later values, and a log later operations. */
function isLeftIn({ type }: ClearOrder, version: Sibling): boolean {
  return !version.tombstone || (type === 'plain' && (hasBallot(version) || holdsLog(version)))
}
