import { join } from 'node:path'
import { CarillonStore } from '../api/adapters/rate-limit.ts'
import { connect } from '../api/client/client.ts'
import type { Store } from '../api/client/store.ts'
import { version } from '../deploy/version.ts'
import { type Count, countOn, exactnessOf } from './busy-key/counting.ts'
import { Failures } from './failures.ts'
import { type AtEnd, serveRedis, startInstalled } from './peer-clients.ts'
import { RespConnection } from './peers/resp-connection.ts'
import { askTargets, say } from './targets/setting.ts'
import { TargetCluster } from './targets/target-cluster.ts'
import { mediansInTurns } from './turns.ts'

/*
 * `node build/bench/busy-key.js [--quick] [--seconds 2] [--rounds 3] [--json]`
 * Four clients count on the same key of three hosts, each with 16 calls in flight. The ways to count take turns with each other, and
 * with INCR at one Redis that flushes each write. `per_s` and `p99_ms` are medians. The other figures are totals of all rounds:
 * `twice` counts the calls that got a number that had been given before, and `miscounted` is the difference between the final counts
 * and the successful calls.
 */
interface System {
  readonly version: string
  /** For each way to count, the call of each client. */
  readonly ways: Readonly<Record<string, readonly Count[]>>
}

const clients = 4
const hosts = 3
/** Longer than a run, so that no count starts over. */
const windowSeconds = 3_600
/** On one key, the slower ways make too few calls for Node to compile their code. */
const warmUpKeys = 1_000

const times = <T>(count: number, make: (at: number) => Promise<T>) =>
  Promise.all(Array.from({ length: count }, (_, at) => make(at)))

const incrementIn =
  (bucket: string) =>
  (store: Store): Count =>
  async key =>
    (await store.bucket(bucket).increment(key, { ttl: windowSeconds })).value

const updateIn =
  (bucket: string) =>
  (store: Store): Count =>
  async key =>
    (await store.bucket<number>(bucket).update(key, count => (count ?? 0) + 1)).value

function limiterOn(store: Store): Count {
  const limiter = new CarillonStore({ store })
  limiter.init({ windowMs: 1_000 * windowSeconds })
  return async key => (await limiter.increment(key)).totalHits
}

async function carillon(data: string, atEnd: AtEnd): Promise<System> {
  const cluster = await TargetCluster.start(join(data, 'busy-key'), hosts)
  atEnd(() => cluster.stop())
  const stores = await times(clients, async at => {
    const store = await connect({ servers: cluster.servers[at % hosts]! })
    atEnd(() => store.close())
    return store
  })
  for (const type of ['consistent', 'counter'] as const) await stores[0]!.bucket(type).configure({ type })
  return {
    version,
    ways: {
      'increment, plain bucket': stores.map(incrementIn('plain')),
      'increment, consistent bucket': stores.map(incrementIn('consistent')),
      'update, plain bucket': stores.map(updateIn('plain')),
      'update, consistent bucket': stores.map(updateIn('consistent')),
      'apply, bucket of counters': stores.map(store => key => store.bucket<number>('counter').apply(key, { increment: 1 })),
      'rate-limit adapter': stores.map(limiterOn)
    }
  }
}

async function redis(atEnd: AtEnd): Promise<System> {
  const { port, version } = await serveRedis(atEnd)
  const calls = await times(clients, async (): Promise<Count> => {
    const connection = await RespConnection.connect(port)
    atEnd(async () => connection.close())
    return key => connection.call('INCR', key) as Promise<number>
  })
  return { version, ways: { 'INCR, Redis': calls } }
}

await askTargets('How many calls a second can count on one key, and is the count exact?', async (bench, setting) => {
  const { isQuick, rounds, data, atEnd } = setting
  const seconds = bench.option('seconds', isQuick ? 0.1 : 2)
  const systems = await startInstalled(bench, { Carillon: () => carillon(data, atEnd), Redis: () => redis(atEnd) })
  const ways = systems.flatMap(system =>
    Object.entries(system.ways).map(([what, calls]) => ({ what, calls, failures: new Failures(), twice: 0, miscounted: 0 }))
  )
  // With --data, the keys of earlier runs still exist.
  const run = Date.now()
  const medians = await mediansInTurns(ways, rounds, async (way, round) => {
    const { what, calls, failures } = way
    const key = `${run}-${ways.indexOf(way)}-${round}`
    say(`${what}: ${round === 0 ? 'warm-up' : `round ${round}`}`)
    if (round === 0) await countOn(calls, () => `${key}-${Math.floor(Math.random() * warmUpKeys)}`, seconds, failures)
    const { numbers, perSecond, p99Ms } = await countOn(calls, () => key, seconds, failures)
    const { twice, miscounted } = exactnessOf(numbers, await calls[0]!(key))
    way.twice += twice
    way.miscounted += miscounted
    return { per_s: perSecond, p99_ms: p99Ms }
  })
  for (const [at, { what, failures, twice, miscounted }] of ways.entries())
    bench.row({ what, ...medians[at]!, failed: failures.text, twice, miscounted })
})
