import type {
  CoordinatorMessage,
  DeleteRequest,
  GetRequest,
  HintsListed,
  PutRequest,
  StoreReply,
  StoreRequest
} from '../../../actors/coordinator/coordinator-protocol.ts'
import type { SlowListed, SlowOrder, SlowRequest } from '../../../actors/coordinator/tracing/slow-protocol.ts'
import type { BucketTable } from '../../../actors/ring/bucket-table.ts'
import type { HostView, RingView } from '../../../actors/ring/ring-view.ts'
import { type SharedState, type ThreadResources, storeResources } from '../../../actors/vnode/shared/store-resources.ts'
import { dataTree } from '../../../actors/tree.ts'
import { type CompareList, listServerName, type ReplicateList } from '../../../actors/vnode/list-protocol.ts'
import type { VnodeMessage, VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import {
  refTo,
  actorOf,
  addressOf,
  type Envelope,
  hostOf,
  type Ref,
  threadAddressOf,
  type UndeliveredReason
} from '../../../bus/bus.ts'
import { costlyAssertions } from '../../../model/assertion.ts'
import { bucketDefaults } from '../../../model/bucket-properties.ts'
import { hintKeyOf } from '../../../model/repair/hint.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { HostState } from '../../../model/membership/membership.ts'
import type { Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { ActorSystem } from '../../../runtime/actor-system.ts'
import { silentLog } from '../../../runtime/log.ts'
import { silentMetrics } from '../../../runtime/metrics/metrics.ts'
import type { SpanSink } from '../../../runtime/tracing/finished-span.ts'
import { SeededRandom } from '../../../runtime/random.ts'
import { undeliveredMessage } from '../../../runtime/scheduling/signal.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { CountingDotClock } from '../../../storage/dot-clock.ts'
import { MemoryStore } from '../../../storage/simulated/memory-store.ts'
import { VirtualDisk } from '../../../storage/simulated/virtual-disk.ts'
import { hostViewOf, ringViewOf, withHostChanges } from '../host-views.ts'
import { recordOf } from '../records.ts'

/** A message from the coordinator to a vnode on another host. */
export interface VnodeRequest {
  readonly host: string
  readonly message: VnodeMessage
  readonly budgetMs: number
  readonly traceparent: string | undefined
  /** Set if it came in a list. */
  readonly listed?: { readonly list: CompareList | ReplicateList; readonly place: number }
}

export interface RigOptions {
  /** Called before the thread starts. */
  readonly prepare?: (disk: VirtualDisk, store: ThreadResources['store'], clock: VirtualClock) => void
  /** The key's preference list: three owners, then the fallbacks. The coordinator runs on h1. */
  readonly order?: readonly string[]
  /** States of the hosts that are not up. */
  readonly states?: Readonly<Record<string, HostState>>
  readonly dots?: CountingDotClock
  readonly flushMs?: number
  readonly hedgeMs?: number
  readonly readRepairChance?: number
  readonly pairBytesMax?: number
  readonly slowRequestMs?: number
  readonly traceShare?: number
  readonly spans?: SpanSink
  readonly readCache?: SharedState['readCache']
  /** The hosts are of a release without lists, so each request has an operation of its own. */
  readonly hasNoLists?: boolean
}

const partitions = 4
export const self = 'h1'
/** A key in partition 0. */
export const key: Key = Array.from({ length: 64 }, (_, index) => keyOfText('b', `k${index}`)).find(
  candidate => partitionOf(positionOf(candidate), partitions) === 0
)!

export const uidOfHost = (host: string): number => 1_000 + Number(host.slice(1))

/** A record that `host` wrote in an earlier epoch. */
export function recordBy(host: string, counter: number, value = 'v'): Uint8Array {
  return recordOf(vnodeIdOf(uidOfHost(host), 900), counter, { value: Buffer.from(value) })
}

/**
 * A data thread with the real coordinator and vnodes, a store in memory, and virtual time. The rig keeps what the thread sends to
 * other hosts, and the test answers for them.
 */
export class CoordinatorRig {
  readonly clock = new VirtualClock()
  readonly hostClock = this.clock.host(self)
  readonly disk = new VirtualDisk()
  /** Messages to vnodes on other hosts that the test has not answered yet. */
  readonly vnodeRequests: VnodeRequest[] = []
  /** All lists that were sent. Their items are in `vnodeRequests`. */
  readonly lists: { readonly host: string; readonly list: CompareList | ReplicateList }[] = []
  readonly replies: StoreReply[] = []
  /** Requests that were passed on to coordinators on other hosts. */
  readonly passedOn: StoreRequest[] = []
  /** The hosts that they were passed on to. */
  readonly passedTo: string[] = []
  /** Epochs of the rings under which the thread has reported that all earlier requests have ended. */
  readonly settled: string[] = []
  readonly shared: SharedState
  readonly store: ThreadResources['store']
  readonly #options: RigOptions
  readonly #system: ActorSystem<ThreadResources>
  #revision = 0
  #view!: RingView
  #table: BucketTable = {}
  #requests = 0

  constructor(options: RigOptions = {}) {
    costlyAssertions.areOn = true
    this.#options = options
    const host = this.hostClock
    const schedule = (delayMs: number, work: () => void) => void host.after(delayMs, work)
    const gateway = {
      send: (envelope: Envelope) => {
        this.#sent(envelope)
        return true
      },
      flush() {}
    }
    const resources = storeResources(
      new MemoryStore({ disk: this.disk, schedule, commitMs: 0.2, flushMs: options.flushMs ?? 1 }),
      options.dots ?? new CountingDotClock({ vnode: vnodeIdOf(uidOfHost(self), 1), counter: 0 }),
      {
        defaults: bucketDefaults,
        pairBytesMax: options.pairBytesMax ?? 10_240,
        requestTimeoutMs: 2_000,
        hedgeMs: options.hedgeMs ?? 50,
        readRepairChance: options.readRepairChance ?? 0,
        slowRequestMs: options.slowRequestMs ?? 250,
        traceShare: options.traceShare ?? 0,
        events: false
      },
      undefined,
      options.spans,
      options.readCache
    )
    this.shared = resources.shared
    this.store = resources.store
    options.prepare?.(this.disk, this.store, this.clock)
    this.#system = new ActorSystem<ThreadResources>({
      host: self,
      thread: 'data-0',
      clock: host,
      random: new SeededRandom(1),
      gateways: new Map([...this.#order, 'client'].map(name => [name, gateway])),
      resources,
      log: silentLog,
      metrics: silentMetrics
    })
    this.#system.start(dataTree(undefined))
    this.setRing(options.states ?? {})
    this.run(20)
  }

  /**
   * Gives the coordinator a new ring.
   * @param states of the hosts that are not up
   * @param order the key's preference list
   * @param restarted hosts that have restarted since the last ring
   * @param future the key's preference list once joining hosts are up
   */
  setRing(
    states: Readonly<Record<string, HostState>>,
    order: readonly string[] = this.#order,
    restarted: readonly string[] = [],
    future: readonly string[] = []
  ): void {
    const version = this.#options.hasNoLists === true ? '0' : versionWithRange('0')
    const hosts = ['h1', 'h2', 'h3', 'h4', 'h5']
      .filter(name => this.#order.includes(name))
      .map(name => hostOfName(name, states, { incarnation: restarted.includes(name) ? 2 : 1, version }))
    const ownersOf = (names: readonly string[]): number[][] => {
      const indices = names.map(name => hosts.findIndex(host => host.name === name))
      return [indices.slice(0, 3), indices.slice(3), indices.slice(0, 3), indices.slice(0, 3)]
    }
    this.#view = ringViewOf(hosts, ownersOf(order), {
      cluster: 'rig',
      revision: String(++this.#revision),
      ...(future.length === 0 ? {} : { epoch: 'moving' }),
      future: future.length === 0 ? [] : ownersOf(future)
    })
    this.#tellRing()
  }

  /** These hosts are back, and still start. */
  setAside(...hosts: readonly string[]): void {
    const view = withHostChanges(this.#view, Object.fromEntries(hosts.map(host => [host, { isAside: true, isBack: true }])))
    this.#view = { ...view, revision: String(++this.#revision) }
    this.#tellRing()
    this.run()
  }

  setDegraded(host: string): void {
    const degraded = { cause: 'disk_hangs', isFull: false } as const
    const view = withHostChanges(this.#view, { [host]: { degraded, isAside: true, isBypassed: true } })
    this.#view = { ...view, revision: String(++this.#revision) }
    this.#tellRing()
    this.run()
  }

  /** Adds a datacenter with one host. */
  addDatacenter(dc: string, host: string): void {
    const hosts = [hostViewOf(host, uidOfHost(host), { dc })]
    const other = { dc, epoch: dc, hosts, owners: this.#view.owners.map(() => [0]), isMoving: false }
    this.#view = { ...this.#view, others: [other], revision: String(++this.#revision) }
    this.#tellRing()
    this.run()
  }

  #tellRing(): void {
    this.#system.signal<CoordinatorMessage>(this.#coordinator, { kind: 'ring', view: this.#view, table: this.#table })
  }

  setBuckets(table: BucketTable): void {
    this.#table = table
    this.#tellRing()
    this.run()
  }

  put(options: PutRequest['options'] = {}, more: Partial<PutRequest> = {}, traceparent?: string): void {
    const request: PutRequest = {
      kind: 'put',
      key,
      value: Buffer.from('new'),
      contentType: '',
      context: undefined,
      mode: 'put',
      ifMatch: '',
      ttlSeconds: 0,
      options: { receipt: true, ...options },
      hops: 0,
      replyTo: this.#client(),
      ...more
    }
    this.#request(request, traceparent)
  }

  delete(options: DeleteRequest['options'] = {}, more: Partial<DeleteRequest> = {}): void {
    this.#request({ kind: 'delete', key, context: undefined, ifMatch: '', options, hops: 0, replyTo: this.#client(), ...more })
  }

  get(options: GetRequest['options'] = {}, traceparent?: string): void {
    this.#request({ kind: 'get', key, options: { receipt: true, ...options }, hops: 0, replyTo: this.#client() }, traceparent)
  }

  send(request: GetRequest | PutRequest | DeleteRequest): void {
    this.#request(request)
  }

  /** Sends puts of the key at the same moment. */
  puts(count: number, options: PutRequest['options'] = {}, bytes = 3): void {
    const put = {
      kind: 'put',
      key,
      contentType: '',
      context: undefined,
      mode: 'put',
      ifMatch: '',
      ttlSeconds: 0,
      hops: 0
    } as const
    for (let left = count; left > 0; left--)
      this.#system.send(this.#coordinator, { ...put, value: Buffer.alloc(bytes), options, replyTo: this.#client() }, 2_000)
    this.run()
  }

  /** Holds the messages of an actor of this thread. @returns a function that lets it go on */
  suspend(name: string): () => void {
    this.#system.cell(name)!.suspend()
    return () => this.#system.cell(name)!.resume()
  }

  /** Sends a list to this host's list server, which answers to `replies`. */
  sendList(list: Omit<CompareList, 'replyTo'> | Omit<ReplicateList, 'replyTo'>): void {
    const to = refTo<CompareList | ReplicateList>(addressOf(threadAddressOf(self, 'data-0'), listServerName))
    this.#system.send(to, { ...list, replyTo: this.#client() }, 2_000)
    this.run()
  }

  /** Sends `count` gets at the same moment. */
  gets(count: number, options: GetRequest['options'] = {}, budgetMs = 2_000, runMs?: number): void {
    for (let left = count; left > 0; left--) {
      const request: GetRequest = { kind: 'get', key, options, hops: 0, replyTo: this.#client() }
      this.#system.send(this.#coordinator, request, budgetMs)
    }
    this.run(runMs)
  }

  run(ms = 5): void {
    this.clock.run(this.clock.now() + ms)
  }

  /** Sends a message to this host's own vnode, which answers to `replies`. */
  sendToVnode(message: (replyTo: Ref<VnodeReply>) => VnodeMessage): void {
    const to = addressOf(threadAddressOf(self, 'data-0'), 'vnode-0')
    this.#system.send<VnodeMessage>(refTo(to), message(this.#client()))
  }

  /** Crashes this host's own vnode with a malformed message. Its supervisor restarts it. */
  crashVnode(): void {
    this.sendToVnode(() => ({ kind: 'write' }) as VnodeMessage)
    this.run(2_000)
  }

  /** The hints on this thread, as the coordinator lists them. */
  hints(): HintsListed {
    const before = this.replies.length
    this.#system.send<CoordinatorMessage>(this.#coordinator, { kind: 'list-hints', replyTo: this.#client() })
    this.run()
    return this.replies.splice(before)[0] as unknown as HintsListed
  }

  /** The slow and failed requests, as the coordinator lists them. */
  slow(order: SlowOrder = 'latest', id = ''): readonly SlowRequest[] {
    const before = this.replies.length
    const requestsMax = limits.slowRequestsListedMax
    this.#system.send<CoordinatorMessage>(this.#coordinator, {
      kind: 'list-slow',
      order,
      requestsMax,
      id,
      replyTo: this.#client()
    })
    this.run(0)
    return (this.replies.splice(before)[0] as unknown as SlowListed).requests
  }

  /** Takes the oldest request to `host` out of `vnodeRequests`. @throws {RangeError} there is none */
  take(host: string): VnodeRequest {
    const index = this.vnodeRequests.findIndex(request => request.host === host)
    if (index < 0) throw new RangeError(`no request is waiting at ${host}`)
    return this.vnodeRequests.splice(index, 1)[0] as VnodeRequest
  }

  /** Answers the oldest request to `host`. */
  answer(host: string, reply: VnodeReply): VnodeMessage {
    const request = this.take(host)
    this.reply(request, reply)
    return request.message
  }

  /** Answers all waiting requests at the same moment. @returns their number */
  answerAll(reply: VnodeReply): number {
    const requests = this.vnodeRequests.splice(0)
    for (const request of requests) this.replyNow(request, reply)
    this.run()
    return requests.length
  }

  /** Answers a request that was taken earlier. */
  reply(request: VnodeRequest, reply: VnodeReply): void {
    this.replyNow(request, reply)
    this.run()
  }

  /** Answers as the vnode or the list server would. A list of gets is answered as a whole. */
  replyNow({ message, listed }: VnodeRequest, reply: VnodeReply): void {
    if (listed === undefined) return this.#system.send((message as { readonly replyTo: Ref<VnodeReply> }).replyTo, reply)
    const { list, place } = listed
    if (list.kind === 'compare-list') {
      const all = list.items.reduce((mask, item) => mask | (1 << item.place), 0)
      this.#system.send(list.replyTo, { kind: 'list-done', done: reply.kind === 'same' ? all : all & ~(1 << place) })
    } else if (reply.kind === 'stored' && reply.newerMs === undefined)
      this.#system.send(list.replyTo, { kind: 'list-done', done: 1 << place })
    else this.#system.send(list.replyTo, { kind: 'list-trouble', place, outcome: reply })
  }

  stores(host: string): VnodeMessage {
    return this.answer(host, { kind: 'stored', durability: 'flushed' })
  }

  /** Reports that the oldest request to `host` was not delivered. */
  undelivered(host: string, reason: UndeliveredReason): void {
    const to = (this.take(host).message as { readonly replyTo: Ref }).replyTo
    this.#system.deliver({ to, lane: 'control', budgetMs: 0, traceparent: undefined, message: undeliveredMessage(reason) })
    this.#system.delivered()
    this.run()
  }

  /** Reports that nothing listens at the host's data thread, as the bus does. */
  unreachable(host: string): void {
    this.#system.unreachable(threadAddressOf(host, 'data-0'))
    this.#system.delivered()
    this.run()
  }

  /** The waiting requests as text: `h2 replicate`, `h4 hint for h3`. */
  get waiting(): string[] {
    return this.vnodeRequests.map(({ host, message }) => `${host} ${message.kind}${hintFor(message)}`).sort()
  }

  /** The hint for `target` that this host keeps under the key. */
  hintFor(target: string): Siblings | undefined {
    const record = this.disk.pairs(0)?.get(hintKeyOf(uidOfHost(target), key))
    return record === undefined ? undefined : decodeSiblings(record)
  }

  /** Number of requests in flight at the coordinator. */
  get inFlight(): unknown {
    return this.summary.requests
  }

  get summary(): Readonly<Record<string, unknown>> {
    const find = (node: { name: string; summary?: unknown; children: readonly any[] }): any =>
      node.name === 'coordinator' ? node.summary : node.children.map(find).find(found => found !== undefined)
    return find(this.#system.describe())
  }

  get crashes(): readonly string[] {
    return this.#system.crashes().map(({ actor, error, stack }) => `${actor}: ${error} ${stack}`)
  }

  get #order(): readonly string[] {
    return this.#options.order ?? ['h1', 'h2', 'h3', 'h4', 'h5']
  }

  get #coordinator(): Ref<CoordinatorMessage> {
    return refTo(addressOf(threadAddressOf(self, 'data-0'), 'coordinator'))
  }

  #client(): Ref<any> {
    return { address: addressOf(threadAddressOf('client', 't'), 'door'), correlation: ++this.#requests, incarnation: 1 }
  }

  #request(request: GetRequest | PutRequest | DeleteRequest, traceparent?: string): void {
    this.#system.send(this.#coordinator, request, 2_000, traceparent)
    this.run()
  }

  #sent({ to, message, budgetMs, traceparent }: Envelope): void {
    const host = hostOf(to.address)
    if (host === 'client') this.replies.push(message as StoreReply)
    else if (message.kind === 'settled') this.settled.push((message as unknown as { epoch: string }).epoch)
    else if (actorOf(to.address) === 'coordinator') {
      this.passedOn.push(message as StoreRequest)
      this.passedTo.push(host)
    } else if (actorOf(to.address).startsWith('vnode-')) {
      this.vnodeRequests.push({ host, message: message as VnodeMessage, budgetMs, traceparent })
    } else if (actorOf(to.address) === listServerName) {
      const list = message as CompareList | ReplicateList
      const { items, kind, ...terms } = list
      this.lists.push({ host, list })
      for (const { place, partition: _, ...item } of items) {
        const each = { kind: kind === 'compare-list' ? 'compare' : 'replicate', ...terms, ...item } as unknown as VnodeMessage
        this.vnodeRequests.push({ host, message: each, budgetMs, traceparent, listed: { list, place } })
      }
    }
  }
}

function hintFor(message: VnodeMessage): string {
  return message.kind === 'hint' ? ` for h${message.target - 1_000}` : ''
}

export function hostOfName(
  name: string,
  states: Readonly<Record<string, HostState>> = {},
  change: Partial<HostView> = {}
): HostView {
  return hostViewOf(name, uidOfHost(name), { state: states[name] ?? 'up', ...change })
}
