import { deflateRawSync } from 'node:zlib'
import t from 'tap'
import { PagePacker, unpack } from '../../../actors/coordinator/datacenters/record-page.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import fc from '../../properties.ts'

const recordOf = (bytes: number, at: number) => ({ key: keyOfText('b', `é${at}`), siblings: Buffer.alloc(bytes, at) })

t.test('record page: records of any size → they are unpacked as they were', async t => {
  const sizes = fc.array(fc.oneof(fc.nat(300), fc.nat(300_000)), { minLength: 1, maxLength: 4 })
  const property = fc.property(sizes, list => {
    const records = list.map(recordOf)
    const read = unpack(new PagePacker().pack(records))
    return records.every(({ key, siblings }, at) => read[at]?.key === key && siblings.equals(read[at].siblings))
  })
  t.doesNotThrow(() => fc.assert(property))
})

t.test('record page: empty, cut short, too many records, or too large once inflated → refused', async t => {
  const packed = (count: number, bytes: number) => new PagePacker().pack(new Array<number>(count).fill(bytes).map(recordOf))
  t.throws(() => unpack(packed(0, 1)), /malformed/)
  t.throws(() => unpack({ records: packed(1, 9).records.subarray(0, -1), isDeflated: false }), /malformed/)
  t.throws(() => unpack(packed(limits.replicationPageKeysMax + 1, 1)), /more than 128 records/)
  t.throws(() => unpack({ records: deflateRawSync(packed(1, 300_000).records), isDeflated: true }), /larger than/)
})
