import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { fits } from '../../patterns.ts'
import type { DoorRig } from './door-rig.ts'

/** Bucket properties that are set at one host hold at all others. */
export async function bucketProperties(t: Test, { http, kv, stores, raw }: DoorRig): Promise<void> {
  const set = (host: number, bucket: string, properties: unknown) => http(host, 'PUT', `/api/v1/buckets/${bucket}`, properties)
  const untilEverywhere = async (bucket: string, properties: Record<string, unknown>): Promise<void> => {
    for (const host of [0, 1, 2]) {
      await until(`host ${host + 1} knows the properties of ${bucket}`, async () => {
        const { json } = await http(host, 'GET', `/api/v1/buckets/${bucket}`)
        return Object.entries(properties).every(([name, value]) => json[name] === value)
      })
    }
  }
  const receiptOf = async (host: number, method: string, path: string, body?: unknown) =>
    (await http(host, method, `${path}&receipt=true`, body)).json.receipt

  await t.test('bucket properties: n of a bucket with keys is raised → reads and listings find them all at once', async t => {
    const keys = Array.from({ length: 30 }, (_, index) => `k${index}`).sort()
    const isDone = async () => (await http(2, 'GET', '/api/v1/buckets/grown')).json.resizing === undefined
    await set(0, 'grown', { n: 1 })
    await untilEverywhere('grown', { n: 1, resizing: undefined })
    for (const key of keys) await http(0, 'PUT', `/api/v1/store/${key}?bucket=grown`, { value: key })
    const raised = set(1, 'grown', { n: 3, resizing: { from: [7] } })
    const read = await Promise.all(
      keys.map(async (key, at) => (await http(at % 3, 'GET', `/api/v1/store/${key}?bucket=grown`)).json.value)
    )
    t.same(read, keys)
    t.same((await http(2, 'GET', '/api/v1/buckets/grown/keys')).json.keys, keys)
    fits(t, await raised, { status: 200, json: { n: 3 } }, 'progress that is sent back is no property')
    await until('the change is complete', isDone)
    for (const key of keys.slice(0, 5))
      fits(t, (await http(0, 'GET', `/api/v1/explain/grown/${key}`)).json.preference, [
        { found: true },
        { found: true },
        { found: true }
      ])
    t.equal((await http(2, 'DELETE', '/api/v1/buckets/grown')).status, 204)
  })

  await t.test('bucket properties: n, r and w are set at one host → they hold at the others', async t => {
    fits(t, (await http(2, 'GET', '/api/v1/buckets/plain')).json, { n: 3, resolver: 'siblings', ttl: 0, durability: 'flushed' })
    fits(t, await set(0, 'tuned', { r: 3, w: 1 }), { status: 200, json: { n: 3, r: 3, w: 1 } })
    await untilEverywhere('tuned', { r: 3, w: 1 })
    for (const host of [0, 1, 2]) {
      fits(t, await receiptOf(host, 'PUT', `/api/v1/store/k${host}?bucket=tuned`, { value: 1 }), { needed: 1 })
      fits(t, await receiptOf(host, 'GET', `/api/v1/store/k${host}?bucket=tuned`), { needed: 3 })
    }
    await set(1, 'tuned', { preset: 'read-fast' })
    await untilEverywhere('tuned', { r: 1, w: 3 })
    fits(t, await receiptOf(2, 'PUT', '/api/v1/store/k?bucket=tuned', { value: 1 }), { needed: 3 })
    await set(2, 'tuned', { preset: 'balanced' })
    await untilEverywhere('tuned', { r: 0, w: 0 })

    await set(1, 'single', { n: 1 })
    await untilEverywhere('single', { n: 1, resizing: undefined })
    await http(0, 'PUT', '/api/v1/store/k?bucket=single', { value: 'one copy' })
    for (const host of [0, 1, 2]) {
      const { preference } = (await http(host, 'GET', '/api/v1/explain/single/k')).json
      t.equal(preference.length, 1)
      t.ok(preference[0].found)
      t.equal((await http(host, 'GET', '/api/v1/store/k?bucket=single')).json.value, 'one copy')
    }
    fits(t, await http(1, 'PUT', '/api/v1/store/k?bucket=single&w=2', { value: 1 }), {
      status: 400,
      json: { code: 'bad_request' }
    })
    const { buckets, sizes, coverage } = (await http(2, 'GET', '/api/v1/buckets')).json
    t.same([buckets, coverage], [['single', 'tuned'], 1])
    fits(
      t,
      sizes.filter(({ bucket }: { bucket: string }) => buckets.includes(bucket)),
      [
        { bucket: 'single', keys: 1 },
        { bucket: 'tuned', keys: 4 }
      ]
    )
  })

  await t.test('bucket properties: last-write-wins, blind writes through every door → one value remains', async t => {
    await set(0, 'latest', { resolver: 'last-write-wins' })
    await untilEverywhere('latest', { resolver: 'last-write-wins' })
    await http(0, 'PUT', '/api/v1/store/k?bucket=latest&w=3', { value: 1 })
    await kv(1, 'put.latest.k', { payload: '2', headers: { 'Content-Type': 'application/json', 'Carillon-W': '3' } })
    await stores[2]!.bucket('latest').put('k', 3, { w: 3 })
    for (const host of [0, 1, 2]) {
      const { json } = await http(host, 'GET', '/api/v1/store/k?bucket=latest')
      t.notOk('siblings' in json)
      t.equal(json.value, 3)
      t.same(
        (await stores[host]!.bucket('latest').get('k'))?.siblings.map(each => each.value),
        [3]
      )
    }
  })

  await t.test(
    'bucket properties: ttl of the bucket or of one write → the value expires for every door; others stay',
    async t => {
      await set(2, 'brief', { ttl: 2 })
      await untilEverywhere('brief', { ttl: 2 })
      await http(0, 'PUT', '/api/v1/store/k?bucket=brief', { value: 1 })
      await http(1, 'PUT', '/api/v1/store/kept-http?bucket=brief&ttl=0', { value: 1 })
      await kv(2, 'put.brief.kept-nats', { payload: 'x', headers: { 'Carillon-TTL': '0' } })
      await stores[0]!.bucket('brief').put('kept-typescript', 1, { ttl: 0 })
      await http(1, 'PUT', '/api/v1/store/k?bucket=own-ttl&ttl=1', { value: 1 })
      await kv(2, 'put.own-ttl.over-nats', { payload: 'x', headers: { 'Carillon-TTL': '1' } })
      await stores[0]!.bucket('own-ttl').put('typescript', 1, { ttl: 1 })
      await stores[0]!.bucket('own-ttl').put('stays', 1)
      await until('all of them have expired at every host', async () => {
        const left = await Promise.all(
          [0, 1, 2].flatMap(host => [
            stores[host]!.bucket('brief').get('k'),
            ...['k', 'over-nats', 'typescript'].map(key => stores[host]!.bucket('own-ttl').get(key))
          ])
        )
        return left.every(found => found === undefined)
      })
      t.equal((await http(1, 'GET', '/api/v1/store/k?bucket=brief')).status, 404)
      for (const door of ['http', 'nats', 'typescript'])
        t.equal(
          (await http(2, 'GET', `/api/v1/store/kept-${door}?bucket=brief`)).status,
          200,
          `${door}: with a ttl of 0 it never expires`
        )
      t.same(JSON.parse((await kv(1, 'get.own-ttl.k')).payload.toString()).code, 'not_found')
      t.equal(
        (await http(2, 'POST', '/api/v1/store?bucket=brief', { key: 'k', value: 2 })).status,
        201,
        'an expired key can be created again'
      )
      t.equal((await http(0, 'GET', '/api/v1/store/stays?bucket=own-ttl')).json.value, 1)

      const store = stores[0]!
      await store.bucket('own-ttl').put('live', 1, { ttl: 600 })
      const { now } = Date
      for (const offsetMs of [3_600_000, -3_600_000]) {
        Date.now = () => now() + offsetMs
        try {
          for (const bucket of [store.bucket('own-ttl'), store.session().bucket('own-ttl')]) {
            const leftMs = ((await bucket.get('live'))?.siblings[0]?.expiresMs ?? 0) - store.wallMs()
            t.ok(leftMs > 0 && leftMs < 660_000, `the client's clock is off by ${offsetMs} ms: ${leftMs} ms are left`)
            t.equal(await bucket.get('typescript'), undefined)
          }
        } finally {
          Date.now = now
        }
      }
    }
  )

  await t.test('bucket properties: an invalid one → 400 that names it, over HTTP and NATS', async t => {
    const invalid: [Record<string, unknown>, RegExp][] = [
      [{ n: 0 }, /property n is 0/],
      [{ n: 17 }, /property n is 17/],
      [{ w: 4 }, /property w is 4/],
      [{ r: -1 }, /property r is -1/],
      [{ resolver: 'newest' }, /property resolver is "newest"/],
      [{ ttl: 1.5 }, /property ttl is 1\.5/],
      [{ durability: 'soon' }, /property durability/],
      [{ preset: '__proto__' }, /property preset/],
      [{ replicas: 3 }, /"replicas" is unknown/]
    ]
    for (const [properties, named] of invalid) {
      fits(
        t,
        await set(0, 'wrong', properties),
        { status: 400, json: { code: 'bad_request', detail: named } },
        JSON.stringify(properties)
      )
      const overNats = await raw[1]!.request('carillon.admin.bucket-set', {
        payload: JSON.stringify({ bucket: 'wrong', properties })
      })
      fits(t, JSON.parse(overNats.payload.toString()), { code: 'bad_request', detail: named })
    }
    t.notOk((await http(1, 'GET', '/api/v1/buckets')).json.buckets.includes('wrong'))
  })
}
