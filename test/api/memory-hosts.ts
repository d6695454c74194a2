import assert from 'node:assert/strict'
import type { Accepted, Refused, StoreRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import type { RingNews } from '../../actors/ring/ring-news.ts'
import { hostsOfAll, type RingView } from '../../actors/ring/ring-view.ts'
import { dataTree, systemTree, userKeeperSpec } from '../../actors/tree.ts'
import { wireCodecs } from '../../actors/wire.ts'
import { StoreCore } from '../../api/requests/store-core.ts'
import { type Bus, type Envelope, hostOf, type Message, type Ref, threadAddressOf } from '../../bus/bus.ts'
import { codecRegistry } from '../../bus/codec.ts'
import { MemoryNetwork } from '../../bus/memory/memory-bus.ts'
import { WrappedBus } from '../../bus/wrapped-bus.ts'
import { type HostInspection, mainTree } from '../../deploy/inspection/host-inspector.ts'
import { type MemoryHost, startMemoryHost } from '../../deploy/test-host.ts'
import type { UserTable } from '../../model/access/user-table.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { Fault } from '../../model/fault.ts'
import { type Key, keyOfText, partitionOf, positionOf, systemKeysEnd } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Member } from '../../model/membership/membership.ts'
import { hintsStart, keyOfHint } from '../../model/repair/hint.ts'
import { Admin } from '../../ops/admin.ts'
import type { Behaviour } from '../../runtime/actor.ts'
import { SeededRandom } from '../../runtime/random.ts'
import { undeliveredReasonOf } from '../../runtime/scheduling/signal.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { type HostClock, VirtualClock } from '../../runtime/time/virtual-clock.ts'

export interface MemoryHostsOptions {
  /** Default: a, b and c. The doors are on the first. */
  readonly hosts?: readonly string[] | undefined
  readonly partitions?: number
  readonly pairBytesMax?: number | undefined
  /** What some hosts say about themselves, by name. */
  readonly members?: Readonly<Record<string, Partial<Member>>>
  /** Whether hosts hand over hints and compare their trees. By default they do not, so that replicas stay as a test leaves them. */
  readonly isRepairing?: boolean
}

const stepMs = 10
const waitMsMax = 120_000
const requestKinds = ['get', 'put', 'delete']

export function refusalOf(fault: Fault): Refused {
  return { kind: 'refused', fault, epoch: '' }
}

/** The key that a record or a hint is about. */
export function userKeyOf(stored: Key): Key {
  return stored.startsWith(hintsStart) ? keyOfHint(stored) : stored
}

/**
 * Test hosts that form a cluster, for the tests of doors. Their timers run on virtual time, which passes only while a door waits
 * for an answer. So a slow machine does not change what they do, and they never keep the process alive.
 */
export class MemoryHosts {
  readonly clock = new VirtualClock()
  readonly network: MemoryNetwork
  readonly hosts = new Map<string, MemoryHost>()
  readonly core: StoreCore
  readonly admin: Admin
  /** The gets, puts and deletes that doors have sent. */
  readonly requests: StoreRequest[] = []
  /** Sees each of those. If it returns a reply or 'lost', the request does not reach its host. */
  onRequest: ((host: string, request: StoreRequest) => Message | 'lost' | undefined) | undefined
  /** Sees what a host sends to other threads, and returns what is sent instead; undefined loses it. */
  onSend: ((host: string, envelope: Envelope) => Message | undefined) | undefined
  /** Gets what coordinators tell the event publishers of their threads. */
  onAccepted: ((accepted: Accepted) => void) | undefined
  readonly #first: string
  readonly #clocks = new Map<string, HostClock>()
  /** The deadlines of the doors' unanswered questions, by `nameOf` their reply. */
  readonly #awaited = new Map<string, number>()
  readonly #bus: Bus
  #isTurnDue = false
  /** The revision of the last ring that the core was given. */
  #revision = ''

