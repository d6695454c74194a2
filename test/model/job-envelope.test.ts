import t from 'tap'
import { envelopeOf, recordIn, targetOf } from '../../model/jobs/envelope.ts'

const pointer = '01798578395269/a1'

t.test(
  'stored jobs: an envelope with and without the time of the first failure → read whole, and written back the same',
  async t => {
    for (const more of ['', ',"error":"no","failedMs":1798578390000']) {
      const job = `{"name":"mail","data":{"to":"a"},"id":"a1","pointer":"${pointer}","attempt":1${more}}`
      const text = `{"envelope":1,"jobs":[${job}],"value":{"n": 9007199254740993}}`
      t.equal(Buffer.from(envelopeOf(recordIn(Buffer.from(text))!)).toString(), text)
    }
  }
)

t.test('stored jobs: a pointer with and without the mark of a retry → read whole', async t => {
  for (const text of ['{"key":"k","job":"mail","etag":"1f"}', '{"key":"k","job":"mail","etag":"1f","failing":true}'])
    t.strictSame(targetOf(pointer, Buffer.from(text)), JSON.parse(text))
})

t.test('stored jobs: a member twice, once with an escape in its name → no envelope', async t => {
  t.equal(recordIn(Buffer.from('{"envelope":1,"jobs":[],"\\u006aobs":[]}')), undefined)
})
