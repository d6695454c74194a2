import { setTimeout as wait } from 'node:timers/promises'
import { AckPolicy, jetstreamManager } from '@nats-io/jetstream'
import { connect as connectNats } from 'nats'
import { together } from '../api/client/calls/batch.ts'
import { connect } from '../api/client/client.ts'
import type { Store } from '../api/client/store.ts'
import { version } from '../deploy/version.ts'
import { Failures } from './failures.ts'
import { type AtEnd, serveNatsKv, startInstalled } from './peer-clients.ts'
import { median } from './peers/figures.ts'
import { kvBucket } from './peers/nats-kv-target.ts'
import type { NatsKvName } from './peers/peer-names.ts'
import { keysOf, valuesOf } from './peers/workload.ts'
import type { Bench } from './question.ts'
import { cpuUs } from './targets/processes.ts'
import { askTargets, say } from './targets/setting.ts'
import { TargetCluster } from './targets/target-cluster.ts'
import { until } from './targets/waiting.ts'
import { mediansInTurns } from './turns.ts'

/*
 * `node build/bench/groups.js [--quick] [--backlog 10000] [--seconds 3] [--puts 50000] [--rounds 3] [--json]`
 * One consumer of a group follows a bucket on three hosts, beside a durable JetStream consumer of a NATS KV bucket with three replicas.
 * In each round it returns to a backlog, and then gets 100 writes a second for `--seconds`. Last comes the CPU of `--puts` puts.
 */
interface Followed {
  readonly version: string
  write(key: string, value: string): Promise<unknown>
  /** Starts the consumer, which goes on where it left. */
  consume(handle: (key: string, value: string | undefined) => void): Promise<{ ended: Promise<void>; leave(): Promise<unknown> }>
}

const group = 'bench'
const inFlight = 64
const valueBytes = 100
const writesPerSecond = 100
const keysOfPuts = 10_000
const deliveryMsMax = 60_000

async function createGroup(store: Store, bucket: string): Promise<void> {
  const feed = store.bucket(bucket).changes({ group })
  await feed.ready()
  await feed.return()
}

async function carillon(store: Store, name: 'plain' | 'consistent'): Promise<Followed> {
  const bucket = store.bucket<string, string>(name)
  if (name === 'consistent') await bucket.configure({ type: 'consistent' })
  await createGroup(store, name)
  return {
    version,
    write: (key, value) => bucket.set(key, value),
    async consume(handle) {
      const feed = bucket.changes({ group })
      const read = async () => {
        for await (const { key, value } of feed) handle(key, value)
      }
      return { ended: read(), leave: () => feed.return() }
    }
  }
}

async function jetStream(name: NatsKvName, atEnd: AtEnd): Promise<Followed> {
  const server = await serveNatsKv(name, atEnd)
  const connection = await connectNats({ servers: `127.0.0.1:${server.port}` })
  atEnd(() => connection.close())
  const [stream, prefix] = [`KV_${kvBucket}`, `$KV.${kvBucket}.`]
  const manager = await jetstreamManager(connection)
  await manager.consumers.add(stream, { durable_name: group, ack_policy: AckPolicy.Explicit })
  const client = manager.jetstream()
  const consumer = await client.consumers.get(stream, group)
  return {
    version: server.version,
    write: (key, value) => client.publish(prefix + key, value),
    async consume(handle) {
      const messages = await consumer.consume()
      const read = async () => {
        for await (const message of messages) {
          handle(message.subject.slice(prefix.length), message.string())
          message.ack()
        }
      }
      return { ended: read(), leave: () => messages.close() }
    }
  }
}

