import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { header } from '../../api/nats/raw-nats-client.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import type { DoorRig } from './door-rig.ts'

/** Set, touch and the forms of a time to live, at each door. */
export async function setAndTouch(t: Test, { http, kv, stores }: DoorRig): Promise<void> {
  const bucket = 'everyday'
  const path = (key: string): string => `/api/v1/buckets/${bucket}/keys/${key}`
  const batch = `/api/v1/buckets/${bucket}/batch`
  const pairs = stores.map(store => store.bucket(bucket))
  const held = async (key: string) => (await pairs[0]!.get(key, { consistency: 'all' }))?.siblings
  const leftMs = async (key: string) => (await held(key))![0]!.expiresMs! - stores[0]!.wallMs()
  const json = { 'Content-Type': 'application/json' }

  await t.test('set: at each door and host in turn, keeping the expiry → one value, with the expiry of the first', async t => {
    const session = stores[2]!.session().bucket(bucket)
    const sets = [
      (value: number) => http(0, 'PUT', `${path('k')}?replace=true&ttl=keep`, value),
      (value: number) => http(1, 'PUT', `/api/v1/store/k?bucket=${bucket}&replace=true&ttl=keep`, { value }),
      (value: number) => http(2, 'POST', batch, { operations: [{ op: 'set', key: 'k', value, ttl: 'keep' }] }),
      (value: number) => kv(0, `set.${bucket}.k`, { payload: String(value), headers: { 'Carillon-TTL': 'keep', ...json } }),
      (value: number) => pairs[1]!.set('k', value, { ttl: 'keep' }),
      (value: number) => session.set('k', value, { ttl: 'keep' }),
      (value: number) => pairs[0]!.batch([{ op: 'set', key: 'k', value }], { ttl: 'keep' }),
      (value: number) => pairs[2]!.update('k', () => value, { ttl: 'keep' })
    ]
    await pairs[0]!.put('k', 'other')
    await pairs[1]!.set('k', 'first', { ttl: 600.25 })
    const { expiresMs, modifiedMs } = (await held('k'))![0]!
    t.ok(expiresMs! - modifiedMs >= 600_250)
    for (const [value, set] of sets.entries()) {
      await set(value)
      t.same(
        (await held('k'))!.map(each => [each.value, each.expiresMs]),
        [[value, expiresMs]],
        set.toString()
      )
    }
  })

  await t.test('touch: at each door → a new expiry for the same value and type; a missing key is reported', async t => {
    const touches = [
      async (key: string, ttl: number) => (await http(1, 'PATCH', `${path(key)}?ttl=${ttl}`)).status,
      async (key: string, ttl: number) =>
        (await http(2, 'POST', batch, { operations: [{ op: 'touch', key, ttl }] })).json.results[0].status,
      async (key: string, ttl: number) =>
        Number(
          header(
            await kv(0, `touch.${bucket}.${key}`, { headers: { 'Carillon-TTL': String(ttl) } }),
            'Nats-Service-Error-Code'
          ) || 204
        ),
      async (key: string, ttl: number) => ((await stores[1]!.session().bucket(bucket).touch(key, ttl)) ? 204 : 404)
    ]
    const { etag } = await pairs[0]!.setBytes('t', Buffer.from('text'), { contentType: 'text/x-mine' })
    for (const [index, touch] of touches.entries()) {
      t.same([await touch('t', 1_000 * index + 1_000.5), await touch('none', 60)], [204, 404])
      t.equal(Math.round((await leftMs('t')) / 1e6), index + 1)
    }
    const read = await http(0, 'GET', path('t'))
    t.same([read.text, read.headers.get('content-type')], ['text', 'text/x-mine'])
    await rejectsWith(t, pairs[0]!.touch('t', 5, { ifMatch: etag }), { code: 'precondition_failed' })
    const touched = await http(2, 'PATCH', `${path('t')}?ttl=0`, undefined, { 'if-match': read.headers.get('etag')! })
    const after = await http(0, 'GET', path('t'))
    t.same([after.headers.get('etag'), after.headers.get('carillon-ttl')], [touched.headers.get('etag'), null])
  })

  await t.test('set and touch: input that they would ignore → 400, and nothing changes', async t => {
    const { context, etag } = await pairs[0]!.set('bad', 1)
    for (const [method, query, body] of [
      ['PUT', `replace=true&context=${context}`, 2],
      ['PUT', 'replace=yes', 2],
      ['PUT', 'ttl=-1', 2],
      ['DELETE', 'replace=true'],
      ['PATCH', ''],
      ['PATCH', 'ttl=keep'],
      ['PATCH', 'ttl=5', 2],
      ['PATCH', `ttl=5&context=${context}`]
    ] as const)
      t.equal((await http(0, method, `${path('bad')}?${query}`, body)).status, 400, `${method} ${query}`)
    for (const request of [
      {},
      { payload: '2', headers: { 'Carillon-TTL': '5' } },
      { headers: { 'Carillon-TTL': '5', 'If-None-Match': '*' } }
    ])
      t.equal(header(await kv(1, `touch.${bucket}.bad`, request), 'Carillon-Code'), 'bad_request')
    await t.rejects(pairs[0]!.set('bad', 2, { context } as never), /"context" is unknown/)
    await t.rejects(pairs[0]!.touch('bad', Number.NaN), /number of seconds/)
    t.equal((await pairs[0]!.get('bad'))?.etag, etag)
  })

  await t.test('writes=replace: puts without a context, also those of a session → one value', async t => {
    await http(0, 'PUT', '/api/v1/buckets/replacing', { writes: 'replace' })
    const isKnown = async (host: number) => (await http(host, 'GET', '/api/v1/buckets/replacing')).text.includes('"replace"')
    await until('all hosts know the property', async () => (await isKnown(1)) && isKnown(2))
    const session = stores[0]!.session().bucket('replacing')
    await session.put('k', 1)
    await stores[1]!.bucket('replacing').put('k', 2)
    await session.put('k', 3)
    fits(t, await stores[2]!.bucket('replacing').get('k'), { value: 3, siblings: { length: 1 } })
  })
}
