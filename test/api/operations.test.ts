import t from 'tap'
import { accessOf } from '../../model/access/access.ts'
import { adminDocument } from '../../ops/admin-document.ts'
import { adminAnswer } from '../../ops/admin-requests.ts'
import { read } from '../project/checkout.ts'
import { SmallStore } from './small-store.ts'

t.test('docs/admin.md: it is what the table of operations generates', async t => {
  t.equal(read('docs/admin.md'), adminDocument(), 'run node build/ops/admin-document.js')
})

t.test('keys over NATS: the prefix that counts is the one that the request uses', async t => {
  const store = new SmallStore()
  t.teardown(() => store.close())
  const access = accessOf('u', 'reader', [{ bucket: 'mine', prefix: 'eu-' }])
  const base64 = (text: string): string => Buffer.from(text).toString('base64')
  const list = (members: object) =>
    adminAnswer(store.admin, 'keys', Buffer.from(JSON.stringify({ bucket: 'mine', ...members })), undefined, access)
  await t.resolves(list({ prefix_base64: base64('eu-7') }))
  await t.rejects(list({ prefix: 'eu-7', prefix_base64: base64('us-7') }), { code: 'forbidden' })
  await t.rejects(list({ prefix: ['eu-7'] }), { code: 'forbidden' })
})
