import { type Message, type Ref, refTo } from '../../bus/bus.ts'
import { assert } from '../../model/assertion.ts'
import { backoffMs } from '../../model/backoff.ts'
import { groupedBy } from '../../model/grouping.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { digestOf } from '../../model/versions/siblings-codec.ts'
import { wireOfAll, wireOfParcels } from '../../model/wire-version.ts'
import { type RingKeeperReply, ringKeeperOf } from '../membership/ring-keeper-protocol.ts'
import { attemptMs } from '../repair/handoff/deliveries.ts'
import { type Request, type Silence, type Steps, Task } from '../repair/waiter.ts'
import { selfIn, type WorkerContext, type WorkerState } from '../repair/work/worker.ts'
import { propertiesOf, type ServedProperties } from '../ring/bucket-table.ts'
import type { BucketChoice } from '../ring/key-classes.ts'
import { type HostView, vnodeAddressOf } from '../ring/ring-view.ts'
import { type Placement, reachedOwnersOf } from '../ring/stray-partitions.ts'
import { encodeParcel } from '../vnode/moves/parcel.ts'
import { type Stray, strayPageMs } from '../vnode/moves/stray-protocol.ts'
import type { Page, VnodeMessage, VnodeReply } from '../vnode/vnode-protocol.ts'

type Reply = VnodeReply | RingKeeperReply
type ReplyOf<K> = Extract<Reply, { kind: K }>
type Question = (replyTo: Ref<Reply>) => VnodeMessage

/** What the evictions of one run share. */
export interface EvictionRun extends WorkerState {
  readonly figures: { partitions: number; records: number; bytes: number; failed: number }
}

/** Partitions that a host evicts at once. With fewer, it mostly waits for the owners' flushes. */
export const evictionsMax = 4
/** After this many failures in a run, the rest is left to a later one. */
export const failuresMax = 128
/**
 * Tokens that one eviction may use. Any news of the ring can invalidate one, even that a table has shrunk. A later run would have
 * to read the partition from the disk again.
 */
const tokensMax = 3
/** How a request is repeated while its receiver is overloaded. */
const retries = Object.freeze({ attemptsMax: 6, firstMs: 25, pauseMsMax: 1_000 })
const nothing = new Uint8Array(0)

/**
 * Hands the strays of one partition to their owners, and erases them here.
 *
 * 1. This host's vnode says whether it has any, or a floor for their buckets.
 * 2. It gives up its floors and returns a token, which any message meant for an owner invalidates.
 * 3. The ring keeper confirms that the ring is still the same.
 * 4. The vnode lists a page of keys and digests, and each owner says which of those records it has flushed.
 * 5. The other records are read, and sent to all owners.
 * 6. The vnode erases those that all owners have flushed, unless they have changed. Step 4 follows with the next page.
 * @see docs/decisions/0006-joining-by-joint-quorum.md
 */
export class Eviction {
  readonly partition: number
  /** The buckets whose keys in the partition this host does not own. */
  readonly buckets: BucketChoice
  /** If it is abandoned, the rest of the partition is left to a later run. */
  readonly task: Task<Reply, 'failed'>
  readonly #run: EvictionRun
  readonly #context: WorkerContext<VnodeReply>

  constructor(partition: number, buckets: BucketChoice, run: EvictionRun, context: WorkerContext<VnodeReply>) {
    this.partition = partition
    this.buckets = buckets
    this.task = new Task(run.waiter)
    this.#run = run
    this.#context = context
  }

