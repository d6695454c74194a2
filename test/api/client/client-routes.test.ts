import t from 'tap'
import { keepTtl } from '../../../actors/coordinator/option-table.ts'
import { Routes } from '../../../api/requests/routes.ts'
import type { StoreCore } from '../../../api/requests/store-core.ts'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { withHostChanges } from '../../actors/host-views.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { acceptAll, Coordinators, got, putOf, rejection, ringOf, written } from './client-coordinators.ts'

const hosts = ['a', 'b', 'c']
const view = ringOf(hosts)
const key = keyOfText('default', 'alice')
const partition = partitionOf(positionOf(key), view.partitions)
/** Preference list of `key`, by host name. */
const owners = view.owners[partition]!.map(index => hosts[index]!)

t.test('store core: 30 requests in one turn → to one owner; 300 → to all three', async t => {
  const cluster = new Coordinators(hosts, acceptAll)
  const core = cluster.core({ view })
  const sharesOf = async (requests: number) => {
    cluster.requests.length = 0
    await cluster.settle(Promise.all(Array.from({ length: requests }, () => core.put(putOf(key), {}, 1_000))))
    return owners.map(host => cluster.requests.filter(each => each.at === host).length).sort((a, b) => b - a)
  }
  t.same(await sharesOf(30), [30, 0, 0])
  t.same(await sharesOf(300), [128, 128, 44])
  await core.close()
})

t.test('store core: gets and puts over many turns → spread over all owners; conditional writes → to the first', async t => {
  const cluster = new Coordinators(hosts, acceptAll)
  const core = cluster.core({ view })
  const hostsAsked = async (work: () => Promise<unknown>) => {
    cluster.requests.length = 0
    for (let turn = 0; turn < 30; turn += 1) await cluster.settle(work())
    return new Set(cluster.requests.map(each => each.at)).size
  }
  t.equal(await hostsAsked(() => core.get(key, {}, 1_000)), 3)
  t.equal(await hostsAsked(() => core.put(putOf(key), {}, 1_000)), 3)
  for (const work of [
    () => core.put(putOf(key, { mode: 'create' }), {}, 1_000),
    () => core.put(putOf(key, { ifMatch: 'ab' }), {}, 1_000),
    () => core.delete({ key, context: undefined, ifMatch: 'ab' }, {}, 1_000)
  ]) {
    t.equal(await hostsAsked(work), 1)
    t.equal(cluster.requests[0]!.at, owners[0])
  }
  await core.close()
})

t.test('store core: a preferred host that is an owner → gets all requests', async t => {
  const cluster = new Coordinators(hosts, acceptAll)
  const core = cluster.core({ view, preferredHost: 'b' })
  await cluster.settle(Promise.all(Array.from({ length: 20 }, () => core.get(key, {}, 1_000))))
  t.same([...new Set(cluster.requests.map(each => each.at))], ['b'])
  await core.close()
})

t.test('store core: a silent coordinator → delays one get, is avoided, and is then probed by one get at a time', async t => {
  let isSilent = true
  const cluster = new Coordinators(hosts, (request, at) =>
    isSilent && at.startsWith(`${owners[0]}.`) ? undefined : acceptAll(request)
  )
  const core = cluster.core({ view })
  const hedgesOf30Gets = async () => {
    const hedgesBefore = core.figures().hedges
    for (let i = 0; i < 30; i += 1) await cluster.settle(core.get(key, {}, 400))
    return core.figures().hedges - hedgesBefore
  }
  t.equal(await hedgesOf30Gets(), 1)
  cluster.clock.advance(1_500)
  t.equal(await hedgesOf30Gets(), 1, 'the probe after the penalty')
  isSilent = false
  cluster.clock.advance(10_000)
  cluster.requests.length = 0
  t.equal(await hedgesOf30Gets(), 0)
  t.equal(cluster.requests.filter(each => each.at === owners[0]).length, 10, 'it gets its share again')
  await core.close()
})

