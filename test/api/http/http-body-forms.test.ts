// test: gate
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from 'node:zlib'
import t from 'tap'
import { fits } from '../../patterns.ts'
import { httpRig, problemOf } from './http-rig.ts'

const rawPath = '/api/v1/buckets/files/keys/page'
const text = '{"städte":["Köln","Łódź"],"n":12345678901234567890}'

const codings: readonly (readonly [string, (bytes: Buffer) => Buffer])[] = [
  ['gzip', gzipSync],
  ['GZip', gzipSync],
  ['x-gzip', gzipSync],
  ['deflate', deflateSync],
  ['deflate', deflateRawSync],
  ['br', brotliCompressSync],
  ['identity', bytes => bytes],
  ['', bytes => bytes],
  ['deflate, gzip', bytes => gzipSync(deflateSync(bytes))],
  ['br,identity , gzip', bytes => gzipSync(brotliCompressSync(bytes))]
]

t.test('request bodies: encoded with any supported coding, at each door → the plain value is stored', async t => {
  const { ask } = await httpRig(t)
  for (const [index, [coding, encode]] of codings.entries()) {
    const send = (method: string, url: string, body: string, type = 'application/json') =>
      ask(method, url, encode(Buffer.from(body)), { 'content-type': type, 'content-encoding': coding })
    const bytesUrl = `/api/v1/buckets/files/keys/${index}`
    t.equal((await send('PUT', bytesUrl, text, 'text/plain; charset=utf-8')).statusCode, 201, `raw: ${coding}`)
    const raw = await ask('GET', bytesUrl)
    t.equal(raw.body, text)
    t.equal(raw.headers['content-type'], 'text/plain; charset=utf-8')
    t.notOk('content-encoding' in raw.headers)
    t.equal((await send('PUT', `/api/v1/store/${index}`, `{"value":${text}}`)).statusCode, 201, `JSON: ${coding}`)
    t.ok((await ask('GET', `/api/v1/store/${index}`)).body.includes(`"value":${text},`))
    const batch = await ask('POST', '/api/v1/buckets/b/batch', encode(Buffer.from(`{"operations":[{"op":"get","key":"x"}]}`)), {
      'content-encoding': coding
    })
    t.equal(batch.json().results[0].status, 404, `batch: ${coding}`)
    t.equal((await send('PUT', '/api/v1/buckets/files', '{"n":3}')).statusCode, 200, `bucket: ${coding}`)
  }
})

t.test('request bodies: unknown or too many codings → 415 that names the supported ones, and nothing is stored', async t => {
  const { ask, store } = await httpRig(t)
  for (const coding of ['zstd', 'compress', 'gzip, aes128gcm', 'gzip;q=1', 'gzip,gzip,gzip,gzip,gzip']) {
    for (const [method, url] of [
      ['PUT', rawPath],
      ['PUT', '/api/v1/store/k'],
      ['POST', '/api/v1/buckets/b/batch']
    ] as const) {
      const answer = await ask(method, url, '{"value":1}', { 'content-encoding': coding })
      t.equal(answer.statusCode, 415, `${method} ${url} ${coding}`)
      t.equal(answer.headers['accept-encoding'], 'gzip, deflate, br')
    }
  }
  fits(t, problemOf(await ask('PUT', rawPath, 'x', { 'content-encoding': 'zstd' })), { detail: /"zstd".*gzip, deflate, br/ })
  t.equal(store.requests.length, 0)
})

t.test('request bodies: not in the coding that the header names → 400, and nothing is stored', async t => {
  const { ask, store } = await httpRig(t)
  const packed = gzipSync(Buffer.from(text))
  const cases: readonly (readonly [string, string, Buffer])[] = [
    ['plain text', 'gzip', Buffer.from(text)],
    ['truncated', 'gzip', packed.subarray(0, -9)],
    ['a wrong checksum', 'gzip', Buffer.concat([packed.subarray(0, -8), Buffer.alloc(8, 1)])],
    ['data after its end', 'deflate', Buffer.concat([deflateSync(text), Buffer.from('more')])],
    ['another coding', 'br', packed]
  ]
  for (const [name, coding, body] of cases) {
    const answer = await ask('PUT', rawPath, body, { 'content-type': 'text/plain', 'content-encoding': coding })
    t.equal(answer.statusCode, 400, name)
    fits(t, problemOf(answer), { detail: new RegExp(`not valid ${coding}`) }, name)
  }
  t.equal(store.requests.length, 0)
})

