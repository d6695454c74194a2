import t from 'tap'
import { fits } from '../../patterns.ts'
import { httpRig, problemOf } from './http-rig.ts'

t.test('paths: a key with an unencoded slash → 400 that names %2F, not a 404 as for a missing key', async t => {
  const { ask } = await httpRig(t)
  await ask('PUT', '/api/v1/store/orders%2F2026%2F7', { value: 1 })
  for (const base of ['/api/v1/store', '/api/v1/buckets/default/keys', '/api/v1/explain/default']) {
    for (const key of ['orders/2026/7', 'orders/2026%2F7', 'orders/', '/orders', 'a//b', 'x/keys/y', 'orders/7?r=1']) {
      for (const method of base.includes('explain') ? ['GET'] : ['GET', 'PUT', 'DELETE']) {
        const answer = await ask(method, `${base}/${key}`, method === 'PUT' ? { value: 2 } : undefined)
        fits(t, problemOf(answer), { status: 400, detail: /%2F/ }, `${method} ${base}/${key}`)
      }
      t.equal((await ask('HEAD', `${base}/${key}`)).statusCode, 400)
    }
  }
  t.equal((await ask('GET', '/api/v1/store/orders%2F2026%2F7')).json().value, 1)
  fits(t, problemOf(await ask('GET', '/api/v1/buckets/a/b/keys/k')), { status: 400, detail: /bucket/ })
  fits(t, problemOf(await ask('POST', '/api/v1/buckets/a/b/batch', {})), { status: 400, detail: /bucket/ })
  for (const other of ['/api/v1/nothing/x', '/api/v1/stores/a/b', '/x', '/api/v1/buckets/b/nothing'])
    fits(t, problemOf(await ask('GET', other)), { status: 404, detail: /there is nothing at/ })
})

t.test('paths: probes and metrics, with any query → exempt from rate limits', async t => {
  const { ask } = await httpRig(t, { settings: { rateLimitPerSecond: 1 } })
  for (const url of ['/healthz', '/healthz?ready', '/healthz?ready=1&x=/', '/readyz?verbose', '/metrics?name=a']) {
    const answers = await Promise.all(Array.from({ length: 8 }, () => ask('GET', url)))
    t.notOk(
      answers.some(({ statusCode }) => statusCode === 429),
      url
    )
  }
  const others = await Promise.all(Array.from({ length: 8 }, () => ask('GET', '/api/v1/store/k?x=/healthz')))
  t.ok(others.some(({ statusCode }) => statusCode === 429))
})
