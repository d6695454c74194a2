import type { CoordinatorMessage, StoreReply } from '../../../actors/coordinator/coordinator-protocol.ts'
import type { BucketTable } from '../../../actors/ring/bucket-table.ts'
import type { HostView, RingView } from '../../../actors/ring/ring-view.ts'
import { type ThreadResources, storeResources } from '../../../actors/vnode/shared/store-resources.ts'
import { dataTree } from '../../../actors/tree.ts'
import type { VnodeMessage, VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import { refTo, addressOf, type Envelope, hostOf, type Ref, threadAddressOf } from '../../../bus/bus.ts'
import { bucketDefaults } from '../../../model/bucket-properties.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { ActorSystem } from '../../../runtime/actor-system.ts'
import { silentLog } from '../../../runtime/log.ts'
import { silentMetrics } from '../../../runtime/metrics/metrics.ts'
import { SeededRandom } from '../../../runtime/random.ts'
import { undeliveredReasonOf } from '../../../runtime/scheduling/signal.ts'
import { CountingDotClock } from '../../../storage/dot-clock.ts'
import { MemoryStore } from '../../../storage/simulated/memory-store.ts'
import type { Completion, Durability } from '../../../storage/record-store.ts'
import { VirtualDisk } from '../../../storage/simulated/virtual-disk.ts'
import { BusyClock } from './busy-clock.ts'
import { plainPut } from '../../../simulation/clients/plain-put.ts'

/** Time that the thread needs for each kind of work, in milliseconds. */
export interface Costs {
  /** Receiving a message. */
  readonly arrival: number
  /** Sending an answer. */
  readonly answer: number
  readonly read: number
  readonly write: number
  /** The first read of each key that `isOnDisk`. It stops the thread, unless the key was prefetched. */
  readonly disk?: number
}

/** Half of the keys. */
export const isOnDisk = (key: Key): boolean => /[0-4]$/.test(key)

/** A larger record costs as much as several writes. */
const bytesPerWrite = 8_192

export class CostlyStore extends MemoryStore {
  readonly #spend: (what: keyof Costs) => void
  readonly #cached = new Set<Key>()

  constructor(options: ConstructorParameters<typeof MemoryStore>[0], spend: (what: keyof Costs) => void) {
    super(options)
    this.#spend = spend
    const { prefetcher } = this
    prefetcher.isCold = (_partition, key) => prefetcher.isOn && isOnDisk(key) && !this.#cached.has(key)
    prefetcher.fetch = (_partition, key, done) =>
      options.schedule(options.prefetchMs!(), () => {
        this.#cached.add(key)
        done()
      })
  }

  override read(partition: number, key: Key): Uint8Array | undefined {
    this.#spend('read')
    if (isOnDisk(key) && !this.#cached.has(key)) this.#spend('disk')
    this.#cached.add(key)
    return super.read(partition, key)
  }

  override write(partition: number, key: Key, record: Uint8Array, durability: Durability, completion: Completion): boolean {
    for (let bytes = 0; bytes <= record.length; bytes += bytesPerWrite) this.#spend('write')
    return super.write(partition, key, record, durability, completion)
  }
}

/** A request by a client or by another host's coordinator, with its outcome. */
export interface Asked {
  readonly kind: 'get' | 'put' | 'replicate'
  readonly key: Key
  readonly sentMs: number
  answeredMs: number
  /** `got`, `written`, `stored`, the code of a fault, or `undelivered`. */
  answer: string
}

const partitions = 8
const self = 'h1'

/**
 * One data thread with its real coordinator, vnodes, mailboxes and scheduler. Its work takes time, so its capacity is limited. It
 * owns all keys. With `frozen` it shares them with h2, which answers at once, and h3, which never answers.
 */
export class BusyThread {
  readonly clock = new BusyClock()
  readonly asked: Asked[] = []
  /** What the store was given. A value is `v` and the number of its request, counted from 1. */
  readonly written: { readonly key: Key; readonly value: string }[] = []
  readonly #system: ActorSystem<ThreadResources>
  readonly #costs: Costs
  readonly #keys: Key[]
  readonly #view: RingView
  #mailboxMost = 0

  constructor(costs: Costs, peers: 'none' | 'frozen' = 'none') {
    this.#costs = costs
    const { clock } = this
    const { disk } = costs
    const store = new CostlyStore(
      {
        disk: new VirtualDisk(),
        schedule: (delayMs, work) => void clock.after(delayMs, work),
        commitMs: 0.2,
        flushMs: 1,
        prefetchMs: disk === undefined ? undefined : () => disk,
        onWrite: (_partition, key, _before, record) => {
          if (record !== undefined)
            this.written.push({ key, value: Buffer.from(decodeSiblings(record).versions[0]!.value).toString() })
        }
      },
      what => clock.spend(costs[what] ?? 0)
    )
    const gateway = {
      send: (envelope: Envelope) => {
        const isQuestion = envelope.message.replyTo !== undefined
        if (!isQuestion) this.#answered(envelope)
        else if (hostOf(envelope.to.address) === 'h2') this.#answer(envelope.message as VnodeMessage)
        return true
      },
      flush() {}
    }
    this.#system = new ActorSystem<ThreadResources>({
      host: self,
      thread: 'data-0',
      clock,
      random: new SeededRandom(1),
      gateways: new Map([
        ['client', gateway],
        ['h2', gateway],
        ['h3', gateway]
      ]),
      resources: storeResources(store, new CountingDotClock({ vnode: vnodeIdOf(1_001, 1), counter: 0 }), {
        defaults: { ...bucketDefaults, n: peers === 'none' ? 1 : 3, resolver: 'last-write-wins' },
        pairBytesMax: 10_240,
        requestTimeoutMs: 2_000,
        hedgeMs: 50,
        readRepairChance: 0,
        slowRequestMs: 250,
        traceShare: 0,
        events: false
      }),
      log: silentLog,
      metrics: silentMetrics
    })
    this.#keys = Array.from({ length: 64 }, (_, index) => keyOfText('b', `k${index}`))
    this.#system.start(dataTree(undefined))
    this.#view = ringOf(peers === 'none' ? [self] : [self, 'h2', 'h3'])
    this.setBuckets({})
    clock.run(20)
  }

  /** @param revision see `isOutdated` */
  setBuckets(table: BucketTable, revision = this.#view.revision): void {
    this.tell({ kind: 'ring', view: { ...this.#view, revision }, table })
  }

  tell(message: CoordinatorMessage): void {
    this.#system.signal<CoordinatorMessage>(ref('coordinator'), message)
  }

  /** Sends requests at regular intervals without waiting for answers (an open loop). Every second one is a put. */
  load(perSecond: number, fromMs: number, toMs: number, timeoutMs = 2_000): void {
    let index = 0
    for (let atMs = fromMs; atMs < toMs; atMs += 1_000 / perSecond)
      this.#arrive(index++ % 2 === 0 ? 'put' : 'get', atMs, timeoutMs)
  }

  /** Sends writes of other hosts' coordinators to the vnodes. */
  replicates(perSecond: number, fromMs: number, toMs: number): void {
    for (let atMs = fromMs; atMs < toMs; atMs += 1_000 / perSecond) this.#arrive('replicate', atMs, 2_000)
  }

  /** Runs until a time, and records the length of the longest mailbox. */
  run(untilMs: number): void {
    for (let atMs = this.clock.now(); atMs < untilMs; atMs += 20) {
      this.clock.run(Math.min(untilMs, atMs + 20))
      this.#mailboxMost = Math.max(this.#mailboxMost, mailboxOf(this.#system.describe()))
    }
  }

  get mailboxMost(): number {
    return this.#mailboxMost
  }

  get crashes(): readonly string[] {
    return this.#system.crashes().map(({ actor, error }) => `${actor}: ${error}`)
  }

  #arrive(kind: Asked['kind'], atMs: number, budgetMs: number): void {
    const key = this.#keys[(this.asked.length + 1) % this.#keys.length] as Key
    const correlation = this.asked.push({ kind, key, sentMs: atMs, answeredMs: Number.POSITIVE_INFINITY, answer: '' })
    const replyTo: Ref<any> = {
      address: addressOf(threadAddressOf(kind === 'replicate' ? 'h2' : 'client', 't'), 'a'),
      correlation,
      incarnation: 1
    }
    this.clock.at(atMs, () => {
      this.clock.spend(this.#costs.arrival)
      const to = kind === 'replicate' ? ref(`vnode-${partitionOf(positionOf(key), partitions)}`) : ref('coordinator')
      this.#system.deliver({
        to,
        lane: 'data',
        budgetMs,
        traceparent: undefined,
        message: messageOf(kind, key, correlation, replyTo)
      })
      this.#system.delivered()
    })
  }

  /** Answers in the name of h2. */
  #answer(message: VnodeMessage): void {
    const { replyTo: to } = message as { readonly replyTo: Ref<VnodeReply> }
    const reply: VnodeReply = message.kind === 'compare' ? { kind: 'same' } : { kind: 'stored', durability: 'flushed' }
    this.clock.after(1, () => {
      this.clock.spend(this.#costs.arrival)
      this.#system.deliver({ to, lane: 'data', budgetMs: 0, traceparent: undefined, message: reply })
      this.#system.delivered()
    })
  }

  #answered({ to, message }: Envelope): void {
    this.clock.spend(this.#costs.answer)
    const asked = this.asked[to.correlation - 1]
    if (asked === undefined || asked.answer !== '') throw new Error(`unexpected answer to ${hostOf(to.address)}`)
    const reply = message as StoreReply | VnodeReply
    asked.answeredMs = this.clock.now()
    asked.answer =
      undeliveredReasonOf(message) ?? (reply.kind === 'refused' || reply.kind === 'failed' ? reply.fault.code : reply.kind)
  }
}

function messageOf(kind: Asked['kind'], key: Key, number: number, replyTo: Ref<any>): CoordinatorMessage | VnodeMessage {
  if (kind === 'get') return { kind, key, options: {}, hops: 0, replyTo }
  const value = Buffer.from(`v${number}`)
  if (kind === 'put') return plainPut({ key, value, replyTo })
  const vnode = vnodeIdOf(1_002, 1)
  const siblings = encodeSiblings({
    context: { vector: [vnode, number], cloud: [] },
    versions: [{ vnode, counter: number, value, contentType: '', modifiedMs: 1, expiresMs: 0, tombstone: false }]
  })
  return { kind, key, siblings, resolver: 'last-write-wins', durability: 'flushed', replyTo }
}

function ref(actor: string): Ref<any> {
  return refTo(addressOf(threadAddressOf(self, 'data-0'), actor))
}

function mailboxOf(node: {
  readonly name: string
  readonly mailbox: { readonly length: number }
  readonly children: readonly any[]
}): number {
  return node.children.reduce((most, child) => Math.max(most, mailboxOf(child)), node.mailbox.length)
}

function ringOf(names: readonly string[]): RingView {
  const hosts = names.map<HostView>((name, index) => ({
    name,
    uid: 1_001 + index,
    incarnation: 1,
    state: 'up',
    dc: 'dc1',
    zone: `z${index}`,
    weight: 1,
    threads: 1,
    pid: 0,
    http: '',
    nats: '',
    version: '0',
    isBack: false,
    standing: 'up',
    isReplaced: false,
    isRemoving: false,
    isDirect: true,
    seen: '00000001',
    arrived: ''
  }))
  return {
    cluster: 'busy',
    epoch: '00000001',
    revision: '1',
    partitions,
    replicas: hosts.length,
    hosts,
    owners: Array.from({ length: partitions }, () => hosts.map((_, index) => index)),
    future: [],
    moving: 0
  }
}
