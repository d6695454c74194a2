import t from 'tap'
import { encodeSiblings, soleStampOf } from '../../model/versions/siblings-codec.ts'

t.test('sole stamp: a record with no, one or two versions → only that of one is known', async t => {
  const rest = { counter: 1, value: Buffer.from('v'), contentType: 'a/b', expiresMs: 9_000, tombstone: false }
  const versions = [5, 6].map(vnode => ({ vnode, modifiedMs: vnode * 1_000.5, ...rest }))
  const context = { vector: [5, 1, 6, 1], cloud: [] }
  const stamps = [0, 1, 2].map(count => soleStampOf(encodeSiblings({ context, versions: versions.slice(0, count) })))
  t.strictSame(stamps.map(String), ['NaN', '5002.5', 'NaN'])
})