  constructor(options: MemoryHostsOptions = {}) {
    const { hosts = ['a', 'b', 'c'] } = options
    this.#first = hosts[0]!
    this.network = new MemoryNetwork({
      schedule: (delayMs, work) => {
        this.clock.after(delayMs, work)
        this.#wake()
      },
      now: () => this.clock.now(),
      random: () => 0.5,
      codec: codecRegistry(wireCodecs)
    })
    this.#bus = this.network.bus(threadAddressOf(this.#first, 'test'))
    this.#bus.listen({ deliver() {}, delivered: () => this.#bus.flush(), unreachable() {} })
    for (const name of hosts) this.#start(name, options)
    this.runUntil('the hosts have formed a ring', () => hosts.every(name => isFormed(this.newsOf(name)?.view, hosts.length)))
    const random = new SeededRandom(1)
    this.core = new StoreCore({ bus: this.doorBus('api'), clock: systemClock, random: () => random.next(), view: this.view })
    this.admin = new Admin({ core: this.core, host: this.#first, timeoutMs: 30_000 })
  }

  get view(): RingView {
    return this.newsOf(this.#first)!.view
  }

  get table(): RingNews['table'] {
    return this.newsOf(this.#first)!.table
  }

  get users(): UserTable {
    return this.hosts.get(this.#first)!.system.users!.inUse()
  }

  /** The ring and the buckets that a host's coordinator uses. */
  newsOf(host: string): RingNews | undefined {
    return this.hosts.get(host)!.data.shared.ring.news
  }

  /** Connects a thread of the first host that runs a door. */
  doorBus(thread: string): Bus {
    return new FilteredBus(this.network.bus(threadAddressOf(this.#first, thread)), ({ to, message, budgetMs }) => {
      const host = hostOf(to.address)
      if (requestKinds.includes(message.kind)) {
        this.requests.push(message as StoreRequest)
        const outcome = this.onRequest?.(host, message as StoreRequest)
        if (typeof outcome === 'object') this.send(message.replyTo!, outcome)
        if (outcome !== undefined) return undefined
      }
      if (isAnsweredSoon(message) && this.#clocks.has(host))
        this.#awaited.set(nameOf(message.replyTo!), this.clock.now() + budgetMs)
      return message
    })
  }

  /** Sends a message past the hooks. */
  send(to: Ref, message: Message, budgetMs = 0): void {
    const lane = undeliveredReasonOf(message) === undefined ? 'data' : 'control'
    this.#bus.send({ to, lane, budgetMs, traceparent: undefined, message })
    this.#bus.flush()
  }

  async put(bucket: string, key: string): Promise<void> {
    const rest = { contentType: '', context: undefined, mode: 'put', ifMatch: '', ttlSeconds: 0 } as const
    await this.core.put({ key: keyOfText(bucket, key), value: Buffer.from('1'), ...rest }, {}, 10_000)
  }

  /** Sets properties of a bucket, and waits until all hosts apply them. */
  async setBucket(bucket: string, properties: Partial<BucketProperties>): Promise<void> {
    await this.admin.buckets.set(bucket, properties)
    this.runUntil('all hosts apply the properties', () =>
      [...this.hosts.keys()].every(host => {
        const entry = this.newsOf(host)!.table[bucket]
        return entry !== undefined && entry.version === this.table[bucket]?.version && entry.resize === undefined
      })
    )
  }

  /** Changes the messages of one kind that hosts send; undefined loses one. It replaces `onSend`. */
  change<M extends Message>(kind: M['kind'], changed: (message: M, host: string) => Message | undefined): void {
    this.onSend = (host, { message }) => (message.kind === kind ? changed(message as M, host) : message)
  }

  /** Gives each host the inspector of a real one, with those reports of a process that the test asks for. */
  inspect(reportsOf: (host: string) => Partial<HostInspection>): void {
    for (const [name, host] of this.hosts) host.startThread('main', reportsOf(name), mainTree)
  }

  partitionOf(key: Key): number {
    return partitionOf(positionOf(userKeyOf(key)), this.view.partitions)
  }

  /** Writes to a host's disk behind the back of its actors. @param record undefined removes the key without a trace */
  plant(host: string, key: Key, record: Uint8Array | undefined): void {
    this.hosts.get(host)!.disk.write([{ partition: this.partitionOf(key), key, record }])
  }

  /** The keys on a host's disk, with those of tombstones and hints. */
  keysAt(host: string): Key[] {
    const { disk } = this.hosts.get(host)!
    return this.view.owners
      .flatMap((_, partition) => [...(disk.pairs(partition)?.keys() ?? [])])
      .filter(key => userKeyOf(key) > systemKeysEnd)
  }

  /** Removes all keys without a trace. */
  empty(hosts: Iterable<string> = this.hosts.keys()): void {
    for (const host of hosts) for (const key of this.keysAt(host)) this.plant(host, key, undefined)
  }

  kill(host: string): void {
    for (const thread of ['data-0', 'system', 'main']) this.network.detach(threadAddressOf(host, thread))
    this.#clocks.get(host)?.end()
    this.#clocks.delete(host)
  }

  runUntil(what: string, isDone: () => boolean): void {
    for (const endMs = this.clock.now() + waitMsMax; !isDone(); this.clock.advance(stepMs))
      assert.ok(this.clock.now() < endMs, `after ${waitMsMax} ms, it is not true that ${what}`)
  }

  async close(): Promise<void> {
    await this.core.close()
    this.#awaited.clear()
    for (const host of this.hosts.keys()) this.kill(host)
    this.checkCrashes()
  }

  /** @throws {AssertionError} an actor has crashed */
  checkCrashes(): void {
    const threads = [...this.hosts.values()].flatMap(host => host.threads)
    assert.deepEqual(
      threads.flatMap(thread => thread.crashes()),
      []
    )
  }

  #start(name: string, options: MemoryHostsOptions): void {
    const { partitions = 16, pairBytesMax = limits.pairBytesDefault, members = {}, isRepairing = false } = options
    const member = { uid: this.hosts.size + 1, dc: 'dc1', ...members[name] }
    // Doors compare times of expiry with the machine's clock.
    const clock = Object.assign(this.clock.host(name), { wallMs: () => systemClock.wallMs() })
    const publisher: Behaviour<undefined, Accepted> = {
      kind: 'event-publisher',
      start: () => undefined,
      receive: (_, accepted) => this.onAccepted?.(accepted)
    }
    const filter = (envelope: Envelope): Message | undefined => {
      this.#awaited.delete(nameOf(envelope.to))
      return this.onSend === undefined ? envelope.message : this.onSend(name, envelope)
    }
    const host = startMemoryHost({
      member: { ...member, name },
      joins: name !== this.#first,
      foundsDatacenter: [...this.hosts.values()].every(({ system }) => system.self.dc !== member.dc),
      partitions,
      pairBytesMax,
      clock,
      random: new SeededRandom(member.uid),
      busOf: thread => new FilteredBus(this.network.bus(thread), filter),
      systemTree: systemTree(isRepairing ? undefined : {}, [userKeeperSpec]),
      dataTree: dataTree(undefined, { type: 'actor', name: 'publisher', behaviour: publisher, mailboxMax: 65_536 })
    })
    this.hosts.set(name, host)
    this.#clocks.set(name, clock)
  }

  #wake(): void {
    if (this.#isTurnDue) return
    this.#isTurnDue = true
    setImmediate(() => {
      this.clock.advance(0)
      for (const [name, endMs] of this.#awaited) if (endMs <= this.clock.now()) this.#awaited.delete(name)
      if (this.#awaited.size > 0) this.clock.advance(stepMs)
      this.#isTurnDue = false
      if (this.#awaited.size > 0) this.#wake()
      if (this.view.revision !== this.#revision) this.core.setView(this.view)
      this.#revision = this.view.revision
    })
  }
}

/** A check of a host has no answer, and a feed may wait for ever. */
function isAnsweredSoon({ kind, replyTo, waitMs = 0 }: Message & { readonly waitMs?: number }): boolean {
  return replyTo !== undefined && kind !== 'host-check' && waitMs === 0
}

function nameOf({ address, correlation }: Ref): string {
  return `${address} ${correlation}`
}

function isFormed(view: RingView | undefined, count: number): boolean {
  if (view === undefined || view.moving !== 0 || view.isUnconfirmed === true) return false
  return hostsOfAll(view).filter(({ state, standing }) => state === 'up' && standing === 'up').length === count
}

class FilteredBus extends WrappedBus {
  readonly #filter: (envelope: Envelope) => Message | undefined

  constructor(bus: Bus, filter: (envelope: Envelope) => Message | undefined) {
    super(bus)
    this.#filter = filter
  }

  override send(envelope: Envelope): boolean {
    const message = this.#filter(envelope)
    return message === undefined || super.send({ ...envelope, message })
  }
}