/** @throws {Error} an acknowledged write does not reach the handler with its value */
async function oneRound(
  system: Followed,
  failures: Failures,
  backlog: readonly string[],
  live: readonly string[],
  restMs: number
) {
  const valueOf = (key: string): string => key.padEnd(valueBytes, '.')
  /** When the write began, for each key that is not yet handled. */
  const awaited = new Map<string, number>()
  const write = async (key: string): Promise<void> => {
    awaited.set(key, performance.now())
    await system.write(key, valueOf(key)).catch((error: unknown) => {
      awaited.delete(key)
      failures.add(error)
    })
  }
  await together(backlog, inFlight, write)
  await wait(restMs)

  const delaysMs: number[] = []
  const startMs = performance.now()
  let handledMs = startMs
  const consumer = await system.consume((key, value) => {
    const writtenMs = awaited.get(key)
    if (writtenMs === undefined || value !== valueOf(key)) return
    awaited.delete(key)
    handledMs = performance.now()
    delaysMs.push(handledMs - writtenMs)
  })
  const allHandled = () =>
    Promise.race([consumer.ended, until('each write has reached the handler', () => awaited.size === 0, deliveryMsMax)])
  await allHandled()
  const backlog_per_s = (1_000 * delaysMs.length) / (handledMs - startMs)

  delaysMs.length = 0
  await Promise.all(live.map((key, at) => wait(restMs + (1_000 * at) / writesPerSecond).then(() => write(key))))
  await allHandled()
  await consumer.leave()
  await consumer.ended
  delaysMs.sort((one, other) => one - other)
  return { p50_ms: median(delaysMs), p99_ms: delaysMs[Math.ceil(0.99 * delaysMs.length) - 1] ?? Number.NaN, backlog_per_s }
}

/** Counts the CPU of hosts and nats-servers until all writes are in the tables, less what they use when idle. */
async function measurePuts(bench: Bench, cluster: TargetCluster, store: Store, isQuick: boolean): Promise<void> {
  const puts = bench.option('puts', isQuick ? 100 : 50_000)
  const [keys, value] = [keysOf(keysOfPuts), valuesOf(valueBytes, Math.random)]
  const buckets = ['unfollowed', 'followed'].map(name => ({ name, bucket: store.bucket(name), failures: new Failures() }))
  const load = ({ bucket, failures }: (typeof buckets)[number], count: number) =>
    together(
      Array.from({ length: count }, (_, at) => keys[at % keys.length]!),
      inFlight,
      key => bucket.put(key, value()).catch((error: unknown) => failures.add(error))
    )
  const settle = async () => (isQuick ? undefined : cluster.settle())
  const { pids } = cluster
  const spentOn = async (work: () => Promise<unknown>) => {
    const [fromMs, fromUs] = [performance.now(), cpuUs(pids)]
    await work()
    return { ms: performance.now() - fromMs, us: cpuUs(pids) - fromUs }
  }
  for (const { bucket } of buckets) await bucket.configure({ resolver: 'last-write-wins' })
  await createGroup(store, 'followed')
  await Promise.all(buckets.map(each => load(each, puts / 2)))
  await settle()
  const idle = await spentOn(() => wait(isQuick ? 100 : 2_000))
  for (const each of buckets) {
    const { ms, us } = await spentOn(() => load(each, puts).then(settle))
    bench.row({ what: `put: ${each.name} bucket`, cpu_us: (us - (ms * idle.us) / idle.ms) / puts, failed: each.failures.text })
  }
}

await askTargets('How soon and how fast does a group get changes, and what does it cost a put?', async (bench, setting) => {
  const { isQuick, data, rounds, atEnd } = setting
  const backlog = bench.option('backlog', isQuick ? 100 : 10_000)
  const live = Math.ceil(writesPerSecond * bench.option('seconds', isQuick ? 0.05 : 3))
  const cluster = await TargetCluster.start(data, 3)
  atEnd(() => cluster.stop())
  const store = await connect({ servers: cluster.servers })
  atEnd(() => store.close())
  const systems = await startInstalled(bench, {
    'plain bucket': () => carillon(store, 'plain'),
    'consistent bucket': () => carillon(store, 'consistent'),
    JetStream: () => jetStream('nats-kv', atEnd),
    'JetStream, flushed': () => jetStream('nats-kv-flushed', atEnd)
  })
  const columns = systems.map(system => ({ system, failures: new Failures() }))
  const medians = await mediansInTurns(columns, rounds, ({ system, failures }, round) => {
    say(`${system.name}: ${round === 0 ? 'warming up' : `round ${round} of ${rounds}`}`)
    const keys = keysOf(live + (round === 0 ? 2 : 1) * backlog).map(key => `${round}-${key}`)
    return oneRound(system, failures, keys.slice(live), keys.slice(0, live), isQuick ? 0 : 250)
  })
  for (const [at, { system, failures }] of columns.entries())
    bench.row({ what: `changes: ${system.name}`, ...medians[at], failed: failures.text })
  await measurePuts(bench, cluster, store, isQuick)
})
