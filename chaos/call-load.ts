import { randomUUID } from 'node:crypto'
import { setTimeout as wait } from 'node:timers/promises'
import { connect } from '../api/client/client.ts'
import type { Store } from '../api/client/store.ts'
import { until } from '../bench/targets/waiting.ts'
import type { ChaosHost } from './chaos-host.ts'
import { Tally } from './tally.ts'
import { codeOf } from './workload.ts'

const pauseMsMin = 250
/** A pause lasts this many times as long as the call before it. Otherwise the load alone makes calls time out on a small machine. */
const pauseFactor = 3
const answerMsMax = 5_000
/** So many that each host is likely to be the first owner of some. */
const locksPerHost = 8

/** Results by kind of call. */
export type CallTallies = Map<string, Tally>

/** @param key has not been used before, so that no call fails because an earlier one did */
type Call = (key: string) => Promise<unknown>

/** Makes calls of each kind at some hosts, and holds locks there. Each client knows only one host, and has default options. */
export class CallLoad {
  /** Names of the held locks that were lost. */
  readonly lostLocks: string[] = []
  heldLocks = 0
  readonly #stop = new AbortController()
  readonly #stores: Store[] = []
  readonly #loops: Promise<unknown>[] = []
  /** `receiver key` for each write that a feed, a group or a worker has received. */
  readonly #received = new Set<string>()
  #tallies: CallTallies = new Map()

  static async start(hosts: readonly ChaosHost[]): Promise<CallLoad> {
    const load = new CallLoad()
    for (const host of hosts) {
      const store = await connect({ servers: host.nats })
      load.#stores.push(store)
      await store.bucket('votes').configure({ type: 'consistent' })
      await store.bucket('counters').configure({ type: 'counter' })
      await load.#holdLocks(store, host)
      const calls = { ...requestsAt(store, host), ...(await load.#deliveriesAt(store, host)) }
      for (const [kind, call] of Object.entries(calls)) load.#loops.push(load.#repeat(kind, call))
    }
    return load
  }

  /** Begins a phase. @returns the results of the calls that begin in it, which are complete after `stop` */
  phase(): CallTallies {
    this.#tallies = new Map()
    return this.#tallies
  }

  async stop(): Promise<void> {
    this.#stop.abort()
    await Promise.all(this.#loops)
    await Promise.all(this.#stores.map(store => store.close()))
  }

  async #repeat(kind: string, call: Call): Promise<void> {
    while (!this.#stop.signal.aborted) {
      const tally = this.#tallyOf(kind)
      const startMs = performance.now()
      try {
        await call(randomUUID())
        tally.success(startMs)
      } catch (error) {
        tally.failure(codeOf(error), startMs, (error as Error).message)
      }
      await wait(Math.max(pauseMsMin, pauseFactor * (performance.now() - startMs)))
    }
  }

  #tallyOf(kind: string): Tally {
    if (!this.#tallies.has(kind)) this.#tallies.set(kind, new Tally())
    return this.#tallies.get(kind)!
  }

  async #holdLocks(store: Store, host: ChaosHost): Promise<void> {
    for (let number = 0; number < locksPerHost; number++) {
      const name = `held-${host.name}-${number}`
      const { signal } = await store.lock(name)
      this.heldLocks++
      signal.addEventListener('abort', () => {
        if (!this.#stop.signal.aborted) this.lostLocks.push(name)
      })
    }
  }

  /** Writes that succeed only once a worker, a feed or a group has received them. The receivers end with their store. */
  async #deliveriesAt(store: Store, host: ChaosHost): Promise<Record<string, Call>> {
    const watch = (kind: string, receiving: Promise<unknown>): void =>
      void receiving.catch((error: unknown) => {
        if (!this.#stop.signal.aborted) this.#tallyOf(kind).failure(codeOf(error), performance.now(), (error as Error).message)
      })
    const delivery =
      (kind: string, write: Call): Call =>
      async key => {
        await write(key)
        await until(`the ${kind} is delivered`, () => this.#received.delete(`${kind} ${key}`), answerMsMax)
      }
    const follow = async (kind: string, options: { readonly group?: string }): Promise<Call> => {
      const bucket = store.bucket(`${kind}-${host.name}`)
      const feed = bucket.changes(options)
      const receive = async (): Promise<void> => {
        for await (const { key } of feed) this.#received.add(`${kind} ${String(key)}`)
      }
      watch(kind, receive())
      await feed.ready()
      return delivery(kind, key => bucket.set(key, 1))
    }
    const orders = store.withJobs<number, { mail: null }>('orders')
    watch('job', orders.work({ mail: ({ key }) => void this.#received.add(`job ${key}`) }))
    const writeJob: Call = key =>
      orders.update(key, (_, jobs) => {
        jobs.set('mail', null)
        return 1
      })
    return { job: delivery('job', writeJob), feed: await follow('feed', {}), group: await follow('group', { group: 'readers' }) }
  }
}

function requestsAt(store: Store, host: ChaosHost): Record<string, Call> {
  const [plain, votes] = [store.bucket<number>('values'), store.bucket<number>('votes')]
  const setGetDelete = async (bucket: typeof plain, key: string): Promise<void> => {
    await bucket.set(key, 1)
    if ((await bucket.get(key))?.value !== 1) throw new Error('a get missed an acknowledged write')
    await bucket.delete(key)
  }
  return {
    'set, get, delete': key => setGetDelete(plain, key),
    'consistent set, get, delete': key => setGetDelete(votes, key),
    update: key => plain.update(key, () => 1),
    'consistent update': key => votes.update(key, () => 1),
    counter: key => store.bucket<number>('counters').apply(key, { increment: 1, id: key }),
    lock: async key => (await store.lock(key, { waitMs: 0 })).release(),
    async batch(key) {
      const outcomes = await plain.batch([1, 2, 3].map(value => ({ op: 'put', key: `${key}-${value}`, value })))
      for (const outcome of outcomes) if (!outcome.ok) throw outcome.error
    },
    async listing(from) {
      for await (const key of plain.keys({ from, limit: 10 })) if (key < from) throw new Error('a listing left its range')
    },
    async 'HTTP put'(key) {
      const request = { method: 'PUT', body: key, signal: AbortSignal.timeout(answerMsMax) }
      const response = await fetch(`${host.http}/api/v1/buckets/texts/keys/${key}`, request)
      const text = await response.text()
      if (!response.ok) throw new Error(`${response.status} ${text}`)
    }
  }
}
