// test: slow, seconds 600
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { connect as connectNats } from 'nats'
import t, { type Test } from 'tap'
import { connect } from '../../../api/client/client.ts'
import type { Store } from '../../../api/client/store.ts'
import { inheritedEnvironment } from '../../../bench/targets/processes.ts'
import { TargetCluster } from '../../../bench/targets/target-cluster.ts'
import type { TargetHost } from '../../../bench/targets/target-host.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import { wireOfCounts } from '../../../model/wire-version.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, libraryOf, unlessInHistory } from './earlier-build.ts'

/** Release 0.9.0, the last one without `increment`. */
const withoutCounts = '42eca5dd'
const timeoutMs = 30_000
const buckets = ['plain', 'consistent'] as const
const tooNew = /cannot increment plain numbers: upgrade all hosts first/
const operation = '{"count":1}'

async function startHosts(t: Test, count: number, program: string): Promise<TargetCluster> {
  const data = join(temporaryDirectory(t), 'data')
  const cluster = await TargetCluster.start(data, count, undefined, program, '', { CARILLON_PARTITIONS: '32' })
  t.teardown(() => cluster.stop())
  return cluster
}

/** Runs a command of a release. @returns its standard output */
async function command(program: string, { servers }: TargetCluster, ...words: string[]): Promise<string> {
  const connection = ['--servers', servers.join(), '--connect-timeout', String(timeoutMs)]
  const options = { env: inheritedEnvironment(), timeout: 4 * timeoutMs }
  return (await promisify(execFile)(process.execPath, [program, ...words, ...connection], options)).stdout
}

async function withStore(cluster: TargetCluster, use: (store: Store) => Promise<void>, open = connect): Promise<void> {
  const store = await open({ servers: cluster.servers, timeoutMs })
  try {
    await use(store)
  } finally {
    await store.close()
  }
}

/** Increments a number and a missing key through each interface of each host. */
async function checkRefused(t: Test, cluster: TargetCluster, store: Store): Promise<void> {
  for (const bucket of buckets) {
    for (const key of ['stock', 'hits']) {
      await rejectsWith(t, store.bucket(bucket).increment(key), { code: 'bad_request', outcome: 'refused', message: tooNew })
      for (const host of cluster.hosts) {
        const { status, bodies } = await countAt(host, bucket, key)
        const body = { code: 'bad_request', ...(host.program === carillonPath && { detail: tooNew }) }
        fits(t, [status, ...bodies], [400, body, body])
      }
    }
    const values = []
    for (const key of ['stock', 'hits']) values.push((await store.bucket(bucket).get(key, { r: 3 }))?.value)
    t.strictSame(values, [10, undefined], `${bucket}: nothing is stored`)
  }
}

/** @returns the status over HTTP, and the replies over HTTP and NATS */
async function countAt(host: TargetHost, bucket: string, key: string) {
  const headers = { 'content-type': 'application/json' }
  const reply = await host.ask(`/api/v1/buckets/${bucket}/keys/${key}`, { method: 'POST', headers, body: operation })
  const nats = await connectNats({ servers: host.nats })
  try {
    const message = await nats.request(`carillon.kv.update.${bucket}.${key}`, operation, { timeout: timeoutMs })
    return { status: reply.status, bodies: [await reply.json(), message.json()] }
  } finally {
    await nats.close()
  }
}

/** Checks that both keys of a bucket continue from their numbers, and that only `hits` expires. */
async function checkCountsOn(t: Test, store: Store, bucket: string, [stock, hits]: readonly [number, number]): Promise<void> {
  const results = [await store.bucket(bucket).increment('stock'), await store.bucket(bucket).increment('hits')]
  t.strictSame(
    results.map(({ value, expiresMs }) => [value, expiresMs !== undefined]),
    [
      [stock + 1, false],
      [hits + 1, true]
    ],
    bucket
  )
}

