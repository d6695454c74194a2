import type { Ttl } from '../../api/client/operation-options.ts'
import { errorOf } from '../../api/requests/errors.ts'
import type { Found, NewPair, RequestOptions, Stored } from '../../cli/connection/cluster.ts'
import { StoreCluster } from '../../cli/connection/store-cluster.ts'
import type { SilentHost } from '../../cli/text/silent-host.ts'
import { type TestStore, testStore } from '../../deploy/testing/test-store.ts'
import type { Fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'

type Members = Readonly<Record<string, unknown>>

/** By the name of an admin request: a function that gives its reply. `ask` sends the request, or a changed one, to the host. */
export type Replies = Record<string, (ask: (request?: Members) => Promise<Members>, request: Members) => unknown>

/** Replaces the commands' timeouts, which a busy machine could exceed. */
const timeoutMs = limits.requestTimeoutMsMax

const running = new Set<Promise<TestStore>>()

/** Stops the hosts of all test clusters. Pass it to `t.afterEach`. */
export async function stopHosts(): Promise<void> {
  for (const store of running) await (await store).close()
  running.clear()
}

/** The commands' adapter on a test host, with hooks. The host starts at the first request that reaches it. */
export class TestCluster extends StoreCluster {
  /** The host's store, without the hooks. */
  readonly store: () => Promise<TestStore>
  readonly replies: Replies
  /** Called before each put. If it returns a fault, the put fails with it; if that is indeterminate, only the reply is lost. */
  refuse: (key: string, attempt: number) => Fault | undefined = () => undefined
  /** Called before each get. */
  onRead: () => void = () => {}
  silentHosts: readonly SilentHost[] = []
  readonly bucketsWritten = new Set<string>()
  /** Most gets and puts that were in flight at once. */
  mostInFlight = 0
  reads = 0
  isClosed = false
  #inFlight = 0
  readonly #attempts = new Map<string, number>()

  constructor(replies: Replies = {}) {
    let started: Promise<TestStore> | undefined
    const store = () => {
      if (started === undefined) running.add((started = testStore({ timeoutMs })))
      return started
    }
    super({ silent: [], store, admin: async (name, request) => (await store()).admin(name, request), close: async () => {} })
    this.store = store
    this.replies = { ...replies }
  }

  override get silent(): readonly SilentHost[] {
    return this.silentHosts
  }

  override async get(bucket: string, key: Uint8Array, options: RequestOptions): Promise<Found | undefined> {
    this.onRead()
    this.reads += 1
    return this.#counted(super.get(bucket, key, { ...options, timeoutMs }))
  }

  override async put(bucket: string, key: Uint8Array, pair: NewPair, options: RequestOptions): Promise<Stored> {
    const text = Buffer.from(key).toString()
    const attempt = (this.#attempts.get(`${bucket}/${text}`) ?? 0) + 1
    this.#attempts.set(`${bucket}/${text}`, attempt)
    const refusal = this.refuse(text, attempt)
    if (refusal !== undefined && refusal.outcome !== 'indeterminate') throw errorOf(refusal)
    this.bucketsWritten.add(bucket)
    const stored = await this.#counted(super.put(bucket, key, pair, { ...options, timeoutMs }))
    if (refusal !== undefined) throw errorOf(refusal)
    return stored
  }

  override touch(bucket: string, key: Uint8Array, seconds: number, options: RequestOptions): Promise<boolean> {
    return super.touch(bucket, key, seconds, { ...options, timeoutMs })
  }

  override increment(bucket: string, key: Uint8Array, by: number, ttl: Ttl | undefined, options: RequestOptions) {
    return super.increment(bucket, key, by, ttl, { ...options, timeoutMs })
  }

  override delete(bucket: string, key: Uint8Array, context: string | undefined, options: RequestOptions): Promise<Stored> {
    return super.delete(bucket, key, context, { ...options, timeoutMs })
  }

  override async admin(name: string, request: Members): Promise<unknown> {
    const ask = (sent = request) => super.admin(name, sent, timeoutMs) as Promise<Members>
    return this.replies[name]?.(ask, request) ?? ask()
  }

  /** The host keeps running for the next command. */
  override async close(): Promise<void> {
    this.isClosed = true
  }

  #counted<T>(request: Promise<T>): Promise<T> {
    this.mostInFlight = Math.max(this.mostInFlight, ++this.#inFlight)
    return request.finally(() => this.#inFlight--)
  }
}

/** Replies that show the host `a` as the only owner, and `b` as down. @param about other members of the reply to `cluster` */
export function oneHostDown(about: Members = {}): Replies {
  return {
    async cluster(ask) {
      // Without the host's own verdict, the commands judge by the states. Without addresses, they see an embedded store.
      const { health: _, hosts, ...real } = await ask()
      const host = { ...(hosts as Members[])[0], name: 'a', http: 'http://h', nats: 'nats://h' }
      return { ...real, hosts: [host, { ...host, name: 'b', state: 'down' }], ...about }
    },
    ring: async ask => ({ ...(await ask()), partitions: 8, replicas: 1, owners: Array.from({ length: 8 }, () => ['a']) })
  }
}

/** Replies that show repair and background work on `a`, while `b` does not answer. */
export const busyRepair: Replies = {
  work() {
    const items = [
      { job: 'exchange/c', kind: 'exchange', state: 'running', ready: true, lost: 0, runs: 4 },
      { job: 'handoff/b', kind: 'handoff', subject: 'b', state: 'waiting', ready: false, lost: 2, runs: 1 }
    ]
    return {
      hosts: [
        { host: 'a', reached: true, items },
        { host: 'b', reached: false, items: [] }
      ]
    }
  },
  history: () => ({ background: { work: { backup: 0.25, scrub: 0.002 }, held_back: { requests: 0.5 } } })
}

/** The versions of a key, newest first. */
export async function versionsOf(cluster: TestCluster, key: string | Uint8Array, bucket = 'default') {
  return (await (await cluster.store()).bucket(bucket).getBytes(key))?.siblings ?? []
}

/** The values of a key as text, newest first. */
export async function valuesOf(cluster: TestCluster, key: string, bucket?: string): Promise<string[]> {
  return (await versionsOf(cluster, key, bucket)).map(({ value }) => Buffer.from(value).toString())
}

/** The values of several keys, in one list. */
export async function allValuesOf(cluster: TestCluster, keys: readonly string[], bucket?: string): Promise<string[]> {
  return (await Promise.all(keys.map(key => valuesOf(cluster, key, bucket)))).flat()
}

/** When the newest value of an existing key expires; 0 for never. */
export async function expiresMsOf(cluster: TestCluster, key: string, bucket?: string): Promise<number> {
  return (await versionsOf(cluster, key, bucket))[0]!.expiresMs ?? 0
}

/** The keys of all buckets that a put was sent to, as sorted `bucket/key`. */
export async function keysOf(cluster: TestCluster): Promise<string[]> {
  const keys: string[] = []
  for (const bucket of cluster.bucketsWritten)
    for await (const key of (await cluster.store()).bucket(bucket).keys()) keys.push(`${bucket}/${String(key)}`)
  return keys.toSorted()
}

/** Stores a value without a context, so that existing versions stay as siblings. */
export async function putBlind(
  cluster: TestCluster,
  key: string | Uint8Array,
  value: string | Uint8Array,
  contentType = 'application/json'
): Promise<void> {
  const pair = { value: Buffer.from(value), contentType, context: undefined, create: false, ttl: undefined }
  await cluster.put('default', Buffer.from(key), pair, { timeoutMs })
}
