/*
 * How many jobs a second are set and run, beside BullMQ on one Redis that flushes each write? BullMQ is no dependency:
 *   npm install --prefix FOLDER bullmq@6.9 ioredis@6
 *   node build/bench/jobs.js --clients FOLDER [--quick] [--jobs 8000] [--in-flight 64] [--rounds 3] [--json]
 */
import { join } from 'node:path'
import { together } from '../api/client/calls/batch.ts'
import { connect } from '../api/client/client.ts'
import type { Store } from '../api/client/store.ts'
import { openStore } from '../deploy/embedded/open-store.ts'
import { version } from '../deploy/version.ts'
import { type AtEnd, peerClient, serveRedis, startInstalled } from './peer-clients.ts'
import { askTargets } from './targets/setting.ts'
import { TargetCluster } from './targets/target-cluster.ts'
import { mediansInTurns } from './turns.ts'

interface Subject {
  readonly version: string
  /** Stores a new order with one job. */
  set(key: string): Promise<unknown>
  /** Starts a worker. @returns a function that stops it, and waits until the ends of its jobs are stored */
  work(concurrency: number, handler: (key: string) => void): () => Promise<void>
}

/** What is used of BullMQ and ioredis. */
interface Libraries {
  Queue: new (name: string, options: object) => { add(name: string, data: object, options: object): Promise<unknown> }
  Worker: new (
    name: string,
    run: (job: { data: { key: string } }) => Promise<void>,
    options: object
  ) => { close(): Promise<void> }
  Redis: new (options: object) => { set(key: string, value: string): Promise<unknown>; quit(): Promise<void> }
}

const order = { status: 'placed', email: 'alice@example.com', items: [{ sku: 'pen', count: 2 }], cents: 1_250 }

function carillon(store: Store, atEnd: AtEnd): Subject {
  atEnd(() => store.close())
  const orders = store.withJobs<typeof order, { mail: { to: string } }>('orders')
  return {
    version,
    set: key => orders.update(key, (_, jobs) => (jobs.set('mail', { to: order.email }), order)),
    work(concurrency, handler) {
      const stop = new AbortController()
      const working = orders.work({ mail: ({ key }) => handler(key) }, { concurrency, signal: stop.signal })
      return () => (stop.abort(), working)
    }
  }
}

async function bullmq(atEnd: AtEnd): Promise<Subject> {
  const [queues, client] = [peerClient('bullmq'), peerClient('ioredis')]
  const { Queue, Worker } = queues.library as Libraries
  const { Redis } = client.library as Libraries
  const server = await serveRedis(atEnd)
  const connection = new Redis({ host: '127.0.0.1', port: server.port, maxRetriesPerRequest: null })
  atEnd(() => connection.quit())
  const queue = new Queue('orders', { connection })
  return {
    version: `${queues.version}, ${client.version}, Redis ${server.version}`,
    async set(key) {
      await connection.set(key, JSON.stringify(order))
      await queue.add('mail', { key, to: order.email }, { removeOnComplete: true })
    },
    work(concurrency, handler) {
      const worker = new Worker('orders', async ({ data }) => handler(data.key), { connection, concurrency })
      return () => worker.close()
    }
  }
}

/** @returns jobs a second */
async function measure(subject: Subject, keys: readonly string[], inFlight: number) {
  const startedMs = performance.now()
  await together(keys, inFlight, key => subject.set(key))
  const setMs = performance.now()
  const left = new Set(keys)
  await new Promise(resolve => {
    const stop = subject.work(inFlight, key => {
      if (left.delete(key) && left.size === 0) resolve(stop())
    })
  })
  return { set: (1_000 * keys.length) / (setMs - startedMs), run: (1_000 * keys.length) / (performance.now() - setMs) }
}

await askTargets('How many jobs a second are set and run, beside BullMQ?', async (bench, { isQuick, data, rounds, atEnd }) => {
  const [jobs, inFlight] = [bench.option('jobs', isQuick ? 100 : 8_000), bench.option('in-flight', 64)]
  const cluster = await TargetCluster.start(join(data, 'hosts'), 3)
  atEnd(() => cluster.stop())
  const systems = await startInstalled(bench, {
    openStore: async () => carillon(await openStore({ data: join(data, 'store'), timeoutMs: 20_000 }), atEnd),
    'three hosts': async () => carillon(await connect({ servers: cluster.servers, timeoutMs: 20_000 }), atEnd),
    BullMQ: () => bullmq(atEnd)
  })
  const medians = await mediansInTurns(systems, rounds, (system, round) => {
    const keys = Array.from({ length: jobs }, (_, at) => `order-${round}-${at}`)
    return measure(system, keys, inFlight)
  })
  for (const [at, { set, run }] of medians.entries())
    bench.row({ what: `jobs: ${systems[at]!.name}`, set_per_s: set, run_per_s: run })
})
