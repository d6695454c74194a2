// test: slow
import t from 'tap'
import type { WorkReply } from '../../../actors/repair/work/work-protocol.ts'
import type { RingView } from '../../../actors/ring/ring-view.ts'
import { bucketDefaults } from '../../../model/bucket-properties.ts'
import { keyOfText } from '../../../model/key.ts'
import { arrivalOf } from '../../../model/moves/ring-change.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { movesShown } from '../../../ops/plans/moves.ts'
import { withHostChanges } from '../../actors/host-views.ts'
import { fits } from '../../patterns.ts'
import { httpClusterRig, problemOf } from './http-rig.ts'

t.test('administration: cluster, ring, actors and explain → the documented members', async t => {
  const a = { zone: 'zone-a', pid: 100, http: '127.0.0.1:7071', version: versionWithRange('0.1.0') }
  const { ask, store } = await httpClusterRig(t, { members: { a } })
  const { epoch, hosts, owners } = store.view
  await ask('PUT', '/api/v1/store/k', { value: 1 })
  const cluster = (await ask('GET', '/api/v1/cluster')).json()
  fits(t, cluster, { cluster: 'carillon', epoch, datacenters: ['dc1'], plan: null })
  fits(t, cluster.hosts[0], {
    name: 'a',
    uid: 1,
    incarnation: 1,
    state: 'up',
    dc: 'dc1',
    zone: 'zone-a',
    weight: 1,
    pid: 100,
    http: '127.0.0.1:7071',
    nats: String,
    partitions: 16,
    version: '0.1.0'
  })
  const ring = (await ask('GET', '/api/v1/ring')).json()
  fits(t, ring, { epoch, partitions: 16, replicas: 3 })
  t.same(
    ring.owners,
    owners.map(list => list.map(at => hosts[at]!.name))
  )
  fits(t, (await ask('GET', '/api/v1/actors?host=b')).json(), {
    host: 'b',
    tree: { name: 'b', children: [{ name: 'system' }, { name: 'data' }, { name: 'main' }] }
  })
  const unknown = await ask('GET', '/api/v1/actors?host=zz')
  t.equal(unknown.statusCode, 404)
  t.match(problemOf(unknown)['detail'], /a, b, c/)

  const explained = (await ask('GET', '/api/v1/explain/default/k')).json()
  fits(t, explained, { bucket: 'default', key: 'k', partition: Number, hints: [], agree: true })
  t.same(
    explained.preference.map((replica: { host: string }) => replica.host),
    ring.owners[explained.partition]
  )
  fits(t, explained.preference[0], {
    role: 'primary',
    state: 'up',
    found: true,
    dots: [[String, 1]],
    siblings: 1,
    tombstone: false,
    digest: String,
    bytes: Number
  })
  // The door runs on host a.
  const second = explained.preference.find((replica: { host: string }) => replica.host !== 'a')
  store.plant(second.host, keyOfText('default', 'k'), undefined)
  t.equal((await ask('GET', '/api/v1/explain/default/k')).json().agree, false)
  store.kill(second.host)
  const afterKill = (await ask('GET', '/api/v1/explain/default/k')).json()
  fits(
    t,
    afterKill.preference.find((replica: { host: string }) => replica.host === second.host),
    { reached: false, found: false }
  )
})

t.test('work: one of three hosts is dead → the work of the others, and `reached: false` for the dead one', async t => {
  const { ask, store } = await httpClusterRig(t, { isRepairing: true })
  const reported = new Map<string, unknown>()
  store.change<Extract<WorkReply, { kind: 'work' }>>('work', (work, host) => (reported.set(host, work.items), work))
  store.clock.advance(5_000)
  store.kill('c')
  const { hosts } = (await ask('GET', '/api/v1/work')).json()
  fits(t, hosts, [
    { host: 'a', reached: true },
    { host: 'b', reached: true },
    { host: 'c', reached: false, items: [] }
  ])
  t.same(hosts[0].items, reported.get('a'))
  t.same(hosts[0].items.map(({ job }: { job: string }) => job).sort(), [
    'clear/a',
    'exchange/b',
    'exchange/c',
    'handoff/b',
    'handoff/c',
    'scrub/data-0'
  ])
  t.hasProps(hosts[0].items[0], ['kind', 'subject', 'state', 'ready', 'fence', 'lost', 'runs', 'figures', 'totals'])
})

