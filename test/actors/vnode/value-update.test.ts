import t from 'tap'
import { updateFault } from '../../../actors/vnode/writes/value-update.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { storedEntry } from '../../../model/mergeable/entry.ts'
import type { Siblings } from '../../../model/versions/siblings.ts'
import { encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { fits } from '../../patterns.ts'

const key = keyOfText('b', 'k')

/** A set of the numbers below `count`. */
function setOf(count: number): Siblings {
  const vnode = vnodeIdOf(9, 900)
  const versions = Array.from({ length: count }, (_, index) => {
    const stored = storedEntry({ kind: 'element', field: undefined, content: index })
    return { vnode, counter: index + 1, ...stored, modifiedMs: 1_735_689_600_000, expiresMs: 0, tombstone: false }
  })
  return { context: { vector: [vnode, count], cloud: [] }, versions }
}

function faultOfChange(from: number, to: number, pairBytesMax: number) {
  const context = { resources: { settings: { pairBytesMax } }, wallMs: () => 0 }
  return updateFault({ key } as never, setOf(to), encodeSiblings(setOf(to)).length, encodeSiblings(setOf(from)), context as never)
}

t.test('value update: a set grows past the limit of a pair → refused with that limit; it shrinks → accepted', async t => {
  t.equal(faultOfChange(9, 10, 100), undefined)
  fits(t, faultOfChange(99, 100, 100), {
    code: 'too_large',
    limit: 100,
    size: 292,
    detail: /^key and value would be 292 bytes.*raise pairBytesMax/
  })
  t.equal(faultOfChange(101, 100, 100), undefined)
})

t.test(
  'value update: a set of small elements fits a pair, but its record is too large → refused with the limit of a record',
  async t => {
    const elements = 40_000
    const size = encodeSiblings(setOf(elements)).length
    fits(t, faultOfChange(1, elements, limits.pairBytesCeiling), { code: 'too_large', limit: limits.keyRecordBytesMax, size })
  }
)