t.test('request bodies: the limit applies to the plain size → 413 for a small body that decodes to a large one', async t => {
  const { ask, store } = await httpRig(t)
  const large = Buffer.alloc(30_000_000)
  for (const [coding, body] of [
    ['gzip', gzipSync(large)],
    ['br', brotliCompressSync(large)],
    ['gzip, gzip', gzipSync(gzipSync(large))]
  ] as const) {
    for (const [method, url, limit] of [
      ['PUT', rawPath, 10_240],
      ['PUT', '/api/v1/store/k', 10_240],
      ['POST', '/api/v1/buckets/b/batch', 8 * 1024 * 1024]
    ] as const) {
      const answer = await ask(method, url, body, { 'content-encoding': coding })
      t.equal(answer.statusCode, 413, `${method} ${url} ${coding}`)
      fits(t, problemOf(answer), { limit, outcome: 'refused' })
      t.notOk('size' in problemOf(answer), 'the plain size is not known')
    }
  }
  t.equal(store.requests.length, 0)
  const noise = Buffer.from(Array.from({ length: 10_240 - 'page'.length }, (_, at) => (at * at * 31 + at * 7) % 251))
  const packed = gzipSync(noise, { level: 0 })
  t.ok(packed.length > 10_240)
  t.equal((await ask('PUT', rawPath, packed, { 'content-type': 'image/png', 'content-encoding': 'gzip' })).statusCode, 201)
  t.same((await ask('GET', rawPath)).rawPayload, noise)
})

t.test('JSON bodies: with a byte-order mark → decoded as UTF-8 or UTF-16 accordingly', async t => {
  const { ask } = await httpRig(t)
  const body = '\ufeff{"value":"Łódź 🔑"}'
  const bigEndian = Buffer.from(body, 'utf16le').swap16()
  for (const [name, bytes] of [
    ['UTF-8', Buffer.from(body)],
    ['UTF-16LE', Buffer.from(body, 'utf16le')],
    ['UTF-16BE', bigEndian]
  ] as const) {
    const key = `/api/v1/store/${name}`
    t.equal((await ask('PUT', key, bytes)).statusCode, 201, name)
    t.equal((await ask('GET', key)).json().value, 'Łódź 🔑', name)
  }
  const batch = await ask('POST', '/api/v1/buckets/b/batch', '\ufeff{"operations":[{"op":"put","key":"a","value":1}]}')
  t.equal(batch.json().results[0].status, 201)
  t.equal((await ask('PUT', '/api/v1/buckets/b', gzipSync('\ufeff{"ttl":60}'), { 'content-encoding': 'gzip' })).json().ttl, 60)
  await ask('PUT', rawPath, '\ufeffa', { 'content-type': 'text/plain' })
  t.equal((await ask('GET', rawPath)).body, '\ufeffa', 'the raw door stores bytes unchanged')
})

t.test('JSON bodies: UTF-16 without a mark, invalid UTF-16, or UTF-32 → 400 that names the encoding', async t => {
  const { ask } = await httpRig(t)
  const put = async (bytes: Buffer) => problemOf(await ask('PUT', '/api/v1/store/k', bytes))
  fits(t, await put(Buffer.from('{"value":1}', 'utf16le')), { status: 400, detail: /UTF-16.*without a byte-order mark/ })
  fits(t, await put(Buffer.from('\ufeff{"value":"\ud800"}', 'utf16le')), { status: 400, detail: /not valid UTF-16/ })
  fits(t, await put(Buffer.from('\ufeff{"value":1}', 'utf16le').subarray(0, -1)), { status: 400, detail: /not valid UTF-16/ })
  fits(t, await put(Buffer.from([0xff, 0xfe, 0, 0, 0x31, 0, 0, 0])), { status: 400, detail: /UTF-32/ })
})

t.test('request bodies: Content-Range for a part of a value → 400, and the value stays the same', async t => {
  const { ask } = await httpRig(t)
  await ask('PUT', rawPath, 'whole', { 'content-type': 'text/plain' })
  const part = { 'content-type': 'text/plain', 'content-range': 'bytes 0-1/5' }
  fits(t, problemOf(await ask('PUT', rawPath, 'xx', part)), { status: 400, detail: /Content-Range/ })
  t.equal((await ask('PUT', '/api/v1/store/k', '{"value":1}', { 'content-range': 'bytes 0-10/20' })).statusCode, 400)
  t.equal((await ask('GET', rawPath)).body, 'whole')
})
