import t from 'tap'
import { openEnvelope, valuePreview } from '../../console/model/key-jobs.ts'

const opened = (text: string) => openEnvelope({ bytes: new TextEncoder().encode(text), contentType: 'application/json' })

t.test('an envelope → its value with all digits; anything else is left as it is', async t => {
  const job = '{"name":"a","data":{"value":2},"id":"a","pointer":"00000000000001/a","attempt":0}'
  const value = '{"id":12345678901234567890,"list":[1,"},"]}'
  t.equal(opened(`{"envelope":1,"jobs":[${job}],"value":${value}}`)?.record.value, value)
  t.same(opened(`{"envelope":1,"jobs":[${job}]}`)?.values, [])
  for (const other of ['null', '{', '{"jobs":[]}', '{"envelope":1,"jobs":[{"name":{}}]}']) t.equal(opened(other), undefined)
  const beginnings = ['],"value":{"a":1}}', '],"value":{"a…', ']}', '{"name…'].map(rest => `{"envelope":1,"jobs":[${rest}`)
  t.strictSame([...beginnings, '7'].map(valuePreview), ['{"a":1}', '{"a…', '', undefined, '7'])
})
