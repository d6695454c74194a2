import { dirname, join } from 'node:path'
import t from 'tap'
import { accessOf } from '../../../model/access/access.ts'
import { adminDocument } from '../../../ops/admin-document.ts'
import { adminAnswer } from '../../../ops/admin-requests.ts'
import { requests } from '../../../ops/operations.ts'
import { read } from '../../project/checkout.ts'
import { rejectsWith } from '../../patterns.ts'
import { MemoryHosts } from '../memory-hosts.ts'

t.test('docs/admin.md: it is what the table of operations generates', async t => {
  t.equal(read('docs/admin.md'), adminDocument(), 'run node build/ops/admin-document.js')
})

t.test('operations: one that always changes something → it has no GET route, which the audit would pass over', async t => {
  const changing = [...requests.values()].filter(({ effect }) => effect === 'changes' || effect === 'idempotent')
  t.same(
    changing.flatMap(({ routes }) => routes.map(({ route }) => route).filter(route => route.startsWith('GET'))),
    []
  )
})

t.test('operations: the client loads nothing of ops/, and the table loads no code that answers requests', async t => {
  const loadedBy = (entry: string): readonly string[] => {
    const files = new Set([entry])
    for (const file of files)
      for (const [, path = ''] of read(file).matchAll(/^(?:import|export) (?:\{[^}]*\}|\*) from '(\.[^']+)'/gm))
        files.add(join(dirname(file), path))
    return [...files].filter(file => file.startsWith('ops/'))
  }
  t.same(loadedBy('index.ts'), [])
  const ofFeatures = loadedBy('ops/operations.ts').filter(file => dirname(file) !== 'ops')
  t.ok(ofFeatures.length > 10)
  t.same(
    ofFeatures.filter(file => !file.endsWith('-operations.ts')),
    [],
    'call it through Admin'
  )
})

t.test('keys over NATS: the prefix that counts is the one that the request uses', async t => {
  const store = new MemoryHosts({ hosts: ['a'] })
  t.teardown(() => store.close())
  const access = accessOf('u', 'reader', [{ bucket: 'mine', prefix: 'eu-' }])
  const base64 = (text: string): string => Buffer.from(text).toString('base64')
  const list = (members: object) =>
    adminAnswer(store.admin, 'keys', Buffer.from(JSON.stringify({ bucket: 'mine', ...members })), undefined, access)
  await t.resolves(list({ prefix_base64: base64('eu-7') }))
  await rejectsWith(t, list({ prefix: 'eu-7', prefix_base64: base64('us-7') }), { code: 'forbidden' })
  await rejectsWith(t, list({ prefix: ['eu-7'] }), { code: 'forbidden' })
})
