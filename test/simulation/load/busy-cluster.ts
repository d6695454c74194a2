import { type Msg, MsgHdrsImpl, type Subscription, type SubscriptionOptions } from 'nats'
import type { RingNews } from '../../../actors/ring/ring-news.ts'
import { dataTree } from '../../../actors/tree.ts'
import { storeResources, type ThreadResources } from '../../../actors/vnode/shared/store-resources.ts'
import type { DoorConnection } from '../../../api/nats/connection.ts'
import { natsDoorSpec } from '../../../api/nats/nats-door.ts'
import { addressOf, type Envelope, hostOf, refTo } from '../../../bus/bus.ts'
import { fullAccess } from '../../../model/access/access.ts'
import { bucketDefaults } from '../../../model/bucket-properties.ts'
import { LoadCounts } from '../../../model/busiest/load-counts.ts'
import { limits } from '../../../model/limits.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { ActorSystem } from '../../../runtime/actor-system.ts'
import { silentLog } from '../../../runtime/log.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { SeededRandom } from '../../../runtime/random.ts'
import { CountingDotClock } from '../../../storage/dot-clock.ts'
import { VirtualDisk } from '../../../storage/simulated/virtual-disk.ts'
import { hostViewOf, ringViewOf } from '../../actors/host-views.ts'
import { limitsOf } from '../../api/client/client-allowance.ts'
import { BusyClock } from './busy-clock.ts'
import { type Costs, CostlyStore } from './busy-thread.ts'

/** A request of a plain NATS client. */
export interface Sent {
  readonly sentMs: number
  tookMs: number
  /** `served`, the code of a fault, or '' if there was no reply. */
  outcome: string
  payload?: unknown
}

/** What a client sends. */
export interface Offer {
  readonly perSecond: number
  readonly forMs: number
  /** Each request is one of these, at random. Default: `get` and `set`. */
  readonly operations?: readonly string[]
  /** The inbox of each request, without its last token. */
  inboxOf?(id: number): string
  /** The payload of all but gets. */
  readonly payload?: Buffer
  readonly timeoutMs?: number
}

const costs: Costs = { arrival: 0.004, answer: 0.004, read: 0.15, write: 0.3 }
const terms = { pairBytesMax: limits.pairBytesCeiling, requestTimeoutMs: 2_000 }
const settings = {
  defaults: bucketDefaults,
  hedgeMs: 50,
  readRepairChance: 1 / 16,
  slowRequestMs: 250,
  traceShare: 0,
  events: false
}
const stepMs = 0.5

/** A data thread with its real NATS door, coordinator and vnodes, on a processor of its own. */
class BusyHost {
  readonly clock = new BusyClock()
  readonly metrics = new MetricRegistry()
  readonly system: ActorSystem<ThreadResources>
  /** Its work takes this many times as long as usual. */
  slowdown = 1
  isFrozen = false
  writes = 0
  hints = 0
  #take: SubscriptionOptions['callback']

  constructor(index: number, { names, hosts, sent, flushMs }: BusyCluster) {
    const { clock, metrics } = this
    const spend = (what: keyof Costs): void => clock.spend((costs[what] ?? 0) * this.slowdown)
    const schedule = (delayMs: number, work: () => void): void => void clock.after(delayMs, work)
    const store = new CostlyStore(
      { disk: new VirtualDisk(), schedule, commitMs: 0.2, flushMs, onWrite: () => this.writes++ },
      spend
    )
    const out: Envelope[] = []
    const gateway = {
      send: (envelope: Envelope) => !envelope.to.address.includes('.data-') || out.push(envelope) > 0,
      flush() {
        for (const envelope of out.splice(0))
          hosts[names.indexOf(hostOf(envelope.to.address))]!.#receive(envelope, clock.now() + stepMs)
      }
    }
    const connection: DoorConnection = {
      subscribe: (subject, options) => {
        if (subject === 'c.kv.>') this.#take = options?.callback
        return {} as Subscription
      },
      publish(subject, payload, options) {
        spend('answer')
        const request = sent[Number(subject.split('.').at(-1))]!
        request.payload = payload
        request.tookMs = clock.now() - request.sentMs
        request.outcome = /Carillon-Code: (?!not_found)(\w+)/.exec((options!.headers as MsgHdrsImpl).toString())?.[1] ?? 'served'
      }
    }
    const dots = new CountingDotClock({ vnode: vnodeIdOf(1_000 + index, 1), counter: 0 })
    this.system = new ActorSystem<ThreadResources>({
      host: names[index]!,
      thread: 'data-0',
      clock,
      random: new SeededRandom(index + 1),
      gateways: new Map(names.map(name => [name, gateway])),
      resources: storeResources(store, dots, { ...settings, ...terms }),
      turnMsMax: limits.dataTurnMsMax,
      log: silentLog,
      metrics
    })
    const door = {
      connection,
      cluster: 'c',
      requestPrefix: 'c',
      version: '0',
      limits: limitsOf(undefined),
      clients: new LoadCounts(8),
      accessOf: (user: string) => (user === 'alice' ? fullAccess : undefined)
    }
    this.system.start(dataTree(natsDoorSpec({ ...door, ...terms })))
  }

