import t from 'tap'
import type { BusiestShown } from '../../../actors/membership/host-protocol.ts'
import { fullAccess } from '../../../model/access/access.ts'
import type { Role } from '../../../model/access/role.ts'
import { LoadCounts } from '../../../model/busiest/load-counts.ts'
import { type BusyNames, LoadHistory, noLoad } from '../../../model/busiest/load-history.ts'
import type { HistoryShown } from '../../../model/history/figure-history.ts'
import { keyOf, keyOfText } from '../../../model/key.ts'
import type { MachineFacts } from '../../../model/machine-facts.ts'
import { overloadFindings } from '../../../ops/findings/overload-findings.ts'
import { fits } from '../../patterns.ts'
import { httpClusterRig, httpRig, problemOf } from './http-rig.ts'

/** 20 requests: a quarter of them from a client without a name, and for a key that is not text. */
function busiest(): BusiestShown {
  const shown = (names: readonly { readonly name: string; readonly places: readonly string[] }[]): BusyNames => {
    const history = new LoadHistory(4, 10_000)
    const named = names.map((name, at) => ({ ...name, requests: at === 0 ? 15 : 5, bytes: 0, errors: 0 }))
    history.add(named, noLoad)
    return history.shown()
  }
  const named = (...names: readonly string[]) => names.map(name => ({ name, places: [] }))
  return {
    clients: shown([{ name: 'orders', places: ['10.0.0.1'] }, ...named('10.0.0.2')]),
    buckets: shown(named('default')),
    keys: shown(named(keyOfText('default', 'cart'), keyOf('default', Buffer.from([0xff, 0]))))
  }
}

t.test('busiest: all hosts, or one → the clients with their shares, and the hosts that did not answer', async t => {
  const { ask, store } = await httpClusterRig(t)
  store.inspect(() => ({ busiest }))
  const shown = (await ask('GET', '/api/v1/busiest')).json()
  fits(t, shown, { hosts: ['a', 'b', 'c'], silent: [], total: { minute: { requests: 60 }, hour: { requests: 60 } } })
  fits(t, shown.clients, [
    { client: 'orders', addresses: ['10.0.0.1'], minute: { requests: 45, share: 0.75 } },
    { client: '10.0.0.2', addresses: [], minute: { requests: 15, share: 0.25 }, hour: { requests: 15 } }
  ])
  t.equal(shown.clients[0].requests_per_minute.length, 60)
  fits(t, shown.buckets, [{ bucket: 'default', minute: { requests: 45, share: 1 }, hour: { requests: 45, share: 1 } }])
  fits(t, shown.keys, [
    { bucket: 'default', key: 'cart', minute: { requests: 45, share: 0.75 } },
    { bucket: 'default', key_base64: '/wA=', minute: { requests: 15, share: 0.25 } }
  ])
  store.kill('c')
  fits(t, (await ask('GET', '/api/v1/busiest')).json(), { hosts: ['a', 'b'], silent: ['c'], total: { minute: { requests: 40 } } })
  fits(t, (await ask('GET', '/api/v1/busiest?host=b')).json(), {
    hosts: ['b'],
    clients: [{ minute: { requests: 15 } }, { minute: { requests: 5 } }]
  })
  const unknown = await ask('GET', '/api/v1/busiest?host=zz')
  t.equal(unknown.statusCode, 404)
  t.match(problemOf(unknown)['detail'], /a, b, c/)
})

t.test('findings: hosts refuse requests for overload → the heaviest client is named, but only to operators', async t => {
  const { store } = await httpClusterRig(t)
  const history = { interval_seconds: 10, seconds: [10], figures: { overloaded_per_second: [50] } } as unknown as HistoryShown
  const machine = () => ({}) as MachineFacts
  store.change('host-machine', () => undefined)
  store.inspect(() => ({ busiest, machine, describe() {}, history: (_samples, _isLive, take) => take(history) }))
  const findingFor = async (role: Role) => overloadFindings(await store.admin.checkup({ ...fullAccess, role }))[0]!
  const { hosts, detail, remedy } = await findingFor('operator')
  const what = 'refused 1500 requests in the last minute because of overload: the busiest client'
  t.strictSame([hosts, detail], [['a', 'b', 'c'], `${what}, "orders" at 10.0.0.1, caused 75 % of the load`])
  t.match(remedy, 'reduce the concurrency of the busiest client')
  t.equal((await findingFor('writer')).detail, `${what} caused 75 % of the load`)
})

t.test('HTTP clients: with a name, without, a batch, a wrong request → counted by name or address', async t => {
  const clients = new LoadCounts(8)
  const { ask } = await httpRig(t, { clients })
  const named = { 'carillon-client': ` ${'shop'.repeat(20)}` }
  await ask('PUT', '/api/v1/store/a', { value: 1 }, named)
  await ask('GET', '/api/v1/store/a', undefined, named)
  await ask('GET', '/api/v1/store/missing')
  await ask('PUT', '/api/v1/store/a', 'not JSON')
  const operations = [1, 2, 3].map(key => ({ op: 'get', key: `${key}` }))
  await ask('POST', '/api/v1/buckets/b/batch', { operations })
  await ask('GET', '/api/v1/cluster')
  const counted = new Map(clients.take().named)
  fits(t, counted.get('shop'.repeat(16)), { requests: 2, errors: 0, place: '127.0.0.1' })
  fits(t, counted.get('127.0.0.1'), { requests: 5, errors: 1, place: '' })
  t.ok(counted.get('127.0.0.1')!.bytes > 100)
  t.equal(counted.size, 2)
})
