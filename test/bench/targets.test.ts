// test: alone, seconds 90
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { connect } from '../../api/client/client.ts'
import { atLeast, atMost, judged } from '../../bench/targets/judgement.ts'
import { PacedLoad } from '../../bench/targets/paced-load.ts'
import { diskBytes, memoryMb } from '../../bench/targets/processes.ts'
import { TargetCluster } from '../../bench/targets/target-cluster.ts'
import { until } from '../../bench/targets/waiting.ts'
import { hasProc, processesWith } from '../cluster/processes.ts'
import { fits } from '../patterns.ts'

t.test('targets: a figure at its bound → met; beyond it → missed; no figure → not measured', async t => {
  fits(t, judged('x', 2, atMost(2, '×')), { wanted: '≤ 2 ×', measured: '2 ×', outcome: 'met' })
  fits(t, judged('x', 2.01, atMost(2, '×')), { outcome: 'missed' })
  fits(t, judged('x', 50, atLeast(50, 'MB/s')), { wanted: '≥ 50 MB/s', outcome: 'met' })
  fits(t, judged('x', 49, atLeast(50, 'MB/s')), { outcome: 'missed' })
  for (const missing of [undefined, Number.NaN])
    fits(t, judged('x', missing, atMost(2, '×')), { measured: '–', outcome: 'not measured' })
})

t.test('targets: a paced load keeps its rate, and counts failures by error code', async t => {
  let started = 0
  const load = new PacedLoad(async () => {
    if (++started % 4 === 0) throw Object.assign(new Error('no'), { code: 'timeout' })
  }, 2_000)
  await until('200 operations have started', () => started >= 200, 10_000)
  const figures = await load.end()
  t.equal(figures.operations + figures.failed, started)
  t.equal(figures.failures, `timeout ${Math.floor(started / 4)}`)
})

t.test('targets: a paced load starts an operation when it is due → its latency does not include the interval', async t => {
  const oncePerHour = 1 / 3_600
  const figures = await new PacedLoad(async () => {}, oncePerHour).end()
  t.equal(figures.operations, 1)
})

t.test('targets: a host is started, measured and restarted → its data stay, no process is left', async t => {
  const data = mkdtempSync(join(tmpdir(), 'carillon-targets-test-'))
  t.teardown(() => rmSync(data, { recursive: true, force: true }))
  const cluster = await TargetCluster.start(data, 1)
  t.teardown(() => cluster.stop())
  const [host] = cluster.hosts
  t.ok(host!.readyMs > 0)
  const store = await connect({ servers: cluster.servers })
  for (let at = 0; at < 20; at++) await store.bucket<string>('b').put(`k${at}`, 'value')
  await store.close()
  const writes = await cluster.metric('store_writes_total')
  t.ok(writes >= 20 && writes < 25, `${writes} writes: the 20 puts, and a few probes of the host`)
  await cluster.settle()
  t.ok((await cluster.metric('memory_table_bytes')) < 8 * 1024, 'only probes are still in the log')
  t.ok(diskBytes(host!.place.data) > 0)
  if (existsSync('/proc/self/smaps_rollup')) t.ok(memoryMb(host!.pids, 'Pss')! > memoryMb(host!.pids, 'Pss_Anon')!)
  await host!.stop()
  host!.start()
  await cluster.ready()
  const again = await connect({ servers: cluster.servers })
  t.equal((await again.bucket<string>('b').get('k7'))?.value, 'value')
  await again.close()
  await cluster.stop()
  if (hasProc) t.same(processesWith(data), [])
})