  ask(message: Pick<Msg, 'subject' | 'reply' | 'data' | 'headers'>, atMs: number): void {
    this.clock.at(atMs, () => {
      this.clock.spend(costs.arrival)
      void this.#take!(null, message as Msg)
    })
  }

  #receive(envelope: Envelope, atMs: number): void {
    if (envelope.message.kind === 'hint') this.hints++
    this.clock.at(atMs, () => {
      this.clock.spend(costs.arrival)
      this.system.deliver(envelope)
      this.system.delivered()
    })
  }
}

/** Hosts whose work takes virtual time. Their ring never changes, so none is ever suspected. */
export class BusyCluster {
  readonly names: readonly string[]
  readonly hosts: BusyHost[] = []
  readonly sent: Sent[] = []
  readonly news: RingNews
  /** Requests a second that it can serve, if half are gets and half are sets. */
  readonly capacity: number
  readonly flushMs: number
  readonly #random = new SeededRandom(1)
  #nowMs = 0

  constructor(count: number, flushMs = 1) {
    this.flushMs = flushMs
    this.names = Array.from({ length: count }, (_, index) => `h${index}`)
    this.capacity = (count * 1_000) / (2.5 * costs.read + 1.5 * costs.write + 3 * costs.arrival)
    const views = this.names.map((name, index) => hostViewOf(name, 1_000 + index, { version: versionWithRange('0') }))
    const owners = Array.from({ length: 64 }, (_, partition) => [0, 1, 2].map(step => (partition + step) % count))
    this.news = { kind: 'ring', view: ringViewOf(views, owners), table: {} }
    for (const index of this.names.keys()) this.hosts.push(new BusyHost(index, this))
    for (const { system } of this.hosts)
      for (const actor of ['coordinator', 'nats-door']) system.signal<RingNews>(refTo(addressOf(system.thread, actor)), this.news)
    this.run(100)
  }

  /** Sends requests at a fixed rate to the hosts that are not frozen, without waiting for replies. */
  offer(perSecond: number, forMs: number, operations = ['get', 'set']): Sent[] {
    const sent = this.plan({ perSecond, forMs, operations })
    this.run(forMs)
    return sent
  }

  /** As `offer`, but no time passes, so that several clients can send at once. */
  plan(offer: Offer): Sent[] {
    const {
      perSecond,
      forMs,
      operations = ['get', 'set'],
      inboxOf = () => '_INBOX.a',
      payload = Buffer.from('1'),
      timeoutMs
    } = offer
    const given = timeoutMs === undefined ? {} : { headers: MsgHdrsImpl.fromRecord({ 'Carillon-Timeout': [`${timeoutMs}`] }) }
    const first = this.sent.length
    const doors = this.hosts.filter(({ isFrozen }) => !isFrozen)
    for (let sentMs = this.#nowMs; sentMs < this.#nowMs + forMs; sentMs += 1_000 / perSecond) {
      const id = this.sent.push({ sentMs, tookMs: Number.POSITIVE_INFINITY, outcome: '' }) - 1
      const operation = operations[Math.floor(this.#random.next() * operations.length)]
      const key = operation === 'create' ? `-${id}` : Math.floor(this.#random.next() * 20_000)
      const subject = operation === 'batch' ? 'c.kv.batch.b' : `c.kv.${operation}.b.k${key}`
      const data = operation === 'get' ? Buffer.alloc(0) : payload
      doors[id % doors.length]!.ask({ subject, reply: `${inboxOf(id)}.${id}`, data, ...given }, sentMs)
    }
    return this.sent.slice(first)
  }

  /** Plans one request to the first host. */
  planOne(operation: string, key: string, inbox: string, data: Buffer, afterMs = 0): Sent {
    const sent: Sent = { sentMs: this.#nowMs + afterMs, tookMs: Number.POSITIVE_INFINITY, outcome: '' }
    this.hosts[0]!.ask(
      { subject: `c.kv.${operation}.b.${key}`, reply: `${inbox}.${this.sent.push(sent) - 1}`, data },
      sent.sentMs
    )
    return sent
  }

  run(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; this.#nowMs += stepMs)
      for (const { clock, isFrozen } of this.hosts) if (!isFrozen && clock.now() <= this.#nowMs) clock.run(this.#nowMs)
  }

  /** The work so far, for each request that was served within a second. */
  get work(): Record<'writes' | 'hints' | 'hedges', number> {
    const each = (count: (host: BusyHost) => number): number =>
      this.hosts.reduce((sum, host) => sum + count(host), 0) / servedOf(this.sent)
    return {
      writes: each(({ writes }) => writes),
      hints: each(({ hints }) => hints),
      hedges: each(({ metrics }) => metrics.snapshot().find(({ name }) => name === 'reads_hedged_total')!.series[0]!.value)
    }
  }
}

export function servedOf(sent: readonly Sent[], withinMs = 1_000): number {
  return sent.filter(({ outcome, tookMs }) => outcome === 'served' && tookMs <= withinMs).length
}
