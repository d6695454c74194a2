import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { header } from '../../api/nats/raw-nats-client.ts'
import { fits } from '../../patterns.ts'
import type { DoorRig } from './door-rig.ts'

/** Batches, sessions and merge functions, from one door to the next. */
export async function manyKeys(t: Test, { http, kv, stores }: DoorRig): Promise<void> {
  await t.test('batch: updates of counters through every door → each has its own result', async t => {
    await http(0, 'PUT', '/api/v1/buckets/tallies', { type: 'counter' })
    const operations = [
      { op: 'update', key: 'a', increment: 1, id: 'x:1' },
      { op: 'update', key: 'b', add: ['no number'] },
      { op: 'update', key: 'c', increment: 3 }
    ]
    const results = [{ status: 200, op: 'update', key: 'a', value: 1 }, { status: 400 }, { status: 200, value: 3 }]
    fits(t, (await http(0, 'POST', '/api/v1/buckets/tallies/batch', { operations })).json, { results })
    const again = await kv(1, 'batch.tallies', { payload: JSON.stringify({ operations }) })
    fits(t, JSON.parse(again.payload.toString()).results, [{ value: 1 }, { status: 400 }, { value: 6 }])
    const outcomes = await stores[2]!.bucket<number>('tallies').batch([
      { op: 'apply', key: 'a', operation: { increment: 5 } },
      { op: 'get', key: 'c' }
    ])
    fits(t, outcomes, [
      { op: 'apply', ok: true, value: 6 },
      { op: 'get', ok: true, found: { value: 6 } }
    ])
  })

  await t.test('listing: through every door → the same keys, in the order of their bytes and within the range', async t => {
    const keys = ['g', 'f', 'e', 'd', 'c', 'b', 'a'].flatMap(letter => [`${letter}2`, `${letter}1`])
    const operations = keys.map(key => ({ op: 'put', key, value: 1 }))
    await http(0, 'POST', '/api/v1/buckets/ordered/batch', { operations })
    const wanted = ['b2', 'c1', 'c2', 'd1', 'd2', 'e1']
    const overHttp = await http(1, 'GET', '/api/v1/buckets/ordered/keys?from=b2&to=e2&strict=true')
    fits(t, overHttp.json, { keys: wanted, cursor: null })
    const listed: unknown[] = []
    const range = { from: 'b2', to: Buffer.from('e2'), pageSize: 4 }
    for await (const key of stores[2]!.bucket('ordered').keys(range)) listed.push(key)
    t.same(listed, wanted)
    fits(t, await stores[0]!.admin('keys', { bucket: 'ordered', prefix: 'c', from: 'a', strict: true }), { keys: ['c1', 'c2'] })
    const values = { bucket: 'ordered', values: true, from: 'b2', to: 'e2', reverse: true, consistency: 'quorum' } as const
    fits(t, await stores[0]!.admin('keys', values), { pairs: wanted.toReversed().map(key => ({ key, value: 1 })), cursor: null })
  })

  await t.test('session: R = W = 1, each request at another door → it sees what it has written', async t => {
    await http(0, 'PUT', '/api/v1/buckets/loose', { r: 1, w: 1 })
    const wrong: unknown[] = []
    let token = 'new'
    const json = { 'Content-Type': 'application/json' }
    for (let round = 0; round < 24; round++) {
      const key = `k${round}`
      const put = await http(
        round % 3,
        'PUT',
        `/api/v1/store/${key}?bucket=loose`,
        { value: round },
        { 'carillon-session': token }
      )
      token = put.headers.get('carillon-session')!
      const got = await kv((round + 1) % 3, `get.loose.${key}`, { headers: { 'Carillon-Session': token } })
      if (got.payload.toString() !== String(round)) wrong.push(`NATS: ${key}: ${got.payload.toString()}`)
      token = header(got, 'Carillon-Session')
      const session = stores[(round + 2) % 3]!.session({ token })
      await session.bucket('loose').put(`${key}-next`, round)
      token = session.token
      const next = await http(round % 3, 'GET', `/api/v1/store/${key}-next?bucket=loose`, undefined, {
        'carillon-session': token
      })
      if (next.json?.value !== round) wrong.push(`HTTP: ${key}: ${next.text}`)
      token = next.headers.get('carillon-session')!
      if (token.length > 128) wrong.push(token)
    }
    t.same(wrong, [])
    t.equal(header(await kv(0, 'put.loose.x', { payload: '1', headers: json }), 'Carillon-Session'), '', 'only on request')
    fits(t, await http(1, 'GET', '/api/v1/store/x', undefined, { 'carillon-session': `${token}x` }), { status: 400 })
  })

  await t.test('merge function: named by the bucket → one client merges the siblings, and all doors see the result', async t => {
    fits(t, await http(0, 'PUT', '/api/v1/buckets/carts', { merge: 'cart' }), { status: 200, json: { merge: 'cart' } })
    for (const host of [0, 1, 2]) {
      const merge = async (): Promise<unknown> => (await http(host, 'GET', '/api/v1/buckets/carts')).json.merge
      await until(`host ${host} knows the merge function`, async () => (await merge()) === 'cart')
    }
    fits(t, await http(0, 'PUT', '/api/v1/buckets/tallies', { merge: 'cart' }), {
      status: 400,
      json: { detail: /needs a bucket that keeps concurrent values/ }
    })
    for (const item of ['milk', 'bread']) await http(1, 'PUT', '/api/v1/store/k?bucket=carts', { value: [item] })
    const merge = (carts: readonly (readonly string[])[]) => [...new Set(carts.flat())].sort()
    const carts = stores[2]!.bucket<readonly string[]>('carts')
    const trials = []
    for await (const trial of carts.tryMerge(merge)) trials.push(trial)
    fits(t, trials, [{ key: 'k', values: { length: 2 }, merged: ['bread', 'milk'] }])
    fits(t, (await http(0, 'GET', '/api/v1/store/k?bucket=carts')).json, { siblings: { length: 2 } })
    stores[2]!.resolver('cart', merge)
    fits(t, await carts.get('k'), { value: ['bread', 'milk'], siblings: { length: 1 } })
    const { json } = await http(0, 'GET', '/api/v1/store/k?bucket=carts')
    t.same([json.value, json.siblings], [['bread', 'milk'], undefined])
  })
}
