/*
 * How soon does a new worker begin a due job while a host is down, and the tombstones of many finished jobs cannot be purged?
 *   node build/bench/finished-jobs.js [--quick] [--finished 300000] [--overdue-seconds 5] [--rounds 3] [--json]
 */
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { connect } from '../api/client/client.ts'
import type { Store } from '../api/client/store.ts'
import { pointerAt } from '../model/jobs/job-pointer.ts'
import { keyOfText, partitionOf, positionOf } from '../model/key.ts'
import type { JobsShown } from '../ops/jobs/job-words.ts'
import { identityIn } from '../storage/directory/host-identity.ts'
import { openStore } from './storage/open-store.ts'
import { writeAll } from './targets/pairs.ts'
import { askTargets, say } from './targets/setting.ts'
import { TargetCluster } from './targets/target-cluster.ts'
import { until } from './targets/waiting.ts'

const finishedPerSecond = 100
/** Jobs go on finishing for this long, so that the newest times have tombstones too when the workers start. */
const aheadSeconds = 300
const downMsMax = 60_000
const pointerBucket = '_jobs-orders'

/**
 * Copies the tombstone of one pointer for jobs that finish at a steady rate, straight to the storage of a stopped host. Running
 * so many jobs would take far longer.
 */
async function copyTombstone(data: string, partitions: number, model: string, count: number, nowMs: number): Promise<void> {
  const placeOf = (pointer: string) => {
    const key = keyOfText(pointerBucket, pointer)
    return [partitionOf(positionOf(key), partitions), key] as const
  }
  const { generation } = identityIn(data)!
  const opened = await openStore(data, { generation })
  const tombstone = Buffer.from(opened.store.read(...placeOf(model))!)
  const at = (index: number) => placeOf(pointerAt(nowMs + ((index - count) * 1_000) / finishedPerSecond, `finished${index}`))
  await writeAll(
    { length: count + aheadSeconds * finishedPerSecond, at },
    place =>
      new Promise<void>((resolve, reject) =>
        opened.store.write(...place, tombstone, 'committed', {
          settled: why => (why ? reject(new Error(why.detail)) : resolve())
        })
      )
  )
  await opened.end()
}

/** Kills the third host, and gives the others the tombstones of finished jobs. */
async function beginOutage(cluster: TargetCluster, store: Store, finished: number): Promise<void> {
  const survivors = cluster.hosts.slice(0, 2)
  await store.withJobs('orders').update('first', () => 1)
  const { partitions } = await store.admin('ring')
  await cluster.hosts[2]!.stop('SIGKILL')
  const isDown = async () => (await survivors[0]!.cluster()).hosts.some(({ state }) => state === 'down')
  await until('the third host is considered down', isDown, downMsMax)
  const [pointers, model] = [store.bucket(pointerBucket), pointerAt(Date.now(), 'model')]
  await pointers.set(model, { key: 'first', job: 'mail', etag: '' })
  await pointers.delete(model)
  await store.close()
  await Promise.all(survivors.map(host => host.stop()))
  say(`writing the tombstones of ${finished} jobs`)
  const nowMs = Date.now()
  for (const { place } of survivors) await copyTombstone(place.data, partitions, model, finished, nowMs)
  for (const host of survivors) host.start()
  for (const host of survivors) await host.ready()
  await until('the third host is considered down', isDown, downMsMax)
}

/** @returns the time from the call of `work` until the job begins, in ms */
async function firstJobMs(store: Store): Promise<number> {
  const stop = new AbortController()
  const startedMs = performance.now()
  let begunMs = Number.NaN
  const mail = (): void => {
    begunMs = performance.now()
    setImmediate(() => stop.abort())
  }
  await store.withJobs('orders').work({ mail }, { signal: stop.signal })
  return begunMs - startedMs
}

await askTargets(
  'How soon does a new worker begin a due job, with many finished jobs and a host down?',
  async (bench, { isQuick, data, rounds, atEnd }) => {
    const finished = bench.option('finished', isQuick ? 1_000 : 300_000)
    // Polls cover the last two seconds, so only a sweep finds an older job.
    const overdueSeconds = bench.option('overdue-seconds', 5)
    const cluster = await TargetCluster.start(join(data, 'hosts'), 3)
    atEnd(() => cluster.stop())
    const open = async (): Promise<Store> => {
      const store = await connect({ servers: cluster.servers.slice(0, 2), timeoutMs: 20_000 })
      atEnd(() => store.close())
      return store
    }
    await beginOutage(cluster, await open(), finished)
    const orders = (await open()).withJobs<number, { mail: null }>('orders')
    for (let round = 1; round <= rounds; round++) {
      await orders.update(`due-${round}`, (_, jobs) => (jobs.set('mail', null), 1))
      await wait(1_000 * overdueSeconds)
      const worker = await open()
      bench.row({
        what: `a new worker, round ${round}`,
        finished,
        overdue_s: overdueSeconds,
        first_job_ms: await firstJobMs(worker)
      })
      await worker.close()
    }
    await orders.update('counted', (_, jobs) => (jobs.set('mail', null), 1))
    // A host remembers what it has counted, so all counts go to one.
    for (let count = 1, isComplete = false; !isComplete && count <= 10; count++) {
      const startedMs = performance.now()
      const { buckets } = (await (await cluster.hosts[0]!.ask('/api/v1/jobs')).json()) as JobsShown
      const { due = 0, more } = buckets[0]!
      bench.row({ what: `count ${count}${more === true ? ', not complete' : ''}`, due, count_ms: performance.now() - startedMs })
      isComplete = more !== true && count > 2
    }
  }
)
