// test: own process, seconds 240
import { existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { clusterFileIn } from '../../../deploy/disk/cluster-file.ts'
import { startHost } from '../../../deploy/host.ts'
import type { ClusterShown } from '../../../ops/cluster/cluster.ts'
import { rejectsWith } from '../../patterns.ts'
import { ask, hostsUpIn, temporaryDirectory } from '../cluster-rig.ts'

const waitMs = 60_000
const common = { httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0, threads: 1, partitions: 8, logLevel: 'silent' } as const

t.test('host: its directory is away while another joins → unready but alive, then catches up', async t => {
  const top = temporaryDirectory(t)
  const [data, away] = [join(top, 'a'), join(top, 'away')]
  const host = await startHost({ ...common, name: 'a', data })
  t.teardown(() => host.stop())
  const isOk = async (path: string) => (await fetch(host.http + path)).ok
  const cluster = () => ask<ClusterShown>(Number(new URL(host.http).port), '/api/v1/cluster')
  await until('it is ready', () => isOk('/readyz'), waitMs)
  const store = await host.store()
  await store.bucket('rooms').set('attic', 'booked', { timeoutMs: 15_000 })

  renameSync(data, away)
  await rejectsWith(t, store.bucket('seats').configure({ type: 'counter' }), { code: 'storage_failed' })
  await until('it is unready', async () => !(await isOk('/readyz')), waitMs)
  t.ok(await isOk('/healthz?ready'))
  t.match((await cluster()).health.reasons.find(({ code }) => code === 'host_unready')?.detail, /^a: writes are refused/)
  const other = await startHost({ ...common, name: 'b', data: join(top, 'b'), join: [host.route] })
  t.teardown(() => other.stop())
  await until('it knows the other', async () => (await cluster()).hosts.length === 2, waitMs)
  t.equal((await store.bucket('rooms').get('attic', { timeoutMs: 15_000 }))?.value, 'booked')
  t.notOk(existsSync(data))

  renameSync(away, data)
  await until('it has saved the other', () => clusterFileIn(data).load()?.members.length === 2, waitMs)
  await until('the join ends', async () => hostsUpIn(await cluster()) === 2 && (await isOk('/readyz')), waitMs)
})
