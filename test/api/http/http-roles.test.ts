import { setTimeout as pause } from 'node:timers/promises'
import t from 'tap'
import type { Act, Audit, Refusal } from '../../../model/audit/audit.ts'
import type { BucketList } from '../../../ops/buckets/bucket-list.ts'
import { fits } from '../../patterns.ts'
import { httpRig, problemOf } from './http-rig.ts'
import { clusterToken, gateFor, userWith } from '../user-tokens.ts'

const settings = { token: clusterToken }

t.test('a route that does not say who may use it → the door does not start', async t => {
  const extend = (app: { get(path: string, handler: () => object): unknown }): void => void app.get('/api/v1/new', () => ({}))
  await t.rejects(httpRig(t, { extend }), /GET \/api\/v1\/new does not say who may use it/)
})

t.test('a grant for a prefix → no other keys, by any way of naming them', async t => {
  const user = await userWith('shop', 'writer', 'orders:eu-', '-config')
  const { ask, store } = await httpRig(t, { settings, gate: gateFor(user) })
  const statusOf = async (method: string, url: string, body?: unknown): Promise<number> =>
    (await ask(method, url, body, user.headers)).statusCode
  t.equal(await statusOf('PUT', '/api/v1/store/eu-1?bucket=orders', { value: 1 }), 201)
  t.equal(await statusOf('GET', '/api/v1/buckets/orders/keys/eu-1'), 200)
  const taken = store.requests.length
  for (const [method, url, body] of [
    ['GET', '/api/v1/store/eu-1'],
    ['GET', '/api/v1/store/us-1?bucket=orders'],
    ['GET', '/api/v1/store/eu?bucket=orders'],
    ['GET', `/api/v1/store/${Buffer.from('us-1').toString('base64url')}?bucket=orders&encoding=base64url`],
    ['GET', '/api/v1/buckets/orders/keys/us-1?bucket=orders'],
    ['GET', '/api/v1/buckets/orders%2dx/keys/eu-1'],
    ['GET', '/api/v1/buckets/orders/keys'],
    ['GET', '/api/v1/buckets/orders/keys?prefix=eu'],
    ['GET', '/api/v1/buckets/orders/keys?prefix=eu-&prefix='],
    ['GET', `/api/v1/buckets/orders/keys?prefix=eu-&encoding=base64url`],
    ['PUT', '/api/v1/store?bucket=orders', { key: 'us-1', value: 1 }],
    ['PUT', '/api/v1/buckets/config/keys/k', 1],
    ['DELETE', '/api/v1/store?bucket=orders', { key: 'us-1' }]
  ] as const)
    t.equal(await statusOf(method, url, body), 403, `${method} ${url}`)
  t.equal(store.requests.length, taken, 'no refused request reaches a coordinator')

  for (const key of ['aa', 'eu-2', 'eu-3', 'zz'])
    await ask('PUT', `/api/v1/store/${key}?bucket=orders`, { value: 1 }, { authorization: `Bearer ${clusterToken}` })
  const listed = await ask('GET', '/api/v1/buckets/orders/keys?prefix=eu-&limit=1', undefined, user.headers)
  const { keys, cursor } = listed.json<{ keys: readonly string[]; cursor: string }>()
  t.same(keys, ['eu-1'])
  const statusWith = async (after: string): Promise<number> => {
    const fields = JSON.parse(Buffer.from(cursor, 'base64url').toString()) as unknown[]
    const forged = Buffer.from(JSON.stringify([...fields.slice(0, 3), Buffer.from(after).toString('base64')])).toString(
      'base64url'
    )
    return statusOf('GET', `/api/v1/buckets/orders/keys?prefix=eu-&cursor=${forged}`)
  }
  t.equal(await statusWith('orders\0eu-2'), 200)
  for (const after of ['orders\0', 'orders\0a', 'a\0a', '']) t.equal(await statusWith(after), 400, `a forged cursor to ${after}`)
  t.equal(await statusOf('GET', '/api/v1/buckets/config/keys/k'), 404)
  t.equal(await statusOf('GET', '/api/v1/buckets/orders/keys?prefix=eu-1'), 200)
  const refused = problemOf(await ask('GET', '/api/v1/store/us-1?bucket=orders', undefined, user.headers))
  fits(t, refused, { code: 'forbidden', detail: /the user shop may not read orders\/us-1.*carillon grant shop orders/ })
})

t.test('the list of buckets → a user sees those of its grants, and figures only if a grant covers the whole bucket', async t => {
  const user = await userWith('shop', 'writer', 'orders:eu-', '-config')
  const { ask } = await httpRig(t, { settings, gate: gateFor(user) })
  const admin = { authorization: `Bearer ${clusterToken}` }
  await ask('PUT', '/api/v1/buckets/secret', { ttl: 60 }, admin)
  for (const bucket of ['orders', 'config', 'other']) await ask('PUT', `/api/v1/store/k?bucket=${bucket}`, { value: 1 }, admin)
  const listed = async (query: string, headers: Record<string, string>): Promise<readonly string[]> =>
    (await ask('GET', `/api/v1/bucket-list${query}`, undefined, headers))
      .json<BucketList>()
      .buckets.map(({ bucket, own, size }) => [bucket, ...own, size?.keys ?? '-'].join(' '))
  t.same(await listed('?figures=true', user.headers), ['config 1', 'orders -'])
  t.same(await listed('?figures=true', admin), ['config 1', 'orders 1', 'other 1', 'secret ttl 0'])
  t.same(await listed('', admin), ['secret ttl -'])
})