t.test('store core: puts to a host that has died → sent to another host at once', async t => {
  const cluster = new Coordinators(hosts, acceptAll)
  const core = cluster.core({ view })
  cluster.kill(owners[1]!)
  await cluster.settle(Promise.all(Array.from({ length: 30 }, () => core.put(putOf(key), {}, 1_000))))
  t.equal(cluster.requests.length, 30)
  t.ok(cluster.clock.now() < 20, `it took ${cluster.clock.now()} ms`)
  const { retries } = core.figures()
  t.equal(retries, 30, 'all puts had been sent to the dead host')
  await cluster.settle(Promise.all(Array.from({ length: 30 }, () => core.put(putOf(key), {}, 1_000))))
  t.equal(core.figures().retries, retries, 'the dead host is avoided')
  await core.close()
})

t.test(
  'store core: a host dies between two batches → a put of the first may have arrived and is not sent again, one of the second is',
  async t => {
    const cluster = new Coordinators(hosts, (request, at) => (at.startsWith(`${owners[0]}.`) ? undefined : acceptAll(request)), 5)
    const core = cluster.core({ view })
    const first = rejection(core.put(putOf(key, { mode: 'create' }), {}, 300))
    cluster.clock.advance(16)
    t.equal(cluster.requests.length, 1)
    cluster.kill(owners[0]!)
    const second = core.put(putOf(key, { mode: 'create' }), {}, 300)
    const read = core.get(key, {}, 300)
    fits(t, await cluster.settle(first), { code: 'timeout', outcome: 'indeterminate' })
    await cluster.settle(second)
    await cluster.settle(read)
    t.same(
      cluster.requests.filter(each => each.request.kind === 'put').map(each => each.at),
      owners.slice(0, 2)
    )
    await core.close()
  }
)

t.test('store core: replies with another epoch → the ring is requested, at first every 200 ms, then less often', async t => {
  let stale = 0
  const cluster = new Coordinators(hosts, () => got({ epoch: '00000002' }))
  const core = cluster.core({ view, onStale: () => void (stale += 1) })
  await cluster.settle(Promise.all(Array.from({ length: 50 }, () => core.get(key, {}, 1_000))))
  t.equal(stale, 1)
  cluster.clock.advance(250)
  await cluster.settle(core.get(key, {}, 1_000))
  t.equal(stale, 2)
  cluster.clock.advance(250)
  await cluster.settle(core.get(key, {}, 1_000))
  t.equal(stale, 2, 'earlier requests have brought no new ring')
  cluster.clock.advance(250)
  await cluster.settle(core.get(key, {}, 1_000))
  t.equal(stale, 3)
  core.setView({ ...view, epoch: '00000002' })
  cluster.clock.advance(1_000)
  await cluster.settle(core.get(key, {}, 1_000))
  t.equal(stale, 3)
  await core.close()
})

t.test('store core: the first owner is down in the ring → avoided until a new ring shows it as up', async t => {
  const cluster = new Coordinators(hosts, acceptAll)
  const core = cluster.core({ view: ringOf(hosts, {}, { [owners[0]!]: 'down' }) })
  await cluster.settle(Promise.all(Array.from({ length: 30 }, () => core.put(putOf(key, { mode: 'create' }), {}, 1_000))))
  t.same([...new Set(cluster.requests.map(each => each.at))], [owners[1]])
  core.setView(view)
  cluster.requests.length = 0
  await cluster.settle(core.put(putOf(key, { mode: 'create' }), {}, 1_000))
  t.equal(cluster.requests[0]!.at, owners[0])
  await core.close()
})

t.test('store core: all owners down or suspect → another host is asked', async t => {
  const four = ['a', 'b', 'c', 'd']
  const cluster = new Coordinators(four, acceptAll)
  const core = cluster.core({ view: ringOf(four, {}, { a: 'down', b: 'down', c: 'suspect' }) })
  await cluster.settle(core.get(key, {}, 1_000))
  t.equal(cluster.requests[0]!.at, 'd')
  await core.close()
})

t.test('store core: all hosts down → the request waits for a new ring', async t => {
  const cluster = new Coordinators(hosts, acceptAll)
  const core: StoreCore = cluster.core({
    view: ringOf(hosts, {}, { a: 'down', b: 'down', c: 'down' }),
    onStale: () => void cluster.clock.after(20, () => core.setView(view))
  })
  await cluster.settle(core.put(putOf(key), {}, 1_000))
  t.equal(cluster.requests.length, 1)
  await core.close()
})

