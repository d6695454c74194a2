import { addressOf, type Message, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { agreedTimeOf } from '../../../model/membership/clock-offset.ts'
import { heldIn } from '../../../model/consistent/held.ts'
import { type Erasure, erasureOf, nextExpiryOf } from '../../../model/deletes/erasure.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../../model/key.ts'
import { isEntry } from '../../../model/mergeable/entry.ts'
import { hasVersion, live, merge, type Siblings } from '../../../model/versions/siblings.ts'
import {
  decodeSiblings,
  decodeSiblingsOrEmpty,
  digestOf,
  encodeSiblings,
  outlineOf
} from '../../../model/versions/siblings-codec.ts'
import { wireOfAll, wireOfErasure } from '../../../model/wire-version.ts'
import type { Behaviour, Context, TimerId } from '../../../runtime/actor.ts'
import { untilNextMs } from '../../../runtime/time/clock.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import type { CoordinatorMessage, PutReply } from '../../coordinator/coordinator-protocol.ts'
import { defaultsIn, propertiesOf } from '../../ring/bucket-table.ts'
import { epochOfAll, isStable, leaderOf, ownersOfAll } from '../../ring/floor-owners.ts'
import type { BucketChoice } from '../../ring/key-classes.ts'
import type { RingNews } from '../../ring/ring-news.ts'
import { participantsOf } from '../../ring/participants.ts'
import { type HostView, hostsOfAll, vnodeAddressOf, vnodeNameOf } from '../../ring/ring-view.ts'
import type { ErasureListView } from '../../vnode/shared/erasure-lists.ts'
import type { ExpiriesBegun, ExpiryUpdate } from '../../vnode/deletes/expiry-protocol.ts'
import { scanSlice } from '../../vnode/scans/sliced-scan.ts'
import type { ExpiringKey } from '../../vnode/shared/expiries.ts'
import type { EraserResources } from '../../vnode/shared/store-resources.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import { type FloorAgentMessage, floorAgentName } from '../floors/floor-agent-protocol.ts'

type Reply = VnodeReply | PutReply | ExpiriesBegun
/** The replies, and two timers: look for expired values; stop waiting for replies, and take the next step. */
type EraserMessage = Reply | { readonly kind: 'look' } | { readonly kind: 'step' }
/** What a step did to its pass. If it `waits` for the disk, its message comes again. */
type StepOutcome = 'advanced' | 'waits' | 'ended'
type EraserContext = Context<EraserMessage, EraserResources>

/** The work on one partition. */
interface Pass {
  readonly partition: number
  readonly ring: RingNews
  /** Set if the due keys come from a scan. Otherwise they come from the partition's list. */
  readonly scan: Scan | undefined
  /** The last key that was read from the list. Keys that cannot be erased stay listed, and the pass moves on. */
  listed: ExpiringKey | undefined
  /** Due keys to check: one page at most. */
  keys: ExpiringKey[]
  /** The keys whose erasure is in flight. */
  batch: readonly ExpiringKey[]
  /** What all hosts have confirmed; undefined until they were asked. */
  agreed: { readonly byMs: number; readonly hasHints: boolean } | undefined
  isAsked: boolean
}

interface Scan {
  readonly buckets: BucketChoice
  /** The last key that it has read; undefined at its end. */
  after: Key | undefined
  /** Number of `update-expiries` that the vnode was sent. */
  updates: number
}

/** How often to look for expired values. */
const lookMs = 5_000
/** How long a value stays after it has expired. Feeds report the expiry meanwhile, and writes in flight arrive. */
const graceMs = 5_000
const keysInFlightMax = 128
const scannedMax = 256
/** The shortest time between two scans of a partition that has more expiring keys than its list holds. */
const rescanMs = 30_000
const askMs = 10_000
const noBytes = new Uint8Array(0)

/**
 * Erases expired values in the partitions of its thread that this host owns first. There is one per data thread.
 * @see docs/decisions/0035-erasing-expired-values.md
 */
export const eraser: Behaviour<Eraser, EraserMessage, undefined, EraserResources> = {
  kind: 'eraser',

  start: (_, context) => new Eraser(context),

  receive(state, message, context) {
    if (message.kind === 'look') state.look(context)
    else if (message.kind === 'step') state.step(message, context)
    else state.replied(message, context)
  },

  undelivered: (state, _reason, context) => state.replied(undefined, context),

  summary: state => state.summary()
}

class Eraser {
  readonly #erased: Counter
  readonly #postponed: Counter
  readonly #lists: EraserResources['shared']['erasable']
  /** The partitions whose first owner in its datacenter is this host; undefined until the first look at a usable ring. */
  #partitions: readonly number[] | undefined
  /** Partitions that have not had their turn since the last look. */
  #turns: number[] = []
  #pass: Pass | undefined
  /** What to do with each reply that is awaited, by correlation id. */
  readonly #asked = new Map<number, (reply: Reply) => void>()
  #correlation = 0
  /** Set while a step is to come. */
  #timer: TimerId | undefined
  #isPostponed = false

  constructor(context: EraserContext) {
    const { metrics, resources } = context
    this.#erased = metrics.counter('expired_erased_total', 'Keys whose expired values were erased')
    this.#postponed = metrics.counter('erasures_postponed_total', 'Times that expired values stayed because a host did not agree')
    this.#lists = resources.shared.erasable
    resources.shared.clock.read(context.wallMs(), context.now())
    context.after(untilNextMs(context.now(), lookMs), { kind: 'look' })
  }

  summary(): Record<string, number> {
    const sizes = (this.#partitions ?? []).map(partition => this.#lists.listOf(partition)?.size ?? 0)
    return { led: sizes.length, expiring: sizes.reduce((sum, size) => sum + size, 0) }
  }

  look(context: EraserContext): void {
    context.after(untilNextMs(context.now(), lookMs), { kind: 'look' })
    context.resources.shared.clock.read(context.wallMs(), context.now())
    this.#planTurns(context)
  }

  #planTurns(context: EraserContext): void {
    const ring = usableRing(context)
    if (ring === undefined || this.#timer !== undefined) return
    const { hosts, owners } = ring.view
    const all = [...context.resources.shared.partitions]
    const partitions = all.filter(partition => hosts[owners[partition]?.[0] ?? -1]?.name === context.host)
    // The lists share one limit, so all of them start over if their number may have changed.
    const startsOver = partitions.join() !== this.#partitions?.join()
    for (const partition of startsOver ? all : [])
      if (this.#lists.listOf(partition) !== undefined) context.send(ownVnode(partition, context), { kind: 'drop-expiries' })
    this.#partitions = partitions
    this.#turns = partitions.filter(partition => startsOver || hasWork(partition, context))
    if (this.#turns.length > 0) this.#continue(context)
  }

  replied(reply: Reply | undefined, context: EraserContext): void {
    const onReply = this.#asked.get(context.correlation)
    if (onReply === undefined) return
    // The disk may still refuse what was minted. The key then has to be listed again.
    if (reply?.kind !== 'minted') this.#asked.delete(context.correlation)
    if (reply !== undefined) onReply(reply)
    if (this.#asked.size === 0) this.#continue(context)
  }

  /** Takes the next step when the budget allows, or when the awaited replies are overdue. */
  #continue(context: EraserContext): void {
    if (this.#timer !== undefined) context.cancel(this.#timer)
    this.#timer = this.#asked.size > 0 ? context.after(askMs, { kind: 'step' }) : context.background('expiry', { kind: 'step' })
  }

  /** Begins a pass, reads one page, erases one batch, or ends a pass. */
  step(message: EraserMessage, context: EraserContext): void {
    this.#asked.clear()
    if (context.postpone('expiry', message)) return
    const pass = this.#pass
    if (pass === undefined) return this.#nextTurn(context)
    if (pass.batch.length > 0) update(pass, { checked: pass.batch }, context)
    pass.batch = []
    const outcome = this.#advance(pass, message, context)
    if (outcome === 'waits') return
    this.#timer = undefined
    if (outcome === 'advanced') return this.#continue(context)
    endScan(pass, context)
    this.#pass = undefined
    this.#nextTurn(context)
  }

  /** Begins the pass of the next partition. Before a scan, its vnode has to begin a new list, which gets the writes meanwhile. */
  #nextTurn(context: EraserContext): void {
    this.#timer = undefined
    const partition = this.#turns.shift()
    const ring = usableRing(context)
    if (partition === undefined || ring === undefined) return
    const begin = { kind: 'begin-expiries', byMs: dueByMs(context), lists: this.#partitions!.length } as const
    const onReply = (reply: Reply): void => {
      if (reply.kind === 'expiries-begun') this.#pass = passOf(partition, ring, reply.buckets)
    }
    if (!needsScan(this.#lists.listOf(partition), context)) this.#pass = passOf(partition, ring)
    else this.#ask(ownVnode(partition, context), replyTo => ({ ...begin, replyTo }), onReply, context)
    this.#continue(context)
  }

  #advance(pass: Pass, message: EraserMessage, context: EraserContext): StepOutcome {
    const { scan, agreed } = pass
    const ring = usableRing(context)
    if (ring === undefined || epochOfAll(ring.view) !== epochOfAll(pass.ring.view)) return 'ended'
    if (pass.isAsked && agreed === undefined) return this.#postpone(context)
    const byMs = agreed?.byMs ?? dueByMs(context)
    if (scan === undefined) pass.keys = this.#lists.due(pass.partition, byMs, keysInFlightMax, pass.listed)
    if (pass.keys.length === 0) return scan?.after === undefined ? 'ended' : scanPage(pass, scan, byMs, message, context)
    if (agreed === undefined) this.#askAll(pass, context)
    else {
      pass.batch = pass.keys.splice(0, keysInFlightMax)
      pass.listed = pass.batch.at(-1)
      // A key that was renewed is listed once for each of its times.
      for (const key of new Set(pass.batch.map(([each]) => each))) this.#erase(key, pass, agreed, context)
    }
    return 'advanced'
  }

  #postpone(context: EraserContext): StepOutcome {
    if (!this.#isPostponed) context.log.info({}, 'expired values are kept until all hosts answer and see the same members')
    this.#isPostponed = true
    this.#postponed.add()
    // The other partitions would wait for the same host.
    this.#turns = []
    return 'ended'
  }

  /** Asks every host for its time, and whether it keeps hints of the partition. */
  #askAll(pass: Pass, context: EraserContext): void {
    const { view } = pass.ring
    const hosts = participantsOf(view)
    const answers: { wallMs: number; steadyMs: number; hints: boolean }[] = []
    const onReply = (reply: Reply): void => {
      if (reply.kind === 'floor-guarded' && reply.clock !== undefined) answers.push({ ...reply.clock, hints: reply.hints })
      if (answers.length < hosts.length) return
      this.#isPostponed = false
      pass.agreed = { byMs: agreedTimeOf(answers) - graceMs, hasHints: answers.some(({ hints }) => hints) }
    }
    pass.isAsked = true
    const question = { kind: 'ask-guard', epoch: epochOfAll(view), partition: pass.partition } as const
    for (const { name } of hosts) {
      const agent = refTo<FloorAgentMessage>(addressOf(threadAddressOf(name, 'system'), floorAgentName))
      this.#ask(agent, replyTo => ({ ...question, replyTo }), onReply, context)
    }
  }

  #erase(key: Key, { partition, ring }: Pass, { byMs, hasHints }: NonNullable<Pass['agreed']>, context: EraserContext): void {
    const record = readIfSound(context.resources.store, partition, key)
    if (record === undefined) return
    const siblings = decodeSiblings(record)
    const erasure = erasureOf(siblings, byMs)
    const properties = propertiesOf(
      ring.table,
      bucketOf(key),
      defaultsIn(ring.view.replicas, context.resources.settings.defaults)
    )
    if (erasure === undefined || !isErasedHere(properties, ring, partition, context)) return
    const isVoted = properties.type === 'consistent'
    const decided = isVoted ? heldIn(siblings).value : undefined
    if (erasure.expired.some(version => version === decided)) return this.#eraseByVote(key, byMs, context)
    const owners = ownersOfAll(ring.view, partition, properties.n)
    const others = owners.filter(({ name }) => name !== context.host)
    const own = owners.filter(({ name }) => name === context.host)
    const ask = (
      hosts: readonly HostView[],
      message: (replyTo: Ref<VnodeReply>) => VnodeMessage,
      onReply?: (reply: Reply) => void
    ): void => {
      for (const host of hosts)
        this.#ask(refTo<VnodeMessage>(vnodeAddressOf(host, partition)), message, onReply ?? ignore, context)
    }
    const terms = { key, resolver: properties.resolver, durability: 'committed' } as const
    // Anti-entropy reaches an owner that misses this.
    const spread = (siblings: Uint8Array, to: readonly HostView[]): void => {
      this.#erased.add()
      ask(to, replyTo => ({ kind: 'replicate', siblings, replyTo, ...terms }))
    }
    const write = (): void => {
      // In a consistent bucket, these versions have lost against a higher ballot.
      if (isVoted || erasure.tombstone === undefined) return spread(encodeSiblings(erasure.rest), owners)
      const tombstone = { value: noBytes, contentType: '', tombstone: true, context: siblings.context, ...erasure.tombstone }
      const condition = { kind: 'unchanged', seen: siblings.context } as const
      ask(
        own,
        replyTo => ({ kind: 'write', condition, replyTo, ...tombstone, ...terms }),
        reply => (reply.kind === 'minted' ? spread(reply.siblings, others) : undefined)
      )
    }
    if (isVoted) return write()
    // A touch or an operation that this replica has missed may have renewed the value. It would be in a hint, or at another owner.
    if (hasHints) return
    let left = others.length
    if (left === 0) return write()
    ask(
      others,
      replyTo => ({ kind: 'compare', key, digest: digestOf(record), replyTo }),
      reply => (agrees(reply, siblings, erasure, byMs) && --left === 0 ? write() : undefined)
    )
  }

  #eraseByVote(key: Key, byMs: number, context: EraserContext): void {
    const coordinator = refTo<CoordinatorMessage>(addressOf(context.thread, 'coordinator'))
    const onReply = (reply: Reply): void => (reply.kind === 'written' ? this.#erased.add() : undefined)
    this.#ask(coordinator, replyTo => ({ kind: 'erase', key, byMs, replyTo }) as const, onReply, context)
  }

  /** @param onReply called with the reply, if there is one. A write has two */
  #ask<M extends Message>(
    to: Ref<M>,
    message: (replyTo: Ref<Reply>) => M,
    onReply: (reply: Reply) => void,
    context: EraserContext
  ): void {
    this.#asked.set(++this.#correlation, onReply)
    context.send(to, message(context.replyRef<Reply>(this.#correlation)), askMs)
  }
}

/** Whether the reply of another owner to a `compare` shows that it knows of no renewal. */
function agrees(reply: Reply, own: Siblings, { expired }: Erasure, byMs: number): boolean {
  if (reply.kind !== 'record' || expired.some(isEntry)) return reply.kind === 'same'
  const renewed = { ...own, versions: live(merge(own, decodeSiblingsOrEmpty(reply.siblings)), byMs) }
  return !expired.some(version => hasVersion(renewed, version))
}

/** The ring, if all hosts are up, none is joining or leaving, and all of them know the tombstones of expired values. */
function usableRing({ resources }: EraserContext): RingNews | undefined {
  const { news } = resources.shared.ring
  if (news === undefined || !isStable(news.view)) return undefined
  return wireOfAll(hostsOfAll(news.view)) >= wireOfErasure ? news : undefined
}

/** Values that expired by this time are due, if the other hosts' clocks agree. */
function dueByMs(context: EraserContext): number {
  return context.wallMs() - graceMs
}

/** One datacenter erases for all: the one that decides a consistent bucket, otherwise the one that proves floors. */
function isErasedHere({ type, home }: BucketProperties, { view }: RingNews, partition: number, { host }: EraserContext): boolean {
  if (type !== 'consistent') return leaderOf(view, partition)?.name === host
  return home === undefined || home === view.hosts.find(({ name }) => name === host)?.dc
}

function ownVnode(partition: number, { thread }: EraserContext): Ref<VnodeMessage> {
  return refTo(addressOf(thread, vnodeNameOf(partition)))
}

function hasWork(partition: number, context: EraserContext): boolean {
  const { erasable } = context.resources.shared
  return needsScan(erasable.listOf(partition), context) || erasable.due(partition, dueByMs(context), 1).length > 0
}

/** @param buckets those to scan, if any */
function passOf(partition: number, ring: RingNews, buckets?: BucketChoice): Pass {
  const scan = buckets && { buckets, after: systemKeysEnd, updates: 0 }
  return { partition, ring, scan, listed: undefined, keys: [], batch: [], agreed: undefined, isAsked: false }
}

function update({ partition, scan }: Pass, keys: ExpiryUpdate, context: EraserContext): void {
  if (scan !== undefined) scan.updates++
  context.send(ownVnode(partition, context), { kind: 'update-expiries', ...keys })
}

/** Completes the list, if the pass has scanned all of its buckets. */
function endScan(pass: Pass, context: EraserContext): void {
  const { partition, scan, keys } = pass
  if (scan === undefined || scan.after !== undefined) return
  if (keys.length > 0) update(pass, { checked: keys }, context)
  context.send(ownVnode(partition, context), { kind: 'complete-expiries', updates: scan.updates })
}

/** Whether the partition may have expired values that its list lacks. */
function needsScan(list: ErasureListView | undefined, context: EraserContext): boolean {
  if (list?.scannedMs === undefined) return true
  return list.horizonMs <= dueByMs(context) && context.now() >= list.scannedMs + rescanMs
}

/** Reads the next page of the partition. Keys that are due join the pass, and those that expire later are listed. */
function scanPage(pass: Pass, scan: Scan, byMs: number, message: EraserMessage, context: EraserContext): StepOutcome {
  const { partition } = pass
  const { after, buckets } = scan
  const page = scanSlice({ partition, after, pairsMax: scannedMax, buckets }, 'expiry', message, context)
  if (page === undefined) return 'waits'
  const { pairs, next } = page
  const found: ExpiringKey[] = []
  for (const { key, record } of pairs) {
    if (outlineOf(record).expiresMs === 0) continue
    const expiresMs = nextExpiryOf(decodeSiblings(record))
    if (expiresMs <= byMs) pass.keys.push([key, partition, expiresMs])
    else if (expiresMs !== Number.POSITIVE_INFINITY) found.push([key, partition, expiresMs])
  }
  if (found.length > 0) update(pass, { found }, context)
  scan.after = next
  return 'advanced'
}

function ignore(): void {}
