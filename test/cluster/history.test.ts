import { connect } from 'nats'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import type { BusiestOfHosts } from '../../ops/busiest/busiest.ts'
import type { HistoryFigure } from '../../model/history/host-totals.ts'
import { fits } from '../patterns.ts'
import { ask, startCluster } from './cluster-rig.ts'

/** Two intervals, on a machine that is busy with other tests. */
const sampledMs = 60_000

t.test('history: a host serves requests → the sums of its history are the counters of /metrics', async t => {
  const cluster = await startCluster(t, { hosts: 1 })
  const { httpPort, natsPort } = cluster.hosts[0]!
  const history = () => ask<HostHistoryShown>(httpPort, '/api/v1/history')
  const counter = async (series: string): Promise<number> => {
    const page = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
    const line = page.split('\n').find(line => line.startsWith(`carillon_${series} `))
    return Number(line?.split(' ')[1] ?? 0)
  }
  const writes = () => counter('request_seconds_count{operation="put"}')
  const reads = () => counter('request_seconds_count{operation="get"}')
  const summed = ({ figures, seconds }: HostHistoryShown, figure: HistoryFigure): number =>
    Math.round(figures[figure].reduce<number>((sum, rate, at) => sum + (rate ?? 0) * seconds[at]!, 0))

  const store = `http://127.0.0.1:${httpPort}/api/v1/store`
  const headers = { 'content-type': 'application/json' }
  for (let key = 0; key < 30; key++) {
    t.equal((await fetch(`${store}/key-${key}`, { method: 'PUT', headers, body: '{"value":1}' })).status, 201)
    t.equal((await fetch(`${store}/key-${key}`)).status, 200)
  }
  for (let key = 0; key < 11; key++) t.equal((await fetch(`${store}/key-${key}`, { method: 'DELETE' })).status, 204)
  const readsBefore = await reads()
  let shown = await history()
  const intervals = shown.times.length
  await until(
    'the next interval ends',
    async () => {
      shown = await history()
      return shown.times.length > intervals + 1
    },
    sampledMs
  )
  t.equal(summed(shown, 'puts_per_second') + summed(shown, 'deletes_per_second'), await writes())
  t.equal(summed(shown, 'deletes_per_second'), 11)
  const sum = summed(shown, 'gets_per_second')
  // Reads go on, because the host probes itself.
  t.ok(readsBefore <= sum && sum <= (await reads()), `${readsBefore} ≤ ${sum}`)
  // The client sent 30 puts, 30 gets and 11 deletes. The hosts' own tests do not count.
  t.equal(summed(shown, 'entered_per_second'), 71)
  const busiest = await ask<BusiestOfHosts>(httpPort, '/api/v1/busiest')
  fits(t, busiest.clients, [{ client: '127.0.0.1', hour: { requests: 71, errors: 0, share: 1 } }])
  fits(t, busiest.buckets, [{ bucket: 'default', hour: { requests: 71, share: 1 } }])
  t.equal(busiest.keys.find(({ key }) => key === 'key-0')?.hour.requests, 3, 'a put, a get and a delete')
  const last = (figure: HistoryFigure): number => shown.figures[figure].at(-1) ?? -1
  t.ok(last('cpu_cores') > 0)
  t.ok(last('memory_bytes') > 2 ** 24)
  t.ok(last('disk_bytes') >= last('disk_used_bytes') && last('disk_used_bytes') > 0)
  t.ok(last('event_loop_delay_ms') >= 5)

  const connection = await connect({ servers: `127.0.0.1:${natsPort}` })
  t.teardown(() => connection.close())
  const operations = ['a', 'b', 'c'].map(key => ({ op: 'get', key }))
  await connection.request('carillon.kv.batch.default', JSON.stringify({ operations }), { timeout: sampledMs })
  t.equal(await counter('requests_entered_total{protocol="nats"}'), 3)
})
