import t from 'tap'
import { etagOf } from '../../../api/reading.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { recordOf } from '../../actors/records.ts'
import fc from '../../properties.ts'

t.test('etag: any record → its digest in hexadecimal, as at all doors', t => {
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 2 ** 52 }), fc.integer({ min: 1, max: 2 ** 50 }), (vnode, counter) => {
      const siblings = recordOf(vnode, counter, { modifiedMs: 0 })
      return etagOf(siblings) === digestOf(siblings).toString(16)
    }),
    { numRuns: 3_000 }
  )
  t.end()
})