t.test('buckets: properties → read, changed one by one, and refused by name if wrong', async t => {
  const { ask } = await httpClusterRig(t)
  t.same((await ask('GET', '/api/v1/buckets/b')).json(), { bucket: 'b', ...bucketDefaults })
  t.equal((await ask('PUT', '/api/v1/buckets/b', { w: 3 })).json().w, 3)
  const after = await ask('PUT', '/api/v1/buckets/b', { ttl: 60, resolver: 'last-write-wins' })
  fits(t, after.json(), { n: 3, w: 3, ttl: 60, resolver: 'last-write-wins' })
  t.same((await ask('PUT', '/api/v1/buckets/b', after.json())).statusCode, 200, 'the reply to GET can be sent back')
  for (const [body, named] of [
    [{ n: 99 }, /property n/],
    [{ colour: 'red' }, /"colour"/],
    [{ resolver: 'coin' }, /property resolver/],
    [{ n: 1 }, /property w/],
    [[], /JSON object/]
  ] as const) {
    const answer = await ask('PUT', '/api/v1/buckets/b', body)
    t.equal(answer.statusCode, 400)
    fits(t, problemOf(answer)['detail'], named)
  }
  t.equal((await ask('GET', '/api/v1/buckets/no%20name')).statusCode, 400)
  t.same((await ask('GET', '/api/v1/buckets')).json().buckets, ['b'])
})

t.test('buckets: null → resets one property to the cluster’s default; DELETE → resets all; the stored values stay', async t => {
  const { ask } = await httpClusterRig(t)
  await ask('PUT', '/api/v1/store/k?bucket=b', { value: 1 })
  await ask('PUT', '/api/v1/buckets/b', { n: 2, w: 2, ttl: 60 })
  fits(t, (await ask('PUT', '/api/v1/buckets/b', { ttl: null })).json(), { n: 2, w: 2, ttl: 0 })
  t.match(problemOf(await ask('PUT', '/api/v1/buckets/b', { colour: null }))['detail'], /"colour"/)
  for (const bucket of ['b', 'b', 'never']) t.equal((await ask('DELETE', `/api/v1/buckets/${bucket}`)).statusCode, 204)
  fits(t, (await ask('GET', '/api/v1/buckets/b')).json(), { n: 3, w: 0, ttl: 0 })
  t.same((await ask('GET', '/api/v1/buckets')).json().buckets, [])
  t.equal((await ask('GET', '/api/v1/store/k?bucket=b')).json().value, 1)
  t.equal((await ask('DELETE', '/api/v1/buckets/no%20name')).statusCode, 400)
})

t.test('keys: pages of any size → every key of the bucket once, without deleted ones', async t => {
  const { ask } = await httpClusterRig(t)
  const keys = Array.from({ length: 57 }, (_, index) => `user:${index}`)
  for (const key of keys) await ask('PUT', '/api/v1/store?bucket=people', { key, value: 1 })
  for (const key of ['user:3', 'user:44']) await ask('DELETE', `/api/v1/store/${key}?bucket=people`)
  await ask('PUT', '/api/v1/store?bucket=peopl', { key: 'user:1', value: 1 })
  await ask('PUT', '/api/v1/store?bucket=people', { key: 'other', value: 1 })
  const live = keys.filter(key => key !== 'user:3' && key !== 'user:44')
  for (const limit of [1, 7, 50, 1000]) {
    const seen: string[] = []
    let cursor = ''
    do {
      const page = (
        await ask('GET', `/api/v1/buckets/people/keys?prefix=user%3A&limit=${limit}${cursor === '' ? '' : `&cursor=${cursor}`}`)
      ).json()
      t.ok(page.keys.length <= limit)
      t.equal(page.coverage, 1)
      seen.push(...page.keys)
      cursor = page.cursor ?? ''
    } while (cursor !== '')
    t.same(seen.sort(), [...live].sort(), `limit ${limit}`)
  }
  t.same((await ask('GET', '/api/v1/buckets/people/keys?prefix=user%3A5&limit=1000')).json().keys.length, 8)
  t.same((await ask('GET', '/api/v1/buckets/people/keys?prefix=zzz')).json().keys, [])
  t.equal((await ask('GET', '/api/v1/buckets/people/keys?limit=1000')).json().keys.length, live.length + 1)
})

