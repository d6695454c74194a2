import type { Got, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import type { ChangesPulled } from '../../actors/feed/feed-protocol.ts'
import { ringKeeperOf, type RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { clientDefaults } from '../../api/client/client-options.ts'
import { errorOf } from '../../api/requests/errors.ts'
import { RingSource } from '../../api/client/connection/ring-source.ts'
import { Store } from '../../api/client/store.ts'
import { StoreCore, type StoreCoreOptions } from '../../api/requests/store-core.ts'
import { type Envelope, type Message, type Ref, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import { fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { Admin } from '../../ops/admin.ts'
import { adminAnswer } from '../../ops/admin-requests.ts'
import type { Random } from '../../runtime/random.ts'
import { type Clock, pause } from '../../runtime/time/clock.ts'
import type { HostClock } from '../../runtime/time/virtual-clock.ts'
import { pick } from '../operator/act.ts'
import type { ProgramWorld } from './program-world.ts'

const ringTimeoutMs = 1_000

/** The product's core. It tells the world when a message arrives, and notes the requests of feeds. */
class WatchedCore extends StoreCore {
  /** The host that got the last request of a feed. */
  feedHost = ''
  /** When the last request of a feed was sent that a host has answered. */
  feedAnsweredMs = Number.NEGATIVE_INFINITY
  /** The same, without renewals that were answered with `isHeld: false`. A member's lease counts from then. */
  feedHeldMs = Number.NEGATIVE_INFINITY
  /** Called with the answer to each get. */
  onGot: ((key: Key, got: Got) => void) | undefined
  /** Called when a put is acknowledged. The client learns of that only once this has resolved. */
  onWritten: ((key: Key) => Promise<void>) | undefined
  readonly #reached: () => void

  constructor(options: StoreCoreOptions, reached: () => void) {
    super(options)
    this.#reached = reached
  }

  override get(...call: Parameters<StoreCore['get']>): Promise<Got> {
    const { onGot } = this
    const answer = super.get(...call)
    return onGot === undefined ? answer : answer.then(got => (onGot(call[0], got), got))
  }

  override put(...call: Parameters<StoreCore['put']>): Promise<Written> {
    const { onWritten } = this
    const answer = super.put(...call)
    return onWritten === undefined ? answer : answer.then(() => onWritten(call[0].key)).then(() => answer)
  }

  override async ask<R extends Message>(to: Ref<never>, message: { readonly kind: string }, timeoutMs: number): Promise<R> {
    if (message.kind !== 'pull-changes') return super.ask(to, message, timeoutMs)
    const sentMs = this.now()
    this.feedHost = to.address.slice(0, to.address.indexOf('.'))
    const reply = await super.ask<R>(to, message, timeoutMs)
    this.feedAnsweredMs = Math.max(this.feedAnsweredMs, sentMs)
    if ((reply as Partial<ChangesPulled>).isHeld !== false) this.feedHeldMs = Math.max(this.feedHeldMs, sentMs)
    return reply
  }

  override deliver(envelope: Envelope): void {
    this.#reached()
    super.deliver(envelope)
  }

  override unreachable(thread: ThreadAddress, flush?: number): void {
    this.#reached()
    super.unreachable(thread, flush)
  }
}

/** A program with the product's client, on virtual time and the memory network. */
export class ClientProcess {
  readonly name: string
  /** The datacenter whose hosts it asks; undefined: any. */
  readonly dc: string | undefined
  readonly store: Store
  readonly core: WatchedCore
  readonly clock: Clock
  readonly dice: Random
  readonly startedMs: number
  isAlive = true
  /** Whether it ended without closing its store. */
  hasDied = false
  readonly #world: ProgramWorld
  readonly #ownClock: HostClock

  /** @param name its letters and digits are unique in the run @param skewMs how far its wall clock is ahead */
  constructor(world: ProgramWorld, name: string, skewMs = 0, dc?: string) {
    const { cluster } = world
    this.name = name
    this.dc = dc
    this.#world = world
    this.startedMs = world.nowMs
    this.#ownClock = cluster.clock.host(name, skewMs)
    const clock = (this.clock = world.clockOf(this.#ownClock))
    this.dice = cluster.random.fork(`program/${name}`)
    const random = (): number => this.dice.next()
    const ring = new RingSource(
      clock,
      async () => this.ringOf(this.#anyHost()),
      view => this.core.setView(view)
    )
    const onStale = (): void => void ring.refresh().catch(() => {})
    const bus = cluster.network.bus(threadAddressOf(name, 'api'))
    const core = (this.core = new WatchedCore({ bus, clock, random, onStale }, world.reachedProgram))
    const watch = (): never => {
      throw new Error('simulated hosts publish no events')
    }
    const close = (): Promise<void> => {
      ring.close()
      return core.close()
    }
    const admin = (operation: string, request: unknown): Promise<unknown> => this.#answer(operation, request)
    const unique = name.replaceAll(/[^a-z0-9]/g, '').padStart(20, '0')
    this.store = new Store({ unique, core, clock, random, watch, admin, close }, clientDefaults)
    onStale()
  }

  /** Never resolves if the process dies first. */
  pause(ms: number): Promise<void> {
    return pause(this.clock, ms)
  }

  get isFrozen(): boolean {
    return this.#ownClock.paused
  }

  /** Like SIGSTOP: timers and messages wait until `meanwhile` has ended. Never resolves if the process dies first. */
  async freeze(meanwhile: () => Promise<unknown>): Promise<void> {
    const { network } = this.#world.cluster
    if (!this.isFrozen) {
      this.#world.say(`${this.name} is paused`)
      this.#ownClock.pause()
      network.pause(this.name)
      await meanwhile()
      this.#world.say(`${this.name} continues`)
      this.#ownClock.resume()
      network.resume(this.name)
    }
    await this.pause(0)
  }

  /** Like SIGKILL: no timer fires and no message arrives, so none of its promises ever continues. */
  kill(): void {
    this.isAlive = false
    this.hasDied = !this.core.isClosed
    this.#ownClock.end()
    this.#world.cluster.network.detach(threadAddressOf(this.name, 'api'))
  }

  /** @throws {StoreError} */
  async ringOf(host: string): Promise<RingView> {
    const keeper = ringKeeperOf(threadAddressOf(host, 'system'))
    return (await this.core.ask<RingKeeperReply>(keeper, { kind: 'describe-cluster' }, ringTimeoutMs)).view
  }

  #anyHost(): string {
    const { running, cluster } = this.#world
    const members = running.filter(name => {
      const { saved, dc } = cluster.machine(name)
      return saved !== undefined && dc === (this.dc ?? dc)
    })
    if (members.length === 0) throw errorOf(fault('unavailable', 'no host is running: try again in a moment'))
    return pick(members, this.dice)
  }

  /** The process stands in for a host's door, which always knows the ring of its host. */
  async #answer(operation: string, request: unknown): Promise<unknown> {
    const host = this.#anyHost()
    this.core.setView(await this.ringOf(host))
    return JSON.parse(await adminAnswer(new Admin({ core: this.core, host }), operation, Buffer.from(JSON.stringify(request))))
  }
}
