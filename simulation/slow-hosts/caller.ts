import { errorOf, StoreError } from '../../api/requests/errors.ts'
import { type ClaimReply, type ClaimRequest, LockClaim } from '../../api/client/locks/lock-claim.ts'
import type { Fault } from '../../model/fault.ts'
import { keyOfText, lockBucket } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { ClientProcess } from '../programs/client-process.ts'
import type { ProgramWorld } from '../programs/program-world.ts'
import type { ProgressWatch } from './progress-watch.ts'
import { promised } from './slow-scenario.ts'

export const buckets = Object.freeze({ plain: 'plain', voted: 'voted', jobs: 'orders', followed: 'followed', large: 'large' })

/** It decides the consistent buckets, and has the worker and the group. */
export const homeDc = 'dc1'

type Calls = Record<string, (key: string) => Promise<unknown>>

const pauseMsMax = 2_500
const heldLocks = 6
const lockTtlSeconds = 10
const largeBytes = 8_000

/** A program that makes each kind of call again and again. No two calls compete, so each has to succeed. */
export class Caller extends ClientProcess {
  /** The keys whose writes were acknowledged, by bucket. Each has its name as its value. */
  readonly written = { plain: [] as string[], voted: [] as string[] }
  readonly #world: ProgramWorld
  readonly #watch: ProgressWatch
  #keys = 0
  #isEnding = false

  constructor(world: ProgramWorld, watch: ProgressWatch, dc: string) {
    super(world, `caller-${dc}`, 0, dc)
    this.#world = world
    this.#watch = watch
  }

  /** Resolves when the last call after `end` is over. */
  async keepCalling(): Promise<void> {
    const calls = Object.entries(this.#plainCalls())
    if (this.dc === homeDc) {
      calls.push(...Object.entries(this.#votedCalls()))
      for (let count = 0; count < heldLocks; count++) calls.push(['lock', key => this.#hold(key)])
    }
    const repeat = async (kind: string, call: (key: string) => Promise<unknown>): Promise<void> => {
      for (; !this.#isEnding; await this.pause(this.dice.next() * pauseMsMax))
        await this.#watch.call(`${kind} in ${this.dc}`, () => call(this.#newKey()))
    }
    await Promise.all(calls.map(([kind, call]) => repeat(kind, call)))
  }

  end(): void {
    this.#isEnding = true
  }

  /** Writes random values, which no link can compress, without waiting for the answers. */
  async load(bytesPerSecond: number, forMs: number): Promise<void> {
    const large = this.store.bucket(buckets.large)
    const endMs = this.clock.now() + forMs
    for (; this.clock.now() < endMs; await this.pause((1000 * largeBytes) / bytesPerSecond)) {
      const { buffer } = new Uint32Array(largeBytes / 4).map(() => this.dice.below(2 ** 32))
      this.#world.spawn(this.#watch.call('large put', () => large.putBytes(this.#newKey(), new Uint8Array(buffer))))
    }
  }

  /** Reads what any caller has written. */
  async checkWrites({ written }: Caller): Promise<void> {
    const check = async (bucket: string, key: string): Promise<void> => {
      const found = await this.#world.insist(`a read of ${key}`, () => this.store.bucket(bucket).get(key))
      if (found?.value !== key) this.#world.report(promised.kept, undefined, `${bucket}/${key} is missing in ${this.dc}`)
    }
    await Promise.all(written.plain.map(key => check(buckets.plain, key)))
    if (this.dc === homeDc) await Promise.all(written.voted.map(key => check(buckets.voted, key)))
  }

  #newKey(): string {
    return `${this.dc}-${++this.#keys}`
  }

  #plainCalls(): Calls {
    const { store, written } = this
    const plain = store.bucket(buckets.plain)
    return {
      get: key => plain.get(written.plain.at(-1) ?? key),
      set: key => plain.set(key, key).then(() => written.plain.push(key)),
      update: key => plain.update(key, () => key).then(() => written.plain.push(key)),
      delete: key => plain.put(key, key).then(() => plain.delete(key)),
      listing: async () => {
        for await (const _ of this.dice.next() < 0.5 ? plain.keys({ limit: 3 }) : plain.entries({ limit: 3 }));
      }
    }
  }

  #votedCalls(): Calls {
    const { store, written } = this
    const voted = store.bucket(buckets.voted)
    const orders = store.withJobs(buckets.jobs)
    return {
      'consistent get': key => voted.get(written.voted.at(-1) ?? key),
      'consistent set': key => voted.set(key, key).then(() => written.voted.push(key)),
      lock: async key => (await this.#take(key)).end(),
      'write with a job': async key => {
        await orders.update(key, (_, jobs) => (jobs.set('mail', null), key))
        this.#watch.expect(`the job of ${key}`)
      }
    }
  }

  /** Holds a lock until the end. It has to outlast even the first seconds of a fault. */
  async #hold(name: string): Promise<void> {
    let loss: Fault | undefined
    const claim = await this.#take(name, why => (loss = why))
    await this.#world.until(() => this.#isEnding || loss !== undefined, Number.POSITIVE_INFINITY)
    if (loss !== undefined && this.#watch.hadQuorumSince(this.#world.nowMs - 1000 * lockTtlSeconds))
      this.#watch.fail('held lock', `${name} is lost: ${errorOf(loss).message}`)
    claim.end()
  }

  /** One attempt, like `store.lock`, whose holders have names that no seed decides. */
  #take(name: string, onEnded?: (why: Fault) => void): Promise<LockClaim> {
    const times = { ttlSeconds: lockTtlSeconds, waitMs: 0, timeoutMs: limits.requestTimeoutMsDefault }
    return new Promise((resolve, reject) => {
      const claim: LockClaim = new LockClaim(
        { key: keyOfText(lockBucket, name), holder: Buffer.from(`"${name}"`), ...times },
        {
          clock: this.clock,
          random: () => this.dice.next(),
          ask: (request, timeoutMs, onReply) => this.#world.spawn(this.#ask(request, timeoutMs).then(onReply)),
          onTaken: () => pauseMsMax,
          onHeld: () => resolve(claim),
          onEnded: why => (onEnded?.(why), reject(errorOf(why))),
          onOver() {}
        }
      )
    })
  }

  async #ask(request: ClaimRequest, timeoutMs: number): Promise<ClaimReply> {
    const { core } = this
    try {
      if (request.kind === 'get') return await core.get(request.key, {}, timeoutMs)
      return await (request.kind === 'put' ? core.put(request, {}, timeoutMs) : core.delete(request, {}, timeoutMs))
    } catch (error) {
      if (error instanceof StoreError) return error.fault
      throw error
    }
  }
}