t.test('keys: 2,400 keys, pages of any size → every key once, in order; from and to limit them', async t => {
  const { ask } = await httpClusterRig(t)
  const keys = Array.from({ length: 2_400 }, (_, index) => `k${index}`)
  for (let from = 0; from < keys.length; from += 800) {
    const operations = keys.slice(from, from + 800).map(key => ({ op: 'put', key, value: 1 }))
    t.equal((await ask('POST', '/api/v1/buckets/many/batch', { operations })).statusCode, 200)
  }
  const listed = async (limit: number): Promise<string[]> => {
    const seen: string[] = []
    for (let cursor = ''; ; ) {
      const page = (await ask('GET', `/api/v1/buckets/many/keys?limit=${limit}${cursor}`)).json()
      t.ok(page.keys.length <= limit)
      seen.push(...page.keys)
      if (page.cursor === null) return seen
      cursor = `&cursor=${page.cursor}`
    }
  }
  const all = await listed(1_000)
  t.same(all, keys.toSorted())
  const range = (await ask('GET', '/api/v1/buckets/many/keys?from=k1999&to=k2001&prefix=k')).json()
  fits(t, range, { keys: ['k1999', 'k2', 'k20', 'k200', 'k2000'], cursor: null, coverage: 1 })
  t.same((await ask('GET', '/api/v1/buckets/many/keys?from=k5&to=k51&prefix=k50&limit=3')).json().keys, ['k50', 'k500', 'k501'])
  const latest = (await ask('GET', '/api/v1/buckets/many/keys?from=k1999&to=k2001&reverse=true&consistency=quorum')).json()
  t.same(latest.keys, range.keys.toReversed())
  for (const wrong of ['reverse=1', 'consistency=all'])
    t.equal((await ask('GET', `/api/v1/buckets/many/keys?${wrong}`)).statusCode, 400)
  for (const limit of [70, 149, 600, 999]) t.same(await listed(limit), all, `limit ${limit}`)
})

t.test('keys: two pages without values, then one with them → it has the values, though keys alone were read ahead', async t => {
  const { ask } = await httpClusterRig(t)
  for (const key of 'abcdef') await ask('PUT', `/api/v1/store/${key}?bucket=b`, { value: key })
  const page = async (query: string) => (await ask('GET', `/api/v1/buckets/b/keys?limit=1${query}`)).json()
  const second = await page(`&cursor=${(await page('')).cursor}`)
  t.same((await page(`&cursor=${second.cursor}&values=true`)).pairs, [{ key: 'c', value: 'c' }])
})

t.test('keys: previews → the beginning, size and expiry of the newest value, and the number of siblings', async t => {
  const { ask } = await httpClusterRig(t)
  for (const value of ['old', 'x'.repeat(300)])
    await ask('PUT', '/api/v1/buckets/b/keys/k', value, { 'content-type': 'text/plain' })
  const beginning = Buffer.from('x'.repeat(120)).toString('base64')
  t.same((await ask('GET', '/api/v1/buckets/b/keys?previews=true')).json().pairs, [
    { key: 'k', beginning_base64: beginning, content_type: 'text/plain', bytes: 300, ttl: null, siblings: 2 }
  ])
  t.match(problemOf(await ask('GET', '/api/v1/buckets/b/keys?previews=true&values=true'))['detail'], /choose one/)
})

t.test('keys: a key that is not text → as an object, or in base64url', async t => {
  const { ask } = await httpClusterRig(t)
  await ask('PUT', '/api/v1/buckets/b/keys/_wA?encoding=base64url', '{"x":1}', { 'content-type': 'application/json' })
  t.same((await ask('GET', '/api/v1/buckets/b/keys')).json().keys, [{ key_base64: '/wA=' }])
  t.same((await ask('GET', '/api/v1/buckets/b/keys?encoding=base64url')).json().keys, ['_wA'])
  t.same((await ask('GET', '/api/v1/buckets/b/keys?encoding=base64url&prefix=_w')).json().keys, ['_wA'])
  t.same((await ask('GET', '/api/v1/buckets/b/keys?values=true')).json().pairs, [
    { key: { key_base64: '/wA=' }, value: { x: 1 } }
  ])
})

t.test('keys: no replica answers → coverage 0, and 503 with strict=true; wrong parameters → 400', async t => {
  const { ask, store } = await httpClusterRig(t)
  await ask('PUT', '/api/v1/store?bucket=b', { key: 'k', value: 1 })
  store.kill('b')
  fits(
    t,
    (await ask('GET', '/api/v1/buckets/b/keys')).json(),
    { keys: ['k'], coverage: 1 },
    'with one host dead, another replica answers'
  )
  store.change('range-read', () => undefined)
  const partial = (await ask('GET', '/api/v1/buckets/b/keys?timeout=500')).json()
  fits(t, partial, { keys: [], cursor: null, coverage: 0 })
  const strict = await ask('GET', '/api/v1/buckets/b/keys?strict=true&timeout=500')
  t.equal(strict.statusCode, 503)
  fits(t, problemOf(strict), { code: 'quorum_unavailable', needed: 1, answered: 0 })
  for (const query of ['cursor=nonsense', 'cursor=W10', 'limit=0', 'limit=1001', 'strict=yes', 'timeout=0', 'nonsense=1']) {
    t.equal((await ask('GET', `/api/v1/buckets/b/keys?${query}`)).statusCode, 400, query)
  }
})

