import { addressOf, type Message, type Ref, refTo } from '../../bus/bus.ts'
import { hasBallot } from '../../model/consistent/ballot.ts'
import { heldIn } from '../../model/consistent/held.ts'
import { shownContext } from '../../model/consistent/shown-value.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { hintsStartOf, keyOfHint } from '../../model/hint.ts'
import { bucketOf, type Key, keyBefore } from '../../model/key.ts'
import { holdsLog } from '../../model/mergeable/entry.ts'
import { hasValue } from '../../model/mergeable/folded.ts'
import { newest, type Sibling } from '../../model/siblings.ts'
import { decodeSiblings } from '../../model/siblings-codec.ts'
import type { Behaviour, Context, TimerId } from '../../runtime/actor.ts'
import type { Counter } from '../../runtime/metrics.ts'
import type { ClearRequest, PutReply } from '../coordinator/coordinator-protocol.ts'
import { defaultsIn, propertiesOf, type ServedProperties, versionOf } from '../ring/bucket-table.ts'
import { epochOfAll } from '../ring/floor-owners.ts'
import { type HostView, isReachableDirectly, ownersOf, type RingView, vnodeAddressOf } from '../ring/ring-view.ts'
import type { StoreResources } from '../vnode/store-resources.ts'
import type { VnodeMessage, VnodeReply } from '../vnode/vnode-protocol.ts'
import type { ClearOrder, ClearReply } from './clearer-protocol.ts'

type Reply = PutReply | VnodeReply
/** The orders, the replies, and for the job with this id: continue its scan; stop waiting for replies; forget it. */
type ClearerMessage = ClearOrder | Reply | { readonly kind: 'scan-on' | 'late' | 'forget'; readonly id: number }
type ClearerContext = Context<ClearerMessage, StoreResources>

/** A record that a scan has found, and what to do with it. */
type Found = { readonly key: Key } & (
  | (Pick<ClearRequest, 'seen' | 'stampMs'> & { readonly hadValue: boolean })
  | { readonly partition: number; readonly siblings: Uint8Array; readonly owner: HostView }
)

/** Keys of one partition that are still to be scanned: the users' keys, or the hints for one host. */
interface Range {
  readonly partition: number
  readonly start: Key
  after: Key
  /** Grows with each page, so that little is read beyond a short range. */
  pairsMax: number
}

/** One pass of one clear on this thread. */
interface Job {
  readonly id: number
  readonly ranges: Range[]
  found: Found[]
  /** The latest order, and the view and properties when it arrived. */
  order: ClearOrder
  view: RingView
  properties: ServedProperties
  /** The reply to `order`; undefined while that is carried out. */
  reply: ClearReply | undefined
  /** Of the step in progress. */
  startedMs: number
  inFlight: number
  deleted: number
  fault: Fault | undefined
  timer: TimerId | undefined
}

const jobsMax = 256
/** A job that gets no order for this long is forgotten. A later order begins the pass again. */
const idleMs = 30_000
/** Limit for all jobs together, so that requests of clients wait behind few deletes. Each job may always have one. */
const inFlightMax = 256
const foundMax = 4_096
/** Records that are read in one turn. */
const scannedMax = 256
/** After this time a step begins no further deletes or scans. */
const stepMs = 500
const askMs = 2_000

const outOfStep = fault('unavailable', 'it does not know the present ring or properties of the bucket yet')
const busy = fault('overloaded', `it has ${jobsMax} clears in progress, which is the limit`, { limit: jobsMax })
const unanswered = fault('timeout', 'an owner did not answer in time')

/**
 * Deletes the keys with a prefix from the partitions of its thread, as ordinary deletes. There is one per data thread.
 * @see docs/decisions/0041-clear.md
 */
export const clearer: Behaviour<Clearer, ClearerMessage, undefined, StoreResources> = {
  kind: 'clearer',

  start: (_, context) => new Clearer(context),

  receive: (state, message, context) => state.receive(message, context),

  undelivered: (state, _reason, context) => state.replied(undefined, context),

  summary: state => state.summary()
}

class Clearer {
  readonly #cleared: Counter
  readonly #failed: Counter
  readonly #coordinator: Ref<ClearRequest>
  readonly #jobs = new Map<number, Job>()
  /** By correlation id. */
  readonly #asked = new Map<number, { readonly job: Job; readonly found: Found }>()
  #lastId = 0

  constructor({ metrics, thread }: ClearerContext) {
    this.#cleared = metrics.counter('keys_cleared_total', 'Keys that were deleted by a clear or with their bucket')
    this.#failed = metrics.counter('clear_steps_failed_total', 'Steps of a clear in which some keys could not be deleted')
    this.#coordinator = refTo(addressOf(thread, 'coordinator'))
  }

