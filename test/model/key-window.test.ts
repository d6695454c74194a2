import assert from 'node:assert/strict'
import t from 'tap'
import { type Key, keyOfText } from '../../model/key.ts'
import { KeyWindow } from '../../model/repair/key-window.ts'
import { differingChildren, differingKeys } from '../../model/repair/tree-codec.ts'
import fc from '../properties.ts'

const key = fc.nat(60).map(index => keyOfText('b', `k${index}`))
const digest = fc.constantFrom(undefined, 0, 1, 2 ** 32, 2 ** 53 - 1)
const writes = fc.array(fc.tuple(key, digest), { maxLength: 60, size: 'max' })

/** A window after these writes and a move of its cursor, and what it should hold. */
function sideOf(written: readonly (readonly [Key, number | undefined])[], after: Key) {
  const window = new KeyWindow()
  for (const [each, value] of written) window.set(each, value)
  window.dropUpTo(after)
  return { window, held: new Map([...new Map(written)].filter(([each, value]) => each > after && value !== undefined)) }
}

t.test('key window: any writes, erasures and cursor → it counts the keys that remain', async () => {
  fc.assert(
    fc.property(writes, key, (written, after) => {
      const { window, held } = sideOf(written, after)
      assert.deepEqual([window.size, window.bytes], [held.size, [...held.keys()].join('').length])
    })
  )
})

t.test('key window: a descent of any depth and salt → exactly the keys that differ between the cursor and the end', async () => {
  const terms = fc.record({ after: key, last: fc.option(key, { nil: undefined }), depth: fc.nat(3), salt: fc.nat(2 ** 30) })
  fc.assert(
    fc.property(writes, writes, terms, (common, later, { after, last, depth, salt }) => {
      const [a, b] = [sideOf(common, after), sideOf([...common, ...later], after)]
      let nodes: readonly number[] = [0]
      for (let level = 0; level < depth; level++)
        nodes = differingChildren(nodes, a.window.children(nodes, last, salt), b.window.children(nodes, last, salt)).children
      const { given, wanted } = differingKeys(a.window.list(nodes, last), b.window.list(nodes, last))
      for (const [own, other, hashes] of [
        [a, b, given],
        [b, a, wanted]
      ] as const) {
        const differing = [...own.held.keys()].filter(
          each => each <= (last ?? each) && own.held.get(each) !== other.held.get(each)
        )
        assert.deepEqual([...own.window.keysOf(hashes).values()].flat().sort(), differing.sort())
      }
    })
  )
})
