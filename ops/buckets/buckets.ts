import type { BucketDescribed } from '../../actors/coordinator/coordinator-protocol.ts'
import type { BucketReply, GossipMessage } from '../../actors/membership/gossip-protocol.ts'
import { type RingKeeperReply, ringKeeperOf } from '../../actors/membership/ring-keeper-protocol.ts'
import { bucketsWithProperties, chosenProperties, entryOf, keptProperties } from '../../actors/ring/bucket-table.ts'
import { progressOf } from '../../actors/ring/resize.ts'
import { awayOf, participantsOf } from '../../actors/ring/participants.ts'
import { type HostView, hostsOfAll, isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import { addressOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import { bucketChangeOf, type BucketProperties } from '../../model/bucket-properties.ts'
import { fault, isFault } from '../../model/fault.ts'
import { bucketFault, ordinaryBucketFault } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { isMergeable } from '../../model/mergeable/bucket-type.ts'
import { isObject } from '../../model/value-checks.ts'
import {
  wireOfAll,
  wireOfEnvelopes,
  wireOfJobs,
  wireOfSetsAndLocks,
  wireOfResizes,
  wireOfServedProperties,
  wireOfTypes,
  wireSpoken
} from '../../model/wire-version.ts'
import { badRequest, errorOf } from '../../api/requests/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'
import { hasKeys } from '../../api/listing/bucket-contents.ts'
import { answered } from '../host-questions.ts'
import { type BucketSizes, sizesOfBuckets } from './bucket-sizes.ts'
import { isKnownToAll, misfitOf, unconfirmedFault, notYetConsistent, withoutHome } from './consistent-bucket.ts'
import { whyNoRoomForN } from './resize-room.ts'

/** The progress of a change of n. */
export interface ResizeShown {
  /** The earlier values of n, whose owners are still asked. */
  readonly from: readonly number[]
  /** Hosts that have compared their keys with the other owners, and all hosts. */
  readonly filled: number
  readonly hosts: number
  /** Hosts that hold up the present step. */
  readonly waits_for: readonly string[]
}

export interface BucketShown extends BucketProperties {
  /** Only set while the bucket's n changes. */
  readonly resizing?: ResizeShown
}

export function bucketShown({ table, defaults, view }: RingKeeperReply, bucket: string): BucketShown {
  const entry = entryOf(table, bucket)
  const properties = withoutHome(chosenProperties(entry, defaults))
  if (entry?.resize === undefined) return properties
  const { hosts, unaware, unfilled } = progressOf(entry.resize, view)
  const unsettled = hosts.filter(({ state, standing }) => state !== 'up' || standing !== 'up')
  const awaited = [unsettled, unaware, unfilled].find(list => list.length > 0) ?? []
  const resizing = {
    from: entry.resize.former.map(({ n }) => n),
    filled: hosts.length - unfilled.length,
    hosts: hosts.length,
    waits_for: awaited.map(({ name }) => name)
  }
  return { ...properties, resizing }
}

/** How long to wait until other hosts know a bucket's type or have changed its n, and how often to ask them. */
const spreadMsMax = 2_000
const spreadPauseMs = 20
/** The wait if nothing changes. Another caller may just have made the change, but a silent host must not hold up this one. */
const repeatMsMax = 250
/** How long buckets are counted to see whether a higher n fits. */
const countMsMax = 2_000

/** Properties of buckets. Every method may reject with a `StoreError`. */
export class BucketAdmin {
  readonly #core: StoreCore
  readonly #host: string
  readonly #timeoutMs: number
  readonly #describe: (timeoutMs?: number) => Promise<RingKeeperReply>

  /** @param host the host whose gossip agent receives the changes */
  constructor(core: StoreCore, host: string, timeoutMs: number, describe: (timeoutMs?: number) => Promise<RingKeeperReply>) {
    this.#core = core
    this.#host = host
    this.#timeoutMs = timeoutMs
    this.#describe = describe
  }

  async properties(bucket: string): Promise<BucketShown> {
    checkBucket(bucket)
    return bucketShown(await this.#describe(), bucket)
  }

  async sizes(timeMs: number): Promise<BucketSizes> {
    return sizesOfBuckets(this.#core, await this.#describe(), timeMs)
  }

  /** Names of the buckets that have properties of their own. */
  async names(): Promise<readonly string[]> {
    const { table } = await this.#describe()
    return bucketsWithProperties(table).sort()
  }

  /**
   * Sets some properties and leaves the others unchanged; null resets one to the cluster's default. Gossip spreads the change
   * within moments.
   * @param input raw user input
   * @returns all properties after the change
   */
  async set(bucket: string, input: unknown, ignoresRoom = false, isAwaited?: () => boolean): Promise<BucketShown> {
    checkBucket(bucket, ordinaryBucketFault)
    const begunMs = this.#core.now()
    const { table, defaults, view } = await this.#describe()
    const before = chosenProperties(entryOf(table, bucket), defaults)
    const change = bucketChangeOf(withoutProgress(input), before, defaults)
    if (isFault(change)) throw errorOf(change)
    const { properties, cleared } = change
    const own = { ...keptProperties(table, bucket, cleared), ...properties }
    const all = { ...defaults, ...own, n: chosenProperties({ properties: own }, defaults).n }
    // A smaller n may make the stored r or w impossible to meet. The caller then has to lower them in the same request.
    for (const name of ['r', 'w'] as const) {
      const isTouched = all.n !== before.n || name in properties || cleared.includes(name)
      if (isTouched && all[name] > all.n)
        throw badRequest(
          `bucket property ${name} is ${all[name]}, more than n (${all.n}): set ${name} to at most ${all.n} in the same request`
        )
    }
    if (properties.merge !== undefined && (all.resolver !== 'siblings' || (all.type ?? 'plain') !== 'plain'))
      throw badRequest(
        'the "merge" property needs a bucket that keeps concurrent values: set resolver=siblings and type=plain, or omit merge'
      )
    if (properties.writes === 'replace' && wireOfAll(hostsOfAll(view)) < wireOfSetsAndLocks)
      throw badRequest('some hosts run a release that does not support writes=replace: upgrade all hosts first')
    const misfit = all.type === 'consistent' || before.type === 'consistent' ? misfitOf(change, before, view) : undefined
    if (misfit !== undefined) throw errorOf(misfit)
    if (all.jobs === 'on' || before.jobs === 'on') await this.#checkJobs(bucket, all, before, view, 'type' in properties)
    if ((all.type ?? 'plain') !== (before.type ?? 'plain')) {
      const notYet = all.type === 'consistent' ? notYetConsistent(view) : undefined
      if (notYet !== undefined) throw errorOf(notYet)
      await this.#checkType(bucket, before, hostsOfAll(view))
    }
    if (all.n !== before.n) await this.#checkResize(bucket, all.n, ignoresRoom)
    const becomesConsistent = properties.type === 'consistent' && before.type !== 'consistent'
    const home = becomesConsistent ? { home: view.hosts[0]!.dc } : {}
    this.#checkInTime(begunMs, isAwaited)
    await this.#change({
      kind: 'set-bucket',
      bucket,
      properties: { ...properties, ...home },
      ...(becomesConsistent && { isUnconfirmed: true }),
      ...(cleared.length === 0 ? {} : { cleared })
    })
    if (becomesConsistent || (properties.type === 'consistent' && entryOf(table, bucket)?.isUnconfirmed === true))
      await this.#confirmConsistent(bucket, view)
    else await this.#waitUntilKnown(bucket, properties, before, view)
    return this.#shownAfter(bucket, view)
  }

  /** The bucket after a change. With little data a change of n takes moments, so it is worth waiting for. */
  async #shownAfter(bucket: string, view: RingView): Promise<BucketShown> {
    const untilMs = awayOf(view).length === 0 ? this.#core.now() + spreadMsMax : 0
    for (;;) {
      const shown = await this.properties(bucket)
      if (shown.resizing === undefined || this.#core.now() >= untilMs) return shown
      await this.#core.pause(spreadPauseMs)
    }
  }

  /** @throws {StoreError} some hosts would hide the bucket's keys if its n changed, or lack the room for them */
  async #checkResize(bucket: string, n: number, ignoresRoom: boolean): Promise<void> {
    const cluster = await this.#describe()
    const hosts = hostsOfAll(cluster.view)
    const full = ignoresRoom ? undefined : await whyNoRoomForN(cluster, bucket, n, () => this.sizes(countMsMax))
    if (full !== undefined) throw errorOf(full)
    if ((wireSpoken(hosts.map(({ version }) => version)) ?? 0) >= wireOfResizes || !(await this.#hasKeys(bucket))) return
    throw badRequest(
      `the bucket ${bucket} has keys, and some hosts run a release that cannot change its n: upgrade all hosts first`
    )
  }

  /** @throws {StoreError} the bucket cannot have jobs with these properties, or has to keep them */
  async #checkJobs(
    bucket: string,
    after: BucketProperties,
    before: BucketProperties,
    view: RingView,
    setsType: boolean
  ): Promise<void> {
    if (after.jobs !== 'on') throw badRequest('jobs cannot be turned off for a bucket: use another bucket, or drop this one')
    if (after.type !== 'consistent') throw badRequest('a bucket with jobs has to be consistent: set type=consistent as well')
    if (after.ttl !== 0)
      throw badRequest(
        `the bucket ${bucket} cannot have both jobs and a ttl, because the jobs would expire with their value: set ttl=0`
      )
    if (before.jobs === 'on') return
    if (wireOfAll(hostsOfAll(view)) < wireOfJobs)
      throw badRequest('some hosts run a release that does not support jobs: upgrade all hosts first')
    if (!(await this.#hasKeys(bucket))) return
    const hasData = `the bucket ${bucket} already contains data`
    if (before.type !== 'consistent')
      throw badRequest(`${hasData}, so it cannot have jobs: use another bucket, or run carillon bucket drop ${bucket}`)
    if (wireOfAll(hostsOfAll(view)) < wireOfEnvelopes)
      throw badRequest(`${hasData}, and some hosts run a release that cannot enable jobs for it: upgrade all hosts first`)
    // In every release, `withJobs` and restores set the type too. So a change without it is an operator's own decision.
    if (setsType)
      throw badRequest(
        `${hasData}, and clients that read it without jobs would get values wrapped in job envelopes: if your clients can handle that, run carillon bucket set ${bucket} jobs=on, without setting the type`
      )
  }

  async #hasKeys(bucket: string): Promise<boolean> {
    return hasKeys(this.#core, await this.#describe(), bucket)
  }

  /**
   * Waits until all hosts that answer know `type`, `writes`, `resolver` and `jobs`. Otherwise they would refuse the first
   * operations, or treat concurrent values in the former way.
   */
  async #waitUntilKnown(
    bucket: string,
    properties: Partial<BucketProperties>,
    before: BucketProperties,
    view: RingView
  ): Promise<void> {
    const names = (['type', 'writes', 'resolver', 'jobs'] as const).filter(name => name in properties)
    if (names.length === 0) return
    const areIn = (known: BucketProperties): boolean => names.every(name => known[name] === properties[name])
    const waitMs = areIn(before) ? repeatMsMax : spreadMsMax
    await this.#unawareAfter(waitMs, view, async host => {
      const keeper = ringKeeperOf(threadAddressOf(host.name, 'system'))
      const theirs = await answered(this.#core.ask<RingKeeperReply>(keeper, { kind: 'describe-cluster' }, waitMs))
      if (theirs === undefined) return true
      const known = [entryOf(theirs.table, bucket)?.properties, ...(await this.#servedBy(host, bucket, waitMs))]
      return known.every(each => areIn({ ...theirs.defaults, ...each }))
    })
  }

  /** The properties in those data threads of a host that answer. A request can overtake the ring keeper's news to them. */
  async #servedBy(host: HostView, bucket: string, waitMs: number): Promise<Partial<BucketProperties>[]> {
    if (wireOfAll([host]) < wireOfServedProperties) return []
    const question = { kind: 'describe-bucket', bucket }
    const asked = Array.from({ length: host.threads }, (_, thread) => {
      const to = refTo(addressOf(threadAddressOf(host.name, `data-${thread}`), 'coordinator'))
      return answered(this.#core.ask<BucketDescribed>(to, question, waitMs))
    })
    return (await Promise.all(asked)).flatMap(reply => reply?.properties ?? [])
  }

  /** Records the result, so that setting the type again needs no other host. @throws {StoreError} a host has not confirmed it */
  async #confirmConsistent(bucket: string, view: RingView): Promise<void> {
    const unaware = await this.#unawareAfter(spreadMsMax, view, host => isKnownToAll(this.#core, view.hosts[0]!.dc, host, bucket))
    if (unaware.length > 0) throw errorOf(unconfirmedFault(bucket, unaware))
    await this.#change({ kind: 'set-bucket', bucket, properties: {}, isUnconfirmed: false })
  }

  /** Asks each reachable host until it knows of a change. @returns the participants that do not know in time */
  async #unawareAfter(waitMs: number, view: RingView, knows: (host: HostView) => Promise<boolean>): Promise<HostView[]> {
    const untilMs = this.#core.now() + waitMs
    const unaware = new Set(participantsOf(view))
    const waitFor = async (host: HostView): Promise<void> => {
      while (this.#core.now() < untilMs) {
        if (await knows(host)) return void unaware.delete(host)
        await this.#core.pause(spreadPauseMs)
      }
    }
    await Promise.all(hostsOfAll(view).filter(isReachable).map(waitFor))
    return [...unaware]
  }

  /**
   * Resets all properties of a bucket to the cluster's defaults, and returns the defaults. The bucket keeps its values.
   * Idempotent.
   */
  async reset(bucket: string, ignoresRoom = false, isAwaited?: () => boolean): Promise<BucketShown> {
    checkBucket(bucket, ordinaryBucketFault)
    const begunMs = this.#core.now()
    const { table, defaults, view } = await this.#describe()
    const before = chosenProperties(entryOf(table, bucket), defaults)
    const misfit = misfitOf({ properties: {}, cleared: ['type'] }, before, view)
    if (misfit !== undefined) throw errorOf(misfit)
    if (isMergeable(before.type)) await this.#checkType(bucket, before, hostsOfAll(view))
    if (before.n !== defaults.n) await this.#checkResize(bucket, defaults.n, ignoresRoom)
    this.#checkInTime(begunMs, isAwaited)
    await this.#change({ kind: 'set-bucket', bucket, properties: {}, cleared: 'all' })
    return this.#shownAfter(bucket, view)
  }

  /** As `reset`, without its checks: for a bucket whose keys were deleted while its properties had this version. */
  removeProperties(bucket: string, dropsVersion: number): Promise<void> {
    return this.#change({ kind: 'set-bucket', bucket, properties: {}, cleared: 'all', dropsVersion })
  }

  /** @throws {StoreError} the bucket cannot change its type */
  async #checkType(bucket: string, { type = 'plain' }: BucketProperties, hosts: readonly HostView[]): Promise<void> {
    if ((wireSpoken(hosts.map(({ version }) => version)) ?? 0) < wireOfTypes)
      throw badRequest('some hosts run a release that does not support bucket types: upgrade all hosts first')
    if (await this.#hasKeys(bucket))
      throw badRequest(`the bucket ${bucket} has keys of type ${type}: delete them first, or use another bucket`)
  }

  /** If this host stood still during the checks, the caller may have made the change elsewhere, and further ones since. */
  #checkInTime(begunMs: number, isAwaited: (() => boolean) | undefined): void {
    const tookMs = Math.round(this.#core.now() - begunMs)
    if (tookMs < limits.lateMarginMs || (tookMs < limits.adminStepMsMax && isAwaited?.() !== false)) return
    throw errorOf(
      fault('timeout', `the checks before the change took ${tookMs} ms, which is too long: try again`, { outcome: 'refused' })
    )
  }

  async #change(message: WithoutReplyTo<Extract<GossipMessage, { kind: 'set-bucket' }>>): Promise<void> {
    const to = refTo(addressOf(threadAddressOf(this.#host, 'system'), 'gossip-agent'))
    const reply = await this.#core.ask<BucketReply>(to, message, this.#timeoutMs)
    if (reply.kind !== 'bucket-set')
      throw errorOf(fault('internal', `an actor answered with ${JSON.stringify(reply.kind)}, which is not a valid reply`))
  }
}

/** A caller may send back what it has read. */
function withoutProgress(input: unknown): unknown {
  if (!isObject(input)) return input
  const { resizing: _, ...properties } = input
  return properties
}

function checkBucket(bucket: string, faultOf = bucketFault): void {
  const invalid = faultOf(bucket)
  if (invalid !== undefined) throw errorOf(invalid)
}