  summary(): Record<string, number> {
    return { clears: this.#jobs.size, in_flight: this.#asked.size }
  }

  receive(message: ClearerMessage, context: ClearerContext): void {
    if (message.kind === 'clear-step') return this.#take(message, context)
    if (message.kind !== 'scan-on' && message.kind !== 'late' && message.kind !== 'forget')
      return this.replied(message as Reply, context)
    const job = this.#jobs.get(message.id)
    if (job === undefined) return
    if (message.kind === 'scan-on') this.#scan(job, context)
    else if (message.kind === 'forget') this.#jobs.delete(job.id)
    else for (const [id, asked] of [...this.#asked]) if (asked.job === job) this.replied(undefined, context, id)
  }

  replied(reply: Reply | undefined, context: ClearerContext, id = context.correlation): void {
    const asked = this.#asked.get(id)
    if (asked === undefined) return
    const { job, found } = asked
    this.#asked.delete(id)
    job.inFlight--
    const why = reply === undefined ? unanswered : 'fault' in reply ? reply.fault : undefined
    if (why === undefined) job.deleted += 'hadValue' in found && found.hadValue ? 1 : 0
    // In a consistent bucket, the key has changed since the scan.
    else if (why.code !== 'precondition_failed') {
      job.fault ??= why
      job.found.push(found)
    }
    this.#delete(job, context)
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
      deleted: 0,
      fault: undefined
    }
    const job: Job = Object.assign(
      known ?? { id: ++this.#lastId, ranges: rangesOf(step, context), found: [], timer: undefined },
      step
    )
    this.#jobs.set(job.id, job)
    this.#after(stepMs + askMs + 100, 'late', job, context)
    this.#delete(job, context)
  }

  /** Sends more of what earlier steps have found. When all of it is answered, the scan continues. */
  #delete(job: Job, context: ClearerContext): void {
    while (job.found.length > 0 && (this.#asked.size < inFlightMax || job.inFlight === 0)) {
      if (job.fault !== undefined || context.recently() >= job.startedMs + stepMs) break
      const found = job.found.pop()!
      const { key } = found
      this.#asked.set(++this.#lastId, { job, found })
      job.inFlight++
      const replyTo = context.replyRef<Message>(this.#lastId)
      if ('owner' in found) {
        const { owner, partition, siblings } = found
        const terms = { resolver: job.properties.resolver, durability: 'flushed' } as const
        context.send(
          refTo<VnodeMessage>(vnodeAddressOf(owner, partition)),
          { kind: 'replicate', key, siblings, replyTo, ...terms },
          askMs
        )
      } else context.send(this.#coordinator, { kind: 'clear-key', key, seen: found.seen, stampMs: found.stampMs, replyTo }, askMs)
    }
    if (job.inFlight === 0) this.#scan(job, context)
  }

  /** Reads for one turn, and replies if the step is over. */
  #scan(job: Job, context: ClearerContext): void {
    for (let scanned = 0; job.ranges.length > 0 && job.found.length < foundMax && job.fault === undefined; ) {
      if (scanned >= scannedMax) {
        if (context.now() >= job.startedMs + stepMs) break
        return context.send(context.self, { kind: 'scan-on', id: job.id })
      }
      scanned += scanPage(job, context)
    }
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

type Terms = Pick<Job, 'order' | 'view' | 'properties'>

function reachableOwners({ view, properties }: Terms, partition: number, self: string): readonly HostView[] {
  return ownersOf(view, partition, properties.n).filter(host => host.name === self || isReachableDirectly(host))
}

function rangesOf(terms: Terms, { resources: { shared }, host }: ClearerContext): Range[] {
  const { keys, pass } = terms.order
  return [...shared.changes.partitions].flatMap(partition => {
    const rank = reachableOwners(terms, partition, host).findIndex(({ name }) => name === host)
    const isOwn = pass === 'first' ? rank === 0 : rank >= 0
    const heads = pass === 'hints' ? [...(shared.hints.partition(partition)?.targets ?? [])].map(hintsStartOf) : isOwn ? [''] : []
    return heads.map(head => ({ partition, start: (head + keys) as Key, after: (head + keyBefore(keys)) as Key, pairsMax: 2 }))
  })
}

/** Reads the next page of the last range. @returns a measure of the work, in records */
function scanPage(job: Job, context: ClearerContext): number {
  const range = job.ranges.at(-1)!
  const { partition, start, after, pairsMax } = range
  const { pairs, next } = context.resources.store.scan(partition, after, pairsMax)
  for (const { key, record } of pairs) if (key.startsWith(start)) note(job, partition, key, record, context)
  if (next?.startsWith(start) === true) Object.assign(range, { after: next, pairsMax: Math.min(scannedMax, 8 * pairsMax) })
  else job.ranges.pop()
  return pairsMax
}

function note(job: Job, partition: number, key: Key, record: Uint8Array, context: ClearerContext): void {
  const { order, properties, found } = job
  const siblings = decodeSiblings(record)
  const { versions } = siblings
  const decided = order.type === 'consistent' ? heldIn(siblings).value : undefined
  const isLeft = order.type === 'consistent' ? decided?.tombstone === false : versions.some(version => isLeftIn(order, version))
  const isSentAgain = order.isShortOfHosts && order.pass === 'rest'
  if (!isLeft && !isSentAgain) return
  if (order.pass === 'hints' || (!isLeft && order.type !== 'consistent')) {
    const isHint = order.pass === 'hints'
    for (const owner of reachableOwners(job, partition, context.host))
      if (isHint || owner.name !== context.host)
        found.push({ key: isHint ? keyOfHint(key) : key, partition, siblings: record, owner })
    return
  }
  const seen = order.type === 'consistent' ? shownContext(decided) : siblings.context
  const stampMs = properties.resolver === 'last-write-wins' ? Math.floor(newest(siblings)!.modifiedMs) + 1 : undefined
  found.push({ key, seen, stampMs, hadValue: hasValue(siblings, context.wallMs()) })
}

/** In a plain bucket, the tombstones of its earlier types go as well: a vote would hide later values, and a log later operations. */
function isLeftIn({ type }: ClearOrder, version: Sibling): boolean {
  return !version.tombstone || (type === 'plain' && (hasBallot(version) || holdsLog(version)))
}
