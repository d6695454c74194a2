import t from 'tap'
import { clientRequestOf } from '../../../api/nats/client-request.ts'
import { keyOfText } from '../../../model/key.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { JobRig } from '../jobs/operated-jobs-rig.ts'

const text = 'x'.repeat(12_000)
const values = { plain: text, consistent: text, register: text, set: ['a', text], map: { text } }

t.test(
  'a backup has values over the limit, of each type → every kind of restore brings them back, but no client may',
  async t => {
    const [source, target] = [new JobRig(1, { pairBytesMax: 20_000 }), new JobRig(2)]
    const types = Object.keys(values)
    for (const [type, value] of Object.entries(values)) {
      await source.admin('h1', 'bucket-set', { bucket: type, properties: { type } })
      await source.during(source.store.bucket(type).set('k', value))
    }
    const backup = await source.backUp(t)
    for (const way of [{}, { asNew: true }, { isMirror: true }]) {
      fits(t, await target.restore(backup, way), { failed: 0 })
      const found = await target.during(Promise.all(types.map(type => target.store.bucket(type).get('k'))))
      t.same(
        found.map(each => each?.value),
        Object.values(values)
      )
      await rejectsWith(t, target.writeAt('h1', keyOfText('set', 'k'), 'b', true), { code: 'too_large' })
      for (const type of types) await target.during(target.store.bucket(type).delete('k'))
    }
  }
)

t.test('a client marks its put as a restore → the door drops the mark', async t => {
  const pair = { key: keyOfText('b', 'k'), value: Buffer.from('1'), contentType: 'application/json' }
  const put = { kind: 'put', mode: 'put', ifMatch: '', ttlSeconds: 0, options: {}, hops: 0, isRestore: true, ...pair }
  const request = clientRequestOf(put, 100)
  fits(t, request, { kind: 'put' })
  t.notOk('isRestore' in request)
})