t.test('batch: some of eight operations are wrong → one result for each, in order, and the others are carried out', async t => {
  const { ask } = await httpClusterRig(t)
  const operations = [
    { op: 'put', key: 'a', value: { deep: [1, ']}', '"'] } },
    { op: 'create', key: 'b', value: null },
    { op: 'get', key: 'missing' },
    { op: 'put', key: 'big', value: 'x'.repeat(11_000) },
    { op: 'put', key: '\ud800', value: 1 },
    { op: 'fly', key: 'a' },
    { op: 'put', key: 'c' },
    { op: 'delete', key: 'missing', context: 'nonsense' }
  ]
  const answer = await ask('POST', '/api/v1/buckets/default/batch', { operations })
  t.equal(answer.statusCode, 200)
  const { results } = answer.json()
  t.same(
    results.map((result: { status: number }) => result.status),
    [201, 201, 404, 413, 400, 400, 400, 400]
  )
  fits(t, results[0], { op: 'put', message: 'key stored', key: 'a', value: { deep: [1, ']}', '"'] }, context: String })
  fits(t, results[3], { code: 'too_large', limit: 10_240, size: 11_005 })
  const second = (
    await ask('POST', '/api/v1/buckets/default/batch', {
      operations: [
        { op: 'get', key: 'a' },
        { op: 'create', key: 'b', value: 1 },
        { op: 'delete', key: 'a' }
      ]
    })
  ).json()
  t.same(
    second.results.map((result: { status: number }) => result.status),
    [200, 409, 204]
  )
})

t.test('batch: a malformed body → 400; too many operations → 413', async t => {
  const { ask, store } = await httpClusterRig(t)
  for (const body of [{}, { operations: {} }, { operations: [], more: 1 }, [], '{"operations":[}']) {
    t.equal((await ask('POST', '/api/v1/buckets/b/batch', body)).statusCode, 400)
  }
  const many = { operations: Array.from({ length: 1001 }, () => ({ op: 'get', key: 'k' })) }
  const answer = await ask('POST', '/api/v1/buckets/b/batch', many)
  t.equal(answer.statusCode, 413)
  fits(t, problemOf(answer), { limit: 1000, size: 1001 })
  t.equal((await ask('POST', '/api/v1/buckets/b/batch?context=x', { operations: [] })).statusCode, 400)
  t.equal(store.requests.length, 0)
  t.same((await ask('POST', '/api/v1/buckets/b/batch', { operations: [] })).json(), { results: [] })
})

t.test('health: two of three hosts down → /healthz says alive, /readyz says what is missing', async t => {
  const { ask, store } = await httpClusterRig(t)
  t.same((await ask('GET', '/healthz')).json(), { status: 'alive' })
  t.equal((await ask('GET', '/readyz')).statusCode, 200)
  store.core.setView(withHostChanges(store.view, { b: { state: 'down' }, c: { state: 'down' } }))
  const notReady = await ask('GET', '/readyz')
  t.equal(notReady.statusCode, 503)
  fits(t, notReady.json(), {
    status: 'not ready',
    missing: [/partition 0 has 1 of 3 reachable owners, but needs 2/, /^partition 1/, /^partition 2/, 'and 13 more partitions']
  })
  const metrics = await ask('GET', '/metrics')
  t.match(metrics.headers['content-type'], /^text\/plain/)
  t.match(metrics.body, /^carillon_deletes_total\S* 0$/m)
})

