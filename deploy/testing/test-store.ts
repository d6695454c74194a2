import type { ChangesPulled, PullChanges } from '../../actors/feed/feed-protocol.ts'
import type { HostMessage, HostReply } from '../../actors/membership/host-protocol.ts'
import type { SystemResources } from '../../actors/ring/system-resources.ts'
import { dataTree, systemTree, userKeeperSpec, workBehaviours } from '../../actors/tree.ts'
import { storeResources } from '../../actors/vnode/store-resources.ts'
import { wireCodecs } from '../../actors/wire.ts'
import { clientDefaults } from '../../api/client/client-options.ts'
import { errorOf } from '../../api/client/errors.ts'
import { eventRelaySpec } from '../../api/client/local-watches.ts'
import { bad, checkNames, wholeNumber } from '../../api/client/operation-options.ts'
import { Store, type StorePorts, type StoreSettings } from '../../api/client/store.ts'
import { StoreCore } from '../../api/client/store-core.ts'
import { type Message, type Ref, threadAddressOf } from '../../bus/bus.ts'
import { codecRegistry } from '../../bus/codec.ts'
import { MemoryNetwork } from '../../bus/memory-bus.ts'
import type { UserTable } from '../../model/access/user-table.ts'
import { bucketDefaults } from '../../model/bucket-properties.ts'
import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { versionWithRange } from '../../model/wire-version.ts'
import { localPorts } from '../../ops/local-store.ts'
import type { Behaviour, SupervisorSpec } from '../../runtime/actor.ts'
import { ActorSystem } from '../../runtime/actor-system.ts'
import { type Clock, pause } from '../../runtime/clock.ts'
import { silentLog } from '../../runtime/log.ts'
import { MetricRegistry } from '../../runtime/metrics.ts'
import { systemRandom } from '../../runtime/random.ts'
import { memoryMembership, memorySettings } from '../../simulation/memory-host.ts'
import { CountingDotClock } from '../../storage/dot-clock.ts'
import { HostIdentity } from '../../storage/host-identity.ts'
import { MemoryStore } from '../../storage/memory-store.ts'
import { VirtualDisk } from '../../storage/virtual-disk.ts'
import { version } from '../version.ts'
import { TestClock } from './test-clock.ts'

/*
 * What applications import from 'carillon/testing'.
 */

export interface TestStoreOptions {
  /** Limit on the bytes of key and value together; set it if your cluster has a different limit. Default 10,240. */
  readonly pairBytesMax?: number | undefined
}

const host = 'test'
const partitions = 8
/** A hundred years. */
const advanceMsMax = 100 * 365 * 86_400_000
/** How long a feed that waits keeps the process alive: after its start, a change or an advance; and after any other request. */
const feedAliveMs = 3_000
const feedAliveMsAfterRequest = 100

/** A `Store` in memory, with a clock that a test can move. Created by `testStore`. */
export class TestStore extends Store {
  readonly #core: TestCore

  /** @internal */
  constructor(ports: StorePorts, settings: StoreSettings, core: TestCore) {
    super(ports, settings)
    this.#core = core
  }

  /**
   * Moves the store's clock forward, in addition to the real time that passes. Values expire and the store's timers fire. `Date`
   * and the program's own timers are not affected.
   * @throws {BadRequest} `ms` is not a number from 0 to a hundred years
   */
  async advance(ms: number): Promise<void> {
    if (typeof ms !== 'number' || !(ms >= 0 && ms <= advanceMsMax)) throw bad('ms', ms, `0 to ${advanceMsMax} milliseconds`)
    await this.#core.advance(ms)
  }
}

/**
 * An empty store in memory: the actors of one host, on the caller's thread. It shares nothing with other stores, and keeps the
 * process alive only while a call waits for it.
 * @throws {BadRequest} an option is not valid
 */
export async function testStore(options: TestStoreOptions = {}): Promise<TestStore> {
  checkNames(options, ['pairBytesMax'])
  const pairBytesMax = wholeNumber('pairBytesMax', options.pairBytesMax ?? limits.pairBytesDefault, 1, limits.pairBytesCeiling)
  const time: TestClock = new TestClock(() => core.isAwaited)
  const clock = time.host
  const network = new MemoryNetwork({
    schedule: (delayMs, run) => void clock.after(delayMs, run),
    now: () => clock.now(),
    random: Math.random,
    codec: codecRegistry(wireCodecs)
  })
  const core = new TestCore(network, time)
  startHost(network, clock, pairBytesMax)
  const local = localPorts({ core, clock, host })
  await core.awaited(core.ready())
  const ports: StorePorts = {
    ...local,
    clock: time.program,
    pause: ms => core.awaited(pause(time.program, ms)),
    admin: (name, request, timeoutMs) => core.administered(local.admin(name, request, timeoutMs)),
    close: () => local.close().finally(() => time.close())
  }
  return new TestStore(ports, { ...clientDefaults, pairBytesMax }, core)
}

/** A core that knows whether the program waits for the store. */
class TestCore extends StoreCore {
  readonly #time: TestClock
  readonly #adminRequests = new Set<Promise<unknown>>()
  #advancing: Promise<void> = Promise.resolve()
  #calls = 0
  #pulls = 0
  #requestsSeen = 0
  #feedAliveUntilMs = 0

  constructor(network: MemoryNetwork, time: TestClock) {
    super({ bus: network.bus(threadAddressOf(host, 'api')), clock: time.host, random: Math.random, preferredHost: host })
    this.#time = time
  }

