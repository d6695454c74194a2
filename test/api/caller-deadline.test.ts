import t from 'tap'
import { httpRig } from './http/http-rig.ts'
import { natsRig } from './nats/nats-rig.ts'

/** Values of the header, each with the code of its refusal. */
const deadlines = [
  ['1000', 'timeout'],
  ['soon', 'bad_request'],
  ['1800000000000.5', 'bad_request'],
  ['1800000000000000', 'bad_request'],
  ['99999999999999', undefined]
] as const

await t.test('Carillon-Deadline over HTTP: passed or malformed → refused, for keys, batches and admin requests', async t => {
  const origin = 'https://shop.example'
  const { ask, app } = await httpRig(t, { settings: { corsOrigins: [origin] } })
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  for (const [deadline, code] of deadlines) {
    t.equal((await ask('GET', '/api/v1/buckets/b/keys/k')).statusCode, 404)
    const headers = { 'carillon-deadline': deadline, 'content-type': 'application/json' }
    for (const [method, path, body] of [
      ['PUT', 'b/keys/k', '1'],
      ['POST', 'b/batch', '{"operations":[{"op":"set","key":"k","value":1}]}'],
      ['PUT', 'b', '{"ttl":600}']
    ] as const) {
      const reply = await fetch(`${url}/api/v1/buckets/${path}`, { method, headers, body })
      t.equal(JSON.parse((await reply.text()) || '{}').code, code, `${path} by ${deadline}`)
    }
  }
  const asked = { origin, 'access-control-request-method': 'PUT', 'access-control-request-headers': 'carillon-deadline' }
  const preflight = await ask('OPTIONS', '/api/v1/buckets/b/keys/k', undefined, asked)
  t.equal(preflight.headers['access-control-allow-headers'], 'carillon-deadline')
  t.match((await ask('GET', '/openapi.json')).body, /"name":"Carillon-Deadline"/)
})

await t.test('Carillon-Deadline over NATS: passed or malformed → refused, for keys, batches and admin requests', async t => {
  const { client } = await natsRig(t)
  for (const [deadline, code] of deadlines) {
    t.equal((await client.request('carillon.kv.get.b.k')).headers.get('carillon-code')?.[0], 'not_found')
    for (const [subject, body] of [
      ['kv.set.b.k', '1'],
      ['kv.batch.b', '{"operations":[{"op":"set","key":"k","value":1}]}'],
      ['admin.bucket-set', '{"bucket":"b","properties":{"ttl":600}}']
    ] as const) {
      const { payload } = await client.request(`carillon.${subject}`, {
        headers: { 'Carillon-Deadline': deadline },
        payload: body
      })
      t.equal(/"code":"(\w+)"/.exec(payload.toString())?.[1], code, `${subject} by ${deadline}`)
    }
  }
})
