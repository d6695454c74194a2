import { feedServerOf, sinceFirst } from '../../actors/feed/feed-protocol.ts'
import type { GroupChanged, GroupName, GroupOrder, GroupsListed, GroupStatus } from '../../actors/feed/groups/group-protocol.ts'
import { groupOutageOf } from '../../actors/feed/groups/group-quorum.ts'
import { sinceGap } from '../../actors/feed/groups/group-records.ts'
import { isReachable, isReachableDirectly } from '../../actors/ring/ring-view.ts'
import { badRequest, errorOf, StoreError } from '../../api/requests/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'
import { isToken, refTo, threadAddressOf } from '../../bus/bus.ts'
import { type Access, knowsKeys, mayUse } from '../../model/access/access.ts'
import { bucketFault, keyFault } from '../../model/key.ts'
import { textOfKey } from '../../api/key-text.ts'
import { keyPartOf } from '../../api/request-members.ts'
import { SharedAnswers } from '../shared-answers.ts'
import { resetLists } from './feed-reset.ts'
import { groupMetrics } from './group-metrics.ts'
import { pauseRemedy, pauseText } from './pause-words.ts'

/** A group as requests and replies name it. */
export interface NamedGroup {
  readonly bucket: string
  readonly group: string
  /** Prefix of the keys that it follows, as text. */
  readonly prefix: string
}

/** A key as text, or as base64 if it is not UTF-8. */
export interface KeyShown {
  readonly key?: string
  readonly key_base64?: string
}

export interface FailingKeyShown extends KeyShown {
  /** Attempts that have failed, and the time since the first of them. */
  readonly attempts: number
  readonly age_ms: number
}

export interface GroupShown extends NamedGroup {
  readonly consumers: number
  /** The host that serves the consumers; null if there are none. */
  readonly host: string | null
  /** About how many changed keys are not confirmed, and the age of the oldest change. */
  readonly behind: number
  readonly behind_ms: number
  /** Number of keys whose change fails. Hosts of earlier releases send neither this nor `failing`. */
  readonly failing_count?: number
  /** Those that have been failing for longest, if the caller may read them. */
  readonly failing?: readonly FailingKeyShown[]
  /** Whether it gets all existing keys again, which `behind` does not count. */
  readonly starts_over: boolean
  readonly position: string
}

export interface GroupsShown {
  readonly groups: readonly GroupShown[]
  /** Set if the groups can be listed although they are paused, as during a change of the ring: why, and what to do. */
  readonly paused?: string
}

const timeoutMs = 10_000
/** If measuring the groups takes longer, metrics show the previous measurement. */
const metricsWaitMs = 1_000

/** The consumer groups of this host's datacenter. Every method but `metrics` may reject with a `StoreError`. */
export class GroupAdmin {
  readonly #core: StoreCore
  readonly #host: string
  /** Callers share a measurement, since it asks every data thread about every group. */
  readonly #listed: SharedAnswers<GroupsListed>
  /** The last measurement for metrics; undefined if it failed. */
  #measured: readonly GroupStatus[] | undefined = []

  constructor(core: StoreCore, host: string) {
    this.#core = core
    this.#host = host
    this.#listed = new SharedAnswers(core)
  }

  /** @param bucket default: all buckets */
  async list(access: Access, bucket: string | undefined, ageMs = 0): Promise<GroupsShown> {
    if (bucket !== undefined) checkBucket(bucket)
    const { groups } = await this.#measure(ageMs)
    const known = groups.filter(each => (bucket ?? each.bucket) === each.bucket && knowsGroup(access, each))
    const paused = known.length === 0 ? undefined : this.#whyPaused()
    return { groups: known.map(each => groupShown(access, each)), ...(paused !== undefined && { paused }) }
  }

  /** @param to `now`, `first` or a position */
  async reset(named: NamedGroup, to: string): Promise<NamedGroup> {
    // To a feed, an empty position means now. An unset variable of a script must not skip changes.
    if (to === '') throw badRequest('"to" is empty: expected now, first, gap or a position')
    await this.#change({ kind: 'reset-group', to, ...checkedName(named) })
    return named
  }

