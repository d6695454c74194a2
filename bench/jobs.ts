/*
 * How many jobs a second are set and run, beside BullMQ on one Redis that flushes each write? BullMQ is no dependency:
 *   npm install --prefix FOLDER bullmq@6.9 ioredis@6
 *   node build/bench/jobs.js --bullmq FOLDER [--jobs 8000] [--in-flight 64] [--rounds 3] [--json]
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve as absolute } from 'node:path'
import { together } from '../api/client/calls/batch.ts'
import { connect } from '../api/client/client.ts'
import type { Store } from '../api/client/store.ts'
import { openStore } from '../deploy/embedded/open-store.ts'
import { flagValue } from './flag-value.ts'
import { median } from './peers/figures.ts'
import { programPath } from './peers/program.ts'
import { redisCommand, redisProgram, withConnection } from './peers/redis.ts'
import { startPeer } from './peers/replicas.ts'
import { ask } from './question.ts'
import { TargetCluster } from './targets/target-cluster.ts'

interface Subject {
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
  Redis: new (options: object) => { set(key: string, value: string): Promise<unknown>; quit(): Promise<unknown> }
}

const order = { status: 'placed', email: 'alice@example.com', items: [{ sku: 'pen', count: 2 }], cents: 1_250 }
/** Run in reverse order at the end. */
const closers: (() => Promise<unknown>)[] = []

function carillon(store: Store): Subject {
  closers.push(() => store.close())
  const orders = store.withJobs<typeof order, { mail: { to: string } }>('orders')
  return {
    set: key => orders.update(key, (_, jobs) => (jobs.set('mail', { to: order.email }), order)),
    work(concurrency, handler) {
      const stop = new AbortController()
      const working = orders.work({ mail: ({ key }) => handler(key) }, { concurrency, signal: stop.signal })
      return () => (stop.abort(), working)
    }
  }
}

async function bullmq(installed: string): Promise<Subject> {
  const load = createRequire(absolute(installed, 'package.json'))
  const { Queue, Worker, Redis } = { ...load('ioredis'), ...load('bullmq') } as Libraries
  const flushes = ['--appendonly', 'yes', '--appendfsync', 'always']
  const port = await startPeer<number>(
    {
      name: 'redis',
      ports: 1,
      commands: async ([own = 0], folder) => [redisCommand(programPath(redisProgram), own, folder, ...flushes)],
      async open([own = 0], running) {
        closers.push(() => running.stop())
        await running.wait('Redis', () => withConnection(own, each => each.call('PING')))
        return own
      }
    },
    new AbortController().signal
  )
  const connection = new Redis({ host: '127.0.0.1', port, maxRetriesPerRequest: null })
  closers.push(() => connection.quit())
  const queue = new Queue('orders', { connection })
  return {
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

await ask('How many jobs a second are set and run, beside BullMQ?', async ({ option, row }) => {
  const [jobs, inFlight, rounds] = [option('jobs', 8_000), option('in-flight', 64), option('rounds', 3)]
  const installed = flagValue('--bullmq')
  if (installed === undefined) throw new Error('--bullmq is missing: name a folder in which bullmq and ioredis are installed')
  const folder = await mkdtemp(join(tmpdir(), 'carillon-jobs-'))
  try {
    const cluster = await TargetCluster.start(join(folder, 'hosts'), 3)
    closers.push(() => cluster.stop())
    const systems = Object.entries({
      BullMQ: await bullmq(installed),
      openStore: carillon(await openStore({ data: join(folder, 'store'), timeoutMs: 20_000 })),
      'three hosts': carillon(await connect({ servers: cluster.servers, timeoutMs: 20_000 }))
    }).map(([what, subject]) => ({ what, subject, rates: [] as Record<'set' | 'run', number>[] }))
    // Round 0 warms up.
    for (let round = 0; round <= rounds; round++) {
      const keys = Array.from({ length: jobs }, (_, at) => `order-${round}-${at}`)
      for (const { subject, rates } of systems) rates.push(await measure(subject, keys, inFlight))
    }
    for (const step of ['set', 'run'] as const) {
      const medians = systems.map(({ rates }) => median(rates.slice(1).map(each => each[step])))
      for (const [at, per_s] of medians.entries())
        row({ what: `${step}: ${systems[at]!.what}`, per_s, to_bullmq: per_s / medians[0]! })
    }
  } finally {
    for (const close of closers.reverse()) await close()
    await rm(folder, { recursive: true, force: true })
  }
})
