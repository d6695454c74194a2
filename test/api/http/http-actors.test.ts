import t from 'tap'
import { fits } from '../../patterns.ts'
import { httpClusterRig, httpRig, problemOf } from './http-rig.ts'

const requests = [
  ['GET', '/api/v1/actors/vnode-1'],
  ['POST', '/api/v1/actors/vnode-1/watch'],
  ['POST', '/api/v1/actors/vnode-1/restart'],
  ['POST', '/api/v1/actors/vnode-1/suspension'],
  ['DELETE', '/api/v1/actors/vnode-1/suspension'],
  ['POST', '/api/v1/recording'],
  ['GET', '/api/v1/recording'],
  ['DELETE', '/api/v1/recording'],
  ['GET', '/api/v1/recording/a-1']
] as const

t.test('single actors and recordings: a wrong or unknown parameter, or an unknown host → refused by name', async t => {
  const { ask } = await httpClusterRig(t)
  for (const [method, path] of requests) {
    fits(t, problemOf(await ask(method, `${path}?host=zz`)), { status: 404, detail: /a, b, c/ }, `${method} ${path}`)
    fits(t, problemOf(await ask(method, `${path}?hots=a`)), { status: 400, detail: /"hots" is unknown/ })
  }
  for (const [method, path, named] of [
    ['POST', '/api/v1/actors/vnode-1/watch?seconds=61', /seconds.*from 1 to 60/],
    ['POST', '/api/v1/actors/vnode-1/watch?messages=-1', /messages/],
    ['POST', '/api/v1/actors/vnode-1/suspension?seconds=0', /seconds.*from 1 to 300/],
    ['POST', '/api/v1/actors/vnode-1/suspension?force=yes', /force.*true/],
    ['POST', '/api/v1/recording?seconds=3601', /from 1 to 3600/],
    ['POST', '/api/v1/recording?megabytes=0', /megabytes/],
    ['POST', `/api/v1/recording?actors=${Array.from({ length: 65 }, (_, at) => `vnode-${at}`).join()}`, /65 actors.*vnode-\*/],
    ['DELETE', '/api/v1/recording?discard=1', /discard.*true/]
  ] as const)
    fits(t, problemOf(await ask(method, path)), { status: 400, detail: named }, path)
})

t.test('single actors and recordings: a token is set, the request has none → 401', async t => {
  const { ask } = await httpRig(t, { settings: { token: 'secret' } })
  for (const [method, path] of requests) t.equal((await ask(method, path)).statusCode, 401, `${method} ${path}`)
})