  /** Gives every feed and group a gap. */
  async resetFeeds(): Promise<{ readonly hosts: number }> {
    const hosts = await resetLists(this.#core)
    for (const dc of new Set(hosts.map(host => host.dc))) {
      const { name } = hosts.find(host => host.dc === dc)!
      const { groups } = await this.#ask<GroupsListed>({ kind: 'list-groups' }, name)
      // This position names no list, so it would stay valid.
      for (const { bucket, group, prefix } of groups.filter(({ position }) => position === sinceFirst))
        await this.#ask({ kind: 'reset-group', to: sinceGap, bucket, group, prefix }, name)
    }
    this.#listed.forget()
    return { hosts: hosts.length }
  }

  async skip(named: NamedGroup, key: Buffer): Promise<NamedGroup & KeyShown> {
    const wrong = keyFault(key.length)
    if (wrong !== undefined) throw errorOf(wrong)
    await this.#change({ kind: 'skip-group-key', key: key.toString('latin1'), ...checkedName(named) })
    return { ...named, ...keyShown(key) }
  }

  async remove(named: NamedGroup): Promise<NamedGroup> {
    await this.#change({ kind: 'remove-group', ...checkedName(named) })
    return named
  }

  /** Prometheus text. All hosts of a datacenter would report the same, so only the first one that is up does. */
  async metrics(access: Access): Promise<string> {
    if (this.#core.view?.hosts.find(isReachable)?.name !== this.#host) {
      this.#measured = []
      return ''
    }
    const measured = this.#measure().then(
      ({ groups }) => (this.#measured = groups),
      () => (this.#measured = undefined)
    )
    await Promise.race([measured, this.#core.pause(metricsWaitMs)])
    return groupMetrics(
      this.#measured,
      group => knowsGroup(access, group),
      (group, { key }) => mayRead(access, group, key)
    )
  }

  #measure(ageMs = 0): Promise<GroupsListed> {
    return this.#listed.get(() => this.#ask<GroupsListed>({ kind: 'list-groups' }), ageMs)
  }

  async #change(order: WithoutReplyTo<GroupOrder>): Promise<void> {
    await this.#ask<GroupChanged>(order)
    this.#listed.forget()
  }

  async #ask<Reply extends GroupsListed | GroupChanged>(order: WithoutReplyTo<GroupOrder>, host = this.#host): Promise<Reply> {
    try {
      return await this.#core.ask<Reply>(refTo(feedServerOf(threadAddressOf(host, 'data-0'))), order, timeoutMs)
    } catch (error) {
      if (!(error instanceof StoreError) || error.code !== 'unavailable' || host !== this.#host) throw error
      throw errorOf({ ...error.fault, detail: this.#whyPaused() ?? error.message })
    }
  }

  /** @returns the cause and its remedy; undefined if this host reaches a quorum of the hosts that store the positions */
  #whyPaused(): string | undefined {
    const { view } = this.#core
    const outage = view && groupOutageOf(view, [view.replicas], isReachableDirectly)
    if (outage === undefined) return undefined
    const formers = view!.hosts.flatMap(({ name, isReplaced }) => (isReplaced ? name : []))
    const remedy = pauseRemedy(outage, formers)
    return `${pauseText({ seen_from: this.#host, ...outage })}. ${remedy.charAt(0).toUpperCase()}${remedy.slice(1)}`
  }
}

function knowsGroup(access: Access, { bucket, prefix }: GroupName): boolean {
  return knowsKeys(access, `${bucket}\0${prefix}`)
}

/** An operator sees every group, but only the keys that its grants cover. */
function mayRead(access: Access, { bucket }: GroupName, key: string): boolean {
  return mayUse(access, 'read', `${bucket}\0${key}`)
}

function keyShown(bytes: Buffer): KeyShown {
  const key = textOfKey(bytes)
  return key === undefined ? { key_base64: bytes.toString('base64') } : { key }
}

function checkBucket(bucket: string): void {
  const wrong = bucketFault(bucket)
  if (wrong !== undefined) throw errorOf(wrong)
}

function checkedName({ bucket, group, prefix }: NamedGroup): GroupName {
  checkBucket(bucket)
  if (!isToken(group)) throw badRequest('group has to be 1 to 64 characters from A-Z a-z 0-9 _ -')
  return { bucket, group, prefix: keyPartOf({ prefix }, 'prefix')!.toString('latin1') }
}

function groupShown(access: Access, status: GroupStatus): GroupShown {
  const { bucket, group, prefix, members, host, behind, behindMs, failing, failingCount, startsOver, position } = status
  return {
    bucket,
    group,
    prefix: Buffer.from(prefix, 'latin1').toString('utf8'),
    consumers: members,
    host: host === '' ? null : host,
    behind,
    behind_ms: Math.round(behindMs),
    failing_count: failingCount,
    failing: failing
      .filter(({ key }) => mayRead(access, status, key))
      .map(({ key, attempts, ageMs }) => ({
        ...keyShown(Buffer.from(key, 'latin1')),
        attempts,
        age_ms: Math.round(ageMs)
      })),
    starts_over: startsOver,
    position
  }
}
