import assert from 'node:assert/strict'
import t from 'tap'
import { pairedRatio, ratiosOf } from '../../../bench/peers/ratios.ts'
import type { BenchRow } from '../../../bench/peers/row.ts'
import { judgedTargets } from '../../../bench/peers/targets.ts'
import fc from '../../properties.ts'
import { fits } from '../../patterns.ts'
import { promised, round, row } from './rows.ts'

t.test('ratio: compares rounds of the same number → median, smallest and largest', async t => {
  const own = row('carillon', 'put', 64, [round(900), round(1_000), round(3_000)])
  const peer = row('redis', 'put', 64, [round(300), round(1_000), round(1_000)])
  t.same(pairedRatio(own, peer, 'throughput'), { median: 3, min: 1, max: 3 })
  const even = row('redis', 'put', 64, [round(450), round(1_000)])
  t.same(pairedRatio(own, even, 'throughput'), { median: 1.5, min: 1, max: 2 }, 'only rounds that both have count')
  t.equal(pairedRatio(own, row('redis', 'put', 64, [round(300, 1, null)]), 'cpu'), undefined)
  t.equal(pairedRatio(own, row('redis', 'put', 64, [round(0)]), 'throughput'), undefined, 'no operation succeeded')
  t.equal(pairedRatio(row('carillon', 'put', 64, [round(0, 0)]), own, 'p50'), undefined, 'no latency without operations')
  t.equal(pairedRatio(row('carillon', 'put', 64, [round(0, 0)]), own, 'throughput')?.median, 0)
})

t.test('ratio: the median is within the range, and the speed of the machine does not change it', async t => {
  const figure = fc.integer({ min: 1, max: 1_000_000 })
  fc.assert(
    fc.property(fc.array(fc.tuple(figure, figure, fc.integer({ min: 1, max: 50 })), { minLength: 1, maxLength: 9 }), pairs => {
      const of = (factor: (speed: number) => number) => {
        const own = row(
          'carillon',
          'get',
          1,
          pairs.map(([a, , speed]) => round(a * factor(speed)))
        )
        const peer = row(
          'etcd',
          'get',
          1,
          pairs.map(([, b, speed]) => round(b * factor(speed)))
        )
        return pairedRatio(own, peer, 'throughput')!
      }
      const { median, min, max } = of(() => 1)
      assert.ok(min <= median && median <= max)
      assert.deepEqual(
        of(speed => speed),
        { median, min, max }
      )
    })
  )
  t.pass('holds')
})

t.test('ratios: the usual mode against each mode of each peer, for the same operation and load', async t => {
  const rows = [
    row('carillon', 'put', 64, [round(1_000, 1, 30), round(1_200, 1, 40)]),
    row('carillon', 'put', 64, [round(5_000)], { mode: 'committed' }),
    row('redis', 'put', 64, [round(500, 4, 60), round(400, 4, 50)], { mode: 'shared connection' }),
    row('redis', 'put', 64, [round(100, 4, null)], { mode: 'connection per client' }),
    row('redis', 'put', 1, [round(10)]),
    row('nats', 'request', 1, [round(10)])
  ]
  t.same(ratiosOf(rows), [
    {
      ...{
        door: 'client',
        peer: 'redis',
        peer_mode: 'shared connection',
        op: 'put',
        rate: null,
        in_flight: 64,
        throughput: 2.5,
        p50: 0.25,
        p99: 0.25,
        cpu: 0.65
      },
      spread: { throughput: [2, 3], p50: [0.25, 0.25], p99: [0.25, 0.25], cpu: [0.5, 0.8] }
    },
    {
      ...{
        door: 'client',
        peer: 'redis',
        peer_mode: 'connection per client',
        op: 'put',
        rate: null,
        in_flight: 64,
        throughput: 10,
        p50: 0.25,
        p99: 0.25,
        cpu: null
      },
      spread: { throughput: [10, 10], p50: [0.25, 0.25], p99: [0.25, 0.25], cpu: null }
    }
  ])
})

const puts = (load: number, throughput: number, more: Partial<BenchRow> = {}) =>
  row('carillon', 'put', load, [round(throughput)], { promised, ...more })
const gets = (load: number, throughput: number, more: Partial<BenchRow> = {}) =>
  row('carillon', 'get', load, [round(throughput)], { promised, ...more })

function outcomes(
  rows: readonly BenchRow[],
  bytes = 100,
  skipped: Parameters<typeof judgedTargets>[2] = []
): Map<string, string> {
  return new Map(
    judgedTargets(rows, bytes, skipped).map(({ what, figure, in_flight, ratio, outcome, why }) => [
      `${what}, ${in_flight}, ${figure}`,
      why === '' ? `${outcome}: ${ratio}` : `${outcome}: ${why}`
    ])
  )
}

t.test('targets: goal reached → met, only the floor → must met, neither → missed', async t => {
  const etcd = row('etcd', 'put', 64, [round(1_000)])
  const name = 'flushed put, W=2, against etcd, 64, throughput'
  for (const [throughput, outcome] of [
    [5_000, 'met: 5'],
    [4_990, 'must met: 4.99'],
    [2_500, 'must met: 2.5'],
    [2_490, 'missed: 2.49']
  ] as const)
    t.equal(outcomes([puts(64, throughput), etcd]).get(name), outcome)
  const found = outcomes([puts(64, 5_000), etcd])
  t.match(found.get('quorum get, R=2, against etcd, 64, throughput'), 'not measured: no gets with N=3, R=2, 64 in flight')
  t.equal(found.get('put, W=2, against NATS JetStream KV, 256, throughput'), 'not measured: nats-kv was not part of this run')
})

