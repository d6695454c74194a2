import type { ChangeOrder, ChangeReply, GossipMessage } from '../actors/membership/gossip-protocol.ts'
import type { CompactionState, CompactionTerms } from '../actors/membership/host-protocol.ts'
import type { ClusterUnchanged, RingKeeperMessage, RingKeeperReply } from '../actors/membership/ring-keeper-protocol.ts'
import { propertiesOf } from '../actors/ring/bucket-table.ts'
import { hostsOfAll, type HostView, ownersOf, type RingView } from '../actors/ring/ring-view.ts'
import { badRequest, errorOf, StoreError } from '../api/requests/errors.ts'
import type { StoreCore } from '../api/requests/store-core.ts'
import { type ListingPage, listPage } from '../api/listing/listing-page.ts'
import { checkedLimit, type ListingQuery } from '../api/listing/listing-query.ts'
import { forAnyHost, keysQueryOf, type KeysShown, type KeysWanted, pageJson } from '../api/nats/keys-request.ts'
import { refTo, addressOf, type Message, type Ref, threadAddressOf } from '../bus/bus.ts'
import { performance, realWallMs } from '../bus/real-time.ts'
import { type Access, fullAccess, knowsBucket } from '../model/access/access.ts'
import { isAtLeast } from '../model/access/role.ts'
import { fault } from '../model/fault.ts'
import { bucketFault, keyFault, keyOf, partitionOf, positionOf } from '../model/key.ts'
import { isGone } from '../model/membership/membership.ts'
import { wireOfPacking, wireOfParcels, wireOfParts, wireRangeOf } from '../model/wire-version.ts'
import { ActorAdmin } from './actors/actors.ts'
import { RecordingAdmin } from './actors/recording.ts'
import { AuditAdmin } from './audit/audit.ts'
import { BackupAdmin } from './backup/backup-requests.ts'
import { type BucketList, bucketListOf } from './buckets/bucket-list.ts'
import type { BucketSizes } from './buckets/bucket-sizes.ts'
import { BucketAdmin } from './buckets/buckets.ts'
import { ClearAdmin } from './buckets/clears.ts'
import { type BusiestOfHosts, busiestOfHosts } from './busiest/busiest.ts'
import { type CheckupShown, checkupOf } from './cluster/checkup.ts'
import { clocksShown } from './cluster/clock-offsets.ts'
import { type ClusterShown, clusterShown, type PlaceShown, type RingShown, ringShown } from './cluster/cluster.ts'
import { type OwedKeysPage, owedKeys, type ReplicationShown, replicationOf } from './cluster/replication.ts'
import { DatacenterAdmin } from './datacenters/datacenters.ts'
import { clusterFindings } from './findings/cluster-findings.ts'
import type { Finding } from './findings/finding.ts'
import { asUnread } from './findings/program-findings.ts'
import { GroupAdmin } from './groups/groups.ts'
import { type HistoryQuery, type HostHistoryShown, historyOf } from './history/history.ts'
import { askHost } from './host-questions.ts'
import { JobAdmin } from './jobs/jobs.ts'
import { type Explanation, explainKey } from './keys/explain.ts'
import { heldLocks, type LocksShown } from './locks/locks.ts'
import { LogAdmin } from './log/log.ts'
import { type MovesShown, movesShown, transfersOf } from './plans/moves.ts'
import { type Outlook, PlanAdmin } from './plans/plan.ts'
import { ProfileAdmin } from './profile/profile.ts'
import { type ReachOfHosts, reachOfHosts } from './reach/reach.ts'
import { beginRepair, onlyRepair, type WorkShown, workOfHosts } from './repair/work.ts'
import type { JsonText, Members } from '../api/request-members.ts'
import { answerAgeMsMax, SharedAnswers } from './shared-answers.ts'
import { type SlowQuery, type SlowShown, slowRequestsOf } from './slow/slow.ts'
import { UserAdmin } from './users/users.ts'

export interface ChangeShown {
  readonly host: string
  /** `joining`, `up`, `leaving`, `drained` (it owns no partitions any more), `left`, `removing` or `removed`. */
  readonly stands: string
  /** What the change waits for, as sentences; empty if no change is in progress. */
  readonly waits_for: readonly string[]
  /** What a removal in progress may lose; absent if other hosts have every write that a quorum has acknowledged. */
  readonly warning?: string
}

