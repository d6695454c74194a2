import type { RingView } from '../../actors/ring/ring-view.ts'
import { feedServerName } from '../../actors/feed/feed-protocol.ts'
import type { GroupStatus } from '../../actors/feed/groups/group-protocol.ts'
import type { BusiestShown, HostMessage } from '../../actors/membership/host-protocol.ts'
import type { ProbesReach } from '../../actors/membership/reach-protocol.ts'
import type { GossipMessage } from '../../actors/membership/gossip-protocol.ts'
import type { UserKeeperMessage } from '../../actors/membership/user-keeper-protocol.ts'
import { type BucketTable, keptProperties, propertiesOf } from '../../actors/ring/bucket-table.ts'
import type {
  DeleteRequest,
  HintsListed,
  PutRequest,
  StoreReply,
  StoreRequest
} from '../../actors/coordinator/coordinator-protocol.ts'
import type { RangeRead, ReadRange } from '../../actors/vnode/scans/range-protocol.ts'
import { encodeParcel } from '../../actors/vnode/moves/parcel.ts'
import { wireCodecs } from '../../actors/wire.ts'
import type { Page } from '../../actors/vnode/vnode-protocol.ts'
import { bucketDefaults } from '../../model/bucket-properties.ts'
import { isInRange, sortedIn } from '../../model/key-range.ts'
import { Admin } from '../../ops/admin.ts'
import { StoreCore } from '../../api/client/store-core.ts'
import { actorOf, type Bus, type Envelope, type Message, threadAddressOf } from '../../bus/bus.ts'
import { codecRegistry } from '../../bus/codec.ts'
import { MemoryNetwork } from '../../bus/memory/memory-bus.ts'
import { changedUser } from '../../model/access/user-change.ts'
import type { UserTable } from '../../model/access/user-table.ts'
import { emptyContext } from '../../model/causal-context.ts'
import { type BusyNames, LoadHistory, noLoad } from '../../model/busiest/load-history.ts'
import { FigureHistory, type HistoryShown } from '../../model/history/figure-history.ts'
import { figuresBetween, noTotals } from '../../model/history/host-totals.ts'
import { PartLevels } from '../../model/log/part-levels.ts'
import { RecentLines } from '../../ops/log/recent-lines.ts'
import { fault, type Fault, isFault } from '../../model/fault.ts'
import { bucketOf, type Key, keyOf, keyOfText, partitionOf, positionOf } from '../../model/key.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import { contextAfterWrite, emptySiblings, isDeleted, live, merge, type Siblings, write } from '../../model/versions/siblings.ts'
import { decodeSiblings, digestOf, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { versionWithRange } from '../../model/wire-version.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { hostViewOf, ringViewOf, withHostChanges } from '../actors/host-views.ts'

type UserQuestion = Message & Extract<UserKeeperMessage, { kind: 'change-user' | 'describe-users' }>
type LevelsQuestion = Message & Extract<HostMessage, { kind: 'change-log-levels' }>
type LogQuestion = Message & Extract<HostMessage, { kind: 'read-log' }>
type HistoryQuestion = Message & Extract<HostMessage, { kind: 'read-history' }>

/** Three intervals in which nothing happened. */
function historyOf({ samplesMax, isLive }: HistoryQuestion): HistoryShown {
  const history = new FigureHistory(5, 10_000)
  for (const endMs of [10_000, 20_000, 30_000]) history.add(endMs, 10_000, figuresBetween(noTotals(0), noTotals(10_000)))
  return history.shown(isLive ? 1 : samplesMax)
}

/** 20 requests: a quarter of them from a client without a name, and for a key that is not text. */
function busiest(): BusiestShown {
  const shown = (names: readonly { readonly name: string; readonly places: readonly string[] }[]): BusyNames => {
    const history = new LoadHistory(4, 10_000)
    const named = names.map((name, at) => ({ ...name, requests: at === 0 ? 15 : 5, bytes: 0, errors: 0 }))
    history.add(named, noLoad)
    return history.shown()
  }
  const named = (...names: readonly string[]) => names.map(name => ({ name, places: [] }))
  return {
    clients: shown([{ name: 'orders', places: ['10.0.0.1'] }, ...named('10.0.0.2')]),
    buckets: shown(named('default')),
    keys: shown(named(keyOfText('default', 'cart'), keyOf('default', Buffer.from([0xff, 0]))))
  }
}

const vnode = 7 * 0x10_0000
const nothing = new Uint8Array(0)

/** A ring in which each partition has three owners, or all hosts if there are fewer. */
export function ringOfHosts(hosts: readonly string[], partitions = 16): RingView {
  const views = hosts.map((name, index) =>
    hostViewOf(name, index + 1, {
      zone: `zone-${name}`,
      pid: 100 + index,
      http: `127.0.0.1:${7071 + index}`,
      nats: `127.0.0.1:${7421 + index}`,
      version: versionWithRange('0.1.0')
    })
  )
  const owners = Array.from({ length: partitions }, (_, partition) =>
    [0, 1, 2].slice(0, hosts.length).map(step => (partition + step) % hosts.length)
  )
  return ringViewOf(views, owners, { epoch: '0000abcd', replicas: Math.min(3, hosts.length) })
}

/**
 * A cluster in one process. Each host is a Map of records, and its coordinator writes to all hosts at once. Versions, contexts and
 * tombstones come from the model, and messages are encoded as on the wire.
 */
export class SmallStore {
  metrics = '# HELP carillon_up 1\ncarillon_up 1\n'
  readonly view: RingView
  readonly network: MemoryNetwork
  readonly records = new Map<string, Map<Key, Uint8Array>>()
  readonly core: StoreCore
  readonly admin: Admin
  /** Requests that have reached a coordinator. */
  readonly requests: StoreRequest[] = []
  table: BucketTable = {}
  users: UserTable = {}
  /** Undefined: they cannot be listed. */
  groups: readonly GroupStatus[] | undefined = []
  /** The latest log lines of each host. */
  readonly logs = new Map<string, RecentLines>()
  readonly logLevels = new Map<string, PartLevels>()
  /** Hints that every data thread reports. Their records are those of the host. */
  hints: HintsListed['hints'] = []
  /** Two hosts of which the first cannot reach the second. */
  cut: readonly [from: string, to: string] | undefined = undefined
  /** If set, every get, put and delete is refused with this fault. */
  refusal: Fault | undefined = undefined
  /** Changes the page that a host returns for a scan; undefined: the host does not answer. */
  scanned: (host: string, page: Page) => Page | undefined = (_host, page) => page
  /** Called after each accepted write. */
  onAccepted: ((request: PutRequest | DeleteRequest, context: Siblings['context'], at: string) => void) | undefined = undefined
  readonly #buses = new Map<string, Bus[]>()
  #counter = 0

  constructor(hosts: readonly string[] = ['a', 'b', 'c'], partitions = 16, adminTimeoutMs = 300) {
    this.view = ringOfHosts(hosts, partitions)
    this.network = new MemoryNetwork({
      schedule: (_delay, fn) => void setImmediate(fn),
      random: () => 0.5,
      codec: codecRegistry(wireCodecs)
    })
    for (const host of hosts) this.#start(host)
    this.core = this.newCore(hosts[0]!, 'api')
    this.admin = new Admin({ core: this.core, host: hosts[0]!, timeoutMs: adminTimeoutMs })
  }

  newCore(host: string, thread: string): StoreCore {
    return new StoreCore({
      bus: this.network.bus(threadAddressOf(host, thread)),
      clock: systemClock,
      random: Math.random,
      view: this.view
    })
  }

  kill(host: string): void {
    for (const thread of ['data-0', 'system', 'main']) this.network.detach(threadAddressOf(host, thread))
    this.#buses.delete(host)
  }

  async close(): Promise<void> {
    await this.core.close()
  }

  #start(host: string): void {
    this.records.set(host, new Map())
    this.logs.set(host, new RecentLines())
    this.logLevels.set(host, new PartLevels('info'))
    const buses = ['data-0', 'system', 'main'].map(thread => {
      const bus = this.network.bus(threadAddressOf(host, thread))
      bus.listen({
        deliver: envelope => {
          const reply = this.#answer(host, envelope)
          const { replyTo } = envelope.message
          if (reply !== undefined && replyTo !== undefined)
            bus.send({ to: replyTo, lane: 'data', budgetMs: 0, traceparent: undefined, message: reply })
        },
        delivered: () => bus.flush(),
        unreachable: () => {}
      })
      return bus
    })
    this.#buses.set(host, buses)
  }

  #answer(host: string, { to, message }: Envelope): Message | undefined {
    const actor = actorOf(to.address)
    if (actor === 'coordinator') {
      if (message.kind === 'list-hints') return { kind: 'hints-listed', hints: this.hints } as Message
      if (!('key' in message)) return undefined
      // On a slow machine, clients check the host of a put although its answer is already on the way.
      return message.kind === 'host-check' ? undefined : this.coordinate(host, message as StoreRequest)
    }
    if (actor === 'ring-keeper') {
      if (message.kind === 'subscribe') return { kind: 'ring', view: this.view, table: this.table } as Message
      return {
        kind: 'cluster',
        cluster: { id: 'c0ffee', partitions: this.view.partitions, replicas: 3 },
        view: host === this.cut?.[0] ? withHostChanges(this.view, { [this.cut[1]]: { isDirect: false } }) : this.view,
        table: this.table,
        defaults: bucketDefaults
      } as Message
    }
    if (actor === 'gossip-agent') {
      if (message.kind === 'plan')
        return {
          kind: 'plan-told',
          cluster: { id: 'c0ffee', partitions: 16, replicas: 3 },
          hostsNeeded: 3,
          members: [],
          waitsFor: []
        } as Message
      if (message.kind !== 'set-bucket') return { kind: 'bucket-set' }
      const { bucket, properties: given, cleared } = message as unknown as Extract<GossipMessage, { kind: 'set-bucket' }>
      const properties = { ...keptProperties(this.table, bucket, cleared ?? []), ...given }
      const removal = cleared === undefined || Object.keys(properties).length > 0 ? {} : { removal: 1 }
      this.table = { ...this.table, [bucket]: { version: 1, writer: host, properties, ...removal } }
      return { kind: 'bucket-set' }
    }
    if (message.kind === 'list-groups' && this.groups !== undefined)
      return { kind: 'groups-listed', groups: this.groups } as Message
    if (actor === feedServerName)
      return { kind: 'refused', fault: fault('unavailable', 'a small store has no feed'), epoch: '' } as Message
    if (actor === 'user-keeper') return this.#usersAfter(host, message as UserQuestion)
    if (actor === 'work-keeper') {
      const figures = { keys: 3 }
      const state = { state: 'running', ready: true, fence: 8, lost: 1, runs: 2, figures, totals: figures }
      return { kind: 'work', host, items: [{ job: 'handoff/z', kind: 'handoff', subject: 'z', ...state }] } as Message
    }
    if (actor === 'host') {
      if (message.kind === 'describe-reach') return this.#reachOf(host)
      if (message.kind === 'describe-connections')
        return { kind: 'host-connections', routes: null, links: [{ peer: 'b', isOpen: host !== 'c', forMs: 60_000 }] } as Message
      if (message.kind === 'read-busiest') return { kind: 'host-busiest', host, ...busiest() } as Message
      if (message.kind === 'read-history')
        return { kind: 'host-history', host, ...historyOf(message as HistoryQuestion) } as Message
      if (message.kind === 'change-log-levels') {
        const levels = this.logLevels.get(host)!
        levels.change(message as LevelsQuestion, Date.now())
        return { kind: 'log-levels', host, levels: levels.shown(Date.now()) } as Message
      }
      if (message.kind === 'read-log')
        return { kind: 'host-log', host, ...this.logs.get(host)!.find((message as LogQuestion).query, Date.now()) } as Message
      return message.kind === 'collect-metrics'
        ? ({ kind: 'host-metrics', host, text: this.metrics } as Message)
        : ({
            kind: 'host-description',
            host,
            tree: { name: host, kind: 'host', thread: 'main', state: 'running', children: [] }
          } as unknown as Message)
    }
    return this.#vnode(host, Number(actor.slice('vnode-'.length)), message)
  }

  #usersAfter(host: string, message: UserQuestion): Message {
    if (message.kind === 'change-user') {
      const row = changedUser(this.users, message.name, message.change, host)
      if (isFault(row)) return { kind: 'refused', fault: row, epoch: '' } as Message
      this.users = { ...this.users, [message.name]: row }
    }
    return { kind: 'users', table: this.users } as Message
  }

  /** Host c cannot open direct links to b. */
  #reachOf(host: string): Message {
    const probesOf = (name: string): ProbesReach =>
      host === this.cut?.[0] && name === this.cut[1] ? 'through_others' : 'directly'
    const others = this.view.hosts.map(({ name }) => name).filter(name => name !== host)
    return { kind: 'reach', members: others.map(name => ({ name, probes: probesOf(name), forMs: 30_000 })) } as Message
  }

  coordinate(host: string, request: StoreRequest): StoreReply {
    this.requests.push(request)
    const { epoch } = this.view
    const refused = (why: Fault): StoreReply => ({ kind: 'refused', fault: why, epoch })
    if (this.refusal !== undefined) return refused(this.refusal)
    const { n } = propertiesOf(this.table, bucketOf(request.key), bucketDefaults)
    const { replicas = 0, primaries = 0, durable = 0, receipt } = request.options
    const asked = Math.max(replicas, primaries, durable)
    if (asked > n)
      return refused(
        fault('bad_request', `${asked} replicas are requested, but the bucket has n = ${n}`, { limit: n, size: asked })
      )
    const shownReceipt =
      receipt === true
        ? {
            consistency: 'strong' as const,
            needed: 2,
            acks: [{ host, zone: 'z', dc: 'dc1', role: 'primary' as const, durability: 'flushed' as const }],
            coordinator: host,
            epoch
          }
        : undefined
    const about = { strength: 'strong' as const, answered: 2, epoch, receipt: shownReceipt }
    let present = emptySiblings
    for (const records of this.records.values()) {
      const bytes = records.get(request.key)
      if (bytes !== undefined) present = merge(present, decodeSiblings(bytes))
    }
    if (request.kind === 'get')
      return { kind: 'got', siblings: present === emptySiblings ? nothing : encodeSiblings(present), ...about }
    const isLive = live(present, Date.now()).length > 0
    if (request.kind === 'put' && request.contentType === mutationType)
      return refused(fault('bad_request', 'the bucket holds plain values, which have no operations', { outcome: 'refused' }))
    if (request.kind === 'put' && request.mode === 'create' && isLive)
      return refused(fault('key_exists', 'the key exists', { outcome: 'refused' }))
    const digest = digestOf(encodeSiblings(present)).toString(16)
    if (request.ifMatch !== '' && !(isLive && (request.ifMatch === '*' || request.ifMatch === digest))) {
      const figures = { outcome: 'refused', ...(isLive ? { etag: `"${digest}"` } : {}) } as const
      return refused(fault('precondition_failed', 'the value is not the one that If-Match names', figures))
    }
    const isDelete = request.kind === 'delete'
    const seen = request.context ?? (isDelete || request.ifMatch !== '' ? present.context : emptyContext)
    const dot = { vnode, counter: ++this.#counter }
    const ttlSeconds = isDelete ? 0 : request.ttlSeconds
    const nowMs = Date.now()
    const after = write(present, seen, {
      ...dot,
      value: isDelete ? nothing : Uint8Array.from(request.value),
      contentType: isDelete ? '' : request.contentType,
      modifiedMs: nowMs,
      expiresMs: ttlSeconds === 0 ? 0 : nowMs + ttlSeconds * 1000,
      tombstone: isDelete
    })
    const bytes = encodeSiblings(after)
    for (const records of this.records.values()) records.set(request.key, bytes)
    const context = contextAfterWrite(after, seen, dot)
    this.onAccepted?.(request, context, host)
    return { kind: 'written', context, ...about }
  }

  #vnode(host: string, partition: number, message: Message): Message | undefined {
    const records = this.records.get(host)!
    if (message.kind === 'inspect') {
      const bytes = records.get((message as unknown as { key: Key }).key)
      const versions = bytes === undefined ? [] : decodeSiblings(bytes).versions
      const digest = bytes === undefined ? '' : digestOf(bytes).toString(16)
      const tombstone = versions.length > 0 && versions.every(version => version.tombstone)
      const dots = versions.map(version => [`7.${partition}.0`, version.counter])
      return {
        kind: 'inspected',
        found: bytes !== undefined,
        dots,
        siblings: versions.length,
        tombstone,
        digest,
        bytes: bytes?.length ?? 0
      } as Message
    }
    if (message.kind === 'hints-page')
      return { kind: 'hints', pairs: [...records].map(([key, siblings]) => ({ key, siblings })), next: undefined } as Message
    if (message.kind === 'count') {
      const own = [...records].filter(
        ([key, bytes]) =>
          partitionOf(positionOf(key), this.view.partitions) === partition && !isDeleted(decodeSiblings(bytes), Date.now())
      )
      const buckets = own.map(([key, bytes]) => ({ bucket: bucketOf(key), keys: 1, bytes: bytes.length }))
      return { kind: 'counted', buckets, next: undefined } as Message
    }
    if (message.kind === 'clear-step') {
      const { keys, pass } = message as unknown as { keys: Key; pass: string }
      const cleared = [...records.keys()].filter(key => pass === 'first' && key.startsWith(keys))
      for (const each of this.records.values()) for (const key of cleared) each.delete(key)
      return { kind: 'clear-stepped', deleted: cleared.length } as Message
    }
    if (message.kind === 'read-range') return this.#range(host, message as ReadRange)
    if (message.kind !== 'scan') return undefined
    const { after, pairsMax, keysOnly } = message as unknown as { after: Key | undefined; pairsMax: number; keysOnly: boolean }
    const all = [...records].filter(
      ([key]) => partitionOf(positionOf(key), this.view.partitions) === partition && (after === undefined || key > after)
    )
    all.sort(([a], [b]) => (a < b ? -1 : 1))
    const page = all.slice(0, pairsMax)
    const pairs = page
      .filter(([, bytes]) => !keysOnly || !isDeleted(decodeSiblings(bytes), Date.now()))
      .map(([key, bytes]) => ({ key, siblings: keysOnly ? nothing : bytes }))
    const next = page.length < all.length ? page.at(-1)![0] : undefined
    return this.scanned(host, { kind: 'page', pairs, next, corrupt: 0 })
  }

  #range(host: string, { partitions, range, pairsMax, keysOnly }: ReadRange): RangeRead | undefined {
    const all = [...this.records.get(host)!]
      .filter(([key]) => isInRange(range, key) && partitions.includes(partitionOf(positionOf(key), this.view.partitions)))
      .filter(([, bytes]) => !keysOnly || !isDeleted(decodeSiblings(bytes), Date.now()))
      .map(([key, bytes]) => ({ key, siblings: keysOnly ? nothing : bytes }))
    const pairs = sortedIn(range, all).slice(0, pairsMax)
    const next = pairs.length < all.length ? pairs.at(-1)!.key : undefined
    const page = this.scanned(host, { kind: 'page', pairs, next, corrupt: 0 })
    const damaged = page?.corrupt === 0 ? [] : partitions
    return page && { kind: 'range-read', frame: encodeParcel(page.pairs), next: page.next, damaged, unowned: [], isSettled: true }
  }
}