t.test('users over HTTP: added, granted, rotated, removed → the audit names who did it, and never a token', async t => {
  const admin = await userWith('root', 'admin')
  const gate = gateFor(admin)
  const acts: Act[] = []
  const refusals: Refusal[] = []
  const audit: Audit = { act: act => void acts.push(act), refused: refusal => void refusals.push(refusal) }
  const { ask } = await httpRig(t, { settings, gate, audit })
  const send = async (method: string, url: string, body?: unknown): Promise<Record<string, unknown>> =>
    (await ask(method, url, body, admin.headers)).json<Record<string, unknown>>()
  const added = await send('POST', '/api/v1/users', { user: 'shop', role: 'writer', grants: ['orders'], expires: '90d' })
  fits(t, added, { user: 'shop', role: 'writer', grants: [{ bucket: 'orders', prefix: '', read_only: false }] })
  t.match(added['token'], /^cu_shop\.[\w-]{32}$/)
  const granted = await send('POST', '/api/v1/users/shop/grants', { grants: [{ bucket: 'config', read_only: true }] })
  t.equal((granted['grants'] as unknown[]).length, 2)
  fits(t, await send('DELETE', '/api/v1/users/shop/grants', { grants: ['orders'] }), { grants: [{ bucket: 'config' }] })
  fits(t, await send('PUT', '/api/v1/users/shop', { role: 'reader', expires: 'never' }), { role: 'reader', expires: null })
  const rotated = await send('POST', '/api/v1/users/shop/token', {})
  t.not(rotated['token'], added['token'])
  fits(t, await send('GET', '/api/v1/users'), { users: [{ user: 'shop', role: 'reader' }] })
  t.same(await send('GET', '/api/v1/access'), { user: 'root', role: 'admin', reads: ['*'], writes: ['*'] })
  await send('DELETE', '/api/v1/users/shop')
  t.same(await send('GET', '/api/v1/users'), { users: [] })
  for (const [body, wrong] of [
    [{ user: 'a b', role: 'reader' }, /not a valid user name/],
    [{ user: 'internal', role: 'reader' }, /not a valid user name/],
    [{ user: 'x', role: 'root' }, /"role" is "root"/],
    [{ user: 'x' }, /no "role"/],
    [{ user: 'x', role: 'reader', grants: ['a/b'] }, /not a valid bucket name/],
    [{ user: 'x', role: 'reader', grants: ['*:a'] }, /cannot have a prefix/],
    [{ user: 'x', role: 'reader', grants: ['a:*'] }, /not a pattern: grant a$/],
    [{ user: 'x', role: 'reader', grants: [{ bucket: 'a', prefix: 'eu-*' }] }, /not a pattern: grant a:eu-$/],
    [{ user: 'x', role: 'reader', grants: ['a:\ud800'] }, /not valid text/],
    [{ user: 'x', role: 'reader', expires: '2001-01-01' }, /"expires"/],
    [{ user: 'x', role: 'reader', rights: 1 }, /"rights" is unknown/]
  ] as const)
    fits(t, await send('POST', '/api/v1/users', body), { status: 400, detail: wrong })
  t.equal(acts.filter(({ user }) => user === 'root').length, acts.length)
  t.ok(acts.length >= 13)
  t.notMatch(JSON.stringify(acts), /cu_shop/)
  await ask('DELETE', '/api/v1/users/root', undefined, { authorization: `Bearer ${String(rotated['token'])}` })
  fits(t, refusals, [{ act: 'DELETE /api/v1/users/root', address: '127.0.0.1' }])
})

t.test('a user is removed, expires or changes → its open connections end, others go on', async t => {
  const [gone, stays] = [await userWith('gone', 'reader'), await userWith('stays', 'reader')]
  const gate = gateFor(gone, stays)
  const { app } = await httpRig(t, { settings, gate })
  const url = await app.listen({ port: 0, host: '127.0.0.1' })
  const streamOf = async ({ headers }: { readonly headers: { readonly authorization: string } }) => {
    const stream = (await fetch(`${url}/api/v1/events`, { headers })).body!.getReader()
    await stream.read()
    return { ended: endOf(stream) }
  }
  const [first, second] = [await streamOf(gone), await streamOf(stays)]
  gate.renew([{ ...stays.user }])
  t.equal(await first.ended, 'closed')
  t.equal((await fetch(`${url}/api/v1/cluster`, { headers: gone.headers })).status, 401)
  t.equal((await fetch(`${url}/api/v1/cluster`, { headers: stays.headers })).status, 200)
  t.equal(await Promise.race([second.ended, pause(50, 'open')]), 'open')
})