t.test('targets: if lower is better, the goal is the lower bound', async t => {
  const at = (p50: number) => row('carillon', 'get', 1, [round(1_000, p50)], { promised })
  const kv = row('nats-kv', 'get', 1, [round(3_000, 1)])
  const name = 'get, R=2, against NATS JetStream KV, 1, p50'
  t.equal(outcomes([at(0.6), kv]).get(name), 'met: 0.6')
  t.equal(outcomes([at(0.8), kv]).get(name), 'must met: 0.8')
  t.equal(outcomes([at(0.81), kv]).get(name), 'missed: 0.81')
  const target = judgedTargets([at(0.6), kv], 100, []).find(each => each.what.startsWith('get') && each.figure === 'p50')
  fits(t, target, { must: '≤ 0.8', goal: '≤ 0.6', wanted: '≤ 0.6' })
})

t.test('targets: the CPU of servers excludes the client', async t => {
  const own = row('carillon', 'put', 64, [round(1_000, 1, 900, 200)], { promised })
  const kv = row('nats-kv', 'put', 64, [round(1_000, 1, 110, 100)])
  t.equal(outcomes([own, kv]).get('put, W=2, against NATS JetStream KV, 64, servers_cpu'), 'must met: 2')
})

t.test('targets: finds the modes of Redis by name, and gets with R=1 by their guarantees', async t => {
  const redis = (op: 'put' | 'get', mode: string, throughput: number) => row('redis', op, 256, [round(throughput)], { mode })
  const found = outcomes([
    puts(256, 60_000),
    gets(256, 70_000),
    gets(256, 112_000, { mode: 'R=1', promised: { ...promised, r: 1 } }),
    redis('put', 'connection per client', 20_000),
    redis('put', 'shared connection', 72_000),
    redis('get', 'connection per client', 56_000),
    redis('get', 'shared connection', 400_000)
  ])
  t.equal(found.get('put, W=2, against Redis SET + WAIT 1, a connection per client, 256, throughput'), 'met: 3')
  t.equal(found.get('get, R=1, against Redis GET, a connection per client, 256, throughput'), 'must met: 2')
})

t.test('targets: flushed against committed puts, whichever is the usual mode', async t => {
  const committed = { ...promised, durability: 'committed' } as const
  const name = 'flushed puts against committed ones, 64, throughput'
  t.equal(outcomes([puts(64, 900), puts(64, 1_000, { mode: 'committed', promised: committed })]).get(name), 'must met: 0.9')
  t.equal(outcomes([puts(64, 1_000, { promised: committed }), puts(64, 800, { mode: 'flushed' })]).get(name), 'missed: 0.8')
})

t.test('targets: other guarantees, other sizes or skipped peers → not measured, with the reason', async t => {
  const etcd = row('etcd', 'put', 64, [round(1_000)])
  const name = 'flushed put, W=2, against etcd, 64, throughput'
  t.equal(
    outcomes([puts(64, 9_000, { promised: { ...promised, w: 1 } }), etcd]).get(name),
    'not measured: no flushed puts with N=3, W=2, 64 in flight'
  )
  const { promised: _, ...unknown } = puts(64, 9_000)
  t.match(outcomes([unknown, etcd]).get(name), 'not measured')
  t.equal(
    outcomes([puts(64, 9_000), etcd], 1_000).get(name),
    'not measured: the values have 1000 bytes, but the target is for 100'
  )
  const skipped = [{ peer: 'etcd', reason: 'no program', is_failure: false }]
  t.equal(outcomes([puts(64, 9_000)], 100, skipped).get(name), 'not measured: etcd was skipped')
})

t.test(
  'doors: HTTP is compared with a peer’s HTTP, the others with its own protocol, and each only at the same load',
  async t => {
    const own = (door: 'client' | 'nats' | 'http', throughput: number) =>
      row('carillon', 'get', 64, [round(throughput)], { door, promised })
    const paced = { in_flight: null, rate: 1_000 }
    const rows = [
      ...[own('client', 900), own('nats', 600), own('http', 300)],
      { ...own('nats', 1_000), ...paced },
      row('etcd', 'get', 64, [round(200)]),
      row('etcd', 'get', 64, [round(100)], { door: 'http' }),
      row('nats-kv', 'get', 64, [round(1_000)]),
      row('nats-kv', 'get', 64, [round(500)], paced)
    ]
    t.same(
      ratiosOf(rows).map(({ door, peer, rate, throughput }) => `${door} ${peer} ${rate} ${throughput}`),
      [
        'client etcd null 4.5',
        'client nats-kv null 0.9',
        'nats etcd null 3',
        'nats nats-kv null 0.6',
        'http etcd null 3',
        'http nats-kv null 0.3',
        'nats nats-kv 1000 2'
      ]
    )
    t.same(
      judgedTargets(rows, 100, [], ['nats', 'http']).map(({ ratio, outcome }) => `${ratio} ${outcome}`),
      ['null not measured', '0.6 must met', 'null not measured', '3 must met']
    )
  }
)