await t.test('increment: three hosts of 0.9.0 are upgraded', { skip: await unlessInHistory(withoutCounts) }, async t => {
  const earlier = await buildOf(withoutCounts)
  const { connect: connectEarlier } = await libraryOf(withoutCounts)
  const folder = temporaryDirectory(t)
  const cluster = await startHosts(t, 3, earlier)
  const store = await connect({ servers: cluster.servers, timeoutMs })
  t.teardown(() => store.close())
  await store.bucket('consistent').configure({ type: 'consistent' })
  for (const bucket of buckets) await store.bucket(bucket).set('stock', 10)

  for (const [upgraded, host] of cluster.hosts.entries()) {
    await t.test(`${upgraded} hosts are upgraded → increments are refused and store nothing; a take works`, async t => {
      await checkRefused(t, cluster, store)
      await rejectsWith(t, command(carillonPath, cluster, 'increment', 'hits', '-b', 'plain'), { code: 1, stderr: tooNew })
      for (const bucket of buckets) {
        const tokens = store.bucket(bucket)
        await tokens.set('token', upgraded)
        t.strictSame([(await tokens.take('token'))?.value, await tokens.take('token')], [upgraded, undefined], bucket)
      }
    })
    await host.stop()
    host.program = carillonPath
    host.start()
    await cluster.ready()
  }

  await t.test('all are upgraded → a client that stayed connected counts, and one of 0.9.0 reads and updates', async t => {
    for (const host of cluster.hosts) {
      const wire = async () => ((await (await host.ask('/api/v1/cluster')).json()) as { wire: number }).wire
      await until(`${host.name} uses the new wire version`, async () => (await wire()) >= wireOfCounts, timeoutMs)
    }
    const counts = () =>
      store
        .bucket('trial')
        .increment('hits')
        .then(Boolean, () => false)
    await until('the client has learned of the upgrade', counts, 2 * timeoutMs)
    const useEarlier = async (earlierStore: Store): Promise<void> => {
      for (const bucket of buckets) {
        const [numbers, earlierNumbers] = [store.bucket<number>(bucket), earlierStore.bucket<number>(bucket)]
        await numbers.increment('stock', { by: -13 })
        await Promise.all(Array.from({ length: 20 }, () => numbers.increment('hits', { ttl: 3_600 })))
        fits(t, await earlierNumbers.get('stock'), { value: -3 })
        fits(t, await earlierNumbers.get('hits'), { value: 20, siblings: [{ value: 20 }] })
        await earlierNumbers.update('stock', stock => 2 * stock!)
        await checkCountsOn(t, store, bucket, [-6, 20])
      }
    }
    await withStore(cluster, useEarlier, connectEarlier)
  })

  const releases = [
    ['0.9.0', earlier],
    ['this build', carillonPath]
  ] as const
  for (const [at, [release, program]] of releases.entries()) {
    await t.test(`export and import by ${release} → the numbers keep their expiry, and counting continues`, async t => {
      for (const bucket of buckets) {
        const [copy, file] = [`${bucket}-copy-${at}`, join(folder, `${bucket}-${at}.ndjson`)]
        if (bucket === 'consistent') await store.bucket(copy).configure({ type: 'consistent' })
        writeFileSync(file, await command(program, cluster, 'export', '-b', bucket))
        await command(program, cluster, 'import', file, '--into', copy)
        await checkCountsOn(t, store, copy, [-5, 21])
      }
    })
  }

  await t.test('a backup is restored into a new cluster → the numbers keep their expiry, and counting continues', async t => {
    const backup = join(folder, 'backup')
    await command(carillonPath, cluster, 'backup', 'create', backup)
    const restored = await startHosts(t, 1, carillonPath)
    await command(carillonPath, restored, 'restore', backup)
    await withStore(restored, async restoredStore => {
      for (const bucket of buckets) await checkCountsOn(t, restoredStore, bucket, [-5, 21])
    })
  })

  await t.test('the backup is restored after more increments → they stay; with --mirror, counting resumes from it', async t => {
    for (const bucket of buckets) await checkCountsOn(t, store, bucket, [-5, 21])
    await command(carillonPath, cluster, 'restore', join(folder, 'backup'))
    for (const bucket of buckets) await checkCountsOn(t, store, bucket, [-4, 22])
    await command(carillonPath, cluster, 'restore', join(folder, 'backup'), '--mirror', '--yes')
    for (const bucket of buckets) await checkCountsOn(t, store, bucket, [-5, 21])
  })
})