t.test('grants over HTTP: taking access away takes none → refused; takes a part, or repeats a grant → a warning', async t => {
  const admin = await userWith('root', 'admin')
  const { ask, store } = await httpRig(t, { settings, gate: gateFor(admin) })
  const readOnly = (prefix: string) => ({ bucket: 'logs', prefix, read_only: true })
  const cases: readonly (readonly [
    role: string,
    held: unknown[],
    method: string,
    grant: unknown,
    status: number,
    text: RegExp
  ])[] = [
    [
      'writer',
      ['logs:a', 'logs:b'],
      'DELETE',
      'logs',
      400,
      /still use some keys of logs through the grant for logs:a and logs:b/
    ],
    ['reader', ['*', 'logs'], 'DELETE', 'logs', 400, /still use logs through the grant for \*/],
    ['admin', ['logs'], 'DELETE', 'logs', 400, /through the role admin: change the role first/],
    ['writer', ['logs'], 'DELETE', 'lgos', 400, /has no grant for lgos/],
    ['writer', ['logs'], 'POST', readOnly('a'), 400, /still write logs:a through the grant for logs:/],
    [
      'writer',
      ['logs', 'logs:a'],
      'DELETE',
      'logs',
      200,
      /^the user \w+ can still use some keys of logs through the grant for logs:a$/
    ],
    ['writer', ['logs:a'], 'POST', readOnly(''), 200, /still write some keys of logs/],
    ['writer', ['logs'], 'POST', 'logs', 200, /already had this access/],
    ['writer', ['logs'], 'POST', 'logs:a', 200, /already had this access/],
    ['writer', [readOnly('')], 'POST', readOnly(''), 200, /already had this access/],
    ['writer', ['logs'], 'POST', readOnly(''), 200, /^$/],
    ['writer', ['logs:a', 'logs:b'], 'DELETE', 'logs:a', 200, /^$/]
  ]
  for (const [at, [role, grants, method, grant, status, text]] of cases.entries()) {
    await ask('POST', '/api/v1/users', { user: `u${at}`, role, grants }, admin.headers)
    const before = store.users
    const reply = await ask(method, `/api/v1/users/u${at}/grants`, { grants: [grant] }, admin.headers)
    const { detail, warnings = [] } = reply.json<{ detail?: string; warnings?: string[] }>()
    fits(t, [reply.statusCode, detail ?? warnings.join(), store.users === before], [status, text, status === 400], `case ${at}`)
  }
})

t.test('/metrics: a reader with a grant for one bucket → no series of other buckets; an operator → all', async t => {
  const [reader, operator] = [await userWith('ann', 'reader', 'mine:eu-'), await userWith('bob', 'operator')]
  const { ask, store } = await httpRig(t, { settings, gate: gateFor(reader, operator) })
  const series = (bucket: string): string => `carillon_bucket_requests_total{host="a",bucket="${bucket}",thread="data-0"} 7\n`
  const seen = `${series('mine')}${series('_jobs-mine')}${series('_others')}carillon_request_seconds_bucket{le="1"} 3\n`
  const metrics = `${series('mine-too')}${series('_jobs-salaries')}${seen}carillon_bucket_requests_total{bucket="salaries"} 1\n`
  store.inspect(() => ({ metrics: () => Promise.resolve(metrics) }))
  t.equal((await ask('GET', '/metrics', undefined, reader.headers)).body, seen)
  t.equal((await ask('GET', '/metrics', undefined, operator.headers)).body, metrics)
})

t.test('a user expires → its stream ends with that error, and so do its requests; a wrong token learns nothing', async t => {
  const { user, token, headers } = await userWith('guest', 'reader')
  const gate = gateFor({ user: { ...user, expiresMs: 1_000 }, token, headers })
  const { app, ask } = await httpRig(t, { settings, gate })
  const stream = (await fetch(`${await app.listen({ port: 0, host: '127.0.0.1' })}/api/v1/events`, { headers })).body!.getReader()
  let text = Buffer.from((await stream.read()).value).toString()
  const reading = stream.read()
  gate.renew([])
  text += Buffer.from((await reading).value).toString()
  t.match(
    text,
    /event: error\ndata: .*"code":"unauthorized","detail":"the access of the user guest expired at 1970-01-01T00:00:01/
  )
  fits(t, problemOf(await ask('GET', '/api/v1/cluster', undefined, headers)), { status: 401, detail: /guest expired at 1970/ })
  const guess = { authorization: `Bearer cu_guest.${'a'.repeat(32)}` }
  fits(t, problemOf(await ask('GET', '/api/v1/cluster', undefined, guess)), { status: 401, detail: /^the token is wrong/ })
})

async function endOf(stream: ReadableStreamDefaultReader<Uint8Array>): Promise<string> {
  try {
    while (!(await stream.read()).done);
  } catch {
    // The connection was closed in the middle.
  }
  return 'closed'
}
