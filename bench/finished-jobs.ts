/*
 * How soon does a new worker begin a due job while a host is down, and the tombstones of many finished jobs cannot be purged?
 *   node build/bench/finished-jobs.js [--quick] [--finished 300000] [--overdue-seconds 5] [--rounds 3] [--json]
 */
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { together } from '../api/client/calls/batch.ts'
import { connect } from '../api/client/client.ts'
import type { Store } from '../api/client/store.ts'
import { pointerAt } from '../model/jobs/job-pointer.ts'
import type { JobsShown } from '../ops/jobs/job-words.ts'
import { askTargets, say } from './targets/setting.ts'
import { TargetCluster } from './targets/target-cluster.ts'
import { until } from './targets/waiting.ts'

const finishedPerSecond = 100
const inFlight = 256
const downMsMax = 60_000

/** Leaves the tombstones of pointers as jobs do that have finished at a steady rate until now. Running those would take far longer. */
async function finishJobs(store: Store, count: number): Promise<void> {
  const pointers = store.bucket('_jobs-orders')
  await together(
    Array.from({ length: count }, (_, at) => at),
    inFlight,
    async at => {
      const pointer = pointerAt(Date.now() - ((count - at) * 1_000) / finishedPerSecond, `finished${at}`)
      const { context } = await pointers.set(pointer, { key: `order-${at}`, job: 'mail', etag: '' })
      await pointers.delete(pointer, { context })
    }
  )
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
    const writer = await open()
    const orders = writer.withJobs<number, { mail: null }>('orders')
    await orders.update('first', () => 1)
    await cluster.hosts[2]!.stop('SIGKILL')
    const isDown = async () => (await cluster.hosts[0]!.cluster()).hosts.some(({ state }) => state === 'down')
    await until('the third host is considered down', isDown, downMsMax)
    say(`writing the tombstones of ${finished} jobs`)
    await finishJobs(writer, finished)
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
