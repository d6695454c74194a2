import type { Test } from 'tap'
import { fits, rejectsWith } from '../../patterns.ts'
import type { DoorRig } from './door-rig.ts'

/** Counters, sets, maps, registers and flags through every door. */
export async function mergeableTypes(t: Test, { http, kv, stores }: DoorRig): Promise<void> {
  const types = { visits: 'counter', tags: 'set', profiles: 'map', notes: 'register', switches: 'flag' }
  for (const [bucket, type] of Object.entries(types)) {
    fits(t, await http(0, 'PUT', `/api/v1/buckets/${bucket}`, { type }), { status: 200, json: { type } })
  }
  const apply = (host: number, bucket: string, operation: unknown) =>
    http(host, 'POST', `/api/v1/buckets/${bucket}/keys/k`, operation)

  await t.test('counter: increments through every door at once → all count, and one that is sent again counts once', async t => {
    const json = { 'Content-Type': 'application/json' }
    await Promise.all(
      Array.from({ length: 30 }, async (_, number) => {
        const body = { increment: 2, id: `${number % 3}-${number}` }
        if (number % 3 === 0) await apply(number % 2, 'visits', body)
        else if (number % 3 === 1) await kv(1, 'update.visits.k', { payload: JSON.stringify(body), headers: json })
        else await stores[2]!.bucket<number>('visits').apply('k', body)
      })
    )
    const again = await apply(2, 'visits', { increment: 2, id: '0-0' })
    fits(t, again, { status: 200, text: '60' })
    t.match(again.headers.get('content-type'), 'application/json')
    for (const host of [0, 1, 2]) {
      t.match((await http(host, 'GET', '/api/v1/buckets/visits/keys/k')).text, '60')
      fits(t, (await http(host, 'GET', '/api/v1/store/k?bucket=visits')).json, { value: 60 })
      t.equal((await kv(host, 'get.visits.k')).payload.toString(), '60')
      const found = await stores[host]!.bucket<number>('visits').get('k')
      fits(t, found, { value: 60, siblings: { length: 1 } })
    }
  })

  await t.test('set, map, register and flag → each shows plain JSON', async t => {
    t.equal((await apply(0, 'tags', { add: ['b', 'a'] })).text, '["a","b"]')
    t.equal((await apply(1, 'tags', { remove: ['b', 'x'] })).text, '["a"]')
    t.equal((await apply(0, 'profiles', { increment: { visits: 1 }, add: { roles: ['admin'] }, set: { name: 'A' } })).status, 200)
    t.same((await apply(2, 'profiles', { increment: { visits: 1 } })).json, { name: 'A', roles: ['admin'], visits: 2 })
    t.equal((await apply(0, 'notes', { set: { text: 'x' } })).text, '{"text":"x"}')
    t.equal((await apply(0, 'switches', { set: true })).text, 'true')
  })

  await t.test('put and delete: a plain value replaces what was there; a deleted counter starts over', async t => {
    t.equal((await http(0, 'PUT', '/api/v1/store/k?bucket=visits', { value: 7 })).status, 201)
    t.equal((await apply(1, 'visits', { increment: 1 })).text, '8')
    t.equal((await http(2, 'DELETE', '/api/v1/store/k?bucket=visits')).status, 204)
    t.equal((await http(0, 'GET', '/api/v1/store/k?bucket=visits')).status, 404)
    t.equal((await apply(1, 'visits', { increment: 1 })).text, '1')
  })

  await t.test('ids: a retry through another door and host, after a removal or a delete → changes nothing', async t => {
    const path = '/api/v1/buckets/tags/keys/retried'
    const first = { add: ['x', 'y'], id: '0b7e6f52-91c4-4d0a-8a3e-5f1d2c9b7e04' }
    await http(0, 'POST', path, first)
    await http(0, 'POST', path, { remove: ['x'] })
    t.same(await stores[1]!.bucket('tags').apply('retried', first), ['y'])
    const { context } = (await stores[1]!.bucket('tags').get('retried'))!
    await stores[1]!.bucket('tags').delete('retried', { context })
    t.equal((await kv(2, 'update.tags.retried', { payload: JSON.stringify(first) })).payload.toString(), '[]')
    t.equal((await http(0, 'GET', path)).status, 404)
    fits(t, await http(1, 'POST', path, { ...first, add: ['z'] }), { status: 400, json: { detail: /already used/ } })
  })

  await t.test('a removal from a key without a value → no key, and its retry spares what was added since', async t => {
    const path = '/api/v1/buckets/profiles/keys/nobody'
    for (const removal of [{ remove: ['a'] }, { remove: ['a'], id: 'r' }]) {
      fits(t, await http(0, 'POST', path, removal), { status: 200, text: '{}' })
      t.equal((await http(1, 'GET', path)).status, 404)
    }
    await http(1, 'POST', path, { set: { a: [2, 1, 2] } })
    t.same((await http(2, 'POST', path, { remove: ['a'], id: 'r' })).json, { a: [2, 1, 2] })
  })

  await t.test('a batch keeps the order of the parts; large integers are refused; a create needs an empty key', async t => {
    const operations = [{ op: 'update', key: 'parts', set: { n: 7 }, increment: { n: 1 } }]
    await http(0, 'POST', '/api/v1/buckets/profiles/batch', { operations })
    t.equal((await http(1, 'GET', '/api/v1/buckets/profiles/keys/parts')).text, '{"n":8}')
    await rejectsWith(t, stores[0]!.bucket('tags').apply('k', { add: [2n ** 60n + 1n] }), { message: /would lose digits/ })
    await stores[0]!.bucket('visits').create('new', 4)
    await rejectsWith(t, stores[1]!.bucket('visits').create('new', 5), { code: 'key_exists' })
    t.equal(await stores[2]!.bucket('visits').apply('new', { increment: 1 }), 5)
  })

  await t.test('an operation that does not fit → 400 with the reason, and nothing changes', async t => {
    const wrong: [bucket: string, operation: unknown, expected: RegExp][] = [
      ['visits', { add: ['a'] }, /a counter has no operation "add"/],
      ['profiles', { add: { visits: ['a'] } }, /the field "visits" holds a counter/],
      ['plain', { increment: 1 }, /holds plain values, so the only operation that it supports is/],
      ['visits', 'no JSON', /not a JSON object/],
      ['visits', { increment: 2 ** 50 }, /the counter would exceed its limit/]
    ]
    for (const [bucket, operation, expected] of wrong)
      fits(t, await apply(0, bucket, operation), { status: 400, json: { code: 'bad_request', detail: expected } })
    fits(t, await http(0, 'PUT', '/api/v1/store/k?bucket=visits', { value: 'x' }), { status: 400 })
    fits(t, await http(0, 'PUT', '/api/v1/buckets/visits', { type: 'set' }), {
      status: 400,
      json: { detail: /has keys of type counter/ }
    })
    t.equal((await http(0, 'GET', '/api/v1/buckets/visits/keys/k')).text, '1')
  })
}