  *steps(): Steps {
    const first = yield* this.#list(undefined, 1)
    // A restore stores versions under the owners' floors. A floor that stayed here would later declare them purged.
    if (first.strays.length === 0 && first.corrupt === 0 && first.hasFloor !== true) return
    for (let tokens = 1; (yield* this.#evict()) === 'refused'; tokens++) if (tokens === tokensMax) this.task.stop('failed')
  }

  /** Takes the steps from 2 on, with one token. */
  *#evict(): Steps<'ended' | 'refused'> {
    const { buckets } = this
    const { token } = yield* this.#askOwn('eviction', replyTo => ({ kind: 'begin-eviction', buckets, replyTo }))
    yield* this.#checkRing()
    let after: Key | undefined
    do {
      const page: ReplyOf<'strays'> = yield* this.#list(after, limits.listPageMax)
      const settled = yield* this.#handOver(page.strays)
      if (settled.length > 0 && !(yield* this.#forget(token, settled))) return 'refused'
      if (this.#run.figures.failed >= failuresMax) return 'ended'
      after = page.next
    } while (after !== undefined)
    this.#run.figures.partitions++
    return 'ended'
  }

  #list(after: Key | undefined, pairsMax: number): Steps<ReplyOf<'strays'>> {
    return this.#askOwn('strays', replyTo => ({ kind: 'list-strays', buckets: this.buckets, after, pairsMax, replyTo }))
  }

  /**
   * A takeover that started before the token was issued belongs to a ring that the keeper already knows. A later takeover
   * invalidates the token. The stray agent sees the reply first, and ends the eviction if these records are no longer strays.
   */
  *#checkRing(): Steps {
    const to = ringKeeperOf(this.#context.thread)
    const [reply] = yield* this.#askEach([{ to, message: replyTo => ({ kind: 'describe-cluster', replyTo }) as const }])
    if (reply?.kind !== 'cluster') this.task.stop('failed')
  }

  /** @returns the records that all their owners have flushed */
  *#handOver(strays: readonly Stray[]): Steps<Stray[]> {
    const settled: Stray[] = []
    // The keys of a group have the same owners only by this table of buckets. Another may arrive during the steps.
    const placement = this.#placement
    for (const group of groupedBy(strays, ({ key }) => this.#propertiesOf(key).n).values()) {
      const owners = reachedOwnersOf(placement, this.partition, group[0]!.key)
      if (owners.length === 0) this.task.stop('failed')
      const areHeld = wireOfAll(placement.view.hosts) < wireOfParcels ? [] : yield* this.#offer(group, owners)
      settled.push(...group.filter((_, at) => areHeld[at] === true))
      const lacking = group.filter((_, at) => areHeld[at] !== true).map(({ key }) => key)
      while (lacking.length > 0 && this.#run.figures.failed < failuresMax) {
        const keys = lacking.slice(0, limits.handoffInFlightMax)
        const { pairs, read } = yield* this.#askOwn('strays-read', replyTo => ({ kind: 'read-strays', keys, replyTo }))
        assert(read > 0, 'each read of strays makes progress')
        lacking.splice(0, read)
        settled.push(...(yield* this.#send(pairs, owners)))
      }
    }
    return settled
  }

  /** @returns for each record, whether all owners have flushed it already */
  *#offer(strays: readonly Stray[], owners: readonly HostView[]): Steps<boolean[]> {
    const frame = encodeParcel(strays.map(({ key, digest }) => ({ key, siblings: nothing, digest })))
    const offer: Question = replyTo => ({ kind: 'offer', frame, isDry: false, work: 'strays', replyTo })
    this.#run.figures.bytes += frame.length * owners.length
    const replies = yield* this.#askEach(
      owners.map(owner => this.#request(owner, offer)),
      strayPageMs
    )
    const outcomes = replies.map(reply => (reply?.kind === 'offer-taken' ? reply.outcomes : this.task.stop('failed')))
    return strays.map((_, at) => outcomes.every(each => each[at] === 'same'))
  }

  /** @returns the records that all owners have flushed */
  *#send(pairs: Page['pairs'], owners: readonly HostView[]): Steps<Stray[]> {
    const bytes = owners.length * pairs.reduce((sum, { siblings }) => sum + siblings.length, 0)
    const dueMs = this.#context.now() + (1_000 * bytes * evictionsMax) / limits.handoffBytesPerSecond
    const requests = pairs.flatMap(({ key, siblings }) => {
      const { resolver } = this.#propertiesOf(key)
      const copy = { kind: 'replicate', key, siblings, resolver, durability: 'flushed', work: 'strays' } as const
      return owners.map(owner => this.#request(owner, replyTo => ({ replyTo, ...copy })))
    })
    const replies = yield* this.#askEach(requests)
    const settled = pairs.filter((_, at) => replies.slice(at * owners.length, (at + 1) * owners.length).every(isSettling))
    this.#run.figures.bytes += bytes
    this.#run.figures.failed += pairs.length - settled.length
    const restMs = dueMs - this.#context.now()
    if (restMs > 0) yield* this.task.pause(restMs)
    return settled.map(({ key, siblings }) => ({ key, digest: digestOf(siblings) }))
  }

  /** @returns false if the vnode has not done it, usually because the token is no longer valid */
  *#forget(token: string, strays: readonly Stray[]): Steps<boolean> {
    const reply = yield* this.#replyOfOwn(replyTo => ({ kind: 'forget-strays', token, strays, replyTo }))
    if (reply?.kind !== 'strays-forgotten') return false
    this.#run.figures.records += reply.erased
    this.#run.figures.failed += reply.kept
    return true
  }

  /** Asks this host's vnode. Any other reply than the expected one ends the eviction. */
  *#askOwn<K extends Reply['kind']>(expected: K, question: Question): Steps<ReplyOf<K>> {
    const reply = yield* this.#replyOfOwn(question)
    return reply?.kind === expected ? (reply as ReplyOf<K>) : this.task.stop('failed')
  }

  *#replyOfOwn(question: Question): Steps<Reply | undefined> {
    const [reply] = yield* this.#askEach([this.#request(selfIn(this.#run, this.#context)!, question)], strayPageMs)
    return reply
  }

  /** As `Task.askEach`, but repeats the requests whose receivers are overloaded. */
  *#askEach<M extends Message>(requests: readonly Request<M, Reply>[], withinMs = attemptMs): Steps<(Reply | undefined)[]> {
    const replies = requests.map((): Reply | undefined => undefined)
    const due = [...requests.keys()]
    for (let attempt = 0; due.length > 0 && attempt < retries.attemptsMax; attempt++) {
      if (attempt > 0) yield* this.task.pause(backoffMs(attempt, retries.firstMs, retries.pauseMsMax, this.#context.random()))
      for (const at of due.splice(0)) {
        const onSilence = (reason: Silence): void => {
          if (reason === 'overloaded') due.push(at)
        }
        const onReply = (reply: Reply): void => {
          if (reply.kind === 'failed' && reply.fault.code === 'overloaded') due.push(at)
          else replies[at] = reply
        }
        this.task.ask({ onReply, onSilence, ...requests[at]! }, { budgetMs: withinMs })
      }
      yield* this.task.replies(withinMs)
    }
    return replies
  }

  #request(host: HostView, message: Question): Request<VnodeMessage, Reply> {
    return { to: refTo(vnodeAddressOf(host, this.partition)), message }
  }

  #propertiesOf(key: Key): ServedProperties {
    return propertiesOf(this.#placement.table, bucketOf(key), this.#placement.defaults)
  }

  get #placement(): Placement {
    assert(this.#run.cluster !== undefined, 'an eviction begins once the ring is known')
    return this.#run.cluster
  }
}

/** `obsolete`: all owners have purged the record, so it is not missing anywhere. */
function isSettling(reply: Reply | undefined): boolean {
  return reply?.kind === 'stored' || reply?.kind === 'obsolete'
}
