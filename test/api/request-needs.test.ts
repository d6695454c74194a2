import t from 'tap'
import { requestRefusal } from '../../ops/request-needs.ts'
import { accessOf } from '../../model/access/access.ts'

t.test('keys over NATS: the prefix that counts is the one that the request uses', async t => {
  const access = accessOf('u', 'reader', [{ bucket: 'mine', prefix: 'eu-' }])
  const base64 = (text: string): string => Buffer.from(text).toString('base64')
  const refusalOf = (members: object) => requestRefusal(access, 'keys', { bucket: 'mine', ...members })
  t.equal(refusalOf({ prefix_base64: base64('eu-7') }), undefined)
  t.ok(refusalOf({ prefix: 'eu-7', prefix_base64: base64('us-7') }))
  t.ok(refusalOf({ prefix: ['eu-7'] }))
})
