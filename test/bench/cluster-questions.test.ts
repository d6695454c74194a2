// test: soak, alone, seconds 900
import t from 'tap'
import { CpuLimits } from '../../bench/overload/cpu-limits.ts'
import { callerKinds } from '../../bench/scale/callers.ts'
import { answerOf } from '../../bench/targets/answer.ts'
import { fits } from '../patterns.ts'

const linuxOnly = { skip: process.platform !== 'linux' && 'needs Linux' }

t.test(
  'scale: more threads, and more servers of NATS KV → a cost for each kind of caller, and the version of the peer',
  linuxOnly,
  async t => {
    const { rows } = await answerOf('scale.js', ['--quick'])
    const callers = Object.values(callerKinds).map(({ name }) => `Carillon, 3 hosts with 2 threads: ${name}`)
    t.same(
      rows.map(({ what }) => what.replace(/2\.\d+\.\d+/, 'VERSION')),
      [...callers, 'NATS KV VERSION, 4 servers: plain NATS']
    )
    for (const { what, cost } of rows) t.ok(Number(cost) > 0, what)
  }
)

t.test(
  'hop: at the owner, forwarded, and without batches → next to no batches, some, and two for each request',
  linuxOnly,
  async t => {
    const { rows } = await answerOf('hop.js', ['--quick'])
    const [, atOwner, forwarded, alone] = rows.map(row => Number(row['batches']))
    t.ok(atOwner! < forwarded! && forwarded! < 1 && alone! >= 2, JSON.stringify(rows))
  }
)

t.test('overload: a flood at each interface, and at NATS KV → the load and each quiet caller are served', linuxOnly, async t => {
  const { rows } = await answerOf('overload.js', ['--quick', '--events', '1.5', '--seconds', '2'])
  const loads = ['plain NATS', 'TypeScript client', 'HTTP'].map(name => `Carillon, 3 hosts: ${name}`)
  t.same(
    rows.map(({ what }) => what.replace(/2\.\d+\.\d+/, 'VERSION')),
    [...loads, 'NATS KV VERSION, 3 servers: plain NATS'].map(load => `${load}, 1.5 times the capacity`)
  )
  const cores = (await CpuLimits.whyUnavailable()) === undefined ? 0.3 : 'unlimited'
  const ofCarillon = ['quiet_client_percent', 'quiet_http_percent', 'health_percent', 'writes_to_disk']
  for (const row of rows) {
    t.equal(row['cores_per_host'], cores)
    for (const column of ['served_percent', 'quiet_nats_percent', ...(row.what.startsWith('Carillon') ? ofCarillon : [])])
      t.ok(Number(row[column]) > 0, `${column} of ${JSON.stringify(row)}`)
  }
})

t.test('overload: hosts are killed, and one joins → both systems serve their load again', linuxOnly, async t => {
  const flags = ['--quick', '--callers', 'nats', '--events', 'grow,kill,cold', '--steady', '0.2']
  const { rows } = await answerOf('overload.js', flags)
  const restarts = ['a host is down', 'the host returns', 'all hosts are killed and restarted']
  t.same(
    rows.map(({ what }) => what.split(', ').at(-1)),
    [...restarts, 'a host joins in a flood', 'the flood after the join', ...restarts]
  )
  t.same(rows.flatMap(row => row['recovery_seconds'] ?? row['join_seconds'] ?? []).map(Number.isFinite), [
    true,
    true,
    true,
    true,
    true
  ])
})

t.test('much data: restarts and a join → four latencies, and about half of the pairs move', linuxOnly, async t => {
  const { rows } = await answerOf('targets/much-data.js', ['--quick', '--pairs', '2000', '--rate', '100'])
  t.equal(rows.filter(row => Number(row['p99_ms']) > 0).length, 4)
  t.equal(rows.filter(row => Number(row['heaps_mb']) > 0).length, 1)
  const join = rows.find(row => 'pairs_per_second' in row)!
  const moved = Number(join['pairs_per_second']) * Number(join['seconds'])
  t.ok(moved > 800 && moved < 1_300, `${moved} pairs`)
})

t.test('beyond memory: a divided host without limits → each step ends, and every key is right', linuxOnly, async t => {
  const { rows } = await answerOf('beyond-memory.js', [
    '--quick',
    '--pairs',
    '2000',
    '--memory',
    '0',
    '--iops',
    '0',
    '--mib',
    '0'
  ])
  t.same([rows.length, rows.at(-1)!.what], [10, 'every key is checked'])
  t.same(
    rows.flatMap(row => row['why'] ?? []),
    []
  )
})

t.test('parts: an embedded store of each layout → a rate, flushes of its table, and its memory', linuxOnly, async t => {
  const { rows } = await answerOf('parts.js', ['--quick', '--sizes', '60000', '--rates', '50', '--doors', 'embedded'])
  const areDivided = (figure: string) => rows.filter(row => Number(row[figure]) > 0).map(row => row['parts'] !== 0)
  for (const figure of ['sustained_per_second', 'flushes_per_set', 'filled_rss_anon_mib'])
    t.same(areDivided(figure), [false, true], figure)
})

t.test('density: a host misses writes → all tables agree after the repair', linuxOnly, async t => {
  const { rows } = await answerOf('density.js', ['--quick', '--steps', '300'])
  fits(t, rows[1], { outcome: 'ended', hints: 0, missed: 300, pairs: 20_000, differing: 0 })
})
