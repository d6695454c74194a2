import assert from 'node:assert/strict'
import t from 'tap'
import { keyOfText } from '../../model/key.ts'
import { type Comparison, completeToMs, nameOf, type Pass, resumed } from '../../model/repair/comparison.ts'
import fc from '../properties.ts'

const pass: Pass = { begunMs: 5, after: keyOfText('b', 'k'), source: undefined, keysDone: 1, keys: 2, failures: 0, hasGap: false }
const tree = fc.record({
  partition: fc.nat(7),
  n: fc.constantFrom(2, 3),
  comparedMs: fc.nat(100),
  isCurrent: fc.boolean(),
  pass: fc.constantFrom(undefined, 'wanted' as const, pass),
  passes: fc.nat(2)
})
const comparison = fc
  .uniqueArray(tree, { selector: nameOf, minLength: 1, maxLength: 5 })
  .map((trees): Comparison => ({ terms: 'same', runMs: 100, window: 7, trees }))
const chance = fc.nat(999).map(drawn => drawn / 1_000)

t.test('comparison: resumed under the same terms → it keeps its cursors, their order and their window', async () => {
  fc.assert(
    fc.property(comparison, chance, (kept, drawn) => {
      const next = resumed(kept, 'same', kept.trees.toReversed(), 200, drawn)
      assert.deepEqual([next.trees, next.runMs, completeToMs(next)], [kept.trees, 200, completeToMs(kept)])
      assert.equal(
        next.window === kept.window,
        kept.trees.some(each => each.pass === pass)
      )
    })
  )
})

t.test('comparison: other terms or trees → nothing counts, and each tree keeps the time since which it waits', async () => {
  fc.assert(
    fc.property(comparison, chance, fc.boolean(), (kept, drawn, hasGrown) => {
      const shared = hasGrown ? [...kept.trees, { partition: 8, n: 3, comparedMs: 200 }] : kept.trees
      const { trees } = resumed(kept, hasGrown ? 'same' : 'other', shared, 200, drawn)
      const [found, expected] = [trees, shared].map(all => all.map(each => `${nameOf(each)} ${each.comparedMs}`).sort())
      assert.deepEqual(found, expected)
      assert(trees.every(each => !each.isCurrent && each.pass === undefined))
    })
  )
})

t.test('comparison: any progress → complete to a time exactly if each tree was compared since', async () => {
  fc.assert(
    fc.property(comparison, fc.nat(100), (kept, sinceMs) => {
      assert.equal(
        completeToMs(kept) >= sinceMs,
        kept.trees.every(each => each.isCurrent && each.comparedMs >= sinceMs)
      )
    })
  )
})