t.test('openapi: the document → names every route; its page → loads nothing from other servers', async t => {
  const { ask } = await httpClusterRig(t)
  const { openapi, paths } = (await ask('GET', '/openapi.json')).json()
  t.equal(openapi, '3.1.0')
  for (const path of [
    '/api/v1/store',
    '/api/v1/store/{key}',
    '/api/v1/buckets/{bucket}',
    '/api/v1/buckets/{bucket}/keys',
    '/api/v1/buckets/{bucket}/keys/{key}',
    '/api/v1/buckets/{bucket}/batch',
    '/api/v1/buckets/{bucket}/jobs',
    '/healthz',
    '/readyz',
    '/metrics',
    '/api/v1/cluster',
    '/api/v1/ring',
    '/api/v1/actors',
    '/api/v1/work',
    '/api/v1/explain/{bucket}/{key}',
    '/api/v1/events'
  ]) {
    t.ok(path in paths, path)
  }
  const page = await ask('GET', '/docs/')
  t.equal(page.statusCode, 200)
  t.notMatch(page.body, /(?:src|href)="https?:/)
  fits(t, page.headers, {
    'content-type': /^text\/html/,
    'content-security-policy': /default-src 'self'/,
    'x-content-type-options': 'nosniff'
  })
  fits(t, (await ask('GET', '/docs/static/swagger-ui.css')).headers, { 'content-type': /^text\/css/ })
  t.match((await ask('GET', '/docs')).body, 'src="./docs/static/swagger-ui-bundle.js"', 'for a proxy that adds a prefix')
  fits(t, (await ask('GET', '/docs/nothing')).headers, { 'content-type': /^application\/problem\+json/ })
})

t.test('the place of a key → the partition and the owners that explain names; a bad key or bucket is refused', async t => {
  const { ask } = await httpClusterRig(t)
  const { partition, preference } = (await ask('GET', '/api/v1/explain/carts/a%2Fb%20%C3%A4')).json()
  const owners = preference.map(({ host }: { readonly host: string }) => host)
  t.strictSame((await ask('GET', '/api/v1/buckets/carts/place?key=a%2Fb+%C3%A4')).json(), { partition, owners })
  for (const path of ['carts/place', 'carts/place?key=', 'no%20name/place?key=k'])
    t.equal((await ask('GET', `/api/v1/buckets/${path}`)).statusCode, 400, path)
  t.strictSame((await ask('GET', '/api/v1/ring/moves')).json(), { moves: [], bytes: 0 })
})

t.test('the ring changes → a move is copied if its host says so or has arrived, but not for an earlier change', async t => {
  const arrival = arrivalOf('0000abcd', 7)
  const hosts = ['a', 'b', 'c', 'd'].map(name => ({ name, arrived: name === 'd' ? arrival : '' }))
  const rings = { owners: [[0], [0], [0], [0], [0]], future: [[0], [1], [1], [2], [3]] }
  const view = { epoch: '0000abcd', moving: 7, hosts, ...rings } as unknown as RingView
  const status = { kind: 'transfer', runs: 1, pairs: 1, bytes: 10, bytesPerSecond: 0 } as const
  const { moves, bytes } = movesShown(view, [
    { ...status, host: 'b', arrival, copied: [2] },
    { ...status, host: 'c', arrival: 'earlier', copied: [3] },
    { ...status, host: 'd', arrival }
  ])
  t.strictSame(
    moves.map(({ partition, host, copied }) => `${partition} ${host} ${copied}`),
    ['1 b false', '2 b true', '3 c false', '4 d true']
  )
  t.equal(bytes, 20)
})

t.test('the ring changes while a host is down → it blocks the change, unless it is being taken out or is a spare', async t => {
  const blockersWith = (index: number, changes: object) => {
    const hosts = ['up', 'joining', 'joining'].map((standing, at) => ({
      name: 'abc'[at],
      standing,
      state: standing,
      ...(at === index && { state: 'down', ...changes })
    }))
    return movesShown({ epoch: '0000abcd', moving: 7, hosts, owners: [[0]], future: [[1]] } as unknown as RingView, []).blocked_by
  }
  t.strictSame([blockersWith(0, {}), blockersWith(1, {})], [['a'], ['b']])
  for (const blockers of [blockersWith(0, { isRemoving: true }), blockersWith(0, { isReplaced: true }), blockersWith(2, {})])
    t.equal(blockers, undefined)
})

t.test('no replica answers a listing → only one that has the option strict advises leaving it out', async t => {
  const { ask, store } = await httpClusterRig(t)
  store.change('range-read', () => undefined)
  const [keys, locks] = [await ask('GET', '/api/v1/buckets/b/keys?strict=true&timeout=500'), await ask('GET', '/api/v1/locks')]
  fits(t, problemOf(keys), { code: 'quorum_unavailable', detail: /list without strict=true/ })
  fits(t, problemOf(locks), { code: 'quorum_unavailable', detail: /: try again when the hosts of that partition are up$/ })
})
