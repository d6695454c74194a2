import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { header } from '../../api/nats/raw-nats-client.ts'
import { fits } from '../../patterns.ts'
import type { DoorRig } from './door-rig.ts'

/** A bucket with compressed values behaves like any other. Only its records are smaller. */
export async function compressedBucket(t: Test, { http, kv, stores }: DoorRig): Promise<void> {
  const document = { list: Array.from({ length: 80 }, (_, id) => ({ id, name: `name-${id}`, isOpen: id % 2 === 0 })) }
  const text = JSON.stringify(document)
  const path = '/api/v1/store/k?bucket=compressed'
  const recordBytes = async (): Promise<number[]> =>
    (await http(0, 'GET', '/api/v1/explain/compressed/k')).json.preference.map((each: { bytes: number }) => each.bytes)

  await t.test('bucket property compression: an invalid value → refused by name; deflate → it holds at all hosts', async t => {
    fits(t, await http(0, 'PUT', '/api/v1/buckets/compressed', { compression: 'zip' }), {
      status: 400,
      json: { detail: /compression is "zip": expected none or deflate/ }
    })
    fits(t, (await http(0, 'GET', '/api/v1/buckets/compressed')).json, { compression: 'none' })
    t.equal((await http(0, 'PUT', '/api/v1/buckets/compressed', { compression: 'deflate' })).status, 200)
    for (const host of [0, 1, 2]) {
      await until(
        `host ${host + 1} has the property`,
        async () => (await http(host, 'GET', '/api/v1/buckets/compressed')).json.compression === 'deflate'
      )
    }
  })

  await t.test(
    'compressed bucket: a value written through one door → plain through each, at all hosts; its records are small',
    async t => {
      t.equal((await http(0, 'PUT', `${path}&w=3`, { value: document })).status, 201)
      for (const host of [0, 1, 2]) {
        t.same((await http(host, 'GET', path)).json.value, document)
        const raw = await http(host, 'GET', '/api/v1/buckets/compressed/keys/k')
        t.equal(raw.text, text)
        t.equal(raw.headers.get('content-type'), 'application/json')
        const message = await kv(host, 'get.compressed.k')
        t.equal(message.payload.toString(), text)
        t.equal(header(message, 'Content-Type'), 'application/json')
        t.same((await stores[host]!.bucket('compressed').get('k'))?.value, document)
      }
      for (const bytes of await recordBytes()) t.ok(bytes > 0 && bytes < text.length / 2, `${bytes} bytes of ${text.length}`)
      const page = await http(1, 'GET', '/api/v1/buckets/compressed/keys?values=true&strict=true')
      t.same(page.json.pairs, [{ key: 'k', value: document }])
    }
  )

  await t.test('compressed bucket: one sibling from before it was set to none, one from after → both are plain', async t => {
    await http(0, 'PUT', '/api/v1/buckets/compressed', { compression: 'none' })
    for (const host of [0, 1, 2]) {
      await until(
        `host ${host + 1} has the property`,
        async () => (await http(host, 'GET', '/api/v1/buckets/compressed')).json.compression === 'none'
      )
    }
    const other = { ...document, later: true }
    await stores[1]!.bucket('compressed').put('k', other, { w: 3 })
    t.same(
      (await http(2, 'GET', path)).json.siblings.map((each: { value: unknown }) => each.value),
      [other, document]
    )
    t.same(
      (await stores[0]!.bucket('compressed').get('k'))?.siblings.map(each => each.value),
      [other, document]
    )
    const found = await stores[0]!.bucket('compressed').get('k')
    await stores[0]!.bucket('compressed').put('k', document, { context: found!.context, w: 3 })
  })

  await t.test('compression none → hosts still store records smaller; clients get plain values, with the same ETag', async t => {
    const written = await http(0, 'PUT', '/api/v1/store/own?bucket=compressed&w=3', { value: document })
    t.equal(written.status, 201)
    const before = await http(0, 'GET', '/api/v1/buckets/compressed/keys/own')
    await until('all records are small', async () => {
      const { json } = await http(0, 'GET', '/api/v1/explain/compressed/own')
      t.equal(json.agree, true)
      return json.preference.every((each: { bytes: number }) => each.bytes > 0 && each.bytes < text.length / 2)
    })
    for (const host of [0, 1, 2]) {
      const raw = await http(host, 'GET', '/api/v1/buckets/compressed/keys/own')
      t.equal(raw.text, text)
      t.equal(raw.headers.get('etag'), before.headers.get('etag'))
      t.equal((await kv(host, 'get.compressed.own')).payload.toString(), text)
      t.match((await http(host, 'GET', '/metrics')).text, /carillon_table_records_compressed_total\{outcome="smaller"\} [1-9]/)
    }
    const etag = before.headers.get('etag')!
    const changed = await http(1, 'PUT', '/api/v1/buckets/compressed/keys/own', document, { 'if-match': etag })
    t.equal(changed.status, 201, changed.text)
  })
}