export type CompactionShown = CompactionState & { readonly host: string }

const timeoutMsDefault = 2_000
/**
 * Timeout of questions to all hosts. It is below the callers' usual 2 s, so that a silent host does not delay the whole answer.
 */
const surveyMsMax = 1_000
const metricsTimeoutMs = 5_000
/** A line of metrics with the label `bucket`, unless that is `_others`. Pointers count as the bucket of their jobs. */
const bucketSeries = /^\w+\{(?:[^\n]*,)?bucket="(?:_jobs-)?([^_"][^"]*)".*\n?/gm

/** How long the sizes of buckets are kept, and how long counting them may take. */
const sizesKeptMs = 10_000
const sizesMsMax = 5_000

/**
 * Answers the console, the command line and the HTTP door about the cluster itself. Every method may reject with a `StoreError`.
 */
export class Admin {
  #sizes: { readonly atMs: number; readonly sizes: Promise<BucketSizes> } | undefined
  readonly #checkups: SharedAnswers<CheckupShown>
  readonly #core: StoreCore
  /** The ring keeper's last reply. */
  #described: RingKeeperReply | undefined
  readonly #host: string
  readonly #timeoutMs: number
  readonly #surveyMs: number
  readonly profiles: ProfileAdmin
  readonly actor: ActorAdmin
  readonly recordings: RecordingAdmin
  readonly plans: PlanAdmin
  readonly buckets: BucketAdmin
  readonly clears: ClearAdmin
  readonly backup: BackupAdmin
  readonly log: LogAdmin
  readonly audit: AuditAdmin
  readonly users: UserAdmin
  readonly groups: GroupAdmin
  readonly jobs: JobAdmin
  readonly datacenters: DatacenterAdmin

  /** @param host the door's own host, whose ring keeper, gossip agent and inspector are asked */
  constructor(options: {
    readonly core: StoreCore
    readonly host: string
    readonly timeoutMs?: number | undefined
    /** Whether the host needs no credentials; default false. */
    readonly isOpen?: boolean
  }) {
    this.#core = options.core
    this.#host = options.host
    this.#checkups = new SharedAnswers(options.core)
    this.#timeoutMs = options.timeoutMs ?? timeoutMsDefault
    this.#surveyMs = Math.min(surveyMsMax, this.#timeoutMs)
    this.profiles = new ProfileAdmin(options.core, this.#timeoutMs)
    this.actor = new ActorAdmin(options.core, this.#timeoutMs)
    this.recordings = new RecordingAdmin(options.core, this.#timeoutMs)
    this.plans = new PlanAdmin(options.core, options.host, this.#timeoutMs, () => this.#describe())
    this.buckets = new BucketAdmin(options.core, options.host, this.#timeoutMs, timeoutMs => this.#describe(timeoutMs))
    const describe = async (mayBeKnown: boolean) => (mayBeKnown ? this.#known() : undefined) ?? this.#describe()
    this.jobs = new JobAdmin(options.core, options.host, describe)
    this.clears = new ClearAdmin(
      options.core,
      describe,
      (bucket, version) => this.buckets.removeProperties(bucket, version),
      () => (this.#sizes = undefined),
      (bucket, cursor) => this.jobs.dropPointers(bucket, cursor)
    )
    this.audit = new AuditAdmin(options.core, host => this.#hostsNamed(host), this.#surveyMs)
    this.log = new LogAdmin(options.core, host => this.#hostsNamed(host), this.#surveyMs)
    const { core, host, isOpen = false } = options
    this.datacenters = new DatacenterAdmin(core, host, this.#timeoutMs, () => this.#describe())
    this.groups = new GroupAdmin(core, host)
    this.users = new UserAdmin(core, { host, timeoutMs: this.#timeoutMs, isOpen }, () => this.#describe())
    this.backup = new BackupAdmin(core, this.#host, this.users, () => this.#describe())
  }

  async cluster(): Promise<ClusterShown> {
    const [described, plan, clocks] = await Promise.all([
      this.#describe(),
      this.#plan(),
      clocksShown(this.#core, this.#host, this.#timeoutMs)
    ])
    return clusterShown(this.#core, this.#host, described, plan, clocks, this.#surveyMs)
  }

  /** A host that has just started does not know the plan yet. The rest is shown anyway. */
  async #plan(): Promise<Outlook> {
    try {
      return await this.plans.brief()
    } catch (error) {
      if (error instanceof StoreError) return { plan: null }
      throw error
    }
  }

  async ring(): Promise<RingShown> {
    const { view } = await this.#describe()
    return ringShown(view)
  }

  async moves(): Promise<MovesShown> {
    const { view } = await this.#describe()
    return movesShown(view, await transfersOf(this.#core, view.moving === 0 ? [] : view.hosts, this.#surveyMs))
  }

  async place(bucket: string, key: Uint8Array): Promise<PlaceShown> {
    const wrong = bucketFault(bucket) ?? keyFault(key.length)
    if (wrong !== undefined) throw errorOf(wrong)
    const { view, table, defaults } = await this.#describe()
    const partition = partitionOf(positionOf(keyOf(bucket, key)), view.partitions)
    return { partition, owners: ownersOf(view, partition, propertiesOf(table, bucket, defaults).n).map(({ name }) => name) }
  }

  /** @param host default: the door's own @throws {StoreError} no host has that name */
  hostNamed(host: string = this.#host): string {
    if (host === this.#host) return host
    const known = hostsOfAll(this.#view())
    if (known.some(one => one.name === host)) return host
    const named = JSON.stringify(host.slice(0, 64))
    throw errorOf(
      fault(
        'not_found',
        `there is no host ${named}: the hosts are ${known
          .map(one => one.name)
          .sort()
          .join(', ')}`
      )
    )
  }

  /** Figures of the last hour. */
  history(host: string, query: HistoryQuery): Promise<HostHistoryShown> {
    return historyOf(this.#core, host, query, this.#timeoutMs)
  }

  /** Requests that were slow or failed, with what each replica did. @param host default: all hosts */
  slow(host: string | undefined, query: SlowQuery): Promise<SlowShown> {
    return slowRequestsOf(this.#core, this.#hostsNamed(host), query, this.#surveyMs)
  }

  /** What causes most of the load. @param host default: all hosts together */
  busiest(host: string | undefined): Promise<BusiestOfHosts> {
    return busiestOfHosts(this.#core, this.#hostsNamed(host), this.#surveyMs)
  }

  /** Which hosts cannot reach each other. @param host if set, lists all connections of this host instead */
  reach(host: string | undefined): Promise<ReachOfHosts> {
    const hosts = hostsOfAll(this.#view()).filter(({ state }) => state !== 'down' && !isGone(state))
    return reachOfHosts(this.#core, hosts, host, this.#surveyMs, realWallMs())
  }

  /** The repair work of every host. */
  work(): Promise<WorkShown> {
    return workOfHosts(this.#core, this.#view(), this.#surveyMs)
  }

  /** What every host reports about its machine, connections, crashes and pending hints. */
  async checkup(access: Access = fullAccess, ageMs = 0): Promise<CheckupShown> {
    const [checkup, expiring] = await Promise.all([
      this.#checkups.get(async () => checkupOf(this.#core, await this.#describe(), this.#surveyMs, realWallMs()), ageMs),
      this.users.expiring(this.#surveyMs).catch(() => undefined)
    ])
    const users = expiring?.map(each => (access.role === 'admin' || access.user === each.user ? each : { expires: each.expires }))
    const holds = (checkup.holds ?? []).map(({ bucket, ...hold }) =>
      bucket === undefined || !knowsBucket(access, bucket) ? hold : { bucket, ...hold }
    )
    const heaviest = checkup.heaviest_client
    return {
      ...checkup,
      ...(heaviest !== undefined && !isAtLeast(access.role, 'operator') && { heaviest_client: { share: heaviest.share } }),
      holds,
      expiring_users: users,
      buckets: checkup.buckets.filter(({ bucket }) => knowsBucket(access, bucket))
    }
  }

  /** Made only from what the caller may ask for itself. Consoles poll it, so all callers share recent answers of the costly parts. */
  async findings(access: Access): Promise<readonly Finding[]> {
    const [about, ring, reach, checkup, jobs, groups] = await Promise.all([
      this.cluster(),
      this.ring(),
      this.reach(undefined),
      this.checkup(access, answerAgeMsMax),
      this.jobs.list(access, undefined, 1, answerAgeMsMax).catch(asUnread),
      this.groups.list(access, undefined, answerAgeMsMax).catch(asUnread)
    ])
    return clusterFindings({ about, ring, reach, checkup, jobs, groups }, [], realWallMs())
  }

  /** The writes that each datacenter still owes the others. */
  async replication(): Promise<ReplicationShown> {
    return replicationOf(this.#core, await this.#describe(), this.#surveyMs)
  }

  /** The keys of all writes that a datacenter lacks, one page at a time. */
  owedKeys(query: { readonly to: string; readonly cursor: string; readonly limit: number }): Promise<OwedKeysPage> {
    return owedKeys(this.#core, this.#view(), { ...query, limit: checkedLimit(query.limit) }, this.#timeoutMs)
  }

  /**
   * Makes every host compare its replicas with those of the others and deliver its hints now.
   * @returns the state of the work when the repair begins
   */
  async repair(): Promise<WorkShown> {
    return beginRepair(this.#core, this.#view(), this.#surveyMs)
  }

  /** Progress of the repair. */
  async repairProgress(): Promise<WorkShown> {
    return onlyRepair(await this.work())
  }

  async compaction(
    host: string,
    question: 'begin-compaction' | 'describe-compaction',
    { packing, divide }: CompactionTerms = {}
  ): Promise<CompactionShown> {
    const [wire, act] = divide ? [wireOfParts, 'divide'] : packing ? [wireOfPacking, 'pack'] : [wireOfParcels, 'compact']
    if (host !== this.#host && this.#hostsNamed(host).every(({ version }) => wireRangeOf(version).most < wire))
      throw badRequest(`${host} runs a release that cannot ${act}: upgrade it first`)
    const message = { kind: question, ...(packing && { packing }), ...(divide && { divide }) }
    const { kind: _, ...shown } = await askHost(this.#core, host, message, 'compaction-state', this.#timeoutMs)
    return shown
  }

  /** Metrics of this host, in the Prometheus text format, without the series of buckets that the caller may not see. */
  async metrics(access: Access): Promise<string> {
    const [reply, groups, jobs] = await Promise.all([
      askHost(this.#core, this.#host, { kind: 'collect-metrics' }, 'host-metrics', metricsTimeoutMs),
      this.groups.metrics(access),
      this.jobs.metrics(access)
    ])
    return (
      reply.text.replaceAll(bucketSeries, (line, bucket: string) => (knowsBucket(access, bucket) ? line : '')) + groups + jobs
    )
  }

  locks(access: Access, prefix: string, limit: number, cursor = ''): Promise<LocksShown> {
    return heldLocks(this.#core, query => this.listPage(query), access, { prefix, limit, cursor })
  }

  /** What each replica holds for one key. A replica that does not answer is shown as such. */
  async explain(bucket: string, key: Uint8Array): Promise<Explanation> {
    const wrong = bucketFault(bucket) ?? keyFault(key.length)
    if (wrong !== undefined) throw errorOf(wrong)
    const { view, table, defaults } = await this.#describe()
    return explainKey(this.#core, view, keyOf(bucket, key), propertiesOf(table, bucket, defaults).n, this.#surveyMs)
  }

  /**
   * Makes a host leave. It gives up its place on the ring once others have its data, hands over its hints, and exits.
   * `give-up` cancels this until the host has given up its place.
   */
  async leave(host: string, order: ChangeOrder, ignoresRoom = false): Promise<ChangeShown> {
    const name = this.hostNamed(host)
    if (hostsOfAll(this.#view()).some(one => one.name === name && one.state === 'down'))
      throw badRequest(`${name} is down: start it so that it can leave, or remove it (carillon remove ${name})`)
    return this.#change(name, { kind: 'leave', order, ignoresRoom })
  }

  /**
   * Removes a host that is down for good. Others take over its partitions, with data from the remaining replicas. The host must
   * not come back.
   * @param acceptsLoss removes it even if writes may be lost, or fewer hosts remain than a bucket has replicas
   */
  remove(host: string, order: ChangeOrder, acceptsLoss = false, ignoresRoom = false): Promise<ChangeShown> {
    return this.#change(this.#host, { kind: 'remove', name: host, order, acceptsLoss, ignoresRoom })
  }

  async #change(host: string, message: WithoutReply<GossipMessage>): Promise<ChangeShown> {
    const reply = await this.#ask<GossipMessage, ChangeReply>(host, 'system', 'gossip-agent', message, this.#timeoutMs)
    if (reply.kind !== 'change-told') throw unexpected(reply)
    const { stands, waitsFor, warning } = reply
    return { host: reply.host, stands, waits_for: waitsFor, ...(warning !== undefined && { warning }) }
  }

  /** One page of keys for a request over NATS. */
  async keys(wanted: KeysWanted, request: Members): Promise<JsonText<KeysShown>> {
    const query = forAnyHost(keysQueryOf(wanted, request), this.#view())
    return pageJson(wanted, await this.listPage(query), this.#core.wallMs())
  }

  /** As `keys`, for a client on this thread, which has checked the types of the members. */
  async localPage(
    request: Members
  ): Promise<Pick<KeysShown, 'cursor' | 'strength' | 'read_level'> & { listed: ListingPage['pairs'] }> {
    const wanted = { cursor: '', consistency: 'one', ...request } as KeysWanted
    const { pairs, cursor = null, strength, readLevel } = await this.listPage(keysQueryOf(wanted, request))
    return { listed: pairs, cursor, strength, read_level: readLevel }
  }

  /** The sizes are cached for ten seconds, because counting asks every partition. */
  bucketSizes(): Promise<BucketSizes> {
    const nowMs = performance.now()
    if (this.#sizes === undefined || nowMs - this.#sizes.atMs > sizesKeptMs) {
      const sizes = this.buckets.sizes(sizesMsMax)
      this.#sizes = { atMs: nowMs, sizes }
      sizes.catch(() => (this.#sizes = undefined))
    }
    return this.#sizes.sizes
  }

  async bucketList(access: Access, hasFigures: boolean): Promise<BucketList> {
    const figures = hasFigures ? await Promise.all([this.bucketSizes(), this.busiest(undefined)]) : ([] as const)
    return bucketListOf(await this.#describe(), access, figures)
  }

  async listPage(query: ListingQuery): Promise<ListingPage> {
    const known = query.level === 'quorum' ? undefined : this.#known()
    return listPage(this.#core, known ?? (await this.#describe(query.timeoutMs)), query)
  }

  /** @param host default: all hosts */
  #hostsNamed(host: string | undefined): readonly HostView[] {
    return hostsOfAll(this.#view()).filter(({ name }) => host === undefined || name === host)
  }

  #view(): RingView {
    const view = this.#core.view
    if (view === undefined) throw errorOf(fault('unavailable', 'the ring is not known yet: try again in a moment'))
    return view
  }

  /** The ring keeper's last reply, unless it has announced a change of the ring or of a bucket since. */
  #known(): RingKeeperReply | undefined {
    return this.#described?.view.revision === this.#core.view?.revision ? this.#described : undefined
  }

  async #describe(timeoutMs = this.#timeoutMs): Promise<RingKeeperReply> {
    const known = this.#described
    const question = { kind: 'describe-cluster', have: known?.view.revision ?? '' } as const
    const reply = await this.#ask<RingKeeperMessage, RingKeeperReply | ClusterUnchanged>(
      this.#host,
      'system',
      'ring-keeper',
      question,
      timeoutMs
    )
    return reply.kind === 'cluster' ? (this.#described = reply) : known!
  }

  #ask<M extends Message, R extends Message>(
    host: string,
    thread: string,
    actor: string,
    message: WithoutReply<M>,
    timeoutMs: number
  ): Promise<R> {
    const to: Ref<never> = refTo(addressOf(threadAddressOf(host, thread), actor))
    return this.#core.ask<R>(to, message, timeoutMs)
  }
}

type WithoutReply<M> = M extends unknown ? Omit<M, 'replyTo'> : never

function unexpected(reply: Message): Error {
  return errorOf(fault('internal', `an actor answered with ${JSON.stringify(reply.kind)}, which is not a valid reply`))
}