  /** A feed always waits, so it only counts while a change is likely to come. */
  get isAwaited(): boolean {
    const { waiting, requests } = this.figures()
    if (requests !== this.#requestsSeen) this.#keepFeedsAlive(feedAliveMsAfterRequest)
    this.#requestsSeen = requests
    return this.#calls > 0 || waiting > this.#pulls || (waiting > 0 && this.#time.host.now() < this.#feedAliveUntilMs)
  }

  /** Keeps the process alive until the call has ended. */
  awaited<T>(call: Promise<T>): Promise<T> {
    this.#calls++
    this.#time.wake()
    return call.finally(() => {
      this.#calls--
      this.#time.wake()
    })
  }

  /** An admin request may wait in real time, for a module to load. An advance must not take it past its deadline. */
  administered<T>(request: Promise<T>): Promise<T> {
    this.#adminRequests.add(request)
    return this.awaited(request).finally(() => this.#adminRequests.delete(request))
  }

  /** Advances run one after another. */
  advance(ms: number): Promise<void> {
    this.#advancing = this.#advancing.then(async () => {
      if (this.isClosed) throw errorOf(fault('unavailable', 'the client is closed'))
      await this.#time.advance(ms, this.#adminRequests)
      this.#keepFeedsAlive(feedAliveMs)
    })
    return this.awaited(this.#advancing)
  }

  override ask<R extends Message = Message>(to: Ref<never>, message: { readonly kind: string }, timeoutMs: number): Promise<R> {
    const asked = super.ask<R>(to, message, timeoutMs)
    if (message.kind !== 'pull-changes') return asked
    const { since } = message as Partial<PullChanges>
    this.#pulls++
    return asked
      .then(reply => {
        if (since === '' || (reply as Partial<ChangesPulled>).changes?.length !== 0) this.#keepFeedsAlive(feedAliveMs)
        return reply
      })
      .finally(() => this.#pulls--)
  }

  #keepFeedsAlive(ms: number): void {
    this.#feedAliveUntilMs = Math.max(this.#feedAliveUntilMs, this.#time.host.now() + ms)
  }
}

function startHost(network: MemoryNetwork, clock: Clock, pairBytesMax: number): void {
  const random = systemRandom()
  const threads: ActorSystem[] = []
  const start = (thread: string, resources: unknown, tree: SupervisorSpec): void => {
    const bus = network.bus(threadAddressOf(host, thread))
    const system = new ActorSystem({ host, thread, clock, random, bus, resources, log: silentLog, metrics: new MetricRegistry() })
    system.start(tree)
    threads.push(system)
  }
  const identity = new HostIdentity(undefined, () => {}, {
    cluster: clientDefaults.cluster,
    name: host,
    randomUint32: () => Math.floor(Math.random() * 2 ** 32),
    wallMs: () => clock.wallMs()
  })
  let users: UserTable = {}
  const resources: SystemResources = {
    ...memoryMembership({ name: host, uid: identity.uid, dc: 'dc1', threads: 1, version: versionWithRange(version) }, partitions),
    clusterName: clientDefaults.cluster,
    joins: false,
    foundsDatacenter: true,
    defaults: bucketDefaults,
    clusterFile: { load: () => undefined, save() {} },
    users: { load: () => users, save: () => undefined, use: table => (users = table), inUse: () => users }
  }
  start('system', resources, systemTree(workBehaviours, [userKeeperSpec]))
  const schedule = (delayMs: number, work: () => void): void => void clock.after(delayMs, work)
  const store = new MemoryStore({ disk: new VirtualDisk(), schedule, commitMs: 0, flushMs: 0 })
  const dots = new CountingDotClock(identity.takeEpoch(0))
  start(
    'data-0',
    storeResources(store, dots, memorySettings(bucketDefaults, pairBytesMax, true)),
    dataTree(undefined, eventRelaySpec)
  )
  const children = [{ type: 'actor', name: 'host', behaviour: inspector }] as const
  start('main', threads, { type: 'supervisor', name: 'main', strategy: 'one-for-one', intensity: 5, periodMs: 30_000, children })
}

/** Answers requests about the whole host, and refuses those that need a process or a machine. */
const inspector: Behaviour<undefined, HostMessage, undefined, readonly ActorSystem[]> = {
  kind: 'host-inspector',
  start: () => undefined,
  receive(_, message, context) {
    if (!('replyTo' in message)) return
    const reply = (answer: HostReply): void => context.send(message.replyTo as Ref<HostReply>, answer)
    const children = context.resources.map(thread => thread.describe())
    if (message.kind === 'describe-host') {
      const tree = { ...children.at(-1)!, name: host, kind: 'host', children }
      reply({ kind: 'host-description', host, tree, readiness: { ready: true, serves: true, missing: [] } })
    } else if (message.kind === 'collect-metrics') {
      const metrics = context.resources.map(thread => (thread.metrics as MetricRegistry).snapshot())
      void import('../../runtime/prometheus.ts')
        .then(({ prometheusText }) => prometheusText(metrics))
        .then(text => reply({ kind: 'host-metrics', host, text }))
    } else {
      const why = 'a test store has no process or machine of its own to ask: use openStore or startHost for this request'
      reply({ kind: 'refused', fault: fault('bad_request', why), epoch: '' })
    }
  }
}
