import { addressOf, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { agreedTimeOf, type HostTime } from '../../../model/membership/clock-offset.ts'
import { nextExpiryOf } from '../../../model/deletes/erasure.ts'
import type { Obstacle } from '../../../model/deletes/hold.ts'
import { type Key, systemKeysEnd } from '../../../model/key.ts'
import { decodeSiblings, outlineOf } from '../../../model/versions/siblings-codec.ts'
import { wireOfAll, wireOfErasure } from '../../../model/wire-version.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import type { StorePage } from '../../../storage/record-store.ts'
import { epochOfAll, instabilityOf, isStable } from '../../ring/floor-owners.ts'
import type { BucketChoice } from '../../ring/key-classes.ts'
import type { RingNews } from '../../ring/ring-news.ts'
import { participantsOf } from '../../ring/participants.ts'
import { hostsOfAll, type RingView, vnodeNameOf } from '../../ring/ring-view.ts'
import type { ExpiryUpdate } from '../../vnode/deletes/expiry-protocol.ts'
import { obstaclesIn } from '../../vnode/deletes/floor-protocol.ts'
import { scanSlice, type Slice } from '../../vnode/scans/sliced-scan.ts'
import type { ExpiringKey } from '../../vnode/shared/expiries.ts'
import type { VnodeMessage } from '../../vnode/vnode-protocol.ts'
import { type FloorAgentMessage, floorAgentName } from '../floors/floor-agent-protocol.ts'
import type { Steps, Wake } from '../waiter.ts'
import { askMs, type EraserContext, type EraserReply } from './eraser-protocol.ts'
import { periodsOf } from '../../ring/periods.ts'
import { type Agreement, ask, eraseKey, type ErasureTerms } from './key-erasure.ts'

const keysInFlightMax = 128
const scannedMax = 256
/** The shortest time between two scans of a partition that has more expiring keys than its list holds. */
const rescanMs = 30_000
/** Clocks that delay erasure by more than this are an obstacle. */
const clockDelayMsMax = 60_000

type NamedTime = HostTime & { readonly host: string }

/**
 * The eraser's work on one partition. Each step reads one page, asks all hosts, or erases one batch. The pass ends early if the
 * ring changes, or if a host does not agree.
 */
export class ErasurePass {
  readonly #terms: ErasureTerms
  readonly #context: EraserContext
  /** Undefined until a key is due, and all hosts have answered. */
  #agreed: Agreement | undefined
  #isPostponed = false
  /** Number of `update-expiries` that the vnode was sent. */
  #updates = 0
  #held: Obstacle | undefined
  #failure: Obstacle | undefined
  #hasErased = false

  constructor(terms: Omit<ErasureTerms, 'report'>, erased: Counter) {
    const report = {
      erased: () => {
        this.#hasErased = true
        erased.add()
      },
      held: (obstacle: Obstacle) => void (this.#held ??= obstacle),
      failed: (obstacle: Obstacle) => void (this.#failure ??= obstacle)
    }
    this.#terms = { report, ...terms }
    this.#context = terms.context
  }

  /** Why expired values have stayed; undefined if none has, or if the pass got on with others. */
  get obstacle(): Obstacle | undefined {
    return this.#held ?? (this.#hasErased ? undefined : this.#failure)
  }

  /** @param lists number of lists that share the thread's budget */
  *steps(lists: number): Steps<'agreed' | 'postponed' | 'idle'> {
    const source = yield* this.#chooseSource(lists)
    if (source === 'list') yield* this.#eraseListed()
    else if (source !== undefined) yield* this.#eraseScanned(source)
    if (this.#isPostponed) return 'postponed'
    return this.#agreed === undefined ? 'idle' : 'agreed'
  }

  /**
   * Due keys come from the partition's list, or from a scan of some buckets. Before a scan, the vnode has to begin a new list, which
   * gets the writes meanwhile.
   * @returns undefined if the vnode has not done that
   */
  *#chooseSource(lists: number): Steps<'list' | BucketChoice | undefined> {
    const { partition } = this.#terms
    let source: 'list' | BucketChoice | undefined
    const begin = { kind: 'begin-expiries', byMs: this.#byMs, lists } as const
    const onReply = (reply: EraserReply): void => {
      if (reply.kind === 'expiries-begun') source = reply.buckets ?? 'list'
    }
    if (!needsScan(partition, this.#context)) source = 'list'
    else ask(this.#terms, ownVnode(partition, this.#context), replyTo => ({ ...begin, replyTo }), onReply)
    yield* this.#endStep()
    return source
  }

  /** Keys that cannot be erased stay listed, and the pass moves on. */
  *#eraseListed(): Steps {
    let last: ExpiringKey | undefined
    while (this.#mayGoOn()) {
      const due = this.#context.resources.shared.erasable.due(this.#terms.partition, this.#byMs, keysInFlightMax, last)
      if (due.length === 0) return
      if (this.#agreed === undefined) yield* this.#askAllHosts()
      else {
        yield* this.#erase(due, this.#agreed)
        last = due.at(-1)
      }
    }
  }

  *#eraseScanned(buckets: BucketChoice): Steps {
    const { partition } = this.#terms
    let after: Key | undefined = systemKeysEnd
    let due: ExpiringKey[] = []
    while (after !== undefined) {
      // The list stays incomplete, so the partition is scanned again.
      if (!this.#mayGoOn()) return
      const slice: Slice = { partition, after, pairsMax: scannedMax, buckets }
      const scan = (message: Wake): StorePage | undefined => scanSlice(slice, 'expiry', message, this.#context)
      const page: StorePage | undefined = yield* this.#terms.task.attempt(scan)
      if (page === undefined) continue
      due = this.#sortOut(page)
      after = page.next
      yield* this.#endStep()
      while (due.length > 0 && this.#mayGoOn()) {
        if (this.#agreed === undefined) yield* this.#askAllHosts()
        else yield* this.#erase(due.splice(0, keysInFlightMax), this.#agreed)
      }
    }
    if (due.length > 0) this.#update({ checked: due })
    this.#context.send(ownVnode(partition, this.#context), { kind: 'complete-expiries', updates: this.#updates })
  }

  /** Has the keys listed that expire later. @returns those that are due */
  #sortOut({ pairs }: StorePage): ExpiringKey[] {
    const { partition } = this.#terms
    const byMs = this.#byMs
    const due: ExpiringKey[] = []
    const found: ExpiringKey[] = []
    for (const { key, record } of pairs) {
      if (outlineOf(record).expiresMs === 0) continue
      const expiresMs = nextExpiryOf(decodeSiblings(record))
      if (expiresMs <= byMs) due.push([key, partition, expiresMs])
      else if (expiresMs !== Number.POSITIVE_INFINITY) found.push([key, partition, expiresMs])
    }
    if (found.length > 0) this.#update({ found })
    return due
  }

  /** Asks every host for its time, and whether it keeps hints of the partition. */
  *#askAllHosts(): Steps {
    const { partition, ring } = this.#terms
    const hosts = participantsOf(ring.view)
    const times: NamedTime[] = []
    const obstacles: Obstacle[] = []
    let refusal: Obstacle | undefined
    const onReply = (host: string, reply: EraserReply): void => {
      if (reply.kind === 'failed') refusal = { cause: 'refused', host, detail: reply.fault.detail }
      if (reply.kind !== 'floor-guarded' || reply.clock === undefined) return
      times.push({ host, ...reply.clock })
      // A write that another datacenter lacks is at an owner, and each key is compared with the owners of all datacenters.
      obstacles.push(...obstaclesIn(reply, host).filter(({ cause }) => cause !== 'datacenter_behind'))
    }
    const question = { kind: 'ask-guard', epoch: epochOfAll(ring.view), partition } as const
    for (const { name } of hosts) {
      const agent = refTo<FloorAgentMessage>(addressOf(threadAddressOf(name, 'system'), floorAgentName))
      ask(
        this.#terms,
        agent,
        replyTo => ({ ...question, replyTo }),
        reply => onReply(name, reply)
      )
    }
    yield* this.#endStep()
    const { graceMs } = periodsOf(this.#context.resources.settings)
    const silent = hosts.find(({ name }) => !times.some(({ host }) => host === name))
    if (silent === undefined) {
      this.#agreed = { byMs: agreedTimeOf(times) - graceMs, obstacles }
      this.#held = clockObstacleOf(times)
    } else if (this.#isSameRing()) {
      this.#isPostponed = true
      this.#held = refusal ?? { cause: 'no_answer', host: silent.name }
    }
  }

  *#erase(batch: readonly ExpiringKey[], agreed: Agreement): Steps {
    // A key that was renewed is listed once for each of its times.
    for (const key of new Set(batch.map(([each]) => each))) eraseKey(key, agreed, this.#terms)
    yield* this.#endStep()
    this.#update({ checked: batch })
  }

  /** Waits until all replies have come or are overdue, and then for the budget. */
  *#endStep(): Steps {
    yield* this.#terms.task.replies(askMs)
    yield* this.#terms.task.awaitBudget('expiry')
  }

  #update(keys: ExpiryUpdate): void {
    this.#updates++
    this.#context.send(ownVnode(this.#terms.partition, this.#context), { kind: 'update-expiries', ...keys })
  }

  get #byMs(): number {
    return this.#agreed?.byMs ?? dueByMs(this.#context)
  }

  #mayGoOn(): boolean {
    return !this.#isPostponed && this.#isSameRing()
  }

  #isSameRing(): boolean {
    const ring = usableRing(this.#context)
    return ring !== undefined && epochOfAll(ring.view) === epochOfAll(this.#terms.ring.view)
  }
}

/** Compares with the median, since a single clock that is ahead delays nothing. */
function clockObstacleOf(times: readonly NamedTime[]): Obstacle | undefined {
  const sorted = times.toSorted((a, b) => a.wallMs - b.wallMs)
  const isLate = sorted[sorted.length >> 1]!.wallMs - agreedTimeOf(times) > clockDelayMsMax
  return isLate ? { cause: 'clock', host: sorted[0]!.host } : undefined
}

/** Why `usableRing` has none. */
export function ringObstacleOf(view: RingView): Obstacle {
  if (!isStable(view)) return instabilityOf(view)
  return { cause: 'old_release', host: hostsOfAll(view).find(host => wireOfAll([host]) < wireOfErasure)?.name }
}

/** The ring, if all hosts are up, none is joining or leaving, and all of them know the tombstones of expired values. */
export function usableRing({ resources }: EraserContext): RingNews | undefined {
  const { news } = resources.shared.ring
  if (news === undefined || !isStable(news.view)) return undefined
  return wireOfAll(hostsOfAll(news.view)) >= wireOfErasure ? news : undefined
}

export function ownVnode(partition: number, { thread }: EraserContext): Ref<VnodeMessage> {
  return refTo(addressOf(thread, vnodeNameOf(partition)))
}

export function hasWork(partition: number, context: EraserContext): boolean {
  const { erasable } = context.resources.shared
  return needsScan(partition, context) || erasable.due(partition, dueByMs(context), 1).length > 0
}

/** Whether the partition has expired values, as far as that is known without a scan. */
export function mayHaveExpired(partition: number, context: EraserContext): boolean {
  const { store, shared } = context.resources
  const byMs = dueByMs(context)
  if (shared.erasable.due(partition, byMs, 1).length > 0) return true
  const list = shared.erasable.listOf(partition)
  if (list?.scannedMs !== undefined) return list.horizonMs <= byMs
  return [...(store.summary(partition)?.buckets.values() ?? [])].some(({ expiresMs }) => expiresMs <= byMs)
}

/** Values that expired by this time are due, if the other hosts' clocks agree. */
function dueByMs(context: EraserContext): number {
  return context.wallMs() - periodsOf(context.resources.settings).graceMs
}

/** Whether the partition may have expired values that its list lacks. */
function needsScan(partition: number, context: EraserContext): boolean {
  const list = context.resources.shared.erasable.listOf(partition)
  if (list?.scannedMs === undefined) return true
  return list.horizonMs <= dueByMs(context) && context.now() >= list.scannedMs + rescanMs
}
