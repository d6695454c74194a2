import { createRequire } from 'node:module'
import type { ChangesPulled, PullChanges } from '../../actors/feed/feed-protocol.ts'
import { type RequestLimits, requestLimitNames, requestLimitsOf } from '../../api/client/client-options.ts'
import { errorOf } from '../../api/requests/errors.ts'
import type { Lock, LockOptions } from '../../api/client/locks/lock.ts'
import { bad, checkNames, wholeNumber } from '../../api/client/operation-options.ts'
import { Store, type StorePorts, type StoreSettings } from '../../api/client/store.ts'
import { StoreCore } from '../../api/requests/store-core.ts'
import type { Bus, Message, Ref } from '../../bus/bus.ts'
import { closedDetail, fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { localPorts } from '../../ops/local-store.ts'
import { pause } from '../../runtime/time/clock.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import type * as TestHost from '../test-host.ts'
import { type Demand, TestClock } from './test-clock.ts'
import { checkMilliseconds } from '../../api/client/duration-warnings.ts'

/*
 * What applications import from 'carillon/testing'.
 */

export interface TestStoreOptions extends RequestLimits {
  /** Limit on the bytes of key and value together; set it if your cluster has a different limit. Default 10,240. */
  readonly pairBytesMax?: number | undefined
}

// The host comes from a bundle, since its hundreds of modules take long to load one by one.
const { startTestHost } = createRequire(import.meta.url)('../bundles/test-host.cjs') as typeof TestHost

const host = 'test'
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
    core.hasQueued = () => this.figures().queued > 0
  }

  /**
   * Moves the store's clock forward, in addition to the real time that passes. Values expire, jobs become due, and the store's
   * timers fire. `Date` and the program's own timers are not affected.
   * @throws {BadRequest} `ms` is not a number from 0 to a hundred years
   */
  async advance(ms: number): Promise<void> {
    if (typeof ms !== 'number' || !(ms >= 0 && ms <= advanceMsMax)) throw bad('ms', ms, `0 to ${advanceMsMax} milliseconds`)
    checkMilliseconds(ms, 'the argument of advance')
    await this.#core.advance(ms)
  }

  override lock(name: string, options?: LockOptions): Promise<Lock> {
    return this.#core.awaited(super.lock(name, options))
  }
}

/**
 * An empty store in memory: the actors of one host, on the caller's thread. It shares nothing with other stores, and keeps the
 * process alive only while a call waits for it. If the program drops it, it is freed.
 * @throws {BadRequest} an option is not valid
 */
export async function testStore(options: TestStoreOptions = {}): Promise<TestStore> {
  checkNames(options, ['pairBytesMax', ...requestLimitNames])
  const requestLimits = requestLimitsOf(options)
  const pairBytesMax = wholeNumber('pairBytesMax', options.pairBytesMax ?? limits.pairBytesDefault, 1, limits.pairBytesCeiling)
  const time: TestClock = new TestClock(() => core.demand)
  const clock = time.host
  const core = new TestCore(startTestHost(host, clock, pairBytesMax), time, requestLimits.requestsMax)
  const local = localPorts({ core, clock, host })
  await core.awaited(core.ready())
  const ports: StorePorts = {
    ...local,
    clock: time.program,
    // An advance must not use up the time of a listing, and a close must not leave it waiting.
    pageClock: systemClock,
    pause: ms => core.pause(ms),
    keepAlive: work => core.awaited(work),
    admin: (name, request, timeoutMs) => core.administered(local.admin(name, request, timeoutMs)),
    localPages: (request, timeoutMs) => core.administered(local.localPages!(request, timeoutMs)),
    close: () => local.close().finally(() => time.close())
  }
  return new TestStore(ports, { ...requestLimits, pairBytesMax }, core)
}

/** A core that knows whether the program waits for the store. */
class TestCore extends StoreCore {
  /** Whether calls wait for earlier ones on their keys. */
  hasQueued = (): boolean => false
  readonly #time: TestClock
  readonly #adminRequests = new Set<Promise<unknown>>()
  #advancing: Promise<void> = Promise.resolve()
  #calls = 0
  #pulls = 0
  #requestsSeen = 0
  #feedAliveUntilMs = 0

  constructor(bus: Bus, time: TestClock, requestsMax: number) {
    super({ bus, clock: time.host, random: Math.random, preferredHost: host, waitsForRoom: true, requestsMax })
    this.#time = time
  }

  /** A feed always waits, so it only keeps the process alive while a change is likely to come. */
  get demand(): Demand {
    const { waiting, requests } = this.figures()
    if (requests !== this.#requestsSeen) this.#keepFeedsAlive(feedAliveMsAfterRequest)
    this.#requestsSeen = requests
    if (this.#calls > 0 || this.hasQueued() || waiting > this.#pulls) return 'awaited'
    if (this.#pulls === 0) return 'none'
    return this.#time.host.now() < this.#feedAliveUntilMs ? 'awaited' : 'followed'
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

  /** Unlike the host's timers, the program's also fire after a close. */
  override pause(ms: number): Promise<void> {
    return this.awaited(pause(this.#time.program, ms))
  }

  /** An admin request may wait in real time, for a module to load. An advance must not take it past its deadline. */
  administered<T>(request: Promise<T>): Promise<T> {
    this.#adminRequests.add(request)
    return this.awaited(request).finally(() => this.#adminRequests.delete(request))
  }

  /** Advances run one after another. */
  advance(ms: number): Promise<void> {
    const advanced = this.#advancing.then(async () => {
      if (this.isClosed) throw errorOf(fault('unavailable', closedDetail))
      await this.#time.advance(ms, this.#adminRequests)
      this.#keepFeedsAlive(feedAliveMs)
    })
    this.#advancing = advanced.catch(() => {})
    return this.awaited(advanced)
  }

  override ask<R extends Message = Message>(to: Ref<never>, message: { readonly kind: string }, timeoutMs: number): Promise<R> {
    const asked = super.ask<R>(to, message, timeoutMs)
    const { since, share, ends } = message as Partial<PullChanges>
    const isAnsweredAtOnce = ends === true || (share?.leavesAfter ?? share?.report?.keeps) !== undefined
    if (message.kind !== 'pull-changes' || isAnsweredAtOnce) return asked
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
