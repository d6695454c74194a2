import { setImmediate as promisesContinued } from 'node:timers/promises'
import type { Got, QuorumOptions } from '../../actors/coordinator/coordinator-protocol.ts'
import { ringKeeperOf, type RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { clientDefaults } from '../../api/client/client-options.ts'
import { readingOf } from '../../api/client/values/found.ts'
import { Store } from '../../api/client/store.ts'
import { StoreCore } from '../../api/requests/store-core.ts'
import { addressOf, type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'
import { isGone, type Member } from '../../model/membership/membership.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import type { Sibling } from '../../model/versions/siblings.ts'
import { Admin } from '../../ops/admin.ts'
import { adminAnswer } from '../../ops/admin-requests.ts'
import { CutRequests } from '../../ops/backup/cut-requests.ts'
import type { HealthReason } from '../../ops/findings/health-table.ts'
import type { AdminName, AdminReply, AdminRequest } from '../../ops/operations.ts'
import { type Clock, pause } from '../../runtime/time/clock.ts'
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts'
import { NeverRests } from '../simulation.ts'

/** Virtual time between two turns of the operator's promises. */
const stepMs = 2
const requestMs = 2_000
const callMsMax = 600_000

/**
 * A simulated cluster as an operator reaches it: through the product's client and its table of operations.
 *
 * Virtual time passes only while a call waits for the cluster, and stands still while files are read or written. So a seed has one
 * history, provided that the caller does not work on files and wait for the cluster at once.
 */
export class Site {
  readonly cluster: SimulatedCluster
  /** Pass its calls to `during`. */
  readonly store: Store
  /** For backups and restores. Its timers make time pass. */
  readonly clock: Clock
  /** Hosts whose machines are gone for good. */
  readonly lost = new Set<string>()
  /** Spares and hosts of other datacenters. They run, but no act chooses them. */
  readonly bystanders = new Set<string>()
  readonly #core: StoreCore
  /** The rejections of the calls that wait. */
  readonly #waiting = new Set<(error: unknown) => void>()
  #isRunning = false
  /** What ended the simulation. All later calls fail with it too. */
  #failure: Error | undefined

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    const clock = cluster.clock.host('operator')
    const dice = cluster.random.fork('site')
    const random = (): number => dice.next()
    const core = new StoreCore({ bus: cluster.network.bus(threadAddressOf('operator', 'api')), clock, random })
    this.#core = core
    const watch = (): never => {
      throw new Error('simulated hosts publish no events')
    }
    this.store = new Store(
      {
        core,
        clock,
        random,
        watch,
        admin: (name, request) => this.#answer(this.running[0]!, name, request),
        close: () => core.close()
      },
      { ...clientDefaults, pairBytesMax: cluster.pairBytesMax }
    )
    this.clock = {
      now: () => clock.now(),
      wallMs: () => clock.wallMs(),
      defer: queueMicrotask,
      after: (ms, run) => {
        const timer = clock.after(ms, run)
        this.during(pause(clock, ms)).catch(run)
        return timer
      }
    }
  }

  /** Names of the hosts that should serve. */
  get hosts(): string[] {
    return this.cluster.present.map(({ name }) => name).filter(name => !this.lost.has(name) && !this.bystanders.has(name))
  }

  get running(): string[] {
    return this.hosts.filter(name => this.cluster.machine(name).isRunning)
  }

  /** If one host lets newcomers wait, they all do. */
  get doNewcomersWait(): boolean {
    return this.#members.some(({ asksFirst, state }) => asksFirst === true && !isGone(state))
  }

  /** The zones of the hosts and of those that are set up to join, starting with the one that has the fewest. */
  get zones(): string[] {
    const coming = this.cluster.machines.filter(({ name, hasCome }) => !hasCome && !this.lost.has(name))
    const zones = [...this.hosts.map(host => this.zoneOf(host)), ...coming.flatMap(({ settings }) => settings?.zone ?? [])]
    const countOf = (zone: string): number => zones.filter(each => each === zone).length
    return [...new Set(zones)].sort().sort((a, b) => countOf(a) - countOf(b))
  }

  /** The zone that the ring has for a host, or else that of its settings. */
  zoneOf(host: string): string {
    const member = this.#members.find(({ name, state }) => name === host && !isGone(state))
    return member?.zone ?? this.cluster.machine(host).settings!.zone!
  }

  get #members(): readonly Member[] {
    return this.running.map(host => this.cluster.machine(host).saved?.members).find(members => members !== undefined)!
  }

  /** Why the cluster is not healthy, according to a host. All hosts have to watch their disks. @throws {StoreError} */
  async healthReasons(host: string): Promise<readonly HealthReason[]> {
    return (await this.admin(host, 'cluster', {})).health.reasons
  }

  /** All keys and records on the hosts' disks. */
  records(hosts: readonly string[] = this.hosts): (readonly [Key, Uint8Array])[] {
    const disks = hosts.map(name => this.cluster.machine(name).disk)
    return disks.flatMap(disk => disk.partitions().flatMap(partition => [...(disk.pairs(partition) ?? [])]))
  }

  wait(ms: number): void {
    if (this.#failure !== undefined) throw this.#failure
    this.cluster.simulation.run(this.clock.now() + ms)
  }

  /** Runs the cluster until `work` has settled. */
  during<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#waiting.add(reject)
      work.finally(() => this.#waiting.delete(reject)).then(resolve, reject)
      if (!this.#isRunning) void this.#run()
    })
  }

  /** What a host knows of the cluster. The client uses that ring from now on. @throws {StoreError} */
  async describe(host: string): Promise<RingKeeperReply> {
    const keeper = ringKeeperOf(threadAddressOf(host, 'system'))
    const reply = await this.during(this.#core.ask<RingKeeperReply>(keeper, { kind: 'describe-cluster' }, requestMs))
    this.#core.setView(reply.view)
    return reply
  }

  /** @throws {StoreError} */
  admin<Name extends AdminName>(host: string, name: Name, request: AdminRequest<Name>): Promise<AdminReply<Name>> {
    return this.#answer(host, name, request) as Promise<AdminReply<Name>>
  }

  cutRequests(host: string): CutRequests {
    return new CutRequests({ admin: (name, request) => this.#answer(host, name, request) })
  }

  /** The versions that a client of this host sees. @throws {StoreError} */
  async read(host: string, key: Key, options: QuorumOptions): Promise<readonly Sibling[]> {
    const get = { kind: 'get', key, options, hops: 0 }
    return readingOf(await this.during(this.#core.ask<Got>(coordinatorOf(host), get, requestMs)), this.clock.wallMs()).versions
  }

  /** Replaces a key's value, or adds to its set, at this host. The client would choose an owner by itself. @throws {StoreError} */
  async writeAt(host: string, key: Key, value: string, isSet: boolean): Promise<void> {
    const form = isSet ? { mode: 'put', contentType: mutationType } : { mode: 'set', contentType: 'application/json' }
    const bytes = Buffer.from(JSON.stringify(isSet ? { add: [value] } : value))
    const put = { kind: 'put', key, value: bytes, ...form, ifMatch: '', ttlSeconds: 0, options: { sloppy: false }, hops: 0 }
    await this.during(this.#core.ask(coordinatorOf(host), put, requestMs))
  }

  async #answer(host: string, name: string, request: unknown): Promise<unknown> {
    await this.describe(host)
    const admin = new Admin({ core: this.#core, host })
    return JSON.parse(await this.during(adminAnswer(admin, name, Buffer.from(JSON.stringify(request)))))
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    try {
      await promisesContinued()
      for (let steps = 0; this.#waiting.size > 0; steps++) {
        if (steps * stepMs > callMsMax) throw new NeverRests(`the operator has waited for answers for ${callMsMax / 1000} s`)
        this.wait(stepMs)
        await promisesContinued()
      }
    } catch (error) {
      this.#failure = error as Error
      for (const reject of this.#waiting) reject(error)
      this.#waiting.clear()
    }
    this.#isRunning = false
  }
}

function coordinatorOf(host: string): Ref<never> {
  return refTo(addressOf(threadAddressOf(host, 'data-0'), 'coordinator'))
}