t.test('store core: no ring yet → requests are refused, and ready() resolves once there is one', async t => {
  const cluster = new Coordinators(hosts, acceptAll)
  const core = cluster.core()
  fits(t, await rejection(core.get(key, {}, 1_000)), { code: 'unavailable' })
  const ready = core.ready()
  core.setView(view)
  await ready
  await cluster.settle(core.get(key, {}, 1_000))
  await core.close()
})

t.test('I30: a set, a touch or a new form of ttl, while one host is of the release before → refused, and not sent', async t => {
  const cluster = new Coordinators(hosts, acceptAll)
  const viewWith = (most: number) => ({
    ...view,
    hosts: view.hosts.map((host, at) => ({
      ...host,
      version: versionWithRange('0.2.0', { least: 1, most: at === 0 ? most : 10 })
    }))
  })
  const core = cluster.core({ view: viewWith(9) })
  const puts = [{ mode: 'set' }, { mode: 'touch' }, { ttlSeconds: 0.5 }, { ttlSeconds: keepTtl }] as const
  for (const put of puts)
    await rejectsWith(t, core.put(putOf(key, put), {}, 1_000), { outcome: 'refused', message: /upgrade all hosts/ })
  await cluster.settle(core.put(putOf(key, { ttlSeconds: 5 }), {}, 1_000))
  t.equal(cluster.requests.length, 1)
  core.setView(viewWith(10))
  for (const put of puts) await cluster.settle(core.put(putOf(key, put), {}, 1_000))
  t.equal(cluster.requests.length, 5)
  await core.close()
})

t.test('store core: the first owner starts or stops → it gets no request, also none with a condition, unless all do', async t => {
  const cluster = new Coordinators(hosts, acceptAll)
  const core = cluster.core({ view: withHostChanges(view, { [owners[0]!]: { isAside: true } }) })
  const hostsAsked = async (mode: 'put' | 'create') => {
    cluster.requests.length = 0
    for (let turn = 0; turn < 6; turn += 1) await cluster.settle(core.put(putOf(key, { mode }), {}, 1_000))
    return [...new Set(cluster.requests.map(each => each.at))].sort()
  }
  t.same(await hostsAsked('put'), owners.slice(1).sort())
  t.same(await hostsAsked('create'), [owners[1]])
  core.setView(withHostChanges(view, Object.fromEntries(hosts.map(host => [host, { isAside: true }]))))
  t.same(await hostsAsked('create'), [owners[0]])
  await core.close()
})

for (const [how, delayMs] of [['takes 100 ms', 100] as const, ['is frozen for 0.4 s', 400] as const]) {
  t.test(`store core: a put every 2 ms, one owner ${how} → it gets under 2 % of them, and its share once it is well`, async t => {
    let isSlow = true
    const cluster: Coordinators = new Coordinators(hosts, (request, at) => {
      if (!isSlow || !at.startsWith('a.')) return acceptAll(request)
      return void cluster.clock.after(delayMs, () => {
        cluster.reply('a', request.replyTo, written)
        cluster.flush()
      })
    })
    const core = cluster.core({ view })
    const shareOfA = async () => {
      cluster.requests.length = 0
      const puts: Promise<unknown>[] = []
      for (let turn = 0; turn < 1_000; turn += 1, cluster.clock.advance(2)) puts.push(core.put(putOf(key), {}, 5_000))
      await cluster.settle(Promise.all(puts))
      return cluster.requests.filter(each => each.at === 'a').length / puts.length
    }
    t.ok((await shareOfA()) < 0.02)
    isSlow = false
    cluster.clock.advance(4_000)
    t.ok((await shareOfA()) > 0.3)
    await core.close()
  })
}

t.test('routes: a host is back under load → its share doubles until it is a third; a suspected one has it at once', async t => {
  const sharesAfter = (state: 'down' | 'suspect'): number[] => {
    const routes = new Routes(view, new Routes(withHostChanges(view, { c: { state } }), undefined, undefined), undefined)
    return [0, 3_000, 6_000, 30_000].map(
      nowMs =>
        Array.from({ length: 3_000 }, () => routes.pick(0, nowMs, false, undefined)).filter(each => each?.host === 'c').length
    )
  }
  t.same(sharesAfter('down'), [100, 200, 400, 1_000])
  t.same(sharesAfter('suspect'), [1_000, 1_000, 1_000, 1_000])
})
