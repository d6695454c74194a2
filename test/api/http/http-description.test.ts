import t from 'tap'
import { fits } from '../../patterns.ts'
import { httpRig } from './http-rig.ts'

interface Described {
  readonly paths: Record<
    string,
    Record<string, { requestBody?: { content: Record<string, { schema: Record<string, unknown> }> } }>
  >
}

t.test('openapi.json: routes that read a body → describe its members', async t => {
  const { ask } = await httpRig(t)
  const { paths } = (await ask('GET', '/openapi.json')).json<Described>()
  const bodyOf = (method: string, path: string) => paths[path]?.[method]?.requestBody?.content
  fits(t, bodyOf('put', '/api/v1/buckets/{bucket}/keys/{key}'), { '*/*': { schema: { type: 'string', format: 'binary' } } })
  for (const [method, path, member] of [
    ['post', '/api/v1/store', 'value'],
    ['put', '/api/v1/store', 'key'],
    ['put', '/api/v1/store/{key}', 'content_type'],
    ['delete', '/api/v1/store', 'context'],
    ['post', '/api/v1/buckets/{bucket}/batch', 'operations'],
    ['put', '/api/v1/buckets/{bucket}', 'ttl'],
    ['post', '/api/v1/plan', 'change'],
    ['post', '/api/v1/plan/throttle', 'bytes_per_second']
  ] as const) {
    fits(t, bodyOf(method, path), { 'application/json': { schema: { properties: { [member]: Object } } } }, `${method} ${path}`)
  }
})
